//! One node of three stops or starts while the others are down, or refuse it.

use crate::mistakes::not_ready_because;
use crate::operators::{change_cluster, muster};
use anyhow::ensure;
use muster_testkit::{Cluster, GrpcClient, PATIENCE, Signal, Spec, cluster, cluster_prepared, eventually};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;

const CONFIGS: &str = "/nacos/v1/cs/configs";
const KEY: [(&str, &str); 2] = [("dataId", "a"), ("group", "G")];

/// Returns three nodes with a configuration and a persistent instance.
async fn with_data() -> Cluster {
    let cluster = cluster(3).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    let instance = Spec::persistent("database", "10.2.0.1", 1);
    cluster.v1(1).register(&instance).await.unwrap().ok().unwrap();
    let (address, config) = (cluster.address(1), [KEY[0], KEY[1], ("content", "newest")]);
    let published = cluster.http().post(&address, CONFIGS, &config).await;
    published.unwrap().ok().unwrap();
    // A lone node serves only the entries that its log marks as committed. That mark is written with a later entry, or after 20 ms.
    for port in 1..=5 {
        let later = Spec::persistent("later", "10.2.0.1", port);
        cluster.v1(1).register(&later).await.unwrap().ok().unwrap();
    }
    cluster
}

/// Waits until node 1 has the data, and takes a registration.
async fn serves(cluster: &Cluster) {
    let address = cluster.address(1);
    let read = || async { cluster.http().get(&address, CONFIGS, &KEY).await?.ok() };
    let answer = eventually(PATIENCE, "the node reads the configuration", read).await;
    assert_eq!(answer.unwrap().body, "newest");
    assert_eq!(cluster.v1(1).list("database").await.unwrap().all.len(), 1);
    let instance = Spec::ephemeral("orders", "10.2.0.1", 2);
    cluster.v1(1).register(&instance).await.unwrap().ok().unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_node_serves_and_is_ready_after_a_crash_and_after_a_stop() {
    let mut cluster = with_data().await;
    cluster.kill_all().await.unwrap();
    cluster.restart(1).await.unwrap();
    serves(&cluster).await;
    cluster.stop(1).await.unwrap();
    cluster.restart(1).await.unwrap();
    serves(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_finds_nobody_after_a_rolling_stop_serves_but_is_ready_only_with_a_majority() {
    let mut cluster = with_data().await;
    let all_are_ready = eventually(PATIENCE, "node 1 knows that the others are ready", || async {
        let status = cluster.status(1).await?;
        let members = status["members"].as_array().into_iter().flatten();
        ensure!(members.filter(|it| it["ready"] == true).count() == 3, "{status}");
        Ok(())
    });
    all_are_ready.await.unwrap();
    cluster.stop(1).await.unwrap();
    cluster.kill_all().await.unwrap();
    // Kubernetes may restart the pod again.
    for _ in 0..2 {
        cluster.start(1).unwrap();
        serves(&cluster).await;
        let probe = cluster
            .http()
            .get(&cluster.address(1), "/health/ready", &[])
            .await
            .unwrap();
        assert_eq!(probe.status, 503, "{}", probe.body);
        assert!(
            probe.body.contains("was stopped while a majority ran"),
            "{}",
            probe.body
        );
        cluster.stop(1).await.unwrap();
    }
    cluster.start(1).unwrap();
    serves(&cluster).await;
    cluster.restart(2).await.unwrap();
    cluster.ready(1).await.unwrap();
}

/// Gives a node another cluster key for its next start, and these flags too.
fn give_wrong_key(cluster: &mut Cluster, id: u64, more: &[&str]) {
    let key = cluster.folder().join("wrong.key");
    std::fs::write(&key, "77".repeat(32)).unwrap();
    let mut flags = vec![format!("--cluster-key={}", key.display())];
    flags.extend(more.iter().map(|&flag| flag.to_owned()));
    cluster.node_mut(id).flags = Some(flags);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_a_majority_refuses_serves_nobody_after_a_crash_unless_it_is_forced() {
    let mut cluster = with_data().await;
    cluster.kill(1).await.unwrap();
    give_wrong_key(&mut cluster, 1, &[]);
    cluster.start(1).unwrap();
    let reasons = not_ready_because(&cluster, 1, "shut out by a majority").await.unwrap();
    assert!(reasons.contains("the same cluster key"), "{reasons}");
    let read = cluster.http().get(&cluster.address(1), CONFIGS, &KEY).await;
    assert_eq!(read.unwrap().status, 503);
    let instance = Spec::ephemeral("orders", "10.2.0.1", 2);
    assert!(cluster.v1(1).register(&instance).await.unwrap().ok().is_err());

    cluster.kill(1).await.unwrap();
    give_wrong_key(&mut cluster, 1, &["--force-open"]);
    cluster.restart(1).await.unwrap();
    serves(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_node_beside_a_member_with_a_wrong_key_is_ready_also_after_its_restart() {
    let mut cluster = with_data().await;
    cluster.kill(2).await.unwrap();
    cluster.kill(3).await.unwrap();
    give_wrong_key(&mut cluster, 2, &[]);
    cluster.restart(2).await.unwrap();
    cluster.ready(1).await.unwrap();
    serves(&cluster).await;
    cluster.kill(1).await.unwrap();
    cluster.restart(1).await.unwrap();
    serves(&cluster).await;
}

/// Waits until node 2 has applied the removal. A repetition of the command fails if the first one has taken effect.
async fn remove_node_1(cluster: &Cluster) {
    let remove = async || {
        let outcome = change_cluster(&cluster.address(2), ["remove", "1"]).await;
        let status = cluster.status(2).await?;
        let is_removed = status["members"].as_array().is_some_and(|all| all.len() == 2);
        ensure!(is_removed, "{outcome:?}: {status}");
        Ok(())
    };
    eventually(PATIENCE, "node 1 is removed", remove).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_node_serves_nobody_also_while_the_cluster_has_no_leader() {
    let mut cluster = with_data().await;
    cluster.kill(1).await.unwrap();
    remove_node_1(&cluster).await;
    cluster.kill(3).await.unwrap();
    cluster.start(1).unwrap();
    not_ready_because(&cluster, 1, "member 2 says that this node is not a member")
        .await
        .unwrap();
    cluster.ready(2).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_node_that_is_forced_open_lets_the_operator_save_its_data_and_serves_nobody() {
    let mut cluster = with_data().await;
    remove_node_1(&cluster).await;
    let knows_it = async || {
        let probe = cluster.http().get(&cluster.address(1), "/health/ready", &[]).await?;
        ensure!(probe.body.contains("not a member"), "{}", probe.body);
        Ok(())
    };
    eventually(PATIENCE, "node 1 knows it", knows_it).await.unwrap();
    cluster.stop(1).await.unwrap();
    cluster.node_mut(1).flags = Some(vec!["--force-open".to_owned()]);
    cluster.start(1).unwrap();

    let file = cluster.folder().join("rescue");
    let save = async || {
        let (done, said) = muster(
            &cluster,
            &["snapshot", "save", file.to_str().unwrap(), "--without-leader"],
        )
        .await;
        ensure!(done, "{said}");
        Ok(said)
    };
    let said = eventually(PATIENCE, "the data is saved", save).await.unwrap();
    assert!(said.contains("the file is plain"), "{said}");
    assert!(said.contains("persistent instances  6"), "{said}");
    let read = cluster.http().get(&cluster.address(1), CONFIGS, &KEY).await.unwrap();
    assert_eq!(read.status, 503, "{}", read.body);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_node_refuses_its_waiting_writes_instead_of_delaying_its_stop() {
    // Both are longer than the test waits for the stop.
    let settings = [
        "--set",
        "http.write_timeout_ms=600000",
        "--set",
        "shutdown.http_ms=600000",
    ];
    let mut cluster = cluster_prepared(3, &settings, |_| Ok(())).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    for id in [2, 3] {
        cluster.kill(id).await.unwrap();
    }
    let is_cut_off = eventually(PATIENCE, "node 1 is cut off", || async {
        ensure!(
            cluster
                .metrics(1)
                .await?
                .contains("muster_node_standing{standing=\"cut_off\"} 1")
        );
        Ok(())
    });
    is_cut_off.await.unwrap();

    // The node asks for the body only when it handles the request.
    let (body, mut interim) = ("dataId=a&group=G&content=late", [0; 25]);
    let head = format!(
        "POST {CONFIGS} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Expect: 100-continue\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut stream = TcpStream::connect(cluster.address(1)).await.unwrap();
    stream.write_all(head.as_bytes()).await.unwrap();
    stream.read_exact(&mut interim).await.unwrap();
    assert_eq!(String::from_utf8_lossy(&interim), "HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(body.as_bytes()).await.unwrap();

    cluster.stop(1).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.contains("did not find the Leader node"), "{answer}");
}

/// Kills the followers, and returns the leader when it knows that they are dead.
async fn leave_only_leader(cluster: &mut Cluster) -> u64 {
    cluster.voters(PATIENCE).await.unwrap();
    let leader = cluster.leader(PATIENCE).await.unwrap();
    for id in cluster.ids().into_iter().filter(|id| *id != leader) {
        cluster.kill(id).await.unwrap();
    }
    let knows_it = eventually(PATIENCE, "the followers count as dead", || async {
        ensure!(cluster.metrics(leader).await?.contains("\nmuster_members_alive 1\n"));
        Ok(())
    });
    knows_it.await.unwrap();
    leader
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_node_looks_for_no_successor_when_it_stops() {
    let mut cluster = cluster(3).await.unwrap();
    let last = leave_only_leader(&mut cluster).await;
    cluster.stop(last).await.unwrap();
    let log = cluster.node(last).log();
    let is_attempt = |line: &&str| line.contains("raft leader") && line.contains("Shutdown");
    assert_eq!(log.lines().find(is_attempt), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_node_stops_only_when_a_new_client_of_java_can_have_subscribed_again() {
    // Java repeats its subscriptions with this interval.
    const REDO_EVERY: Duration = Duration::from_secs(3);
    let mut cluster = cluster(3).await.unwrap();
    let last = leave_only_leader(&mut cluster).await;
    let redone_by = Instant::now() + REDO_EVERY;
    let client = GrpcClient::connect(&cluster.grpc_address(last)).await.unwrap();
    cluster.node_mut(last).signal(Signal::Term).unwrap();
    while Instant::now() < redone_by {
        let subscribed = client.subscribe("orders").await;
        // A busy machine can delay the request until the node has stopped.
        assert!(subscribed.is_ok() || Instant::now() >= redone_by, "{subscribed:?}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    assert!(cluster.node_mut(last).ended(PATIENCE).await.unwrap().success());
}
