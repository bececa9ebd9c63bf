//! The configuration of the DNS server.

use hickory_proto::rr::Name;
use muster_model::Networks;
use muster_runtime::SourceShare;
use std::net::SocketAddr;
use std::str::FromStr;

/// A name has 255 bytes at most, and that of a service can take 200 of them.
const DOMAIN_BYTES_MAX: usize = 50;

#[derive(Clone, Debug)]
pub struct Config {
    /// For UDP and TCP.
    pub listen: SocketAddr,
    pub domain: Domain,
    /// The server answers for the services that this role may read.
    pub role: String,
    /// How long resolvers may keep an answer.
    pub ttl_seconds: u32,
    /// The networks that may ask. Empty allows all.
    pub allowed: Networks,
    /// The queries and connections of one address.
    pub source_share: SourceShare,
}

/// The end of all names, such as `muster`.
#[derive(Clone, Debug)]
pub struct Domain(pub(crate) Name);

/// A text is not a valid domain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NotADomain;

impl FromStr for Domain {
    type Err = NotADomain;

    fn from_str(text: &str) -> Result<Self, NotADomain> {
        let text = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
        if text.len() > DOMAIN_BYTES_MAX || !text.bytes().all(is_allowed) {
            return Err(NotADomain);
        }
        let name = Name::from_labels(text.split('.').map(str::as_bytes));
        name.map(Self).map_err(|_| NotADomain)
    }
}
