//! All connections of this node and what they share.

use crate::Config;
use crate::config_listeners::ConfigListeners;
use crate::connection::{Connection, Limits};
use crate::fan_out::FanOut;
use crate::fuzzy_watch::FuzzyWatches;
use crate::message_reader::Budget;
use crate::metrics::{GRPC_CONNECTIONS, GRPC_REFUSED, GRPC_UNANSWERED, count_ended};
use crate::outbox::queued_bytes;
use crate::pending_setups::PendingSetups;
use crate::unread_responses::UnreadResponses;
use muster_auth::Auth;
use muster_membership::Contact;
use muster_model::ConnectionId;
use muster_naming::Naming;
use muster_net::fair_queue::FairQueue;
use muster_net::request_rate::RequestRate;
use muster_net::silence;
use muster_push::Push;
use muster_runtime::{Clock, Full, Pauses, Permit, Quota, Tasks};
use muster_sessions::{
    CutOff, EndReason, Grace, NodeFacts, OwnState, Setup, SetupOutcome, SilenceGuard, StreamEnd, StreamId, are_many,
};
use muster_standing::{Clients, Conduct, Standing};
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// Limit on the bytes of incomplete messages of all connections: 25 messages of the default maximum length.
const INCOMPLETE_BYTES_MAX: usize = 256 << 20;

/// Limit for one connection, in messages of the maximum length.
const INCOMPLETE_MESSAGES_MAX: usize = 2;

/// Time before a node that sends its clients away refuses a new connection. A Java or Go client that is moving tries its servers without
/// a pause for as long as its old connection is open.
pub(crate) const REFUSAL_DELAY: Duration = Duration::from_millis(250);

/// Connections checked before other tasks get their turn.
const CHECKS_PER_TURN: usize = 1_024;

/// What the requests are handled with. Available once the node has loaded its state.
pub(crate) struct Backend {
    pub(crate) naming: Naming,
    pub(crate) push: Push,
    pub(crate) configs: muster_config::Store,
    pub(crate) auth: Auth,
}

pub(crate) struct ConnectionRegistry {
    pub(crate) config: Config,
    pub(crate) clock: Clock,
    pub(crate) fan_out: FanOut,
    /// Limits the open connections.
    admitted: Arc<Quota>,
    /// Limits the bytes of incomplete messages.
    incomplete_bytes: Arc<Quota>,
    unread_responses: Arc<Quota>,
    queued_bytes: Arc<Quota>,
    pub(crate) request_rate: RequestRate,
    /// Runs the requests that read many services.
    pub(crate) fair_queue: FairQueue,
    /// Empty while the node loads. The listener starts before the stores, to send clients to another node (G8), and `push` needs this
    /// registry to deliver its lists.
    backend: OnceLock<Backend>,
    pub(crate) fuzzy_watches: FuzzyWatches,
    pub(crate) config_listeners: ConfigListeners,
    grace: Mutex<Grace>,
    cut_off: CutOff,
    /// Written when a connection begins or ends, read for every push.
    connections: RwLock<HashMap<ConnectionId, Arc<Connection>>>,
    pending_setups: PendingSetups,
    last_id: AtomicU64,
    last_since_ms: AtomicU64,
    is_leaving: AtomicBool,
    /// The check for silent machines has failed, and this was logged.
    is_blind: AtomicBool,
    silence_guard: Mutex<SilenceGuard>,
    pauses: Pauses,
    /// Limits the cost of finding silent machines.
    pace: Mutex<silence::Pace>,
}

impl ConnectionRegistry {
    /// Fuzzy watches and listeners to configurations run as `tasks`.
    pub(crate) fn new(config: Config, clock: Clock, tasks: &Tasks) -> Self {
        Self {
            admitted: Quota::new(config.connections_max, &config.source_share).watched_as("grpc.connections_max"),
            incomplete_bytes: Quota::new(INCOMPLETE_BYTES_MAX, &config.source_share).watched_as("grpc_request_bytes"),
            unread_responses: UnreadResponses::total(&config.source_share),
            queued_bytes: queued_bytes(&config.source_share),
            request_rate: RequestRate::new(&config.source_share, clock.clone()),
            fair_queue: FairQueue::new(&config.source_share),
            fuzzy_watches: FuzzyWatches::new(tasks.clone(), &config.source_share),
            cut_off: CutOff::new(&config.source_share),
            config,
            backend: OnceLock::new(),
            config_listeners: ConfigListeners::new(tasks.clone()),
            grace: Mutex::default(),
            connections: RwLock::new(HashMap::new()),
            pending_setups: PendingSetups::default(),
            last_id: AtomicU64::new(0),
            last_since_ms: AtomicU64::new(0),
            is_leaving: AtomicBool::new(false),
            is_blind: AtomicBool::new(false),
            silence_guard: Mutex::default(),
            pauses: Pauses::watch(clock.clone(), tasks, Duration::from_secs(1)),
            pace: Mutex::default(),
            fan_out: FanOut::new(clock.clone()),
            clock,
        }
    }

