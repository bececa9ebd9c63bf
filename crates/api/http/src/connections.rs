//! Accepts connections, serves requests on them, and closes them at shutdown.

use crate::admission::ClientConnection;
use crate::service::HttpService;
use futures_util::stream::{FuturesUnordered, StreamExt};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use muster_net::client_stream::{ClientStream, Discard, HEAD_WAIT};
use muster_net::limiter::OpenConnection;
use muster_net::main_port::{ConnectHttp, ServeGrpc, protocol_of};
use muster_net::proxies::Arrivals;
use muster_net::timer::SharedTimer;
use muster_net::tls::{self, Protocol};
use muster_runtime::{Shutdown, TaskKind, Tasks};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, DuplexStream, copy, duplex, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// The longest request line with headers. Some clients send a beat with its metadata in the query: 8 KB at least.
pub(crate) const HEAD_BYTES_MAX: usize = 64 * 1_024;

/// The buffer of a connection in memory, for each direction.
const IN_MEMORY_BYTES: usize = 16 * 1_024;

/// Passes a connection that speaks HTTP/2 to the gRPC server.
type PassToGrpc = Arc<dyn Fn(TcpStream, SocketAddr) + Send + Sync>;

/// The stage of the server, which all connections watch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ShutdownPhase {
    Serving,
    /// Connections finish the current request, then close.
    Draining,
    Closed,
}

/// Accepts connections until shutdown. Then open ones have `drain` to finish their requests. `grpc` gets those that speak gRPC.
pub(crate) async fn run(
    listener: TcpListener,
    grpc: Option<ServeGrpc>,
    service: Arc<HttpService>,
    shutdown: Shutdown,
    drain: Duration,
    tasks: Tasks,
) {
    let (stage, watched) = watch::channel(ShutdownPhase::Serving);
    let grpc = grpc.map(|grpc| pass_to_grpc(grpc, service.clone(), watched.clone(), tasks.clone()));
    let log = |error| tracing::warn!(%error, "cannot accept a connection");
    let mut arrivals = Arrivals::new(listener, service.state.config.source_share.proxies.clone());
    loop {
        let (stream, peer) = tokio::select! {
            () = shutdown.begun() => break,
            accepted = service.limits.connections.accept(&mut arrivals, log) => accepted,
        };
        let client = service.limits.open(peer);
        let serving = serve(stream, client, grpc.clone(), service.clone(), watched.clone());
        tasks.spawn("http connection", TaskKind::Contained, serving);
    }
    drop(arrivals);
    stage.send_replace(ShutdownPhase::Draining);
    if !service.limits.connections.all_end_within(drain).await {
        tracing::info!("closing connections that did not end before the deadline");
    }
    stage.send_replace(ShutdownPhase::Closed);
}

/// The gRPC server may pass other requests back, unless HTTP needs TLS: the gRPC server's handshake can demand less of a client.
fn pass_to_grpc(
    grpc: ServeGrpc,
    service: Arc<HttpService>,
    stage: watch::Receiver<ShutdownPhase>,
    tasks: Tasks,
) -> PassToGrpc {
    let allows_plaintext = service.state.config.tls.as_ref().is_none_or(tls::Tls::allows_plaintext);
    let connect = Arc::new(move |peer| {
        let (theirs, ours) = duplex(IN_MEMORY_BYTES);
        let serving = serve_in_memory(ours, service.limits.open(peer), service.clone(), stage.clone());
        tasks.spawn("http connection", TaskKind::Contained, serving);
        theirs
    });
    Arc::new(move |stream, peer| {
        let connect = connect.clone();
        let connect: ConnectHttp = Arc::new(move || connect(peer));
        grpc(stream, peer, allows_plaintext.then_some(connect));
    })
}

async fn serve_in_memory(
    mut stream: DuplexStream,
    client: Arc<ClientConnection>,
    service: Arc<HttpService>,
    stage: watch::Receiver<ShutdownPhase>,
) {
    serve_requests(&mut stream, &client, service, stage).await;
    drop(client);
    // After an early refusal the other end still writes the body. If that write failed, it would not read the response.
    let _ = stream.shutdown().await;
    let _ = copy(&mut stream, &mut sink()).await;
}

