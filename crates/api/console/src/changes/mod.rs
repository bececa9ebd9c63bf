//! The latest changes of instances and configurations, and which subscribers have received them.

pub(crate) mod deliveries;
mod handlers;
pub(crate) mod routes;
pub(crate) mod rows;
mod texts;
mod timeline;
pub(crate) mod view;
