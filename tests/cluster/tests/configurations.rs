//! The history of configurations while nodes are killed.

use anyhow::{Context, ensure};
use futures_util::future::join_all;
use muster_testkit::{Http, cluster, eventually};
use serde_json::Value;
use std::time::Duration;
use tokio::sync::watch;

const SOON: Duration = Duration::from_secs(60);
const IDS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
/// Versions of each configuration.
const WRITES: usize = 30;

/// Publishes one version after the other, and repeats each until it is acknowledged.
async fn publish_all(http: &Http, address: &str, id: &str, acknowledged: &watch::Sender<usize>) {
    for number in 0..WRITES {
        let content = number.to_string();
        let config = [("dataId", id), ("group", "G"), ("content", &content)];
        let publishing = || async { http.post(address, "/nacos/v1/cs/configs", &config).await?.ok() };
        eventually(SOON, "a version is published", publishing).await.unwrap();
        acknowledged.send_modify(|count| *count += 1);
    }
}

async fn history(http: &Http, address: &str, id: &str) -> anyhow::Result<Value> {
    let key = [("search", "accurate"), ("dataId", id), ("group", "G")];
    let page = http.get(address, "/nacos/v1/cs/history", &key).await?.ok()?.json()?;
    ensure!(
        page["totalCount"].as_u64().context("totalCount")? == WRITES as u64,
        "{page}"
    );
    Ok(page)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_kills_during_writes_all_nodes_have_one_row_for_each_acknowledged_change() {
    let mut cluster = cluster(3).await.unwrap();
    cluster.voters(SOON).await.unwrap();
    let (http, addresses) = (Http::new(), cluster.addresses());
    let (acknowledged, mut count) = watch::channel(0);
    let writers = IDS.iter().zip(addresses.iter().cycle());
    let writing = join_all(writers.map(|(id, address)| publish_all(&http, address, id, &acknowledged)));
    let killing = async {
        for third in [1, 2] {
            let due = third * IDS.len() * WRITES / 3;
            count.wait_for(|count| *count >= due).await.unwrap();
            let leader = cluster.leader(SOON).await.unwrap();
            cluster.kill(leader).await.unwrap();
            cluster.start(leader).unwrap();
        }
    };
    tokio::join!(writing, killing);
    for id in IDS {
        let mut histories = Vec::new();
        for address in &addresses {
            let complete = eventually(SOON, "the history is complete", || history(&http, address, id));
            histories.push(complete.await.unwrap());
        }
        assert!(histories.iter().all(|history| *history == histories[0]));
    }
}
