//! One client connection: a TCP connection with its streams.

use crate::frame::{self, Code, Status};
use crate::message_reader::Budget;
use crate::outbox::{Outbox, QueueError};
use crate::unread_responses::UnreadResponses;
use bytes::Bytes;
use muster_auth::LastToken;
use muster_config::Client;
use muster_model::{Caller, ConnectionId, Principal};
use muster_naming::{Ending, Naming};
use muster_net::connections::ConnectionInfo;
use muster_net::silence;
use muster_runtime::{Clock, Locality, Quota};
use muster_sessions::{
    Action, CutOff, EndReason, Marking, NodeFacts, Session, Setup, SetupOutcome, StreamEnd, StreamId,
};
use muster_wire::grpc::{
    Ack, CLIENT_DETECTION_MEMBERS, CLIENT_DETECTION_REQUEST, CONNECT_RESET_REQUEST, SETUP_ACK, SETUP_ACK_REQUEST,
    connect_reset_members,
};
use muster_wire::{Library, Moves};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

/// Limit on the server's requests that wait for a response of one client.
const REQUESTS_MAX: usize = 64;

/// Time after which a client that reads nothing is disconnected. Nacos waits 300 s.
const BLOCKED_MAX: Duration = Duration::from_secs(60);

/// Status of the streams of a connection that the server closes.
const CLOSING: Status = Status::new(Code::Unavailable, "the server is closing this connection");

/// How often the subscriptions of a connection can move to another login. That looks at each of them, so a client that sends two logins in
/// turn would delay the pushes to others.
const NEW_LOGIN_EVERY: Duration = Duration::from_secs(1);

/// Acks accepted in addition to the pushes sent, because a client may send an ack late or twice.
const SPARE_ACKS: u32 = 16;

pub(crate) struct Connection {
    pub(crate) id: ConnectionId,
    pub(crate) peer: SocketAddr,
    /// The address of the HTTP server, if the client has connected there.
    pub(crate) main_port: Option<SocketAddr>,
    /// Set after the handshake.
    pub(crate) has_tls: std::sync::OnceLock<bool>,
    /// Whether a stream has given a message to the protocol since the task has last looked.
    pub(crate) has_pushed: AtomicBool,
    /// The id that the client knows: `<millis>_<ip>_<port>`.
    pub(crate) name: Box<str>,
    pub(crate) limits: Limits,
    /// The token of the client. If several clients share the connection, that of the last request.
    pub(crate) last_token: LastToken,
    last_login: Mutex<LastLogin>,
    /// The machine of the client has to answer a packet at this interval, in seconds. 0 if this is not checked.
    probe_interval_s: AtomicU8,
    since_ms: u64,
    pub(crate) clock: Clock,
    /// A lock, because push, the handlers and the connection's own task use it.
    state: Mutex<ConnectionState>,
    /// Set in a stub, which records the requests of the server and acknowledges them.
    #[cfg(test)]
    recorder: Option<Recorder>,
}

/// The login that the subscriptions of a connection belong to.
#[derive(Default)]
struct LastLogin {
    caller: Option<Arc<Caller>>,
    /// When it replaced another one.
    since: Option<Instant>,
    /// The login of a refused request. It is all that is known of a client that has connected after its login ended.
    ended: Option<Arc<muster_model::Login>>,
}

/// What one connection may use of the limits for all connections.
pub(crate) struct Limits {
    pub(crate) unread_responses: UnreadResponses,
    /// Limits the bytes of incomplete messages.
    pub(crate) message_budget: Arc<Budget>,
    /// Bytes in the queues of all streams.
    pub(crate) queued_bytes: Arc<Quota>,
}

struct ConnectionState {
    session: Session,
    outboxes: Vec<(StreamId, Arc<Outbox>)>,
    /// The server's requests that wait for a response.
    requests: HashMap<u64, oneshot::Sender<Result<(), AskError>>>,
    /// The ids from [`Connection::notify`] that have no ack yet.
    unacked: BTreeSet<u64>,
    last_request: u64,
    /// Number of acks of pushes that are still accepted.
    expected_acks: u32,
    closing: Option<Closing>,
    /// Wakes the connection's own task when `closing` is set.
    task: Option<Waker>,
}

/// How the server closes a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Closing {
    pub(crate) reason: EndReason,
    /// Time that running calls have to end.
    pub(crate) timeout: Duration,
}

