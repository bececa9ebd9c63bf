//! Rules for subscribers on a connection.

use super::*;
use crate::{LastPush, Obstacle, Reach};
use muster_model::{ChangeId, Stamp, Trace};

impl World {
    /// Subscribes, and acknowledges the first push.
    pub(super) fn welcomed(&mut self, key: &SubscriptionKey) {
        self.poll(key);
        self.pass(10);
        for attempt in self.sent() {
            assert!(self.ack(&attempt));
        }
    }

    /// Advances the clock `steps` times and returns what was sent: the step and the revision.
    fn schedule(&mut self, steps: u64, millis: u64) -> Vec<(u64, u64)> {
        let mut attempts = Vec::new();
        for step in 0..steps {
            attempts.extend(revisions(&self.sent()).into_iter().map(|revision| (step, revision)));
            self.pass(millis);
        }
        attempts
    }
}

#[test]
fn a_new_subscription_is_pushed_once_even_if_the_answer_contained_the_list() {
    let (mut world, a) = (World::new(), service("a"));
    assert_eq!(world.poll(&connected(&a, 1, "")), SubscribeOutcome::Pushed);
    assert_eq!(world.engine.next_wake(), Some(world.now + Duration::from_millis(10)));
    world.pass(9);
    assert_eq!(world.sent().len(), 0, "the answer to the request must be sent first");
    world.pass(1);
    let welcome = world.sent();
    assert_eq!(revisions(&welcome), [1]);
    assert_eq!(welcome[0].timing, Timing::Initial);
    assert!(world.ack(&welcome[0]));
    assert_eq!(world.schedule(60, 1_000), []);
}

/// Returns when the only subscriber confirmed a list, as shown in listings.
fn acked_ms(world: &World) -> Option<u64> {
    let listed = world.engine.listed(&|_| true);
    assert_eq!(listed.len(), 1);
    listed[0].acked_ms
}

#[test]
fn a_list_counts_as_confirmed_after_its_ack_and_not_because_all_attempts_have_failed() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&connected(&a, 1, ""));
    assert_eq!(acked_ms(&world), None, "the answer to the request proves nothing");
    world.pass(10);
    let first = world.sent();
    assert!(world.ack(&first[0]));
    assert_eq!(acked_ms(&world), Some(1));
    world.change(&a);
    assert!(!world.schedule(60, 1_000).is_empty());
    assert_eq!(acked_ms(&world), Some(1), "nobody has confirmed the second list");
}

#[test]
fn the_last_push_has_the_number_of_attempts_and_their_duration() {
    let (mut world, a) = (World::new(), service("a"));
    let last_push = |world: &World| world.engine.listed(&|_| true)[0].last_push.unwrap();
    world.welcomed(&connected(&a, 1, ""));
    assert_eq!(
        last_push(&world).sent_after,
        None,
        "the subscriber is newer than the change"
    );
    world.change(&a);
    let list = world.newest.get_mut(&a).and_then(Arc::get_mut).unwrap();
    list.trace = Some(Trace {
        id: ChangeId::Raft { index: 1 },
        stamp: Stamp(0),
        received: world.now,
        applied: world.now,
    });
    world.pass(3);
    let attempts = world.sent();
    world.pass(5_000);
    assert_eq!(world.sent().len(), 1, "the first one was not acknowledged");
    world.pass(2);
    assert!(world.ack(&attempts[0]));
    let expected = LastPush {
        list_ms: 2,
        attempts: 2,
        sent_after: Some(Duration::from_millis(3)),
        acked_after: Some(Duration::from_millis(5_002)),
    };
    assert_eq!(last_push(&world), expected);
    let reach = |list_ms| {
        let mut reach = Reach::default();
        world.engine.reach_into(&a, list_ms, &mut reach);
        (reach.subscribers, reach.confirmed, reach.slowest)
    };
    assert_eq!(reach(2), (1, 1, Some(Duration::from_millis(5_005))));
    assert_eq!(reach(1), (1, 1, None), "it has a newer list");
    assert_eq!(reach(3), (1, 0, None));
}

