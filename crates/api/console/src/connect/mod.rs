//! The page that shows how to connect an application to this cluster.

mod examples;
mod handlers;
pub(crate) mod routes;
mod texts;
mod view;
