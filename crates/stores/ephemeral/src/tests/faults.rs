//! Failures of members and links. No living instance is removed, and no dead one stays.

use super::cluster::*;
use crate::{Config, Rules};
use muster_membership::Responsibility;
use muster_model::{ClientId, MemberId};
use muster_transport::memory::Network;
use std::time::Duration;

#[tokio::test(start_paused = true)]
async fn a_node_that_dies_with_its_clients_leaves_nothing_behind_after_thirty_five_seconds() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=60).collect();
    nodes[0].register_all(&s, ports.iter().copied());
    let beating = beats(nodes[0].store.clone(), s.clone(), ports, 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(60), beating).await.is_err());
    nodes.remove(0).kill(&network);
    seconds(29).await;
    assert!(
        nodes.iter().all(|node| !node.ports(&s).is_empty()),
        "not before the leases end"
    );
    seconds(6).await;
    for node in &nodes {
        assert_eq!(node.ports(&s), [0u16; 0], "at {}", node.id);
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_takeover_clients_that_the_new_responsible_node_has_not_seen_have_a_full_delete_timeout() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=60).collect();
    nodes[0].register_all(&s, ports.iter().copied());
    let beating = beats(nodes[0].store.clone(), s.clone(), ports.clone(), 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(42), beating).await.is_err());
    let view = nodes[0].membership.view();
    let (inherited, others): (Vec<u16>, Vec<u16>) = ports
        .iter()
        .partition(|port| view.responsible_for(&ClientId::of_address(&key(**port))) == Responsibility::Here);
    assert!(!inherited.is_empty() && !others.is_empty());
    nodes.remove(0).kill(&network);
    // Slow clients: they connect to another node after 25 s, later than the beat timeout.
    seconds(25).await;
    let healthy = |port: &u16| nodes[0].healthy(&s, *port) == Some(true);
    assert!(inherited.iter().all(healthy));
    assert!(
        others.iter().all(|port| !healthy(port)),
        "the member that is responsible for them has not changed"
    );
    let beating = beats(nodes[1].store.clone(), s.clone(), ports.clone(), 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(60), beating).await.is_err());
    for node in &nodes {
        assert!(ports.iter().all(|port| node.healthy(&s, *port) == Some(true)));
    }
}

#[tokio::test(start_paused = true)]
async fn quick_changes_of_the_view_that_move_no_responsibility_keep_no_dead_instance() {
    let nodes = ready_cluster(&Network::new(), 3).await;
    nodes[0].register_all(&service("a"), 1..=6);
    seconds(12).await;
    for node in &nodes {
        let before = node.membership.view();
        let members: Vec<_> = before.members.iter().map(|seen| seen.member.clone()).collect();
        let mut absent = members[0].clone();
        absent.id = MemberId(4);
        node.membership.set_members([members.clone(), vec![absent]].concat());
        node.membership.set_members(members);
        assert_eq!(node.membership.view().epoch, before.epoch + 2);
    }
    seconds(20).await;
    assert!(nodes.iter().all(|node| node.ports(&service("a")).is_empty()));
}

#[tokio::test(start_paused = true)]
async fn a_minority_serves_its_list_and_marks_and_removes_nothing() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=30);
    seconds(1).await;
    network.isolate(MemberId(1));
    seconds(120).await;
    assert_eq!(nodes[0].ports(&s).len(), 30);
    assert!(nodes[0].store.instances(&s).iter().all(|instance| instance.healthy));
    nodes[0].store.register(&s, instance(99)).unwrap();
    assert_eq!(nodes[0].ports(&s).len(), 31, "it accepts writes");
    assert_eq!(nodes[1].ports(&s).len(), 0, "the majority has removed them");
}

