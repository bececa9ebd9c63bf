//! The simulated listeners of a node. Requests arrive as values, and answers and pushes leave over the [`Wire`].
//!
//! They do the same as the dialects: they refuse requests while the node is not ready, make one call to `naming` for each request,
//! and check connections by the rules of the gRPC server: a client that is silent for 20 s is asked, and the connection ends 5 s
//! later. A node that is behind asks its connected clients to move. It still takes beats, and keeps the connections that stay. A
//! node that is cut off asks publishers to try the next node, in the rounds of the product.

mod connection_list;

use crate::facts::{Fact, Run};
use crate::names::{Key, REPLICA_VALUE, Service, config_key, value_metadata, value_of};
use crate::network::{Posted, Wire};
use crate::requests::{List, Reply, Request, RequestId, Version};
use muster_config::{Expect, Store};
use muster_consensus::{MemberChangeError, ProposeError, Role};
use muster_http::cut_off::{CutOff, Dispensable};
use muster_model::{
    ClusterName, ClusterSettings, ConfigDraft, ConnectionId, HealthChecker, Instance, InstanceEdit, Kind, MetadataEdit,
    Principal, ServiceSettings, ServiceSnapshot,
};
use muster_naming::{Beat, BeatAnswer, Context, Ending, Error, Naming};
use muster_net::cut_off::{Pace, Rounds};
use muster_push::{Delivery, SendOutcome, Sink, SubscriptionInfo, SubscriptionKey, Target};
use muster_runtime::{Clock, SourceShare, TaskKind, Tasks};
use muster_standing::{Clients, Conduct, Requests, Standing};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// As in the gRPC server: the silence after which a client is asked, and how long it has to answer.
const SILENCE: Duration = Duration::from_secs(20);
const DETECTION: Duration = Duration::from_secs(5);
/// As in the gRPC server: the time between asking clients to leave, because the node stops serving, and closing their
/// connections.
const MOVE: Duration = Duration::from_secs(3);
/// As in the gRPC server: the time for which a node that is cut off leaves a new connection alone.
const SETTLING: Duration = Duration::from_secs(5);
const CLIENTS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 8, 0, 1));
/// How long a persistent write may take; the product's default `write_timeout_ms`.
pub const WRITE_WITHIN: Duration = Duration::from_secs(5);
/// How long a long poll waits for a change. It is short, so that listeners move often.
pub const POLL_HELD: Duration = Duration::from_secs(2);
/// Adding a member can include a snapshot.
const CHANGE_WITHIN: Duration = Duration::from_secs(20);

struct Connection {
    opened: Instant,
    /// The port of the instance that it publishes, by which a client is recognized when it comes back.
    port: u16,
    last_active: Instant,
    asked: Option<Instant>,
    sent_away: Option<Instant>,
    is_asked_to_move: bool,
    is_suspected: bool,
    is_replica: bool,
}

/// The listeners of one run of one node.
pub struct Listeners {
    pub run: Run,
    wire: Wire,
    stores: OnceLock<(Naming, Store)>,
    open: AtomicBool,
    connections: Mutex<BTreeMap<ConnectionId, Connection>>,
    connected: AtomicU64,
    rounds: Rounds,
    beaters: CutOff,
}

impl Listeners {
    pub fn new(run: Run, wire: Wire) -> Arc<Self> {
        Arc::new(Self {
            run,
            wire,
            stores: OnceLock::new(),
            open: AtomicBool::new(false),
            connections: Mutex::default(),
            rounds: Rounds::new(Pace::QUICK, &SourceShare::default()),
            beaters: CutOff::new(&SourceShare::default()),
            // In the product, the numbers begin again with each run of a process. Here they differ, so that a trace can be read.
            connected: AtomicU64::new(u64::from(run.number) * 10_000 + run.member.0 * 1_000),
        })
    }

