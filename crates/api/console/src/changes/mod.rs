//! The latest changes of instances, and which subscribers have received them.

pub(crate) mod deliveries;
mod handlers;
pub(crate) mod routes;
pub(crate) mod rows;
mod texts;
pub(crate) mod view;
