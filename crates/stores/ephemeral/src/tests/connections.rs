//! Instances whose lease is a connection.

use super::cluster::*;
use crate::{Beat, Config, Ending, Error};
use muster_model::{
    ConnectionId, Editor, Instance, InstanceEdit, MemberId, Metadata, MetadataEdit, ServiceKey, Weight,
};
use muster_transport::memory::Network;
use std::time::Duration;

const ONE: ConnectionId = ConnectionId(1);
const TWO: ConnectionId = ConnectionId(2);

fn with_weight(port: u16, weight: f64) -> Instance {
    let mut instance = instance(port);
    instance.weight = Weight::new(weight).unwrap();
    instance
}

impl TestNode {
    pub(super) fn publish(&self, connection: ConnectionId, service: &ServiceKey, ports: &[u16]) {
        let instances = ports.iter().map(|port| instance(*port)).collect();
        self.store.publish(connection, service, instances).unwrap();
    }

    pub(super) fn end(&self, connection: ConnectionId) {
        self.store.end(connection, Ending::Closed);
    }

    pub(super) fn weight(&self, service: &ServiceKey, port: u16) -> Option<f64> {
        self.store
            .instance(service, &key(port))
            .map(|instance| instance.weight.get())
    }
}

fn notified(nodes: &[TestNode]) -> Vec<usize> {
    nodes.iter().map(|node| node.notified.count()).collect()
}

fn all_list(nodes: &[TestNode], service: &ServiceKey, ports: &[u16]) {
    for node in nodes {
        assert_eq!(node.ports(service), ports, "at {}", node.id);
    }
}

#[tokio::test(start_paused = true)]
async fn instances_of_an_open_connection_stay_healthy_everywhere_whatever_timeouts_their_metadata_has() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=60).collect();
    let instances = ports.iter().map(|port| timed(*port, 500, 1_000, 2_000)).collect();
    nodes[0].store.publish(ONE, &s, instances).unwrap();
    millis(20).await;
    let before = notified(&nodes);
    seconds(120).await;
    all_list(&nodes, &s, &ports);
    assert_eq!(notified(&nodes), before, "no instance was marked or removed");
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_connection_removes_its_instances_everywhere_at_once() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    nodes[0].publish(TWO, &s, &[3]);
    millis(20).await;
    nodes[0].end(ONE);
    millis(20).await;
    all_list(&nodes, &s, &[3]);
    assert_eq!(nodes[1].store.beat(&s, &key(1)), Beat::Unknown);
    nodes[0].end(TWO);
    assert!(
        nodes[0].store.node.store.publications.is_empty(),
        "the connections leave nothing behind"
    );
}

#[tokio::test(start_paused = true)]
async fn a_list_replaces_the_previous_one_and_an_empty_list_is_stored() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    nodes[0].publish(ONE, &s, &[2, 3, 3]);
    millis(20).await;
    all_list(&nodes, &s, &[2, 3]);
    nodes[0].publish(ONE, &s, &[]);
    millis(20).await;
    all_list(&nodes, &s, &[]);
    assert_eq!(nodes[0].store.published_by(ONE), [(s.clone(), Vec::new())]);
    nodes[0].publish(ONE, &s, &[4]);
    nodes[0].store.withdraw(ONE, &s, &key(99));
    millis(20).await;
    all_list(&nodes, &s, &[]);
    assert!(nodes[0].store.published_by(ONE).is_empty());
    nodes[0].store.withdraw(ONE, &s, &key(99));
}

#[tokio::test(start_paused = true)]
async fn publishing_the_same_list_again_notifies_nobody() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    let before = (notified(&nodes), nodes[0].store.digest());
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    assert_eq!(
        (notified(&nodes), nodes[0].store.digest()),
        before,
        "nothing was sent to the other members"
    );
}

#[tokio::test(start_paused = true)]
async fn a_client_that_opens_a_new_connection_before_it_closes_the_old_one_is_never_missing() {
    for same_node in [true, false] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        let newer = if same_node { &nodes[0] } else { &nodes[1] };
        nodes[0].publish(ONE, &s, &[1]);
        millis(20).await;
        let before = notified(&nodes);
        newer.publish(TWO, &s, &[1]);
        millis(20).await;
        nodes[0].end(ONE);
        seconds(40).await;
        all_list(&nodes, &s, &[1]);
        assert_eq!(
            notified(&nodes),
            before,
            "no subscriber was notified; same node: {same_node}"
        );
        newer.end(TWO);
        millis(20).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_closes_its_connection_and_registers_at_another_node_is_listed_again_at_once() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    // The removal gets a later timestamp than the new registration.
    nodes[0].clock.set_skew_ms(3_000);
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    nodes[0].end(ONE);
    nodes[1].publish(ONE, &s, &[1]);
    millis(50).await;
    all_list(&nodes, &s, &[1]);
    seconds(40).await;
    all_list(&nodes, &s, &[1]);
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn when_the_newer_of_two_connections_with_the_same_address_ends_the_other_one_is_listed_without_a_gap() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    for (connection, weight) in [(ONE, 1.0), (TWO, 2.0)] {
        nodes[0]
            .store
            .publish(connection, &s, vec![with_weight(1, weight)])
            .unwrap();
        millis(20).await;
        assert_eq!(nodes[2].weight(&s, 1), Some(weight));
    }
    let before = notified(&nodes);
    nodes[0].end(TWO);
    millis(20).await;
    assert!(nodes.iter().all(|node| node.weight(&s, 1) == Some(1.0)));
    assert_eq!(
        notified(&nodes),
        before.iter().map(|count| count + 1).collect::<Vec<_>>(),
        "one change without a removal before it"
    );
    seconds(40).await;
    all_list(&nodes, &s, &[1]);
    nodes[0].end(ONE);
    millis(20).await;
    all_list(&nodes, &s, &[]);
}

