//! Tests of the engine with simulated stores and a simulated clock.

mod addresses;
mod budgets;
mod connections;
mod convergence;
mod crowds;
mod deltas;
mod java_clients;
mod overtaking;
mod routes;

use super::subscribers::SERVICES_PER_RECIPIENT_MAX;
use super::subscription::Repeat;
use super::*;
use crate::delivery::SnapshotId;
use crate::{Right, SendOutcome, SubscribeOutcome, SubscriptionInfo, Target};
use muster_model::{Host, Instance, InstanceKey, Kind, Principal, ServiceSnapshot};
use muster_runtime::{Clock, Permit, Quota, SourceShare};
use std::time::Duration;

fn service(name: &str) -> ServiceKey {
    ServiceKey::parse("public", "DEFAULT_GROUP", name).unwrap()
}

fn snapshot(service: &ServiceKey, revision: u64, instances: usize) -> Arc<ServiceSnapshot> {
    let one = Arc::new(Instance::new(
        InstanceKey::new(Host::parse("10.0.0.1").unwrap(), 80),
        Kind::Ephemeral,
    ));
    let instances = (0..instances).map(|_| one.clone());
    Arc::new(ServiceSnapshot::new(service.clone(), revision, instances))
}

fn target(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

fn subscription(service: &ServiceKey, port: u16) -> SubscriptionKey {
    SubscriptionKey {
        service: service.clone(),
        clusters: "".into(),
        target: Target::Udp(target(port)),
    }
}

fn connection(number: u64) -> ConnectionId {
    ConnectionId(number)
}

/// The key of a subscription on a connection.
fn connected(service: &ServiceKey, number: u64, clusters: &str) -> SubscriptionKey {
    let port = 10_000 + number as u16;
    SubscriptionKey {
        service: service.clone(),
        clusters: clusters.into(),
        target: Target::Connection {
            id: connection(number),
            peer: target(port),
        },
    }
}

fn info() -> SubscriptionInfo {
    SubscriptionInfo {
        agent: "Nacos-Java-Client:v1.4.6".into(),
        app: "unknown".into(),
        principal: Principal::Anonymous,
        datagram_bytes_max: 65_507,
        reads_answer_first: false,
        delays_beat_after_change: false,
        fetches_gzip: false,
        takes_deltas: false,
        keeps_own_list: false,
        earliest_ms: 0,
        reported_ip: None,
        source: std::net::Ipv4Addr::LOCALHOST.into(),
    }
}

fn permit() -> Permit {
    Quota::new(1, &SourceShare::default()).permit(std::net::Ipv4Addr::LOCALHOST.into())
}

/// An engine, the lists of all services, and a clock that only the test advances.
struct World {
    engine: Engine,
    now: Instant,
    newest: HashMap<ServiceKey, Arc<ServiceSnapshot>>,
    next_token: u64,
    /// Tokens, shared by the deliveries of one list on connections as in [`Topics`](crate::token::Topics).
    tokens: HashMap<(ServiceKey, u64, Box<str>), u64>,
    /// The service and the revision that each token was sent with.
    carried: HashMap<u64, (ServiceKey, u64)>,
    /// Whether clients with an address answer probes at once.
    answers_probes: bool,
    /// Probes that were not answered.
    probes: Vec<(SocketAddr, u64)>,
}

impl World {
    fn new() -> Self {
        let mut world = Self::closed();
        world.engine.set_allowed(true);
        world
    }

    /// Answers to polls take time. In the other worlds they arrive at once.
    fn with_slow_answers() -> Self {
        let mut world = Self::new();
        world.engine.config.answer_wait = Config::default().answer_wait;
        world
    }

    fn closed() -> Self {
        let config = Config {
            answer_wait: Duration::ZERO,
            ..Config::default()
        };
        Self {
            engine: Engine::new(config.bounded(), 0, Arc::default()),
            now: Clock::system().now(),
            newest: HashMap::new(),
            next_token: 1,
            tokens: HashMap::new(),
            carried: HashMap::new(),
            answers_probes: true,
            probes: Vec::new(),
        }
    }

    fn list(&mut self, service: &ServiceKey) -> Arc<ServiceSnapshot> {
        self.newest
            .entry(service.clone())
            .or_insert_with(|| snapshot(service, 1, 1))
            .clone()
    }

    /// Polls or subscribes, and answers with the newest list.
    fn poll(&mut self, key: &SubscriptionKey) -> SubscribeOutcome {
        let seen = SnapshotId::of(&self.list(&key.service));
        match self.engine.renew(key, &info(), seen, self.now) {
            Some(answer) => answer,
            None => self.engine.add(key.clone(), info(), permit(), seen, self.now).unwrap(),
        }
    }

    fn probed(&mut self, probes: Vec<(SocketAddr, u64)>) {
        for (address, token) in probes {
            if self.answers_probes {
                assert_eq!(self.engine.acked(token, address, self.now), Some(address));
            } else {
                self.probes.push((address, token));
            }
        }
    }

    fn set_list(&mut self, service: &ServiceKey, instances: usize) {
        let revision = self.list(service).revision + 1;
        self.newest
            .insert(service.clone(), snapshot(service, revision, instances));
        self.engine.changed(service, 1, self.now);
    }

    fn change(&mut self, service: &ServiceKey) {
        self.set_list(service, 1);
    }

    fn pass(&mut self, millis: u64) {
        self.now += Duration::from_millis(millis);
    }

    /// Executes all due attempts. `outcome` returns the outcome of each.
    fn sent_with(&mut self, outcome: impl Fn(&Attempt) -> SendOutcome) -> Vec<Attempt> {
        let mut sent = Vec::new();
        loop {
            let due = self.engine.due(64, self.now);
            let answered = !due.probes.is_empty() && self.answers_probes;
            for (id, service) in &due.attempts {
                let newest = self.list(service);
                let (tokens, next) = (&mut self.tokens, &mut self.next_token);
                let token = |list: &ServiceSnapshot, clusters: &str| {
                    *tokens
                        .entry((list.key.clone(), list.revision, clusters.into()))
                        .or_insert_with(|| {
                            *next += 1;
                            *next
                        })
                };
                if let Some(attempt) = self.engine.begin(*id, &newest, token, self.now) {
                    let carried = (service.clone(), newest.revision);
                    self.carried.insert(attempt.delivery.token, carried);
                    self.engine.record_outcome(&attempt, outcome(&attempt), self.now);
                    sent.push(attempt);
                }
            }
            self.probed(due.probes);
            self.check();
            if !due.more && !answered {
                return sent;
            }
        }
    }

    /// Executes all due attempts with the same outcome.
    fn sent_as(&mut self, outcome: SendOutcome) -> Vec<Attempt> {
        self.sent_with(|_| outcome)
    }

    fn sent(&mut self) -> Vec<Attempt> {
        self.sent_as(SendOutcome::sent(0))
    }

    fn ack(&mut self, attempt: &Attempt) -> bool {
        let token = attempt.delivery.token;
        let acked = match attempt.delivery.key.target {
            Target::Udp(address) | Target::UdpById { named: address, .. } => {
                self.engine.acked(token, address, self.now).is_some()
            }
            Target::Connection { id, .. } => self.engine.acked_by(token, id, self.now),
        };
        self.check();
        acked
    }

    fn check_rights(
        &mut self,
        mut checks: Vec<RightCheck>,
        right: &dyn Fn(&SubscriptionKey, &SubscriptionInfo) -> Right,
    ) {
        checks.iter_mut().for_each(|check| check.decide(right));
        self.engine.set_rights(&checks);
    }

    fn restrict(&mut self, right: &dyn Fn(&SubscriptionKey, &SubscriptionInfo) -> Right) {
        self.check_rights(self.engine.right_checks(), right);
    }

    /// Checks the invariants of the engine.
    fn check(&self) {
        let engine = &self.engine;
        if engine.len() > 16 {
            return; // The check takes quadratic time.
        }
        let tokens: usize = engine.subscriptions.values().map(|s| s.sent.len()).sum();
        assert_eq!(engine.tokens.len(), tokens);
        let probes: BTreeSet<_> = engine
            .addresses
            .iter()
            .filter_map(|(at, a)| Some((a.probe.due?, *at)))
            .collect();
        assert_eq!(engine.probes, probes);
        let probed = engine.addresses.values().filter(|a| a.probe.token.is_some());
        assert_eq!(engine.probed.len(), probed.count());
        let of_addresses: usize = engine.addresses.values().map(|a| a.subscriptions.len()).sum();
        let of_connections: usize = engine.connections.values().map(HashMap::len).sum();
        let of_services: usize = engine.services.values().map(|s| s.subscriptions.len()).sum();
        assert_eq!(
            (engine.by_key.len(), engine.expiries.len()),
            (of_addresses, of_addresses)
        );
        assert_eq!(
            (of_addresses + of_connections, of_services),
            (engine.len(), engine.len())
        );
        let held = engine
            .subscriptions
            .iter()
            .filter_map(|(id, s)| s.delayed_until.map(|until| (until, *id)));
        assert_eq!(engine.delayed, held.collect());
        let repeats = engine.subscriptions.iter().filter_map(|(id, s)| match s.repeat()? {
            Repeat::At(at) => Some((at, *id)),
            Repeat::Due => None,
        });
        assert_eq!(engine.repeats, repeats.collect());
        assert!(engine.merges.len() <= engine.services.len());
        for (id, subscription) in &engine.subscriptions {
            assert!(
                subscription
                    .told
                    .is_none_or(|told| !told.is_newer_than(subscription.shown))
            );
            let attempts_max = engine.config.retries.len().max(engine.config.stream_retries.len()) + 1;
            assert!(subscription.sent.len() <= attempts_max);
            let waits = engine.ack_waits.iter().filter(|(_, waiting)| waiting == id).count();
            match subscription.in_flight {
                Some(_) if !subscription.queued => assert_eq!(waits, 1),
                Some(_) => assert!(waits <= 1),
                None => assert_eq!(waits, 0),
            }
        }
    }
}

impl World {
    fn check_empty(&mut self) {
        self.engine.due(64, self.now);
        self.engine.take_unsubscribed();
        let engine = &self.engine;
        assert_eq!((engine.len(), engine.in_flight()), (0, 0));
        assert!(engine.by_key.is_empty() && engine.connections.is_empty());
        assert!(engine.services.is_empty() && engine.addresses.is_empty() && engine.tokens.is_empty());
        assert!(engine.probes.is_empty() && engine.probed.is_empty());
        assert!(engine.merges.is_empty() && engine.expiries.is_empty() && engine.delayed.is_empty());
        assert!(engine.budgets.is_empty());
        assert!(engine.ready.is_empty() && engine.unsubscribed.is_empty());
    }
}

fn revisions(sent: &[Attempt]) -> Vec<u64> {
    sent.iter().map(|attempt| attempt.delivery.snapshot.revision).collect()
}
