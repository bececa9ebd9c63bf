//! Many instances stop sending beats at the same time, while all members are alive.

use super::cluster::*;
use crate::{Config, Ending, Rules, Suspicion};
use muster_model::{ConnectionId, Host, Instance, InstanceKey, Kind, MemberId, ServiceKey};
use muster_transport::memory::Network;
use std::time::Duration;

/// Returns a cluster of three nodes that hold the removal of 40 instances.
async fn holding() -> Vec<TestNode> {
    holding_on(&Network::new()).await
}

async fn holding_on(network: &Network) -> Vec<TestNode> {
    let nodes = ready_cluster(network, 3).await;
    let (s, ports) = (service("a"), (1..=40).collect::<Vec<u16>>());
    nodes[0].register_all(&s, ports.iter().copied());
    let beating = beats(nodes[0].store.clone(), s, ports, 5_000);
    // The last beat is sent at the end.
    assert!(
        tokio::time::timeout(Duration::from_millis(20_001), beating)
            .await
            .is_err()
    );
    seconds(33).await;
    nodes
}

/// Returns how many instances each node lists, how many of them are healthy, and how many it reports as held.
fn listed(nodes: &[TestNode]) -> Vec<(usize, usize, usize)> {
    let of = |node: &TestNode| {
        let instances = node.store.instances(&service("a"));
        let healthy = instances.iter().filter(|instance| instance.healthy).count();
        (instances.len(), healthy, node.store.counts().held)
    };
    nodes.iter().map(of).collect()
}

#[tokio::test(start_paused = true)]
async fn instances_that_fall_silent_together_are_unhealthy_and_removed_after_five_minutes_more() {
    let nodes = holding().await;
    assert_eq!(listed(&nodes), [(40, 0, 40); 3]);
    let held_ms = nodes[1].store.lease(&service("a"), &key(1)).unwrap().held_ms;
    assert!(
        held_ms.is_some_and(|held_ms| (295_000..300_000).contains(&held_ms)),
        "{held_ms:?}"
    );
    seconds(295).await;
    assert_eq!(listed(&nodes), [(40, 0, 40); 3]);
    seconds(5).await;
    assert_eq!(listed(&nodes), [(0, 0, 0); 3]);
}

const SMALL_SERVICES: u8 = 12;

/// Registers small services on `hosts` machines. Each has two instances, on different machines. They send no beats.
async fn small_services(hosts: u8) -> Vec<TestNode> {
    let nodes = ready_cluster(&Network::new(), 3).await;
    seconds(10).await;
    for number in 0..SMALL_SERVICES {
        for host in [number % hosts, (number + 1) % hosts] {
            let host = Host::parse(&format!("10.2.0.{host}")).unwrap();
            let one = Instance::new(InstanceKey::new(host, 80), Kind::Ephemeral);
            nodes[0].store.register(&small_service(number), one).unwrap();
        }
    }
    nodes
}

fn small_service(number: u8) -> ServiceKey {
    service(&format!("small-{number}"))
}

/// Returns how many instances of the small services each node lists, and how many it reports as held.
fn small_listed(nodes: &[TestNode]) -> Vec<(usize, usize)> {
    let of = |node: &TestNode| {
        let services = (0..SMALL_SERVICES).map(small_service);
        let listed: usize = services.map(|service| node.store.instances(&service).len()).sum();
        (listed, node.store.counts().held)
    };
    nodes.iter().map(of).collect()
}

