//! The engine together with simulated clients, for the fuzz target. Some clients are behind a network that loses, duplicates
//! and reorders datagrams; the others have streams that lose nothing, but may not acknowledge.

use crate::delivery::SnapshotId;
use crate::engine::{Attempt, Engine};
use crate::{Config, SendOutcome, SubscriptionInfo, SubscriptionKey, Target};
use muster_model::{ConnectionId, Principal, ServiceKey, ServiceSnapshot};
use muster_runtime::{Clock, Permit, Quota, SourceShare};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// One event. Numbers are taken modulo the number of services, addresses or connections.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    Change {
        service: u8,
    },
    /// A subscriber with an address polls and gets the newest list.
    Poll {
        subscriber: u8,
    },
    Subscribe {
        connection: u8,
        service: u8,
    },
    Unsubscribe {
        connection: u8,
        service: u8,
    },
    End {
        connection: u8,
    },
    /// Outcome of all following attempts: sent, busy or unreachable.
    Outcome {
        which: u8,
    },
    Pass {
        millis: u16,
    },
    /// Datagram or ack number `nth` arrives. With `again` a copy remains in transit.
    Arrive {
        nth: u8,
        again: bool,
    },
    Lose {
        nth: u8,
    },
    Allow {
        allowed: bool,
    },
    Flush,
}

const SERVICES: u8 = 2;
const ADDRESSES: u8 = 4;
const CONNECTIONS: u8 = 2;
/// Datagrams and acks in transit at once; further ones are lost.
const IN_TRANSIT_MAX: usize = 64;

struct InTransit {
    key: Arc<SubscriptionKey>,
    revision: u64,
    token: u64,
    is_ack: bool,
}

struct World {
    engine: Engine,
    now: Instant,
    services: Vec<ServiceKey>,
    newest: HashMap<ServiceKey, Arc<ServiceSnapshot>>,
    tokens: HashMap<(ServiceKey, u64), u64>,
    outcome: SendOutcome,
    in_transit: Vec<InTransit>,
    last_sent: HashMap<SubscriptionKey, u64>,
    received: HashMap<SubscriptionKey, u64>,
}

fn snapshot(service: &ServiceKey, revision: u64) -> Arc<ServiceSnapshot> {
    Arc::new(ServiceSnapshot::new(service.clone(), revision, []))
}

