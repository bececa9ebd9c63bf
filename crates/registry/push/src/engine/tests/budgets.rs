//! The budgets of bytes of clients and of the node.

use super::*;

/// The size of an instance with three pairs of metadata in a push to a Java client.
const INSTANCE_BYTES: usize = 385;
const CLIENT_RATE: usize = 1_250_000;
const SECONDS: usize = 20;

fn sized(attempt: &Attempt) -> SendOutcome {
    SendOutcome::sent(attempt.delivery.snapshot.instances.len() * INSTANCE_BYTES)
}

/// Sends what is due, and acknowledges it.
fn exchange(world: &mut World) -> Vec<Attempt> {
    let sent = world.sent_with(sized);
    sent.iter().for_each(|attempt| assert!(world.ack(attempt)));
    sent
}

fn subscribed(keys: &[SubscriptionKey]) -> World {
    let mut world = World::new();
    for key in keys {
        world.poll(key);
    }
    world.pass(10);
    exchange(&mut world);
    world
}

/// What one subscription has received.
#[derive(Clone, Copy, Default, Debug)]
struct Received {
    bytes_per_second: usize,
    longest_wait_ms: usize,
}

/// Changes each service, with its number of instances, every `every_ms`. All subscribers have the newest list in the end.
fn churn(world: &mut World, keys: &[SubscriptionKey], services: &[(&ServiceKey, usize, usize)]) -> Vec<Received> {
    let mut received = vec![Received::default(); keys.len()];
    let mut waiting_since = vec![None; keys.len()];
    for ms in (0..(SECONDS + 10) * 1_000).step_by(10) {
        let is_counted = ms < SECONDS * 1_000;
        for (service, instances, _) in services
            .iter()
            .filter(|(.., every_ms)| is_counted && ms % every_ms == 0)
        {
            world.set_list(service, *instances);
            for (_, since) in keys
                .iter()
                .zip(&mut waiting_since)
                .filter(|(key, _)| key.service == **service)
            {
                since.get_or_insert(ms);
            }
        }
        for attempt in exchange(world) {
            let place = keys.iter().position(|key| *key == *attempt.delivery.key).unwrap();
            let (one, waited) = (&mut received[place], ms - waiting_since[place].take().unwrap());
            one.longest_wait_ms = one.longest_wait_ms.max(waited);
            if is_counted {
                one.bytes_per_second += attempt.delivery.snapshot.instances.len() * INSTANCE_BYTES / SECONDS;
            }
        }
        world.pass(10);
    }
    assert!(waiting_since.iter().all(Option::is_none), "a change was never sent");
    received
}

/// Checks that the subscriptions have used `rate`. The first list of each is sent before it is paid for.
fn assert_rate(received: &[Received], rate: usize, instances_max: usize) {
    let total: usize = received.iter().map(|one| one.bytes_per_second).sum();
    let unpaid = received.len() * instances_max * INSTANCE_BYTES / SECONDS;
    assert!((rate * 9 / 10..=rate + unpaid).contains(&total), "{total} of {rate}");
}

#[test]
fn in_a_rolling_deployment_a_subscriber_gets_less_than_from_nacos_and_no_later() {
    let large = service("large");
    let keys = [connected(&large, 1, ""), subscription(&large, 1)];
    let mut world = subscribed(&keys);
    for one in churn(&mut world, &keys, &[(&large, 2_000, 50)]) {
        assert_rate(&[one], CLIENT_RATE, 2_000);
        // Nacos sends 1.4 MB/s, and a removal takes up to 710 ms (docs/reference/performance.md).
        assert!(
            one.bytes_per_second < 1_400_000 && one.longest_wait_ms <= 650,
            "{one:?}"
        );
    }
    world.engine.end(connection(1));
    world.pass(100_000);
    world.check_empty();
}

#[test]
fn the_subscriptions_of_a_client_share_its_budget_equally() {
    let services = ["a", "b", "c", "d"].map(service);
    let keys = services.each_ref().map(|service| connected(service, 1, ""));
    let changing = services.each_ref().map(|service| (service, 1_000, 50));
    let received = churn(&mut subscribed(&keys), &keys, &changing);
    assert_rate(&received, CLIENT_RATE, 1_000);
    for one in received {
        // The first in the turn can be one list ahead.
        assert_rate(&[one], CLIENT_RATE / 4, 2_000);
    }
}