    /// Sets the backend. From now on requests are handled.
    pub(crate) fn open(&self, backend: Backend) {
        if self.backend.set(backend).is_err() {
            tracing::error!("the gRPC server was opened twice");
        }
    }

    /// Returns the backend if the node answers requests.
    pub(crate) fn ready_backend(&self) -> Option<&Backend> {
        self.backend.get().filter(|_| self.conduct().serves())
    }

    fn conduct(&self) -> Conduct {
        match self.backend.get() {
            Some(backend) => backend.naming.conduct(),
            None => Standing::Starting.conduct(),
        }
    }

    /// Returns the backend, also while the node is not ready.
    pub(crate) fn backend(&self) -> Option<&Backend> {
        self.backend.get()
    }

    /// Refuses new connections from now on.
    pub(crate) fn leave(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    /// If the node is leaving, returns the permit to keep a new socket open for [`REFUSAL_DELAY`].
    pub(crate) fn delay_refusal(&self, peer: SocketAddr) -> Option<Permit> {
        let is_leaving = self.is_leaving.load(Ordering::Relaxed);
        is_leaving.then(|| self.admitted.take(peer.ip().to_canonical(), 1).ok())?
    }

    /// Adds a connection. Returns `None` if there are too many or the node is leaving.
    pub(crate) fn admit(self: &Arc<Self>, peer: SocketAddr, main_port: Option<SocketAddr>) -> Option<ConnectionGuard> {
        let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
        if self.is_leaving.load(Ordering::Relaxed) {
            return None;
        }
        // Strictly increasing, so that no two connections have the same name.
        let wall_ms = self.clock.wall_ms();
        let last = self
            .last_since_ms
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(wall_ms.max(last + 1)))
            .expect("the closure always returns a value");
        let since_ms = wall_ms.max(last + 1);
        let now = self.clock.now();
        let permit = match self.admitted.take(peer.ip(), 1) {
            Ok(permit) => permit,
            Err(full) => {
                GRPC_REFUSED.with_label_values(&[full.label()]).inc();
                // Makes room for the next client. This one is refused, so that the limit is never exceeded.
                if full == Full::Total
                    && let Some(longest) = self.pending_setups.take_longest(now).and_then(|id| self.get(id))
                {
                    longest.close(EndReason::Refused, Duration::ZERO);
                }
                return None;
            }
        };
        let id = ConnectionId(self.last_id.fetch_add(1, Ordering::Relaxed) + 1);
        let incomplete_max = INCOMPLETE_MESSAGES_MAX * self.config.message_bytes_max;
        let limits = Limits {
            unread_responses: UnreadResponses::new(&self.unread_responses, peer.ip()),
            message_budget: Arc::new(Budget::within(incomplete_max, self.incomplete_bytes.permit(peer.ip()))),
            queued_bytes: self.queued_bytes.clone(),
        };
        let connection = Arc::new(Connection::new(
            id,
            peer,
            main_port,
            since_ms,
            limits,
            self.clock.clone(),
        ));
        let mut connections = self.connections.write();
        connections.insert(id, connection.clone());
        self.pending_setups.add(id, now);
        GRPC_CONNECTIONS.set(connections.len() as i64);
        Some(ConnectionGuard {
            registry: self.clone(),
            connection,
            reason: EndReason::Closed,
            _permit: permit,
        })
    }

    pub(crate) fn get(&self, id: ConnectionId) -> Option<Arc<Connection>> {
        self.connections.read().get(&id).cloned()
    }

    pub(crate) fn all(&self) -> Vec<Arc<Connection>> {
        self.connections.read().values().cloned().collect()
    }

    pub(crate) fn len(&self) -> usize {
        self.connections.read().len()
    }

