//! The cryptography of all TLS connections.

use std::sync::Arc;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// Returns the algorithms of ring, which have no post-quantum key exchange.
#[expect(
    deprecated,
    reason = "rustls recommends aws-lc, a large C library that each build would compile beside ring"
)]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
