//! What all requests of the HTTP server share.

use crate::config::Config;
use crate::document::Document;
use crate::failure::Failure;
use crate::listings::Listings;
use muster_auth::Auth;
use muster_config::Store;
use muster_naming::{Naming, Readiness};
use muster_net::connections::ConnectionList;
use muster_operations::Operations;
use muster_runtime::{Clock, Shutdown};
use serde_json::Value;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

/// Writes the OpenAPI document.
type Describe = dyn Fn(&Config) -> Value + Send + Sync;

/// The parts of the node that handlers use. Some of them exist only once the node has loaded its state.
pub struct AppState {
    pub config: Config,
    pub clock: Clock,
    /// When the node has started.
    pub started: Instant,
    pub(crate) naming: OnceLock<Naming>,
    /// The same service while it loads, which knows what it waits for.
    pub(crate) loading: OnceLock<Naming>,
    pub(crate) auth: OnceLock<Auth>,
    pub(crate) configs: OnceLock<Store>,
    pub(crate) connections: OnceLock<Arc<dyn ConnectionList>>,
    pub operations: Arc<Operations>,
    pub listings: Arc<Listings>,
    /// Begins when the node is about to stop.
    pub stopping: Shutdown,
    describe: Box<Describe>,
    document: OnceLock<Document>,
}

impl AppState {
    /// `describe` writes the OpenAPI document. It is called once, by the first request for it.
    pub(crate) fn new(config: Config, clock: Clock, describe: Box<Describe>) -> Self {
        Self {
            operations: Arc::new(Operations::new(clock.clone(), config.version.clone())),
            listings: Arc::new(Listings::new(&config.source_share)),
            config,
            started: clock.now(),
            clock,
            naming: OnceLock::new(),
            loading: OnceLock::new(),
            auth: OnceLock::new(),
            configs: OnceLock::new(),
            connections: OnceLock::new(),
            stopping: Shutdown::new(),
            describe,
            document: OnceLock::new(),
        }
    }

    /// The naming service, once the node has loaded its state.
    pub fn naming(&self) -> Option<&Naming> {
        self.naming.get()
    }

    /// Access control, once the node has loaded its state.
    pub fn auth(&self) -> Option<&Auth> {
        self.auth.get()
    }

    /// The configuration store, once the node has loaded its state.
    pub fn configs(&self) -> Option<&Store> {
        self.configs.get()
    }

    /// The gRPC connections of this node. `None` if the node has no gRPC server.
    pub fn connections(&self) -> Option<&dyn ConnectionList> {
        self.connections.get().map(|connections| &**connections)
    }

    pub fn document(&self) -> &Document {
        self.document
            .get_or_init(|| Document::new(&(self.describe)(&self.config)))
    }

    /// Makes the node report that it is not ready, and ends the requests that wait for changes.
    pub(crate) fn drain(&self) {
        self.stopping.begin();
    }

    /// The failure of a request that needs what the node has not loaded yet. It says what the node waits for.
    pub fn starting(&self) -> Failure {
        Failure::Unavailable {
            status: "STARTING".to_owned(),
            reasons: self
                .loading
                .get()
                .map_or_else(Vec::new, |naming| naming.readiness().reasons),
        }
    }

    /// Checks that no majority has gone on without this node.
    ///
    /// # Errors
    /// [`Failure::Unavailable`].
    pub fn check_current(&self) -> Result<(), Failure> {
        match self.naming() {
            Some(naming) if naming.is_behind() => Err(Failure::down(naming.readiness().reasons)),
            _ => Ok(()),
        }
    }

    pub fn readiness(&self) -> Readiness {
        let mut readiness = match (self.naming(), self.loading.get()) {
            (Some(naming), _) => naming.readiness(),
            (None, loading) => {
                let mut readiness = loading.map_or_else(Readiness::default, Naming::readiness);
                readiness.ready = false;
                readiness.reasons.insert(0, "the node is starting".to_owned());
                readiness
            }
        };
        if self.stopping.has_begun() {
            readiness.ready = false;
            readiness.reasons.insert(0, "the node is stopping".to_owned());
        }
        readiness
    }
}