/// The network between the nodes and all clients fails.
#[tokio::test(start_paused = true)]
async fn many_small_services_that_fall_silent_together_keep_their_instances_for_five_minutes_more() {
    let nodes = small_services(12).await;
    seconds(33).await;
    assert_eq!(small_listed(&nodes), [(24, 24); 3]);
    seconds(295).await;
    assert_eq!(small_listed(&nodes), [(24, 24); 3]);
    seconds(5).await;
    assert_eq!(small_listed(&nodes), [(0, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn small_services_are_removed_in_time_with_the_two_machines_that_they_all_ran_on() {
    let nodes = small_services(2).await;
    seconds(33).await;
    assert_eq!(small_listed(&nodes), [(0, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn small_services_that_die_are_removed_in_time_while_more_instances_live() {
    let nodes = small_services(12).await;
    let living = service("a");
    for port in 1..=40 {
        nodes[0].store.register(&living, instance(port)).unwrap();
    }
    let living = beats(nodes[0].store.clone(), living, (1..=40).collect(), 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(33), living).await.is_err());
    assert_eq!(small_listed(&nodes), [(0, 0); 3]);
}

/// Their beat timeout and their delete timeout are equal.
#[tokio::test(start_paused = true)]
async fn instances_that_are_never_unhealthy_before_their_removal_are_held_although_their_leases_end_one_by_one() {
    for (interval_ms, lease_ms) in [(30_000, 90_000), (5_000, 10_000)] {
        let nodes = ready_cluster(&Network::new(), 3).await;
        seconds(10).await;
        for port in 1..=40 {
            let rare = timed(port, interval_ms, lease_ms, lease_ms);
            nodes[0].store.register(&service("a"), rare).unwrap();
            millis(u64::from(interval_ms) / 40).await;
        }
        millis(u64::from(lease_ms) + 5_000).await;
        assert_eq!(listed(&nodes), [(40, 0, 40); 3], "a lease of {lease_ms} ms");
    }
}

/// A load balancer between clients and nodes hangs. The nodes close the connections, but the clients are alive.
#[tokio::test(start_paused = true)]
async fn instances_of_connections_that_fall_silent_together_are_held_and_a_single_one_is_removed() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    let connections: Vec<_> = (1..=20).map(ConnectionId).collect();
    for connection in &connections {
        let one = instance(connection.0 as u16);
        nodes[0].store.publish(*connection, &s, vec![one]).unwrap();
    }
    let silence = async |connections: &[ConnectionId]| {
        for connection in connections {
            nodes[0].store.set_answering(*connection, false).await;
        }
        seconds(15).await;
        for connection in connections {
            nodes[0].store.end(*connection, Ending::Silent);
        }
        seconds(1).await;
    };
    silence(&connections[..1]).await;
    assert_eq!(listed(&nodes), [(19, 19, 0); 3]);
    silence(&connections[1..]).await;
    assert_eq!(listed(&nodes), [(19, 0, 0); 3], "each instance has one more lease");
    seconds(60).await;
    assert_eq!(listed(&nodes), [(19, 0, 19); 3]);
    seconds(280).await;
    assert_eq!(listed(&nodes), [(0, 0, 0); 3]);
}

/// A node marks no instance as unhealthy if many of its clients fall silent together. So the connections end while their
/// instances are still healthy.
#[tokio::test(start_paused = true)]
async fn instances_whose_connections_end_silently_together_are_unhealthy_and_held_although_none_was_marked() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    for connection in 1..=20u64 {
        let one = instance(connection as u16);
        nodes[0].store.publish(ConnectionId(connection), &s, vec![one]).unwrap();
    }
    seconds(30).await;
    for connection in 1..=20 {
        nodes[0].store.end(ConnectionId(connection), Ending::SilentTogether);
        millis(250).await;
    }
    seconds(1).await;
    assert_eq!(listed(&nodes), [(20, 0, 0); 3], "each instance has one more lease");
    seconds(60).await;
    assert_eq!(listed(&nodes), [(20, 0, 20); 3]);
}

/// A machine loses power. It runs a member, and clients of another member.
#[tokio::test(start_paused = true)]
async fn instances_of_connections_are_not_held_when_a_member_has_died_with_their_clients() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    for connection in 1..=20u64 {
        let one = instance(connection as u16);
        nodes[0].store.publish(ConnectionId(connection), &s, vec![one]).unwrap();
    }
    seconds(30).await;
    nodes.remove(2).kill(&network);
    seconds(10).await;
    for connection in 1..=10 {
        nodes[0].store.set_answering(ConnectionId(connection), false).await;
    }
    seconds(15).await;
    for connection in 1..=10 {
        nodes[0].store.end(ConnectionId(connection), Ending::Silent);
    }
    seconds(1).await;
    assert_eq!(listed(&nodes), [(10, 10, 0); 2]);
}

#[tokio::test(start_paused = true)]
async fn held_instances_are_healthy_again_with_their_next_beat() {
    let nodes = holding().await;
    for port in 1..=40 {
        nodes[2].store.beat(&service("a"), &key(port));
    }
    seconds(2).await;
    assert_eq!(listed(&nodes), [(40, 40, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_restarts_learns_from_the_others_which_removals_are_held() {
    let network = Network::new();
    let mut nodes = holding_on(&network).await;
    nodes.remove(2).kill(&network);
    seconds(10).await;
    nodes.push(start(&network, 3, 3, Config::default()));
    settle(&nodes).await;
    seconds(60).await;
    for node in &nodes {
        assert_eq!(node.ports(&service("a")).len(), 40, "at {}", node.id);
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_held_instances_are_not_removed_while_the_others_return() {
    let nodes = holding().await;
    for port in 1..=40 {
        nodes[0].store.beat(&service("a"), &key(port));
        millis(125).await;
    }
    seconds(2).await;
    assert_eq!(listed(&nodes), [(40, 40, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn the_last_held_instances_are_not_removed_while_clients_return_that_send_a_beat_every_thirty_seconds() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    seconds(10).await;
    for port in 1..=40 {
        let rare = timed(port, 30_000, 60_000, 90_000);
        nodes[0].store.register(&s, rare).unwrap();
    }
    seconds(95).await;
    assert_eq!(listed(&nodes), [(40, 0, 40); 3]);
    for port in 1..=40 {
        nodes[0].store.beat(&s, &key(port));
        millis(750).await;
    }
    seconds(2).await;
    assert_eq!(listed(&nodes), [(40, 40, 0); 3]);
}

/// A rolling upgrade. At the end, no running node has ever received a beat of the instances.
#[tokio::test(start_paused = true)]
async fn removals_stay_held_while_the_nodes_restart_one_after_the_other() {
    let network = Network::new();
    let mut nodes = holding_on(&network).await;
    for id in 1..=3 {
        nodes.remove(0).kill(&network);
        seconds(10).await;
        nodes.push(start(&network, id, 3, Config::default()));
        settle(&nodes).await;
        seconds(10).await;
    }
    seconds(60).await;
    for node in &nodes {
        assert_eq!(node.ports(&service("a")).len(), 40, "at {}", node.id);
    }
}

#[tokio::test(start_paused = true)]
async fn held_instances_are_removed_when_an_operator_releases_them() {
    let nodes = holding().await;
    let release = Rules {
        hold_percent: 0,
        ..Rules::default()
    };
    nodes.iter().for_each(|node| node.store.set_rules(release));
    seconds(2).await;
    assert_eq!(listed(&nodes), [(0, 0, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn every_node_reports_held_instances_as_lapsed_until_their_next_beat() {
    let nodes = holding().await;
    for node in &nodes {
        assert_eq!(lapsed(node, Suspicion::Held), Vec::from_iter(1..=40));
        assert_ne!(node.notified.take_lease_changes(), 0);
    }
    seconds(5).await;
    assert!(nodes.iter().all(|node| node.notified.take_lease_changes() == 0));
    nodes[0].register_all(&service("a"), 1..=1);
    seconds(2).await;
    for node in &nodes {
        assert_eq!(lapsed(node, Suspicion::Held), Vec::from_iter(2..=40));
    }
}

fn lapsed(node: &TestNode, wanted: Suspicion) -> Vec<u16> {
    let list = node.store.instances(&service("a"));
    let suspicions = node.store.suspicions(&service("a"), &list).into_iter();
    let lapsed = suspicions.filter(|(_, suspicion)| *suspicion == wanted);
    lapsed.map(|(at, _)| list[at].key.port).collect()
}

#[tokio::test(start_paused = true)]
async fn a_node_without_a_quorum_reports_the_instances_without_beats_as_lapsed_and_keeps_them() {
    let node = start(&Network::new(), 1, 3, Config::default());
    eventually("it serves alone", Duration::from_secs(20), || node.is_ready()).await;
    node.register_all(&service("a"), 1..=2);
    let living = beats(node.store.clone(), service("a"), vec![2], 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(16), living).await.is_err());
    assert_eq!(
        (lapsed(&node, Suspicion::Overdue), node.notified.take_lease_changes()),
        (vec![1], 1)
    );
    assert_eq!(listed(&[node]), [(2, 2, 0)]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_only_just_lost_its_quorum_doubts_no_short_lease() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    nodes[1]
        .store
        .register(&service("a"), timed(1, 1_000, 3_000, 6_000))
        .unwrap();
    let beat_for = async |seconds| {
        let living = beats(nodes[1].store.clone(), service("a"), vec![1], 1_000);
        assert!(
            tokio::time::timeout(Duration::from_secs(seconds), living)
                .await
                .is_err()
        );
    };
    beat_for(5).await;
    network.isolate(MemberId(1));
    beat_for(8).await;
    assert!(!nodes[0].membership.view().quorum);
    assert_eq!(nodes[0].notified.take_lease_changes(), 0);
    beat_for(4).await;
    assert_eq!(lapsed(&nodes[0], Suspicion::Overdue), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_suspects_no_instance_earlier_than_nacos() {
    let network = Network::new();
    let (nodes, s) = (ready_cluster(&network, 3).await, service("a"));
    nodes[1].register_all(&s, [1]);
    nodes[1].store.publish(ConnectionId(1), &s, vec![instance(2)]).unwrap();
    // The last beat is as old as it can be.
    seconds(5).await;
    network.isolate(MemberId(1));
    for (wait_s, expected) in [(32, &[][..]), (3, &[1]), (145, &[1]), (5, &[1, 2])] {
        seconds(wait_s).await;
        assert_eq!(lapsed(&nodes[0], Suspicion::Overdue), expected, "{wait_s} s later");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_started_alone_suspects_an_instance_at_its_beat_timeout() {
    let node = start(&Network::new(), 1, 3, Default::default());
    seconds(12).await;
    node.register_all(&service("a"), [1]);
    for (wait_s, expected) in [(14, &[][..]), (2, &[1])] {
        seconds(wait_s).await;
        assert_eq!(lapsed(&node, Suspicion::Overdue), expected, "{wait_s} s later");
    }
}

#[tokio::test(start_paused = true)]
async fn held_instances_stay_in_doubt_while_a_node_loses_its_quorum() {
    let network = Network::new();
    let nodes = holding_on(&network).await;
    network.isolate(MemberId(1));
    for _ in 0..30 {
        millis(500).await;
        let list = nodes[0].store.instances(&service("a"));
        assert_eq!(nodes[0].store.suspicions(&service("a"), &list).len(), 40);
    }
    assert_eq!(lapsed(&nodes[0], Suspicion::Overdue), Vec::from_iter(1..=40));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_cut_off_finds_no_new_lapse_while_it_hardly_runs() {
    let node = start(&Network::new(), 1, 3, Config::default());
    eventually("it serves alone", Duration::from_secs(20), || node.is_ready()).await;
    node.register_all(&service("a"), 1..=1);
    seconds(16).await;
    node.register_all(&service("a"), 2..=2);
    for _ in 0..40 {
        tokio::time::advance(Duration::from_millis(950)).await;
        millis(50).await;
        assert_eq!(lapsed(&node, Suspicion::Overdue), [1]);
    }
    seconds(15).await;
    assert_eq!(lapsed(&node, Suspicion::Overdue), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_renewal_ends_a_lapse_at_once_and_reports_the_service() {
    let node = start(&Network::new(), 1, 3, Config::default());
    eventually("it serves alone", Duration::from_secs(20), || node.is_ready()).await;
    node.register_all(&service("a"), 1..=3);
    seconds(16).await;
    let seen = || (lapsed(&node, Suspicion::Overdue), node.notified.take_lease_changes());
    assert_eq!(seen(), (vec![1, 2, 3], 1));
    node.store.beat(&service("a"), &key(1));
    assert_eq!(seen(), (vec![2, 3], 1));
    node.store.register(&service("a"), instance(2)).unwrap();
    assert_eq!(seen(), (vec![3], 1));
    let connection = ConnectionId(1);
    node.store
        .publish(connection, &service("a"), vec![instance(3)])
        .unwrap();
    assert_eq!(seen(), (vec![], 1));
}

#[tokio::test(start_paused = true)]
async fn a_list_shows_no_lapse_that_was_not_reported() {
    let node = start(&Network::new(), 1, 3, Config::default());
    eventually("it serves alone", Duration::from_secs(20), || node.is_ready()).await;
    for port in 1..=10 {
        node.register_all(&service("a"), port..=port);
        tokio::time::sleep(Duration::from_millis(130)).await;
    }
    let mut shown = Vec::new();
    while shown.len() < 10 {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let before = std::mem::replace(&mut shown, lapsed(&node, Suspicion::Overdue));
        assert_eq!(shown != before, node.notified.take_lease_changes() > 0, "{shown:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_lease_is_reported_as_lapsed_before_an_ordinary_removal() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    seconds(10).await;
    nodes[0].register_all(&service("a"), 1..=3);
    seconds(35).await;
    assert_eq!(listed(&nodes), [(0, 0, 0); 3]);
    assert!(nodes.iter().all(|node| node.notified.take_lease_changes() == 0));
}

#[tokio::test(start_paused = true)]
async fn a_small_share_that_falls_silent_is_removed_in_time() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=40);
    let living = beats(nodes[0].store.clone(), s.clone(), (20..=40).collect(), 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(32), living).await.is_err());
    assert_eq!(listed(&nodes), [(21, 21, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn dead_instances_of_a_service_are_removed_while_those_of_another_are_held() {
    let nodes = holding().await;
    let other = service("b");
    for port in 1..=12 {
        nodes[0].store.register(&other, instance(port)).unwrap();
    }
    let living = beats(nodes[0].store.clone(), other.clone(), (3..=12).collect(), 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(32), living).await.is_err());
    for node in &nodes {
        assert_eq!(node.ports(&other), Vec::from_iter(3..=12), "at {}", node.id);
    }
    assert_eq!(listed(&nodes), [(40, 0, 40); 3]);
}

#[tokio::test(start_paused = true)]
async fn instances_that_died_long_ago_and_are_kept_for_weeks_hold_no_removal() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    let s = service("a");
    for port in 1..=40 {
        let kept = timed(port, 5_000, 15_000, u32::MAX);
        nodes[0].store.register(&s, kept).unwrap();
    }
    seconds(620).await;
    nodes[0].store.register(&s, instance(41)).unwrap();
    seconds(33).await;
    assert_eq!(listed(&nodes), [(40, 0, 0); 3]);
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_quorum_doubts_no_instance_whose_beats_only_the_others_hear() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    nodes[1].register_all(&service("a"), 1..=8);
    seconds(1).await;
    network.close(MemberId(2), MemberId(1));
    let mut living = Box::pin(beats(
        nodes[1].store.clone(),
        service("a"),
        Vec::from_iter(1..=8),
        5_000,
    ));
    for _ in 0..120 {
        assert!(tokio::time::timeout(Duration::from_secs(1), &mut living).await.is_err());
        assert_eq!(nodes[0].ports(&service("a")).len(), 8);
        assert!(lapsed(&nodes[0], Suspicion::Overdue).is_empty());
    }
}
