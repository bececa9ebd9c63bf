//! The HTTP server, and the code that all its APIs share. Each API is a crate of its own, which gives the server an [`api::Api`].
//!
//! An API has [`routes::Routes`], and each route has an [`endpoint::Endpoint`]: method, path, required permission and handler. A handler is
//! an async function that takes axum's extractors or those of [`extract`]. The handlers for Nacos's and Eureka's clients take a
//! [`call::Call`], which borrows from the request to avoid copies.
//!
//! - `server` binds the listener, and `connections` serves each connection.
//! - `service` routes a request with axum. It replaces all routes when the node reaches the next [`stage`].
//! - `guard` passes the request to its handler. Before that, `admission` validates the request and reads its body, `origins` decides which
//!   web origins may send it, and [`sender`] checks the caller's permission.
//! - [`listings`] runs the requests that read many services, one after the other. Expensive work on configurations has its own
//!   [`budget`].
//! - A [`dialect`] turns a [`failure::Failure`] into a response in the format of the API.
//! - [`openapi`] generates the OpenAPI document from the endpoints, and from what [`describe`] finds in the types of their handlers.

pub mod accounts;
mod admission;
pub mod api;
pub mod budget;
pub mod call;
pub mod code;
mod config;
mod connections;
pub mod cut_off;
pub mod describe;
pub mod dialect;
pub mod document;
mod domain_errors;
pub mod endpoint;
pub mod extract;
pub mod failure;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod guard;
pub mod listings;
mod login;
pub mod login_cookies;
pub mod metrics;
pub mod nacos_error;
pub mod openapi;
pub mod origins;
pub mod pieces;
mod plain_clients;
mod proxied;
mod redirects;
mod releases;
pub mod reply;
pub mod routes;
pub mod schema;
pub mod sender;
mod server;
mod service;
pub mod spring;
pub mod stage;
pub mod text_errors;
pub mod unsupported;
mod upload;

pub use config::{Config, PAGE_ROWS_MAX, SetLogLevel};
pub use server::{HttpHandle, HttpServer};