#[test]
fn a_client_that_polls_has_confirmed_an_answer_when_it_polls_again() {
    let (mut world, a) = (World::new(), service("a"));
    world.answers_probes = false;
    let key = subscription(&a, 1);
    world.poll(&key);
    assert_eq!(acked_ms(&world), None);
    world.poll(&key);
    assert_eq!(acked_ms(&world), Some(1));
    world.change(&a);
    world.poll(&key);
    assert_eq!(acked_ms(&world), Some(1));
    world.poll(&key);
    assert_eq!(acked_ms(&world), Some(2));
}

/// Java ignores the answer to a poll if a push has changed its list since the poll before.
#[test]
fn the_answer_to_the_first_poll_after_a_push_confirms_nothing() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.change(&a);
    assert_eq!(revisions(&world.sent()), [2]);
    for confirmed in [1, 1, 2] {
        world.poll(&key);
        assert_eq!(acked_ms(&world), Some(confirmed));
    }
}

#[test]
fn the_list_of_other_clusters_is_not_confirmed_by_an_earlier_ack() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    assert_eq!(acked_ms(&world), Some(1));
    world.poll(&connected(&a, 1, "east"));
    assert_eq!(acked_ms(&world), None);
}

#[test]
fn an_answer_confirms_nothing_after_a_late_old_datagram() {
    let (mut world, a) = (World::new(), service("a"));
    let key = subscription(&a, 1);
    world.poll(&key);
    world.change(&a);
    let older = world.sent().remove(0);
    assert!(world.ack(&older));
    world.pass(100);
    world.change(&a);
    let newer = world.sent().remove(0);
    assert!(world.ack(&newer));
    world.poll(&key);
    world.poll(&key);
    assert!(acked_ms(&world).is_some());
    // The client has the older list now. The newest one is sent again and gets lost.
    assert!(world.ack(&older));
    assert_eq!(world.sent().len(), 1);
    world.poll(&key);
    assert_eq!(acked_ms(&world), None);
}

#[test]
fn a_subscription_to_an_unknown_service_is_pushed_its_empty_list() {
    let (mut world, a) = (World::new(), service("a"));
    world.newest.insert(a.clone(), snapshot(&a, 0, 0));
    world.poll(&connected(&a, 1, ""));
    world.pass(10);
    let welcome = world.sent();
    assert_eq!(welcome.len(), 1);
    assert!(welcome[0].delivery.snapshot.instances.is_empty());
}

#[test]
fn a_change_right_after_subscribing_is_sent_after_the_answer_as_the_first_push() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.poll(&connected(&a, 2, ""));
    world.change(&a);
    let others = world.sent();
    assert_eq!(others.len(), 1);
    assert_eq!(others[0].delivery.key.target, connected(&a, 1, "").target);
    world.pass(10);
    let first = world.sent();
    assert_eq!(revisions(&first), [2]);
    assert_eq!(first[0].timing, Timing::Prompt);
    world.ack(&first[0]);
    world.pass(1_000);
    assert_eq!(world.sent().len(), 0);
}

#[test]
fn the_same_subscription_again_is_a_renewal_and_pushes_nothing() {
    let (mut world, a) = (World::new(), service("a"));
    let key = connected(&a, 1, "");
    world.poll(&key);
    world.pass(10);
    let welcome = world.sent();
    assert_eq!(world.poll(&key), SubscribeOutcome::Pushed);
    assert_eq!(world.schedule(100, 10), [], "while in flight");
    world.ack(&welcome[0]);
    for _ in 0..10 {
        world.poll(&key);
        assert_eq!(world.schedule(100, 10), []);
    }
    assert_eq!(world.engine.len(), 1);
    world.change(&a);
    world.poll(&key);
    assert_eq!(
        revisions(&world.sent()),
        [2],
        "the answer to a renewal does not count as a push"
    );
}

