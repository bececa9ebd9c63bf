//! Services and instances as JSON, as Nacos writes them in every protocol.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The list of a service in answers and pushes.
#[derive(Deserialize, Debug)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ServiceInfo {
    /// `group@@name` over HTTP and UDP, the bare name over gRPC.
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) group_name: Option<String>,
    #[serde(default)]
    pub(crate) clusters: String,
    #[serde(default)]
    pub(crate) cache_millis: u64,
    #[serde(default)]
    pub(crate) last_ref_time: u64,
    #[serde(default)]
    pub(crate) reach_protection_threshold: bool,
    pub(crate) hosts: Vec<HostInfo>,
    pub(crate) poll_only: Option<PollOnly>,
    /// A hash of the list that all nodes share, in the answer to a subscription with `udpId`.
    #[serde(default)]
    pub(crate) checksum: Option<String>,
    pub(crate) udp: Option<Hello>,
}

/// The datagram that a subscriber sends to a node, so that its pushes pass NAT. Nacos names none.
#[derive(Deserialize, Debug)]
pub(crate) struct Hello {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) hello: String,
}

/// Why a subscriber gets no UDP pushes. Nacos does not say it.
#[derive(Deserialize, Debug)]
pub(crate) struct PollOnly {
    pub(crate) message: String,
}

/// An instance in a list, or in a registration over gRPC.
#[derive(Serialize, Deserialize, Clone, PartialEq, Debug)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HostInfo {
    pub(crate) ip: String,
    pub(crate) port: u16,
    pub(crate) weight: f64,
    pub(crate) healthy: bool,
    pub(crate) enabled: bool,
    pub(crate) ephemeral: bool,
    #[serde(default)]
    pub(crate) cluster_name: Option<String>,
    #[serde(default)]
    pub(crate) metadata: Option<BTreeMap<String, String>>,
}
