//! Pushes that reach a client before the older answer to its poll.

use super::*;
use proptest::prelude::*;

fn is_confirmed(world: &mut World, service: &ServiceKey) -> bool {
    let newest = SnapshotId::of(&world.list(service));
    world.engine.subscriptions.values().all(|it| it.acked == Some(newest))
}

/// Returns the revisions of the due pushes, and acknowledges them.
fn acknowledged(world: &mut World) -> Vec<u64> {
    let sent = world.sent();
    assert!(sent.iter().all(|attempt| world.ack(attempt)));
    revisions(&sent)
}

#[test]
fn a_push_just_after_a_poll_is_repeated_once_and_only_then_confirmed() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    assert_eq!(acknowledged(&mut world), [2]);
    world.pass(499);
    assert!(world.sent().is_empty() && !is_confirmed(&mut world, &a));
    world.pass(1);
    assert_eq!(world.engine.next_wake(), Some(world.now));
    assert_eq!(acknowledged(&mut world), [2]);
    assert!(is_confirmed(&mut world, &a));

    world.change(&a);
    assert_eq!(acknowledged(&mut world), [3]);
    assert!(is_confirmed(&mut world, &a));
    world.pass(5_000);
    assert!(world.sent().is_empty());
}

#[test]
fn a_push_on_a_connection_is_repeated_once_if_it_may_have_overtaken_the_answer_to_a_query() {
    for is_pushed_first in [false, true] {
        let (mut world, a) = (World::with_slow_answers(), service("a"));
        world.welcomed(&connected(&a, 1, ""));
        let read = SnapshotId::of(&world.list(&a));
        if !is_pushed_first {
            world.engine.note_query(&a, connection(1), read, world.now);
        }
        world.change(&a);
        assert_eq!(acknowledged(&mut world), [2]);
        if is_pushed_first {
            world.engine.note_query(&a, connection(1), read, world.now);
        }
        assert!(!is_confirmed(&mut world, &a));
        world.pass(500);
        assert_eq!(acknowledged(&mut world), [2]);
        assert!(is_confirmed(&mut world, &a));

        world.change(&a);
        assert_eq!(acknowledged(&mut world), [3]);
        world.pass(5_000);
        assert!(world.sent().is_empty());
    }
}

#[test]
fn a_push_is_not_repeated_for_a_client_that_reads_the_answer_first() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    let info = SubscriptionInfo {
        reads_answer_first: true,
        ..info()
    };
    let seen = SnapshotId::of(&world.list(&a));
    world
        .engine
        .add(subscription(&a, 1), info, permit(), seen, world.now)
        .unwrap();
    world.change(&a);
    assert_eq!(acknowledged(&mut world), [2]);
    world.pass(5_000);
    assert!(world.sent().is_empty() && is_confirmed(&mut world, &a));
}

#[test]
fn a_push_between_the_reading_of_a_list_and_its_answer_is_repeated() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    world.poll(&subscription(&a, 1));
    world.pass(10_000);
    let read = SnapshotId::of(&world.list(&a));
    world.change(&a);
    assert_eq!(acknowledged(&mut world), [2]);
    world.engine.renew(&subscription(&a, 1), &info(), read, world.now);
    assert!(!is_confirmed(&mut world, &a));
    world.pass(500);
    assert_eq!(acknowledged(&mut world), [2]);
}

#[test]
fn a_late_ack_of_the_first_datagram_does_not_replace_the_repeat() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let first = world.sent().remove(0);
    world.pass(1_000);
    // This attempt is lost.
    assert_eq!(revisions(&world.sent()), [2]);
    assert!(world.ack(&first) && !is_confirmed(&mut world, &a));
    assert_eq!(acknowledged(&mut world), [2]);
    assert!(is_confirmed(&mut world, &a));
}

