//! The handle to all connections: lists them, pushes to them, redirects them to other nodes.

use crate::connection::Connection;
use crate::frame::SplitPayload;
use crate::outbox::QueueError;
use crate::registry::{Backend, ConnectionRegistry};
use bytes::Bytes;
use muster_auth::{Auth, ClientInfo, ConnectedClients, PlainConnection};
use muster_model::{ConnectionId, Login};
use muster_naming::Naming;
use muster_net::connections::{ConnectionInfo, ConnectionList};
use muster_push::{Delivery, Push, SendOutcome, Sink, SubscriptionKey, Target};
use muster_sessions::EndReason;
use muster_wire::Library;
use muster_wire::grpc::{delta_payload, notify_payload, short_notify_payload};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

/// Time that a connection has to end when it is drained.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);

/// Pause between two groups of redirected clients.
const STEP: Duration = Duration::from_millis(50);

/// Time in which a client sets up a connection that it has just opened.
const SETUP_TIME: Duration = Duration::from_secs(1);

/// Time in which a client repeats its subscriptions on a new connection. Java's timer for that runs every 3 s.
const RESUBSCRIBE_TIME: Duration = Duration::from_millis(3_500);

/// All connections of this node. Cheap to clone.
#[derive(Clone)]
pub struct Connections(pub(crate) Arc<ConnectionRegistry>);

impl Connections {
    /// Starts to answer requests. Call it when the node has loaded its state.
    pub fn open(&self, naming: Naming, push: Push, configs: muster_config::Store, auth: Auth) {
        auth.watch_connections(Arc::<ConnectionRegistry>::downgrade(&self.0));
        self.0.open(Backend {
            naming,
            push,
            configs,
            auth,
        });
    }

    /// Whether there is no connection, registered or not.
    pub fn is_empty(&self) -> bool {
        self.0.len() == 0
    }

    /// Refuses new connections, and waits until the clients that have just come have had the time to subscribe again.
    ///
    /// For a node that stops while no other one is ready. Without their subscriptions, these clients could not even use their copies of
    /// the lists until a node is back.
    pub async fn finish_arrivals(&self) {
        self.0.leave();
        let is_arriving = |connection: &Arc<Connection>| {
            let age = self.0.clock.now().saturating_duration_since(connection.opened());
            if !connection.is_registered() {
                return age < SETUP_TIME;
            }
            age < RESUBSCRIBE_TIME && connection.is_naming() && connection.library().subscribes_before_lookup
        };
        while self.0.all().iter().any(is_arriving) {
            tokio::time::sleep(STEP).await;
        }
    }

    /// Asks every client to connect to one of `servers` (main HTTP addresses), a few at a time, and closes the connections of those that
    /// have not moved in time. Ends with the last connection, and after `timeout` at the latest. The clients' instances stay listed, and
    /// new connections are refused.
    pub async fn drain(&self, servers: Vec<SocketAddr>, timeout: Duration) {
        self.0.leave();
        let connections = self.0.all();
        let move_timeout = self.0.config.move_timeout.min(timeout * 3 / 4);
        let spread = timeout.saturating_sub(move_timeout + CLOSE_TIMEOUT);
        let steps = (spread.as_millis() / STEP.as_millis()).max(1) as usize;
        let group_size = connections.len().div_ceil(steps).max(1);
        let servers = unambiguous(&servers, self.0.config.listen.ip());
        let mut servers = servers.iter().copied().cycle();
        let redirecting = async {
            for group in connections.chunks(group_size) {
                for connection in group {
                    connection.dismiss(servers.next());
                }
                tokio::time::sleep(STEP).await;
            }
            // Connections that were not set up at their turn.
            tokio::time::sleep(SETUP_TIME).await;
            for connection in self.0.all() {
                match connection.is_registered() {
                    true => connection.dismiss(servers.next()),
                    false => connection.close(EndReason::Reset, CLOSE_TIMEOUT),
                }
            }
        };
        let closing = async {
            tokio::time::sleep(move_timeout).await;
            for group in connections.chunks(group_size) {
                for connection in group {
                    connection.close(EndReason::Reset, CLOSE_TIMEOUT);
                }
                tokio::time::sleep(STEP).await;
            }
        };
        let moving = async {
            futures_util::future::join(redirecting, closing).await;
            std::future::pending().await
        };
        let ended = async {
            while !self.is_empty() {
                tokio::time::sleep(STEP).await;
            }
        };
        tokio::select! {
            () = moving => {}
            _ = tokio::time::timeout(timeout, ended) => {}
        }
        for connection in self.0.all() {
            connection.close(EndReason::Reset, Duration::ZERO);
        }
    }
}

/// Returns the servers that clients cannot confuse with each other, or with the one that is stopping.
fn unambiguous(servers: &[SocketAddr], own: IpAddr) -> Vec<SocketAddr> {
    let is_clear = |server: &SocketAddr| server.ip() != own && muster_net::connections::is_unambiguous(server, servers);
    servers.iter().copied().filter(is_clear).collect()
}

