//! Every subscriber gets the newest list in the end, whatever faults the network and the clients have.

use super::*;
use proptest::prelude::*;

const CONNECTIONS: u64 = 2;

#[derive(Clone, Debug)]
enum Step {
    Change(usize),
    Poll(usize),
    Subscribe {
        connection: u64,
        service: usize,
        clusters: &'static str,
    },
    Unsubscribe {
        connection: u64,
        service: usize,
    },
    End(u64),
    /// From now on the queues of connections have room, or are full.
    Room(bool),
    Pass(u64),
    /// Datagram or ack number `nth` arrives. With `again` a copy remains in transit.
    Arrive {
        nth: usize,
        again: bool,
    },
    Lose(usize),
}

fn step() -> impl Strategy<Value = Step> {
    let connection = 0..CONNECTIONS;
    let clusters = prop_oneof![Just(""), Just("east")];
    prop_oneof![
        6 => (0_usize..2).prop_map(Step::Change),
        4 => (0_usize..4).prop_map(Step::Poll),
        4 => (connection.clone(), 0_usize..2, clusters)
            .prop_map(|(connection, service, clusters)| Step::Subscribe { connection, service, clusters }),
        1 => (connection.clone(), 0_usize..2)
            .prop_map(|(connection, service)| Step::Unsubscribe { connection, service }),
        1 => connection.prop_map(Step::End),
        2 => any::<bool>().prop_map(Step::Room),
        6 => (1_u64..2_000).prop_map(Step::Pass),
        8 => (any::<usize>(), any::<bool>()).prop_map(|(nth, again)| Step::Arrive { nth, again }),
        4 => any::<usize>().prop_map(Step::Lose),
    ]
}

#[derive(Clone, Debug)]
enum InTransit {
    Datagram(Arc<SubscriptionKey>, u64, u64),
    Ack(Target, u64),
}

/// Returns the key under which a client stores a list. On a connection, the clusters are not part of it.
fn place(key: &SubscriptionKey) -> SubscriptionKey {
    let clusters = match key.target {
        Target::Udp(_) | Target::UdpById { .. } => key.clusters.clone(),
        Target::Connection { .. } => "".into(),
    };
    SubscriptionKey {
        clusters,
        ..key.clone()
    }
}

/// Simulated clients. Some are behind a network that loses, duplicates and reorders datagrams. The others have reliable
/// streams, but may not acknowledge.
struct Net {
    world: World,
    services: Vec<ServiceKey>,
    keys: Vec<SubscriptionKey>,
    /// Current subscriptions of the connections.
    connected: HashMap<(u64, usize), SubscriptionKey>,
    room: bool,
    in_transit: Vec<InTransit>,
    last_sent: HashMap<SubscriptionKey, u64>,
    /// The newest revision that each subscriber has received.
    received: HashMap<SubscriptionKey, u64>,
    acked: HashMap<SubscriptionKey, u64>,
}

impl Net {
    fn new() -> Self {
        let services = vec![service("a"), service("b")];
        let keys = (0..4)
            .map(|n| subscription(&services[n % 2], 1 + n as u16 / 2))
            .collect();
        Self {
            world: World::new(),
            services,
            keys,
            connected: HashMap::new(),
            room: true,
            in_transit: Vec::new(),
            last_sent: HashMap::new(),
            received: HashMap::new(),
            acked: HashMap::new(),
        }
    }

    fn send(&mut self) {
        let room = self.room;
        let outcome = |attempt: &Attempt| match attempt.delivery.key.target {
            Target::Connection { .. } if !room => SendOutcome::Busy,
            _ => SendOutcome::sent(0),
        };
        for attempt in self.world.sent_with(outcome) {
            if outcome(&attempt) == SendOutcome::Busy {
                continue;
            }
            let (key, revision, token) = (
                &attempt.delivery.key,
                attempt.delivery.snapshot.revision,
                attempt.delivery.token,
            );
            let place = place(key);
            let last = self.last_sent.insert(place.clone(), revision);
            assert!(
                last.is_none_or(|last| last <= revision),
                "an older list followed a newer"
            );
            assert!(
                self.acked.get(&place).is_none_or(|acked| *acked < revision),
                "an acked list was sent, and no ack of an older one had come since"
            );
            if matches!(key.target, Target::Connection { .. }) {
                self.received.insert(SubscriptionKey::clone(key), revision);
                self.in_transit.push(InTransit::Ack(key.target, token));
            } else {
                self.in_transit.push(InTransit::Datagram(key.clone(), revision, token));
            }
        }
    }