    /// Connects the listeners to the node. They answer after [`Self::open`].
    pub fn join(self: &Arc<Self>, naming: Naming, configs: Store, clock: Clock, tasks: &Tasks) {
        let stores = (naming.clone(), configs);
        assert!(self.stores.set(stores).is_ok(), "listeners are joined once");
        let (listeners, looking) = (self.clone(), clock.clone());
        tasks.spawn("sim-connections", TaskKind::Critical, async move {
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                listeners.look(looking.now());
            }
        });
        let listeners = self.clone();
        tasks.spawn("sim-overtaken", TaskKind::Critical, async move {
            loop {
                for connection in naming.superseded_connections().await {
                    listeners.suspect(connection, clock.now());
                }
            }
        });
    }

    pub fn open(&self) {
        self.open.store(true, Ordering::Release);
    }

    /// Whether the node answers clients.
    pub fn serves(&self) -> bool {
        self.conduct().serves()
    }

    /// Whether the node refuses clients only because the others have gone on without it.
    pub fn is_behind(&self) -> bool {
        self.conduct().requests == Requests::Beats
    }

    fn conduct(&self) -> Conduct {
        match self.naming() {
            Some(naming) if self.open.load(Ordering::Acquire) => naming.standing().current().conduct(),
            _ => Standing::Starting.conduct(),
        }
    }

    fn naming(&self) -> Option<&Naming> {
        self.stores.get().map(|(naming, _)| naming)
    }

    fn note(&self, fact: Fact) {
        self.wire.post(Posted::Noted(fact));
    }

    /// Asks a client at once, for example because a newer connection has published the same instance.
    fn suspect(&self, connection: ConnectionId, now: Instant) {
        if let Some(held) = self.connections.lock().get_mut(&connection) {
            held.is_suspected = true;
            if held.asked.is_none() {
                held.asked = Some(now);
                self.wire.post(Posted::Detects { connection });
            }
        }
    }

    fn look(&self, now: Instant) {
        let conduct = self.conduct();
        let mut ended = Vec::new();
        for (id, held) in self.connections.lock().iter_mut() {
            let since = |then: Instant| now.saturating_duration_since(then);
            if conduct.grpc_clients == Clients::SentAway {
                held.is_asked_to_move = true;
                self.wire.post(Posted::SendsAway {
                    connection: *id,
                    to: None,
                });
            } else if !conduct.serves() {
                let sent_away = *held.sent_away.get_or_insert(now);
                if since(sent_away) >= MOVE {
                    ended.push((*id, Ending::Evicted));
                }
                continue;
            }
            held.sent_away = None;
            match held.asked {
                Some(asked) if since(asked) >= DETECTION => ended.push((*id, Ending::Silent)),
                None if since(held.last_active) >= SILENCE => {
                    held.asked = Some(now);
                    self.wire.post(Posted::Detects { connection: *id });
                }
                _ => {}
            }
        }
        for (connection, ending) in ended {
            self.end(connection, ending);
        }
        match self.naming() {
            Some(naming) if conduct.grpc_clients == Clients::Invited => self.ask_to_try_others(naming, now),
            _ => self.rounds.clear(),
        }
    }

    /// Real clients take the next server of their list. The simulated ones choose at random, so they are told the next member.
    fn ask_to_try_others(&self, naming: &Naming, now: Instant) {
        let view = naming.membership().view();
        let ids = || view.peers().map(|member| member.id);
        let to = ids().find(|id| *id > view.local).or_else(|| ids().next());
        for (id, held) in self.connections.lock().iter_mut() {
            if now >= held.opened + SETTLING && self.begins_round(held.port, now) {
                held.is_asked_to_move = true;
                self.wire.post(Posted::SendsAway { connection: *id, to });
            }
        }
    }

    fn begins_round(&self, port: u16, now: Instant) -> bool {
        self.rounds
            .visit(CLIENTS, port, now)
            .is_some_and(|round| round.visits == 1)
    }

    fn end(&self, connection: ConnectionId, mut ending: Ending) {
        let Some(ended) = self.connections.lock().remove(&connection) else {
            return;
        };
        if ended.is_asked_to_move && ending == Ending::Closed {
            ending = Ending::Evicted;
            self.note(Fact::Moves(connection));
        }
        if let Some(naming) = self.naming() {
            naming.connection_ended(connection, ending);
        }
        self.note(Fact::ConnectionEnded(connection));
        self.wire.post(Posted::Closes { connection });
    }

    fn active(&self, connection: ConnectionId, now: Instant) -> bool {
        let was_suspected = self.connections.lock().get_mut(&connection).map(|held| {
            held.last_active = now;
            held.asked = None;
            std::mem::take(&mut held.is_suspected)
        });
        if let (Some(true), Some(naming)) = (was_suspected, self.naming()) {
            naming.connection_lives(connection);
        }
        was_suspected.is_some()
    }

    /// Executes a request on the node.
    pub async fn handle(self: Arc<Self>, id: RequestId, request: Request, clock: Clock) {
        let now = clock.now();
        // These two have no answer, and are executed also if the node does not serve.
        match request {
            Request::Close(connection) => return self.end(connection, Ending::Closed),
            Request::Alive(connection) => {
                self.active(connection, now);
                return;
            }
            _ => {}
        }
        let keeps_alive = matches!(request, Request::Beat { .. } | Request::HealthCheck(_));
        let reply = match self.stores.get() {
            Some((naming, configs)) if self.serves() || (keeps_alive && self.is_behind()) => {
                self.answer(naming, configs, request, now).await
            }
            _ => Reply::NotReady,
        };
        self.wire.post(Posted::Replied { request: id, reply });
    }

    async fn answer(&self, naming: &Naming, configs: &Store, request: Request, now: Instant) -> Reply {
        let within = |limit: Duration| Context::unrestricted(now, now + limit);
        let context = within(WRITE_WITHIN);
        match request {
            Request::Register(key, value) => {
                let service = key.service.key();
                let led = led_term(naming);
                let done = naming.register(&context, &service, key.instance(value)).await;
                if done.is_ok() {
                    match key.service.kind() {
                        Kind::Ephemeral => self.note_renewed(naming, key),
                        Kind::Persistent => self.note_read_back(naming, led, key, Some(value)),
                    }
                }
                done.map_or_else(failed, |_| Reply::Done)
            }
            Request::Deregister(key) => {
                let (service, kind) = (key.service.key(), key.service.kind());
                let led = led_term(naming);
                let done = naming.deregister(&context, &service, &key.instance_key(), kind).await;
                if done.is_ok() {
                    match kind {
                        Kind::Ephemeral => self.note(Fact::Deregistered(key)),
                        Kind::Persistent => self.note_read_back(naming, led, key, None),
                    }
                }
                done.map_or_else(failed, |_| Reply::Done)
            }
            Request::Beat { key, full } => {
                let beat = match full {
                    Some(value) => Beat::Full(Box::new(key.instance(value))),
                    None => Beat::Light(key.instance_key()),
                };
                match naming.beat(&context, &key.service.key(), beat) {
                    Ok(BeatAnswer::Renewed { .. }) => {
                        self.note_renewed(naming, key);
                        let is_sent_on = (self.conduct().invites_http_clients || !naming.has_quorum())
                            && self.beaters.withholds(Dispensable::Beat, CLIENTS, key.port, now);
                        if is_sent_on { Reply::TryOthers } else { Reply::Done }
                    }
                    Ok(BeatAnswer::Unknown { .. }) => Reply::Unknown,
                    Err(error) => failed(error),
                }
            }
            Request::Edit(key, value) => {
                let edit = InstanceEdit {
                    metadata: Some(MetadataEdit::Replace(value_metadata(value))),
                    ..InstanceEdit::default()
                };
                let (service, kind) = (key.service.key(), Some(key.service.kind()));
                let done = naming.edit(&context, &service, &key.instance_key(), kind, edit).await;
                done.map_or_else(failed, |_| Reply::Done)
            }
            Request::Unprobed(service) => unprobed(naming, &context, service).await,
            Request::Read { service, strong } => {
                if strong && let Err(error) = naming.read_barrier(&context).await {
                    return failed(error);
                }
                Reply::List(listed_by(naming, service))
            }
            Request::Poll { service, address } => {
                let target = Target::Udp(address);
                let list = self.subscribe(naming, &context, service, target);
                Reply::List(list)
            }
            Request::Connect => {
                let number = self.connected.fetch_add(1, Ordering::Relaxed) + 1;
                let connection = Connection {
                    opened: now,
                    port: 0,
                    last_active: now,
                    asked: None,
                    sent_away: None,
                    is_asked_to_move: false,
                    is_suspected: false,
                    is_replica: false,
                };
                self.connections.lock().insert(ConnectionId(number), connection);
                Reply::Connected(ConnectionId(number))
            }
            Request::HealthCheck(connection)
            | Request::Publish { connection, .. }
            | Request::Withdraw { connection, .. }
            | Request::Watch { connection, .. }
                if !self.active(connection, now) =>
            {
                Reply::Broken
            }
            Request::HealthCheck(_) => Reply::Done,
            Request::Publish {
                connection,
                service,
                instances,
            } => {
                let keys = instances.iter().map(|(key, _)| *key).collect();
                let list = instances.iter().map(|(key, value)| key.instance(*value)).collect();
                let is_replica = instances.iter().any(|(_, value)| *value == REPLICA_VALUE);
                if let Some(held) = self.connections.lock().get_mut(&connection) {
                    held.is_replica = is_replica;
                    held.port = instances.first().map_or(0, |(key, _)| key.port);
                }
                match naming.publish(&context, connection, &service.key(), list) {
                    Ok(()) if is_replica => Reply::Done,
                    Ok(()) => {
                        self.note(Fact::Published {
                            connection,
                            service,
                            keys,
                        });
                        Reply::Done
                    }
                    Err(error) => failed(error),
                }
            }
            Request::Withdraw { connection, key } => {
                let done = naming.withdraw(&context, connection, &key.service.key(), &key.instance_key());
                if !self.connections.lock().get(&connection).is_some_and(|it| it.is_replica) {
                    self.note(Fact::Deregistered(key));
                }
                done.map_or_else(failed, |()| Reply::Done)
            }
            Request::Watch { connection, service } => {
                let peer = SocketAddr::from(([10, 8, 0, 1], 1_000));
                let target = Target::Connection { id: connection, peer };
                Reply::List(self.subscribe(naming, &context, service, target))
            }
            Request::PublishConfig { number, bytes } => publish_config(configs, &context, number, bytes).await,
            Request::Listen(md5) => long_poll(configs, &within(POLL_HELD), md5).await,
            Request::ReadConfig => Reply::Config(version_in(configs)),
            Request::AddMember(member) => {
                let deadline = within(CHANGE_WITHIN).deadline;
                changed(naming.consensus().add_member(member, deadline).await)
            }
            Request::RemoveMember(member) => {
                let deadline = within(CHANGE_WITHIN).deadline;
                changed(naming.consensus().remove_member(member, deadline).await)
            }
            Request::Close(_) | Request::Alive(_) => Reply::Done,
        }
    }

    fn subscribe(&self, naming: &Naming, context: &Context, service: Service, target: Target) -> List {
        let key = SubscriptionKey {
            service: service.key(),
            clusters: "".into(),
            target,
        };
        let info = SubscriptionInfo {
            agent: "sim".into(),
            app: "".into(),
            principal: Principal::Anonymous,
            datagram_bytes_max: 64 * 1024,
            reads_answer_first: false,
            delays_beat_after_change: false,
            takes_deltas: false,
            earliest_ms: match target {
                Target::Connection { .. } => naming.before_next_list_ms(),
                Target::Udp(_) => 0,
            },
            reported_ip: None,
            source: std::net::Ipv4Addr::LOCALHOST.into(),
        };
        let (snapshot, _) = naming.subscribe(context, key, info).expect("everything is allowed");
        let list = list_of(service, &snapshot);
        self.note(Fact::Shown {
            to: target,
            list: list.clone(),
        });
        list
    }

    fn note_renewed(&self, naming: &Naming, key: Key) {
        let listed = naming.ephemeral().instance(&key.service.key(), &key.instance_key());
        self.note(match listed {
            Some(_) => Fact::Renewed(key),
            None => Fact::Swallowed(key),
        });
    }

    /// A follower acknowledges what the leader has applied, and lists it a moment later. It may lead by then, so `led` is the
    /// term in which this node led when it took the write.
    fn note_read_back(&self, naming: &Naming, led: Option<u64>, key: Key, wrote: Option<u64>) {
        if led.is_none() || led != led_term(naming) {
            return;
        }
        let list = listed_by(naming, key.service);
        let read = value_in(&list, key);
        self.note(Fact::ReadBack { key, wrote, read });
    }
}

