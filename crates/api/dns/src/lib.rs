//! A DNS server for service discovery, for programs without a client library. It does not forward queries to other DNS servers.
//!
//! ```text
//! server (UDP, TCP) ──► responder ──► zone ──► records      which service has this name, and its encoded records
//!                           └───────► message               the response, within its size
//! ```
//! - `names` turns the key of a service into `service.group.namespace`.
//! - Before it answers a query, the zone fetches the changed services from `naming`. So the node's next answer contains each change.
//! - DNS has no authentication. The zone contains the services that one role may read, and treats all other services as unknown names.
//! - The zone remembers which instances may still be in the caches of resolvers, so that a drain can wait until these caches expire.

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
