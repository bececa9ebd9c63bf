//! TLS, and plaintext on the same port if that is allowed.
//!
//! The first byte of a connection decides: a TLS handshake begins with 22, an HTTP request or an HTTP/2 preface does not.
//!
//! Certificates can be renewed while the node runs. The files are read every minute. If they have changed, new connections use
//! the new certificate. If the new files cannot be read, or peers would refuse them, that is logged once and the old certificate stays
//! in use.
//!
//! [`Members`] is TLS between the members, with which both ends prove that they are members.

mod acceptor;
mod cluster_key;
mod config;
mod files;
mod identity;
mod members;
mod refusals;
mod renewed;
pub mod stragglers;
#[cfg(test)]
mod tests;
mod validity;

pub(crate) use acceptor::{HANDSHAKE, HANDSHAKE_WAIT};
pub use acceptor::{Stream, Tls, accept, socket};
pub use cluster_key::{new_cluster_key, parse_cluster_key};
pub use config::{Config, Protocol};
pub use files::LoadError;
pub use members::{Members, MembersConfig, Proof};
pub use muster_certificates::Flaw;
