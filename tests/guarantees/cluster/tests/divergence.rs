//! Nodes that hold different persistent data notice it and heal (G14).

use crate::encryption::{cluster_with, folders_with};
use anyhow::{Context, ensure};
use muster_cluster::metric;
use muster_testkit::{Cluster, PATIENCE, eventually, muster};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const CONFIGS: &str = "/nacos/v1/cs/configs";

async fn publish(cluster: &Cluster, node: u64, name: &str, count: usize) {
    for number in 0..count {
        let id = format!("{name}-{number}");
        let config = [("dataId", &*id), ("group", "G"), ("content", "a password")];
        let address = cluster.address(node);
        let publishing = || async { cluster.http().post(&address, CONFIGS, &config).await?.ok() };
        eventually(PATIENCE, "a configuration is published", publishing)
            .await
            .unwrap();
    }
}

/// Returns how many configurations with this name a node has. Fails if it does not serve.
async fn count(cluster: &Cluster, node: u64, name: &str) -> anyhow::Result<u64> {
    let pattern = format!("{name}-*");
    let search = [
        ("search", "blur"),
        ("dataId", &pattern),
        ("group", ""),
        ("pageNo", "1"),
        ("pageSize", "50"),
    ];
    let found = cluster.http().get(&cluster.address(node), CONFIGS, &search).await?;
    found.ok()?.json()?["totalCount"].as_u64().context("totalCount")
}

fn data_dir(cluster: &Cluster, node: u64) -> PathBuf {
    cluster.node(node).data_dir.clone()
}

fn copy(from: &Path, to: &Path) {
    assert!(
        Command::new("cp")
            .arg("-a")
            .args([from, to])
            .status()
            .unwrap()
            .success()
    );
}

/// Runs a command of the program, and returns whether it has succeeded, and its output.
fn run(cluster: &Cluster, arguments: &[&str]) -> (bool, String) {
    let mut command = Command::new(muster().unwrap());
    let ended = command
        .args(arguments)
        .args(["--server", &cluster.address(1)])
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
    (ended.status.success(), output)
}

/// A follower loses ten writes that it has acknowledged, and elects the member that never had them. Nothing in its files shows the
/// loss. The data folders are encrypted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_writes_that_the_cluster_has_lost_reloads_and_the_operator_gets_them_back() {
    let mut cluster = cluster_with("1", &[]).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    let holder = cluster.leader(PATIENCE).await.unwrap();
    let (behind, reverted) = (holder % 3 + 1, (holder + 1) % 3 + 1);
    publish(&cluster, holder, "first", 1).await;
    cluster.converged(PATIENCE).await.unwrap();
    cluster.kill(behind).await.unwrap();
    cluster.kill(reverted).await.unwrap();
    let backup = cluster.folder().join("backup");
    copy(&data_dir(&cluster, reverted), &backup);
    cluster.start(reverted).unwrap();
    publish(&cluster, holder, "lost", 10).await;
    cluster.kill(reverted).await.unwrap();
    cluster.stop(holder).await.unwrap();
    fs::remove_dir_all(data_dir(&cluster, reverted)).unwrap();
    fs::rename(&backup, data_dir(&cluster, reverted)).unwrap();
    cluster.start(behind).unwrap();
    cluster.start(reverted).unwrap();
    publish(&cluster, behind, "later", 3).await;
    cluster.converged(PATIENCE).await.unwrap();

    cluster.start(holder).unwrap();
    let pid = cluster.node(holder).pid();
    let served = eventually(PATIENCE, "the node serves", || count(&cluster, holder, "lost")).await;
    assert_eq!(served.unwrap(), 0, "it never serves what the others lack");
    assert_eq!(count(&cluster, holder, "later").await.unwrap(), 3);
    assert_eq!(cluster.node(holder).pid(), pid);
    cluster.voters(PATIENCE).await.unwrap();
    let log = cluster.node(holder).log();
    assert!(
        log.lines()
            .any(|line| line.contains("ERROR") && line.contains("differs from that of the cluster"))
    );
    assert_eq!(
        metric(&cluster, holder, "muster_raft_diverged_states", &[])
            .await
            .unwrap(),
        1
    );
    let (is_well, advice) = run(&cluster, &["doctor"]);
    assert!(
        !is_well && advice.contains(&format!("member {holder} had other data")),
        "{advice}"
    );

    let folder = data_dir(&cluster, holder).join("raft/diverged");
    let file = fs::read_dir(&folder).unwrap().next().unwrap().unwrap().path();
    let file = file.to_str().unwrap();
    assert_eq!(folders_with(&cluster, holder, "a password"), [""; 0]);
    let key = format!("--key={}", data_dir(&cluster, holder).with_extension("key").display());
    let (_, differences) = run(&cluster, &["snapshot", "diff", file, &key]);
    assert_eq!(
        differences.lines().filter(|line| line.contains("lost-")).count(),
        10,
        "{differences}"
    );
    let (is_restored, output) = run(&cluster, &["snapshot", "restore", "--only-missing", file, &key]);
    assert!(is_restored, "{output}");
    fs::remove_dir_all(folder).unwrap();
    eventually(PATIENCE, "all nodes have all writes, and the warning ends", || async {
        for node in cluster.ids() {
            ensure!(
                (
                    count(&cluster, node, "lost").await?,
                    count(&cluster, node, "later").await?
                ) == (10, 3)
            );
        }
        ensure!(metric(&cluster, holder, "muster_raft_diverged_states", &[]).await? == 0);
        Ok(())
    })
    .await
    .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_emptied_node_that_starts_without_the_members_stops_serving_and_the_others_keep_their_data() {
    let mut cluster = muster_testkit::cluster(3).await.unwrap();
    publish(&cluster, 1, "kept", 5).await;
    cluster.kill(1).await.unwrap();
    cluster.empty(1).unwrap();
    cluster.start_alone(1).unwrap();
    let address = cluster.address(1);
    let refuses = || async {
        for path in ["/health/ready", "/nacos/v3/admin/muster/subscribers"] {
            let answer = cluster.http().get(&address, path, &[("serviceName", "a")]).await?;
            ensure!(
                answer.status == 503 && answer.body.contains("a cluster of its own"),
                "{path}: {}",
                answer.body
            );
        }
        Ok(())
    };
    eventually(PATIENCE, "the node refuses clients and operators", refuses)
        .await
        .unwrap();

    cluster.kill(1).await.unwrap();
    cluster.empty(1).unwrap();
    cluster.restart(1).await.unwrap();
    for node in cluster.ids() {
        assert_eq!(count(&cluster, node, "kept").await.unwrap(), 5);
    }
}