#[tokio::test(start_paused = true)]
async fn when_one_of_two_connections_to_two_nodes_with_the_same_address_ends_the_other_keeps_it_listed() {
    for newer_ends in [true, false] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        nodes[0].store.publish(ONE, &s, vec![with_weight(1, 1.0)]).unwrap();
        millis(20).await;
        nodes[1].store.publish(ONE, &s, vec![with_weight(1, 2.0)]).unwrap();
        millis(20).await;
        let (ends, stays, weight) = if newer_ends { (1, 0, 1.0) } else { (0, 1, 2.0) };
        nodes[ends].end(ONE);
        millis(50).await;
        assert!(nodes.iter().all(|node| node.weight(&s, 1) == Some(weight)));
        seconds(40).await;
        assert!(nodes.iter().all(|node| node.weight(&s, 1) == Some(weight)));
        nodes[stays].end(ONE);
        millis(50).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn instances_of_a_dead_nodes_connections_are_gone_after_thirty_five_seconds_unless_their_clients_have_moved() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=60).collect();
    nodes[0].publish(ONE, &s, &ports);
    seconds(42).await;
    nodes.remove(0).kill(&network);
    seconds(20).await;
    nodes[1].publish(ONE, &s, &[7]);
    seconds(4).await;
    for node in &nodes {
        let listed = node.store.instances(&s);
        assert_eq!(listed.len(), 60, "not before the leases end");
        assert!(
            listed.iter().all(|instance| instance.healthy),
            "they are never marked unhealthy"
        );
    }
    seconds(11).await;
    all_list(&nodes, &s, &[7]);
}

#[tokio::test(start_paused = true)]
async fn a_restarted_node_does_not_renew_the_leases_of_its_former_connections() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[2].publish(ONE, &s, &[1, 2, 3]);
    seconds(20).await;
    nodes.pop().unwrap().kill(&network);
    seconds(1).await;
    nodes.push(start(&network, 3, 3, Config::default()));
    eventually("it is ready", Duration::from_secs(8), || nodes[2].is_ready()).await;
    all_list(&nodes, &s, &[1, 2, 3]);
    assert!(nodes[2].store.published_by(ONE).is_empty());
    // A new connection with the same number.
    nodes[2].publish(ONE, &s, &[2]);
    nodes[0].publish(ONE, &s, &[3]);
    seconds(36).await;
    all_list(&nodes, &s, &[2, 3]);
}

#[tokio::test(start_paused = true)]
async fn instances_that_the_majority_removed_during_a_partition_return_afterwards_if_their_connection_is_open() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    nodes[0].publish(TWO, &s, &[3]);
    let edit = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    millis(20).await;
    nodes[1].store.edit(&s, &key(1), edit).unwrap();
    seconds(1).await;
    network.isolate(MemberId(1));
    seconds(60).await;
    all_list(&nodes[1..], &s, &[]);
    all_list(&nodes[..1], &s, &[1, 2, 3]);
    nodes[0].end(TWO);
    network.heal();
    seconds(10).await;
    all_list(&nodes, &s, &[1, 2]);
    assert!(
        nodes
            .iter()
            .all(|node| !node.store.instance(&s, &key(1)).unwrap().enabled),
        "a refutation does not undo an edit"
    );
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn a_deregistration_removes_an_instance_of_an_open_connection_which_may_publish_it_again() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    nodes[0].publish(TWO, &s, &[1]);
    millis(20).await;
    nodes[1].store.deregister(&s, &key(1)).unwrap();
    seconds(40).await;
    all_list(&nodes, &s, &[2]);
    let published = nodes[0].store.published_by(ONE);
    assert_eq!(
        published[0].1.len(),
        1,
        "the connection no longer publishes the removed instance"
    );
    nodes[0].publish(ONE, &s, &[1, 2]);
    millis(20).await;
    all_list(&nodes, &s, &[1, 2]);
    nodes[0].end(TWO);
    millis(20).await;
    all_list(&nodes, &s, &[1, 2]);
}

#[tokio::test(start_paused = true)]
async fn the_newest_registration_owns_the_lease_whether_a_connection_or_beats_renew_it() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    millis(20).await;
    let before = notified(&nodes);
    nodes[1].store.register(&s, instance(1)).unwrap();
    millis(20).await;
    nodes[0].end(ONE);
    millis(20).await;
    all_list(&nodes, &s, &[1]);
    seconds(16).await;
    assert_eq!(nodes[0].healthy(&s, 1), Some(false), "beats renew the lease now");
    nodes[2].publish(TWO, &s, &[1]);
    seconds(60).await;
    all_list(&nodes, &s, &[1]);
    assert_eq!(
        nodes[0].notified.count() - before[0],
        3,
        "three changes: port 2 removed, port 1 unhealthy, port 1 healthy; a change of the lease notifies nobody"
    );
    nodes[2].end(TWO);
    millis(20).await;
    all_list(&nodes, &s, &[]);
}

#[tokio::test(start_paused = true)]
async fn a_connection_takes_its_instance_back_when_a_client_that_took_it_over_stops_sending_beats() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    // With 30 ports, each member is responsible for some of them.
    let ports: Vec<u16> = (1..=30).collect();
    nodes[0].publish(ONE, &s, &ports);
    millis(20).await;
    for port in &ports {
        nodes[1].store.register(&s, with_weight(*port, 5.0)).unwrap();
    }
    millis(20).await;
    assert_eq!(nodes[2].weight(&s, 7), Some(5.0));
    seconds(40).await;
    for port in &ports {
        for node in &nodes {
            assert_eq!(node.healthy(&s, *port), Some(true), "at {}", node.id);
            assert_eq!(node.weight(&s, *port), Some(1.0), "as the connection publishes it");
        }
    }
    nodes[0].end(ONE);
    millis(20).await;
    all_list(&nodes, &s, &[]);
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_connection_does_not_remove_a_newer_registration_with_beats_that_its_node_does_not_know() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 2).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    network.isolate(MemberId(1));
    nodes[1].store.register(&s, with_weight(1, 3.0)).unwrap();
    millis(20).await;
    nodes[0].end(ONE);
    network.heal();
    seconds(5).await;
    all_list(&nodes, &s, &[1]);
    seconds(36).await;
    all_list(&nodes, &s, &[]);
}

