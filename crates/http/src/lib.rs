//! The HTTP server: Nacos's API v1, v2 and v3, the admin API, OAuth2, health and metrics.
//!
//! Every endpoint is one row in `v1`, `v2`, `v3`, `auth`, `configs`, `oauth`, `zipkin` or `admin`: method, path, required
//! permission, handler, parameters and answer. To add an endpoint, write a row and a function `fn(&Call) -> Result<Reply, Failure>`.
//!
//! - [`server`] binds the listener, [`connections`] serves each connection.
//! - [`api`] groups the rows, and says which credentials count and which format errors have. [`apis`] lists all groups.
//! - [`service`] routes a request with axum. [`guard`] checks its permission, calls the handler, and counts.
//! - [`admission`] checks the request before, and reads its body. [`origins`] says which web pages may send it.
//! - [`listings`] runs the requests that read many services, one after the other.
//! - A handler reads the parameters, makes one call to `naming` and encodes the answer.
//! - [`dialect`] defines the format of errors.
//! - [`console`] has the pages for people.
//! - [`openapi`] describes all endpoints from the same rows.

mod admin;
mod admission;
mod api;
mod apis;
mod ask_members;
mod auth;
mod call;
mod change_progress;
mod clients;
mod config;
mod configs;
mod connections;
mod console;
mod dialect;
mod document;
mod drains;
mod endpoint;
mod eureka;
mod failed_checks;
mod failure;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod guard;
mod last_hour;
mod latest_edits;
mod listings;
mod member_status;
mod metrics;
mod nacos_error;
mod oauth;
mod openapi;
mod origins;
mod peer_counts;
mod recent_changes;
mod reply;
mod result;
mod schema;
mod sender;
mod server;
mod service;
mod shared_answers;
mod spring;
mod state;
mod subscriber_counts;
mod subscribers;
#[cfg(test)]
mod tests;
mod unsupported;
mod v1;
mod v2;
mod v3;
mod zipkin;

pub use admin::{Webhook, WebhookError};
pub use config::{Config, PAGE_ROWS_MAX, SetLogLevel};
pub use server::{HttpHandle, HttpServer};
