//! A DNS server that tells programs without a client library where the instances of a service are. It forwards nothing.
//!
//! ```text
//! server (UDP, TCP) ──► responder ──► zone ──► records      which service has this name, and its encoded records
//!                           └───────► message               the response, within its size
//! ```
//! - `names` turns the key of a service into `service.group.namespace`.
//! - Each query first takes the services that have changed from `naming`. So a change is in the next answer of the same node.
//! - DNS has no login. The zone contains what one role may read, and other services look like unknown ones.
//! - The zone remembers which instances resolvers may still have, so that drains can wait for them.

mod config;
mod message;
pub mod metrics;
mod names;
mod records;
mod responder;
mod server;
#[cfg(test)]
mod tests;
mod zone;

pub use config::{Config, Domain, NotADomain};
pub use server::DnsServer;
