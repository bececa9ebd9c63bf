//! What the parts of the link share on one node.

use crate::Error;
use crate::copies::Copies;
use crate::nacos::Source;
use crate::nacos::network::Network;
use crate::record::Record;
use muster_admin_model::migration::EurekaPeer;
use muster_auth::Auth;
use muster_model::{Instance, Kind, Origin, ServiceKey, ServiceSnapshot};
use muster_naming::copying::Members;
use muster_naming::{Context, Naming};
use muster_net::connections::ConnectionList;
use muster_persistent::Persistent;
use muster_runtime::Clock;
use muster_transport::Transport;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// The time for a write to the replicated state.
const WRITE_WITHIN: Duration = Duration::from_secs(5);

/// The start of the keys that say that a member restores a backup. The value is the time until which it can take, in milliseconds since
/// the epoch.
pub(crate) const RESTORES: &str = "link/restore/";

/// What a listener of this node demands of clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ClientTls {
    #[default]
    Off,
    Optional,
    Required,
    /// Clients also need a certificate.
    Mutual,
}

/// The parts of a node that the link uses.
pub struct Parts {
    pub naming: Naming,
    pub configs: muster_config::Store,
    pub auth: Auth,
    pub persistent: Persistent,
    pub connections: Arc<dyn ConnectionList>,
    pub transport: Arc<dyn Transport>,
    /// Returns the Eureka servers that the cluster replaces, as this node knows them.
    pub eureka: Box<dyn Fn() -> Vec<EurekaPeer> + Send + Sync>,
    pub clock: Clock,
    /// Of the listeners for HTTP and for gRPC.
    pub tls: [ClientTls; 2],
    /// Replaces the network of this machine.
    pub network: Option<Arc<dyn Network>>,
}

pub(crate) struct Node {
    pub(crate) parts: Parts,
    pub(crate) copies: Copies,
    /// Whether the copies are complete.
    pub(crate) is_loaded: watch::Sender<bool>,
    /// Why Nacos has refused the latest copies of a service from this node.
    pub(crate) refusals: Mutex<HashMap<ServiceKey, String>>,
}

impl Node {
    pub(crate) fn new(parts: Parts) -> Self {
        Self {
            copies: Copies::new(parts.naming.clone()),
            is_loaded: watch::Sender::new(false),
            refusals: Mutex::default(),
            parts,
        }
    }

    pub(crate) fn source(&self, record: Record) -> Result<Arc<Source>, Error> {
        let parts = &self.parts;
        Source::new(record, parts.network.clone(), parts.auth.clone(), parts.clock.clone())
    }

    pub(crate) fn now(&self) -> Instant {
        self.parts.clock.now()
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.now() + WRITE_WITHIN
    }

    pub(crate) fn context(&self) -> Context {
        Context::unrestricted(self.now(), self.deadline())
    }

    pub(crate) fn members(&self) -> Members<'_> {
        Members {
            naming: &self.parts.naming,
            transport: &*self.parts.transport,
            clock: &self.parts.clock,
        }
    }

    pub(crate) fn persistent_instances(&self) -> Vec<(ServiceKey, Arc<Instance>)> {
        let mut all = Vec::new();
        for (key, service) in self.parts.persistent.services() {
            all.extend(
                service
                    .instances
                    .values()
                    .map(|instance| (key.clone(), instance.clone())),
            );
        }
        all
    }

    /// Whether a change in muster can come from a backup. Ask after reading the change, and before reading its merge base.
    pub(crate) fn is_restoring(&self) -> bool {
        self.parts.persistent.count(RESTORES) > 0
    }

    /// Whether this node may change what either side stores. The same node replicates with Eureka servers.
    pub(crate) fn may_write(&self) -> bool {
        self.parts.naming.membership().view().is_first_of_majority()
    }
}

/// Returns the instances of which Nacos gets a copy: the ephemeral ones of muster's clients, and those of clients that move.
pub(crate) fn exported(snapshot: &ServiceSnapshot) -> Vec<Arc<Instance>> {
    let is_exported = |it: &Instance| it.kind == Kind::Ephemeral && is_own(it);
    // Nacos can show a withheld instance only as disabled, and that could come back as the edit of an operator.
    let entries = snapshot.entries().filter(|it| it.withheld.is_none());
    let instances = entries.map(|it| it.instance);
    instances.filter(|it| is_exported(it)).cloned().collect()
}

/// Whether an instance belongs to this cluster, or to a client that moves.
pub(crate) fn is_own(instance: &Instance) -> bool {
    matches!(instance.origin(), Origin::Here | Origin::Moving)
}
