//! The simulated gRPC connections of a node. Like the gRPC server, they only carry out what `muster-sessions` decides.
//!
//! All clients are Nacos's library for Java. No kernel tells of silent machines, as behind a load balancer.

use crate::facts::Fact;
use crate::network::{Posted, Wire};
use muster_ephemeral::Suspicion;
use muster_model::{ConnectionId, MemberId};
use muster_naming::Naming;
use muster_net::connections::{ASK_AGAIN_AFTER, ConnectionInfo, ConnectionList};
use muster_runtime::{Clock, Pauses, SourceShare, TaskKind, Tasks};
use muster_sessions::{
    Action, CHECK_EVERY, CutOff, EndReason, Grace, LOOK_EVERY, NodeFacts, OwnState, Session, Setup, SilenceGuard,
};
use muster_standing::Clients;
use muster_wire::grpc::ConnectionSetup;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// G5: the time that a client has to move from a node that is not ready. An invited client can take until it is asked again.
const PROMISED_MOVE: Duration = Duration::from_secs(10);

struct Connection {
    session: Session,
    /// Each client has its own machine.
    peer: IpAddr,
    /// Until when the end of the connection is a move that the node has asked for. Only the checks use it.
    may_move_until: Option<Instant>,
    is_replica: bool,
}

impl Connection {
    fn allow_move(&mut self, until: Instant) {
        self.may_move_until = self.may_move_until.max(Some(until));
    }
}

/// The connections of one run of one node.
pub struct Connections {
    wire: Wire,
    clock: Clock,
    node: OnceLock<Node>,
    state: Mutex<State>,
    cut_off: CutOff,
}

struct Node {
    naming: Naming,
    pauses: Pauses,
    move_timeout: Duration,
}

#[derive(Default)]
struct State {
    open: BTreeMap<ConnectionId, Connection>,
    last_id: u64,
    grace: Grace,
    guard: SilenceGuard,
}

impl Connections {
    pub(super) fn new(wire: Wire, clock: Clock, last_id: u64) -> Arc<Self> {
        Arc::new(Self {
            wire,
            clock,
            node: OnceLock::new(),
            state: Mutex::new(State {
                last_id,
                ..State::default()
            }),
            cut_off: CutOff::new(&SourceShare::default()),
        })
    }

    /// Starts the periodic checks.
    pub(super) fn start(self: &Arc<Self>, naming: Naming, move_timeout: Duration, tasks: &Tasks) {
        let node = Node {
            naming,
            pauses: Pauses::watch(self.clock.clone(), tasks, CHECK_EVERY),
            move_timeout,
        };
        assert!(self.node.set(node).is_ok(), "the checks start once");
        let [checking, marking, suspecting] = [self.clone(), self.clone(), self.clone()];
        tasks.spawn("sim-check", TaskKind::Critical, async move {
            loop {
                checking.clock.tick(CHECK_EVERY).await;
                checking.check_all();
            }
        });
        tasks.spawn("sim-silence", TaskKind::Critical, async move {
            loop {
                marking.clock.tick(LOOK_EVERY).await;
                marking.mark_silent().await;
            }
        });
        tasks.spawn("sim-superseded", TaskKind::Critical, async move {
            loop {
                for id in suspecting.node().naming.superseded_connections().await {
                    suspecting.suspect(id);
                }
            }
        });
    }

    fn node(&self) -> &Node {
        self.node.get().expect("no connection is opened before the start")
    }

    fn with<T>(&self, id: ConnectionId, call: impl FnOnce(&mut Connection, Instant) -> T) -> Option<T> {
        let mut state = self.state.lock();
        Some(call(state.open.get_mut(&id)?, self.clock.now()))
    }

