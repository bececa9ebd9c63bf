//! Clients that stop answering without closing their connections or deregistering.

use crate::operators::muster;
use anyhow::ensure;
use muster_cluster::cluster_on_hosts;
use muster_testkit::{Cluster, GrpcClient, PATIENCE, Publisher, Spec, cluster, eventually, list_of};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

async fn held(cluster: &Cluster, node: u64) -> anyhow::Result<Value> {
    let address = cluster.address(node);
    let answer = cluster.http().get(&address, "/nacos/v3/admin/muster/cluster", &[]);
    Ok(answer.await?.ok()?.json()?["held_instances"].clone())
}

/// Waits until each node lists `listed` instances and holds the removal of `held_there`.
async fn until(cluster: &Cluster, service: &str, listed: usize, held_there: usize) {
    let all_do = eventually(PATIENCE, "all nodes list and hold the same", || async {
        for node in cluster.ids() {
            let seen = cluster.v1(node).list(service).await?;
            ensure!(seen.all.len() == listed, "node {node} lists {}", seen.all.len());
            ensure!(seen.healthy.len() == listed, "callers cannot use {seen:?}");
            let held = held(cluster, node).await?;
            ensure!(held == held_there, "node {node} holds {held}");
        }
        Ok(())
    });
    all_do.await.unwrap();
}

/// Waits until `muster instance why` says all of this.
async fn explains(cluster: &Cluster, texts: &[&str]) {
    let explained = eventually(PATIENCE, "the instance is explained", || async {
        let (_, said) = muster(cluster, &["instance", "why", "silent", "10.7.0.1:7"]).await;
        ensure!(texts.iter().all(|text| said.contains(text)), "{said}");
        Ok(())
    });
    explained.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn instances_that_fall_silent_together_are_held_until_an_operator_releases_them() {
    let cluster = cluster(3).await.unwrap();
    let nodes: Vec<_> = cluster.ids().into_iter().map(|id| cluster.address(id)).collect();
    // On a busy machine, the last beats can be seconds apart. All must be silent before the first one would be removed.
    let spec = |port| Spec::ephemeral("silent", "10.7.0.1", port).with_lease_ms(500, 3_000, 10_000);
    let beats = Publisher::start(
        cluster.http(),
        &nodes,
        (1..=40).map(spec).collect(),
        Duration::from_millis(500),
    );
    let publisher = beats.await.unwrap();
    until(&cluster, "silent", 40, 0).await;
    drop(publisher);
    until(&cluster, "silent", 40, 40).await;
    explains(&cluster, &["its removal is held", "joined at "]).await;
    let (_, said) = muster(&cluster, &["cluster", "status"]).await;
    assert!(
        said.contains("40 instances have become silent at the same time"),
        "{said}"
    );
    let (done, said) = muster(&cluster, &["cluster", "switch", "removalHoldPercent", "0"]).await;
    assert!(done, "{said}");
    until(&cluster, "silent", 0, 0).await;
    explains(&cluster, &["it left at "]).await;
}

/// Waits until a push shows exactly the instances with these ports, and as healthy.
async fn told(caller: &mut GrpcClient, healthy: &[u16]) {
    let begun = Instant::now();
    let shows = |heard: &muster_testkit::Heard| {
        let listed = list_of(&heard.json).unwrap_or_default();
        let wanted: BTreeSet<_> = healthy.iter().map(|port| format!("10.7.0.1:{port}")).collect();
        listed.all == wanted && listed.healthy == wanted
    };
    caller.until(PATIENCE, shows).await.unwrap();
    eprintln!("{healthy:?} are healthy after {:?}", begun.elapsed());
}

/// The kernel of a machine answers when its programs do not. So a machine that is gone is found out earlier than a program that
/// does not answer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_avoid_a_machine_that_is_gone_before_a_program_that_does_not_answer_until_both_are_back() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let machine = hosts.add_client_machine().unwrap();
    let server = cluster.grpc_address(1);
    let mute = GrpcClient::connect(&server).await.unwrap();
    let lost = GrpcClient::connect_from(machine, &server).await.unwrap();
    let living = GrpcClient::connect(&server).await.unwrap();
    for (client, port) in [(&mute, 1), (&lost, 2), (&living, 3)] {
        client.register("power", "10.7.0.1", port).await.unwrap();
    }
    until(&cluster, "power", 3, 0).await;
    let mut caller = GrpcClient::connect(&cluster.grpc_address(2)).await.unwrap();
    caller.subscribe("power").await.unwrap();
    // It sends something, so that its silence begins now.
    mute.query("power").await.unwrap();
    mute.set_mute(true);
    hosts.lose_client_machine().unwrap();
    told(&mut caller, &[1, 3]).await;
    hosts.heal().unwrap();
    // On a slow machine, the first one is unhealthy before the second one is healthy again.
    told(&mut caller, &[2, 3]).await;
    mute.query("power").await.unwrap();
    told(&mut caller, &[1, 2, 3]).await;
}
