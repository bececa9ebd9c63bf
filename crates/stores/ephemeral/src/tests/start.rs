//! A starting node serves no list before its state is complete.

use super::cluster::*;
use crate::{Config, Loading};
use muster_model::MemberId;
use muster_storage::RealDisk;
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

fn with_file(dir: &Path, id: u64) -> Config {
    Config {
        snapshot_dir: Some(dir.join(id.to_string())),
        ..Config::default()
    }
}

#[tokio::test(start_paused = true)]
async fn three_nodes_that_start_together_become_ready_together() {
    let network = Network::new();
    let nodes: Vec<_> = (1..=3).map(|id| start(&network, id, 3, Config::default())).collect();
    assert!(nodes.iter().all(|node| !node.is_ready()));
    eventually("all are ready", Duration::from_secs(1), || {
        nodes.iter().all(TestNode::is_ready)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn two_of_three_nodes_become_ready_without_the_third_and_one_alone_after_a_wait() {
    let network = Network::new();
    let one = start(&network, 1, 3, Config::default());
    seconds(6).await;
    let loading = one.store.loading().borrow().clone();
    assert!(
        matches!(&loading, Loading::Waiting { reason } if reason == "heard 1 of 3 members, 0 of them ready; no answer from 2, 3"),
        "{loading:?}"
    );
    eventually("it serves alone", Duration::from_secs(2), || one.is_ready()).await;
    let two = start(&network, 2, 3, Config::default());
    eventually("both are ready", Duration::from_secs(8), || {
        one.is_ready() && two.is_ready()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_single_node_of_three_becomes_ready_with_force_open() {
    let config = Config {
        force_open: true,
        ..Config::default()
    };
    let node = start(&Network::new(), 1, 3, config);
    eventually("it is open", Duration::from_secs(5), || node.is_ready()).await;
}

#[tokio::test(start_paused = true)]
async fn no_list_is_shorter_while_a_node_restarts() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let ports: Vec<u16> = (1..=1_000).collect();
    nodes[0].register_all(&s, ports.iter().copied());
    millis(100).await;
    let beating = tokio::task::LocalSet::new();
    let feeding = beats(nodes[0].store.clone(), s.clone(), ports, 5_000);
    beating
        .run_until(async {
            tokio::select! {
                () = feeding => {}
                () = async {
                    for _ in 0..2 {
                        let gone = nodes.remove(2);
                        gone.kill(&network);
                        seconds(20).await;
                        nodes.push(start(&network, 3, 3, Config::default()));
                        for _ in 0..600 {
                            for node in nodes.iter().filter(|node| node.is_ready()) {
                                assert_eq!(node.ports(&s).len(), 1_000, "at {}", node.id);
                                assert!(node.store.instances(&s).iter().all(|i| i.healthy));
                            }
                            millis(100).await;
                        }
                        assert!(nodes[2].is_ready());
                    }
                } => {}
            }
        })
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_empty_node_is_not_ready_before_it_has_loaded_from_a_slow_ready_one() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    for port in 1..=10 {
        nodes[0]
            .store
            .register(&s, timed(port, 5_000, 600_000, 600_000))
            .unwrap();
    }
    seconds(1).await;
    nodes.pop().unwrap().kill(&network);
    nodes.pop().unwrap().kill(&network);
    for other in [2, 3] {
        // Longer than the timeout of the first request and shorter than that of the second.
        network.delay(MemberId(1), MemberId(other), Duration::from_millis(700));
    }
    nodes.push(start(&network, 2, 3, Config::default()));
    nodes.push(start(&network, 3, 3, Config::default()));
    eventually("all are ready", Duration::from_secs(20), || {
        for node in nodes.iter().filter(|node| node.is_ready()) {
            assert_eq!(node.ports(&s).len(), 10, "at {}", node.id);
        }
        nodes.iter().all(TestNode::is_ready)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_write_at_a_node_that_has_just_become_ready_outlives_its_stop() {
    for seed in 0..60 {
        let mut random = StdRng::seed_from_u64(seed);
        let network = Network::new();
        let mut nodes = ready_cluster(&network, 3).await;
        // The calls of one member can arrive later than its answers.
        let delay = Duration::from_millis(random.random_range(0..100));
        network.delay(MemberId(random.random_range(1..=2)), MemberId(3), delay);
        let s = service("a");
        for port in 1..=4 {
            nodes.pop().unwrap().kill(&network);
            // The others notice only some of these restarts.
            millis(random.random_range(0..4_000)).await;
            nodes.push(start(&network, 3, 3, Config::default()));
            let mut loading = nodes[2].store.loading();
            loading.wait_for(|it| *it == Loading::Ready).await.unwrap();
            nodes[2].register_all(&s, [port]);
            nodes[2].store.drain(Duration::from_secs(2)).await;
            for node in &nodes {
                assert!(node.ports(&s).contains(&port), "seed {seed}: {port} at {}", node.id);
            }
        }
        nodes.into_iter().for_each(|node| node.kill(&network));
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_starts_and_stops_beside_a_member_that_answers_but_sends_no_pings() {
    let network = Network::new();
    let mut nodes = ready_cluster(&network, 3).await;
    nodes.pop().unwrap().kill(&network);
    network.close(MemberId(2), MemberId(3));
    let node = start(&network, 3, 3, Config::default());
    eventually("it is ready", Duration::from_secs(3), || node.is_ready()).await;
    node.register_all(&service("a"), [1]);
    let stopping = tokio::time::timeout(Duration::from_millis(100), node.store.drain(Duration::from_secs(2)));
    stopping.await.expect("the stop waits for a dead member");
    assert_eq!(nodes[0].ports(&service("a")), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_store_larger_than_one_batch_is_loaded_completely() {
    let network = Network::new();
    let nodes = vec![
        start(&network, 1, 2, Config::default()),
        start(&network, 2, 2, Config::default()),
    ];
    settle(&nodes).await;
    let big = "x".repeat(2_000);
    for port in 1..=2_000 {
        let mut instance = instance(port);
        instance.metadata = [("big".to_owned(), format!("{big}{port}"))].into_iter().collect();
        nodes[0]
            .store
            .register(&service(&format!("s{}", port % 50)), instance)
            .unwrap();
    }
    let mut nodes = nodes;
    nodes.pop().unwrap().kill(&network);
    nodes.push(start(&network, 2, 2, Config::default()));
    eventually("it is ready", Duration::from_secs(5), || nodes[1].is_ready()).await;
    assert_eq!(nodes[1].store.counts().instances, 2_000);
    assert!(all_equal(&nodes));
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_of_all_nodes_the_snapshot_file_lists_all_instances_and_dead_ones_expire() {
    for delay_ms in [0, 5, 50, 150] {
        restart_all_nodes(Duration::from_millis(delay_ms)).await;
    }
}

async fn restart_all_nodes(delay: Duration) {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::new();
    let nodes: Vec<_> = (1..=3)
        .map(|id| start(&network, id, 3, with_file(dir.path(), id)))
        .collect();
    settle(&nodes).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=100);
    millis(20).await;
    nodes[1].store.deregister(&s, &key(100));
    seconds(11).await;
    for node in nodes {
        node.kill(&network);
    }
    seconds(60).await;
    let nodes: Vec<_> = (1..=3)
        .map(|id| start(&network, id, 3, with_file(dir.path(), id)))
        .collect();
    eventually("all are ready", Duration::from_secs(10), || {
        for node in nodes.iter().filter(|node| node.is_ready()) {
            assert_eq!(node.ports(&s).len(), 99);
        }
        nodes.iter().all(TestNode::is_ready)
    })
    .await;
    for (from, to) in [(1, 2), (2, 3), (3, 1)] {
        network.delay(MemberId(from), MemberId(to), delay);
    }
    seconds(20).await;
    assert!(nodes[0].store.instances(&s).iter().all(|instance| instance.healthy));
    nodes[0].store.beat(&s, &key(1));
    seconds(14).await;
    for node in &nodes {
        assert_eq!(node.ports(&s), [1], "only the instance with a beat, with {delay:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_older_file_of_a_node_does_not_bring_back_what_has_expired_at_the_others() {
    for pause_ms in [0, 300, 2_000, 9_000] {
        let (dir, network, s) = (tempfile::tempdir().unwrap(), Network::new(), service("a"));
        let started = |id| start(&network, id, 3, with_file(dir.path(), id));
        let mut nodes: Vec<_> = (1..=3).map(started).collect();
        settle(&nodes).await;
        nodes[1].register_all(&s, 1..=6);
        seconds(11).await;
        nodes.remove(0).kill(&network);
        let are_gone = || nodes.iter().all(|node| node.ports(&s).is_empty());
        eventually("they expire", Duration::from_secs(400), are_gone).await;
        seconds(11).await;
        nodes.drain(..).for_each(|node| node.kill(&network));
        for id in 1..=3 {
            nodes.push(started(id));
            millis(pause_ms).await;
        }
        let are_ready = || nodes.iter().all(TestNode::is_ready);
        eventually("all are ready", Duration::from_secs(20), are_ready).await;
        seconds(3).await;
        for node in &nodes {
            assert_eq!(node.ports(&s).len(), 0, "with pauses of {pause_ms} ms");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_snapshot_file_is_not_read_if_another_member_is_ready() {
    let dir = tempfile::tempdir().unwrap();
    let network = Network::new();
    let config = |id| Config {
        tombstone_kept: Duration::from_secs(60),
        ..with_file(dir.path(), id)
    };
    let mut nodes: Vec<_> = (1..=3).map(|id| start(&network, id, 3, config(id))).collect();
    settle(&nodes).await;
    let s = service("a");
    nodes[0].register_all(&s, 1..=10);
    seconds(11).await;
    nodes.pop().unwrap().kill(&network);
    for port in 1..=9 {
        nodes[0].store.deregister(&s, &key(port));
    }
    // Long enough that the tombstones are dropped.
    let beating = beats(nodes[0].store.clone(), s.clone(), vec![10], 5_000);
    assert!(tokio::time::timeout(Duration::from_secs(300), beating).await.is_err());
    assert_eq!(nodes[0].store.counts().tombstones, 0);
    nodes.push(start(&network, 3, 3, config(3)));
    eventually("it is ready", Duration::from_secs(5), || nodes[2].is_ready()).await;
    assert_eq!(nodes[2].ports(&s), [10]);
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_file_from_the_future_lists_its_instances_with_the_current_time() {
    const TEN_YEARS_MS: i64 = 10 * 365 * 24 * 3_600_000;
    let dir = tempfile::tempdir().unwrap();
    let s = service("a");
    let node = start(&Network::new(), 1, 1, with_file(dir.path(), 1));
    eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
    node.clock.set_skew_ms(TEN_YEARS_MS);
    node.store.register(&s, instance(1)).unwrap();
    node.store.drain(Duration::from_secs(5)).await;
    node.tasks.shutdown().begin();
    let node = start(&Network::new(), 1, 1, with_file(dir.path(), 1));
    eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
    assert_eq!(node.ports(&s), [1]);
    let latest = node.notified.latest();
    assert!(latest.millis() <= node.clock.wall_ms());
}

#[tokio::test(start_paused = true)]
async fn after_a_power_loss_at_any_moment_the_last_complete_snapshot_file_is_read() {
    for seed in 1..=40 {
        let disk = FaultyDisk::new(seed);
        let mounted = || Arc::new(disk.mount());
        let network = Network::new();
        let config = || with_file(Path::new("/data"), 1);
        let node = start_on(mounted(), &network, 1, 1, config());
        eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
        let s = service("a");
        for round in 1..=3 {
            for port in 1..=100 {
                node.store.register(&s, instance(round * 100 + port)).unwrap();
            }
            if round == 3 {
                // Writing the file takes five steps: create, write, sync, rename, and sync of the folder.
                disk.lose_power_after(seed % 6);
            }
            node.store.drain(Duration::from_secs(5)).await;
        }
        if disk.losses() == 0 {
            disk.lose_power();
        }
        node.kill(&network);
        let node = start_on(mounted(), &Network::new(), 1, 1, config());
        eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
        let found = node.ports(&s).len();
        assert!(found == 300 || (found == 200 && seed % 6 < 5), "seed {seed}: {found}");
        node.tasks.shutdown().begin();
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_snapshot_file_is_ignored_completely() {
    let dir = tempfile::tempdir().unwrap();
    let s = service("a");
    let node = start(&Network::new(), 1, 1, with_file(dir.path(), 1));
    eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
    node.register_all(&s, 1..=100);
    node.store.drain(Duration::from_secs(5)).await;
    let path = dir.path().join("1/ephemeral.warm");
    let whole = std::fs::read(&path).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    let mut cases = vec![
        (whole.clone(), 100),
        (flipped, 0),
        (b"garbage".to_vec(), 0),
        (Vec::new(), 0),
    ];
    cases.extend((1..10).map(|tenth| (whole[..whole.len() * tenth / 10].to_vec(), 0)));
    for (bytes, expected) in cases {
        std::fs::write(&path, bytes).unwrap();
        let node = start(&Network::new(), 1, 1, with_file(dir.path(), 1));
        eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
        assert_eq!(node.ports(&s).len(), expected);
        node.tasks.shutdown().begin();
    }
}

/// A node gets no changes before it is added, so a copy from its start is old by then.
#[tokio::test(start_paused = true)]
async fn a_node_loads_each_time_it_is_added_to_the_group() {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    let s = service("a");
    let joiner = start_on(Arc::new(RealDisk), &network, 4, 3, Config::default());
    seconds(5).await;
    assert!(!joiner.is_ready(), "it is not on the list of members");
    for ports in [1..=10, 11..=20] {
        for port in ports.clone() {
            nodes[0]
                .store
                .register(&s, timed(port, 5_000, 600_000, 600_000))
                .unwrap();
        }
        millis(100).await;
        for node in nodes.iter().chain([&joiner]) {
            node.membership.set_members((1..=4).map(member).collect());
        }
        eventually("it is ready", Duration::from_secs(10), || {
            let listed: Vec<u16> = joiner.ports(&s);
            assert!(
                !joiner.is_ready() || listed.ends_with(&[*ports.end()]),
                "it was ready with {listed:?}"
            );
            joiner.is_ready()
        })
        .await;
        for node in nodes.iter().chain([&joiner]) {
            node.membership.set_members((1..=3).map(member).collect());
        }
        eventually("it is not ready", Duration::from_secs(1), || !joiner.is_ready()).await;
    }
}

/// Members 1 and 2 list port 1 of the services `a` and `b`, and crash. Member 3 starts `ahead_s` before them, and a provider of `b`
/// comes to it with port 2. Returns the ports of both services, which all three must agree on.
async fn ports_after_an_early_start(ahead_s: u64, loads_after_s: u64) -> [Vec<u16>; 2] {
    let (network, disk, services) = (Network::new(), FaultyDisk::new(1), ["a", "b"].map(service));
    let start_one = |id| start_on(Arc::new(disk.mount()), &network, id, 3, with_file(Path::new("/"), id));
    let before = [1, 2].map(start_one);
    seconds(8).await;
    for service in &services {
        before[0].register_all(service, [1]);
    }
    seconds(6).await;
    for node in before {
        node.kill(&network);
    }

    let early = start_one(3);
    seconds(ahead_s).await;
    assert!(early.is_ready());
    early.register_all(&services[1], [2]);
    let late = [1, 2].map(start_one);
    // A node answers pings at once, but loads only when Raft has told it the members.
    for members in [4..=6, 1..=3] {
        for node in &late {
            node.membership
                .set_members(members.clone().chain([3]).map(member).collect());
        }
        seconds(if members.contains(&1) { 10 } else { loads_after_s }).await;
    }
    let ports = |node: &TestNode| services.each_ref().map(|service| node.ports(service));
    for node in &late {
        assert!(node.is_ready());
        assert_eq!(ports(node), ports(&early), "at {}", node.id);
    }
    assert!(!early.membership.isolation().is_alone_since_start());
    ports(&early)
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_early_hides_the_files_of_the_others_only_for_services_that_have_come_to_it() {
    assert_eq!(ports_after_an_early_start(15, 0).await, [vec![1], vec![1, 2]]);
    for (ahead_s, loads_after_s) in [(45, 0), (3_600, 0), (45, 12)] {
        assert_eq!(ports_after_an_early_start(ahead_s, loads_after_s).await, [[1], [2]]);
    }
}

/// All `members` crash while a service has ten instances, whose clients die too. The `early` members have lost their disks, and start an
/// hour before the others, which load 12 s after they answer pings. Returns all nodes 10 s after that.
async fn restart_with_early_members(network: &Network, members: u64, early: u64) -> Vec<TestNode> {
    let disk = FaultyDisk::new(1);
    let start_one = |id| {
        let config = with_file(Path::new("/"), id);
        start_on(Arc::new(disk.mount()), network, id, members, config)
    };
    let before: Vec<_> = (early + 1..=members).map(start_one).collect();
    seconds(8).await;
    before[0].register_all(&service("a"), 1..=10);
    seconds(6).await;
    for node in before {
        node.kill(network);
    }

    let mut nodes: Vec<_> = (1..=early).map(start_one).collect();
    seconds(3_600).await;
    let late: Vec<_> = (early + 1..=members).map(start_one).collect();
    for (listed, wait_s) in [(early, 12), (members, 10)] {
        for node in &late {
            node.membership.set_members((1..=listed).map(member).collect());
        }
        seconds(wait_s).await;
    }
    nodes.extend(late);
    nodes
}

#[tokio::test(start_paused = true)]
async fn a_minority_that_starts_early_neither_hides_the_files_of_the_others_nor_holds_their_dead_instances() {
    for (members, early) in [(3, 1), (5, 2)] {
        let network = Network::new();
        let nodes = restart_with_early_members(&network, members, early).await;
        let counts = || Vec::from_iter(nodes.iter().map(|node| node.ports(&service("a")).len()));
        assert_eq!(counts(), vec![10; nodes.len()]);
        seconds(25).await;
        assert_eq!(counts(), vec![0; nodes.len()]);
    }
}
