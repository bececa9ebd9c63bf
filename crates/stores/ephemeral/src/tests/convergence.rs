//! Members that can reach each other converge to the same lists.

use super::cluster::*;
use super::renewals::refuse;
use crate::{Beat, Config};
use muster_model::{ChangeId, InstanceEdit, MemberId, Weight};
use muster_transport::Route;
use muster_transport::memory::Network;
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn a_change_reaches_all_members_within_milliseconds_and_notifies_once_per_service() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=100);
    millis(10).await;
    for node in &nodes {
        assert_eq!(node.ports(&s).len(), 100);
    }
    assert_eq!(nodes[1].notified.count(), 1);
    nodes[1].store.deregister(&s, &key(7));
    millis(10).await;
    assert!(nodes.iter().all(|node| node.healthy(&s, 7).is_none()));
    assert_eq!(
        nodes[2].store.beat(&s, &key(7)),
        Beat::JustDeregistered,
        "on every member"
    );
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn a_beat_at_any_member_keeps_the_instance_healthy_on_all() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=60).collect();
    nodes[0].register_all(&s, ports.iter().copied());
    seconds(1).await;
    let notified: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
    let beating = beats(nodes[1].store.clone(), s.clone(), ports, 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(120), beating).await.is_err());
    let now: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
    assert_eq!(now, notified, "no member marked or removed an instance");
    let responsible: usize = nodes.iter().map(|node| node.store.counts().responsible).sum();
    assert_eq!(responsible, 60, "each instance has one responsible member");
}

#[tokio::test(start_paused = true)]
async fn ten_seconds_after_a_partition_all_members_list_the_same() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=30);
    millis(50).await;
    network.isolate(MemberId(1));
    seconds(5).await;
    for port in 31..=50 {
        nodes[0].store.register(&s, instance(port)).unwrap();
        nodes[1].store.register(&s, instance(port + 100)).unwrap();
    }
    nodes[0].store.deregister(&s, &key(1));
    nodes[2].store.deregister(&s, &key(2));
    let weight = |value| InstanceEdit {
        weight: Some(Weight::new(value).unwrap()),
        ..InstanceEdit::default()
    };
    nodes[0].store.edit(&s, &key(3), weight(3.0)).unwrap();
    millis(10).await;
    nodes[1].store.edit(&s, &key(3), weight(7.0)).unwrap();
    seconds(3).await;
    assert!(!all_equal(&nodes));
    network.heal();
    eventually("equal digests", Duration::from_secs(10), || all_equal(&nodes)).await;
    for node in &nodes {
        assert_eq!(node.ports(&s).len(), 68);
        assert_eq!(
            node.store.instance(&s, &key(3)).unwrap().weight.get(),
            7.0,
            "the later edit"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn members_report_differing_instances_until_they_are_equal() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 2).await;
    let (s, other) = (service("a"), MemberId(2));
    network.isolate(other);
    nodes[0].store.register(&s, instance(1)).unwrap();
    nodes[1].store.register(&s, instance(2)).unwrap();
    seconds(1).await;
    assert!(nodes[0].store.differences(other).await.is_err());
    network.heal();
    let found = nodes[0].store.differences(other).await.unwrap();
    let listed = |port| {
        let found = found.iter().find(|found| found.key == key(port)).unwrap();
        (found.here.is_some(), found.there.is_some())
    };
    assert_eq!((found.len(), listed(1), listed(2)), (2, (true, false), (false, true)));
    eventually("equal digests", Duration::from_secs(10), || all_equal(&nodes)).await;
    assert_eq!(nodes[0].store.differences(other).await, Ok(Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn the_time_in_which_a_member_was_down_does_not_count_as_divergence() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 2).await;
    network.isolate(MemberId(2));
    seconds(40).await;
    let store = &nodes[0].store;
    assert!(!store.node.is_alive(MemberId(2)));
    network.heal();
    for _ in 0..100 {
        assert!(store.divergence(MemberId(2)).unwrap() < Duration::from_secs(5));
        millis(100).await;
    }
    assert!(store.node.is_alive(MemberId(2)));
}

#[tokio::test(start_paused = true)]
async fn the_divergence_grows_while_comparisons_with_a_living_member_fail() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    refuse(&nodes[1], Route::EphemeralDigest);
    seconds(20).await;
    assert!(nodes[0].store.divergence(MemberId(2)) >= Some(Duration::from_secs(20)));
}