#[tokio::test(start_paused = true)]
async fn a_client_can_remove_what_its_lost_connection_to_a_dead_node_published_and_nothing_else() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    nodes[1].publish(ONE, &s, &[2]);
    nodes[2].publish(ONE, &s, &[3]);
    nodes[1].store.register(&s, timed(4, 5_000, 60_000, 60_000)).unwrap();
    seconds(1).await;
    nodes.remove(0).kill(&network);
    seconds(6).await;
    for port in 1..=5 {
        nodes[0].store.withdraw(TWO, &s, &key(port));
    }
    millis(50).await;
    all_list(&nodes, &s, &[2, 3, 4]);
    seconds(40).await;
    all_list(&nodes, &s, &[2, 3, 4]);
}

#[tokio::test(start_paused = true)]
async fn instances_of_connections_that_end_while_their_node_drains_stay_for_thirty_seconds() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    nodes[0].publish(TWO, &s, &[3]);
    seconds(7).await;
    let before = notified(&nodes);
    nodes[0].store.begin_drain();
    nodes[0].store.withdraw(TWO, &s, &key(3));
    nodes[0].end(ONE);
    nodes[0].end(TWO);
    nodes[0].store.drain(Duration::from_secs(2)).await;
    nodes.remove(0).kill(&network);
    seconds(20).await;
    all_list(&nodes, &s, &[1, 2]);
    nodes[1].publish(ONE, &s, &[2]);
    seconds(4).await;
    assert_eq!(nodes[0].ports(&s), [1, 2]);
    assert_eq!(
        nodes[0].notified.count(),
        before[1] + 1,
        "the withdrawn instance is removed at once"
    );
    seconds(12).await;
    all_list(&nodes, &s, &[2]);
}

#[tokio::test(start_paused = true)]
async fn connections_that_ended_while_their_node_was_suspended_remove_no_client_that_has_moved() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    nodes[0].publish(TWO, &s, &[2]);
    seconds(7).await;
    tokio::time::advance(Duration::from_secs(4)).await;
    let before = notified(&nodes);
    nodes[0].end(ONE);
    nodes[0].end(TWO);
    all_list(&nodes, &s, &[1, 2]);
    seconds(2).await;
    nodes[1].publish(ONE, &s, &[1]);
    seconds(35).await;
    all_list(&nodes, &s, &[1]);
    assert_eq!(
        notified(&nodes),
        before.iter().map(|count| count + 1).collect::<Vec<_>>()
    );
    // Later ends remove instances as usual.
    nodes[1].end(ONE);
    millis(20).await;
    all_list(&nodes, &s, &[]);
}

#[tokio::test(start_paused = true)]
async fn an_edit_does_not_take_the_lease_from_the_connection() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    let edit = InstanceEdit {
        weight: Some(Weight::new(9.0).unwrap()),
        ..InstanceEdit::default()
    };
    nodes[1].store.edit(&s, &key(1), edit).unwrap();
    seconds(60).await;
    assert!(nodes.iter().all(|node| node.weight(&s, 1) == Some(9.0)));
    nodes[0].end(ONE);
    millis(20).await;
    all_list(&nodes, &s, &[]);
}

fn by_anna(enabled: bool) -> InstanceEdit {
    InstanceEdit {
        enabled: Some(enabled),
        by: Some(Editor {
            name: "user:anna".into(),
            at_ms: 1,
        }),
        ..InstanceEdit::default()
    }
}

/// The client loses its connection, and connects again to another node or to the same one.
#[tokio::test(start_paused = true)]
async fn an_operators_edit_survives_every_kind_of_reconnect() {
    for (to, ending, pause_ms) in [
        (0, None, 20),
        (1, None, 20),
        (1, Some(Ending::Closed), 9_000),
        (0, Some(Ending::Closed), 20),
        (2, Some(Ending::Evicted), 25_000),
    ] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        let disabled = || {
            nodes
                .iter()
                .all(|node| !node.store.instance(&s, &key(1)).unwrap().enabled)
        };
        nodes[0].publish(ONE, &s, &[1]);
        millis(20).await;
        nodes[1].store.edit(&s, &key(1), by_anna(false)).unwrap();
        millis(20).await;
        if let Some(ending) = ending {
            nodes[0].store.end(ONE, ending);
            millis(pause_ms).await;
        }
        nodes[to].publish(TWO, &s, &[1]);
        millis(20).await;
        assert!(disabled(), "{to} {ending:?}");
        // The broken connection ends late, or the new one ends first.
        nodes[0].end(ONE);
        millis(20).await;
        assert!(disabled(), "{to} {ending:?}: the earlier connection has ended");
        assert!(all_equal(&nodes));
    }
}