#[test]
fn other_clusters_replace_the_subscription_and_are_pushed_once() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, "east"));
    world.change(&a);
    let east = world.sent();
    world.poll(&connected(&a, 1, "west"));
    assert_eq!(world.engine.len(), 1);
    assert!(!world.ack(&east[0]), "the list was replaced");
    assert_eq!(world.sent().len(), 0);
    world.pass(10);
    let west = world.sent();
    assert_eq!(west.len(), 1);
    assert_eq!(&*west[0].delivery.key.clusters, "west");
    assert!(world.ack(&west[0]));
    world.change(&a);
    world.pass(10);
    let next = world.sent();
    assert_eq!(next.len(), 1);
    assert_eq!(&*next[0].delivery.key.clusters, "west");
}

#[test]
fn a_subscription_replaced_while_it_was_queued_is_still_pushed_after_its_answer() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, "east"));
    world.change(&a);
    // The attempt is due now, but not started.
    world.engine.due(0, world.now);
    world.poll(&connected(&a, 1, "west"));
    assert_eq!(world.sent().len(), 0);
    world.pass(10);
    assert_eq!(revisions(&world.sent()), [2]);
}

#[test]
fn a_replaced_subscription_is_not_sent_an_older_list_than_before() {
    let (mut world, a) = (World::new(), service("a"));
    let old = world.list(&a);
    world.welcomed(&connected(&a, 1, "east"));
    world.change(&a);
    world.sent();
    world.newest.insert(a.clone(), old);
    world.poll(&connected(&a, 1, "west"));
    world.pass(10);
    assert_eq!(world.sent().len(), 0);
    world.newest.insert(a.clone(), snapshot(&a, 2, 1));
    world.change(&a);
    assert_eq!(revisions(&world.sent()), [3]);
}

#[test]
fn unsubscribing_ignores_clusters_and_says_whether_there_was_a_subscription() {
    let (mut world, a, b) = (World::new(), service("a"), service("b"));
    world.welcomed(&connected(&a, 1, "east"));
    world.welcomed(&connected(&b, 1, ""));
    assert!(world.engine.unsubscribe(&a, connection(1)));
    world.check();
    assert!(!world.engine.unsubscribe(&a, connection(1)));
    assert!(!world.engine.unsubscribe(&b, connection(2)));
    assert_eq!(world.engine.take_unsubscribed(), std::slice::from_ref(&a));
    world.change(&a);
    world.change(&b);
    assert_eq!(world.sent()[0].delivery.key.service, b);
    assert_eq!(world.engine.len(), 1);
}

#[test]
fn the_end_of_a_connection_removes_all_its_subscriptions_and_no_others() {
    let mut world = World::new();
    let services: Vec<_> = (0..8).map(|n| service(&format!("s{n}"))).collect();
    for (n, service) in services.iter().enumerate() {
        world.welcomed(&connected(service, 1, ""));
        if n % 2 == 0 {
            world.welcomed(&connected(service, 2, ""));
        }
    }
    // The deliveries are in different states: in flight, merging, ready and delayed.
    services[..3].iter().for_each(|service| world.change(service));
    world.sent();
    services[..6].iter().for_each(|service| world.change(service));
    world.engine.due(0, world.now);
    world.poll(&connected(&services[7], 1, "east"));
    world.engine.end(connection(1));
    world.engine.due(64, world.now);
    world.check();
    assert_eq!(world.engine.len(), 4);
    assert!(world.engine.listed_of(connection(1)).is_empty());
    assert_eq!(world.engine.listed_of(connection(2)).len(), 4);
    let mut unsubscribed = world.engine.take_unsubscribed();
    unsubscribed.sort();
    assert_eq!(unsubscribed, [1, 3, 5, 7].map(|n| services[n].clone()));
    world.engine.end(connection(1));
    world.engine.end(connection(2));
    world.check_empty();
}

