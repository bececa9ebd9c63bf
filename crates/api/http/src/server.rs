//! The HTTP server, and the handle to a running one.

use crate::api::Api;
use crate::config::Config;
use crate::connections;
use crate::metrics;
use crate::service::HttpService;
use crate::stage::{Node, ServerState, Stage};
use futures_util::future::BoxFuture;
use muster_auth::Auth;
use muster_naming::Naming;
use muster_net::listener::listen;
use muster_net::main_port::ServeGrpc;
use muster_runtime::{Clock, Shutdown, Tasks};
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
    /// Binds the listener. Until [`HttpHandle::open`], it answers that the node starts, in the formats of `apis`.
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
    pub fn run(self, shutdown: Shutdown, drain: Duration, tasks: Tasks) -> BoxFuture<'static, ()> {
        // Boxed, so that hyper's server is compiled in this crate and with its optimisation (ADR 037).
        Box::pin(self.serve(shutdown, drain, tasks))
    }

    async fn serve(self, shutdown: Shutdown, drain: Duration, tasks: Tasks) {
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

/// Moves a running server from one stage of the node to the next. Cheap to clone.
#[derive(Clone)]
pub struct HttpHandle(Arc<HttpService>);

impl HttpHandle {
    /// Lets the answers of a starting node say what `naming` waits for.
    pub fn load(&self, naming: Naming, apis: Vec<Api>) {
        self.0.advance(Node::Starting(Some(naming)), apis);
    }

    /// Serves `apis`, whose handlers have their states.
    pub fn open(&self, naming: Naming, auth: Auth, apis: Vec<Api>) {
        self.0.advance(Node::Serving { naming, auth }, apis);
    }

    pub fn state(&self) -> &Arc<ServerState> {
        &self.0.state
    }

    /// The current stage.
    pub fn stage(&self) -> Arc<Stage> {
        self.0.stage()
    }

    /// Ends the requests that wait for changes, now and from now on.
    pub fn drain(&self) {
        self.0.state.stopping.begin();
    }
}
