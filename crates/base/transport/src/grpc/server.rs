//! The server side: checks that a call is meant for this member, and passes it to the handler of its route.

use super::counted_body::count_body;
use super::handshake::Handshake;
use super::limits::{
    BODY_BYTES_MAX, CALLS_PER_CONNECTION_MAX, CONNECTION_AGE_MAX, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT,
};
use super::peer_connections::{PeerConnection, PeerConnections, Socket, UNIDENTIFIED_MAX};
use super::proto::peer_server::{Peer, PeerServer};
use super::proto::{Refusal, Reply, Request, refusal, reply};
use crate::{Affiliation, Error, Gate, Handler, HandlerError, Route};
use futures_util::{Stream, StreamExt};
use muster_model::MemberId;
use muster_runtime::Shutdown;
use parking_lot::RwLock;
use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tonic::{Response, Status};
use tower::util::MapRequestLayer;

/// Pause after a failed accept. Without it the loop would spin while no file handles are free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The handlers of the routes that this member serves.
pub(super) type Routes = RwLock<HashMap<Route, Arc<dyn Handler>>>;

struct Service {
    local: MemberId,
    cluster: u64,
    gate: Arc<Gate>,
    routes: Arc<Routes>,
}

pub(super) async fn serve(
    listener: TcpListener,
    handshake: Arc<dyn Handshake>,
    local: MemberId,
    cluster: u64,
    gate: Arc<Gate>,
    routes: Arc<Routes>,
    shutdown: Shutdown,
) {
    let service = PeerServer::new(Service {
        local,
        cluster,
        gate,
        routes,
    })
    .max_decoding_message_size(BODY_BYTES_MAX)
    .max_encoding_message_size(BODY_BYTES_MAX);
    let served = tonic::transport::Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .initial_stream_window_size(4 << 20)
        .initial_connection_window_size(16 << 20)
        // Without this line there is no limit: tonic removes hyper's default.
        .max_concurrent_streams(CALLS_PER_CONNECTION_MAX)
        // tonic closes the connection after the sum of both.
        .max_connection_age(CONNECTION_AGE_MAX)
        .max_connection_age_grace(Duration::ZERO)
        .layer(MapRequestLayer::new(count_body))
        .serve_with_incoming_shutdown(
            service,
            incoming(listener, handshake),
            async move { shutdown.begun().await },
        )
        .await;
    if let Err(error) = served {
        tracing::error!(%error, "the peer port stopped serving");
    }
}

/// Accepts connections and adds each to the [`PeerConnections`]. Returns those whose callers are members.
fn incoming(listener: TcpListener, handshake: Arc<dyn Handshake>) -> impl Stream<Item = io::Result<Socket>> {
    let accepted = futures_util::stream::unfold(listener, |listener| async move {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => return Some((stream, listener)),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection at the peer port");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    });
    let connections = PeerConnections::default();
    accepted
        .map(move |stream| {
            // Each answer is one small write. Nagle's algorithm would delay it by up to 40 ms.
            let _ = stream.set_nodelay(true);
            let (connection, accepting) = (connections.add(), handshake.accept(stream));
            async move {
                tokio::select! {
                    accepted = accepting => accepted.ok().map(|stream| Ok(Socket::new(stream, connection))),
                    () = connection.closed() => None,
                }
            }
        })
        // One more than there can be: the newest connection closes the oldest unidentified one.
        .buffer_unordered(UNIDENTIFIED_MAX + 1)
        .filter_map(std::future::ready)
}

impl Service {
    async fn outcome(
        &self,
        request: Request,
        connection: Option<Arc<PeerConnection>>,
    ) -> Result<reply::Outcome, Refusal> {
        let refuse = |reason: refusal::Reason, text: String| Refusal {
            reason: reason.into(),
            text,
        };
        let is_strict = request.cluster != self.cluster;
        let caller = match request.cluster_id {
            Some(id) if !is_strict || request.cluster == self.cluster ^ id => Affiliation::Named { id, is_strict },
            _ if is_strict => {
                return Err(refuse(
                    refusal::Reason::WrongCluster,
                    "it has another cluster_name".into(),
                ));
            }
            _ if request.is_pending => Affiliation::Pending,
            _ => Affiliation::Unnamed,
        };
        let (from, route) = (MemberId(request.from), Route::from_number(request.route));
        let admitted = route.map(|route| self.gate.check_incoming(from, caller, self.local, route));
        if let Some(Err(Error::WrongPeer(text) | Error::Forbidden { reason: text, .. })) = admitted {
            return Err(refuse(refusal::Reason::WrongCluster, text));
        }
        if request.to != self.local.0 {
            let text = format!(
                "it has the id {}, not {}: check its setting id, and the addresses in the setting members",
                self.local, request.to
            );
            return Err(refuse(refusal::Reason::WrongMember, text));
        }
        if let Some(connection) = connection {
            connection.identify();
        }
        let Some(route) = route else {
            return Err(refuse(
                refusal::Reason::UnknownRoute,
                format!("route {} is not known", request.route),
            ));
        };
        if let Some(Err(Error::Failed { text, .. })) = admitted {
            return Err(refuse(refusal::Reason::Failed, text));
        }
        let handler = self.routes.read().get(&route).cloned();
        let Some(handler) = handler.filter(|_| admitted == Some(Ok(()))) else {
            return Err(refuse(refusal::Reason::NotReady, String::new()));
        };
        match handler.handle(from, request.body).await {
            Ok(body) => Ok(reply::Outcome::Body(body)),
            Err(HandlerError::NotReady) => Err(refuse(refusal::Reason::NotReady, String::new())),
            Err(HandlerError::Failed(text)) => Err(refuse(refusal::Reason::Failed, text)),
        }
    }
}

#[tonic::async_trait]
impl Peer for Service {
    async fn call(&self, request: tonic::Request<Request>) -> Result<Response<Reply>, Status> {
        let connection = request.extensions().get().cloned();
        let outcome = self
            .outcome(request.into_inner(), connection)
            .await
            .unwrap_or_else(reply::Outcome::Refusal);
        Ok(Response::new(Reply { outcome: Some(outcome) }))
    }
}