#[tokio::test(start_paused = true)]
async fn one_broken_link_between_three_members_marks_no_instance() {
    for one_way in [true, false] {
        let network = Network::new();
        let nodes = ready_cluster(&network, 3).await;
        let s = service("a");
        let ports: Vec<u16> = (1..=60).collect();
        nodes[0].register_all(&s, ports.iter().copied());
        millis(50).await;
        let notified: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
        network.cut(MemberId(1), MemberId(2));
        if !one_way {
            network.cut(MemberId(2), MemberId(1));
        }
        let beating = beats(nodes[0].store.clone(), s.clone(), ports, 5_000);
        assert!(tokio::time::timeout(Duration::from_secs(120), beating).await.is_err());
        let now: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
        assert_eq!(now, notified, "one way: {one_way}");
        // A write still reaches the other end of the link, through the third member.
        nodes[0].store.register(&s, instance(1_000)).unwrap();
        eventually("the other end has it", Duration::from_secs(10), || {
            nodes[1].healthy(&s, 1_000).is_some()
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn beats_count_at_a_member_whose_calls_work_in_one_direction_only() {
    for can_call in [true, false] {
        let network = Network::new();
        let nodes = ready_cluster(&network, 3).await;
        let s = service("a");
        let ports: Vec<u16> = (1..=60).collect();
        nodes[0].register_all(&s, ports.iter().copied());
        millis(50).await;
        let notified: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
        for other in [2, 3] {
            let (from, to) = if can_call { (other, 1) } else { (1, other) };
            network.close(MemberId(from), MemberId(to));
        }
        let beating = beats(nodes[0].store.clone(), s.clone(), ports, 5_000);
        assert!(tokio::time::timeout(Duration::from_secs(120), beating).await.is_err());
        let now: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
        assert_eq!(now, notified, "it can call: {can_call}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_member_at_a_round_trip_of_300_ms_ends_the_leases_of_its_clients() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes.iter().for_each(|node| {
        node.store.set_rules(Rules {
            hold_percent: 0,
            ..Rules::default()
        })
    });
    for other in [2, 3] {
        network.delay(MemberId(1), MemberId(other), Duration::from_millis(155));
        network.delay(MemberId(other), MemberId(1), Duration::from_millis(155));
    }
    nodes[1].register_all(&s, 1..=60);
    seconds(35).await;
    assert_eq!(nodes[1].ports(&s), [0_u16; 0]);
}

/// The link of the member is slow. Its reports arrive late, and so do its answers when others ask it for later beats.
#[tokio::test(start_paused = true)]
async fn no_instance_is_marked_while_a_slow_member_that_gets_its_beats_has_not_answered() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=60).collect();
    for port in &ports {
        nodes[1].store.register(&s, timed(*port, 1_000, 1_500, 30_000)).unwrap();
    }
    seconds(1).await;
    for other in [1, 3] {
        network.delay(MemberId(2), MemberId(other), Duration::from_millis(700));
        network.delay(MemberId(other), MemberId(2), Duration::from_millis(700));
    }
    let notified: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
    let beating = beats(nodes[1].store.clone(), s.clone(), ports, 1_000);
    assert!(tokio::time::timeout(Duration::from_secs(60), beating).await.is_err());
    let now: Vec<_> = nodes.iter().map(|node| node.notified.count()).collect();
    assert_eq!(now, notified, "no instance was marked");
    // Without beats and with no removals held, the instances are removed. Only those of the slow member stay, because it gets no
    // answers in time.
    let release = Rules {
        hold_percent: 0,
        ..Rules::default()
    };
    nodes.iter().for_each(|node| node.store.set_rules(release));
    seconds(35).await;
    let view = nodes[0].membership.view();
    let slow = Responsibility::At(MemberId(2));
    for port in nodes[0].ports(&s) {
        let responsible = view.responsible_for(&ClientId::of_address(&key(port)));
        assert_eq!(responsible, slow, "{port} is still listed");
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_with_beats_on_one_side_of_a_partition_that_expired_on_the_other_side_stays() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=30).collect();
    nodes[0].register_all(&s, ports.iter().copied());
    seconds(1).await;
    network.isolate(MemberId(1));
    let beating = beats(nodes[0].store.clone(), s.clone(), ports.clone(), 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(90), beating).await.is_err());
    assert_eq!(nodes[1].ports(&s).len(), 0, "the majority has seen no beat");
    network.heal();
    let beating = beats(nodes[0].store.clone(), s.clone(), ports, 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(10), beating).await.is_err());
    for node in &nodes {
        assert_eq!(node.ports(&s).len(), 30, "at {}", node.id);
        assert!(node.store.instances(&s).iter().all(|instance| instance.healthy));
    }
    assert!(all_equal(&nodes));
}

