//! The configuration of the client for operators.

use crate::connect::Tls;
use std::fmt;
use std::time::Duration;

/// Where the servers of a cluster are, and how to connect to them.
#[derive(Clone)]
pub struct Config {
    /// The servers: `host:port` or `https://host:port`. All must belong to the same cluster.
    pub servers: Vec<String>,
    /// Certificates for `https` servers. `None`: the certificate authorities of this machine.
    pub tls: Option<Tls>,
    /// The token of a login, for clusters with access control. See [`Client::login`](crate::Client::login).
    pub token: Option<String>,
    /// The prefix of all paths on the servers.
    pub prefix: String,
    /// The time to wait for the answer of a server. The default is longer than the 5 s that a server allows for a
    /// persistent write.
    pub timeout: Duration,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            servers: vec!["127.0.0.1:8848".to_owned()],
            tls: None,
            token: None,
            prefix: "/nacos".to_owned(),
            timeout: Duration::from_secs(8),
        }
    }
}

/// Does not show the token.
impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("servers", &self.servers)
            .field("tls", &self.tls)
            .field("prefix", &self.prefix)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}
