//! What a node remembers for operators, and its connection to the other members.

use crate::balance::Balancer;
use crate::drains::LatestDrains;
use crate::last_hour::LastHour;
use crate::latest_edits::LatestEdits;
use crate::lost_subscribers::LostSubscribers;
use crate::metrics;
use crate::peer_counts::{PEER_COUNTS_KEPT, PeerCountsCache};
use muster_config::Store;
use muster_model::ServiceKey;
use muster_runtime::Clock;
use muster_transport::Transport;
use std::sync::Arc;
use std::time::Instant;

/// Clients that ask for lists again and again, and get no pushes.
pub trait Polling: Send + Sync {
    /// Whether some have asked this node lately for lists that contain the service.
    fn has_clients_of(&self, service: &ServiceKey, now: Instant) -> bool;

    /// Lets every list from now on show the present state of the service.
    fn show_changes_of(&self, service: &ServiceKey);
}

/// The DNS server of this node.
pub trait Dns: Send + Sync {
    /// The name of a service. `None` if the server does not answer for it.
    fn name_of(&self, service: &ServiceKey) -> Option<String>;

    /// Whether resolvers may still use an answer of this node with one of these instances. Each address is `host:port`.
    fn is_cached(&self, service: &ServiceKey, addresses: &[String], now: Instant) -> bool;
}

/// The other parts of the node that operations use.
pub struct Parts {
    pub clock: Clock,
    /// The version of the binary.
    pub version: String,
    pub transport: Arc<dyn Transport>,
    pub naming: muster_naming::Naming,
    pub configs: Store,
    /// Drains also wait for these clients.
    pub polling: Arc<dyn Polling>,
    /// Drains wait until the answers of this server have expired. `None` if DNS is off.
    pub dns: Option<Arc<dyn Dns>>,
    /// `None` if the node has no gRPC server.
    pub balancer: Option<Arc<Balancer>>,
}

/// The state of operations on one node.
pub struct Operations {
    pub drains: LatestDrains,
    pub edits: LatestEdits,
    pub last_hour: LastHour,
    pub lost_subscribers: LostSubscribers,
    pub parts: Parts,
    pub(crate) peer_counts: PeerCountsCache,
}

impl Operations {
    pub fn new(parts: Parts) -> Self {
        metrics::register();
        Self {
            drains: LatestDrains::default(),
            edits: LatestEdits::default(),
            last_hour: LastHour::default(),
            lost_subscribers: LostSubscribers::default(),
            parts,
            peer_counts: PeerCountsCache::new(PEER_COUNTS_KEPT),
        }
    }
}
