//! Rules for UDP subscribers, and rules for all subscribers.

use super::*;
use crate::Obstacle;
use std::collections::BTreeMap;

#[test]
fn a_change_of_a_quiet_service_is_sent_at_once() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    assert_eq!(revisions(&world.sent()), Vec::<u64>::new());
    world.change(&a);
    assert_eq!(revisions(&world.sent()), [2]);
}

#[test]
fn nothing_is_sent_before_pushing_is_allowed_and_then_only_the_newest() {
    let (mut world, a) = (World::closed(), service("a"));
    assert_eq!(
        world.poll(&subscription(&a, 1)),
        SubscribeOutcome::PollOnly(Obstacle::Disabled)
    );
    world.change(&a);
    assert_eq!(revisions(&world.sent()), Vec::<u64>::new());
    world.pass(5_000);
    world.change(&a);
    assert_eq!(revisions(&world.sent()), Vec::<u64>::new());
    world.engine.set_allowed(true);
    assert_eq!(revisions(&world.sent()), [3]);
}

#[test]
fn while_pushing_is_forbidden_subscriptions_are_kept_and_changes_are_sent_later() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let first = world.sent();
    world.ack(&first[0]);
    world.engine.set_allowed(false);
    world.pass(1_000);
    world.change(&a);
    assert_eq!(world.sent().len(), 0);
    world.engine.set_allowed(true);
    assert_eq!(revisions(&world.sent()), [3]);
}

#[test]
fn one_delivery_is_in_flight_and_a_change_in_the_meantime_is_sent_after_the_ack() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let first = world.sent();
    for _ in 0..5 {
        world.pass(100);
        world.change(&a);
        assert_eq!(world.sent().len(), 0);
    }
    assert!(world.ack(&first[0]));
    assert_eq!(revisions(&world.sent()), [7]);
}

#[test]
fn an_acked_list_is_never_sent_again() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let sent = world.sent();
    assert!(world.ack(&sent[0]));
    assert!(!world.ack(&sent[0]), "a second ack answers nothing");
    for _ in 0..40 {
        // An equal list gets no new revision.
        world.engine.changed(&a, 1, world.now);
        world.pass(500);
        assert_eq!(world.sent().len(), 0);
    }
}

#[test]
fn a_list_that_a_poll_returned_is_not_pushed() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.sent();
    world.change(&a);
    world.poll(&key);
    assert_eq!(world.sent().len(), 0);
}

#[test]
fn the_answer_to_a_poll_after_a_push_does_not_count_because_java_ignores_it() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.change(&a);
    let first = world.sent();
    world.ack(&first[0]);
    world.pass(1_000);
    world.change(&a);
    world.poll(&key);
    assert_eq!(revisions(&world.sent()), [3]);
}

#[test]
fn a_change_between_the_answer_to_a_poll_and_the_subscription_is_not_missed() {
    let (mut world, a) = (World::new(), service("a"));
    let seen = SnapshotId::of(&world.list(&a));
    world.change(&a);
    world
        .engine
        .add(subscription(&a, 1), info(), permit(), seen, world.now)
        .unwrap();
    assert_eq!(revisions(&world.sent()), [2]);
}

#[test]
fn an_unacknowledged_datagram_is_repeated_after_1_3_and_10_seconds_with_the_newest_list() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.poll(&key);
    world.sent();
    // An earlier ack has verified the address.
    world.change(&a);
    let first = world.sent();
    world.ack(&first[0]);
    world.pass(60_000);
    world.poll(&key);
    world.change(&a);
    let mut attempts = Vec::new();
    for second in 0..60 {
        attempts.extend(revisions(&world.sent()).into_iter().map(|revision| (second, revision)));
        if second == 2 {
            world.change(&a);
        }
        world.pass(1_000);
    }
    assert_eq!(attempts, [(0, 3), (1, 3), (4, 4), (14, 4)]);
    assert_eq!(world.engine.tally().failed, 1);
}

#[test]
fn a_late_ack_of_an_older_list_does_not_end_the_delivery_of_the_newer() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let older = world.sent();
    world.pass(500);
    world.change(&a);
    world.sent();
    world.pass(500);
    assert_eq!(revisions(&world.sent()), [3]);
    assert!(world.ack(&older[0]));
    assert_eq!(world.engine.in_flight(), 1);
    world.poll(&subscription(&a, 1));
    world.pass(3_000);
    assert_eq!(revisions(&world.sent()), [3]);
}

