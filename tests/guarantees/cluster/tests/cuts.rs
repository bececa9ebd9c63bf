//! Links between hosts that are cut and repaired. Needs root and `ip netns`.

use anyhow::ensure;
use muster_cluster::cluster_on_hosts;
use muster_testkit::{Cluster, Hosts, PATIENCE, Publisher, Spec, Subscriber, always, eventually};
use std::time::Duration;
use tokio::time::Instant;

async fn lists(cluster: &Cluster, node: u64, service: &str, wanted: &[String]) -> anyhow::Result<()> {
    let listed = cluster.v1(node).list(service).await?;
    let missing: Vec<_> = wanted.iter().filter(|it| !listed.all.contains(*it)).collect();
    ensure!(missing.is_empty(), "node {node} does not list {missing:?}");
    Ok(())
}

fn specs(service: &str, ports: std::ops::Range<u16>) -> Vec<Spec> {
    ports
        .map(|n| Spec::ephemeral(service, "10.1.0.1", n).with_lease_ms(1_000, 4_000, 8_000))
        .collect()
}

/// A node without a leader stays ready, because it still serves its data. Its readiness and its metrics tell the reason.
async fn says_that_it_has_no_leader(cluster: &Cluster, node: u64) -> anyhow::Result<()> {
    let (http, address) = (cluster.http(), cluster.address(node));
    let ready = http.get(&address, "/health/ready", &[]).await?;
    ensure!(
        ready.status == 200 && ready.body.contains("no raft leader"),
        "{ready:?}"
    );
    let metrics = cluster.metrics(node).await?;
    let shown = metrics.lines().any(|line| line == "muster_raft_has_leader 0");
    ensure!(shown, "the metrics of node {node} show a leader");
    Ok(())
}

/// Checks that the page of the console that compares the lists of all nodes contains `text`.
async fn compares(cluster: &Cluster, node: u64, text: &str) -> anyhow::Result<()> {
    let page = cluster
        .http()
        .get(&cluster.address(node), "/nacos/ui/compare", &[])
        .await?;
    ensure!(page.body.contains(text), "{text:?} is missing in {page:?}");
    Ok(())
}