#[test]
fn an_ack_ends_only_the_delivery_of_its_own_connection_although_others_share_the_token() {
    let (mut world, a) = (World::new(), service("a"));
    for number in 1..=3 {
        world.welcomed(&connected(&a, number, ""));
    }
    world.change(&a);
    let sent = world.sent();
    assert_eq!(sent.len(), 3);
    let token = sent[0].delivery.token;
    assert!(sent.iter().all(|attempt| attempt.delivery.token == token));
    assert!(world.engine.acked_by(token, connection(2), world.now));
    assert!(!world.engine.acked_by(token, connection(2), world.now));
    assert!(!world.engine.acked_by(token, connection(9), world.now));
    assert!(!world.engine.acked_by(token + 1, connection(1), world.now));
    // An ack by datagram never belongs to a connection, even if it comes from the connection's peer address.
    assert_eq!(world.engine.acked(token, target(10_001), world.now), None);
    assert_eq!(world.engine.in_flight(), 2);
}

#[test]
fn an_unacknowledged_list_is_sent_again_ever_more_slowly_until_the_client_acknowledges_it() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.change(&a);
    let seconds: Vec<_> = world.schedule(136, 1_000).iter().map(|(second, _)| *second).collect();
    assert_eq!(seconds, [0, 5, 10, 15, 16, 18, 22, 30, 46, 76, 106]);
    assert_eq!(world.engine.tally().failed, 1);
    let last = world.sent();
    assert_eq!(revisions(&last), [2]);
    assert!(world.ack(&last[0]));
    assert_eq!(world.schedule(100, 1_000), []);
}

#[test]
fn a_client_that_never_acknowledges_gets_the_newest_list_every_thirty_seconds_however_often_it_changes() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&connected(&a, 1, ""));
    world.schedule(60, 1_000);
    let mut attempts = Vec::new();
    for second in 60..200 {
        for _ in 0..10 {
            world.change(&a);
            let newest = world.list(&a).revision;
            for revision in revisions(&world.sent()) {
                assert_eq!(revision, newest);
                attempts.push(second);
            }
            world.pass(100);
        }
    }
    assert_eq!(attempts, [77, 107, 137, 167, 197]);
    world.engine.end(connection(1));
    assert_eq!(world.schedule(100, 1_000), []);
}

#[test]
fn a_late_ack_restores_a_client_that_had_stopped_acknowledging() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.change(&a);
    let unanswered = world.sent();
    world.schedule(120, 1_000);
    assert_eq!(world.engine.listed(&|_| true)[0].failures_in_a_row, 10);
    assert!(world.ack(&unanswered[0]));
    assert_eq!(world.engine.listed(&|_| true)[0].failures_in_a_row, 0);
    world.change(&a);
    assert_eq!(world.schedule(15, 1_000), [(0, 3), (5, 3), (10, 3)]);
}

#[test]
fn one_delivery_is_in_flight_and_changes_in_the_meantime_are_sent_together_after_the_ack() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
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
fn a_full_queue_is_retried_after_20_ms_doubling_to_a_second_and_is_no_failure() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.change(&a);
    let mut attempts = Vec::new();
    for at_ms in 0..4_000 {
        if !world.sent_as(SendOutcome::Busy).is_empty() {
            attempts.push(at_ms);
        }
        world.pass(1);
    }
    assert_eq!(attempts, [0, 20, 60, 140, 300, 620, 1_260, 2_260, 3_260]);
    world.change(&a);
    world.pass(1_000);
    let sent = world.sent();
    assert_eq!(revisions(&sent), [3]);
    assert_eq!(world.engine.listed(&|_| true)[0].failures_in_a_row, 0);
    assert!(world.ack(&sent[0]));
    // The next time the pause starts at 20 ms again.
    world.change(&a);
    world.sent_as(SendOutcome::Busy);
    world.pass(20);
    assert_eq!(world.sent().len(), 1);
}

#[test]
fn a_full_queue_does_not_use_up_the_only_attempt_of_an_unresponsive_client() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&connected(&a, 1, ""));
    // Until the next slow attempt is due.
    world.schedule(77, 1_000);
    for _ in 0..10 {
        assert_eq!(world.sent_as(SendOutcome::Busy).len(), 1);
        world.pass(1_000);
    }
    assert_eq!(world.sent().len(), 1);
    assert_eq!(world.schedule(31, 1_000), [(30, 1)]);
}