    /// Opens a connection with a stream for naming.
    pub(super) fn open(&self, peer: IpAddr) -> ConnectionId {
        let request = ConnectionSetup {
            client_version: "Nacos-Java-Client:v2.4.3".to_owned(),
            labels: [("module".into(), "naming".into())].into(),
            ..ConnectionSetup::default()
        };
        let now = self.clock.now();
        let mut session = Session::new(now);
        let stream = session.open_stream(now).expect("it is the first stream");
        session.set_up(stream, Setup::new(request, &peer.to_string()), now);
        let connection = Connection {
            session,
            peer,
            may_move_until: None,
            is_replica: false,
        };
        let mut state = self.state.lock();
        state.last_id += 1;
        let id = ConnectionId(state.last_id);
        state.open.insert(id, connection);
        id
    }

    pub(super) fn is_open(&self, id: ConnectionId) -> bool {
        self.state.lock().open.contains_key(&id)
    }

    pub(super) fn is_replica(&self, id: ConnectionId) -> bool {
        self.with(id, |connection, _| connection.is_replica) == Some(true)
    }

    pub(super) fn set_replica(&self, id: ConnectionId, is_replica: bool) {
        self.with(id, |connection, _| connection.is_replica = is_replica);
    }

    /// Notes a request that is handled, or a response. Returns whether the connection is open.
    pub(super) fn heard(&self, id: ConnectionId) -> bool {
        let Some(was_suspected) = self.with(id, |connection, now| connection.session.heard(now)) else {
            return false;
        };
        self.note(Fact::Heard(id));
        if was_suspected {
            self.node().naming.connection_lives(id);
        }
        true
    }

    /// Notes a request that is refused because the node is not ready.
    pub(super) fn refused(&self, id: ConnectionId) {
        if self
            .with(id, |connection, now| connection.session.refused(now))
            .is_some()
        {
            self.note(Fact::Heard(id));
        }
    }

    /// Returns whether a health check fails, so that the client moves. `None` if the connection has ended.
    pub(super) fn fails_check(&self, id: ConnectionId, is_node_ready: bool) -> Option<bool> {
        self.with(id, |connection, now| {
            let fails = connection.session.fails_check(is_node_ready, now);
            if fails {
                connection.allow_move(now + PROMISED_MOVE);
            }
            fails
        })
    }

    fn suspect(&self, id: ConnectionId) {
        match self.with(id, |connection, now| connection.session.suspect(now)) {
            Some(Some(action)) => self.carry_out(id, action),
            Some(None) => self.node().naming.connection_lives(id),
            None => {}
        }
    }

    fn check_all(&self) {
        let (node, now) = (self.node(), self.clock.now());
        let wanted = node.naming.conduct().grpc_clients;
        let facts = NodeFacts {
            now,
            clients: self.state.lock().grace.clients(wanted, now),
            move_timeout: node.move_timeout,
            away_since: &|then| node.pauses.away_since(then),
        };
        let is_cut_off = facts.clients == Clients::Invited;
        self.cut_off.set(is_cut_off);
        for id in self.ids() {
            if let Some(action) = self.with(id, |connection, _| connection.session.check(&facts)) {
                self.carry_out(id, action);
            }
            if is_cut_off {
                self.ask_to_try_others(id);
            }
        }
    }

    fn carry_out(&self, id: ConnectionId, action: Action) {
        match action {
            Action::Nothing => {}
            Action::Probe => self.wire.post(Posted::Detects { connection: id }),
            Action::Redirect => self.send_away(id, None, PROMISED_MOVE),
            Action::End(reason) => self.end(id, reason),
        }
    }

    /// Real clients take the next server of their list. The simulated ones choose at random, so they are told the next member.
    fn ask_to_try_others(&self, id: ConnectionId) {
        let is_asked = self.with(id, |Connection { session, peer, .. }, now| {
            let round = self.cut_off.due_round(session, id, *peer, now);
            round.is_some_and(|round| session.invite_in(round, now))
        });
        if is_asked == Some(true) {
            let view = self.node().naming.membership().view();
            let ids = || view.peers().map(|member| member.id);
            let next = ids().find(|id| *id > view.local).or_else(|| ids().next());
            self.send_away(id, next, ASK_AGAIN_AFTER);
        }
    }

    fn send_away(&self, id: ConnectionId, to: Option<MemberId>, within: Duration) {
        self.with(id, |connection, now| connection.allow_move(now + within));
        self.wire.post(Posted::SendsAway { connection: id, to });
    }

