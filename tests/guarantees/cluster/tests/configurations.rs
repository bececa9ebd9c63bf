//! The history and the listeners of configurations while nodes are killed or cut off.

use anyhow::{Context, ensure};
use futures_util::future::join_all;
use muster_cluster::cluster_on_hosts;
use muster_testkit::{GrpcClient, Http, PATIENCE, cluster, eventually};
use serde_json::{Value, json};
use tokio::sync::watch;

const IDS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
/// Versions of each configuration.
const WRITES: usize = 30;

/// Publishes one version after the other, and repeats each until it is acknowledged.
async fn publish_all(http: &Http, address: &str, id: &str, acknowledged: &watch::Sender<usize>) {
    for number in 0..WRITES {
        let content = number.to_string();
        let config = [("dataId", id), ("group", "G"), ("content", &content)];
        let publishing = || async { http.post(address, "/nacos/v1/cs/configs", &config).await?.ok() };
        eventually(PATIENCE, "a version is published", publishing)
            .await
            .unwrap();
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

// In the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_kills_during_writes_all_nodes_have_one_row_for_each_acknowledged_change() {
    let mut cluster = cluster(3).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    let (http, addresses) = (Http::new(), cluster.addresses());
    let (acknowledged, mut count) = watch::channel(0);
    let writers = IDS.iter().zip(addresses.iter().cycle());
    let writing = join_all(writers.map(|(id, address)| publish_all(&http, address, id, &acknowledged)));
    let killing = async {
        for third in [1, 2] {
            let due = third * IDS.len() * WRITES / 3;
            count.wait_for(|count| *count >= due).await.unwrap();
            let leader = cluster.leader(PATIENCE).await.unwrap();
            cluster.kill(leader).await.unwrap();
            cluster.start(leader).unwrap();
        }
    };
    tokio::join!(writing, killing);
    for id in IDS {
        let mut histories = Vec::new();
        for address in &addresses {
            let complete = eventually(PATIENCE, "the history is complete", || history(&http, address, id));
            histories.push(complete.await.unwrap());
        }
        assert!(histories.iter().all(|history| *history == histories[0]));
    }
}

/// Returns the content and the MD5 that a node has.
async fn read(client: &GrpcClient, id: &str) -> anyhow::Result<(String, String)> {
    let found = client
        .ok("ConfigQueryRequest", &json!({"dataId": id, "group": "G"}))
        .await?;
    let text = |name: &str| found[name].as_str().map(str::to_owned).context("no text");
    Ok((text("content")?, text("md5")?))
}

/// Publishes a content, and returns its MD5 when the node at `address` serves it.
async fn publish(address: &str, id: &str, content: &str) -> String {
    let publishing = || async {
        let client = GrpcClient::connect(address).await?;
        let request = json!({"dataId": id, "group": "G", "content": content});
        client.ok("ConfigPublishRequest", &request).await?;
        let (found, md5) = read(&client, id).await?;
        ensure!(found == content, "the node has {found}");
        Ok(md5)
    };
    eventually(PATIENCE, "a version is published", publishing)
        .await
        .unwrap()
}

/// Whether a listener with this copy is told that it has changed.
async fn is_reported(client: &GrpcClient, id: &str, md5: &str) -> bool {
    let request = json!({"listen": true, "configListenContexts": [{"dataId": id, "group": "G", "md5": md5}]});
    let answer = client.ok("ConfigBatchListenRequest", &request).await.unwrap();
    answer["changedConfigs"] != json!([])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_cut_off_leads_no_listener_back() {
    let (cluster, hosts) = cluster_on_hosts(3).await;
    let leader = cluster.leader(PATIENCE).await.unwrap();
    let behind = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    let (current, stale) = (cluster.grpc_address(leader), cluster.grpc_address(behind));
    let older = publish(&stale, "a", "1").await;
    publish(&stale, "a", "2").await;
    hosts.isolate(behind as u8).unwrap();
    publish(&current, "a", "3").await;
    let newer = publish(&current, "a", "4").await;
    let created = publish(&current, "b", "1").await;

    let mut moved = GrpcClient::connect(&stale).await.unwrap();
    assert!(!is_reported(&moved, "a", &newer).await);
    assert!(!is_reported(&moved, "b", &created).await);
    let (address, copy) = (cluster.address(behind), format!("a\u{2}G\u{2}{newer}\u{1}"));
    let form = [("Listening-Configs", &*copy)];
    let polled = cluster
        .http()
        .post_form(&address, "/nacos/v1/cs/configs/listener", &form)
        .await;
    assert_eq!(polled.unwrap().ok().unwrap().body.trim(), "");
    // A copy that the node knows as old may be the newest one, after a rollback that the node has missed.
    for (md5, expected) in [("", true), (&*older, false)] {
        let other = GrpcClient::connect(&stale).await.unwrap();
        assert_eq!(is_reported(&other, "a", md5).await, expected, "{md5:?}");
    }

    publish(&current, "a", "5").await;
    hosts.heal().unwrap();
    let told = moved
        .until(PATIENCE, |heard| heard.kind == "ConfigChangeNotifyRequest")
        .await;
    assert_eq!(told.unwrap().json["dataId"], "a");
    assert_eq!(read(&moved, "a").await.unwrap().0, "5");
}
