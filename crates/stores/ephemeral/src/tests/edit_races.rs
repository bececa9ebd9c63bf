//! An edit or a mark neither brings an instance back nor undoes a newer registration, although its writer has not heard of them.

use super::cluster::*;
use crate::Ending;
use muster_model::{ConnectionId, Editor, Instance, InstanceEdit, MemberId, MetadataEdit, Weight};
use muster_transport::memory::Network;
use std::time::Duration;

pub(super) const CONNECTION: ConnectionId = ConnectionId(1);

/// Edits the instance at port 1 as an operator does.
pub(super) fn edit(node: &TestNode, edit: InstanceEdit) {
    let by = Some(Editor {
        name: "user:anna".into(),
        at_ms: node.clock.wall_ms(),
    });
    let edited = node.store.edit(&service("a"), &key(1), InstanceEdit { by, ..edit });
    assert!(edited.unwrap().is_some());
}

pub(super) fn disable() -> InstanceEdit {
    InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    }
}

/// One edit for each field.
fn edits() -> [InstanceEdit; 5] {
    let mut edits: [_; 5] = std::array::from_fn(|_| InstanceEdit::default());
    edits[0].enabled = Some(false);
    edits[1].weight = Some(Weight::new(3.0).unwrap());
    edits[2].healthy = Some(false);
    edits[3].metadata = Some(MetadataEdit::Merge(
        [("a".to_owned(), "b".to_owned())].into_iter().collect(),
    ));
    edits[4].attachment = Some("edited".into());
    edits
}

pub(super) fn weighing(weight: f64) -> Instance {
    let weight = Weight::new(weight).unwrap();
    Instance { weight, ..instance(1) }
}

/// Waits until the stores are equal and stay so. Returns what all of them list at port 1.
async fn agreed(nodes: &[TestNode]) -> Option<Instance> {
    eventually("equal digests", Duration::from_secs(10), || all_equal(nodes)).await;
    seconds(3).await;
    let writes = || nodes.iter().map(|node| node.store.node.store.writes()).sum::<u64>();
    let before = writes();
    seconds(3).await;
    assert_eq!(writes(), before, "the members keep refuting each other");
    let listed = |node: &TestNode| node.store.instance(&service("a"), &key(1));
    for node in nodes {
        assert_eq!(listed(node), listed(&nodes[0]), "at member {}", node.id);
    }
    listed(&nodes[0]).as_deref().cloned()
}

/// Makes two writes 10 ms apart, while every message takes 50 ms.
pub(super) async fn race(network: &Network, first: impl FnOnce(), second: impl FnOnce()) {
    millis(100).await;
    for (from, to) in [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] {
        network.delay(MemberId(from), MemberId(to), Duration::from_millis(50));
    }
    first();
    millis(10).await;
    second();
    millis(10).await;
    network.heal();
}