    /// Sets up a stream.
    pub(crate) fn set_up(&self, connection: &Connection, stream: StreamId, setup: Setup) -> SetupOutcome {
        let outcome = connection.set_up(stream, setup);
        self.pending_setups.remove(connection.id);
        if outcome == SetupOutcome::NoNaming {
            self.naming_ended(connection);
        }
        outcome
    }

    /// Removes a stream. When the last naming stream of a connection ends, its instances and subscriptions are removed. While
    /// another naming stream remains, it is not known which client they belong to.
    pub(crate) fn stream_ended(&self, connection: &Connection, stream: StreamId) {
        if connection.stream_ended(stream) == StreamEnd::NoNaming {
            self.naming_ended(connection);
        }
    }

    /// Removes the naming state of a connection that continues for other modules.
    fn naming_ended(&self, connection: &Connection) {
        if connection.is_closing() || self.is_leaving.load(Ordering::Relaxed) {
            // The server closes the connection: the guard removes the state, with the right reason.
            return;
        }
        if let Some(backend) = self.backend.get() {
            backend.naming.connection_left(connection.id);
        }
        self.fuzzy_watches.ended(connection.id);
    }

    /// Returns what becomes of the clients now: what the standing says, after [`Clients::GRACE`].
    fn clients(&self, now: Instant) -> Clients {
        // A second signal would disturb the moves of `Connections::drain`.
        if self.is_leaving.load(Ordering::Relaxed) {
            return Clients::Drained;
        }
        let wanted = self.conduct().grpc_clients;
        self.grace.lock().clients(wanted, now)
    }

    /// Waits for connections whose instances were published again over other connections. Never ends before the backend is
    /// set.
    pub(crate) async fn superseded(&self) -> Vec<Arc<Connection>> {
        let Some(backend) = self.backend.get() else {
            return std::future::pending().await;
        };
        let superseded = backend.naming.superseded_connections().await;
        superseded.into_iter().filter_map(|id| self.get(id)).collect()
    }

    /// Probes the clients of `connections`.
    pub(crate) async fn suspect(&self, connections: &[Arc<Connection>]) {
        let Some(backend) = self.backend.get() else { return };
        for some in connections.chunks(CHECKS_PER_TURN) {
            some.iter().for_each(|connection| connection.suspect(&backend.naming));
            tokio::task::yield_now().await;
        }
    }

    /// Checks every connection, and closes those that have a reason to end.
    pub(crate) async fn check_all(&self, close_timeout: Duration) {
        let now = self.clock.now();
        let clients = self.clients(now);
        if self.cut_off.set(clients == Clients::Invited) {
            tracing::warn!("this node reaches no majority: it asks its clients to try other nodes");
        }
        let node = NodeFacts {
            now,
            clients,
            move_timeout: self.config.move_timeout,
            away_since: &|then| self.pauses.away_since(then),
        };
        for (checked, connection) in self.all().into_iter().enumerate() {
            if checked % CHECKS_PER_TURN == CHECKS_PER_TURN - 1 {
                tokio::task::yield_now().await;
            }
            let reason = connection.check(&node);
            if let Some(reason) = reason.or_else(|| self.check_login(&connection)) {
                tracing::info!(client_id = %connection.name, reason = reason.label(), "closing a connection");
                connection.close(reason, close_timeout);
            } else if clients == Clients::Invited {
                connection.ask_to_try_others(&self.cut_off, now);
            }
        }
    }

    /// Ends a connection whose subscriptions have ended with the unsafe token key. A real client has a new token by then, but an idle one
    /// sends it only when it connects and subscribes again. Its instances stay listed meanwhile.
    fn check_login(&self, connection: &Connection) -> Option<EndReason> {
        let (backend, login) = (self.backend.get()?, connection.login()?);
        let has_ended = backend.auth.has_outlived_unsafe_key(&login.principal);
        (has_ended && !connection.is_closing()).then_some(EndReason::Reset)
    }

    /// Marks the instances of clients that do not answer any more, and takes that back when they do. Only one task may call this.
    /// `local` is the address of the listener.
    pub(crate) async fn mark_silent(&self, local: SocketAddr) {
        let Some(backend) = self.backend.get() else {
            return;
        };
        let connections = self.all();
        if let Some(silent) = self.silent_machines(local, &connections).await {
            for connection in &connections {
                connection.look(connection.is_silent_in(&silent));
            }
        }
        let now = self.clock.now();
        let unanswered = machines(&connections, |connection| connection.is_unanswered(now));
        self.silence_guard.lock().count(&unanswered, connections.len(), now);
        for some in connections.chunks(CHECKS_PER_TURN) {
            let now = self.clock.now();
            let node = OwnState {
                contact: backend.naming.membership().contact(now),
                judges_silence: backend.naming.ephemeral().judges_silence(),
            };
            let marking = self.silence_guard.lock().marking(node, &self.pauses, now);
            for connection in some {
                if let Some(answers) = connection.answering_changed(marking, now) {
                    set_answering(backend, connection, answers).await;
                }
            }
            tokio::task::yield_now().await;
        }
    }

