//! Beats and missing beats on one node.

use super::cluster::*;
use crate::{Beat, Config, Error, Rules};
use muster_model::{ChangeId, InstanceEdit};
use muster_transport::memory::Network;
use std::time::Duration;

async fn alone() -> TestNode {
    let node = start(&Network::new(), 1, 1, Config::default());
    assert!(node.is_ready(), "a single node is ready at once");
    millis(1).await;
    node
}

#[tokio::test(start_paused = true)]
async fn an_instance_without_beats_is_unhealthy_by_sixteen_and_removed_by_thirty_one_seconds() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    seconds(15).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
    seconds(1).await;
    assert_eq!(node.healthy(&s, 1), Some(false));
    seconds(14).await;
    assert_eq!(node.healthy(&s, 1), Some(false));
    seconds(1).await;
    assert_eq!(node.healthy(&s, 1), None);
    assert_eq!(node.notified.count(), 3, "register, mark, remove");
    assert!(node.store.services().is_empty());
    assert_eq!((node.store.counts().instances, node.store.counts().tombstones), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn the_timeouts_in_an_instances_metadata_are_used() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, timed(1, 500, 1_000, 2_000)).unwrap();
    assert_eq!(
        node.store.beat(&s, &key(1)),
        Beat::Renewed {
            interval: Duration::from_millis(500)
        }
    );
    millis(1_600).await;
    assert_eq!(node.healthy(&s, 1), Some(false));
    millis(1_000).await;
    assert_eq!(node.healthy(&s, 1), None);
}

#[tokio::test(start_paused = true)]
async fn a_lease_of_a_few_milliseconds_lasts_a_second() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, timed(1, 5, 10, 20)).unwrap();
    for _ in 0..10 {
        millis(900).await;
        assert_eq!(node.healthy(&s, 1), Some(true));
        node.store.beat(&s, &key(1));
    }
    seconds(2).await;
    assert_eq!(node.healthy(&s, 1), None);
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_registers_as_unhealthy_stays_so_on_all_members_until_its_first_beat() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    let mut unhealthy = instance(1);
    unhealthy.healthy = false;
    nodes[0].store.register(&s, unhealthy).unwrap();
    seconds(5).await;
    assert!(nodes.iter().all(|node| node.healthy(&s, 1) == Some(false)));
    nodes[1].store.beat(&s, &key(1));
    millis(20).await;
    assert!(nodes.iter().all(|node| node.healthy(&s, 1) == Some(true)));
}

#[tokio::test(start_paused = true)]
async fn a_beat_makes_an_unhealthy_instance_healthy_at_once() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    seconds(17).await;
    let notified = node.notified.count();
    assert!(matches!(node.store.beat(&s, &key(1)), Beat::Renewed { .. }));
    assert_eq!(node.healthy(&s, 1), Some(true));
    assert_eq!(node.notified.count(), notified + 1);
    node.store.beat(&s, &key(1));
    assert_eq!(node.notified.count(), notified + 1, "the next beat changes nothing");
}