/// A subscriber that acknowledged once and then left a whole delivery unacknowledged.
fn silent_after_one_ack() -> (World, ServiceKey, SubscriptionKey) {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.change(&a);
    let first = world.sent();
    world.ack(&first[0]);
    world.pass(1_000);
    world.change(&a);
    for _ in 0..30 {
        world.sent();
        world.pass(1_000);
    }
    (world, a, key)
}

#[test]
fn three_unanswered_datagrams_make_a_subscription_poll_only() {
    let (mut world, a, key) = silent_after_one_ack();
    world.change(&a);
    assert_eq!(world.sent().len(), 0);
    assert_eq!(world.poll(&key), SubscribeOutcome::PollOnly(Obstacle::Unanswered));
    assert_eq!(world.engine.listed(&|_| true)[0].failures_in_a_row, 4);
}

#[test]
fn each_poll_of_a_poll_only_subscription_allows_one_attempt_and_an_ack_restores_it() {
    let (mut world, a, key) = silent_after_one_ack();
    world.poll(&key);
    world.change(&a);
    let probe = world.sent();
    assert_eq!(probe.len(), 1);
    for _ in 0..30 {
        world.pass(1_000);
        world.change(&a);
        assert_eq!(world.sent().len(), 0, "one attempt only");
    }
    assert_eq!(world.poll(&key), SubscribeOutcome::PollOnly(Obstacle::Unanswered));
    world.change(&a);
    let probe = world.sent();
    assert_eq!(probe.len(), 1);
    assert!(world.ack(&probe[0]));
    assert_eq!(world.poll(&key), SubscribeOutcome::Pushed);
    world.pass(1_000);
    world.change(&a);
    assert_eq!(world.sent().len(), 1);
}

#[test]
fn a_late_ack_restores_every_subscription_of_its_address() {
    let mut world = World::new();
    let services: Vec<_> = (0..5).map(|n| service(&format!("s{n}"))).collect();
    for service in &services {
        world.poll(&subscription(service, 1));
    }
    services.iter().for_each(|service| world.change(service));
    let sent = world.sent();
    assert_eq!(sent.len(), 5);
    // The client does not respond for a while, so all five lists stay unacknowledged.
    world.pass(1_100);
    world.sent();
    assert_eq!(
        world.poll(&subscription(&services[0], 1)),
        SubscribeOutcome::PollOnly(Obstacle::Unanswered)
    );
    services.iter().for_each(|service| world.change(service));
    world.sent();
    for attempt in &sent {
        world.ack(attempt);
    }
    let mut caught_up: Vec<_> = world
        .sent()
        .iter()
        .map(|attempt| attempt.delivery.key.service.clone())
        .collect();
    caught_up.sort();
    caught_up.dedup();
    assert_eq!(caught_up.len(), 5);
    assert_eq!(world.poll(&subscription(&services[0], 1)), SubscribeOutcome::Pushed);
}

/// A subscriber whose address answers no probe.
fn unverified() -> (World, ServiceKey, SubscriptionKey) {
    let (mut world, a) = (World::new(), service("a"));
    world.answers_probes = false;
    let key = subscription(&a, 1);
    assert_eq!(world.poll(&key), SubscribeOutcome::Pushed);
    (world, a, key)
}

#[test]
fn an_address_that_never_acked_gets_two_probes_per_poll_and_no_list() {
    let (mut world, a, key) = unverified();
    for second in 1..=600 {
        world.change(&a);
        assert_eq!(world.sent().len(), 0);
        world.pass(1_000);
        if second % 10 == 0 {
            world.poll(&key);
        }
    }
    assert_eq!(world.probes.len(), 2 * 60);
}

#[test]
fn many_polls_that_name_an_address_cause_one_probe_a_second() {
    let (mut world, _, key) = unverified();
    for n in 0..1_000 {
        world.poll(&key);
        world.poll(&subscription(&service(&format!("s{n}")), 1));
        world.pass(10);
        assert_eq!(world.sent().len(), 0);
    }
    assert_eq!(world.probes.len(), 10);
}

#[test]
fn the_answer_to_a_probe_starts_pushes_to_every_subscription_of_the_address() {
    let (mut world, a, key) = unverified();
    let b = service("b");
    world.poll(&subscription(&b, 1));
    world.change(&a);
    world.change(&b);
    assert_eq!(world.sent().len(), 0);
    world.pass(1_000);
    world.sent();
    assert_eq!(
        world.poll(&key),
        SubscribeOutcome::PollOnly(Obstacle::Unanswered),
        "two probes have no answer"
    );
    let (first, second) = (world.probes[0], world.probes[1]);
    assert_eq!(first, second, "a repeated probe has the same token");
    world.change(&a);
    // NAT may change the source address of the answer. The token proves that the client has received the probe.
    let (address, token) = first;
    assert_eq!(world.engine.acked(token + 8, address, world.now), None);
    assert_eq!(world.engine.acked(token, target(60_000), world.now), Some(address));
    assert_eq!(world.sent().len(), 2);
    assert_eq!(world.poll(&key), SubscribeOutcome::Pushed);
    assert_eq!(world.engine.acked(token, address, world.now), None, "it is used once");
}

