//! The list of services, its export, and the form for a new service.

mod applications;
mod create;
mod export;
pub(crate) mod handlers;
pub(crate) mod routes;
mod texts;
pub(crate) mod view;
