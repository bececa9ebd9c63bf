//! What a node tells `muster doctor` beyond its status and its metrics.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The settings of a node, and why its calls to other members fail.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct NodeDetails {
    /// The values in effect of the settings that `muster doctor` checks. A file with a secret is only `set` or `unset`.
    pub settings: BTreeMap<String, String>,
    /// The members with which this node has compared its secrets. Members do that only over TLS.
    pub secrets: Vec<SecretComparison>,
    /// The last failed call to each member whose calls still fail.
    pub failed_calls: Vec<FailedCall>,
    /// The host names whose last lookup has failed or was slow.
    pub lookups: Vec<LookupTrouble>,
    /// Whether the node has reached its limit of open files, or the machine has.
    pub is_out_of_files: bool,
    /// Whether the password in this node's `access.first_admin_password_file` is known to log in as the first administrator.
    pub has_first_password: bool,
    /// The running clients that use no TLS, although the node offers it. At most 1,000.
    pub plain_clients: Vec<PlainClient>,
    /// The addresses that the node keeps refusing because they use no TLS.
    pub refused_without_tls: Vec<String>,
    /// The addresses whose TLS handshakes keep failing.
    pub failed_handshakes: Vec<String>,
    /// The time since the start of the node.
    pub uptime_ms: u64,
    /// The clock of the node, in milliseconds since the epoch.
    pub clock_ms: u64,
}

/// A client without TLS. One that registers several services is listed once for each.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PlainClient {
    /// Null without a login.
    pub user: Option<String>,
    /// Its IP address, as the node or a named proxy sees it.
    pub address: String,
    /// Whether its requests use TLS, and its login has not.
    pub is_only_login: bool,
    /// A service that it registers.
    pub service: Option<String>,
}

/// Whether another member has the same secrets as this node.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SecretComparison {
    /// The id of the other member.
    pub member: u64,
    /// The settings whose files have another content there.
    pub different: Vec<String>,
}

impl SecretComparison {
    /// Creates it from its fields.
    pub fn new(member: u64, different: Vec<String>) -> Self {
        Self { member, different }
    }
}

/// A host name whose last lookup, in the last minute, has failed or was slow.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct LookupTrouble {
    /// Null if the name is part of a secret URL.
    pub name: Option<String>,
    /// What the name servers have done.
    pub reason: String,
    /// Whether the name servers are slow or fail. Otherwise they have answered, but with no address or a wrong one.
    pub is_of_servers: bool,
}

/// The last call to another member, which has failed.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FailedCall {
    /// The id of the other member.
    pub member: u64,
    /// The step at which the call has failed.
    pub obstacle: Obstacle,
    /// The text of the error.
    pub reason: String,
}

impl FailedCall {
    /// Creates it from its fields.
    pub fn new(member: u64, obstacle: Obstacle, reason: String) -> Self {
        Self {
            member,
            obstacle,
            reason,
        }
    }
}

/// The step at which a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Obstacle {
    /// The lookup of the host name has failed, or is slow.
    Lookup,
    /// The setting `egress.allowed` does not list the host.
    Egress,
    /// Nothing listens at the port, or a firewall rejects the connection.
    Refused,
    /// A router or the system reports that the machine cannot be reached.
    NoRoute,
    /// Nothing has answered the request to connect.
    ConnectTimeout,
    /// The machine has accepted the connection, and then no answer has come in time.
    NoAnswer,
    /// One end does not accept the cluster key or the certificate of the other.
    Untrusted,
    /// Another member or another cluster answers at the address.
    WrongNode,
    /// Any other failure.
    #[serde(other)]
    Other,
}
