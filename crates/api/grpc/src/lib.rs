//! The gRPC server for Nacos clients from version 2.0 on.
//!
//! ```text
//! server ──► http2 (one task per connection) ──► unary ──► messages         requests and their responses
//!   │                                      └───► stream                     setups and acks in; pushes and requests out
//!   └── every second ──► registry ──► connection ──► muster-sessions         who is alive, and who must move
//! push ──► Connections (a Sink) ──► registry ──► connection ──► outbox ──► stream
//! ```
//!
//! Nacos has two methods: `Request/request`, and `BiRequestStream/requestBiStream`, on which a client sets itself up and the
//! server pushes. A unary request does not say which client sends it: it belongs to the client on the same TCP connection.
//! One [`Connection`](connection::Connection) therefore stands for one TCP connection with all its streams. It is registered
//! as soon as a stream is set up, and ends with the TCP connection. The server never keeps a TCP connection open whose
//! registration has ended, because the client would not notice.
//!
//! HTTP/2 comes from hyper; `frame` adds gRPC's framing. Why not tonic's server: `docs/adr/011-grpc-on-hyper.md`.
//!
//! # Limits
//! The server limits:
//! - the number of connections;
//! - the calls, streams and unanswered requests of each connection;
//! - the bytes of incomplete messages, unread responses and queued pushes, both per connection and in total.
//!
//! A client that exceeds a limit gets an error that names the limit. When a total is reached, the server refuses only the clients that use
//! a part of that total.

mod call;
mod coarse_timer;
mod config;
mod config_listeners;
mod connection;
mod fan_out;
mod frame;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod fuzzy_watch;
mod handle;
mod http2;
mod http_bridge;
mod message_reader;
mod messages;
mod metrics;
mod notifications;
mod outbox;
mod pending_setups;
mod registry;
mod requests;
mod response;
mod sender;
mod server;
mod socket;
mod stream;
mod unary;
mod unread_responses;
mod wakeup;

pub use config::Config;
pub use handle::Connections;
pub use server::GrpcServer;

#[cfg(test)]
mod tests;
