//! The limit of tombstones. Members that have dropped some early still agree.

use super::cluster::*;
use crate::Config;
use muster_model::MemberId;
use muster_transport::memory::Network;
use std::time::Duration;

fn config(instances_max: usize) -> Config {
    Config {
        instances_max,
        ..Config::default()
    }
}

#[tokio::test(start_paused = true)]
async fn removed_instances_take_no_capacity_from_new_ones() {
    let node = start(&Network::new(), 1, 1, config(10));
    let s = service("a");
    for port in 1..=100 {
        node.store.register(&s, instance(port)).unwrap();
        node.store.deregister(&s, &key(port)).unwrap();
    }
    assert_eq!(node.store.counts().tombstones, 10);
    node.register_all(&s, 101..=110);
    assert!(node.store.register(&s, instance(111)).is_err());
    assert_eq!(node.store.counts().instances, 10);
}

#[tokio::test(start_paused = true)]
async fn members_that_have_dropped_different_tombstones_find_their_stores_equal() {
    let network = Network::new();
    let nodes = vec![start(&network, 1, 2, config(10)), start(&network, 2, 2, config(1_000))];
    settle(&nodes).await;
    let s = service("a");
    for port in 1..=100 {
        nodes[0].store.register(&s, instance(port)).unwrap();
        nodes[0].store.deregister(&s, &key(port)).unwrap();
        millis(10).await;
    }
    nodes[1].store.register(&s, instance(200)).unwrap();
    seconds(10).await;
    assert_eq!(nodes[0].store.counts().tombstones, 10);
    assert_eq!(nodes[1].store.counts().tombstones, 100);
    for node in &nodes {
        let other = MemberId(3 - node.id);
        let equal = node.store.divergence(other).unwrap();
        assert!(
            equal < Duration::from_secs(5),
            "node {} was last equal {equal:?} ago",
            node.id
        );
        assert_eq!(node.ports(&s), [200]);
    }
}