#[tokio::test(start_paused = true)]
async fn an_operators_edit_ends_with_the_life_of_the_registration() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    let mut other = instance(1);
    other.weight = Weight::new(2.0).unwrap();
    let leaves: [&dyn Fn(); 3] = [
        &|| drop(nodes[0].store.withdraw(ONE, &s, &key(1))),
        &|| {
            nodes[2].store.deregister(&s, &key(1));
        },
        &|| drop(nodes[0].store.publish(TWO, &s, vec![other.clone()]).unwrap()),
    ];
    for leave in leaves {
        nodes[0].publish(ONE, &s, &[1]);
        millis(20).await;
        nodes[1].store.edit(&s, &key(1), by_anna(false)).unwrap();
        millis(20).await;
        leave();
        millis(20).await;
        nodes[0].publish(ONE, &s, &[1]);
        millis(20).await;
        assert!(
            nodes
                .iter()
                .all(|node| *node.store.instance(&s, &key(1)).unwrap() == instance(1))
        );
    }
    nodes[0].end(TWO);
    nodes[1].store.edit(&s, &key(1), by_anna(false)).unwrap();
    millis(20).await;
    nodes[0].end(ONE);
    seconds(11).await;
    nodes[1].publish(TWO, &s, &[1]);
    millis(20).await;
    assert!(
        nodes[0].store.instance(&s, &key(1)).unwrap().enabled,
        "the client was away for longer than a reconnect takes"
    );
}

/// Two connections to one node publish the same instance, which an operator has disabled.
#[tokio::test(start_paused = true)]
async fn an_operators_edit_stays_when_the_next_connection_takes_over() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    nodes[0].publish(TWO, &s, &[1]);
    millis(20).await;
    nodes[1].store.edit(&s, &key(1), by_anna(false)).unwrap();
    millis(20).await;
    nodes[0].end(TWO);
    millis(20).await;
    assert!(
        nodes
            .iter()
            .all(|node| !node.store.instance(&s, &key(1)).unwrap().enabled)
    );
    nodes[0].store.edit(&s, &key(1), by_anna(true)).unwrap();
    millis(20).await;
    assert!(
        nodes
            .iter()
            .all(|node| *node.store.instance(&s, &key(1)).unwrap() == instance(1))
    );
}

/// Two connections to two nodes publish the same instance. When the newer one ends, the other node lists the instance again.
#[tokio::test(start_paused = true)]
async fn an_operators_edit_stays_when_the_connection_to_another_node_takes_over() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    for (node, connection) in [(0, ONE), (1, TWO)] {
        nodes[node].publish(connection, &s, &[1]);
        millis(20).await;
    }
    nodes[1].store.edit(&s, &key(1), by_anna(false)).unwrap();
    millis(20).await;
    nodes[1].end(TWO);
    millis(50).await;
    let is_disabled = |node: &TestNode| !node.store.instance(&s, &key(1)).unwrap().enabled;
    assert!(nodes.iter().all(is_disabled));
}

#[tokio::test(start_paused = true)]
async fn the_drain_of_a_process_ends_with_it_wherever_the_next_process_connects() {
    for (next_node, is_old_closed) in [(0, true), (1, true), (0, false), (1, false)] {
        let nodes = ready_cluster(&Network::new(), 2).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1]);
        let drain = InstanceEdit {
            by: by_anna(false).by,
            ..InstanceEdit::disable_until_restart()
        };
        nodes[0].store.edit(&s, &key(1), drain).unwrap();
        millis(20).await;
        assert!(!nodes[1].store.instance(&s, &key(1)).unwrap().enabled);
        if is_old_closed {
            nodes[0].end(ONE);
        }
        seconds(1).await;
        nodes[next_node].publish(TWO, &s, &[1]);
        seconds(1).await;
        nodes[0].end(ONE);
        seconds(3).await;
        for node in &nodes {
            let listed = node.store.instance(&s, &key(1)).unwrap();
            assert_eq!(*listed, instance(1), "{next_node} {is_old_closed}");
        }
    }
}

/// The client has moved to another node and deregisters there what it had published at the first one.
#[tokio::test(start_paused = true)]
async fn an_operators_edit_ends_when_the_client_deregisters_at_another_node() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    nodes[0].store.edit(&s, &key(1), by_anna(false)).unwrap();
    nodes[0].store.end(ONE, Ending::Evicted);
    millis(20).await;
    nodes[1].store.withdraw(TWO, &s, &key(1));
    millis(20).await;
    all_list(&nodes, &s, &[]);
    nodes[1].publish(TWO, &s, &[1]);
    millis(20).await;
    let is_new = |node: &TestNode| *node.store.instance(&s, &key(1)).unwrap() == instance(1);
    assert!(nodes.iter().all(is_new));
}

/// The machine of a client is gone, or its program does not answer.
#[tokio::test(start_paused = true)]
async fn instances_of_a_client_that_does_not_answer_are_unhealthy_everywhere_until_it_answers() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    nodes[0].publish(TWO, &s, &[2]);
    millis(20).await;
    nodes[1].publish(ONE, &s, &[2]);
    millis(20).await;
    nodes[0].store.edit(&s, &key(1), by_anna(false)).unwrap();
    assert_eq!(nodes[0].store.set_answering(ONE, false).await, 1);
    assert_eq!(
        nodes[0].store.set_answering(TWO, false).await,
        0,
        "another node has the client now"
    );
    seconds(40).await;
    for node in &nodes {
        assert_eq!((node.healthy(&s, 1), node.healthy(&s, 2)), (Some(false), Some(true)));
    }
    assert_eq!(nodes[0].store.set_answering(ONE, true).await, 1);
    seconds(3).await;
    for node in &nodes {
        let answering = node.store.instance(&s, &key(1)).unwrap();
        assert!(answering.healthy && !answering.enabled, "the edit stays");
    }
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn a_beat_for_an_instance_of_a_connection_is_answered_and_changes_nothing() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    let mut unhealthy = instance(1);
    unhealthy.healthy = false;
    nodes[0].store.publish(ONE, &s, vec![unhealthy]).unwrap();
    millis(20).await;
    let before = notified(&nodes);
    for node in &nodes {
        assert!(matches!(node.store.beat(&s, &key(1)), Beat::Renewed { .. }));
        assert_eq!(
            node.healthy(&s, 1),
            Some(false),
            "its client decides whether it is healthy"
        );
    }
    assert_eq!(notified(&nodes), before);
}

