//! Accepts connections, within the limits that the other ports have.

use super::calls::{Client, Shared, respond};
use crate::collector::Collector;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use muster_http::HttpHandle;
use muster_net::limiter::ConnectionLimiter;
use muster_net::listener::listen;
use muster_net::proxies::Arrivals;
use muster_net::tls::{self, Tls};
use muster_runtime::{Shutdown, TaskKind, Tasks, Threads};
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};

/// The calls of one connection. An agent has one for each kind of data.
const CALLS_MAX: u32 = 32;
/// Bytes that a client may send before the node has read them: for one call, and for the connection.
const CALL_WINDOW_BYTES: u32 = 128 * 1_024;
const CONNECTION_WINDOW_BYTES: u32 = 256 * 1_024;
const HEADER_BYTES_MAX: u32 = 16 * 1_024;
/// Finds connections whose clients are gone.
const PING_AFTER: Duration = Duration::from_secs(60);
/// The time for running calls when the node stops.
const DRAIN: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub struct GrpcConfig {
    pub listen: SocketAddr,
    pub connections_max: usize,
    /// `None` means plaintext.
    pub tls: Option<Tls>,
}

/// The running port. It has a thread of its own, so that long messages delay no client of the registry.
pub struct GrpcPort {
    pub address: SocketAddr,
    _thread: Threads,
}

impl GrpcPort {
    /// Serves until `stop`. Logins, open networks and the shares of sources are those of the server `http`.
    ///
    /// # Errors
    /// The address cannot be bound, or no thread can be started.
    pub async fn start(
        config: GrpcConfig,
        collector: Arc<Collector>,
        http: HttpHandle,
        stop: Shutdown,
        tasks: &Tasks,
    ) -> io::Result<Self> {
        let thread = Threads::start("muster-spans", 1)?;
        let (tasks, wanted) = (tasks.on(thread.runtime()), config.listen);
        let listener = tasks.within(async move { listen(wanted) }).await?;
        let address = listener.local_addr()?;
        let accepting = accept(listener, config, Shared::new(collector, http), stop, tasks.clone());
        tasks.spawn_until_shutdown("spans", TaskKind::Contained, accepting);
        Ok(Self {
            address,
            _thread: thread,
        })
    }
}

async fn accept(listener: TcpListener, config: GrpcConfig, shared: Arc<Shared>, stop: Shutdown, tasks: Tasks) {
    let state = shared.http.state();
    let limiter = ConnectionLimiter::new(config.connections_max, &state.config.source_share, state.clock.clone());
    let mut arrivals = Arrivals::new(listener, state.config.source_share.proxies.clone());
    let log = |error| tracing::warn!(%error, "cannot accept a connection for spans");
    loop {
        let (stream, peer) = tokio::select! {
            () = stop.begun() => return,
            accepted = limiter.accept(&mut arrivals, log) => accepted,
        };
        let client = Client::new(shared.clone(), peer.ip(), limiter.open(peer.ip()));
        let (tls, stop) = (config.tls.clone(), stop.clone());
        tasks.spawn_until_shutdown("span connection", TaskKind::Contained, async move {
            tokio::select! {
                () = client.open.replaced() => {}
                served = serve(stream, peer.ip(), tls, client.clone(), stop) => if let Err(error) = served {
                    tracing::debug!(%peer, %error, "connection failed");
                }
            }
        });
    }
}

async fn serve(
    stream: TcpStream,
    peer: std::net::IpAddr,
    tls: Option<Tls>,
    client: Arc<Client>,
    stop: Shutdown,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = tls::accept(tls.as_ref(), stream, peer).await?;
    let responding = service_fn(move |request| {
        let client = client.clone();
        async move { Ok::<_, Infallible>(respond(client, request).await) }
    });
    let mut connection = pin!(
        http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .max_concurrent_streams(CALLS_MAX)
            .initial_stream_window_size(CALL_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_header_list_size(HEADER_BYTES_MAX)
            .keep_alive_interval(PING_AFTER)
            .serve_connection(TokioIo::new(stream), responding)
    );
    tokio::select! {
        ended = connection.as_mut() => return ended.map_err(io::Error::other),
        () = stop.begun() => {}
    }
    connection.as_mut().graceful_shutdown();
    tokio::time::timeout(DRAIN, connection).await?.map_err(io::Error::other)
}
