//! Zipkin's HTTP API, which stands at the root of the server. It exists only if the collector of traces is on.
//!
//! Clients send spans here as they send them to a Zipkin server, or to a collector for OpenTelemetry. The endpoints are not in the
//! OpenAPI document: the clients exist already, and both protocols have documents of their own.

mod endpoints;
mod queries;
mod spans;
mod state;

pub use endpoints::api;