/// Identifies the pushes of one subscription.
fn topic(key: &SubscriptionKey) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&key.service, &key.clusters).hash(&mut hasher);
    hasher.finish()
}

/// Encodes a push in the shortest form that its client reads.
pub(crate) fn encode(delivery: &Delivery) -> SplitPayload {
    let (snapshot, clusters, token) = (&delivery.snapshot, &delivery.key.clusters, delivery.token);
    let delta = delivery
        .base
        .as_ref()
        .and_then(|base| delta_payload(base, snapshot, clusters, token));
    let is_short = delivery.info.takes_deltas || Library::of(&delivery.info.agent).computes_instance_times;
    let whole = if is_short { short_notify_payload } else { notify_payload };
    if snapshot.stamp_ms < delivery.info.earliest_ms {
        return with_time(whole(snapshot, clusters, token), delivery.info.earliest_ms);
    }
    delta.unwrap_or_else(|| whole(snapshot, clusters, token)).into()
}

/// Replaces the time of a push, which is its last number, without copying the list. The push begins with its length, so
/// the time is replaced only by one with as many digits. All times from 2002 to 2285 have 13.
fn with_time(push: Bytes, time_ms: u64) -> SplitPayload {
    let time = time_ms.to_string();
    let end = push.iter().rposition(u8::is_ascii_digit).map_or(0, |at| at + 1);
    if push[..end].iter().rev().take_while(|it| it.is_ascii_digit()).count() != time.len() {
        return push.into();
    }
    SplitPayload {
        shared: push.slice(..end - time.len()),
        own: [time.as_bytes(), &push[end..]].concat().into(),
    }
}

impl ConnectionList for Connections {
    fn list(&self) -> Vec<ConnectionInfo> {
        let mut listed: Vec<_> = self.0.all().iter().filter_map(|connection| connection.info()).collect();
        listed.sort_by_key(|connection| connection.id);
        listed
    }

    fn find(&self, name: &str) -> Option<ConnectionInfo> {
        let is_named = |connection: &&Arc<Connection>| *connection.name == *name;
        self.0.all().iter().find(is_named)?.info()
    }

    fn count(&self) -> usize {
        self.0.len()
    }

    fn count_max(&self) -> usize {
        self.0.config.connections_max
    }

    fn ask_to_move(&self, id: ConnectionId, server: Option<SocketAddr>) -> bool {
        let limits_requests = self.0.config.source_share.requests_per_second_max > 0;
        self.0
            .get(id)
            .is_some_and(|connection| connection.ask_to_move(server, limits_requests))
    }

    fn redirect(&self, id: ConnectionId) {
        self.0.get(id).inspect(|connection| connection.dismiss(None));
    }

    fn close(&self, id: ConnectionId) {
        let close = |connection: &Arc<Connection>| connection.close(EndReason::Closed, CLOSE_TIMEOUT);
        self.0.get(id).inspect(close);
    }
}

impl ConnectedClients for ConnectionRegistry {
    fn with_login(&self, is_wanted: &dyn Fn(&Login) -> bool) -> Vec<(Arc<Login>, ClientInfo)> {
        let listed = |connection: &Arc<Connection>| {
            let login = connection.login_of_user().filter(|login| is_wanted(login))?;
            let info = connection.info()?;
            // Behind a proxy, the peer says nothing about the client.
            let reported = Some(info.client_ip).filter(|address| !address.is_empty());
            let address = reported.unwrap_or_else(|| info.peer.ip().to_string());
            let client = ClientInfo {
                id: info.name,
                is_connected: true,
                ..ClientInfo::new(&address, &info.app, &info.version)
            };
            Some((login, client))
        };
        self.all().iter().filter_map(listed).collect()
    }

    fn without_tls(&self) -> Vec<PlainConnection> {
        let listed = |connection: &Arc<Connection>| {
            let (has_tls, login) = (*connection.has_tls.get()?, connection.login_of_user());
            let is_login_plain = login.as_ref().is_some_and(|login| login.is_plain);
            (!has_tls || is_login_plain).then(|| PlainConnection {
                id: connection.id,
                address: connection.peer.ip(),
                login,
                has_tls,
            })
        };
        self.all().iter().filter_map(listed).collect()
    }
}

impl Sink for Connections {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        let Target::Connection { id, .. } = delivery.key.target else {
            return SendOutcome::Unreachable;
        };
        let Some(connection) = self.0.get(id) else {
            return SendOutcome::Unreachable;
        };
        let payload = encode(delivery);
        if payload.len() > Library::of(&delivery.info.agent).message_bytes_max {
            return SendOutcome::TooLarge;
        }
        let namespace = delivery.key.service.namespace().as_str();
        match connection.push(&payload, topic(&delivery.key), namespace) {
            Ok(()) => SendOutcome::sent(payload.len()),
            Err(QueueError::Full) => SendOutcome::Busy,
            Err(QueueError::Ended) => SendOutcome::Unreachable,
        }
    }
}
