//! Java clients 1.x behind a network that delays and duplicates datagrams. The clients apply every datagram, even an old one.
//! They ignore the answer to a poll if a push has arrived since the poll before.

use super::*;
use crate::address::REPAIRS_MAX;
use proptest::prelude::*;

#[derive(Clone, Copy, Debug)]
enum Step {
    Change,
    /// A change of another service of the same client.
    ChangeOther,
    Poll,
    Pass(u64),
    /// Datagram or ack number `nth` arrives. With `again` a copy remains in transit.
    Arrive {
        nth: usize,
        again: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => Just(Step::Change),
        2 => Just(Step::ChangeOther),
        1 => Just(Step::Poll),
        6 => (1_u64..1_500).prop_map(Step::Pass),
        10 => (any::<usize>(), any::<bool>()).prop_map(|(nth, again)| Step::Arrive { nth, again }),
    ]
}

/// Limit for `Net::made`. After [`REPAIRS_MAX`] late copies, muster does not send the newest list again.
const ARRIVALS_MAX: u8 = 1 + REPAIRS_MAX;

#[derive(Clone, Copy, Debug)]
enum InTransit {
    Datagram { service: usize, revision: u64, token: u64 },
    Ack { token: u64 },
}

struct Net {
    world: World,
    services: [ServiceKey; 2],
    in_transit: Vec<InTransit>,
    /// For each token, the number of datagrams, of their copies and of the copies of their acks.
    made: HashMap<u64, u8>,
    /// Revision of each service's list that the client has.
    holds: [u64; 2],
    pushed_since_poll: [bool; 2],
}

impl Net {
    fn new() -> Self {
        let mut net = Self {
            world: World::with_slow_answers(),
            services: [service("a"), service("b")],
            in_transit: Vec::new(),
            made: HashMap::new(),
            holds: [0; 2],
            pushed_since_poll: [false; 2],
        };
        net.step(Step::Poll);
        net
    }

    fn send(&mut self) {
        for attempt in self.world.sent() {
            let of = &attempt.delivery.key.service;
            let datagram = InTransit::Datagram {
                service: usize::from(*of == self.services[1]),
                revision: attempt.delivery.snapshot.revision,
                token: attempt.delivery.token,
            };
            self.in_transit.push(datagram);
            *self.made.entry(attempt.delivery.token).or_default() += 1;
        }
    }

    fn arrive(&mut self, arriving: InTransit) {
        match arriving {
            InTransit::Datagram {
                service,
                revision,
                token,
            } => {
                self.holds[service] = revision;
                self.pushed_since_poll[service] = true;
                self.in_transit.push(InTransit::Ack { token });
            }
            InTransit::Ack { token } => {
                self.world.engine.acked(token, target(1), self.world.now);
                self.world.check();
            }
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Change => self.world.change(&self.services[0].clone()),
            Step::ChangeOther => self.world.change(&self.services[1].clone()),
            Step::Poll => {
                for at in 0..2 {
                    let service = self.services[at].clone();
                    self.world.poll(&subscription(&service, 1));
                    if !std::mem::take(&mut self.pushed_since_poll[at]) {
                        self.holds[at] = self.world.list(&service).revision;
                    }
                }
            }
            Step::Pass(millis) => self.world.pass(millis),
            Step::Arrive { nth, again } if !self.in_transit.is_empty() => {
                let nth = nth % self.in_transit.len();
                let arriving = self.in_transit[nth];
                let (InTransit::Datagram { token, .. } | InTransit::Ack { token }) = arriving;
                let made = self.made.entry(token).or_default();
                if again && *made < ARRIVALS_MAX {
                    *made += 1;
                } else {
                    self.in_transit.remove(nth);
                }
                self.arrive(arriving);
            }
            Step::Arrive { .. } => {}
        }
        self.send();
    }

    fn newest(&mut self) -> [u64; 2] {
        let [a, b] = self.services.clone();
        [self.world.list(&a).revision, self.world.list(&b).revision]
    }
}

#[test]
fn after_a_late_old_datagram_the_newest_list_is_sent_again() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let older = world.sent().remove(0);
    assert!(world.ack(&older));
    world.pass(100);
    world.change(&a);
    let newer = world.sent().remove(0);
    assert!(world.ack(&newer));
    assert!(world.sent().is_empty());
    // A copy of the older datagram arrives late. The client uses the older list now, and acknowledges it.
    assert!(world.ack(&older));
    let again = world.sent();
    assert_eq!(revisions(&again), revisions(std::slice::from_ref(&newer)));
    assert!(world.ack(&again[0]));
    // Copies of the newest list cause nothing. Repeated acks of the older one cause three more datagrams.
    let mut drawn = 0;
    for _ in 0..10 {
        world.ack(&newer);
        assert!(world.sent().is_empty());
        world.ack(&older);
        let again = world.sent();
        assert!(again.iter().all(|attempt| world.ack(attempt)));
        drawn += again.len();
    }
    assert_eq!(drawn, 3);
}

#[test]
fn duplicated_datagrams_cause_no_further_datagrams() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    for _ in 0..100 {
        world.change(&a);
        let sent = world.sent();
        assert_eq!(sent.len(), 1);
        world.ack(&sent[0]);
        world.ack(&sent[0]);
        assert!(world.sent().is_empty());
        world.pass(1_000);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    /// Three seconds after the last write, without another poll.
    #[test]
    fn a_client_that_applies_every_datagram_has_the_last_write_after_three_seconds(
        steps in proptest::collection::vec(step(), 1..60)
    ) {
        let mut net = Net::new();
        for step in steps {
            net.step(step);
        }
        net.step(Step::Change);
        net.step(Step::ChangeOther);
        // From now on, nothing is lost. Delayed datagrams arrive in the worst order: the latest first.
        for _ in 0..12 {
            while let Some(arriving) = net.in_transit.pop() {
                net.arrive(arriving);
            }
            net.step(Step::Pass(250));
        }
        prop_assert_eq!(net.holds, net.newest());
    }
}
