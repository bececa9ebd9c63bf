//! Nacos's API v3: endpoints for clients without a full SDK, for operators, and for the core. Its dialect is that of v2.

mod clients;
mod cluster;
mod console;
mod endpoints;
mod instance;
mod light;
mod service;

pub(crate) use endpoints::apis;