fn led_term(naming: &Naming) -> Option<u64> {
    let status = naming.raft_status();
    (status.role == Role::Leader).then_some(status.term)
}

impl Sink for Listeners {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        if let Target::Connection { id, .. } = delivery.key.target
            && !self.connections.lock().contains_key(&id)
        {
            return SendOutcome::Unreachable;
        }
        self.wire.post(Posted::Pushed {
            delivery: Box::new(delivery.clone()),
        });
        SendOutcome::sent(0)
    }

    fn probe(&self, address: SocketAddr, token: u64) {
        self.wire.post(Posted::Probed { address, token });
    }
}

/// Returns the value of `key` in a list.
pub fn value_in(list: &List, key: Key) -> Option<u64> {
    let listed = list.instances.iter().find(|(port, ..)| *port == key.port);
    listed.map(|(_, _, value)| *value)
}

/// Returns the present list of a service.
pub fn listed_by(naming: &Naming, service: Service) -> List {
    let now = tokio::time::Instant::now().into_std();
    let snapshot = naming.snapshot(&Context::unrestricted(now, now), &service.key());
    list_of(service, &snapshot.expect("everything is allowed"))
}

pub fn list_of(service: Service, snapshot: &ServiceSnapshot) -> List {
    let instances = snapshot.instances.iter();
    let is_called = |instance: &Arc<Instance>| instance.healthy && snapshot.entry(instance).withheld.is_none();
    List {
        service,
        revision: snapshot.revision,
        stamp_ms: snapshot.stamp_ms,
        instances: instances
            .filter(|instance| instance.kind == service.kind())
            .map(|instance| (instance.key.port, is_called(instance), value_of(instance)))
            .collect(),
    }
}