fn info() -> SubscriptionInfo {
    SubscriptionInfo {
        agent: "".into(),
        app: "".into(),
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

/// Applies all steps, then repairs the network and checks that every subscriber has the newest list and nothing is left
/// after the subscriptions have ended.
///
/// # Panics
/// If a guarantee of the engine is violated.
pub fn run(steps: &[Step]) {
    let mut world = World::new();
    for step in steps {
        world.step(*step);
    }
    world.heal();
    world.check_everybody_has_the_newest();
    world.leave();
}

impl World {
    fn new() -> Self {
        let name = |name: &str| ServiceKey::parse("public", "DEFAULT_GROUP", name).expect("a name");
        let services: Vec<_> = ["a", "b"].map(name).into();
        let mut engine = Engine::new(Config::default().bounded(), 0, Arc::default());
        engine.set_allowed(true);
        Self {
            engine,
            now: Clock::system().now(),
            newest: services.iter().map(|key| (key.clone(), snapshot(key, 1))).collect(),
            services,
            tokens: HashMap::new(),
            outcome: SendOutcome::sent(0),
            in_transit: Vec::new(),
            last_sent: HashMap::new(),
            received: HashMap::new(),
        }
    }

    fn service(&self, number: u8) -> ServiceKey {
        self.services[usize::from(number % SERVICES)].clone()
    }

    /// A subscription of one of two ports to one of two services.
    fn at_address(&self, number: u8) -> SubscriptionKey {
        let port = 1_000 + u16::from(number % ADDRESSES) / 2;
        SubscriptionKey {
            service: self.service(number),
            clusters: "".into(),
            target: Target::Udp(SocketAddr::from(([127, 0, 0, 1], port))),
        }
    }

    fn on_connection(&self, connection: u8, service: u8) -> SubscriptionKey {
        let number = connection % CONNECTIONS;
        SubscriptionKey {
            service: self.service(service),
            clusters: "".into(),
            target: Target::Connection {
                id: ConnectionId(number.into()),
                peer: SocketAddr::from(([127, 0, 0, 1], 2_000 + u16::from(number))),
            },
        }
    }

    /// Polls or subscribes, and gets the newest list as the answer.
    fn ask(&mut self, key: SubscriptionKey) {
        let newest = &self.newest[&key.service];
        let (seen, revision) = (SnapshotId::of(newest), newest.revision);
        if self.engine.renew(&key, &info(), seen, self.now).is_none() {
            let added = self.engine.add(key.clone(), info(), permit(), seen, self.now);
            assert!(added.is_some(), "there is room for {key:?}");
        }
        self.receives(&key, revision);
    }

    fn receives(&mut self, key: &SubscriptionKey, revision: u64) {
        let received = self.received.entry(key.clone()).or_default();
        *received = revision.max(*received);
    }

    fn forget(&mut self, key: &SubscriptionKey) {
        self.received.remove(key);
        self.last_sent.remove(key);
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Change { service } => self.change(service),
            Step::Poll { subscriber } => self.ask(self.at_address(subscriber)),
            Step::Subscribe { connection, service } => self.ask(self.on_connection(connection, service)),
            Step::Unsubscribe { connection, service } => {
                let key = self.on_connection(connection, service);
                let id = ConnectionId((connection % CONNECTIONS).into());
                self.engine.unsubscribe(&key.service, id);
                self.forget(&key);
            }
            Step::End { connection } => {
                self.engine.end(ConnectionId((connection % CONNECTIONS).into()));
                (0..SERVICES).for_each(|service| self.forget(&self.on_connection(connection, service)));
            }
            Step::Outcome { which } => {
                let outcomes = [SendOutcome::sent(0), SendOutcome::Busy, SendOutcome::Unreachable];
                self.outcome = outcomes[usize::from(which) % outcomes.len()];
            }
            Step::Pass { millis } => self.now += Duration::from_millis(millis.into()),
            Step::Arrive { nth, again } => self.arrive(nth.into(), again),
            Step::Lose { nth } if !self.in_transit.is_empty() => {
                self.in_transit.swap_remove(usize::from(nth) % self.in_transit.len());
            }
            Step::Lose { .. } => {}
            Step::Allow { allowed } => self.engine.set_allowed(allowed),
            Step::Flush => self.engine.flush(self.now),
        }
        self.send();
    }

    fn change(&mut self, number: u8) {
        let service = self.service(number);
        let revision = self.newest[&service].revision + 1;
        self.newest.insert(service.clone(), snapshot(&service, revision));
        self.engine.changed(&service, 1, self.now);
    }

    fn arrive(&mut self, nth: usize, again: bool) {
        if self.in_transit.is_empty() {
            return;
        }
        let arriving = self.in_transit.swap_remove(nth % self.in_transit.len());
        let (key, revision, token) = (arriving.key.clone(), arriving.revision, arriving.token);
        match (arriving.is_ack, key.target) {
            (true, Target::Udp(address) | Target::UdpById { named: address, .. }) => {
                self.engine.acked(token, address, self.now);
            }
            (true, Target::Connection { id, .. }) => {
                self.engine.acked_by(token, id, self.now);
            }
            (false, _) => {
                self.receives(&key, revision);
                self.in_transit.push(InTransit {
                    key,
                    revision,
                    token,
                    is_ack: true,
                });
            }
        }
        if again {
            self.in_transit.push(arriving);
        }
    }

    /// Executes all attempts that are due.
    fn send(&mut self) {
        loop {
            let due = self.engine.due(64, self.now);
            for (id, service) in &due.attempts {
                let newest = self.newest[service].clone();
                let next = self.tokens.len() as u64 + 1;
                let token = *self.tokens.entry((service.clone(), newest.revision)).or_insert(next);
                if let Some(attempt) = self.engine.begin(*id, &newest, |_, _| token, self.now) {
                    self.engine.record_outcome(&attempt, self.outcome, self.now);
                    self.sent(&attempt);
                }
            }
            for (address, token) in &due.probes {
                let acked = self.engine.acked(*token, *address, self.now);
                assert_eq!(acked, Some(*address), "the answer to a probe is not accepted");
            }
            if !due.more && due.probes.is_empty() {
                return;
            }
        }
    }

    fn sent(&mut self, attempt: &Attempt) {
        let (key, revision) = (attempt.delivery.key.clone(), attempt.delivery.snapshot.revision);
        let is_gone = matches!(
            (self.outcome, key.target),
            (SendOutcome::Unreachable, Target::Connection { .. })
        );
        if is_gone {
            self.forget(&key);
        }
        if !self.outcome.is_sent() {
            return;
        }
        let last = self.last_sent.insert((*key).clone(), revision);
        assert!(last <= Some(revision), "an older list followed a newer one to {key:?}");
        let is_ack = matches!(key.target, Target::Connection { .. });
        if is_ack {
            // A stream delivers at once.
            self.receives(&key, revision);
        }
        self.in_transit.push(InTransit {
            key,
            revision,
            token: attempt.delivery.token,
            is_ack,
        });
        if self.in_transit.len() > IN_TRANSIT_MAX {
            self.in_transit.remove(0);
        }
    }

    /// Lets the network work for longer than the longest pause of the engine. Subscribers with an address poll every 20 s.
    fn heal(&mut self) {
        self.in_transit.clear();
        self.outcome = SendOutcome::sent(0);
        self.engine.set_allowed(true);
        let pollers: Vec<_> = self
            .received
            .keys()
            .filter(|key| matches!(key.target, Target::Udp(_)))
            .cloned()
            .collect();
        for _ in 0..3 {
            pollers.iter().for_each(|key| self.ask(key.clone()));
            for _ in 0..80 {
                self.step(Step::Pass { millis: 250 });
                while !self.in_transit.is_empty() {
                    self.step(Step::Arrive { nth: 0, again: false });
                }
            }
        }
        // Now a change reaches every subscriber without a poll.
        (0..SERVICES).for_each(|service| self.change(service));
        for _ in 0..8 {
            self.step(Step::Pass { millis: 250 });
            while !self.in_transit.is_empty() {
                self.step(Step::Arrive { nth: 0, again: false });
            }
        }
    }

    fn check_everybody_has_the_newest(&self) {
        for (key, received) in &self.received {
            assert_eq!(*received, self.newest[&key.service].revision, "{key:?}");
        }
        assert_eq!(self.engine.in_flight(), 0);
    }

    fn leave(&mut self) {
        (0..CONNECTIONS).for_each(|connection| self.step(Step::End { connection }));
        self.step(Step::Pass { millis: u16::MAX });
        self.step(Step::Pass { millis: u16::MAX });
        assert_eq!(self.engine.len(), 0, "a subscription is left");
    }
}
