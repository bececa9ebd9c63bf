//! Creates the registry for Eureka clients when it is first needed. Most clusters have no such clients.

use crate::calls::Eureka;
use crate::servers::Server;
use muster_admin_model::migration::EurekaPeer;
use muster_http::failure::Failure;
use muster_http::state::AppState;
use muster_model::ServiceKey;
use muster_operations::Polling;
use muster_runtime::Tasks;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::OnceCell;

/// The registry for Eureka clients, once it exists.
#[derive(Default)]
pub struct Loaded(OnceCell<Arc<Eureka>>);

impl Loaded {
    /// Creates the registry at the first call. Further calls wait until it exists.
    pub(crate) async fn load(&self, state: &AppState) -> Result<&Arc<Eureka>, Failure> {
        let naming = state.naming().ok_or_else(|| state.starting())?;
        let start = || async {
            let eureka = Eureka::start(naming, state.clock.now()).await;
            state.operations.wait_for(eureka.clone());
            eureka
        };
        Ok(self.0.get_or_init(start).await)
    }

    pub(crate) fn get(&self) -> Option<&Eureka> {
        self.0.get().map(|eureka| &**eureka)
    }

    /// Returns how the replication with each Eureka server goes on this node.
    pub fn peers(&self) -> Vec<EurekaPeer> {
        let servers = self.get().and_then(|eureka| eureka.servers.get());
        servers.into_iter().flatten().map(|server| server.peer()).collect()
    }

    /// Replicates with Eureka servers until shutdown. Call it once, when the node has loaded its state.
    pub async fn follow(&self, state: &AppState, servers: Vec<Server>, tasks: &Tasks) {
        if servers.is_empty() {
            return;
        }
        if let (Some(naming), Ok(eureka)) = (state.naming(), self.load(state).await) {
            eureka.follow(naming, servers, &state.clock, tasks);
        }
    }
}

impl Polling for Eureka {
    fn has_clients_of(&self, service: &ServiceKey, now: Instant) -> bool {
        Eureka::has_clients_of(self, service, now)
    }

    fn show_changes_of(&self, service: &ServiceKey) {
        self.registry.show_changes_of(service);
    }
}
