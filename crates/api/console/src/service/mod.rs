//! The page of one service: its instances, subscribers, settings and health checks.

pub(crate) mod basis;
mod checks;
pub(crate) mod handlers;
pub(crate) mod key;
pub(crate) mod metadata;
pub(crate) mod routes;
mod subscribers;
mod texts;
pub(crate) mod view;
