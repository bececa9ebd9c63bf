//! After a power loss at any step, a node lists exactly what it had at its last complete write, or at the one that was interrupted.

use super::cluster::*;
use crate::Config;
use crate::replication::snapshot_file::write;
use muster_storage::Disk;
use muster_storage::testing::FaultyDisk;
use muster_transport::memory::Network;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const PORTS: u16 = 1_500;

async fn ready_node(disk: &FaultyDisk) -> TestNode {
    let config = Config {
        snapshot_dir: Some("/warm".into()),
        tombstone_kept: Duration::from_secs(60),
        ..Config::default()
    };
    let node = start_on(Arc::new(disk.mount()), &Network::new(), 1, 1, config);
    eventually("it is ready", Duration::from_secs(1), || node.is_ready()).await;
    node
}

fn files(disk: &FaultyDisk) -> usize {
    disk.mount().list(Path::new("/warm")).unwrap().len()
}

async fn restarted(node: TestNode, disk: &FaultyDisk) -> TestNode {
    node.tasks.shutdown().begin();
    disk.lose_power();
    ready_node(disk).await
}

#[tokio::test(start_paused = true)]
async fn a_power_loss_at_any_step_leaves_the_last_saved_store_or_the_next() {
    let (s, mut with_changes) = (service("a"), 0);
    for seed in 0..24 {
        let (disk, mut random) = (FaultyDisk::new(seed), StdRng::seed_from_u64(seed));
        let node = ready_node(&disk).await;
        node.register_all(&s, 1..=PORTS);
        write(&node.store.node).await;
        disk.lose_power_after(seed);
        let mut before = Vec::new();
        while disk.losses() == 0 {
            before = node.ports(&s);
            for _ in 0..random.random_range(1..100) {
                let port = random.random_range(PORTS - 50..PORTS + 50);
                if node.store.deregister(&s, &key(port)).is_none() {
                    node.store.register(&s, instance(port)).unwrap();
                }
            }
            write(&node.store.node).await;
        }
        let after = node.ports(&s);
        with_changes += usize::from(files(&disk) > 1);
        let node = restarted(node, &disk).await;
        assert!([before, after].contains(&node.ports(&s)), "seed {seed}");
        node.tasks.shutdown().begin();
    }
    assert!(with_changes > 8, "{with_changes}");
}

#[tokio::test(start_paused = true)]
async fn an_instance_whose_removal_is_forgotten_does_not_come_back_and_a_stop_saves_the_last_change() {
    let (s, disk) = (service("a"), FaultyDisk::new(1));
    let node = ready_node(&disk).await;
    node.register_all(&s, 1..=PORTS);
    write(&node.store.node).await;
    node.store.deregister(&s, &key(1));
    write(&node.store.node).await;
    assert_eq!(files(&disk), 2);
    node.clock.set_skew_ms(290_000);
    seconds(6).await;
    assert_eq!(node.store.counts().tombstones, 0);
    node.store.register(&s, instance(PORTS + 1)).unwrap();
    write(&node.store.node).await;
    let node = restarted(node, &disk).await;
    assert_eq!(node.ports(&s), Vec::from_iter(2..=PORTS + 1));

    write(&node.store.node).await;
    node.store.deregister(&s, &key(2));
    node.store.drain(Duration::from_secs(5)).await;
    assert_eq!(restarted(node, &disk).await.ports(&s)[0], 3);
}

#[tokio::test(start_paused = true)]
async fn a_change_after_a_quiet_time_survives_a_power_loss_a_moment_later() {
    let (s, disk) = (service("a"), FaultyDisk::new(1));
    let mut node = ready_node(&disk).await;
    for port in 1..=4 {
        seconds(1 + u64::from(port)).await;
        node.store.register(&s, instance(port)).unwrap();
        tokio::time::sleep(Duration::from_millis(200)).await;
        node = restarted(node, &disk).await;
        assert_eq!(node.ports(&s), Vec::from_iter(1..=port));
    }
}
