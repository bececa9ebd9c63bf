//! Gives the fuzz targets access to the ping decoder.

use crate::ping::Ping;
use bytes::Bytes;

/// Decodes a ping and encodes it again.
///
/// # Errors
/// The reason why the ping is refused.
pub fn read_and_write(body: Bytes) -> Result<Bytes, String> {
    Ok(Ping::parse(body)?.bytes())
}

/// Returns a valid ping.
pub fn sample() -> Bytes {
    let ping = Ping {
        heard: vec![1, 2, 3],
        ready: true,
        behind: false,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        stamp: 1_700_000_000_000 << 16,
        wall_ms: 1_700_000_000_000,
        report: Some(crate::Report {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            reasons: vec!["loading".to_owned()],
            applied_index: Some(7),
            ephemeral_instances: Some(20),
            subscriptions: Some(3),
            storage: None,
            connections: None,
            backup: None,
        }),
    };
    ping.bytes()
}
