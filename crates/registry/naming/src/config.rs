//! The settings of [`Naming`](crate::Naming), and the components that it connects.

use crate::{ProbeTargets, RaftGroup, Rights};
use muster_ephemeral::Ephemeral;
use muster_membership::Membership;
use muster_persistent::Persistent;
use muster_push::Push;
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct Config {
    /// Maximum number of services in the read model, including unknown services with subscribers.
    ///
    /// When it is reached, registering or creating another service fails with [`Error::Full`](crate::Error::Full), and
    /// subscribing to one returns `SubscribeOutcome::Refused`. Services that arrive from other members or through the Raft log
    /// are always kept; the stores limit those.
    pub services_max: usize,
    /// Maximum number of namespaces with a name. Creating more fails with [`Error::Full`](crate::Error::Full).
    pub namespaces_max: usize,
    /// Maximum number of persistent instances in the cluster. Further registrations fail with [`Error::Full`](crate::Error::Full).
    pub persistent_instances_max: usize,
    /// Maximum number of health probes that run at once. Further probes wait in the order in which they became due.
    pub probes_max: usize,
    /// Timeout of one health probe, including the time to connect.
    pub probe_timeout: Duration,
    /// Maximum number of characters in the metadata of an instance, a cluster or a service, keys and values together. An
    /// ephemeral instance may have 16 times as many.
    pub metadata_chars_max: usize,
    /// Whether registrations, new services and new namespaces may have relaxed names.
    pub relaxed_names: bool,
    /// Whether the metadata of an [update](crate::Naming::update_at) takes the place of all earlier edits of the metadata.
    pub update_replaces_metadata: bool,
    /// The addresses that health probes may connect to.
    pub probe_targets: ProbeTargets,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            services_max: 2_000_000,
            namespaces_max: 5_000,
            // As many as ephemeral ones.
            persistent_instances_max: muster_ephemeral::Config::default().instances_max,
            // Enough for 20,000 instances of which 30 % never answer: 6,000 probes of 2.5 s every 3.75 s are 4,000 at once.
            probes_max: 5_000,
            // Enough for an answer after 2 s, or for a connection whose first packet is lost and sent again after 1 s.
            probe_timeout: Duration::from_millis(2_500),
            // Nacos's default (`nacos.naming.service.metadata.length`).
            metadata_chars_max: 1_024,
            relaxed_names: false,
            update_replaces_metadata: true,
            probe_targets: ProbeTargets::default(),
        }
    }
}

/// The components of a node that [`Naming`](crate::Naming) connects. Clones share them.
#[derive(Clone)]
pub struct Components {
    pub ephemeral: Ephemeral,
    pub persistent: Persistent,
    pub membership: Membership,
    pub consensus: Arc<dyn RaftGroup>,
    pub push: Push,
    pub rights: Arc<dyn Rights>,
}