    /// Returns the addresses of the clients whose machines do not answer, and for how long. `None` if that says nothing about the
    /// machines, or if it would cost too much now.
    async fn silent_machines(
        &self,
        local: SocketAddr,
        connections: &[Arc<Connection>],
    ) -> Option<HashMap<SocketAddr, Duration>> {
        let begun = self.clock.now();
        let is_connected = self.backend.get()?.naming.membership().contact(begun) == Contact::Fresh;
        if connections.is_empty() || !is_connected || !self.pace.lock().is_due(begun) {
            return None;
        }
        let all = connections.to_vec();
        let looked = muster_runtime::blocking(move || silent_peers(local, &all)).await;
        self.pace.lock().looked(begun, self.clock.now());
        let silent = match looked {
            Ok(Ok(silent)) => silent,
            failed => {
                if !self.is_blind.swap(true, Ordering::Relaxed) {
                    tracing::info!(
                        ?failed,
                        "cannot ask the kernel which machines are silent: they are noticed after 10 s, not 3 s"
                    );
                }
                return None;
            }
        };
        let together = machines(connections, |connection| connection.is_silent_in(&silent));
        (!are_many(&together, connections.len())).then_some(silent)
    }
}

/// Asks the kernel about each port that one of the connections leads to. `local` is the address of the listener.
fn silent_peers(local: SocketAddr, connections: &[Arc<Connection>]) -> std::io::Result<HashMap<SocketAddr, Duration>> {
    let mut by_port = HashMap::new();
    let mut silent = HashMap::new();
    for connection in connections {
        let port = connection.main_port.unwrap_or(local);
        // The main port also has idle HTTP connections, and one of them can come from the address of a gRPC client.
        let at_port = match by_port.entry(port) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(silence::silent(port)?),
        };
        silent.extend(at_port.remove_entry(&connection.peer));
    }
    Ok(silent)
}

/// The addresses of some of the clients.
fn machines(connections: &[Arc<Connection>], is_wanted: impl Fn(&Connection) -> bool) -> Vec<IpAddr> {
    let wanted = connections.iter().filter(|connection| is_wanted(connection));
    wanted.map(|connection| connection.peer.ip()).collect()
}

/// Marks the instances of a client that does not answer any more, or takes that back.
async fn set_answering(backend: &Backend, connection: &Connection, answers: bool) {
    let instances = backend.naming.set_answering(connection.id, answers).await;
    if instances > 0 && answers {
        tracing::info!(client_id = %connection.name, instances, "a client is no longer suspected: its instances get calls again");
    } else if instances > 0 {
        GRPC_UNANSWERED.inc();
        tracing::info!(client_id = %connection.name, instances, "a client does not answer: calls go to other instances, if there are any");
    }
}

/// A connection's entry in the registry. Dropping it removes the connection, also if its task panics.
pub(crate) struct ConnectionGuard {
    registry: Arc<ConnectionRegistry>,
    pub(crate) connection: Arc<Connection>,
    pub(crate) reason: EndReason,
    _permit: Permit,
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        let id = self.connection.id;
        self.registry.pending_setups.remove(id);
        {
            let mut connections = self.registry.connections.write();
            connections.remove(&id);
            if connections.len() * 4 < connections.capacity() {
                let capacity = connections.len() * 2;
                connections.shrink_to(capacity);
            }
            GRPC_CONNECTIONS.set(connections.len() as i64);
        }
        let reason = self.connection.ended().unwrap_or(self.reason);
        count_ended(reason);
        let alone = self.connection.ending(reason, self.registry.config.move_timeout);
        let ending = self
            .registry
            .silence_guard
            .lock()
            .ending(alone, self.registry.clock.now());
        if let Some(backend) = self.registry.backend.get() {
            backend.naming.connection_ended(id, ending);
        }
        self.registry.config_listeners.ended(id);
        self.registry.fuzzy_watches.ended(id);
    }
}