#[test]
fn a_list_that_is_too_large_for_a_datagram_must_be_polled_until_it_shrinks() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.set_list(&a, 500);
    assert_eq!(world.sent_as(SendOutcome::TooLarge).len(), 1);
    assert!(world.engine.listed(&|_| true)[0].is_too_large);
    assert_eq!(world.poll(&key), SubscribeOutcome::PollOnly(Obstacle::TooLarge));
    world.pass(1_000);
    world.set_list(&a, 501);
    assert_eq!(world.sent().len(), 0);
    world.pass(1_000);
    world.set_list(&a, 400);
    assert_eq!(revisions(&world.sent()), [4]);
    assert!(!world.engine.listed(&|_| true)[0].is_too_large);
    assert_eq!(world.poll(&key), SubscribeOutcome::Pushed);
}

#[test]
fn an_address_that_cannot_be_sent_to_is_poll_only_at_once() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.change(&a);
    assert_eq!(world.sent_as(SendOutcome::Unreachable).len(), 1);
    world.pass(1_000);
    world.change(&a);
    assert_eq!(world.sent().len(), 0);
    assert_eq!(world.poll(&key), SubscribeOutcome::PollOnly(Obstacle::Unanswered));
}

#[test]
fn a_datagram_that_found_a_full_socket_buffer_is_repeated_soon_and_is_no_failure() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.change(&a);
    assert_eq!(world.sent_as(SendOutcome::Busy).len(), 1);
    for _ in 0..5 {
        world.pass(20);
        assert_eq!(world.sent_as(SendOutcome::Busy).len(), 1);
    }
    world.pass(20);
    let sent = world.sent();
    assert_eq!(sent.len(), 1);
    assert_eq!(world.engine.listed(&|_| true)[0].failures_in_a_row, 0);
    assert!(world.ack(&sent[0]));
}

#[test]
fn a_subscription_lives_90_seconds_after_its_last_poll_or_ack_and_leaves_nothing_behind() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.pass(80_000);
    world.change(&a);
    let sent = world.sent();
    world.ack(&sent[0]);
    world.pass(80_000);
    world.sent();
    assert_eq!(world.engine.len(), 1, "the ack renews the subscription");
    world.poll(&key);
    world.pass(89_999);
    world.change(&a);
    assert_eq!(world.sent().len(), 1);
    world.pass(2);
    world.engine.due(64, world.now);
    assert_eq!(world.engine.take_unsubscribed(), [a]);
    world.check_empty();
}

#[test]
fn nothing_piles_up_while_pushing_is_forbidden_and_subscribers_come_and_go() {
    let (mut world, a) = (World::new(), service("a"));
    world.engine.set_allowed(false);
    for port in 1..1_000 {
        world.poll(&subscription(&a, port));
        world.change(&a);
        world.pass(10_000);
        world.engine.due(64, world.now);
    }
    assert!(world.engine.len() <= 10);
    assert_eq!(world.engine.ready.len(), 0);
}

#[test]
fn an_address_may_subscribe_to_ten_thousand_services_and_no_more() {
    let mut world = World::new();
    let seen = SnapshotId::of(&snapshot(&service("a"), 1, 0));
    for n in 0..SERVICES_PER_RECIPIENT_MAX {
        let key = subscription(&service(&format!("s{n}")), 1);
        assert!(world.engine.add(key, info(), permit(), seen, world.now).is_some());
    }
    let further = subscription(&service("further"), 1);
    assert_eq!(
        world.engine.add(further.clone(), info(), permit(), seen, world.now),
        None
    );
    let elsewhere = SubscriptionKey {
        target: Target::Udp(target(2)),
        ..further
    };
    assert!(world.engine.add(elsewhere, info(), permit(), seen, world.now).is_some());
}

#[test]
fn acks_of_two_cluster_sets_of_one_client_are_told_apart() {
    let (mut world, a) = (World::new(), service("a"));
    let narrow = SubscriptionKey {
        clusters: "east".into(),
        ..subscription(&a, 1)
    };
    world.poll(&subscription(&a, 1));
    world.poll(&narrow);
    world.change(&a);
    let sent = world.sent();
    assert_eq!(sent.len(), 2);
    assert_ne!(sent[0].delivery.token, sent[1].delivery.token);
    assert!(world.ack(&sent[0]));
    assert_eq!(world.engine.in_flight(), 1);
    assert!(world.ack(&sent[1]));
    assert_eq!(world.engine.in_flight(), 0);
}

