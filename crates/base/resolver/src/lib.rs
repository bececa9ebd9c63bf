//! Resolves host names, and opens connections to them.
//!
//! **No fault of DNS keeps a process from an address that has worked** (G21).
//!
//! - Each new connection starts a lookup, so a changed address is found at once. Callers of one name share a lookup.
//! - If the lookup fails or takes longer than [`SLOW`], the last answer is used. A late answer serves the next connection.
//! - If no address of the answer accepts the connection and passes the caller's handshake, the address that has last worked is tried.
//! - A name that stays denied counts as deleted. Only a caller that [proves its peer](Resolver::proving_peer) keeps its address.
//! - The time of a lookup does not count against the timeout for connecting.
//! - The system's resolver blocks, so lookups run on a few threads of their own. They never occupy a thread of tokio.
//!
//! The resolver asks the egress allowlist before it looks up a name. It writes no log and no file: the server reads
//! [`Resolver::troubles`] and [`Resolver::working_addresses`].

mod connect;
mod denial;
mod name;
mod resolver;
mod service;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;

pub use connect::ConnectError;
pub use denial::name_servers;
pub use name::{Cause, DOUBT, SLOW};
pub use resolver::{LookupError, Resolver, Trouble, split_port};
