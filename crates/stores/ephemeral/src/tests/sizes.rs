//! Messages between members stay small with a hundred thousand instances.

use super::cluster::*;
use crate::Config;
use crate::replication::batch::{BATCH_BYTES, BATCH_RECORDS};
use muster_model::{Host, Instance, InstanceKey, Kind, MemberId, ServiceKey};
use muster_transport::memory::Network;
use std::time::Duration;

/// More instances than fit into one batch.
const SEVERAL_BATCHES: u32 = BATCH_RECORDS as u32 + 100;
const SERVICES: u32 = 100;

/// Registers `each` instances in `SERVICES` services. `net` distinguishes the two sides.
fn register_many(node: &TestNode, net: u8, each: u32) -> Vec<ServiceKey> {
    let services: Vec<_> = (0..SERVICES).map(|number| service(&format!("s{number}"))).collect();
    for number in 0..each {
        let [_, high, middle, low] = number.to_be_bytes();
        let host = Host::parse(&format!("10.{net}.{high}.{middle}")).unwrap();
        let one = Instance::new(InstanceKey::new(host, u16::from(low) + 1), Kind::Ephemeral);
        let of = &services[(number % SERVICES) as usize];
        node.store.register(of, one).unwrap();
    }
    services
}

fn count(node: &TestNode, services: &[ServiceKey]) -> usize {
    services.iter().map(|service| node.store.instances(service).len()).sum()
}

#[tokio::test(start_paused = true)]
async fn differences_that_fill_several_batches_are_repaired_within_ten_seconds() {
    repair_differences(SEVERAL_BATCHES).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: three nodes store 100,000 instances each"]
async fn fifty_thousand_differences_on_each_side_of_a_partition_are_repaired_within_ten_seconds() {
    repair_differences(50_000).await;
}

/// Registers `each` instances on each side of a partition.
async fn repair_differences(each: u32) {
    let network = Network::new();
    let nodes = ready_cluster(&network, 3).await;
    network.isolate(MemberId(1));
    seconds(5).await;
    let services = register_many(&nodes[0], 1, each);
    register_many(&nodes[1], 2, each);
    seconds(2).await;
    assert_eq!(count(&nodes[0], &services), each as usize);
    assert_eq!(count(&nodes[2], &services), each as usize);
    network.heal();
    eventually("equal digests", Duration::from_secs(10), || all_equal(&nodes)).await;
    for node in &nodes {
        assert_eq!(count(node, &services), 2 * each as usize, "at {}", node.id);
    }
}

#[tokio::test(start_paused = true)]
async fn a_starting_node_loads_several_batches_before_it_is_ready() {
    load_in_batches(SEVERAL_BATCHES).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: three nodes store 100,000 instances each"]
async fn a_starting_node_loads_a_hundred_thousand_instances_in_batches_before_it_is_ready() {
    load_in_batches(50_000).await;
}

/// Registers `each` instances at each of two nodes, and starts the third.
async fn load_in_batches(each: u32) {
    let network = Network::new();
    let mut nodes: Vec<_> = (1..=2).map(|id| start(&network, id, 3, Config::default())).collect();
    eventually("two are ready", Duration::from_secs(20), || {
        nodes.iter().all(TestNode::is_ready)
    })
    .await;
    let services = register_many(&nodes[0], 1, each);
    register_many(&nodes[1], 2, each);
    eventually("the two are equal", Duration::from_secs(10), || all_equal(&nodes)).await;
    let (mut batches, mut after) = (0, None);
    loop {
        let (builder, last) = nodes[0].store.node.batch_after(after);
        let bytes = prost::Message::encoded_len(&builder.batch());
        assert!(bytes < 2 * BATCH_BYTES, "a batch of {bytes} bytes");
        batches += 1;
        if last.is_none() {
            break;
        }
        after = last;
    }
    assert!(
        batches > 1 && batches > 2 * each as usize * 20 / (2 * BATCH_BYTES),
        "{batches} batches"
    );
    let late = start(&network, 3, 3, Config::default());
    while !late.is_ready() {
        millis(1).await;
    }
    let opened_with = count(&late, &services);
    assert_eq!(opened_with, 2 * each as usize, "in {batches} batches");
    nodes.push(late);
    eventually("equal digests", Duration::from_secs(10), || all_equal(&nodes)).await;
}
