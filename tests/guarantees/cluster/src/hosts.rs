//! Clusters whose links can be cut.

use muster_testkit::{Cluster, Hosts, cluster_at};

/// Starts a node on each of `count` hosts.
///
/// # Panics
/// Panics if the hosts or the nodes do not start.
pub async fn cluster_on_hosts(count: u8) -> (Cluster, Hosts) {
    let hosts = Hosts::new(count).unwrap();
    let cluster = cluster_at(hosts.places(), &[]).await.unwrap();
    (cluster, hosts)
}
