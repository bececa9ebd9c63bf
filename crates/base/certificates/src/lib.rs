//! Reads TLS certificates and private keys, in the formats that common tools write.
//!
//! - [`certificates`], [`authorities`] and [`private_key`] read PEM and DER. [`chain_of`] puts a chain in order.
//! - [`client_config`] builds the TLS configuration of a client, which decides which servers it trusts.
//! - [`flaw_of_server`] and [`flaw_of_authorities`] say why peers would refuse a certificate.
//! - [`explain`] turns an error of TLS into a sentence that says what to do.
//!
//! No error contains a part of a key.

mod chain;
mod client;
mod explain;
mod files;
mod flaws;
mod provider;
mod verifier;

pub use chain::{chain_of, ends_at};
pub use client::{client_config, client_config_with};
pub use explain::explain;
pub use files::{Error, authorities, certificates, private_key};
pub use flaws::{Flaw, flaw_of_authorities, flaw_of_server};
pub use provider::{crypto_provider, server_provider};