#[test]
fn a_subscription_whose_connection_is_gone_is_dropped_at_once() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&connected(&a, 1, ""));
    world.pass(10);
    assert_eq!(world.sent_as(SendOutcome::Unreachable).len(), 1);
    assert_eq!(world.engine.take_unsubscribed(), [a]);
    world.check_empty();
}

#[test]
fn a_subscription_lives_as_long_as_its_connection() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    for _ in 0..48 {
        world.pass(1_800_000);
        assert_eq!(world.sent().len(), 0);
    }
    world.change(&a);
    assert_eq!(revisions(&world.sent()), [2]);
}

#[test]
fn a_list_that_is_too_large_for_a_message_waits_until_it_shrinks() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.set_list(&a, 500);
    assert_eq!(world.sent_as(SendOutcome::TooLarge).len(), 1);
    world.pass(1_000);
    assert_eq!(world.sent().len(), 0, "the same list is not tried again");
    world.set_list(&a, 501);
    assert_eq!(world.sent_as(SendOutcome::TooLarge).len(), 1);
    world.pass(1_000);
    // As many instances as before, but with less metadata.
    world.set_list(&a, 501);
    assert_eq!(revisions(&world.sent()), [4]);
}

#[test]
fn while_pushing_is_forbidden_subscriptions_are_kept_and_the_first_push_follows_later() {
    let (mut world, a) = (World::closed(), service("a"));
    assert_eq!(
        world.poll(&connected(&a, 1, "")),
        SubscribeOutcome::PollOnly(Obstacle::Disabled)
    );
    world.pass(1_000);
    assert_eq!(world.sent().len(), 0);
    world.engine.set_allowed(true);
    let welcome = world.sent();
    assert_eq!(revisions(&welcome), [1]);
    world.ack(&welcome[0]);
    world.change(&a);
    world.sent();
    world.engine.set_allowed(false);
    world.change(&a);
    assert_eq!(world.schedule(60, 1_000), []);
    world.engine.set_allowed(true);
    assert_eq!(revisions(&world.sent()), [3]);
}

#[test]
fn a_drain_does_not_wait_for_answers_to_subscriptions() {
    let (mut world, a) = (World::new(), service("a"));
    world.poll(&connected(&a, 1, ""));
    world.engine.flush(world.now);
    assert_eq!(revisions(&world.sent()), [1]);
}

#[test]
fn a_connection_may_subscribe_to_ten_thousand_services_and_no_more() {
    let mut world = World::new();
    let seen = SnapshotId::of(&snapshot(&service("a"), 1, 0));
    for n in 0..SERVICES_PER_RECIPIENT_MAX {
        let key = connected(&service(&format!("s{n}")), 1, "");
        assert!(world.engine.add(key, info(), permit(), seen, world.now).is_some());
    }
    let further = service("further");
    let refused = world
        .engine
        .add(connected(&further, 1, ""), info(), permit(), seen, world.now);
    assert_eq!(refused, None);
    let key = connected(&further, 2, "");
    assert!(world.engine.add(key, info(), permit(), seen, world.now).is_some());
}

#[test]
fn no_tokens_are_kept_for_lists_that_found_a_full_queue() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    for _ in 0..100 {
        world.change(&a);
        world.sent_as(SendOutcome::Busy);
        world.pass(1_000);
    }
    assert_eq!(world.engine.tokens.len(), 0);
    assert_eq!(revisions(&world.sent()), [101]);
}

#[test]
fn the_ack_of_an_earlier_list_does_not_end_a_delivery_that_found_a_full_queue() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.change(&a);
    let first = world.sent();
    world.change(&a);
    world.pass(5_000);
    assert_eq!(revisions(&world.sent_as(SendOutcome::Busy)), [3]);
    assert!(world.ack(&first[0]));
    assert_eq!(revisions(&world.sent()), [3]);
}