/// Cuts `minority` off, checks both sides, repairs the links, and checks again.
async fn cut_off(cluster: &Cluster, hosts: &Hosts, minority: u64) -> anyhow::Result<()> {
    let http = cluster.http();
    let majority: Vec<_> = cluster.ids().into_iter().filter(|id| *id != minority).collect();
    let everywhere = Publisher::start(http, &cluster.addresses(), specs("old", 1..10), Duration::from_secs(1)).await?;
    let old: Vec<_> = everywhere.published().collect();
    for node in cluster.ids() {
        eventually(PATIENCE, "all list all", || lists(cluster, node, "old", &old)).await?;
        cluster
            .v1(node)
            .register(&Spec::persistent("p", "10.2.0.1", node as u16))
            .await?
            .ok()?;
    }

    hosts.isolate(minority as u8)?;
    cluster.leader_among(&majority, PATIENCE).await?;
    // After this time, a silent leader does not count any more, and nothing is forwarded to it.
    eventually(PATIENCE, "the minority names no leader and no majority", || async {
        let status = cluster.status(minority).await?;
        ensure!(status["leader"].is_null() && status["quorum"] == false, "{status}");
        Ok(())
    })
    .await?;
    let asked = Instant::now();
    let refused = cluster
        .v1(minority)
        .register(&Spec::persistent("p", "10.2.0.9", 9))
        .await?;
    eprintln!("the minority refused after {:?}: {}", asked.elapsed(), refused.body);
    ensure!(refused.status == 500, "the minority answered {refused:?}");
    ensure!(
        refused.body.contains("did not find the Leader node"),
        "the minority answered {refused:?}"
    );
    says_that_it_has_no_leader(cluster, minority).await?;
    let silent = format!("Node {minority}: ");
    eventually(PATIENCE, "the comparison names the minority", || {
        compares(cluster, majority[0], &silent)
    })
    .await?;

    // Both sides continue with everything that needs no majority.
    let here = [cluster.address(minority)];
    let there: Vec<_> = majority.iter().map(|id| cluster.address(*id)).collect();
    let small = Publisher::start(http, &here, specs("new", 1..4), Duration::from_secs(1)).await?;
    let large = Publisher::start(http, &there, specs("new", 101..104), Duration::from_secs(1)).await?;
    cluster
        .v1(majority[0])
        .register(&Spec::persistent("p", "10.2.0.8", 8))
        .await?
        .ok()?;
    let small_side: Vec<_> = small.published().collect();
    let large_side: Vec<_> = large.published().collect();
    // Instances whose beats go to the majority. It does not receive the beats of the others, so their leases end.
    let heard = everywhere.specs.iter().zip(cluster.ids().into_iter().cycle());
    let heard: Vec<_> = heard
        .filter(|(_, node)| *node != minority)
        .map(|(spec, _)| spec.address())
        .collect();
    let heard_here: Vec<_> = old.iter().filter(|it| !heard.contains(it)).cloned().collect();
    // Longer than the leases. A minority marks and removes nothing, but offers only the instances that it hears.
    always(Duration::from_secs(9), "nothing that lives leaves a list", || async {
        lists(cluster, minority, "new", &small_side).await?;
        lists(cluster, minority, "old", &heard_here).await?;
        let kept = http.get(&here[0], "/nacos/v3/admin/ns/instance/list", &[("serviceName", "old")]);
        let kept = kept.await?.ok()?.json()?;
        let healthy = kept["data"].as_array().into_iter().flatten();
        ensure!(
            healthy.filter(|it| it["healthy"] == true).count() == old.len(),
            "{kept}"
        );
        for node in &majority {
            lists(cluster, *node, "old", &heard).await?;
            eventually(PATIENCE, "copied", || lists(cluster, *node, "new", &large_side)).await?;
        }
        Ok(())
    })
    .await?;

    hosts.heal()?;
    let healed = Instant::now();
    let written_meanwhile = ["10.2.0.8:8".to_owned()];
    let all = [small_side, large_side].concat();
    for node in cluster.ids() {
        eventually(PATIENCE, "healed", || lists(cluster, node, "new", &all)).await?;
        eventually(PATIENCE, "what beat within the minority is back", || {
            lists(cluster, node, "old", &old)
        })
        .await?;
        eventually(PATIENCE, "the log caught up", || {
            lists(cluster, node, "p", &written_meanwhile)
        })
        .await?;
    }
    eprintln!("all lists hold all {:?} after the healing", healed.elapsed());
    cluster.converged(PATIENCE).await?;
    eprintln!("all digests equal {:?} after the healing", healed.elapsed());
    eventually(PATIENCE, "the comparison finds no differences", || {
        compares(cluster, minority, "3 nodes list the same instances")
    })
    .await?;
    for node in cluster.ids() {
        let listed = cluster.v1(node).list("p").await?;
        ensure!(
            !listed.all.contains("10.2.0.9:9"),
            "a refused write took effect at node {node}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_cut_off_refuses_persistent_writes_and_serves_ephemeral_ones() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let follower = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    cut_off(&cluster, &hosts, follower).await.unwrap();
}

// In the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_cut_off_refuses_persistent_writes_and_serves_ephemeral_ones() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let leader = cluster.leader(PATIENCE).await.unwrap();
    cut_off(&cluster, &hosts, leader).await.unwrap();
}

// In the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_on_one_host_is_pushed_from_another() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let bridge = hosts.test_address();
    let subscriber = Subscriber::bind(bridge.into()).await.unwrap();
    let ip = subscriber.ip.to_string();
    cluster.v1(1).subscribe("pushed", &ip, subscriber.port).await.unwrap();
    let changed = Instant::now();
    let spec = Spec::ephemeral("pushed", "10.1.0.1", 80);
    cluster.v1(2).register(&spec).await.unwrap().ok().unwrap();
    let seen = subscriber
        .until(PATIENCE, |push| push.list.all.contains("10.1.0.1:80"))
        .await
        .unwrap();
    eprintln!("pushed by another node {:?} after the call", seen.received - changed);
    assert_eq!(seen.service, "DEFAULT_GROUP@@pushed");
}