async fn unprobed(naming: &Naming, context: &Context, service: Service) -> Reply {
    let cluster = ClusterSettings {
        checker: HealthChecker::None,
        ..ClusterSettings::default()
    };
    let settings = ServiceSettings {
        clusters: [(ClusterName::default_cluster(), cluster)].into_iter().collect(),
        ..ServiceSettings::default()
    };
    match naming.create_service(context, &service.key(), settings).await {
        Ok(()) | Err(Error::ServiceExists(_)) => Reply::Done,
        Err(error) => failed(error),
    }
}

async fn publish_config(configs: &Store, context: &Context, number: u64, bytes: usize) -> Reply {
    let draft = ConfigDraft {
        content: format!("{number:0bytes$}"),
        ..ConfigDraft::default()
    };
    match configs.publish(context, &config_key(), &draft, Expect::Any).await {
        Ok(_) => Reply::Done,
        Err(muster_config::Error::Consensus(error)) => failed(Error::Consensus(error)),
        Err(error) => Reply::Refused(error.to_string()),
    }
}

async fn long_poll(configs: &Store, context: &Context, md5: String) -> Reply {
    let (listener, client, copies) = (configs.listener(), Arc::default(), [(config_key(), md5)]);
    let differing = listener
        .listen_to(context, &client, &copies, |(key, md5)| (key, md5.as_str()))
        .await;
    let changed = tokio::time::timeout_at(context.deadline.into(), listener.changed());
    match !differing.expect("everything is allowed").is_empty() || changed.await.is_ok() {
        true => Reply::Changed,
        false => Reply::Done,
    }
}

/// Returns the present version of the configuration.
pub fn version_in(configs: &Store) -> Version {
    let now = tokio::time::Instant::now().into_std();
    let entry = configs.query(&Context::unrestricted(now, now), &config_key());
    let version = entry.expect("everything is allowed").map(|entry| Version {
        number: entry.version,
        md5: entry.md5,
    });
    version.unwrap_or_default()
}

fn failed(error: Error) -> Reply {
    match error {
        Error::Consensus(error @ ProposeError::OutcomeUnknown { .. }) => Reply::OutcomeUnknown(error.to_string()),
        Error::InstanceNotFound { .. } | Error::ServiceNotFound(_) => Reply::NotFound,
        other => Reply::Refused(other.to_string()),
    }
}

fn changed(answer: Result<(), MemberChangeError>) -> Reply {
    match answer {
        Ok(()) => Reply::Done,
        Err(MemberChangeError::Propose(error @ ProposeError::OutcomeUnknown { .. })) => {
            Reply::OutcomeUnknown(error.to_string())
        }
        Err(error) => Reply::Refused(error.to_string()),
    }
}
