//! What the handlers of Nacos's API share.

use muster_config::Store;
use muster_http::call::Handler;
use muster_http::pieces::Pieces;
use muster_model::ServiceSnapshot;
use muster_net::connections::ConnectionList;
use muster_operations::Operations;
use muster_runtime::{Quota, SourceShare};
use std::sync::Arc;

/// The most requests that wait until a configuration changes. Each has a connection of its own, and a pod with Dubbo has two.
pub const CONFIG_POLLS_MAX: usize = 40_000;

pub(crate) type Call<'a> = muster_http::call::Call<'a, Nacos>;
pub(crate) type Endpoint = muster_http::endpoint::Endpoint<Handler<Nacos>>;

/// The state of Nacos's API. Handlers find it in `call.api`.
pub struct Nacos {
    pub(crate) configs: Store,
    pub(crate) operations: Arc<Operations>,
    /// The gRPC connections of this node. `None` if it has no gRPC server.
    connections: Option<Arc<dyn ConnectionList>>,
    /// Limits the requests that wait until a configuration changes.
    pub config_polls: Arc<Quota>,
    /// The services as targets for Prometheus.
    pub(crate) targets: Pieces<(), ServiceSnapshot>,
}

impl Nacos {
    pub fn new(
        configs: Store,
        operations: Arc<Operations>,
        connections: Option<Arc<dyn ConnectionList>>,
        share: &SourceShare,
    ) -> Self {
        Self {
            configs,
            operations,
            connections,
            config_polls: Quota::new(CONFIG_POLLS_MAX, share).watched_as("long_polls"),
            targets: Pieces::default(),
        }
    }

    pub(crate) fn connections(&self) -> Option<&dyn ConnectionList> {
        self.connections.as_deref()
    }
}
