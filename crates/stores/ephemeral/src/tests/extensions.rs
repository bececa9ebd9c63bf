//! What the records of this release carry for the next release and for the previous one.

use super::cluster::*;
use super::edit_races::{disable, edit, weighing};
use crate::Config;
use crate::proto::WireRecord;
use crate::replication::messages::{Batch, DigestRequest, DigestResponse, decode, encode};
use crate::store::digest::LEAVES;
use muster_model::MemberId;
use muster_transport::Route;
use muster_transport::memory::Network;
use std::time::Duration;

fn records(batch: &mut Batch) -> impl Iterator<Item = &mut WireRecord> {
    batch.services.iter_mut().flat_map(|service| &mut service.records)
}

fn sent_by(node: &TestNode) -> Batch {
    node.store.node.batch_after(None).0.batch()
}

async fn three_nodes(network: &Network) -> Vec<TestNode> {
    let nodes: Vec<_> = (1..=3).map(|id| start(network, id, 3, Config::default())).collect();
    settle(&nodes).await;
    nodes
}

#[tokio::test(start_paused = true)]
async fn the_extension_of_a_later_release_stays_until_the_client_registers_something_else() {
    let (network, s) = (Network::new(), service("a"));
    let nodes = three_nodes(&network).await;
    let extension = || records(&mut sent_by(&nodes[2])).next().unwrap().extension.clone();
    nodes[1].register_all(&s, [1]);
    millis(100).await;
    let mut later = sent_by(&nodes[1]);
    for record in records(&mut later) {
        (record.stamp, record.extension) = (record.stamp + 1, b"later".to_vec());
    }
    nodes[1].store.node.merge_batch(later).unwrap();
    eventually("passed on", Duration::from_secs(10), || extension() == b"later").await;
    edit(&nodes[1], disable());
    millis(100).await;
    assert_eq!(extension(), b"later", "edited");
    nodes[1].store.register(&s, weighing(9.0)).unwrap();
    millis(100).await;
    assert_eq!(extension(), b"");
}

#[tokio::test(start_paused = true)]
async fn a_member_of_the_previous_release_gets_complete_records_and_their_details() {
    let network = Network::new();
    let nodes = three_nodes(&network).await;
    nodes[1].register_all(&service("a"), [1]);
    assert!(records(&mut sent_by(&nodes[1])).next().unwrap().is_complete);
    let request = encode(&DigestRequest {
        leaves: vec![0; LEAVES],
        with_details: true,
        ..DigestRequest::default()
    });
    let transport = &nodes[0].store.node.transport;
    let call = transport.call(MemberId(2), Route::EphemeralDigest, request, Duration::from_secs(1));
    let response: DigestResponse = decode(call.await.unwrap()).unwrap();
    assert!(response.with_details);
    assert_eq!(response.lists[0].details, [0b1_0000]);
}
