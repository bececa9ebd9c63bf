//! Initial members form one group, whichever starts first.

use anyhow::{Context, ensure};
use muster_testkit::{Cluster, PATIENCE, Spec, cluster, cluster_staggered, eventually, log_lines};
use std::time::Duration;

/// How often a busy machine may disturb the start of a cluster.
const ROUNDS_MAX: usize = 5;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn founders_that_start_apart_found_one_group_and_none_is_readmitted() {
    for delays_ms in [
        [0, 0, 0],
        [0, 150, 300],
        [500, 0, 250],
        [0, 500, 0],
        [500, 500, 0],
        [0, 50, 500],
    ] {
        let cluster = cluster_staggered(&delays_ms.map(Duration::from_millis)).await.unwrap();
        // The nodes are asked one after the other, so an election may happen in between.
        let agreed = eventually(PATIENCE, "one leader and term of three voters", || async {
            let leader = cluster.leader(Duration::ZERO).await?;
            let mut terms = Vec::new();
            for id in cluster.ids() {
                let status = cluster.status(id).await?;
                ensure!(status["leader"].as_u64() == Some(leader), "not {leader}: {status}");
                terms.push(status["term"].as_u64().context("no term")?);
                let members = status["members"].as_array().context("no members")?;
                let voters = members.iter().filter(|member| member["voter"] == true).count();
                ensure!(voters == 3, "{status}");
            }
            ensure!(terms[0] >= 1 && terms.iter().all(|term| *term == terms[0]), "{terms:?}");
            Ok((leader, terms[0]))
        });
        let (leader, term) = agreed.await.unwrap_or_else(|error| panic!("{delays_ms:?}: {error:#}"));
        for id in cluster.ids() {
            let log = cluster.node(id).log();
            for sign in [log_lines::READMITTED, log_lines::READMISSION_REFUSED] {
                assert!(!log.contains(sign), "{delays_ms:?}: node {id}: {sign}:\n{log}");
            }
        }
        eprintln!("started after {delays_ms:?} ms: node {leader} leads in term {term}");
        // All nodes are in the same group if each accepts a write that all of them list.
        for id in cluster.ids() {
            let spec = Spec::persistent("p", "10.2.0.1", id as u16);
            cluster.v1(id).register(&spec).await.unwrap().ok().unwrap();
        }
        let listed = eventually(PATIENCE, "all nodes list three instances", || async {
            for id in cluster.ids() {
                let listed = cluster.v1(id).list("p").await?.all.len();
                ensure!(listed == 3, "node {id} lists {listed}");
            }
            Ok(())
        });
        listed.await.unwrap();
    }
}

/// Starts three nodes. On a busy machine, a node can be silent for some seconds, so that the others count it as lost. Then this starts
/// others.
async fn undisturbed() -> Cluster {
    for _ in 0..ROUNDS_MAX {
        let cluster = cluster(3).await.unwrap();
        cluster.voters(PATIENCE).await.unwrap();
        let has_lost_one = |id: u64| cluster.node(id).log().contains(log_lines::MEMBER_LOST);
        if !cluster.ids().into_iter().any(has_lost_one) {
            return cluster;
        }
    }
    panic!("in each of {ROUNDS_MAX} clusters, a node was lost");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_healthy_start_logs_no_warnings_and_a_lost_member_is_one_line() {
    let mut cluster = undisturbed().await;
    // Nodes rightly warn of a busy machine, and of the late calls that it causes.
    let is_busy = muster_cluster::was_busy(&cluster);
    for id in cluster.ids() {
        let log = cluster.node(id).log();
        let is_warning = |line: &str| line.contains(" WARN ") || line.contains(" ERROR ");
        // A new cluster with access control has no administrator yet.
        let is_expected =
            |line: &str| line.contains(log_lines::NO_ADMINISTRATOR) || is_busy && line.contains("health_task");
        let is_healthy = log.lines().all(|line| !is_warning(line) || is_expected(line));
        assert!(is_healthy, "node {id}:\n{log}");
    }
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let lost = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    let start = cluster.node(leader).log().len();
    let [says_lost, says_alive] =
        [log_lines::MEMBER_LOST, log_lines::MEMBER_ALIVE].map(|text| format!("{text} member={lost} "));
    cluster.kill(lost).await.unwrap();
    let noticed = eventually(PATIENCE, "a line tells that it is lost", || async {
        let log = cluster.node(leader).log()[start..].to_owned();
        ensure!(log.contains(&says_lost), "{log}");
        Ok(())
    });
    noticed.await.unwrap();
    // There is no second line.
    tokio::time::sleep(Duration::from_secs(10)).await;
    let log = cluster.node(leader).log()[start..].to_owned();
    assert_eq!(log.matches(&says_lost).count(), 1, "{log}");
    assert!(log.lines().count() < 20 && !log.contains("openraft"), "{log}");
    cluster.restart(lost).await.unwrap();
    eventually(PATIENCE, "one line tells that it is back", || async {
        let log = cluster.node(leader).log()[start..].to_owned();
        ensure!(log.matches(&says_alive).count() == 1, "{log}");
        Ok(())
    })
    .await
    .unwrap();
}