/// A client of version 1.x and a connection use the same address.
#[tokio::test(start_paused = true)]
async fn when_a_connection_ends_an_instance_with_beats_stays_listed_and_beats_renew_its_lease() {
    for at in [0, 2] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1, 2]);
        let client = |port| matches!(nodes[at].store.beat(&s, &key(port)), Beat::Renewed { .. });
        seconds(1).await;
        assert!(client(1) && client(2));
        seconds(13).await;
        assert!(client(1));
        seconds(4).await;
        let before = notified(&nodes);
        nodes[0].end(ONE);
        millis(20).await;
        all_list(&nodes, &s, &[1]);
        let one_gone: Vec<usize> = before.iter().map(|count| count + 1).collect();
        assert_eq!(notified(&nodes), one_gone, "a beat of 17 seconds ago is too old");
        assert!(client(1) && nodes[0].store.node.store.publications.is_empty());
        seconds(16).await;
        assert_eq!(nodes[1].healthy(&s, 1), Some(false), "only beats renew its lease now");
        seconds(16).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_loses_its_instances_unless_this_node_has_lost_the_majority() {
    for cut in [false, true] {
        let network = Network::new();
        let nodes = ready_cluster(&network, 3).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1]);
        nodes[0].publish(TWO, &s, &[2]);
        seconds(1).await;
        if cut {
            network.isolate(MemberId(1));
        }
        seconds(10).await;
        nodes[0].store.end(ONE, Ending::Silent);
        nodes[0].store.end(TWO, Ending::Closed);
        seconds(10).await;
        let kept: &[u16] = if cut { &[1] } else { &[] };
        assert_eq!(
            nodes[0].ports(&s),
            kept,
            "the closed connection loses its instance in both cases"
        );
        network.heal();
        seconds(35).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn instances_of_an_evicted_connection_stay_for_thirty_seconds() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1, 2]);
    seconds(60).await;
    let before = notified(&nodes);
    nodes[0].store.end(ONE, Ending::Evicted);
    seconds(28).await;
    nodes[1].publish(TWO, &s, &[2]);
    millis(20).await;
    assert_eq!(notified(&nodes), before, "no subscriber was notified");
    seconds(4).await;
    all_list(&nodes, &s, &[2]);
}

const EARLY: Ending = Ending::ClosedEarly(Duration::from_secs(10));

#[tokio::test(start_paused = true)]
async fn instances_of_a_client_that_moves_twice_stay_until_it_had_the_time_to_register_again() {
    for (first, second) in [(1, 2), (1, 1), (0, 0)] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1, 2]);
        millis(20).await;
        let before = notified(&nodes);
        nodes[0].store.end(ONE, Ending::Evicted);
        nodes[first].publish(TWO, &s, &[1, 2]);
        nodes[first].store.end(TWO, EARLY);
        seconds(9).await;
        nodes[second].publish(ConnectionId(3), &s, &[2]);
        millis(20).await;
        assert_eq!(notified(&nodes), before, "no subscriber was notified");
        seconds(2).await;
        all_list(&nodes, &s, &[2]);
    }
}

#[tokio::test(start_paused = true)]
async fn instances_of_a_client_that_has_not_moved_leave_at_once_however_early_it_stops() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    // The second connection is that of the same program after a restart.
    for (node, connection) in [(0, ONE), (1, TWO)] {
        nodes[node].publish(connection, &s, &[1]);
        nodes[node].publish(connection, &s, &[1]);
        nodes[node].store.end(connection, EARLY);
        millis(20).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_leaves_loses_its_instances_and_keeps_those_that_it_publishes_afterwards() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=2_000).collect();
    nodes[0].publish(ONE, &s, &ports);
    nodes[0].store.leave(ONE);
    assert!(nodes[0].store.published_by(ONE).is_empty());
    // The instances are removed in slices, so most of them are still listed.
    assert!(nodes[0].ports(&s).len() > 1_000);
    nodes[0].publish(ONE, &s, &[7, 2_000]);
    seconds(1).await;
    all_list(&nodes, &s, &[7, 2_000]);
    nodes[0].store.begin_drain();
    nodes[0].store.leave(ONE);
    seconds(20).await;
    all_list(&nodes, &s, &[7, 2_000]);
}

#[tokio::test(start_paused = true)]
async fn a_long_list_is_removed_in_slices_and_other_tasks_run_in_between() {
    let nodes = ready_cluster(&Network::new(), 1).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &(1..=5_000).collect::<Vec<_>>());
    nodes[0].end(ONE);
    let list = nodes[0].store.publish(ONE, &s, vec![instance(1)]);
    assert_eq!(list, Err(Error::ConnectionEnded { connection: ONE }));
    let mut seen = vec![nodes[0].ports(&s).len()];
    while *seen.last().unwrap() > 0 {
        tokio::task::yield_now().await;
        seen.push(nodes[0].ports(&s).len());
    }
    assert!(seen.windows(2).all(|pair| pair[0] - pair[1] <= 300), "{seen:?}");
    assert!(nodes[0].store.node.store.publications.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_earlier_publisher_cannot_deregister_what_a_newer_one_publishes() {
    for newer in [0, 1] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1, 2]);
        millis(20).await;
        nodes[newer].publish(TWO, &s, &[1, 2]);
        millis(20).await;
        let before = notified(&nodes);
        nodes[0].publish(ONE, &service("b"), &[]);
        nodes[0].store.withdraw(ONE, &s, &key(1));
        seconds(40).await;
        assert_eq!(notified(&nodes), before);
        nodes[newer].publish(TWO, &s, &[2]);
        millis(20).await;
        all_list(&nodes, &s, &[2]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_is_superseded_only_when_another_client_registers_its_instance() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    let superseded = async || tokio::time::timeout(Duration::from_secs(1), nodes[0].store.superseded()).await;
    nodes[0].publish(ONE, &s, &[1, 2]);
    nodes[0].publish(ONE, &s, &[1]);
    millis(20).await;
    nodes[1].store.edit(&s, &key(1), InstanceEdit::default()).unwrap();
    nodes[1].publish(TWO, &s, &[3]);
    assert!(superseded().await.is_err());
    nodes[1].publish(TWO, &s, &[1, 3]);
    assert_eq!(superseded().await, Ok([ONE].into()), "by a connection to another node");
    nodes[0].publish(TWO, &s, &[1]);
    assert_eq!(superseded().await, Ok([ONE].into()), "by a connection to this node");
    nodes[0].store.register(&s, instance(1)).unwrap();
    assert_eq!(superseded().await, Ok([TWO].into()), "by a client that sends beats");
    nodes[0].end(ONE);
    nodes[0].end(TWO);
    assert!(superseded().await.is_err());
}

