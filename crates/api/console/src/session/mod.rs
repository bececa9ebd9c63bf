//! Signing in and out, and the password and options of the visitor. The token is in a cookie for `/ui/` only.

mod handlers;
mod provider;
pub(crate) mod routes;
mod texts;
mod view;
pub(crate) mod welcome;

pub(crate) use handlers::with_site;
