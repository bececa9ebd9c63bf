//! Subscribers that take deltas.

use super::*;

/// Returns a world whose only subscriber has acknowledged the first list.
fn subscribed(service: &ServiceKey, takes_deltas: bool) -> World {
    let mut world = World::new();
    let (info, seen) = (
        SubscriptionInfo { takes_deltas, ..info() },
        SnapshotId::of(&world.list(service)),
    );
    world
        .engine
        .add(connected(service, 1, ""), info, permit(), seen, world.now);
    let first = next(&mut world, 10);
    assert_eq!(lists(&first), (None, 1));
    world.ack(&first);
    world
}

fn next(world: &mut World, after_ms: u64) -> Attempt {
    world.pass(after_ms);
    let [attempt] = world.sent().try_into().unwrap();
    attempt
}

/// Returns the revisions of the base and of the list.
fn lists(attempt: &Attempt) -> (Option<u64>, u64) {
    let delivery = &attempt.delivery;
    (
        delivery.base.as_ref().map(|base| base.revision),
        delivery.snapshot.revision,
    )
}

#[test]
fn a_delta_starts_at_the_list_that_was_acknowledged_and_a_repeated_attempt_has_the_whole_list() {
    let service = service("a");
    let mut world = subscribed(&service, true);
    world.change(&service);
    let second = next(&mut world, 0);
    assert_eq!(lists(&second), (Some(1), 2));
    world.change(&service);
    world.change(&service);
    world.ack(&second);
    assert_eq!(lists(&next(&mut world, 10)), (Some(2), 4));
    assert_eq!(lists(&next(&mut world, 5_000)), (None, 4));
}

#[test]
fn a_refused_delta_confirms_nothing_and_is_followed_by_the_whole_list_once() {
    let service = service("a");
    let mut world = subscribed(&service, true);
    world.change(&service);
    let delta = next(&mut world, 0);
    world.engine.refused_by(delta.delivery.token, connection(1));
    assert_eq!(world.engine.listed_to(&service)[0].acked_ms, Some(1));
    let whole = next(&mut world, 0);
    assert_eq!(lists(&whole), (None, 2));
    world.engine.refused_by(whole.delivery.token, connection(1));
    assert!(world.sent().is_empty());
}

#[test]
fn other_subscribers_always_get_the_whole_list() {
    let service = service("a");
    let mut world = subscribed(&service, false);
    world.change(&service);
    assert_eq!(lists(&next(&mut world, 0)), (None, 2));
}
