//! The switches of the cluster, which change all nodes at once.

mod handlers;
pub(crate) mod routes;
mod texts;
mod view;
