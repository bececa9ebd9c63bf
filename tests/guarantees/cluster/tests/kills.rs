//! Nodes that are killed or paused under load.

use anyhow::ensure;
use muster_cluster::{nothing_lost, written};
use muster_testkit::{Cluster, PATIENCE, Publisher, Spec, Writer, always, cluster, eventually};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

const WRITERS: u8 = 8;

/// Registers 20 instances and waits until all nodes list them. Their leases are short, so that the test notices lost beats.
async fn publisher(cluster: &Cluster) -> anyhow::Result<Publisher> {
    let specs = (1..=20).map(|n| Spec::ephemeral("living", "10.1.0.1", n).with_lease_ms(1_000, 4_000, 8_000));
    let addresses = cluster.addresses();
    let publisher = Publisher::start(cluster.http(), &addresses, specs.collect(), Duration::from_secs(1)).await?;
    eventually(PATIENCE, "all nodes list all instances", || {
        all_listed(cluster, &[1, 2, 3], &publisher)
    })
    .await?;
    Ok(publisher)
}

/// Fails if an instance of the publisher is not listed at one of the nodes.
async fn all_listed(cluster: &Cluster, nodes: &[u64], publisher: &Publisher) -> anyhow::Result<()> {
    for node in nodes {
        let listed = cluster.v1(*node).list("living").await?;
        let missing: Vec<_> = publisher.published().filter(|it| !listed.all.contains(it)).collect();
        ensure!(missing.is_empty(), "node {node} does not list {missing:?}");
    }
    Ok(())
}

/// Kills one node under load, and restarts it. The others must continue, and nothing may be lost.
async fn kill_one(cluster: &mut Cluster, victim: u64) -> anyhow::Result<()> {
    let publisher = publisher(cluster).await?;
    let writer = Writer::start(cluster.http(), &cluster.addresses(), "kept", WRITERS);
    written(&writer, 100).await?;

    cluster.kill(victim).await?;
    let killed = Instant::now();
    let survivors = cluster.running();
    let leader = cluster.leader_among(&survivors, PATIENCE).await?;
    eprintln!(
        "node {victim} killed: the survivors name node {leader} after {:?}",
        killed.elapsed()
    );
    written(&writer, 100).await?;
    eprintln!("100 more writes after {:?}", killed.elapsed());
    // longer than the leases of the instances
    always(
        Duration::from_secs(9),
        "the running nodes list the living instances",
        || all_listed(cluster, &survivors, &publisher),
    )
    .await?;

    cluster.restart(victim).await?;
    written(&writer, 100).await?;
    let (acknowledged, refused, last) = writer.stop().await;
    eprintln!("{} acknowledged, {refused} not, the last: {last}", acknowledged.len());
    nothing_lost(cluster, "kept", &acknowledged).await?;
    eventually(PATIENCE, "the restarted node lists all instances", || {
        all_listed(cluster, std::slice::from_ref(&victim), &publisher)
    })
    .await?;
    eprintln!("{} beats were sent to another node", publisher.beats_failed());
    drop(publisher);
    cluster.converged(PATIENCE).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killing_a_follower_loses_nothing() {
    let mut cluster = cluster(3).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let follower = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    kill_one(&mut cluster, follower).await.unwrap();
}

// In the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killing_the_leader_loses_nothing() {
    let mut cluster = cluster(3).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    kill_one(&mut cluster, leader).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killing_all_three_at_once_loses_nothing_that_was_acknowledged() {
    let mut cluster = cluster(3).await.unwrap();
    let mut kept = BTreeSet::new();
    for round in 0..2 {
        let writer = Writer::start(cluster.http(), &cluster.addresses(), &format!("kept-{round}"), WRITERS);
        written(&writer, 200).await.unwrap();
        cluster.kill_all().await.unwrap();
        let (acknowledged, _, last) = writer.stop().await;
        eprintln!(
            "round {round}: {} acknowledged, the last refusal: {last}",
            acknowledged.len()
        );
        kept.insert((format!("kept-{round}"), acknowledged));
        cluster.start_all().await.unwrap();
        for (service, acknowledged) in &kept {
            nothing_lost(&cluster, service, acknowledged).await.unwrap();
        }
    }
    cluster.leader(PATIENCE).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_stands_still_hurts_nobody_and_goes_on() {
    use muster_testkit::Signal;
    let mut cluster = cluster(3).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let publisher = publisher(&cluster).await.unwrap();
    let writer = Writer::start(cluster.http(), &cluster.addresses(), "kept", WRITERS);
    written(&writer, 50).await.unwrap();
    cluster.node_mut(leader).signal(Signal::Stop).unwrap();
    let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != leader).collect();
    cluster.leader_among(&others, PATIENCE).await.unwrap();
    let held = always(
        Duration::from_secs(6),
        "the other nodes list the living instances",
        || all_listed(&cluster, &others, &publisher),
    );
    held.await.unwrap();
    cluster.node_mut(leader).signal(Signal::Continue).unwrap();
    written(&writer, 50).await.unwrap();
    let (acknowledged, ..) = writer.stop().await;
    nothing_lost(&cluster, "kept", &acknowledged).await.unwrap();
    let listed = eventually(PATIENCE, "all nodes list all instances", || {
        all_listed(&cluster, &[1, 2, 3], &publisher)
    });
    listed.await.unwrap();
    drop(publisher);
    cluster.converged(PATIENCE).await.unwrap();
}

/// The invariant `dead_are_gone` of the simulation checks that this takes at most 35 s (G6).
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn instances_that_die_with_their_node_are_gone_everywhere() {
    let mut cluster = cluster(3).await.unwrap();
    let victim = cluster.leader(PATIENCE).await.unwrap();
    let there = [cluster.address(victim)];
    // the default lease: unhealthy after 15 s, removed after 30 s
    let specs = (1..=20).map(|n| Spec::ephemeral("dying", "10.1.0.1", n)).collect();
    let beats = Publisher::start(cluster.http(), &there, specs, Duration::from_secs(1));
    let publisher = beats.await.unwrap();
    let listed = eventually(PATIENCE, "all nodes list all instances", || async {
        for node in cluster.ids() {
            let count = cluster.v1(node).list("dying").await?.all.len();
            ensure!(count == 20, "node {node} lists {count}");
        }
        Ok(())
    });
    listed.await.unwrap();
    drop(publisher);
    cluster.kill(victim).await.unwrap();
    let killed = Instant::now();
    let gone = eventually(PATIENCE, "the instances are removed", || async {
        for node in cluster.running() {
            let left = cluster.v1(node).list("dying").await?.all;
            ensure!(left.is_empty(), "node {node} lists {left:?}");
        }
        Ok(())
    });
    gone.await.unwrap();
    eprintln!("gone {:?} after the kill", killed.elapsed());
}
