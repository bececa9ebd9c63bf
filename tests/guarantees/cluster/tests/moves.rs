//! gRPC clients that are asked to move to another node. Their instances stay listed, whether they can move or not.

use crate::connections::{client, lists, soon_lists};
use crate::sdk::{has_moved, naming_builder, node_of, shows};
use anyhow::ensure;
use muster_sdk::Instance;
use muster_testkit::{
    Cluster, GrpcClient, Heard, PATIENCE, SDK_OFFSET, Signal, SmallDisk, Spec, always, cluster, cluster_prepared,
    eventually, free_port,
};
use std::time::Duration;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const SERVICE: &str = "moving";
const FIRST: &str = "127.0.0.1:1";

/// Starts nodes that wait for their clients much longer than a test does.
async fn patient_cluster() -> Cluster {
    let patient = ["--set=grpc.move_timeout_ms=600000", "--set=shutdown.grpc_ms=900000"];
    cluster_prepared(3, &patient, |_| Ok(())).await.unwrap()
}

async fn publisher(cluster: &Cluster, node: u64, port: u16) -> GrpcClient {
    let client = client(cluster, node).await.unwrap();
    client.register(SERVICE, "127.0.0.1", port).await.unwrap();
    client
}

async fn asked_to_move(client: &mut GrpcClient) {
    let asked = client.until(PATIENCE, |heard| heard.kind == "ConnectResetRequest");
    asked.await.unwrap();
}

/// Passes the first connection on to `first`, and all others to `later`.
async fn balance(listener: TcpListener, first: String, later: String) {
    let (mut connections, mut first) = (JoinSet::new(), Some(first));
    while let Ok((mut client, _)) = listener.accept().await {
        let node = first.take().unwrap_or_else(|| later.clone());
        connections.spawn(async move {
            if let Ok(mut node) = TcpStream::connect(node).await {
                let _ = copy_bidirectional(&mut client, &mut node).await;
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_changes_its_node_twice_stays_listed_until_it_stops() {
    let mut cluster = cluster(3).await.unwrap();
    let mut old = publisher(&cluster, 1, 1).await;
    soon_lists(&cluster, SERVICE, &[FIRST]).await.unwrap();
    cluster.node_mut(1).signal(Signal::Term).unwrap();
    asked_to_move(&mut old).await;
    drop(old);
    drop(publisher(&cluster, 2, 1).await);
    let listed = || lists(&cluster, &[2, 3], SERVICE, &[FIRST]);
    always(Duration::from_secs(2), "it stays listed", listed).await.unwrap();
    drop(publisher(&cluster, 3, 1).await);
    let gone = || lists(&cluster, &[2, 3], SERVICE, &[]);
    eventually(PATIENCE, "it leaves", gone).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_stops_waits_for_its_clients_only_while_they_have_a_node_to_move_to() {
    let mut cluster = patient_cluster().await;
    let mut slow = publisher(&cluster, 1, 1).await;
    cluster.node_mut(1).signal(Signal::Term).unwrap();
    asked_to_move(&mut slow).await;
    let served = || async { slow.query(SERVICE).await.map(drop) };
    always(Duration::from_secs(4), "it is served", served).await.unwrap();
    cluster.stop(2).await.unwrap();
    cluster.stop(3).await.unwrap();
    assert!(cluster.node_mut(1).ended(PATIENCE).await.unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_sdk_moves_although_it_knows_only_a_load_balancer() {
    let mut cluster = patient_cluster().await;
    let (port, mut balancer) = (free_port().unwrap(), JoinSet::new());
    let http = (port, cluster.address(2), cluster.address(2));
    for (port, first, later) in [
        http,
        (port + SDK_OFFSET, cluster.grpc_address(1), cluster.grpc_address(2)),
    ] {
        let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
        balancer.spawn(balance(listener, first, later));
    }
    let naming = naming_builder().servers([format!("127.0.0.1:{port}")]).build().unwrap();
    let _registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    soon_lists(&cluster, SERVICE, &[FIRST]).await.unwrap();
    cluster.stop(1).await.unwrap();
    lists(&cluster, &[2, 3], SERVICE, &[FIRST]).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_behind_keeps_the_instances_of_clients_that_cannot_move_and_serves_them_when_it_is_back() {
    let mut cluster = cluster(3).await.unwrap();
    let disk = SmallDisk::under(&mut cluster, 1, 64).await.unwrap();
    cluster.voters(PATIENCE).await.unwrap();
    let mut staying = publisher(&cluster, 1, 1).await;
    let mut moving = publisher(&cluster, 1, 2).await;
    // Each client of the SDK chooses its node at random.
    let free = eventually(PATIENCE, "a client uses node 1", || async {
        let naming = naming_builder().servers(cluster.addresses()).build()?;
        naming.watch(SERVICE).await?;
        ensure!(node_of(&cluster, &naming).await == 1, "it uses another one");
        Ok(naming)
    });
    let (free, bound) = (free.await.unwrap(), naming_builder().servers([cluster.address(1)]));
    let bound = bound.build().unwrap();
    let _free = free.register(SERVICE, Instance::local(3)).await.unwrap();
    let _bound = bound.register(SERVICE, Instance::local(4)).await.unwrap();
    let all = [FIRST, "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"];
    soon_lists(&cluster, SERVICE, &all).await.unwrap();
    staying.subscribe("news").await.unwrap();
    let news = bound.watch("news").await.unwrap();

    disk.fill(0).unwrap();
    eventually(PATIENCE, "node 1 is behind", || async {
        // The node goes on until it needs a new page of its disk.
        for port in 1..=20 {
            cluster
                .v1(2)
                .register(&Spec::persistent("kept", "127.0.0.1", port))
                .await?;
            cluster
                .v1(2)
                .deregister(&Spec::persistent("kept", "127.0.0.1", port))
                .await?;
        }
        ensure!(staying.query(SERVICE).await.is_err(), "it answers");
        Ok(())
    })
    .await
    .unwrap();
    // A request that is refused twice makes the SDK give up its session.
    let _refused = tokio::time::timeout(Duration::from_secs(1), bound.watch("other")).await;
    asked_to_move(&mut moving).await;
    drop(moving);
    let listed = || lists(&cluster, &[2, 3], SERVICE, &all);
    always(Duration::from_secs(3), "all stay listed", listed).await.unwrap();
    let moved = publisher(&cluster, 2, 2).await;
    moved.register("news", "127.0.0.1", 9).await.unwrap();
    has_moved(&cluster, &free, 1).await;
    // Longer than the time to move and a last lease together.
    always(Duration::from_secs(42), "all stay listed", listed)
        .await
        .unwrap();
    let is_news = |heard: &Heard| heard.json.to_string().contains("\"port\":9");
    assert!(staying.until(Duration::from_millis(100), is_news).await.is_err());

    disk.make_room().unwrap();
    staying.until_listed("news", &["127.0.0.1:9"], PATIENCE).await.unwrap();
    shows(&news, &[9]).await;
    soon_lists(&cluster, SERVICE, &all).await.unwrap();
}
