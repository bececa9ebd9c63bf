//! The transport between processes, by gRPC.
//!
//! A node opens one HTTP/2 connection per peer and [`Lane`](crate::Lane) at the first call, and keeps it. HTTP/2 pings
//! detect a dead connection within [`KEEPALIVE_INTERVAL`] + [`KEEPALIVE_TIMEOUT`]. The next call then opens a new one,
//! instead of waiting for TCP to retransmit with growing delays.
//!
//! A name can lead to another node for a while, for example after all pods of a cluster have got new addresses. A
//! connection that reaches the wrong node is dropped, so that a later call resolves the name again. A name gets a new address only if
//! the member answers there, and an old connection is given up only when its successor stands.
//!
//! Everybody who reaches the peer port can connect to it. The [`Handshake`] decides who may send calls. A connection
//! counts as unidentified until a call on it has named this cluster and this member. The number of unidentified
//! connections is limited (`peer_connections`), and so are the bytes that they send (`counted_body`).

mod client;
mod counted_body;
mod dialer;
mod handshake;
mod limits;
mod local;
mod peer_connections;
mod proto;
mod server;
#[cfg(test)]
mod tests;

pub use handshake::{ACCESS_DENIED, Connection, Handshake, Plaintext, Stream};
pub use limits::{BODY_BYTES_MAX, CONNECT_TIMEOUT, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT};

use crate::{Boxed, Error, Failure, Gate, Handler, Route, Transport, is_there};
use bytes::Bytes;
use client::Peer;
use local::Local;
use muster_model::MemberId;
use muster_resolver::Resolver;
use muster_runtime::{TaskKind, Tasks};
use parking_lot::{Mutex, RwLock};
use server::Routes;
use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::runtime::Handle;

/// A [`Transport`] that calls other processes and serves their calls.
pub struct GrpcTransport {
    local: Arc<Local>,
    local_addr: SocketAddr,
    listener: Mutex<Option<TcpListener>>,
    routes: Arc<Routes>,
    peers: RwLock<HashMap<MemberId, Arc<Peer>>>,
}

impl GrpcTransport {
    /// Binds the peer port. Call [`GrpcTransport::serve_until_shutdown`] to serve it.
    ///
    /// The current runtime drives all connections to other members. `cluster` is the hash of the cluster's name, and must
    /// be the same on all members.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub async fn bind(
        local: MemberId,
        cluster: u64,
        listen: SocketAddr,
        handshake: Arc<dyn Handshake>,
    ) -> io::Result<Arc<Self>> {
        Self::bind_with(local, cluster, listen, handshake, Resolver::shared().clone()).await
    }

    /// As [`GrpcTransport::bind`], with another resolver than that of the process.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub async fn bind_with(
        local: MemberId,
        cluster: u64,
        listen: SocketAddr,
        handshake: Arc<dyn Handshake>,
        resolver: Resolver,
    ) -> io::Result<Arc<Self>> {
        let listener = TcpListener::bind(listen).await?;
        Ok(Arc::new(Self {
            local: Arc::new(Local {
                id: local,
                cluster,
                gate: Arc::default(),
                handshake,
                resolver,
                runtime: Handle::current(),
            }),
            local_addr: listener.local_addr()?,
            listener: Mutex::new(Some(listener)),
            routes: Arc::default(),
            peers: RwLock::default(),
        }))
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Serves the peer port until shutdown. A second call does nothing.
    pub fn serve_until_shutdown(&self, tasks: &Tasks) {
        let Some(listener) = self.listener.lock().take() else {
            return;
        };
        let serving = server::serve(
            listener,
            Arc::clone(&self.local.handshake),
            self.local.id,
            self.local.cluster,
            Arc::clone(&self.local.gate),
            Arc::clone(&self.routes),
            tasks.shutdown().clone(),
        );
        tasks.spawn("peer-server", TaskKind::Critical, serving);
    }

    fn peer(&self, member: MemberId, address: String) -> Arc<Peer> {
        Peer::new(Arc::clone(&self.local), member, address)
    }

    fn call_peer(
        &self,
        peer: Arc<Peer>,
        to: MemberId,
        route: Route,
        body: Bytes,
        within: Duration,
    ) -> Boxed<Result<Bytes, Error>> {
        match self.local.request(to, route, body) {
            Ok(request) => Box::pin(peer.call(route.lane(), request, within)),
            Err(error) => Box::pin(std::future::ready(Err(error))),
        }
    }
}

impl Transport for GrpcTransport {
    fn local(&self) -> MemberId {
        self.local.id
    }

    fn gate(&self) -> &Gate {
        &self.local.gate
    }

    fn call(&self, to: MemberId, route: Route, body: Bytes, within: Duration) -> Boxed<Result<Bytes, Error>> {
        match self.peers.read().get(&to) {
            Some(peer) => self.call_peer(peer.clone(), to, route, body, within),
            None => Box::pin(std::future::ready(Err(Error::UnknownMember(to)))),
        }
    }

    fn probe(&self, member: MemberId, address: String, within: Duration) -> Boxed<Result<(), Error>> {
        let peer = self.peer(member, address);
        is_there(self.call_peer(peer, member, Route::RaftForward, Bytes::new(), within))
    }

    fn serve(&self, route: Route, handler: Arc<dyn Handler>) {
        self.routes.write().insert(route, handler);
    }

    fn last_failure(&self, member: MemberId) -> Option<Failure> {
        self.peers.read().get(&member)?.last_failure()
    }

    fn set_peers(&self, peers: Vec<(MemberId, String)>) {
        let mut known = self.peers.write();
        let mut next = HashMap::with_capacity(peers.len());
        for (id, address) in peers.into_iter().filter(|(id, _)| *id != self.local.id) {
            let kept = known.remove(&id).filter(|peer| peer.address() == address);
            if kept.is_none()
                && let Err(error) = muster_egress::check_authority(&address)
            {
                tracing::warn!(member = %id, address, %error, "this node cannot call a member");
            }
            next.insert(id, kept.unwrap_or_else(|| self.peer(id, address)));
        }
        *known = next;
    }
}
