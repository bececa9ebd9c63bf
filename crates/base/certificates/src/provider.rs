//! The cryptography of all TLS connections (ADR 047).

use std::sync::Arc;
use tokio_rustls::rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use tokio_rustls::rustls::crypto::{CryptoProvider, SupportedKxGroup, ring};

/// Returns the algorithms of a client. In TLS 1.2, a server with a P-384 certificate answers only a client that lists this group.
pub fn crypto_provider() -> Arc<CryptoProvider> {
    with_groups(vec![X25519, SECP256R1, SECP384R1])
}

/// Returns the algorithms of a listener. With P-384 in the list, rustls would ask each usual client for a second hello with that slow group.
pub fn server_provider() -> Arc<CryptoProvider> {
    with_groups(vec![X25519, SECP256R1])
}

#[expect(
    deprecated,
    reason = "rustls recommends aws-lc, a large C library that each build would compile beside ring"
)]
fn with_groups(kx_groups: Vec<&'static dyn SupportedKxGroup>) -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        kx_groups,
        ..ring::default_provider()
    })
}
