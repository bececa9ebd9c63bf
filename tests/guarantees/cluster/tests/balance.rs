//! gRPC connections spread over the members, and no list gets shorter meanwhile.

use crate::connections::{client, lists, soon_lists};
use crate::operators::muster;
use anyhow::ensure;
use muster_cluster::metric;
use muster_testkit::{Cluster, GrpcClient, PATIENCE, Place, always, cluster_at, eventually, free_port, naming_setup};
use serde_json::json;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const RESET: &str = "ConnectResetRequest";

/// Clients find a named node by its host.
async fn cluster_with_own_hosts() -> Cluster {
    let place = |last| Place {
        ip: Ipv4Addr::new(127, 0, 0, last).into(),
        ..Place::loopback(free_port().unwrap())
    };
    cluster_at((1..=3).map(place).collect(), &[]).await.unwrap()
}

/// Acts as Java's client: it closes its connection some time before it registers at the next node.
async fn follow(nodes: Vec<String>, mut at: usize, port: u16) {
    loop {
        let named = stay(&nodes[at], port).await.ok();
        at = named
            .and_then(|ip| nodes.iter().position(|node| node.starts_with(&ip)))
            .unwrap_or((at + 1) % nodes.len());
    }
}

async fn stay(node: &str, port: u16) -> anyhow::Result<String> {
    sleep(Duration::from_millis(50)).await;
    let mut client = GrpcClient::connect(node).await?;
    sleep(Duration::from_secs(1)).await;
    client
        .register(&format!("spread-{}", port / 100), "127.0.0.1", port)
        .await?;
    let asked = client
        .until(Duration::from_secs(3_600), |heard| heard.kind == RESET)
        .await?;
    Ok(asked.json["serverIp"].as_str().unwrap_or("none").to_owned())
}

async fn have_instances(cluster: &Cluster, count: u16) -> anyhow::Result<()> {
    for id in cluster.ids() {
        let listed = &cluster.status(id).await?["ephemeral_instances"];
        ensure!(listed == count, "node {id} has {listed}");
    }
    Ok(())
}

async fn counts(cluster: &Cluster) -> Vec<u64> {
    let status = cluster.status(1).await.unwrap();
    status["members"]
        .as_array()
        .unwrap()
        .iter()
        .map(|member| member["connections"].as_u64().unwrap_or(0))
        .collect()
}

async fn soon_counts(cluster: &Cluster, expected: [u64; 3]) {
    let reached = eventually(PATIENCE, "the connections", || async {
        let counts = counts(cluster).await;
        ensure!(counts == expected, "{counts:?}");
        Ok(())
    });
    reached.await.unwrap();
}

