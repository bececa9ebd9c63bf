//! The names and descriptions of namespaces.

mod handlers;
pub(crate) mod routes;
mod texts;
mod view;
