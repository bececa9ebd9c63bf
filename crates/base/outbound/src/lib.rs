//! The client for outgoing HTTP requests. A node uses it to fetch the keys of token issuers, and to call the webhook, trace collectors,
//! Eureka servers and Kubernetes. The command line and the SDK use it, too.
//!
//! - It trusts the certificate authorities in a given file. Without a file, it trusts those of this machine, which `SSL_CERT_FILE` and
//!   `SSL_CERT_DIR` can replace.
//! - It uses a proxy only if its owner passes [`Proxies`].
//! - It finds and tries the addresses of a host with `muster_resolver`, so it outlasts faults of DNS.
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