async fn loader(cluster: &Cluster, call: &str, parameters: &[(&str, &str)]) -> u16 {
    let path = format!("/nacos/v3/admin/core/loader/{call}");
    cluster
        .http()
        .post(&cluster.address(1), &path, parameters)
        .await
        .unwrap()
        .status
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_operator_sees_uneven_connections_and_spreads_them_and_edits_stay() {
    let (cluster, mut clients) = (cluster_with_own_hosts().await, JoinSet::new());
    for port in 1..=30 {
        clients.spawn(follow(cluster.grpc_addresses(), 0, port));
    }
    eventually(PATIENCE, "all are listed", || have_instances(&cluster, 30))
        .await
        .unwrap();
    assert!(muster(&cluster, &["instance", "disable", "spread-0", "--all"]).await.0);
    assert!(
        muster(&cluster, &["doctor"])
            .await
            .1
            .contains("uneven: 30 at member 1, 0 at member 2")
    );
    let moving = async {
        let (done, said) = muster(&cluster, &["cluster", "balance"]).await;
        assert!(done, "{said}");
        soon_counts(&cluster, [10; 3]).await;
        let order = [("count", "7"), ("redirectAddress", &cluster.address(3))];
        assert_eq!(loader(&cluster, "reloadCurrent", &order).await, 200);
        soon_counts(&cluster, [7, 10, 13]).await;
        // The last clients register again.
        sleep(Duration::from_secs(2)).await;
    };
    tokio::select! {
        () = moving => {}
        ended = always(Duration::MAX, "all stay", || have_instances(&cluster, 30)) => panic!("{ended:?}"),
    }
    lists(&cluster, &[1, 2, 3], "spread-0", &[]).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_is_asked_once_may_stay_and_delays_a_drain_which_holds_further_moves() {
    let cluster = cluster_with_own_hosts().await;
    let mut setup = naming_setup();
    setup["clientVersion"] = json!("Nacos-Python-Client:v2.0.0");
    let python = GrpcClient::connect_with(&cluster.grpc_address(1), &setup)
        .await
        .unwrap();
    let mut java = client(&cluster, 1).await.unwrap();
    let other = client(&cluster, 1).await.unwrap();
    for client in [&java, &other] {
        client.subscribe("stays").await.unwrap();
    }
    java.register("stays", "127.0.0.1", 1).await.unwrap();
    soon_lists(&cluster, "stays", &["127.0.0.1:1"]).await.unwrap();
    let asking = eventually(PATIENCE, "another member is ready", || async {
        ensure!(
            loader(&cluster, "reloadClient", &[("connectionId", &java.name)]).await == 200,
            "refused"
        );
        Ok(())
    });
    asking.await.unwrap();
    java.until(PATIENCE, |heard| heard.kind == RESET).await.unwrap();
    for name in [&java.name, &python.name] {
        assert_eq!(loader(&cluster, "reloadClient", &[("connectionId", name)]).await, 409);
    }
    for wrong in [
        [("count", "-1"), ("redirectAddress", "")],
        [("count", "0"), ("redirectAddress", "127.0.0.9:1")],
    ] {
        assert_eq!(loader(&cluster, "reloadCurrent", &wrong).await, 400);
    }
    java.ok("HealthCheckRequest", &json!({})).await.unwrap();
    assert_eq!(
        metric(&cluster, 1, "muster_grpc_moves_asked_total", &[]).await.unwrap(),
        1
    );

    let drain = [("serviceName", "stays"), ("addresses", "127.0.0.1:2")];
    let told = cluster
        .http()
        .get(&cluster.address(1), "/nacos/v3/admin/muster/subscribers", &drain)
        .await;
    let members = &told.unwrap().json().unwrap()["members"];
    assert_eq!([&members[0]["shows"], &members[1]["shows"]], [true, false], "{members}");
    assert_eq!(
        loader(&cluster, "reloadClient", &[("connectionId", &other.name)]).await,
        409
    );
}

async fn become_even_after_a_rolling_restart(count: u16) {
    muster_runtime::system::raise_open_files();
    let (mut cluster, mut clients) = (cluster_with_own_hosts().await, JoinSet::new());
    for port in 1..=count {
        clients.spawn(follow(cluster.grpc_addresses(), usize::from(port % 3), port));
        sleep(Duration::from_millis(5)).await;
    }
    eventually(PATIENCE, "all are listed", || have_instances(&cluster, count))
        .await
        .unwrap();
    for id in cluster.ids() {
        cluster.stop(id).await.unwrap();
        cluster.restart(id).await.unwrap();
    }
    let mean = u64::from(count) / 3;
    let before = counts(&cluster).await;
    assert!(before[2] < mean / 2, "{before:?}");
    let are_even = || async {
        let counts = counts(&cluster).await;
        ensure!(
            counts.iter().all(|it| it.abs_diff(mean) * 100 <= mean * 15),
            "{counts:?}"
        );
        Ok(())
    };
    // The tests of the balancer's rules check how long this takes.
    let even = eventually(3 * PATIENCE, "the connections are even", || async {
        sleep(Duration::from_secs(1)).await;
        always(Duration::from_secs(10), "they stay even", are_even).await
    });
    tokio::select! {
        reached = even => reached.unwrap(),
        ended = always(Duration::MAX, "all stay", || have_instances(&cluster, count)) => panic!("{ended:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_rolling_restart_300_connections_become_even_and_no_instance_is_missing() {
    become_even_after_a_rolling_restart(300).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "optimized: on a busy machine, so many unoptimised clients miss their probes, and the nodes rightly drop them"]
async fn after_a_rolling_restart_3000_connections_become_even_and_no_instance_is_missing() {
    become_even_after_a_rolling_restart(3_000).await;
}
