//! The configuration of the gRPC server.

use muster_net::tls::Tls;
use muster_runtime::SourceShare;
use std::net::SocketAddr;
use std::time::Duration;

/// Configuration of the gRPC server.
#[derive(Clone)]
pub struct Config {
    pub listen: SocketAddr,
    /// Limit on open connections. Further ones are closed at once.
    pub connections_max: usize,
    /// The part of each limit that the clients of one address may use.
    pub source_share: SourceShare,
    /// The longest message that a client may send; 10 MiB by default.
    pub message_bytes_max: usize,
    /// Time to wait for a persistent write.
    pub write_timeout: Duration,
    /// Time that a client has to connect to another node when it is asked to.
    pub move_timeout: Duration,
    pub tls: Option<Tls>,
}
