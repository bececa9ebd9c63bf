//! A leader whose links lose packets, or that can open no file, gives up the leadership (G16). Needs root and `ip netns`.
//!
//! `a_leader_that_loses_packets_hands_over_within_ten_seconds` in `muster-consensus` checks the time, on a paused clock.

use anyhow::{Context, ensure};
use muster_testkit::{BadLink, Hosts, LinkFault, PATIENCE, cluster, cluster_at, eventually};
use std::process::Command;
use std::time::Duration;
use tokio::time::{Instant, sleep};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "partial: a new cluster for each rate of loss"]
async fn a_leader_that_loses_packets_hands_over() -> anyhow::Result<()> {
    for percent in [10, 20, 20, 30] {
        let hosts = Hosts::new(3)?;
        let cluster = cluster_at(hosts.places(), &[]).await?;
        cluster.voters(PATIENCE).await?;
        // The members have probed all links by then.
        sleep(Duration::from_secs(3)).await;
        let old = u8::try_from(cluster.leader(PATIENCE).await?)?;
        let others = [old % 3 + 1, (old + 1) % 3 + 1];
        let lossy = |other| BadLink::new(&hosts, old, other, LinkFault::Loss(percent));
        let _links = [lossy(others[0])?, lossy(others[1])?];
        let begun = Instant::now();
        eventually(PATIENCE, "another node leads", || async {
            let leader = cluster.status(others[0].into()).await?["leader"].as_u64();
            ensure!(
                leader.is_some_and(|leader| leader != u64::from(old)),
                "{leader:?} leads"
            );
            Ok(())
        })
        .await?;
        eprintln!(
            "with a loss of {percent} %, another node leads after {:.1?}",
            begun.elapsed()
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_free_files_hands_over_only_when_a_follower_has_restarted() -> anyhow::Result<()> {
    let mut cluster = cluster(3).await?;
    cluster.voters(PATIENCE).await?;
    // The members have made all their connections by then.
    sleep(Duration::from_secs(3)).await;
    let old = cluster.leader(PATIENCE).await?;
    let pid = cluster.node(old).pid().context("the leader runs")?;
    let limited = Command::new("prlimit")
        .args([&format!("--pid={pid}"), "--nofile=3:"])
        .status()?;
    ensure!(limited.success(), "prlimit: {limited}");
    let followers = [old % 3 + 1, (old + 1) % 3 + 1];
    sleep(Duration::from_secs(3)).await;
    let leader = cluster.status(followers[0]).await?["leader"].as_u64();
    ensure!(leader == Some(old), "{leader:?} leads");
    cluster.kill(followers[0]).await?;
    cluster.start(followers[0])?;
    cluster.ready(followers[0]).await?;
    cluster.leader_among(&followers, PATIENCE).await?;
    Ok(())
}
