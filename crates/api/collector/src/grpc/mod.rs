//! The port for gRPC, where SkyWalking's agents and OpenTelemetry's exporters send their spans by default. It is off unless it has an
//! address.
//!
//! `port` accepts connections, `calls` answers each call with tonic, and `sender` checks its permission.

mod calls;
mod port;
mod sender;

pub use port::{GrpcConfig, GrpcPort};
