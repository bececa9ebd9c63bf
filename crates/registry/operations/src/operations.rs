//! What a node remembers for operators, and its connection to the other members.

use crate::drains::LatestDrains;
use crate::last_hour::LastHour;
use crate::latest_edits::LatestEdits;
use crate::metrics;
use crate::peer_counts::{PEER_COUNTS_KEPT, PeerCountsCache};
use muster_config::Store;
use muster_model::ServiceKey;
use muster_runtime::Clock;
use muster_transport::Transport;
use std::sync::{Arc, OnceLock};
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

/// The state of operations on one node.
pub struct Operations {
    pub drains: LatestDrains,
    pub edits: LatestEdits,
    pub last_hour: LastHour,
    pub(crate) clock: Clock,
    /// The version of the program.
    pub(crate) version: String,
    pub(crate) peer_counts: PeerCountsCache,
    pub(crate) peers: OnceLock<Arc<dyn Transport>>,
    polling: OnceLock<Arc<dyn Polling>>,
    dns: OnceLock<Arc<dyn Dns>>,
    pub(crate) configs: OnceLock<Store>,
}

impl Operations {
    pub fn new(clock: Clock, version: String) -> Self {
        metrics::register();
        Self {
            drains: LatestDrains::default(),
            edits: LatestEdits::default(),
            last_hour: LastHour::default(),
            clock,
            version,
            peer_counts: PeerCountsCache::new(PEER_COUNTS_KEPT),
            peers: OnceLock::new(),
            polling: OnceLock::new(),
            dns: OnceLock::new(),
            configs: OnceLock::new(),
        }
    }

    /// Lets drains wait for these clients, too. Only the first call has an effect.
    pub fn wait_for(&self, polling: Arc<dyn Polling>) {
        let _ = self.polling.set(polling);
    }

    /// Lets drains wait until the answers of this server have expired. Only the first call has an effect.
    pub fn join_dns(&self, dns: Arc<dyn Dns>) {
        let _ = self.dns.set(dns);
    }

    /// `None` if DNS is off.
    pub fn dns(&self) -> Option<&dyn Dns> {
        self.dns.get().map(|dns| &**dns)
    }

    /// Lets other members ask who listens to configurations on this node. Only the first call has an effect.
    pub fn serve_configs(&self, configs: Store) {
        let _ = self.configs.set(configs);
    }

    pub(crate) fn polling(&self) -> Option<&dyn Polling> {
        self.polling.get().map(|polling| &**polling)
    }

    pub(crate) fn peers(&self) -> Option<&Arc<dyn Transport>> {
        self.peers.get()
    }
}
