//! The page of one service: its instances, subscribers, settings and health checks.

pub(crate) mod basis;
pub(crate) mod checks;
pub(crate) mod handlers;
pub(crate) mod instance_row;
pub(crate) mod metadata;
pub(crate) mod routes;
mod subscribers;
pub(crate) mod target;
mod texts;
pub(crate) mod view;
