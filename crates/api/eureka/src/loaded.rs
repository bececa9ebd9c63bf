//! Creates the registry for Eureka clients when it is first needed. Most clusters have no such clients.

use crate::calls::Eureka;
use crate::cut_off::RefusedDeltas;
use crate::registry::reuse_of;
use crate::servers::Server;
use muster_admin_model::migration::EurekaPeer;
use muster_model::ServiceKey;
use muster_naming::Naming;
use muster_operations::Polling;
use muster_runtime::{Clock, Tasks};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

/// The registry for Eureka clients, once it exists.
pub struct LazyEureka {
    naming: Naming,
    clock: Clock,
    eureka: OnceCell<Arc<Eureka>>,
    pub(crate) refused_deltas: RefusedDeltas,
}

impl LazyEureka {
    pub fn new(naming: Naming, clock: Clock) -> Self {
        let eureka = OnceCell::new();
        Self {
            naming,
            clock,
            eureka,
            refused_deltas: RefusedDeltas::default(),
        }
    }

    /// Creates the registry at the first call. Further calls wait until it exists.
    pub async fn load(&self) -> &Arc<Eureka> {
        let start = || Eureka::start(&self.naming, self.clock.now());
        self.eureka.get_or_init(start).await
    }

    pub(crate) fn get(&self) -> Option<&Eureka> {
        self.eureka.get().map(|eureka| &**eureka)
    }

    /// Returns how the replication with each Eureka server goes on this node.
    pub fn peers(&self) -> Vec<EurekaPeer> {
        let servers = self.get().and_then(|eureka| eureka.servers.get());
        servers.into_iter().flatten().map(|server| server.peer()).collect()
    }

    /// Replicates with Eureka servers until shutdown. Call it once, when the node has loaded its state.
    pub async fn follow(&self, servers: Vec<Server>, tasks: &Tasks) {
        if !servers.is_empty() {
            self.load().await.follow(&self.naming, servers, &self.clock, tasks);
        }
    }
}

impl Polling for LazyEureka {
    fn lag_of(&self, service: &ServiceKey, now: Instant) -> Option<Duration> {
        let eureka = self.get().filter(|eureka| eureka.has_clients_of(service, now))?;
        Some(reuse_of(&eureka.registry.current()) + self.refused_deltas.lag(now))
    }

    fn may_cache(&self, now: Instant) -> bool {
        self.get().is_some_and(|eureka| eureka.has_caching_clients(now))
    }

    fn show_changes_of(&self, service: &ServiceKey) {
        if let Some(eureka) = self.get() {
            eureka.registry.show_changes_of(service);
        }
    }
}