async fn serve(
    stream: TcpStream,
    client: Arc<ClientConnection>,
    grpc: Option<PassToGrpc>,
    service: Arc<HttpService>,
    mut stage: watch::Receiver<ShutdownPhase>,
) {
    // Each response is one small write. Waiting until a packet is full would only add 40 ms.
    let _ = stream.set_nodelay(true);
    // In the task of the connection, so that a slow handshake delays no other connection.
    let accepted = tokio::select! {
        biased;
        accepted = accept(stream, client.peer, grpc, service.state.config.tls.as_ref()) => accepted,
        _ = stage.changed() => Err(std::io::Error::other("the node is stopping")),
        () = client.open.replaced() => Err(std::io::Error::other("replaced by a newer connection")),
    };
    match accepted {
        Ok(Some(stream)) => {
            let _ = client.has_tls.set(matches!(stream, tls::Stream::Right(_)));
            serve_requests(stream, &client, service, stage).await;
        }
        Ok(None) => {}
        Err(error) => tracing::debug!(peer = %client.peer, %error, "connection refused"),
    }
}

/// Returns `None` if the gRPC server has taken over the connection.
async fn accept(
    stream: TcpStream,
    peer: SocketAddr,
    grpc: Option<PassToGrpc>,
    tls: Option<&tls::Tls>,
) -> std::io::Result<Option<tls::Stream>> {
    if let Some(serve_grpc) = grpc
        && protocol_of(&stream, tls.is_none().then_some(HEAD_WAIT)).await? == Protocol::Grpc
    {
        serve_grpc(stream, peer);
        return Ok(None);
    }
    tls::accept(tls, stream, peer.ip()).await.map(Some)
}

async fn serve_requests(
    stream: impl AsyncRead + AsyncWrite + Discard,
    client: &Arc<ClientConnection>,
    service: Arc<HttpService>,
    stage: watch::Receiver<ShutdownPhase>,
) {
    let peer = client.peer;
    // A set of one future, because a set polls its future only when that was woken, and not for every byte that arrives.
    // Polling a channel takes a lock that all connections share.
    let mut commands = FuturesUnordered::from_iter([next_command(&client.open, stage)]);
    let service = &*service;
    let responding = service_fn(|request| async move { Ok::<_, Infallible>(service.respond(request, client).await) });
    let stream = ClientStream::new(stream, &client.request_bytes);
    let mut connection = pin!(
        http1::Builder::new()
            .timer(SharedTimer::start())
            .header_read_timeout(HEAD_WAIT)
            .max_buf_size(HEAD_BYTES_MAX)
            .keep_alive(true)
            // Java clients up to 1.4.1 find `Config-Type` only in this spelling.
            .title_case_headers(true)
            // A client that has closed its sending side still reads the response.
            .half_close(true)
            .serve_connection(TokioIo::new(stream), responding)
    );
    loop {
        let (command, stage) = tokio::select! {
            biased;
            ended = connection.as_mut() => {
                if let Err(error) = ended {
                    tracing::debug!(%peer, %error, "connection failed");
                }
                break;
            }
            Some(next) = commands.next() => next,
        };
        match command {
            Command::Finish => connection.as_mut().graceful_shutdown(),
            Command::Replaced => {
                tracing::debug!(%peer, "an idle or slow connection was replaced by a newer one");
                break;
            }
            Command::Close => break,
        }
        commands.push(next_command(&client.open, stage));
    }
}

/// What a connection has to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Command {
    /// Finish the current request, then close.
    Finish,
    /// Close at once, because another connection needs the place.
    Replaced,
    Close,
}

async fn next_command(
    connection: &OpenConnection,
    mut stage: watch::Receiver<ShutdownPhase>,
) -> (Command, watch::Receiver<ShutdownPhase>) {
    let command = tokio::select! {
        () = connection.replaced() => Command::Replaced,
        changed = stage.changed() => match *stage.borrow_and_update() {
            ShutdownPhase::Draining if changed.is_ok() => Command::Finish,
            _ => Command::Close,
        },
    };
    (command, stage)
}