/// After a partition, a node must get the changes of the other side as soon as both sides reach each other.
#[tokio::test(start_paused = true)]
async fn a_member_that_returns_gets_at_once_what_it_has_missed() {
    let network = Network::new();
    let config = Config {
        digest_every: Duration::from_secs(3_600),
        ..Config::default()
    };
    let nodes: Vec<_> = (1..=3).map(|id| start(&network, id, 3, config.clone())).collect();
    settle(&nodes).await;
    let s = service("a");
    for port in 1..=5 {
        network.isolate(MemberId(1));
        seconds(10).await;
        nodes[0].store.register(&s, instance(port)).unwrap();
        // Wait until the pause between two attempts has reached its maximum.
        seconds(7).await;
        network.heal();
        eventually("the first node sees both others", Duration::from_secs(10), || {
            nodes[0].membership.view().living_peers().count() == 2
        })
        .await;
        millis(50).await;
        for node in &nodes[1..] {
            assert!(node.ports(&s).contains(&port), "{port} at {}", node.id);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_died_during_a_partition_does_not_return_afterwards() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=30);
    seconds(1).await;
    network.isolate(MemberId(1));
    seconds(90).await;
    assert_eq!((nodes[0].ports(&s).len(), nodes[1].ports(&s).len()), (30, 0));
    network.heal();
    eventually("gone everywhere", Duration::from_secs(10), || {
        nodes.iter().all(|node| node.ports(&s).is_empty())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_drained_node_has_sent_all_its_changes() {
    let network = Network::new();
    let config = Config {
        copy_delay: Duration::from_secs(3_600),
        ..Config::default()
    };
    let nodes: Vec<_> = (1..=2).map(|id| start(&network, id, 2, config.clone())).collect();
    settle(&nodes).await;
    let s = service("a");
    // The first change is sent at once. The next ones wait for an hour.
    nodes[0].store.register(&s, instance(1)).unwrap();
    seconds(1).await;
    nodes[0].register_all(&s, 2..=10_000);
    tokio::time::sleep(Duration::from_millis(10)).await;
    assert_eq!(nodes[1].ports(&s).len(), 1);
    nodes[0].store.drain(Duration::from_secs(2)).await;
    assert_eq!(nodes[1].ports(&s).len(), 10_000);
}

#[tokio::test(start_paused = true)]
async fn a_node_knows_that_its_beats_reach_nobody_but_not_while_one_member_gets_them() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let (s, store) = (service("a"), &nodes[0].store);
    nodes[0].register_all(&s, [1]);
    let beating = beats(store.clone(), s, vec![1], 500);
    nodes[0]
        .tasks
        .spawn_until_shutdown("beats", muster_runtime::TaskKind::Contained, beating);
    network.cut(MemberId(1), MemberId(2));
    seconds(6).await;
    assert!(!store.are_beat_reports_failing());
    network.cut(MemberId(1), MemberId(3));
    seconds(6).await;
    assert!(store.are_beat_reports_failing());
    network.heal();
    seconds(6).await;
    assert!(!store.are_beat_reports_failing());
}

#[tokio::test(start_paused = true)]
async fn silence_counts_only_at_a_node_that_has_loaded_has_a_majority_and_does_not_stop() {
    let network = Network::new();
    let nodes: Vec<_> = (1..=3).map(|id| start(&network, id, 3, Default::default())).collect();
    let judging = || Vec::from_iter(nodes.iter().map(|node| node.store.judges_silence()));
    assert_eq!(judging(), [false; 3]);
    settle(&nodes).await;
    assert_eq!(judging(), [true; 3]);
    network.isolate(MemberId(1));
    nodes[1].store.begin_drain();
    seconds(4).await;
    assert_eq!(judging(), [false, false, true]);
}
