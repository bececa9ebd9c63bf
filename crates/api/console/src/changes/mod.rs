//! The latest changes of instances and configurations, and which subscribers have received them.

pub(crate) mod deliveries;
pub(crate) mod edits;
mod handlers;
mod names;
pub(crate) mod routes;
pub(crate) mod rows;
mod texts;
mod timeline;
pub(crate) mod view;
