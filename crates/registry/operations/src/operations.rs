//! What a node remembers for operators, and its connection to the other members.

use crate::balance::Balancer;
use crate::caching_callers::ConfirmationTimes;
use crate::last_hour::LastHour;
use crate::latest_edits::LatestEdits;
use crate::lost_clients::LostClients;
use crate::metrics;
use crate::peer_counts::{PEER_COUNTS_KEPT, PeerCountsCache};
use crate::verdicts::LatestVerdict;
use muster_config::Store;
use muster_model::{InstanceKey, ServiceKey};
use muster_runtime::Clock;
use muster_transport::Transport;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Eureka's clients, which ask for the lists of all services again and again.
pub trait Polling: Send + Sync {
    /// How old a list can be when they get it. `None` if none has asked this node lately for lists that contain the service.
    fn lag_of(&self, service: &ServiceKey, now: Instant) -> Option<Duration>;

    /// Whether one that has asked this node lately may have the cache of a load balancer.
    fn may_cache(&self, now: Instant) -> bool;

    /// Lets every list from now on show the present state of the service.
    fn show_changes_of(&self, service: &ServiceKey);
}

/// The DNS server of this node.
pub trait Dns: Send + Sync {
    /// The name of a service. `None` if the server does not answer for it.
    fn name_of(&self, service: &ServiceKey) -> Option<String>;

    /// When the last answer of this node with one of these instances expires, or has expired.
    fn cached_until(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Option<Instant>;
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
    /// How long the load balancers of callers cache a list, unless a drain says otherwise.
    pub caller_cache: Duration,
}

/// The state of operations on one node.
pub struct Operations {
    pub edits: LatestEdits,
    pub last_hour: LastHour,
    pub lost_clients: LostClients,
    pub parts: Parts,
    pub verdict: LatestVerdict,
    pub(crate) confirmation_times: ConfirmationTimes,
    pub(crate) peer_counts: PeerCountsCache,
}

impl Operations {
    pub fn new(parts: Parts) -> Self {
        metrics::register();
        Self {
            edits: LatestEdits::default(),
            last_hour: LastHour::default(),
            lost_clients: LostClients::default(),
            parts,
            verdict: LatestVerdict::default(),
            confirmation_times: ConfirmationTimes::default(),
            peer_counts: PeerCountsCache::new(PEER_COUNTS_KEPT),
        }
    }
}