    fn arrive(&mut self, arriving: InTransit) {
        match arriving {
            InTransit::Datagram(key, revision, token) => {
                let received = self.received.entry(SubscriptionKey::clone(&key)).or_default();
                *received = (*received).max(revision);
                self.in_transit.push(InTransit::Ack(key.target, token));
            }
            InTransit::Ack(from, token) => {
                let carried = self.world.carried.get(&token).cloned();
                let now = self.world.now;
                let matched = match from {
                    Target::Udp(address) | Target::UdpById { named: address, .. } => {
                        self.world.engine.acked(token, address, now).is_some()
                    }
                    Target::Connection { id, .. } => self.world.engine.acked_by(token, id, now),
                };
                if let (true, Some((service, revision))) = (matched, carried) {
                    let key = SubscriptionKey {
                        service,
                        clusters: "".into(),
                        target: from,
                    };
                    let acked = self.acked.entry(key.clone()).or_default();
                    if revision < *acked {
                        // The Java client 1.x has replaced the newer list by the older one, so the newest is sent again.
                        self.acked.remove(&key);
                    } else {
                        *acked = revision;
                    }
                }
                self.world.check();
            }
        }
    }

    fn subscribe(&mut self, number: u64, nth: usize, clusters: &str) {
        let key = connected(&self.services[nth], number, clusters);
        self.world.poll(&key);
        let before = self.connected.insert((number, nth), key.clone());
        if before.is_none_or(|before| before != key) {
            // An ack for other clusters does not count.
            self.acked.remove(&place(&key));
            self.received.remove(&key);
        }
    }

    fn unsubscribe(&mut self, number: u64, nth: usize) {
        if let Some(key) = self.connected.remove(&(number, nth)) {
            for past in [&mut self.last_sent, &mut self.acked] {
                past.remove(&place(&key));
            }
            self.received.remove(&key);
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Change(n) => {
                let service = self.services[n].clone();
                self.world.change(&service);
            }
            Step::Poll(n) => {
                let key = self.keys[n].clone();
                self.world.poll(&key);
                let told = self.world.list(&key.service).revision;
                let received = self.received.entry(key).or_default();
                *received = (*received).max(told);
            }
            Step::Subscribe {
                connection,
                service,
                clusters,
            } => self.subscribe(connection, service, clusters),
            Step::Unsubscribe {
                connection: number,
                service,
            } => {
                let had = self.connected.contains_key(&(number, service));
                let ended = self
                    .world
                    .engine
                    .unsubscribe(&self.services[service], connection(number));
                assert_eq!(ended, had);
                self.unsubscribe(number, service);
            }
            Step::End(number) => {
                self.world.engine.end(connection(number));
                for service in 0..self.services.len() {
                    self.unsubscribe(number, service);
                }
            }
            Step::Room(room) => self.room = room,
            Step::Pass(millis) => self.world.pass(millis),
            Step::Arrive { nth, again } if !self.in_transit.is_empty() => {
                let nth = nth % self.in_transit.len();
                let arriving = self.in_transit[nth].clone();
                if !again {
                    self.in_transit.remove(nth);
                }
                self.arrive(arriving);
            }
            Step::Lose(nth) if !self.in_transit.is_empty() => {
                self.in_transit.remove(nth % self.in_transit.len());
            }
            Step::Arrive { .. } | Step::Lose(_) => {}
        }
        self.send();
    }

    fn everything_arrives(&mut self) {
        while let Some(arriving) = self.in_transit.pop() {
            self.arrive(arriving);
            self.send();
        }
    }

    fn check_everybody_has_the_newest(&mut self) {
        for key in self.keys.iter().chain(self.connected.values()) {
            assert_eq!(
                self.received.get(key),
                Some(&self.world.list(&key.service).revision),
                "{key:?}"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, ..ProptestConfig::default() })]

    #[test]
    fn every_subscriber_gets_the_newest_list_after_loss_duplication_and_reordering(
        steps in proptest::collection::vec(step(), 1..160)
    ) {
        let mut net = Net::new();
        for n in 0..4 {
            net.step(Step::Poll(n));
        }
        for step in steps {
            net.step(step);
        }
        // From now on, the network loses nothing and the queues are empty. UDP subscribers poll every 20 s. The longest pause of
        // the engine is 30 s.
        net.in_transit.clear();
        net.step(Step::Room(true));
        for _ in 0..3 {
            for n in 0..4 {
                net.step(Step::Poll(n));
            }
            for _ in 0..80 {
                net.everything_arrives();
                net.step(Step::Pass(250));
            }
        }
        net.check_everybody_has_the_newest();
        prop_assert_eq!(net.world.engine.in_flight(), 0);
        // Now a push of each change reaches every subscriber, without a poll.
        net.step(Step::Change(0));
        net.step(Step::Change(1));
        net.everything_arrives();
        net.step(Step::Pass(1_000));
        net.check_everybody_has_the_newest();
        // After all subscriptions have ended, nothing is left.
        for number in 0..CONNECTIONS {
            net.step(Step::End(number));
        }
        net.step(Step::Pass(91_000));
        net.world.check_empty();
    }
}
