//! The HTTP server, and the handle to a running one.

use crate::api::Api;
use crate::config::Config;
use crate::connections;
use crate::metrics;
use crate::service::HttpService;
use crate::state::AppState;
use muster_auth::Auth;
use muster_config::Store;
use muster_naming::Naming;
use muster_net::connections::ConnectionList;
use muster_net::listener::listen;
use muster_net::main_port::ServeGrpc;
use muster_operations::peers;
use muster_operations::webhook::Webhook;
use muster_runtime::{Clock, Shutdown, TaskKind, Tasks};
use muster_transport::Transport;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

/// A server that is bound to its address.
pub struct HttpServer {
    listener: TcpListener,
    also: Option<TcpListener>,
    local: SocketAddr,
    grpc: Option<ServeGrpc>,
    service: Arc<HttpService>,
}

impl HttpServer {
    /// Binds the listener. Until [`HttpHandle::open`], requests for services are answered 503.
    ///
    /// # Errors
    /// The address cannot be bound.
    ///
    /// # Panics
    /// Two endpoints have the same path and method.
    pub fn bind(config: Config, clock: Clock, apis: Vec<Api>) -> std::io::Result<Self> {
        metrics::register();
        let listener = listen(config.listen)?;
        let named = |address, error: std::io::Error| std::io::Error::new(error.kind(), format!("{address}: {error}"));
        let also = config
            .also_listen
            .map(|address| listen(address).map_err(|error| named(address, error)));
        let also = also.transpose()?;
        let local = listener.local_addr()?;
        Ok(Self {
            listener,
            also,
            local,
            grpc: None,
            service: Arc::new(HttpService::new(config, clock, apis)),
        })
    }

    /// Passes the connections to [`Config::listen`] that speak gRPC to another server.
    pub fn share_port(&mut self, grpc: ServeGrpc) {
        self.grpc = Some(grpc);
    }

    /// The address of [`Config::also_listen`].
    pub fn also_local_addr(&self) -> Option<SocketAddr> {
        self.also.as_ref().and_then(|listener| listener.local_addr().ok())
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Serves until shutdown. Then it accepts no more connections, and those that are open have `drain` to finish their
    /// requests.
    pub async fn run(self, shutdown: Shutdown, drain: Duration, tasks: Tasks) {
        let run = |listener, grpc| {
            connections::run(
                listener,
                grpc,
                self.service.clone(),
                shutdown.clone(),
                drain,
                tasks.clone(),
            )
        };
        match self.also {
            Some(also) => drop(tokio::join!(run(self.listener, self.grpc), run(also, None))),
            None => run(self.listener, self.grpc).await,
        }
    }

    pub fn handle(&self) -> HttpHandle {
        HttpHandle(self.service.clone())
    }
}

/// Gives a running server the parts of the node, as they become available. Cheap to clone.
#[derive(Clone)]
pub struct HttpHandle(Arc<HttpService>);

impl HttpHandle {
    /// Lets the readiness say what the node waits for until [`HttpHandle::open`]. Only the first call has an effect.
    pub fn load(&self, naming: Naming) {
        let _ = self.0.state.loading.set(naming);
    }

    /// Answers requests for services and configurations from now on. Only the first call has an effect.
    pub fn open(&self, naming: Naming, configs: Store, auth: Auth) {
        let state = &self.0.state;
        state.operations.serve_configs(configs.clone());
        let _ = state.configs.set(configs);
        let _ = state.auth.set(auth);
        // The last one, because requests are answered as soon as it is there.
        let _ = state.naming.set(naming);
    }

    /// Answers other members that ask for the subscribers and the latest changes of this node, and asks them for theirs.
    pub fn join(&self, transport: Arc<dyn Transport>) {
        let state = &self.0.state;
        // Weak, because the state owns the transport, which owns this function.
        let weak = Arc::downgrade(state);
        peers::join(&state.operations, transport, move || weak.upgrade()?.naming().cloned());
    }

    /// Lists the gRPC connections among the clients. Only the first call has an effect.
    pub fn join_connections(&self, connections: Arc<dyn ConnectionList>) {
        let _ = self.0.state.connections.set(connections);
    }

    /// What the handlers share.
    pub fn state(&self) -> &AppState {
        &self.0.state
    }

    /// Posts the changes of instances until shutdown. Call it once, after [`HttpHandle::open`].
    pub fn post_changes(&self, webhook: Option<Webhook>, tasks: &Tasks) {
        let state = &self.0.state;
        if let (Some(webhook), Some(naming)) = (webhook, state.naming()) {
            webhook.start(&state.operations, naming.clone(), tasks);
        }
    }

    /// Notes each minute what has happened, until shutdown, for the console. Call it once, after [`HttpHandle::open`].
    pub fn watch_minutes(&self, tasks: &Tasks) {
        let state = self.0.state.clone();
        tasks.spawn_until_shutdown("minutes", TaskKind::Contained, async move {
            if let Some(naming) = state.naming() {
                state.operations.last_hour.watch(naming).await;
            }
        });
    }

    /// Reports from now on that the node is not ready. Requests are still answered, because some clients will not know
    /// yet.
    pub fn drain(&self) {
        self.0.state.drain();
    }
}