/// What a client's response on a stream belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AckTarget {
    /// The push with this token.
    Push(u64),
    /// The client has not applied the push with this token.
    Refused(u64),
    /// A request of the server, or nothing.
    Other,
}

/// Records the type and the members of the server's requests.
#[cfg(test)]
type Recorder = tokio::sync::mpsc::UnboundedSender<(&'static str, Bytes)>;

/// Why a request of the server was not acknowledged.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AskError {
    #[error("the connection has ended")]
    Gone,
    #[error("no response within {0:.1?}")]
    Silent(Duration),
    #[error("the queue of the client's stream is full")]
    Busy,
    #[error("the client refused: {0}")]
    Refused(String),
}

impl From<QueueError> for AskError {
    fn from(error: QueueError) -> Self {
        match error {
            QueueError::Full => AskError::Busy,
            QueueError::Ended => AskError::Gone,
        }
    }
}

#[cfg(test)]
impl Limits {
    /// Creates the limits of the only connection.
    pub(crate) fn alone(source: std::net::IpAddr) -> Self {
        let share = muster_runtime::SourceShare::default();
        Self {
            unread_responses: UnreadResponses::new(&UnreadResponses::total(&share), source),
            message_budget: Arc::new(Budget::new(0)),
            queued_bytes: crate::outbox::queued_bytes(&share),
        }
    }
}

impl Connection {
    pub(crate) fn new(
        id: ConnectionId,
        peer: SocketAddr,
        main_port: Option<SocketAddr>,
        since_ms: u64,
        limits: Limits,
        clock: Clock,
    ) -> Self {
        let opened = clock.now();
        Self {
            id,
            peer,
            main_port,
            name: format!("{since_ms}_{}_{}", peer.ip(), peer.port()).into(),
            limits,
            has_tls: std::sync::OnceLock::new(),
            has_pushed: AtomicBool::new(false),
            last_token: LastToken::default(),
            last_login: Mutex::default(),
            probe_interval_s: AtomicU8::new(0),
            since_ms,
            clock,
            state: Mutex::new(ConnectionState {
                session: Session::new(opened),
                outboxes: Vec::new(),
                requests: HashMap::new(),
                unacked: BTreeSet::new(),
                last_request: 0,
                expected_acks: SPARE_ACKS,
                closing: None,
                task: None,
            }),
            #[cfg(test)]
            recorder: None,
        }
    }