/// The member that edits the instance does not know yet that its connection has ended.
#[tokio::test(start_paused = true)]
async fn an_edit_by_a_member_that_missed_the_end_of_the_connection_does_not_bring_the_instance_back() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].publish(ONE, &s, &[1]);
    seconds(1).await;
    network.isolate(MemberId(1));
    nodes[0].end(ONE);
    seconds(1).await;
    let edit = InstanceEdit {
        enabled: Some(false),
        ..InstanceEdit::default()
    };
    nodes[1].store.edit(&s, &key(1), edit).unwrap();
    network.heal();
    seconds(10).await;
    all_list(&nodes, &s, &[]);
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn a_full_store_refuses_a_list_with_an_error_and_keeps_what_was_published() {
    let config = Config {
        instances_max: 3,
        ..Config::default()
    };
    let node = start(&Network::new(), 1, 1, config);
    let s = service("a");
    let full = Err(Error::Full { instances_max: 3 });
    let list = |ports: &[u16]| ports.iter().map(|port| instance(*port)).collect::<Vec<_>>();
    node.publish(ONE, &s, &[1]);
    assert_eq!(node.store.publish(ONE, &s, list(&[2, 3, 4, 5])), full);
    assert_eq!(node.ports(&s), [1]);
    assert_eq!(node.store.published_by(ONE)[0].1.len(), 1);
    assert_eq!(node.store.publish(TWO, &s, list(&[2, 3, 4])), full);
    assert!(node.store.published_by(TWO).is_empty());
    assert_eq!(node.ports(&s), [1]);
    node.publish(ONE, &s, &[1, 2, 3]);
    node.publish(ONE, &s, &[1, 2, 3]);
    let mut refused = 0;
    for name in 0..20 {
        let answer = node.store.publish(TWO, &service(&format!("empty{name}")), Vec::new());
        refused += usize::from(answer == full);
    }
    assert_eq!(refused, 18, "empty lists count, too: four of six rows are used");
}

#[tokio::test(start_paused = true)]
async fn a_list_that_arrives_after_the_end_of_its_connection_is_refused() {
    let node = start(&Network::new(), 1, 1, Config::default());
    let s = service("a");
    node.end(ONE);
    assert_eq!(
        node.store.publish(ONE, &s, vec![instance(1)]),
        Err(Error::ConnectionEnded { connection: ONE })
    );
    node.store.withdraw(ONE, &s, &key(1));
    node.end(ONE);
    assert!(node.ports(&s).is_empty() && node.store.node.store.publications.is_empty());
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_of_all_nodes_instances_of_connections_stay_for_thirty_seconds() {
    let dir = tempfile::tempdir().unwrap();
    let config = Config {
        snapshot_dir: Some(dir.path().to_owned()),
        ..Config::default()
    };
    let node = start(&Network::new(), 1, 1, config.clone());
    eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
    let s = service("a");
    node.store
        .publish(ONE, &s, vec![timed(1, 500, 1_000, 2_000), instance(2)])
        .unwrap();
    node.store.drain(Duration::from_secs(2)).await;
    node.tasks.shutdown().begin();
    let node = start(&Network::new(), 1, 1, config);
    eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
    seconds(20).await;
    assert_eq!(
        node.healthy(&s, 1),
        Some(true),
        "the instance still has the lease of a connection"
    );
    node.publish(ONE, &s, &[2]);
    seconds(12).await;
    assert_eq!(node.ports(&s), [2]);
}

/// A node that was isolated or suspended ends its connections late. It does not know where their clients are now.
#[tokio::test(start_paused = true)]
async fn the_late_end_of_a_connection_does_not_remove_its_client_from_the_node_that_it_has_moved_to() {
    end_late_after_a_move(2).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: ten rounds of a partition"]
async fn the_late_end_of_a_connection_does_not_remove_its_moved_client_in_ten_rounds() {
    end_late_after_a_move(10).await;
}

async fn end_late_after_a_move(rounds: usize) {
    // The order in which the other members receive the end is random.
    for round in 0..rounds {
        let network = Network::new();
        let nodes = ready_cluster(&network, 3).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1]);
        seconds(1).await;
        network.isolate(MemberId(1));
        seconds(5).await;
        nodes[1].publish(TWO, &s, &[1]);
        seconds(20).await;
        all_list(&nodes[1..], &s, &[1]);
        nodes[0].end(ONE);
        seconds(1).await;
        let before = nodes[2].notified.count();
        network.heal();
        seconds(20).await;
        all_list(&nodes, &s, &[1]);
        let notified = nodes[2].notified.count() - before;
        assert_eq!(
            notified, 0,
            "subscribers at the third node were notified of a removal, round {round}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_list_that_does_not_fit_changes_no_instance_of_others() {
    let network = Network::new();
    let config = Config {
        instances_max: 2,
        ..Config::default()
    };
    let nodes = vec![start(&network, 1, 1, config)];
    settle(&nodes).await;
    let s = service("a");
    nodes[0].store.register(&s, instance(1)).unwrap();
    nodes[0].store.register(&s, instance(9)).unwrap();
    let list = vec![instance(1), instance(2)];
    assert!(nodes[0].store.publish(ONE, &s, list).is_err());
    assert_eq!(nodes[0].ports(&s), [1, 9]);
}

/// The client has lost its connection without notice, has connected again, and then deregisters. The node of the broken
/// connection detects that only 25 seconds later.
#[tokio::test(start_paused = true)]
async fn a_deregistered_instance_is_not_brought_back_by_the_clients_own_broken_connection() {
    for newer in [0, 1] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1]);
        seconds(10).await;
        nodes[newer].publish(TWO, &s, &[1]);
        seconds(1).await;
        nodes[newer].store.withdraw(TWO, &s, &key(1));
        seconds(1).await;
        all_list(&nodes, &s, &[]);
    }
}

