//! Subscribers that opt in, and networks that lose large datagrams.

use super::*;
use crate::{Obstacle, SubscriberId};
use proptest::prelude::*;

const ID: SubscriberId = SubscriberId(7);
const NOTICE: SendOutcome = SendOutcome::Announced {
    bytes: 200,
    list_bytes: 2_500_000,
};

fn by_id(id: SubscriberId) -> SubscriptionKey {
    SubscriptionKey {
        target: Target::UdpById { id, named: target(1) },
        ..subscription(&service("a"), 1)
    }
}

fn routes(sent: &[Attempt]) -> Vec<SocketAddr> {
    sent.iter().filter_map(|attempt| attempt.delivery.route).collect()
}

impl World {
    /// Sends a hello from a port, and answers the probe that follows.
    fn open_nat(&mut self, id: SubscriberId, port: u16) {
        assert!(self.engine.hello(id, target(port), self.now));
        self.sent();
        let (to, token) = self.probes.pop().unwrap();
        assert_eq!(to, target(port));
        self.engine.acked(token, to, self.now);
    }

    fn behind_nat() -> Self {
        let mut world = Self::new();
        world.answers_probes = false;
        world.poll(&by_id(ID));
        world.sent();
        world.open_nat(ID, 2);
        world
    }
}

#[test]
fn subscribers_that_name_the_same_address_get_their_lists_at_the_source_of_their_hellos() {
    let mut world = World::behind_nat();
    world.poll(&by_id(SubscriberId(8)));
    world.open_nat(SubscriberId(8), 3);
    world.change(&service("a"));
    let mut routes = routes(&world.sent());
    routes.sort();
    assert_eq!(routes, [target(2), target(3)]);
}

#[test]
fn a_hello_that_only_keeps_the_nat_open_or_has_an_unknown_id_gets_no_answer() {
    let mut world = World::behind_nat();
    world.probes.clear();
    world.pass(5_000);
    assert!(world.engine.hello(ID, target(2), world.now));
    assert!(!world.engine.hello(SubscriberId(8), target(3), world.now));
    assert!(world.sent().is_empty() && world.probes.is_empty());
}

#[test]
fn a_list_that_was_lost_with_the_old_mapping_follows_the_new_hello_at_once() {
    let mut world = World::behind_nat();
    world.change(&service("a"));
    assert_eq!(routes(&world.sent()), [target(2)]);
    world.open_nat(ID, 3);
    assert_eq!(routes(&world.sent()), [target(3)]);
}

#[test]
fn a_hello_brings_back_no_pushes_after_a_revoked_permission() {
    let mut world = World::behind_nat();
    world.restrict(&|_, _| Right::Missing);
    world.change(&service("a"));
    world.open_nat(ID, 3);
    assert!(world.sent().is_empty());
}

#[test]
fn a_notice_pauses_its_subscription_as_long_as_its_list_would() {
    let mut world = World::behind_nat();
    world.change(&service("a"));
    let sent = world.sent_as(NOTICE);
    world.ack(&sent[0]);
    world.pass(1_900);
    world.change(&service("a"));
    assert!(world.sent_as(NOTICE).is_empty());
    world.pass(100);
    assert_eq!(world.sent_as(NOTICE).len(), 1);
}

/// Returns the answer to a poll after three datagrams of this size were lost.
fn after_lost_datagrams(bytes: usize, probes_arrive: bool) -> SubscribeOutcome {
    let (mut world, key) = (World::new(), subscription(&service("a"), 1));
    world.poll(&key);
    world.sent();
    world.answers_probes = probes_arrive;
    world.change(&key.service);
    for wait_ms in [0, 1_000, 3_000, 10_000] {
        world.pass(wait_ms);
        world.sent_as(SendOutcome::sent(bytes));
    }
    world.poll(&key)
}

#[test]
fn lost_fragments_are_told_from_a_blocked_port() {
    let reason = SubscribeOutcome::PollOnly;
    assert_eq!(after_lost_datagrams(3_000, true), reason(Obstacle::Fragments));
    assert_eq!(after_lost_datagrams(3_000, false), reason(Obstacle::Unanswered));
    assert_eq!(after_lost_datagrams(1_000, true), reason(Obstacle::Unanswered));
}

#[test]
fn one_lost_datagram_is_not_blamed_on_fragments() {
    let (mut world, key) = (World::new(), subscription(&service("a"), 1));
    world.poll(&key);
    world.change(&key.service);
    world.sent_as(SendOutcome::sent(3_000));
    world.pass(1_000);
    world.sent_as(SendOutcome::sent(3_000));
    assert_eq!(world.poll(&key), SubscribeOutcome::Pushed);
}

proptest! {
    /// The subscriber receives at the ports 2 and 3, and may repeat any token that it has seen. The port 4 is a third party.
    #[test]
    fn a_forged_hello_gets_its_victim_one_probe_at_most_and_never_a_list(steps in prop::collection::vec(0..8_u16, 0..120)) {
        let mut world = World::behind_nat();
        let (mut forged, mut probes, mut tokens) = (0, 0, Vec::new());
        for step in steps {
            match step {
                2..=4 => {
                    forged += usize::from(step == 4);
                    world.engine.hello(ID, target(step), world.now);
                }
                0 => world.change(&service("a")),
                1 => world.pass(700),
                5 => _ = world.poll(&by_id(ID)),
                _ => {
                    for token in tokens.iter().rev().take(3) {
                        world.engine.acked(*token, target(4), world.now);
                    }
                }
            }
            let sent = world.sent_as(SendOutcome::sent(3_000));
            prop_assert!(!routes(&sent).contains(&target(4)));
            tokens.extend(sent.iter().map(|attempt| attempt.delivery.token));
            for (to, token) in std::mem::take(&mut world.probes) {
                if to == target(4) {
                    probes += 1;
                } else {
                    tokens.push(token);
                }
            }
            prop_assert!(probes <= forged);
        }
    }
}
