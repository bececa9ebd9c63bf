//! The map of a namespace: which service uses which.

mod graph;
mod handlers;
mod layout;
pub(crate) mod routes;
pub(crate) mod subscriptions;
mod texts;
mod view;
