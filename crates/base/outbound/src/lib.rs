//! The HTTP client for the keys of issuers, the webhook, collectors of traces, Eureka servers, the command line and the client library.
//!
//! - It trusts a file of authorities, or else those of this machine, which `SSL_CERT_FILE` and `SSL_CERT_DIR` can replace.
//! - It uses a proxy only if its owner passes [`Proxies`].
//! - If a name has addresses of IPv6 and IPv4, it begins to try the second kind after 300 ms (RFC 8305).
//! - In a node, it connects only to the servers and proxies that the egress allowlist contains.
//! - It follows no redirect, so a server cannot choose where a node connects to.
//!
//! Health checks and calls between members do not use this crate.

mod authorization;
mod client;
mod connector;
mod proxies;
#[cfg(test)]
mod tests;
mod urls;

pub use authorization::basic_authorization;
pub use client::Client;
pub use connector::{Connector, Options, Stream, Transport};
pub use muster_certificates::{Error as FileError, explain};
pub use proxies::Proxies;
pub use urls::{context_path, server_url};