#[tokio::test(start_paused = true)]
async fn five_seconds_of_clock_skew_do_not_reorder_a_clients_own_writes() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    nodes[1].clock.set_skew_ms(5_000);
    nodes[2].clock.set_skew_ms(-5_000);
    let s = service("a");
    for round in 0..5 {
        nodes[1].store.register(&s, instance(1)).unwrap();
        millis(20).await;
        assert!(nodes.iter().all(|node| node.healthy(&s, 1).is_some()), "round {round}");
        nodes[2].store.deregister(&s, &key(1));
        millis(20).await;
        assert!(nodes.iter().all(|node| node.healthy(&s, 1).is_none()), "round {round}");
    }
    nodes[2].store.register(&s, instance(2)).unwrap();
    let beating = beats(nodes[2].store.clone(), s.clone(), vec![2], 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(60), beating).await.is_err());
    assert!(nodes.iter().all(|node| node.healthy(&s, 2) == Some(true)));
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn anti_entropy_finds_the_changes_that_were_too_many_to_wait_for_a_member() {
    let network = Network::new();
    let config = Config {
        copies_pending_max: 10,
        ..Config::default()
    };
    let nodes: Vec<_> = (1..=2).map(|id| start(&network, id, 2, config.clone())).collect();
    settle(&nodes).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=500);
    eventually("equal digests", Duration::from_secs(10), || all_equal(&nodes)).await;
    assert_eq!(nodes[1].ports(&s).len(), 500);
}

#[tokio::test(start_paused = true)]
async fn tombstones_that_are_dropped_at_different_times_leave_the_stores_equal() {
    let network = Network::new();
    let config = Config {
        tombstone_kept: Duration::from_secs(120),
        ..Config::default()
    };
    let nodes: Vec<_> = (1..=2).map(|id| start(&network, id, 2, config.clone())).collect();
    settle(&nodes).await;
    nodes[1].clock.set_skew_ms(4_000);
    let s = service("a");
    for port in 1..=20 {
        nodes[0].store.register(&s, instance(port)).unwrap();
        nodes[0].store.deregister(&s, &key(port));
        seconds(7).await;
    }
    seconds(330).await;
    assert!(nodes.iter().all(|node| node.store.counts().tombstones == 0));
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_was_ten_years_ahead_changes_no_other_members_time_and_its_writes_get_a_correct_one() {
    const TEN_YEARS_MS: i64 = 10 * 365 * 24 * 3_600_000;
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].store.register(&s, instance(1)).unwrap();
    seconds(1).await;
    nodes[2].clock.set_skew_ms(TEN_YEARS_MS);
    nodes[2].store.register(&s, instance(2)).unwrap();
    nodes[2].store.deregister(&s, &key(1)).unwrap();
    seconds(5).await;
    assert_eq!((nodes[0].ports(&s), nodes[2].ports(&s)), (vec![1, 2], vec![2]));
    nodes[2].clock.set_skew_ms(0);
    eventually("equal digests", Duration::from_secs(10), || all_equal(&nodes)).await;
    assert_eq!(nodes[0].ports(&s), [2]);
    for node in &nodes {
        let Some(ChangeId::Ephemeral { stamp, .. }) = node.store.register(&s, instance(3)).unwrap() else {
            panic!("an ephemeral write");
        };
        assert!(stamp.millis() <= node.clock.wall_ms() + 1_000, "at {}", node.id);
        node.store.deregister(&s, &key(2));
        seconds(1).await;
        assert!(nodes.iter().all(|other| other.ports(&s) == [3]), "after {}", node.id);
        node.store.register(&s, instance(2)).unwrap();
        node.store.deregister(&s, &key(3));
        seconds(1).await;
    }
}
