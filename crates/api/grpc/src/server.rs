//! The listener, and the periodic check of all connections.

use crate::Config;
use crate::handle::Connections;
use crate::registry::{ConnectionRegistry, REFUSAL_DELAY};
use crate::{http2, messages, metrics};
use futures_util::future::BoxFuture;
use muster_net::listener::listen;
use muster_net::main_port::{ConnectHttp, ServeGrpc};
use muster_net::proxies::Arrivals;
use muster_runtime::{Clock, Shutdown, TaskKind, Tasks};
use muster_sessions::{CHECK_EVERY, EndReason, LOOK_EVERY};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;

/// Time that a connection has to end when the check closes it.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Pause between two checks whether the last connection has ended.
const POLL_EVERY: Duration = Duration::from_millis(20);

/// The gRPC server, bound to its address.
pub struct GrpcServer {
    arrivals: Arrivals,
    local: SocketAddr,
    registry: Arc<ConnectionRegistry>,
    tasks: Tasks,
}

impl GrpcServer {
    /// Binds the address. All connections are served as `tasks`.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub async fn bind(config: Config, clock: Clock, tasks: &Tasks) -> std::io::Result<Self> {
        let listener = listen(config.listen)?;
        Ok(Self {
            local: listener.local_addr()?,
            arrivals: Arrivals::new(listener, config.source_share.proxies.clone()),
            registry: Arc::new(ConnectionRegistry::new(config, clock, tasks)),
            tasks: tasks.clone(),
        })
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Returns a handle to the connections. Requests get the answer `Server is starting` until [`Connections::open`].
    pub fn connections(&self) -> Connections {
        Connections(self.registry.clone())
    }

    /// Returns the function that takes over connections from the listener at `main_port`. They have the same limits and the same TLS as
    /// those to the address of this server.
    pub fn share_port(&self, main_port: SocketAddr) -> ServeGrpc {
        let (registry, tasks) = (self.registry.clone(), self.tasks.clone());
        Arc::new(move |socket, peer, http| admit(socket, peer, Some(main_port), http, &registry, &tasks))
    }

    /// Serves until shutdown, then closes all connections. Running calls have `drain` to end.
    pub fn run(self, shutdown: Shutdown, drain: Duration) -> BoxFuture<'static, ()> {
        // Boxed, so that the checks of the connections are compiled in this crate and with its optimisation (ADR 037).
        Box::pin(self.serve(shutdown, drain))
    }

    async fn serve(self, shutdown: Shutdown, drain: Duration) {
        let (registry, tasks, mut arrivals) = (self.registry, self.tasks, self.arrivals);
        messages::register_metrics();
        metrics::register();
        let checking = check_connections(registry.clone(), shutdown.clone());
        tasks.spawn("grpc check", TaskKind::Critical, checking);
        let marking = mark_silent_clients(registry.clone(), self.local, shutdown.clone());
        tasks.spawn("grpc silence", TaskKind::Critical, marking);
        tokio::select! {
            () = shutdown.begun() => {}
            () = accept(&mut arrivals, &registry, &tasks) => {}
        }
        drop(arrivals);
        registry.leave();
        for connection in registry.all() {
            connection.close(EndReason::Reset, drain);
        }
        let all_ended = async {
            while registry.len() > 0 {
                tokio::time::sleep(POLL_EVERY).await;
            }
        };
        if tokio::time::timeout(drain + CLOSE_TIMEOUT, all_ended).await.is_err() {
            tracing::warn!(remaining = registry.len(), "gRPC connections did not end in time");
        }
    }
}

async fn accept(arrivals: &mut Arrivals, registry: &Arc<ConnectionRegistry>, tasks: &Tasks) {
    let log = |error| tracing::warn!(%error, "cannot accept a gRPC connection");
    loop {
        let (socket, peer) = arrivals.next(log).await;
        admit(socket, peer, None, None, registry, tasks);
    }
}

fn admit(
    socket: TcpStream,
    peer: SocketAddr,
    main_port: Option<SocketAddr>,
    http: Option<ConnectHttp>,
    registry: &Arc<ConnectionRegistry>,
    tasks: &Tasks,
) {
    let Some(guard) = registry.admit(peer, main_port) else {
        // The socket is closed, so the client connects to its next server.
        if let Some(permit) = registry.delay_refusal(peer) {
            tasks.spawn("grpc refusal", TaskKind::Contained, async move {
                tokio::time::sleep(REFUSAL_DELAY).await;
                drop((socket, permit));
            });
        }
        return metrics::count_ended(EndReason::Refused);
    };
    // Boxed, because a task's future is copied when it is spawned.
    let serving = Box::pin(http2::serve(registry.clone(), socket, http, guard));
    tasks.spawn("grpc connection", TaskKind::Contained, serving);
}

async fn mark_silent_clients(registry: Arc<ConnectionRegistry>, local: SocketAddr, shutdown: Shutdown) {
    loop {
        tokio::select! {
            () = shutdown.begun() => return,
            () = registry.clock.tick(LOOK_EVERY) => registry.mark_silent(local).await,
        }
    }
}

async fn check_connections(registry: Arc<ConnectionRegistry>, shutdown: Shutdown) {
    let mut tick = std::pin::pin!(registry.clock.tick(CHECK_EVERY));
    loop {
        tokio::select! {
            () = shutdown.begun() => return,
            () = &mut tick => {
                tick.set(registry.clock.tick(CHECK_EVERY));
                registry.check_all(CLOSE_TIMEOUT).await;
            }
            // Called again after every tick, so it sees when the backend is set.
            superseded = registry.superseded() => registry.suspect(&superseded).await,
        }
    }
}
