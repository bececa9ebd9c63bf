//! The HTTP APIs of Zipkin, OpenTelemetry and SkyWalking, which stand at the root of the server. They exist only if the collector of
//! traces is on.
//!
//! The endpoints are not in the OpenAPI document: the clients exist already, and the protocols have documents of their own.

mod endpoints;
mod queries;
mod spans;

pub use endpoints::apis;
