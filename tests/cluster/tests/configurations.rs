//! The history of a configuration while nodes are killed.

use anyhow::{Context, ensure};
use muster_testkit::{Cluster, cluster, eventually};
use std::time::Duration;

const SOON: Duration = Duration::from_secs(60);
const WRITES: u64 = 30;

async fn publish(cluster: &Cluster, node: u64, number: u64) {
    let (address, content) = (cluster.address(node), number.to_string());
    let config = [("dataId", "a"), ("group", "G"), ("content", &content)];
    let publishing = || async {
        cluster
            .http()
            .post(&address, "/nacos/v1/cs/configs", &config)
            .await?
            .ok()
    };
    eventually(SOON, "a configuration is published", publishing)
        .await
        .unwrap();
}

async fn history(cluster: &Cluster, node: u64) -> anyhow::Result<String> {
    let key = [("search", "accurate"), ("dataId", "a"), ("group", "G")];
    let found = cluster
        .http()
        .get(&cluster.address(node), "/nacos/v1/cs/history", &key)
        .await?;
    let page = found.ok()?.json()?;
    ensure!(page["totalCount"].as_u64().context("totalCount")? == WRITES, "{page}");
    Ok(page.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_the_leader_is_killed_all_nodes_have_one_row_for_each_acknowledged_change() {
    let mut cluster = cluster(3).await.unwrap();
    cluster.voters(SOON).await.unwrap();
    let leader = cluster.leader(SOON).await.unwrap();
    for number in 0..WRITES {
        match number {
            10 => cluster.kill(leader).await.unwrap(),
            20 => cluster.start(leader).unwrap(),
            _ => {}
        }
        publish(&cluster, leader % 3 + 1, number).await;
    }
    let mut histories = Vec::new();
    for node in 1..=3 {
        histories.push(
            eventually(SOON, "the history is complete", || history(&cluster, node))
                .await
                .unwrap(),
        );
    }
    assert!(histories.iter().all(|history| *history == histories[0]));
}
