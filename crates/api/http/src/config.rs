//! The configuration of the HTTP server.

use muster_model::Networks;
use muster_net::tls::Tls;
use muster_runtime::SourceShare;
use std::net::SocketAddr;
use std::time::Duration;

/// Takes the name of a logger and a level such as `debug`. Returns why it cannot set it.
pub type SetLogLevel = fn(&str, &str) -> Result<(), String>;

/// The default of [`Config::page_rows_max`].
pub const PAGE_ROWS_MAX: usize = 10_000;

#[derive(Clone, Debug)]
pub struct Config {
    /// Whether permissions count.
    pub access: muster_auth::Mode,
    /// Whether the node is open only because it listens on loopback.
    pub is_only_local: bool,
    pub listen: SocketAddr,
    /// One more address with the same endpoints.
    pub also_listen: Option<SocketAddr>,
    /// The prefix of all paths of Nacos's API and of the admin API. Usually `/nacos`.
    pub prefix: String,
    /// The longest request body.
    pub body_bytes_max: usize,
    /// The memory for requests that have no response yet, over all connections. Only requests longer than 8 KiB count.
    pub request_bytes_max: usize,
    /// Open connections. More are told that the node is full.
    pub connections_max: usize,
    /// The most rows of a page. A larger page counts as this one.
    pub page_rows_max: usize,
    /// The part of each limit that the clients of one address may use.
    pub source_share: SourceShare,
    /// Web pages of other servers that may use the API, such as `https://portal.example`.
    pub allowed_origins: Vec<String>,
    /// The networks whose clients may send spans without a login.
    pub span_networks: Networks,
    /// How long a persistent write may take before the answer is "outcome unknown" or "no leader".
    pub write_timeout: Duration,
    /// Shown as `version` in the server state.
    pub version: String,
    pub standalone: bool,
    /// Changes the log of the process.
    pub set_log_level: SetLogLevel,
    /// `None` means plaintext.
    pub tls: Option<Tls>,
}