#[tokio::test(start_paused = true)]
async fn an_equal_registration_renews_the_lease_and_notifies_nobody() {
    let node = alone().await;
    let s = service("a");
    assert!(node.store.register(&s, instance(1)).unwrap().is_some());
    seconds(10).await;
    assert_eq!(node.store.register(&s, instance(1)).unwrap(), None);
    assert_eq!(node.notified.count(), 1);
    seconds(10).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
    let mut other = instance(1);
    other.healthy = false;
    assert!(node.store.register(&s, other).unwrap().is_some());
    assert_eq!(
        node.healthy(&s, 1),
        Some(false),
        "the registration decides whether it is healthy"
    );
    assert_eq!(node.notified.count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_beat_that_was_in_flight_during_a_deregistration_does_not_bring_the_instance_back() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    assert!(matches!(
        node.store.deregister(&s, &key(1)),
        Some(ChangeId::Ephemeral { .. })
    ));
    assert_eq!(node.store.deregister(&s, &key(1)), None);
    millis(5_900).await;
    assert_eq!(node.store.beat(&s, &key(1)), Beat::JustDeregistered);
    assert_eq!(node.healthy(&s, 1), None);
    millis(200).await;
    assert_eq!(node.store.beat(&s, &key(1)), Beat::Unknown);
    node.store.deregister(&s, &key(2));
    node.store.register(&s, instance(2)).unwrap();
    assert!(
        matches!(node.store.beat(&s, &key(2)), Beat::Renewed { .. }),
        "a registration replaces the tombstone"
    );
}

#[tokio::test(start_paused = true)]
async fn beats_for_unknown_and_expired_instances_are_answered_as_unknown() {
    let node = alone().await;
    let s = service("a");
    assert_eq!(node.store.beat(&s, &key(1)), Beat::Unknown);
    node.store.register(&s, instance(1)).unwrap();
    seconds(32).await;
    assert_eq!(node.store.beat(&s, &key(1)), Beat::Unknown);
}

#[tokio::test(start_paused = true)]
async fn an_edit_changes_a_listed_instance_and_creates_none() {
    let node = alone().await;
    let s = service("a");
    let edit = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    let missing = node.store.edit(&s, &key(1), edit.clone());
    assert!(matches!(missing, Err(Error::InstanceNotFound { .. })));
    node.store.register(&s, instance(1)).unwrap();
    assert!(node.store.edit(&s, &key(1), edit.clone()).unwrap().is_some());
    assert!(!node.store.instance(&s, &key(1)).unwrap().enabled);
    assert_eq!(
        node.store.edit(&s, &key(1), edit).unwrap(),
        None,
        "an edit that changes nothing writes nothing"
    );
    assert_eq!(node.notified.count(), 2);
}

#[tokio::test(start_paused = true)]
async fn with_expiry_switched_off_no_lease_ends_and_switched_on_again_all_have_their_full_time() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    let off = Rules {
        expiry: false,
        ..Rules::default()
    };
    node.store.set_rules(off);
    seconds(120).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
    node.store.set_rules(Rules::default());
    seconds(29).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
    seconds(2).await;
    assert_eq!(node.healthy(&s, 1), None);
}

#[tokio::test(start_paused = true)]
async fn a_full_store_refuses_new_instances_and_accepts_beats_and_renewals() {
    let config = Config {
        instances_max: 2,
        ..Config::default()
    };
    let node = start(&Network::new(), 1, 1, config);
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    node.store.register(&s, instance(2)).unwrap();
    assert_eq!(
        node.store.register(&s, instance(3)),
        Err(Error::Full { instances_max: 2 })
    );
    node.store.register(&s, instance(2)).unwrap();
    assert!(matches!(node.store.beat(&s, &key(1)), Beat::Renewed { .. }));
    for port in 10..100 {
        node.store.deregister(&s, &key(port));
    }
    assert!(node.store.counts().tombstones <= 2, "tombstones are bounded too");
}

#[tokio::test(start_paused = true)]
async fn lists_are_sorted_by_key_and_a_service_ends_with_its_last_instance() {
    let node = alone().await;
    let (a, b) = (service("a"), service("b"));
    for port in [3, 1, 2] {
        node.store.register(&a, instance(port)).unwrap();
    }
    node.store.register(&b, instance(9)).unwrap();
    assert_eq!(node.ports(&a), [1, 2, 3]);
    assert_eq!(node.store.counts().services, 2);
    node.store.deregister(&b, &key(9));
    assert_eq!(node.store.services(), [a]);
}

#[tokio::test(start_paused = true)]
async fn after_a_suspension_of_the_process_all_leases_have_their_full_time() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    seconds(5).await;
    tokio::time::advance(Duration::from_secs(40)).await;
    seconds(1).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
    seconds(30).await;
    assert_eq!(node.healthy(&s, 1), None, "its full time and no more");
}

#[tokio::test(start_paused = true)]
async fn only_a_long_pause_restarts_the_leases_and_only_once() {
    let node = alone().await;
    let node = &node.store.node;
    seconds(1).await;
    let restarted = node.leases_restarted();
    for _ in 0..3 {
        tokio::time::advance(Duration::from_secs(4)).await;
        seconds(1).await;
    }
    assert_eq!(node.leases_restarted(), restarted);
    tokio::time::advance(Duration::from_secs(6)).await;
    let resumed = node.clock.now();
    seconds(3).await;
    assert_eq!(node.leases_restarted(), resumed);
}

#[tokio::test(start_paused = true)]
async fn old_tombstones_are_dropped() {
    let node = alone().await;
    let s = service("a");
    node.store.register(&s, instance(1)).unwrap();
    let empty = start(&Network::new(), 1, 1, Config::default()).store.digest();
    node.store.deregister(&s, &key(1));
    seconds(590).await;
    assert_eq!(node.store.counts().tombstones, 1);
    seconds(240).await;
    assert_eq!(node.store.counts().tombstones, 0);
    assert_eq!(node.store.digest(), empty);
}