#[test]
fn each_datagram_has_a_token_of_its_own_and_its_ack_counts_from_any_address() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.poll(&subscription(&a, 2));
    world.change(&a);
    let sent = world.sent();
    assert_ne!(sent[0].delivery.token, sent[1].delivery.token);
    for (attempt, in_flight) in sent.iter().zip([1, 0]) {
        let sent_to = attempt.delivery.key.target.address();
        let acked = world.engine.acked(attempt.delivery.token, target(60_000), world.now);
        assert_eq!((acked, world.engine.in_flight()), (Some(sent_to), in_flight));
    }
}

#[test]
fn a_change_affects_only_subscribers_of_its_service() {
    let (mut world, a, b) = (World::new(), service("a"), service("b"));
    for port in 1..500 {
        world.poll(&subscription(if port % 100 == 0 { &a } else { &b }, port));
    }
    world.sent();
    world.engine.changed(&a, 1, world.now);
    assert_eq!(world.engine.due(10_000, world.now).attempts.len(), 4);
}

#[test]
fn a_recreated_service_is_pushed_although_its_revisions_start_again() {
    let (mut world, a) = (World::new(), service("a"));
    world.newest.insert(a.clone(), snapshot(&a, 500, 1));
    world.poll(&subscription(&a, 1));
    world.sent();
    let again = ServiceSnapshot {
        stamp_ms: 1_000,
        ..Arc::into_inner(snapshot(&a, 1, 1)).unwrap()
    };
    world.newest.insert(a.clone(), Arc::new(again));
    world.engine.changed(&a, 1, world.now);
    assert_eq!(revisions(&world.sent()), [1]);
}

/// Half of the subscribers do not respond, with 100 changes per second.
#[test]
fn unresponsive_subscribers_neither_delay_the_others_nor_use_growing_memory() {
    const SUBSCRIBERS: u16 = 400;
    let (mut world, a) = (World::new(), service("a"));
    let responds = |port: u16| port.is_multiple_of(2);
    let mut has: BTreeMap<u16, u64> = BTreeMap::new();
    let mut acks: VecDeque<(Instant, u16, Attempt)> = VecDeque::new();
    let (mut longest_behind, mut to_unresponsive) = (0, 0);
    // 12 s in steps of 2 ms.
    for step in 0..6_000_u64 {
        if step.is_multiple_of(5_000) {
            (0..SUBSCRIBERS).for_each(|port| {
                world.poll(&subscription(&a, port + 1));
            });
        }
        if step.is_multiple_of(5) {
            world.change(&a);
        }
        for attempt in world.sent() {
            let port = attempt.delivery.key.target.address().port() - 1;
            if responds(port) {
                has.insert(port, attempt.delivery.snapshot.revision);
                acks.push_back((world.now + Duration::from_millis(2), port, attempt));
            } else {
                to_unresponsive += 1;
            }
        }
        while acks.front().is_some_and(|(at, _, _)| *at <= world.now) {
            let (_, _, attempt) = acks.pop_front().unwrap();
            assert!(world.ack(&attempt));
        }
        if step > 10 {
            let newest = world.list(&a).revision;
            let oldest = *has.values().min().unwrap();
            longest_behind = longest_behind.max(newest - oldest);
        }
        world.pass(2);
    }
    // 100 changes per second: one every 10 ms.
    assert!(longest_behind <= 5, "{longest_behind} changes behind");
    assert!(
        to_unresponsive <= 2 * 2 * u64::from(SUBSCRIBERS),
        "{to_unresponsive} datagrams to unresponsive subscribers"
    );
    assert_eq!(world.engine.len(), usize::from(SUBSCRIBERS));
    assert!(world.engine.tokens.len() <= 4 * usize::from(SUBSCRIBERS));
}

#[test]
fn a_list_older_than_one_that_was_shown_is_not_sent() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let older = world.list(&a);
    world.change(&a);
    assert_eq!(revisions(&world.sent()), [3]);
    // The list is not acknowledged, so it is sent again. The store returns an older one now.
    world.newest.insert(a.clone(), older);
    world.pass(1_000);
    assert!(world.sent().is_empty());
    world.newest.insert(a.clone(), snapshot(&a, 3, 1));
    world.change(&a);
    world.pass(1_000);
    assert_eq!(revisions(&world.sent()), [4]);
}