/// Two replicas register one address, such as the name of their Kubernetes Service.
#[tokio::test(start_paused = true)]
async fn an_address_stays_listed_without_a_gap_when_the_newer_of_two_living_replicas_leaves() {
    for (newer, deregisters) in [(0, true), (1, true), (1, false)] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        let s = service("a");
        nodes[0].store.publish(ONE, &s, vec![with_weight(1, 3.0)]).unwrap();
        millis(20).await;
        nodes[newer].publish(TWO, &s, &[1]);
        millis(20).await;
        nodes[0].store.confirm(ONE);
        seconds(2).await;
        nodes.iter().for_each(|node| node.notified.guard([1].into()));
        if deregisters {
            nodes[newer].store.withdraw(TWO, &s, &key(1));
        }
        nodes[newer].end(TWO);
        seconds(3).await;
        for node in &nodes {
            assert_eq!((node.weight(&s, 1), node.notified.missed()), (Some(3.0), [].into()));
        }
        nodes[0].store.withdraw(ONE, &s, &key(1));
        millis(20).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_answers_only_after_the_other_has_deregistered_is_listed_again() {
    for newer in [0, 1] {
        let nodes = ready_cluster(&Network::new(), 2).await;
        let s = service("a");
        nodes[0].publish(ONE, &s, &[1, 2]);
        millis(20).await;
        nodes[newer].publish(TWO, &s, &[1, 2]);
        nodes[newer].publish(TWO, &s, &[2]);
        millis(20).await;
        all_list(&nodes, &s, &[2]);
        nodes[1].store.deregister(&s, &key(2));
        millis(20).await;
        nodes[0].store.confirm(ONE);
        millis(20).await;
        all_list(&nodes, &s, &[1]);
    }
}

fn pairs(pairs: &[(&str, &str)]) -> Metadata {
    pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

#[tokio::test(start_paused = true)]
async fn an_operators_edit_passes_to_a_replica_with_other_values() {
    let replica = |pod, weight| Instance {
        metadata: pairs(&[("pod", pod), ("old", "1")]),
        ..with_weight(1, weight)
    };
    for newer in [0, 1] {
        for how in ["deregisters", "closes", "falls silent", "deregisters before the answer"] {
            let nodes = ready_cluster(&Network::new(), 2).await;
            let (s, store) = (service("a"), &nodes[newer].store);
            nodes[0].store.publish(ONE, &s, vec![replica("a", 3.0)]).unwrap();
            millis(20).await;
            store.publish(TWO, &s, vec![replica("b", 1.0)]).unwrap();
            millis(20).await;
            if how != "deregisters before the answer" {
                nodes[0].store.confirm(ONE);
            }
            seconds(2).await;
            let edit = InstanceEdit {
                metadata: Some(MetadataEdit::Replace(pairs(&[("pod", "b"), ("new", "1")]))),
                ..by_anna(false)
            };
            store.edit(&s, &key(1), edit).unwrap();
            match how {
                "closes" => nodes[newer].end(TWO),
                "falls silent" => {
                    millis(20).await;
                    store.set_answering(TWO, false).await;
                }
                _ => drop(store.withdraw(TWO, &s, &key(1))),
            }
            seconds(12).await;
            nodes[0].store.confirm(ONE);
            millis(20).await;
            for node in &nodes {
                let listed = node.store.instance(&s, &key(1)).unwrap();
                assert_eq!(
                    (listed.enabled, listed.healthy, listed.weight.get(), &listed.metadata),
                    (false, true, 3.0, &pairs(&[("pod", "a"), ("new", "1")])),
                    "the replica at {newer} {how}"
                );
            }
            nodes[0].store.publish(ONE, &s, vec![replica("a", 3.0)]).unwrap();
            assert!(!nodes[0].store.instance(&s, &key(1)).unwrap().enabled);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_an_operator_has_removed_gets_no_lease() {
    let (s, nodes) = (service("a"), ready_cluster(&Network::new(), 2).await);
    for node in &nodes {
        node.publish(ONE, &s, &[1]);
        millis(20).await;
    }
    nodes[0].store.confirm(ONE);
    seconds(2).await;
    nodes[1].store.deregister(&s, &key(1));
    millis(20).await;
    nodes[1].publish(ONE, &s, &[1]);
    nodes[1].store.withdraw(ONE, &s, &key(1));
    millis(20).await;
    all_list(&nodes, &s, &[]);
}

/// Returns two nodes. The port 1 is parked in the connection `ONE` of the first.
async fn with_parked_address(s: &ServiceKey) -> Vec<TestNode> {
    let nodes = ready_cluster(&Network::new(), 2).await;
    nodes[0].publish(ONE, s, &[1]);
    nodes[0].publish(TWO, s, &[1]);
    nodes[0].store.withdraw(TWO, s, &key(1));
    millis(20).await;
    nodes
}

#[tokio::test(start_paused = true)]
async fn an_operator_removes_a_parked_address_for_good() {
    for at in [0, 1] {
        let s = service("a");
        let nodes = with_parked_address(&s).await;
        assert_eq!(nodes[at].store.deregister(&s, &key(1)), None, "it was not listed");
        millis(20).await;
        nodes[0].store.confirm(ONE);
        millis(20).await;
        all_list(&nodes, &s, &[]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_parked_replica_that_answers_waits_behind_a_newer_registration() {
    for newer in [0, 1] {
        let s = service("a");
        let nodes = with_parked_address(&s).await;
        nodes[newer].store.publish(TWO, &s, vec![with_weight(1, 3.0)]).unwrap();
        millis(20).await;
        nodes[0].store.confirm(ONE);
        seconds(2).await;
        for node in &nodes {
            assert_eq!(node.weight(&s, 1), Some(3.0));
            node.notified.guard([1].into());
        }
        nodes[newer].store.withdraw(TWO, &s, &key(1));
        seconds(3).await;
        for node in &nodes {
            assert_eq!((node.weight(&s, 1), node.notified.missed()), (Some(1.0), [].into()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_list_whose_metadata_does_not_fit_changes_nothing() {
    let config = Config {
        instances_max: 10,
        ..Config::default()
    };
    let (s, node) = (service("a"), start(&Network::new(), 1, 1, config));
    let long = |port| Instance {
        metadata: pairs(&[("k", &"x".repeat(13_000))]),
        ..instance(port)
    };
    node.publish(ONE, &s, &[1, 2]);
    let refused = node.store.publish(ONE, &s, vec![long(1), long(2)]);
    assert_eq!(refused, Err(Error::Full { instances_max: 10 }));
    assert_eq!(*node.store.instance(&s, &key(1)).unwrap(), instance(1));
    node.store.publish(ONE, &s, vec![long(1), instance(2)]).unwrap();
    node.register_all(&s, 3..=4);
}

#[tokio::test(start_paused = true)]
async fn an_address_leaves_within_two_seconds_when_both_replicas_deregister_together() {
    let nodes = ready_cluster(&Network::new(), 2).await;
    let s = service("a");
    for node in &nodes {
        node.publish(ONE, &s, &[1]);
        millis(20).await;
    }
    nodes[0].store.confirm(ONE);
    seconds(2).await;
    for node in &nodes {
        node.store.withdraw(ONE, &s, &key(1));
    }
    seconds(2).await;
    all_list(&nodes, &s, &[]);
}

#[tokio::test(start_paused = true)]
async fn an_operators_edit_ends_when_both_replicas_have_deregistered_and_stays_when_their_connections_have_ended() {
    for (order, pause_ms) in [([0, 1], 0), ([1, 0], 0), ([0, 1], 500), ([1, 0], 500)] {
        for deregisters in [true, false] {
            let nodes = ready_cluster(&Network::new(), 2).await;
            let s = service("a");
            for node in &nodes {
                node.publish(ONE, &s, &[1]);
                millis(20).await;
            }
            nodes[0].store.confirm(ONE);
            nodes[1].store.edit(&s, &key(1), by_anna(false)).unwrap();
            seconds(2).await;
            for node in order.map(|at| &nodes[at]) {
                match deregisters {
                    true => drop(node.store.withdraw(ONE, &s, &key(1))),
                    false => node.end(ONE),
                }
                millis(pause_ms).await;
            }
            seconds(3).await;
            nodes[0].publish(TWO, &s, &[1]);
            let is_enabled = nodes[0].store.instance(&s, &key(1)).unwrap().enabled;
            assert_eq!(is_enabled, deregisters, "{order:?} after {pause_ms} ms");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_address_is_healthy_while_one_of_its_replicas_answers() {
    let nodes = ready_cluster(&Network::new(), 1).await;
    let (s, node) = (service("a"), &nodes[0]);
    node.publish(ONE, &s, &[1]);
    node.publish(TWO, &s, &[1]);
    node.store.confirm(ONE);
    node.store.set_answering(TWO, false).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
    node.store.set_answering(ONE, false).await;
    assert_eq!(node.healthy(&s, 1), Some(false));
    node.store.set_answering(TWO, true).await;
    assert_eq!(node.healthy(&s, 1), Some(true));
}

#[tokio::test(start_paused = true)]
async fn long_metadata_uses_the_room_of_several_instances_until_it_is_gone() {
    let config = Config {
        instances_max: 10,
        ..Config::default()
    };
    let node = start(&Network::new(), 1, 1, config);
    let (s, full) = (service("a"), Err(Error::Full { instances_max: 10 }));
    let long = |port| Instance {
        metadata: [("k".to_owned(), "x".repeat(13_000))].into_iter().collect(),
        ..instance(port)
    };
    let publish = |connection, instance| {
        node.store
            .publish(ConnectionId(connection), &s, vec![instance])
            .map(drop)
    };
    assert_eq!((publish(1, long(1)), publish(2, long(1))), (Ok(()), Ok(())));
    assert_eq!(publish(3, long(1)), full, "each connection keeps its own copy");
    node.end(TWO);
    assert_eq!((publish(3, long(2)), publish(3, instance(2))), (full.clone(), Ok(())));
    assert_eq!(publish(3, long(2)), full);
    node.end(ONE);
    assert_eq!(publish(3, long(2)), Ok(()));
    node.store.deregister(&s, &key(2));
    node.end(ConnectionId(3));
    assert!(node.store.node.store.publications.is_empty());
    node.register_all(&s, 1..=10);
}