    async fn mark_silent(&self) {
        let naming = &self.node().naming;
        for (id, answers) in self.answering_changes() {
            naming.set_answering(id, answers).await;
            if self.has_unanswered_instance(id) {
                self.note(Fact::Unanswered);
            }
        }
    }

    /// Returns the connections whose clients have ceased to answer, or answer again.
    fn answering_changes(&self) -> Vec<(ConnectionId, bool)> {
        let (node, now) = (self.node(), self.clock.now());
        let State { open, guard, .. } = &mut *self.state.lock();
        let unanswered = open.values().filter(|it| it.session.is_unanswered(now));
        guard.count(&Vec::from_iter(unanswered.map(|it| it.peer)), open.len(), now);
        let own = OwnState {
            contact: node.naming.membership().contact(now),
            judges_silence: node.naming.ephemeral().judges_silence(),
        };
        let marking = guard.marking(own, &node.pauses, now);
        let mut changes = Vec::new();
        for (id, Connection { session, .. }) in open {
            let answers = marking.apply(session, now);
            changes.extend(answers.map(|answers| (*id, answers)));
        }
        changes
    }

    fn has_unanswered_instance(&self, id: ConnectionId) -> bool {
        let store = self.node().naming.ephemeral();
        store.published_by(id).iter().any(|(service, _)| {
            let suspicions = store.suspicions(service, &store.instances(service));
            suspicions.iter().any(|(_, it)| *it == Suspicion::Unanswered)
        })
    }

    pub(super) fn end(&self, id: ConnectionId, reason: EndReason) {
        let Some(ended) = self.state.lock().open.remove(&id) else {
            return;
        };
        let (node, now) = (self.node(), self.clock.now());
        let alone = ended.session.ending(reason, now, node.move_timeout);
        let ending = self.state.lock().guard.ending(alone, now);
        node.naming.connection_ended(id, ending);
        if reason == EndReason::Closed && ended.may_move_until.is_some_and(|until| now <= until) {
            self.note(Fact::Moves(id));
        }
        self.note(Fact::ConnectionEnded(id));
        self.wire.post(Posted::Closes { connection: id });
    }

    fn ids(&self) -> Vec<ConnectionId> {
        self.state.lock().open.keys().copied().collect()
    }

    fn note(&self, fact: Fact) {
        self.wire.post(Posted::Noted(fact));
    }
}

impl ConnectionList for Connections {
    fn list(&self) -> Vec<ConnectionInfo> {
        let info = |id: ConnectionId| ConnectionInfo {
            id,
            name: id.0.to_string(),
            peer: SocketAddr::from(([10, 8, 0, 1], 1_000)),
            client_ip: String::new(),
            version: String::new(),
            app: String::new(),
            labels: Default::default(),
            since_ms: 0,
            last_active_ms: 0,
        };
        self.ids().into_iter().map(info).collect()
    }

    fn find(&self, name: &str) -> Option<ConnectionInfo> {
        self.list().into_iter().find(|connection| connection.name == name)
    }

    fn count(&self) -> usize {
        self.state.lock().open.len()
    }

    fn count_max(&self) -> usize {
        usize::MAX
    }

    fn ask_to_move(&self, id: ConnectionId, server: Option<SocketAddr>) -> bool {
        if self.with(id, |connection, now| connection.session.invite(false, now)) != Some(true) {
            return false;
        }
        let (view, address) = (self.node().naming.membership().view(), server.map(|it| it.to_string()));
        let to = view.peers().find(|it| Some(&it.client_address) == address.as_ref());
        self.send_away(id, to.map(|member| member.id), ASK_AGAIN_AFTER);
        true
    }

    fn redirect(&self, id: ConnectionId) {
        if let Some(action) = self.with(id, |connection, now| connection.session.dismiss(now)) {
            self.carry_out(id, action);
        }
    }

    fn close(&self, id: ConnectionId) {
        self.end(id, EndReason::Closed);
    }
}