#[test]
fn a_list_known_only_from_a_renewal_is_pushed_after_older_ones_were_not_acknowledged() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.change(&a);
    assert_eq!(world.schedule(11, 1_000), [(0, 2), (5, 2), (10, 2)]);
    world.change(&a);
    world.poll(&connected(&a, 1, ""));
    assert_eq!(world.schedule(5, 1_000), [(4, 3)]);
}

#[test]
fn a_subscriber_whose_login_was_revoked_is_sent_what_it_may_read_after_a_new_login() {
    let (mut world, a, b) = (World::new(), service("a"), service("b"));
    for service in [&a, &b] {
        world.welcomed(&connected(service, 1, ""));
    }
    world.restrict(&|_, _| Right::Ended);
    world.change(&a);
    world.change(&b);
    assert_eq!(world.schedule(60, 1_000), []);
    let (same, other) = (info().principal, Principal::User("ben".into()));
    for (number, login) in [(1, &other), (2, &same)] {
        let renewed = world.engine.renew_login(connection(number), login);
        assert!(renewed.is_empty(), "another client has logged in");
    }
    let renewed = world.engine.renew_login(connection(1), &same);
    world.check_rights(renewed, &|key, _| match key.service == a {
        true => Right::Held,
        false => Right::Missing,
    });
    let sent = world.sent();
    assert_eq!((revisions(&sent), &sent[0].delivery.key.service), (vec![2], &a));
}

#[test]
fn a_subscriber_that_logs_in_again_while_its_earlier_login_is_checked_keeps_its_pushes() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    let earlier = world.engine.right_checks();
    world.engine.renew_login(connection(1), &info().principal);
    world.check_rights(earlier, &|_, _| Right::Ended);
    world.change(&a);
    assert_eq!(revisions(&world.sent()), [2]);
}

#[test]
fn a_subscriber_without_the_right_to_its_service_is_sent_nothing_until_it_has_it_again() {
    let (mut world, a) = (World::new(), service("a"));
    let (revoked, other) = (connected(&a, 1, ""), connected(&a, 2, ""));
    world.welcomed(&revoked);
    world.welcomed(&other);
    let only_other = |right: Right| {
        let target = other.target;
        move |key: &SubscriptionKey, _: &SubscriptionInfo| if key.target == target { Right::Held } else { right }
    };
    world.restrict(&only_other(Right::Missing));
    world.change(&a);
    let sent = world.sent();
    assert_eq!(sent.len(), 1);
    assert_eq!(sent[0].delivery.key.target, other.target);
    assert!(world.ack(&sent[0]));
    assert_eq!(world.schedule(60, 1_000), []);
    world.restrict(&|_, _| Right::Held);
    let sent = world.sent();
    assert_eq!(
        (revisions(&sent), sent[0].delivery.key.target),
        (vec![2], revoked.target)
    );
    assert!(world.ack(&sent[0]));

    // A subscription whose login has ended stays without pushes. Only a new subscription gets them again.
    world.restrict(&only_other(Right::Ended));
    world.restrict(&|_, _| Right::Held);
    world.change(&a);
    let sent = world.sent();
    assert_eq!((sent.len(), sent[0].delivery.key.target), (1, other.target));
    assert!(world.ack(&sent[0]));
    world.poll(&revoked);
    let sent = world.sent();
    assert_eq!(
        (revisions(&sent), sent[0].delivery.key.target),
        (vec![3], revoked.target)
    );
}

#[test]
fn a_list_that_waits_for_its_ack_is_not_sent_again_when_pushing_or_the_right_returns() {
    let (mut world, a) = (World::new(), service("a"));
    world.welcomed(&connected(&a, 1, ""));
    world.change(&a);
    let sent = world.sent();
    world.restrict(&|_, _| Right::Missing);
    world.restrict(&|_, _| Right::Held);
    assert_eq!(world.sent().len(), 0);
    world.engine.set_allowed(false);
    world.engine.set_allowed(true);
    assert_eq!(world.sent().len(), 0);
    assert!(world.ack(&sent[0]));
    assert_eq!(world.schedule(60, 1_000), []);
}