#[test]
fn clients_share_the_budget_of_the_node_equally() {
    let large = service("large");
    let keys: Vec<_> = (1..=40).map(|number| connected(&large, number, "")).collect();
    let mut world = subscribed(&keys);
    world.engine.config.node_bytes_per_second = 10_000_000;
    let received = churn(&mut world, &keys, &[(&large, 1_000, 50)]);
    assert_rate(&received, 10_000_000, 1_000);
    for one in received {
        assert_rate(&[one], 10_000_000 / 40, 2_000);
    }
}

#[test]
fn small_services_and_first_changes_do_not_wait_for_a_large_service() {
    let services = ["large", "small", "quiet"].map(service);
    let [large, small, quiet] = &services;
    let keys = services.each_ref().map(|service| connected(service, 1, ""));
    let mut world = subscribed(&keys);
    world.engine.config.node_bytes_per_second = 2_000_000;
    let received = churn(
        &mut world,
        &keys,
        &[(large, 2_000, 50), (small, 30, 20), (quiet, 2_000, 3_000)],
    );
    let waits: Vec<_> = received.iter().map(|one| one.longest_wait_ms).collect();
    assert!(waits[0] > 500 && waits[1..] == [0, 0], "{waits:?}");
}

#[test]
fn a_list_of_medium_size_is_sent_more_often_than_a_large_one() {
    let (large, medium) = (service("large"), service("medium"));
    let keys = [connected(&large, 1, ""), connected(&medium, 1, "")];
    let received = churn(
        &mut subscribed(&keys),
        &keys,
        &[(&large, 2_000, 50), (&medium, 100, 50)],
    );
    assert_rate(&received, CLIENT_RATE, 2_000);
    assert!(
        received[1].longest_wait_ms * 3 < received[0].longest_wait_ms,
        "{received:?}"
    );
}

/// Returns a world in which a change waits for the budget of the only subscriber.
fn paused(key: &SubscriptionKey) -> World {
    let mut world = subscribed(std::slice::from_ref(key));
    world.set_list(&key.service, 20_000);
    assert_eq!(revisions(&exchange(&mut world)), [2]);
    world.pass(100);
    world.set_list(&key.service, 19_999);
    assert_eq!(revisions(&exchange(&mut world)), []);
    world
}

#[test]
fn a_subscriber_that_waits_for_its_budget_has_not_confirmed_the_change() {
    let key = connected(&service("large"), 1, "");
    let mut world = paused(&key);
    let acked_ms = |world: &World| world.engine.listed_to(&key.service)[0].acked_ms;
    assert_eq!(acked_ms(&world), Some(2));
    world.now = world.engine.next_wake().unwrap();
    assert_eq!(revisions(&exchange(&mut world)), [3]);
    assert_eq!(acked_ms(&world), Some(3));
}

#[test]
fn a_node_that_stops_sends_what_waits_for_a_budget() {
    let mut world = paused(&connected(&service("large"), 1, ""));
    world.engine.flush(world.now);
    assert_eq!(revisions(&exchange(&mut world)), [3]);
}

#[test]
fn a_lost_datagram_is_repeated_although_the_budget_is_used() {
    let key = subscription(&service("large"), 1);
    let mut world = subscribed(std::slice::from_ref(&key));
    world.set_list(&key.service, 20_000);
    assert_eq!(revisions(&world.sent_with(sized)), [2]);
    world.pass(1_000);
    assert_eq!(revisions(&world.sent_with(sized)), [2]);
}

#[test]
fn the_first_list_of_a_subscription_does_not_delay_the_first_change() {
    let (large, mut world) = (service("large"), World::new());
    world.set_list(&large, 2_000);
    world.poll(&connected(&large, 1, ""));
    world.pass(10);
    assert_eq!(revisions(&exchange(&mut world)), [2]);
    world.set_list(&large, 2_001);
    assert_eq!(revisions(&exchange(&mut world)), [3]);
}