#[test]
fn the_ack_of_an_abandoned_delivery_does_not_count_for_the_repeat() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let first = world.sent().remove(0);
    world.engine.set_allowed(false);
    world.pass(1_000);
    assert!(world.sent().is_empty());
    world.engine.set_allowed(true);
    // The repeat is lost.
    assert_eq!(revisions(&world.sent()), [2]);
    assert!(!world.ack(&first) && !is_confirmed(&mut world, &a));
    world.pass(1_000);
    assert_eq!(acknowledged(&mut world), [2]);
}

#[test]
fn the_newest_list_follows_two_answers_that_may_have_changed_places() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    world.poll(&subscription(&a, 1));
    assert!(world.sent().is_empty());
    world.pass(500);
    assert_eq!(acknowledged(&mut world), [2]);
}

#[test]
fn a_client_that_polls_a_busy_service_all_the_time_confirms_lists() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    let first = SnapshotId::of(&world.list(&a));
    for _ in 0..10 {
        world.poll(&subscription(&a, 1));
        world.change(&a);
        world.pass(400);
        assert_eq!(acknowledged(&mut world).len(), 1);
    }
    let acked = world.engine.subscriptions.values().find_map(|it| it.acked);
    assert!(acked.unwrap().is_newer_than(first));
}

#[test]
fn frequent_polls_cause_no_further_repeats() {
    let (mut world, a) = (World::with_slow_answers(), service("a"));
    world.poll(&subscription(&a, 1));
    world.change(&a);
    let mut pushes = Vec::new();
    for _ in 0..30 {
        pushes.extend(acknowledged(&mut world));
        world.pass(100);
        world.poll(&subscription(&a, 1));
    }
    assert_eq!(pushes, [2, 2]);
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Change,
    Poll,
    Pass(u64),
    Answer,
    Acks,
}

/// A client that applies every list. Datagrams arrive at once, answers within 500 ms, and acks at any time.
struct Client {
    world: World,
    service: ServiceKey,
    holds: u64,
    /// The revision of the answer that is on its way, and the time of its poll.
    answer: Option<(u64, Instant)>,
    unacknowledged: Vec<Attempt>,
}

impl Client {
    fn step(&mut self, step: Step) {
        let Self { world, service, .. } = self;
        match step {
            Step::Change => world.change(service),
            Step::Poll if self.answer.is_none() => {
                world.poll(&subscription(service, 1));
                self.answer = Some((world.list(service).revision, world.now));
            }
            Step::Pass(millis) => world.pass(millis),
            Step::Acks => self.unacknowledged.drain(..).for_each(|it| _ = world.ack(&it)),
            Step::Poll | Step::Answer => {}
        }
        let arrives = |polled| matches!(step, Step::Answer) || world.now >= polled + Duration::from_millis(500);
        if let Some((revision, _)) = self.answer.take_if(|(_, polled)| arrives(*polled)) {
            self.holds = revision;
        }
        for attempt in world.sent() {
            self.holds = attempt.delivery.snapshot.revision;
            self.unacknowledged.push(attempt);
        }
        if is_confirmed(world, service) {
            let newest = world.list(service).revision;
            assert_eq!(self.holds, newest);
            assert!(self.answer.is_none_or(|(revision, _)| revision == newest));
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    let steps = vec![Step::Change, Step::Poll, Step::Answer, Step::Acks];
    prop_oneof![3 => proptest::sample::select(steps), 1 => (1_u64..1_200).prop_map(Step::Pass)]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn a_late_answer_undoes_no_confirmed_push_and_is_repaired_within_three_seconds(
        steps in proptest::collection::vec(step(), 1..40)
    ) {
        let mut client = Client {
            world: World::with_slow_answers(),
            service: service("a"),
            holds: 0,
            answer: None,
            unacknowledged: Vec::new(),
        };
        let calm = [Step::Acks, Step::Pass(250)].repeat(12);
        for step in [vec![Step::Poll], steps, calm].concat() {
            client.step(step);
        }
        prop_assert_eq!(client.holds, client.world.list(&client.service).revision);
        for step in [Step::Poll, Step::Answer].repeat(3) {
            client.step(step);
        }
        prop_assert!(is_confirmed(&mut client.world, &client.service));
    }
}
