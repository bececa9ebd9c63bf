//! What the handlers of the admin API share.

use muster_auth::{Auth, FirstPassword};
use muster_config::Store;
use muster_http::stage::ServerState;
use muster_link::Link;
use muster_naming::Naming;
use muster_operations::Operations;
use muster_runtime::Quota;
use muster_sites::Sites;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Semaphore;

/// The most streams of events. Each has a connection of its own.
const EVENT_STREAMS_MAX: usize = 64;
/// The most open requests of other sites. Each site has two.
const FEEDS_MAX: usize = 128;
/// The most open requests about drains. Each asks all members several times a second.
const DRAINS_MAX: usize = 512;

/// The settings that `muster doctor` checks, by their keys.
#[derive(Clone, Default)]
pub struct OwnSettings {
    pub values: BTreeMap<String, String>,
    /// The digests of the files with secrets. Only other members get them, and `None` keeps them from those too.
    pub digests: Option<BTreeMap<String, Vec<u8>>>,
    /// The content of `access.first_admin_password_file`.
    pub first_password: Option<Arc<FirstPassword>>,
}

/// The state of the admin API. A handler takes it as `State<Arc<Admin>>`.
pub struct Admin {
    pub(crate) server: Arc<ServerState>,
    pub(crate) naming: Naming,
    pub(crate) configs: Store,
    pub(crate) auth: Auth,
    pub(crate) operations: Arc<Operations>,
    pub(crate) link: Arc<Link>,
    pub(crate) sites: Arc<Sites>,
    pub(crate) settings: OwnSettings,
    /// Limits the open requests of other sites.
    pub(crate) feeds: Arc<Quota>,
    /// Limits the open requests about drains.
    pub(crate) drains: Arc<Quota>,
    /// The same for callers that may only read, so that they cannot keep others from draining.
    pub(crate) drain_readers: Arc<Quota>,
    /// When the node began to answer clients.
    pub(crate) opened: Instant,
    /// Limits the streams of events.
    pub(crate) event_streams: Arc<Quota>,
    /// Held while a snapshot of the replicated state is in memory.
    pub(crate) snapshot_turn: Arc<Semaphore>,
}

impl Admin {
    pub fn new(
        server: Arc<ServerState>,
        naming: Naming,
        configs: Store,
        auth: Auth,
        operations: Arc<Operations>,
        link: Arc<Link>,
        sites: Arc<Sites>,
    ) -> Self {
        Self {
            settings: OwnSettings::default(),
            opened: server.clock.now(),
            event_streams: Quota::new(EVENT_STREAMS_MAX, &server.config.source_share),
            feeds: Quota::new(FEEDS_MAX, &server.config.source_share),
            drains: Quota::new(DRAINS_MAX, &server.config.source_share).watched_as("open_drains"),
            drain_readers: Quota::new(DRAINS_MAX / 8, &server.config.source_share),
            snapshot_turn: Arc::new(Semaphore::new(1)),
            server,
            naming,
            configs,
            auth,
            operations,
            link,
            sites,
        }
    }

    #[must_use]
    pub fn with_settings(self, settings: OwnSettings) -> Self {
        Self { settings, ..self }
    }
}