    /// Creates a registered naming connection without a socket. The receiver gets the requests of the server, which count as
    /// acknowledged.
    #[cfg(test)]
    pub(crate) fn stub(
        id: ConnectionId,
        peer: SocketAddr,
    ) -> (Arc<Self>, tokio::sync::mpsc::UnboundedReceiver<(&'static str, Bytes)>) {
        Self::stub_of("Nacos-Java-Client:v2.4.3", id, peer)
    }

    /// As [`Connection::stub`], for the library with this agent.
    #[cfg(test)]
    pub(crate) fn stub_of(
        agent: &str,
        id: ConnectionId,
        peer: SocketAddr,
    ) -> (Arc<Self>, tokio::sync::mpsc::UnboundedReceiver<(&'static str, Bytes)>) {
        let (recorder, receiver) = tokio::sync::mpsc::unbounded_channel();
        let mut connection = Self::new(id, peer, None, 1_000, Limits::alone(peer.ip()), Clock::system());
        connection.recorder = Some(recorder);
        let (stream, _) = connection.open_stream().expect("the first stream");
        let setup = format!(r#"{{"clientVersion":"{agent}","labels":{{"module":"naming","AppName":"app"}}}}"#);
        let request = muster_wire::grpc::ConnectionSetup::decode(setup.as_bytes());
        connection.set_up(stream, Setup::new(request.expect("a setup"), ""));
        (Arc::new(connection), receiver)
    }

    /// Sends a request of the server to the clients that use `module`, and waits for a response, which is identified by its
    /// request id. If there is no stream for `module`, it is sent on those for naming.
    ///
    /// `members` are the members of the JSON object after `"headers":{},"requestId":"…",`.
    pub(crate) async fn ask(
        &self,
        module: &str,
        name: &'static str,
        members: Bytes,
        timeout: Duration,
    ) -> Result<(), AskError> {
        #[cfg(test)]
        if let Some(recorder) = &self.recorder {
            return recorder.send((name, members)).map_err(|_| AskError::Gone);
        }
        let (sender, response) = oneshot::channel();
        let waiting = {
            let now = self.clock.now();
            let mut state = self.state.lock();
            if state.requests.len() >= REQUESTS_MAX {
                return Err(AskError::Busy);
            }
            let id = state.queue_request(module, name, &members, now)?;
            state.requests.insert(id, sender);
            WaitingRequest { connection: self, id }
        };
        let responded = tokio::time::timeout(timeout, response).await;
        drop(waiting);
        match responded {
            Ok(Ok(result)) => result,
            Ok(Err(_)) => Err(AskError::Gone),
            Err(_) => Err(AskError::Silent(timeout)),
        }
    }

    /// As [`Connection::ask`], but does not wait. The caller must pass the returned id to [`Connection::forget_unacked`] later.
    pub(crate) fn notify(&self, module: &str, name: &'static str, members: &Bytes) -> Result<u64, QueueError> {
        #[cfg(test)]
        if let Some(recorder) = &self.recorder {
            return recorder
                .send((name, members.clone()))
                .map(|()| 0)
                .map_err(|_| QueueError::Ended);
        }
        let mut state = self.state.lock();
        let id = state.queue_request(module, name, members, self.clock.now())?;
        state.unacked.insert(id);
        Ok(id)
    }

    /// Whether a notification has no ack yet.
    pub(crate) fn is_unacked(&self, id: u64) -> bool {
        self.state.lock().unacked.contains(&id)
    }

    /// Ends the wait for the ack of a notification.
    pub(crate) fn forget_unacked(&self, id: u64) {
        self.state.lock().unacked.remove(&id);
    }

    /// Returns the name of the client's application, or an empty text.
    pub(crate) fn app(&self) -> Box<str> {
        self.with_setup(|setup| setup.request.app().into())
    }

    /// Returns the client's version, for example `Nacos-Java-Client:v2.4.3`.
    pub(crate) fn version(&self) -> Box<str> {
        self.with_setup(|setup| setup.request.client_version.as_str().into())
    }

    pub(crate) fn library(&self) -> &'static Library {
        let library = self.with_setup(|setup| Some(setup.library()));
        library.unwrap_or_else(|| Library::of(""))
    }

    /// Whether the client has asked for pushes that contain only what has changed.
    pub(crate) fn takes_deltas(&self) -> bool {
        self.with_setup(|setup| setup.request.takes_deltas())
    }

    /// Clients that do not find their own address report the loopback, which does not count.
    pub(crate) fn reported_ip(&self) -> Option<IpAddr> {
        let ip: IpAddr = self.with_setup(|setup| setup.client_ip.parse().ok())?;
        let is_local = Locality::of(self.peer.ip()) == Locality::Local;
        (!ip.is_unspecified() && (!ip.is_loopback() || is_local)).then_some(ip)
    }

    pub(crate) fn opened(&self) -> Instant {
        self.state.lock().session.opened()
    }

    /// Whether a stream was set up for naming.
    pub(crate) fn is_naming(&self) -> bool {
        self.state.lock().session.is_naming()
    }

    /// Describes the client that reads configurations over this connection.
    pub(crate) fn config_client(&self) -> Client {
        let state = self.state.lock();
        let mut setups = state.session.setups().map(|(_, setup)| setup);
        let setup = setups.find(|setup| setup.request.module() == "config");
        let mut client = setup
            .or_else(|| state.session.setup())
            .map(config_client_of)
            .unwrap_or_default();
        if client.address.is_empty() {
            client.address = self.peer.ip().to_canonical().to_string();
        }
        client
    }

    fn with_setup<T: Default>(&self, read: impl FnOnce(&Setup) -> T) -> T {
        let state = self.state.lock();
        state.session.setup().map(read).unwrap_or_default()
    }

    /// Returns the connection as shown in listings, or `None` while it is not registered.
    pub(crate) fn info(&self) -> Option<ConnectionInfo> {
        let state = self.state.lock();
        let setup = state.session.setup()?;
        let active_ms = state
            .session
            .last_active()
            .saturating_duration_since(state.session.opened())
            .as_millis();
        let labels = setup.request.labels.iter();
        Some(ConnectionInfo {
            id: self.id,
            name: self.name.clone().into(),
            peer: self.peer,
            client_ip: setup.client_ip.clone().into(),
            version: setup.request.client_version.clone(),
            app: setup.request.app().to_owned(),
            labels: labels
                .map(|(name, value)| (name.to_string(), value.to_string()))
                .collect(),
            since_ms: self.since_ms,
            last_active_ms: self.since_ms + active_ms as u64,
        })
    }

    /// Whether the requests of the client may be handled.
    pub(crate) fn is_registered(&self) -> bool {
        self.state.lock().session.is_registered()
    }

    /// See [`Session::serves_http`].
    pub(crate) fn serves_http(&self) {
        self.state.lock().session.serves_http(self.clock.now());
    }

    /// Records that the registered client has sent a request or a response, so it is alive.
    pub(crate) fn active(&self, naming: &Naming) {
        let was_suspected = self.state.lock().session.heard(self.clock.now());
        if was_suspected {
            naming.connection_lives(self.id);
        }
    }

    /// Notes the sender of a request. Returns whether the client has had another login before. Within a second after such a change, other
    /// logins are not noted, and a later request with one of them counts.
    pub(crate) fn has_new_login(&self, caller: &Arc<Caller>) -> bool {
        if caller.principal == Principal::Anonymous {
            return false;
        }
        let mut last = self.last_login.lock();
        // Nearly all requests have the same token as the one before.
        if last.caller.as_ref().is_some_and(|before| Arc::ptr_eq(before, caller)) {
            return false;
        }
        let before = last.caller.as_ref();
        let is_new = before.is_some_and(|before| before.principal != caller.principal);
        if is_new {
            let now = self.clock.now();
            let is_recent = |since| now.saturating_duration_since(since) < NEW_LOGIN_EVERY;
            if last.since.is_some_and(is_recent) {
                return false;
            }
            last.since = Some(now);
        }
        last.caller = Some(Arc::clone(caller));
        is_new
    }

    pub(crate) fn note_ended_login(&self, login: Arc<muster_model::Login>) {
        self.last_login.lock().ended = Some(login);
    }

    /// Returns the login of a user that the client has, valid or not.
    pub(crate) fn login_of_user(&self) -> Option<Arc<muster_model::Login>> {
        let last = self.last_login.lock();
        match &last.caller {
            Some(caller) => caller.principal.login(),
            None => last.ended.clone(),
        }
    }

    /// Returns the login that the subscriptions belong to.
    pub(crate) fn login(&self) -> Option<Arc<Caller>> {
        self.last_login.lock().caller.clone()
    }

    /// Opens a stream.
    ///
    /// # Errors
    /// The connection is closing or has too many streams.
    pub(crate) fn open_stream(&self) -> Result<(StreamId, Arc<Outbox>), Status> {
        let mut state = self.state.lock();
        if state.closing.is_some() {
            return Err(CLOSING);
        }
        let id = state.session.open_stream(self.clock.now()).ok_or(Status::new(
            Code::ResourceExhausted,
            "this connection has too many streams",
        ))?;
        let outbox = Arc::new(Outbox::new(self.limits.queued_bytes.permit(self.peer.ip())));
        // Nearly all clients have one stream.
        state.outboxes.reserve_exact(1);
        state.outboxes.push((id, outbox.clone()));
        Ok((id, outbox))
    }

    pub(crate) fn set_up(&self, stream: StreamId, setup: Setup) -> SetupOutcome {
        let has_table = setup.request.has_ability_table;
        let now = self.clock.now();
        let mut state = self.state.lock();
        let outcome = state.session.set_up(stream, setup, now);
        if matches!(outcome, SetupOutcome::Registered | SetupOutcome::NoNaming) && has_table {
            let ack = frame::payload(SETUP_ACK_REQUEST, SETUP_ACK.as_bytes());
            if let Some(outbox) = state.outbox(stream) {
                // It is the first message, so there is room unless the stream has ended.
                let _ = outbox.put(ack, now);
            }
        }
        outcome
    }

    /// Removes a stream. A second call has no effect.
    pub(crate) fn stream_ended(&self, stream: StreamId) -> StreamEnd {
        let mut state = self.state.lock();
        state.outboxes.retain(|(id, _)| *id != stream);
        state.session.close_stream(stream, self.clock.now())
    }

    /// Handles a client's response to a push or to a request of the server.
    pub(crate) fn acked(&self, ack: &Ack) -> AckTarget {
        let mut state = self.state.lock();
        let Ok(id) = ack.request_id.parse::<u64>() else {
            return AckTarget::Other;
        };
        if id <= state.last_request {
            if ack.is_success() {
                state.unacked.remove(&id);
            }
            if let Some(waiting) = state.requests.remove(&id) {
                let result = match ack.is_success() {
                    true => Ok(()),
                    false => Err(AskError::Refused(ack.message.clone())),
                };
                // If the receiver is gone, the response came too late.
                let _ = waiting.send(result);
            }
            return AckTarget::Other;
        }
        if state.expected_acks == 0 {
            return AckTarget::Other;
        }
        state.expected_acks -= 1;
        if ack.is_success() {
            AckTarget::Push(id)
        } else {
            AckTarget::Refused(id)
        }
    }

    /// Queues a push on the streams of clients that use `namespace`. `topic` identifies the subscription.
    ///
    /// # Errors
    /// [`QueueError::Full`], also while there is no naming stream, because the client may be about to open one.
    /// [`QueueError::Ended`] if the connection is closing.
    pub(crate) fn push(&self, message: &frame::SplitPayload, topic: u64, namespace: &str) -> Result<(), QueueError> {
        let mut state = self.state.lock();
        match state.queue("naming", message, Some(topic), namespace, self.clock.now()) {
            Ok(streams) => {
                // Every client acknowledges its own copy.
                state.expected_acks = state.expected_acks.saturating_add(streams);
                Ok(())
            }
            Err(QueueError::Ended) if state.closing.is_none() => Err(QueueError::Full),
            Err(error) => Err(error),
        }
    }

    /// Asks the client to connect to another node, unless it was asked before. `server` is that node's main address, if one can be named.
    pub(crate) fn dismiss(&self, server: Option<SocketAddr>) {
        let action = self.state.lock().session.dismiss(self.clock.now());
        if action == Action::Redirect {
            self.redirect(server);
        }
    }

    /// Asks the client to move, if [`Session::invite`] allows it. Returns whether it was asked.
    pub(crate) fn ask_to_move(&self, server: Option<SocketAddr>, limits_requests: bool) -> bool {
        let is_asked = self.state.lock().session.invite(limits_requests, self.clock.now());
        if is_asked {
            self.redirect(server);
        }
        is_asked
    }

    /// Asks the client to try another node, if its round is due. `checked` is the time of the check of all connections.
    pub(crate) fn ask_to_try_others(&self, cut_off: &CutOff, checked: Instant) {
        let is_asked = {
            let session = &mut self.state.lock().session;
            let round = cut_off.due_round(session, self.id, self.peer.ip(), checked);
            round.is_some_and(|round| session.invite_in(round, self.clock.now()))
        };
        if is_asked {
            // This node does not know which members run. Clients have their own lists of servers.
            self.redirect(None);
        }
    }

    fn moves(&self) -> Moves {
        self.state.lock().session.moves()
    }

    /// As [`Session::fails_check`].
    pub(crate) fn fails_check(&self, is_node_ready: bool) -> bool {
        self.state.lock().session.fails_check(is_node_ready, self.clock.now())
    }

    /// As [`Session::fails_request`].
    pub(crate) fn fails_request(&self) -> bool {
        self.is_requested_to_move() && self.state.lock().session.fails_request(self.clock.now())
    }

    /// As [`Session::may_forget`].
    pub(crate) fn may_forget(&self) -> bool {
        self.is_requested_to_move() && self.state.lock().session.may_forget(self.clock.now())
    }

    /// Saves nearly all requests the work of finding the library and the time.
    fn is_requested_to_move(&self) -> bool {
        self.state.lock().session.is_requested_to_move()
    }

    /// As [`Session::refused`].
    pub(crate) fn refused(&self) {
        self.state.lock().session.refused(self.clock.now());
    }

    /// As [`Session::ending`].
    pub(crate) fn ending(&self, reason: EndReason, move_timeout: Duration) -> Ending {
        self.state.lock().session.ending(reason, self.clock.now(), move_timeout)
    }

    fn redirect(&self, server: Option<SocketAddr>) {
        // A client of the main port is usually behind a load balancer.
        let takes_name = self.main_port.is_none() && self.moves().takes_name();
        let server = server.filter(|_| takes_name);
        let members = connect_reset_members(server, &self.name);
        self.send_to_all_streams(CONNECT_RESET_REQUEST, &members);
    }

    /// Checks the connection and does what is due. Returns a reason if the connection must be closed.
    pub(crate) fn check(&self, node: &NodeFacts<'_>) -> Option<EndReason> {
        let now = node.now;
        let (action, overdue) = {
            let mut state = self.state.lock();
            if state.closing.is_some() {
                return None;
            }
            let is_blocked = |(_, outbox): &(StreamId, Arc<Outbox>)| outbox.blocked_for(now) >= BLOCKED_MAX;
            if self.limits.unread_responses.unread_for(now) >= BLOCKED_MAX || state.outboxes.iter().any(is_blocked) {
                return Some(EndReason::Blocked);
            }
            let overdue = state.session.overdue_setup(now);
            let overdue = overdue.and_then(|stream| state.outbox(stream).cloned());
            (state.session.check(node), overdue)
        };
        if let Some(outbox) = overdue {
            outbox.end(Status::new(
                Code::DeadlineExceeded,
                "no ConnectionSetupRequest came in time",
            ));
        }
        match action {
            Action::Nothing => {}
            Action::Probe => self.probe(),
            // A node that is not ready does not know which members are. Clients have their own lists of servers.
            Action::Redirect => self.redirect(None),
            Action::End(reason) => return Some(reason),
        }
        None
    }

    /// Probes the client because another connection publishes the same instances: another replica, or the same client, which has
    /// connected again after this connection broke.
    pub(crate) fn suspect(&self, naming: &Naming) {
        let action = self.state.lock().session.suspect(self.clock.now());
        match action {
            Some(Action::Probe) => self.probe(),
            Some(_) => {}
            None => naming.connection_lives(self.id),
        }
    }

    /// Begins to watch whether the machine of the client answers, if the system supports it and there are not too many
    /// `connections`.
    pub(crate) fn watch(&self, socket: &TcpStream, connections: usize) {
        if let Some(interval_s) = silence::probe_interval_s(connections)
            && silence::watch(socket, Duration::from_secs(interval_s.into())).is_ok()
        {
            self.probe_interval_s.store(interval_s, Ordering::Relaxed);
        }
    }

    /// Whether the machine of the client has not answered a packet in time. `silent` is the result of [`silence::silent`].
    pub(crate) fn is_silent_in(&self, silent: &HashMap<SocketAddr, Duration>) -> bool {
        let interval_s = self.probe_interval_s.load(Ordering::Relaxed);
        let allowed = Duration::from_secs(interval_s.into()) + silence::ANSWER_TIMEOUT;
        interval_s > 0 && silent.get(&self.peer).is_some_and(|time| *time >= allowed)
    }

    /// Notes whether the machine of the client is silent. Probes the client if that is new.
    pub(crate) fn look(&self, is_silent: bool) {
        let action = self.state.lock().session.look(is_silent);
        if action == Action::Probe {
            self.probe();
        }
    }

    /// As [`Session::is_unanswered`].
    pub(crate) fn is_unanswered(&self, now: Instant) -> bool {
        self.state.lock().session.is_unanswered(now)
    }

    /// As [`Marking::apply`].
    pub(crate) fn answering_changed(&self, marking: Marking, now: Instant) -> Option<bool> {
        marking.apply(&mut self.state.lock().session, now)
    }

    fn probe(&self) {
        self.send_to_all_streams(CLIENT_DETECTION_REQUEST, CLIENT_DETECTION_MEMBERS.as_bytes());
    }

    /// Sends a request to every client on the connection, without waiting for responses.
    fn send_to_all_streams(&self, name: &str, members: &[u8]) {
        let now = self.clock.now();
        let mut state = self.state.lock();
        let (_, message) = state.next_request(name, members);
        for (stream, _) in state.session.setups() {
            if let Some(outbox) = state.outbox(stream) {
                // If the queue is full, the client does not respond, which is handled like silence.
                let _ = outbox.put(message.clone(), now);
            }
        }
    }

    /// Ends the streams and then the connection. Only the first call has an effect.
    pub(crate) fn close(&self, reason: EndReason, timeout: Duration) {
        let (outboxes, task) = {
            let mut state = self.state.lock();
            if state.closing.is_some() {
                return;
            }
            state.closing = Some(Closing { reason, timeout });
            (state.outboxes.clone(), state.task.take())
        };
        for (_, outbox) in outboxes {
            // Never with the status `OK`: Python clients would not connect again.
            outbox.end(CLOSING);
        }
        task.inspect(Waker::wake_by_ref);
    }

    /// Ready when the connection must be closed.
    pub(crate) fn poll_closing(&self, context: &mut Context<'_>) -> Poll<Closing> {
        let mut state = self.state.lock();
        match state.closing {
            Some(closing) => Poll::Ready(closing),
            None => {
                state.task = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.state.lock().closing.is_some()
    }

    /// Ends all streams and fails all waiting requests, because the TCP connection has ended. Returns the reason if the
    /// server closed it.
    pub(crate) fn ended(&self) -> Option<EndReason> {
        let (outboxes, requests, closing) = {
            let mut state = self.state.lock();
            let requests = std::mem::take(&mut state.requests);
            (std::mem::take(&mut state.outboxes), requests, state.closing)
        };
        for (_, outbox) in outboxes {
            outbox.end(Status::new(Code::Unavailable, "the connection has ended"));
        }
        drop(requests);
        closing.map(|closing| closing.reason)
    }
}

/// Describes a client for the rules of gray versions. SDKs put `app_` before the names of the labels that their users set.
fn config_client_of(setup: &Setup) -> Client {
    let labels = setup.request.labels.iter();
    let own = labels.filter_map(|(name, value)| Some((name.strip_prefix("app_")?.to_owned(), value.to_string())));
    Client {
        address: setup.client_ip.to_string(),
        app: setup.request.app().to_owned(),
        agent: setup.request.client_version.clone(),
        tag: String::new(),
        labels: own.collect(),
    }
}

impl ConnectionState {
    fn outbox(&self, stream: StreamId) -> Option<&Arc<Outbox>> {
        let found = self.outboxes.iter().find(|(id, _)| *id == stream);
        found.map(|(_, outbox)| outbox)
    }

    /// Encodes the next request of the server. Returns its id, too. Tokens of pushes are microseconds since the epoch, so they
    /// never equal one.
    fn next_request(&mut self, name: &str, members: &[u8]) -> (u64, Bytes) {
        self.last_request += 1;
        let id = self.last_request;
        let mut json = format!(r#"{{"headers":{{}},"requestId":"{id}","#).into_bytes();
        json.extend_from_slice(members);
        json.push(b'}');
        (id, frame::payload(name, &json))
    }

    /// Queues a request of the server, and returns its id.
    fn queue_request(&mut self, module: &str, name: &str, members: &[u8], now: Instant) -> Result<u64, QueueError> {
        let (id, message) = self.next_request(name, members);
        // The Rust SDK listens to configurations over its stream for naming.
        let has_stream = self.session.setups().any(|(_, setup)| setup.request.module() == module);
        let module = if has_stream { module } else { "naming" };
        self.queue(module, &message.into(), None, "", now)?;
        Ok(id)
    }

    /// Queues a message on the streams of `module` whose clients use `namespace`, or on all streams of `module` if there is
    /// none. Returns the number of streams that accepted it.
    ///
    /// # Errors
    /// No stream accepted it. Several clients may share the connection, and it is not known which of them subscribed, so one
    /// that accepts it is enough.
    fn queue(
        &self,
        module: &str,
        message: &frame::SplitPayload,
        topic: Option<u64>,
        namespace: &str,
        now: Instant,
    ) -> Result<u32, QueueError> {
        let of_module = || {
            let setups = self.session.setups();
            setups.filter(|(_, setup)| setup.request.module() == module)
        };
        let uses = |setup: &Setup| namespace.is_empty() || setup.may_be_of(namespace);
        let all = !of_module().any(|(_, setup)| uses(setup));
        let (mut accepted, mut error) = (0, QueueError::Ended);
        for (stream, _) in of_module().filter(|(_, setup)| all || uses(setup)) {
            let Some(outbox) = self.outbox(stream) else {
                continue;
            };
            match outbox.put_with_topic(topic, message.clone(), now) {
                Ok(()) => accepted += 1,
                Err(QueueError::Full) => error = QueueError::Full,
                Err(QueueError::Ended) => {}
            }
        }
        if accepted == 0 { Err(error) } else { Ok(accepted) }
    }
}

/// A request of the server that waits for its response. Dropping it removes the request.
struct WaitingRequest<'a> {
    connection: &'a Connection,
    id: u64,
}

impl Drop for WaitingRequest<'_> {
    fn drop(&mut self) {
        self.connection.state.lock().requests.remove(&self.id);
    }
}
