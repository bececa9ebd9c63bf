//! The simulated listeners of a node. Requests arrive as values, and answers and pushes leave over the [`Wire`].
//!
//! They do the same as the dialects: they refuse requests while the node is not ready, and make one call to `naming` for each request.
//! A node that is behind still takes beats.

mod connections;

pub use connections::Connections;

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
use muster_naming::{Beat, BeatAnswer, Context, Error, Naming};
use muster_push::{Delivery, SendOutcome, Sink, SubscriptionInfo, SubscriptionKey, Target};
use muster_runtime::{Clock, SourceShare, Tasks};
use muster_sessions::EndReason;
use muster_standing::{Conduct, Requests, Standing};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

const CLIENTS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 8, 0, 1));
/// How long a persistent write may take; the product's default `write_timeout_ms`.
pub const WRITE_WITHIN: Duration = Duration::from_secs(5);
/// How long a long poll waits for a change. It is short, so that listeners move often.
pub const POLL_HELD: Duration = Duration::from_secs(2);
/// Adding a member can include a snapshot.
const CHANGE_WITHIN: Duration = Duration::from_secs(20);

/// The listeners of one run of one node.
pub struct Listeners {
    pub run: Run,
    wire: Wire,
    stores: OnceLock<(Naming, Store)>,
    open: AtomicBool,
    pub connections: Arc<Connections>,
    beaters: CutOff,
}

impl Listeners {
    pub fn new(run: Run, wire: Wire, clock: Clock) -> Arc<Self> {
        // In the product, the numbers begin again with each run of a process. Here they differ, so that a trace can be read.
        let last_id = u64::from(run.number) * 10_000 + run.member.0 * 1_000;
        Arc::new(Self {
            run,
            connections: Connections::new(wire.clone(), clock, last_id),
            wire,
            stores: OnceLock::new(),
            open: AtomicBool::new(false),
            beaters: CutOff::new(&SourceShare::default()),
        })
    }

    /// Connects the listeners to the node. They answer after [`Self::open`].
    pub fn join(&self, naming: Naming, configs: Store, move_timeout: Duration, tasks: &Tasks) {
        self.connections.start(naming.clone(), move_timeout, tasks);
        assert!(self.stores.set((naming, configs)).is_ok(), "listeners are joined once");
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

    /// Executes a request on the node.
    pub async fn handle(self: Arc<Self>, id: RequestId, request: Request, clock: Clock) {
        // These two have no answer, and are executed also if the node does not serve.
        match request {
            Request::Close(connection) => return self.connections.end(connection, EndReason::Closed),
            Request::Alive(connection) => {
                self.connections.heard(connection);
                return;
            }
            _ => {}
        }
        let is_beat = matches!(request, Request::Beat { .. });
        let reply = match self.stores.get() {
            Some((naming, configs)) if self.serves() || (is_beat && self.is_behind()) => {
                self.answer(naming, configs, request, clock.now()).await
            }
            _ => self.refuse(&request),
        };
        self.wire.post(Posted::Replied { request: id, reply });
    }

    fn refuse(&self, request: &Request) -> Reply {
        if let Some(connection) = request.connection() {
            self.connections.refused(connection);
        }
        match request {
            Request::HealthCheck(connection) => self.check_health(*connection, false),
            _ => Reply::NotReady,
        }
    }

    fn check_health(&self, connection: ConnectionId, is_node_ready: bool) -> Reply {
        match self.connections.fails_check(connection, is_node_ready) {
            Some(true) => Reply::TryOthers,
            Some(false) => Reply::Done,
            None => Reply::Broken,
        }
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
                        let is_sent_on = self.conduct().sends_beats_on(naming.has_quorum())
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
                let client = crate::clients::subscriber_of(address.port());
                let target = match crate::clients::opts_in(client) {
                    true => Target::UdpById {
                        id: muster_push::SubscriberId(client as u64),
                        named: address,
                    },
                    false => Target::Udp(address),
                };
                let list = self.subscribe(naming, &context, service, target);
                Reply::List(list)
            }
            Request::Connect { from } => Reply::Connected(self.connections.open(from)),
            Request::HealthCheck(connection)
            | Request::Publish { connection, .. }
            | Request::Withdraw { connection, .. }
            | Request::Watch { connection, .. }
                if !self.connections.heard(connection) =>
            {
                Reply::Broken
            }
            Request::HealthCheck(connection) => self.check_health(connection, true),
            Request::Publish {
                connection,
                service,
                instances,
            } => {
                let keys = instances.iter().map(|(key, _)| *key).collect();
                let list = instances.iter().map(|(key, value)| key.instance(*value)).collect();
                let is_replica = instances.iter().any(|(_, value)| *value == REPLICA_VALUE);
                self.connections.set_replica(connection, is_replica);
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
                if !self.connections.is_replica(connection) {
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
            fetches_gzip: false,
            takes_deltas: false,
            keeps_own_list: false,
            earliest_ms: match target {
                Target::Connection { .. } => naming.before_next_list_ms(),
                Target::Udp(_) | Target::UdpById { .. } => 0,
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
            && !self.connections.is_open(id)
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