#[tokio::test(start_paused = true)]
async fn an_edit_at_another_member_does_not_bring_a_deregistered_instance_back() {
    for change in edits() {
        let (network, s) = (Network::new(), service("a"));
        let nodes = ready_cluster(&network, 3).await;
        nodes[0].register_all(&s, [1]);
        let deregister = || assert!(nodes[0].store.deregister(&s, &key(1)).is_some());
        race(&network, deregister, || edit(&nodes[1], change.clone())).await;
        assert_eq!(agreed(&nodes).await, None, "{change:?}");
        for member in [0, 2] {
            assert_eq!(
                nodes[member].notified.count(),
                2,
                "it has joined and left, and nothing else"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_at_another_member_does_not_undo_a_newer_registration() {
    for change in edits() {
        let (network, s) = (Network::new(), service("a"));
        let nodes = ready_cluster(&network, 3).await;
        nodes[0].register_all(&s, [1]);
        let register = || drop(nodes[0].store.register(&s, weighing(9.0)));
        race(&network, register, || edit(&nodes[1], change.clone())).await;
        assert_eq!(agreed(&nodes).await, Some(weighing(9.0)), "{change:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn several_edits_at_a_member_that_is_cut_off_undo_nothing() {
    for registers_again in [false, true] {
        let (network, s) = (Network::new(), service("a"));
        let nodes = ready_cluster(&network, 3).await;
        nodes[0].register_all(&s, [1]);
        millis(100).await;
        network.isolate(MemberId(2));
        nodes[0].store.deregister(&s, &key(1));
        if registers_again {
            millis(100).await;
            nodes[2].store.register(&s, weighing(9.0)).unwrap();
        }
        for change in edits() {
            seconds(1).await;
            edit(&nodes[1], change);
        }
        network.heal();
        assert_eq!(agreed(&nodes).await, registers_again.then(|| weighing(9.0)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_does_not_bring_back_an_instance_whose_connection_has_ended() {
    let (network, s) = (Network::new(), service("a"));
    let mut nodes = ready_cluster(&network, 3).await;
    nodes[0].store.publish(CONNECTION, &s, vec![instance(1)]).unwrap();
    millis(100).await;
    // Only member 3 hears of the end.
    network.cut(MemberId(1), MemberId(2));
    nodes[0].store.end(CONNECTION, Ending::Closed);
    millis(100).await;
    nodes.remove(0).kill(&network);
    edit(&nodes[0], disable());
    assert_eq!(agreed(&nodes).await, None);
}

#[tokio::test(start_paused = true)]
async fn an_edit_does_not_bring_an_expired_instance_back_even_for_a_moment() {
    let (network, s) = (Network::new(), service("a"));
    let nodes = ready_cluster(&network, 3).await;
    nodes[0].register_all(&s, [1]);
    millis(100).await;
    network.isolate(MemberId(2));
    eventually("expired", Duration::from_secs(60), || nodes[0].ports(&s).is_empty()).await;
    seconds(1).await;
    edit(&nodes[1], disable());
    let notified = nodes[0].notified.count();
    network.heal();
    assert_eq!(agreed(&nodes).await, None);
    assert_eq!(nodes[0].notified.count(), notified);
}

#[tokio::test(start_paused = true)]
async fn marks_of_a_connection_that_does_not_answer_undo_nothing() {
    for registers_again in [false, true] {
        let (network, s) = (Network::new(), service("a"));
        let nodes = ready_cluster(&network, 3).await;
        nodes[1].store.publish(CONNECTION, &s, vec![instance(1)]).unwrap();
        millis(100).await;
        network.isolate(MemberId(2));
        match registers_again {
            true => drop(nodes[0].store.register(&s, weighing(9.0))),
            false => drop(nodes[0].store.deregister(&s, &key(1))),
        }
        for answers in [false, true] {
            millis(100).await;
            assert_eq!(nodes[1].store.set_answering(CONNECTION, answers).await, 1);
        }
        network.heal();
        assert_eq!(agreed(&nodes).await, registers_again.then(|| weighing(9.0)));
    }
}

#[tokio::test(start_paused = true)]
async fn an_edit_stays_if_the_client_reconnects_at_the_same_time() {
    let (network, s) = (Network::new(), service("a"));
    let nodes = ready_cluster(&network, 3).await;
    nodes[0].store.publish(CONNECTION, &s, vec![instance(1)]).unwrap();
    let reconnect = || drop(nodes[2].store.publish(CONNECTION, &s, vec![instance(1)]));
    race(&network, reconnect, || edit(&nodes[1], disable())).await;
    assert!(!agreed(&nodes).await.unwrap().enabled);
    assert_eq!(
        nodes[0].store.lease(&s, &key(1)).unwrap().connected_to,
        Some(MemberId(3))
    );
}

#[tokio::test(start_paused = true)]
async fn an_edit_stays_if_the_client_changes_another_field_at_the_same_time() {
    let (network, s) = (Network::new(), service("a"));
    let nodes = ready_cluster(&network, 3).await;
    nodes[0].store.publish(CONNECTION, &s, vec![instance(1)]).unwrap();
    let change = || drop(nodes[0].store.publish(CONNECTION, &s, vec![weighing(9.0)]));
    race(&network, change, || edit(&nodes[1], disable())).await;
    let listed = agreed(&nodes).await.unwrap();
    assert_eq!((listed.enabled, listed.weight.get()), (false, 9.0));
}

#[tokio::test(start_paused = true)]
async fn a_registration_stays_that_follows_the_deregistration_and_precedes_the_refutation() {
    let (network, s) = (Network::new(), service("a"));
    let nodes = ready_cluster(&network, 3).await;
    nodes[0].register_all(&s, [1]);
    millis(100).await;
    network.isolate(MemberId(3));
    network.delay(MemberId(1), MemberId(2), Duration::from_millis(50));
    nodes[0].store.deregister(&s, &key(1));
    millis(10).await;
    nodes[2].store.register(&s, weighing(9.0)).unwrap();
    millis(10).await;
    edit(&nodes[1], disable());
    millis(200).await;
    assert!(nodes[1].ports(&s).is_empty());
    network.heal();
    assert_eq!(agreed(&nodes).await, Some(weighing(9.0)));
}

#[tokio::test(start_paused = true)]
async fn a_newer_registration_whose_client_has_died_behind_a_partition_does_not_undo_the_expiry() {
    let (network, s) = (Network::new(), service("a"));
    let nodes = ready_cluster(&network, 3).await;
    nodes[0].register_all(&s, [1]);
    millis(100).await;
    network.isolate(MemberId(2));
    nodes[1].store.register(&s, weighing(9.0)).unwrap();
    eventually("expired", Duration::from_secs(60), || nodes[0].ports(&s).is_empty()).await;
    seconds(5).await;
    let notified = nodes[0].notified.count();
    network.heal();
    assert_eq!(agreed(&nodes).await, None);
    assert_eq!(nodes[0].notified.count(), notified);
}
