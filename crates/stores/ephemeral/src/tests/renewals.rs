//! One renewal for all instances that the connections of a member hold in a leaf.

use super::cluster::*;
use crate::store::digest::LEAVES;
use crate::{Config, Ending, Rules};
use bytes::Bytes;
use muster_model::{ConnectionId, MemberId};
use muster_transport::memory::Network;
use muster_transport::{HandlerError, Route};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Lets a node refuse a route. Returns the number of calls.
pub(super) fn refuse(node: &TestNode, route: Route) -> Arc<AtomicUsize> {
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = calls.clone();
    let handler = move |_: MemberId, _: Bytes| {
        counted.fetch_add(1, Ordering::Relaxed);
        async { Err::<Bytes, _>(HandlerError::Failed("the route is not known".to_owned())) }
    };
    node.transport.serve(route, Arc::new(handler));
    calls
}

#[tokio::test(start_paused = true)]
async fn an_idle_cluster_neither_reports_nor_reads_the_instances_of_connections() {
    let (nodes, s) = (ready_cluster(&Network::new(), 3).await, service("a"));
    let ports: Vec<u16> = (1..=300).collect();
    nodes[0].publish(ConnectionId(1), &s, &ports[..200]);
    nodes[1].publish(ConnectionId(1), &s, &ports[200..]);
    seconds(25).await;
    let reports: Vec<_> = nodes.iter().map(|node| refuse(node, Route::EphemeralSeen)).collect();
    seconds(60).await;
    for (node, reports) in nodes.iter().zip(reports) {
        let (store, later) = (&node.store.node.store, node.store.node.clock.now().0 + 12_000);
        assert_eq!((store.instances(&s).len(), reports.load(Ordering::Relaxed)), (300, 0));
        let read = (0..LEAVES).map(|leaf| store.check_leaf(leaf, crate::time::MonotonicMs(later), |_| {}));
        assert_eq!(read.sum::<usize>(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_loading_member_asks_for_single_reports_only_before_a_lease_could_end() {
    let (network, s) = (Network::new(), service("a"));
    let mut nodes = ready_cluster(&network, 3).await;
    nodes[0].publish(ConnectionId(1), &s, &Vec::from_iter(1..=200));
    seconds(25).await;
    for node in &nodes {
        refuse(node, Route::EphemeralSnapshot);
    }
    nodes.pop().unwrap().kill(&network);
    let loading = start(&network, 3, 3, Config::default());
    seconds(2).await;
    let reports = refuse(&nodes[1], Route::EphemeralSeen);
    seconds(9).await;
    assert_eq!((loading.ports(&s).len(), reports.load(Ordering::Relaxed)), (0, 0));
    seconds(12).await;
    assert!(!loading.is_ready() && reports.load(Ordering::Relaxed) > 0);
}

/// Connections open, and end without a release. With odd seeds, one member knows no renewals.
#[tokio::test(start_paused = true)]
async fn leases_are_renewed_exactly_while_their_connections_are_open() {
    for seed in 0..4 {
        let (network, s, mut rng) = (Network::new(), service("a"), StdRng::seed_from_u64(seed));
        let nodes = ready_cluster(&network, 3).await;
        for node in &nodes {
            node.store.set_rules(Rules {
                expiry: true,
                hold_percent: 0,
            });
        }
        if seed % 2 == 1 {
            refuse(&nodes[2], Route::EphemeralRenew);
        }
        // By port: the node and the connection, and the second in which a connection has ended.
        let (mut open, mut ended) = (BTreeMap::new(), BTreeMap::new());
        for second in 0..120_u64 {
            for nth in 0..if second == 0 { 200 } else { rng.random_range(0..4) } {
                let (port, at) = (rng.random_range(1..=200_u16), rng.random_range(0..3_usize));
                if let Some((node, connection)) = open.remove(&port) {
                    let node: usize = node;
                    nodes[node].store.end(connection, Ending::Evicted);
                    ended.insert(port, second);
                } else {
                    let connection = ConnectionId(second * 1_000 + nth);
                    nodes[at].publish(connection, &s, &[port]);
                    open.insert(port, (at, connection));
                    ended.remove(&port);
                }
                millis(2).await;
            }
            seconds(1).await;
            for node in &nodes {
                let idle_ms = |port: &u16| node.store.lease(&s, &key(*port)).map(|lease| lease.idle_ms);
                let context = format!("seed {seed}, second {second}, node {}", node.id);
                for port in open.keys() {
                    let idle_ms = idle_ms(port);
                    assert!(
                        idle_ms.is_some_and(|it| it <= 8_000),
                        "{context}: open {port}: {idle_ms:?}"
                    );
                }
                for (port, since) in &ended {
                    let (idle_ms, ended_ms) = (idle_ms(port), (second - since) * 1_000);
                    let is_right = idle_ms.map_or(ended_ms >= 28_000, |it| it >= ended_ms && it <= 32_000);
                    assert!(is_right, "{context}: {port} ended {ended_ms} ms ago: {idle_ms:?}");
                }
            }
        }
        nodes.into_iter().for_each(|node| node.kill(&network));
    }
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_takes_a_lease_over_joins_the_renewal_of_its_node() {
    let (nodes, s) = (ready_cluster(&Network::new(), 3).await, service("a"));
    let ports: Vec<u16> = (1..=200).collect();
    nodes[0].publish(ConnectionId(1), &s, &ports[..100]);
    nodes[0].publish(ConnectionId(2), &s, &ports[100..]);
    nodes[1].publish(ConnectionId(1), &s, &ports[..50]);
    seconds(20).await;
    nodes[0].store.end(ConnectionId(2), Ending::Evicted);
    nodes[1].end(ConnectionId(1));
    seconds(12).await;
    nodes[0].publish(ConnectionId(3), &s, &ports[100..]);
    seconds(60).await;
    for (node, port) in nodes.iter().flat_map(|node| ports.iter().map(move |port| (node, port))) {
        let lease = node.store.lease(&s, &key(*port)).unwrap();
        assert_eq!(
            (lease.connected_to, lease.idle_ms <= 8_000),
            (Some(MemberId(1)), true),
            "{port}"
        );
    }
}
