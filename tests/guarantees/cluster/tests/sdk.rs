//! The client library for Rust with real nodes that fail and stop.

use anyhow::{Context, ensure};
use muster_sdk::calls::Settings;
use muster_sdk::{Drained, Endpoint, Endpoints, Error, Instance, Naming, NamingBuilder};
use muster_testkit::{
    Cluster, GrpcClient, PATIENCE, SDK_OFFSET, Signal, V1, cluster, cluster_prepared, eventually, free_port, login,
};
use papers::Authority;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

#[path = "../../../../crates/server/tests/node/papers.rs"]
mod papers;

const SERVICE: &str = "orders";

/// A client that logs in if it must.
pub(crate) fn naming_builder() -> NamingBuilder {
    match login::account() {
        Some((user, password)) => Naming::builder().password(user, password),
        None => Naming::builder(),
    }
}

fn client(cluster: &Cluster) -> Naming {
    naming_builder().servers(cluster.addresses()).build().unwrap()
}

fn ports(list: &[Endpoint]) -> BTreeSet<u16> {
    list.iter().map(|one| one.port).collect()
}

/// Waits until the client knows exactly these instances.
pub(crate) async fn shows(endpoints: &Endpoints, expected: &[u16]) {
    let expected = BTreeSet::from_iter(expected.iter().copied());
    let shown = eventually(PATIENCE, "the client knows the instances", || async {
        let ports = ports(&endpoints.current());
        ensure!(ports == expected, "it shows {ports:?}, not {expected:?}");
        Ok(())
    });
    shown.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_program_follows_a_typed_configuration_and_starts_from_its_disk() {
    let (mut cluster, folder) = (cluster(1).await.unwrap(), tempfile::tempdir().unwrap());
    let servers = cluster.addresses();
    let start = || {
        naming_builder()
            .servers(&servers)
            .cache_dir(folder.path())
            .build()
            .unwrap()
            .configs()
    };
    let configs = start();
    let mut ports = configs.watch_json::<Vec<u16>>("ports.json").await.unwrap();
    assert_eq!(
        (ports.current(), configs.get("ports.json").await.unwrap()),
        (None, None)
    );
    configs.publish("ports.json", "[1]").await.unwrap();
    assert_eq!(
        *tokio::time::timeout(PATIENCE, ports.changed()).await.unwrap().unwrap(),
        [1]
    );

    assert!(!configs.compare_and_publish("ports.json", "[0]", "[2]").await.unwrap());
    assert!(
        configs
            .compare_and_publish("ports.json", "[1]", r#"["hunter2"]"#)
            .await
            .unwrap()
    );
    let rejected = eventually(PATIENCE, "the content is rejected", || async {
        ports.rejection().context("it is not")
    });
    assert!(rejected.await.unwrap().starts_with("expected u16"));
    assert_eq!(*ports.current().unwrap(), [1]);

    configs.publish_json("ports.json", &[3]).await.unwrap();
    assert_eq!(
        *tokio::time::timeout(PATIENCE, ports.changed()).await.unwrap().unwrap(),
        [3]
    );
    drop((configs, ports));
    cluster.stop(1).await.unwrap();
    let restarted = start();
    let ports = restarted.watch_json::<Vec<u16>>("ports.json").await.unwrap();
    assert_eq!(*ports.current().unwrap(), [3]);
    cluster.start(1).unwrap();
    cluster.ready(1).await.unwrap();
    restarted.remove("ports.json").await.unwrap();
    let removed = eventually(PATIENCE, "the value is gone", || async {
        ensure!(ports.current().is_none());
        Ok(())
    });
    removed.await.unwrap();
}

/// Waits until a node lists exactly these ports.
async fn lists(node: &V1, expected: &[u16]) {
    let expected: BTreeSet<_> = expected.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let listed = eventually(PATIENCE, "the node lists the instances", || async {
        let listed = node.list(SERVICE).await?;
        ensure!(
            listed.healthy == expected,
            "it lists {:?}, not {expected:?}",
            listed.all
        );
        Ok(())
    });
    listed.await.unwrap();
}

/// The id of the node that a client uses.
pub(crate) async fn node_of(cluster: &Cluster, naming: &Naming) -> u64 {
    let connected = eventually(PATIENCE, "the client is connected", || async {
        let server = naming.server().context("no server")?;
        let used = cluster.ids().into_iter().find(|id| cluster.address(*id) == server);
        used.context("an unknown server")
    });
    connected.await.unwrap()
}

/// Waits until the client uses another node than `before`.
pub(crate) async fn has_moved(cluster: &Cluster, naming: &Naming, before: u64) {
    let moved = eventually(PATIENCE, "the client uses another node", || async {
        let used = node_of(cluster, naming).await;
        ensure!(used != before, "it still uses node {used}");
        Ok(())
    });
    moved.await.unwrap();
}

/// Waits until a list is on disk. Returns its file.
async fn stored(folder: &Path) -> PathBuf {
    let stored = eventually(PATIENCE, "the list is on disk", || async {
        let mut files = folder.read_dir()?.filter_map(|entry| Some(entry.ok()?.path()));
        // The others are not complete.
        let file = files.find(|file| file.extension().is_some_and(|it| it == "json"));
        file.context("there is none")
    });
    stored.await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn registration_and_subscription_go_on_when_the_server_of_the_client_is_killed() {
    let mut cluster = cluster(3).await.unwrap();
    let naming = client(&cluster);
    let _first = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    let endpoints = naming.watch(SERVICE).await.unwrap();
    shows(&endpoints, &[1]).await;
    let used = node_of(&cluster, &naming).await;
    cluster.kill(used).await.unwrap();
    let running = cluster.running();
    for node in &running {
        lists(&cluster.v1(*node), &[1]).await;
    }
    has_moved(&cluster, &naming, used).await;
    let other = GrpcClient::connect(&cluster.grpc_address(running[0])).await.unwrap();
    other.register(SERVICE, "127.0.0.1", 2).await.unwrap();
    shows(&endpoints, &[1, 2]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_call_of_a_program_has_an_instance_while_a_node_hangs() {
    let mut cluster = cluster(3).await.unwrap();
    let provider = naming_builder().servers([cluster.address(1)]).build().unwrap();
    let _registration = provider.register(SERVICE, Instance::local(1)).await.unwrap();
    lists(&cluster.v1(2), &[1]).await;
    cluster.node_mut(3).signal(Signal::Stop).unwrap();
    let mut settings = Settings::default();
    // Less than the time after which a client gives up on a node.
    settings.timeout = Duration::from_millis(2_900);
    // A third of the clients begin with the node that hangs.
    for _ in 0..15 {
        let orders = client(&cluster).service_with(SERVICE, settings.clone());
        let call = orders.begin(&mut Default::default()).await.unwrap();
        assert_eq!(call.address().port_u16(), Some(1));
    }
    cluster.node_mut(3).signal(Signal::Continue).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_list_lacks_an_instance_while_the_server_of_its_client_stops() {
    let mut cluster = cluster(3).await.unwrap();
    let naming = client(&cluster);
    let _registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    let used = node_of(&cluster, &naming).await;
    let others: Vec<_> = cluster.ids().into_iter().filter(|id| *id != used).collect();
    for node in &others {
        lists(&cluster.v1(*node), &[1]).await;
    }
    let watcher = naming_builder().servers([cluster.address(others[0])]).build().unwrap();
    let mut endpoints = watcher.watch(SERVICE).await.unwrap();
    let never_empty = async {
        while let Some(list) = endpoints.changed().await {
            assert_eq!(ports(&list), BTreeSet::from([1]));
        }
    };
    tokio::select! {
        stopped = cluster.stop(used) => stopped.unwrap(),
        () = never_empty => unreachable!("lists can always come"),
    }
    has_moved(&cluster, &naming, used).await;
    lists(&cluster.v1(others[0]), &[1]).await;
    assert_eq!(ports(&endpoints.current()), BTreeSet::from([1]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_list_stays_while_all_servers_are_down_also_for_a_client_that_starts_then() {
    let mut cluster = cluster(1).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let start = || {
        let builder = naming_builder().servers(cluster.addresses());
        builder.cache_dir(folder.path()).build().unwrap()
    };
    let naming = start();
    let _registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    let endpoints = naming.watch(SERVICE).await.unwrap();
    shows(&endpoints, &[1]).await;
    stored(folder.path()).await;
    let late = start();
    let addresses = cluster.addresses();
    cluster.kill_all().await.unwrap();
    let restarted = naming_builder().servers(addresses).cache_dir(folder.path());
    let restarted = restarted.build().unwrap();
    assert_eq!(ports(&restarted.query(SERVICE).await.unwrap()), BTreeSet::from([1]));
    assert_eq!(ports(&late.query(SERVICE).await.unwrap()), BTreeSet::from([1]));
    assert_eq!(ports(&endpoints.current()), BTreeSet::from([1]));
    assert!(matches!(
        restarted.query("unknown").await,
        Err(Error::Unreachable { .. })
    ));

    cluster.restart(1).await.unwrap();
    lists(&cluster.v1(1), &[1]).await;
    let other = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    other.register(SERVICE, "127.0.0.1", 2).await.unwrap();
    shows(&endpoints, &[1, 2]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn while_the_folder_has_the_switch_clients_use_the_lists_that_operators_edit() {
    let cluster = cluster(1).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let builder = naming_builder().servers(cluster.addresses());
    let naming = builder.cache_dir(folder.path()).build().unwrap();
    let _registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    let endpoints = naming.watch(SERVICE).await.unwrap();
    let file = stored(folder.path()).await;
    let list = std::fs::read_to_string(&file).unwrap();
    let edited = list.replace(r#""port": 1,"#, r#""port": 9,"#);
    let switch = folder.path().join("failover");
    std::fs::write(&switch, "").unwrap();
    let used = eventually(PATIENCE, "the client uses the edited list", || async {
        // The client can store the list once more before it notices the switch.
        std::fs::write(&file, &edited)?;
        let shown = ports(&endpoints.current());
        ensure!(shown == BTreeSet::from([9]), "it shows {shown:?}");
        Ok(())
    });
    used.await.unwrap();
    std::fs::remove_file(switch).unwrap();
    shows(&endpoints, &[1]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_speaks_tls_and_shows_its_certificate() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let [certificate, key, ca] = [certificate, key, authority.ca()].map(|path| path.display().to_string());
    let papers = [
        "--tls-certificate",
        &certificate,
        "--tls-key",
        &key,
        "--tls-client-authority",
        &ca,
    ];
    // This test also sends requests without TLS.
    let http = ["--set", "tls.http=tls", "--set", "tls.http_plaintext_too=true"];
    let arguments = [&papers[..], &http].concat();
    let cluster = cluster_prepared(1, &arguments, |_| Ok(())).await.unwrap();
    let builder = || {
        let builder = naming_builder().servers([format!("https://{}", cluster.address(1))]);
        builder.certificate_authority(authority.ca())
    };
    let stranger = builder().timeout(Duration::from_secs(2)).build().unwrap();
    let unheard = stranger.query(SERVICE).await;
    assert!(matches!(unheard, Err(Error::Unreachable { .. })), "{unheard:?}");
    let (certificate, key) = authority.issue("client");
    let naming = builder().client_certificate(certificate, key).build().unwrap();
    let _registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    lists(&cluster.v1(1), &[1]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn registrations_of_one_service_end_one_by_one_and_a_drained_one_when_its_subscribers_know() {
    let cluster = cluster(1).await.unwrap();
    let (naming, watcher) = (client(&cluster), client(&cluster));
    let endpoints = watcher.watch(SERVICE).await.unwrap();
    let batch = [Instance::local(1), Instance::local(2).with_weight(3.0)];
    let mut batch = naming.register_all(SERVICE, batch).await.unwrap();
    let third = naming.register(SERVICE, Instance::local(3)).await.unwrap();
    let fourth = naming.register(SERVICE, Instance::local(4)).await.unwrap();
    shows(&endpoints, &[1, 2, 3, 4]).await;
    let wrong = Instance::local(5).with_cluster("no cluster");
    let refused = naming.register(SERVICE, wrong).await.unwrap_err();
    assert!(matches!(refused, Error::Refused { status: 400, .. }), "{refused}");
    batch.update([Instance::local(2)]).await.unwrap();
    shows(&endpoints, &[2, 3, 4]).await;
    drop(third);
    shows(&endpoints, &[2, 4]).await;
    let drained = fourth.drain().await.unwrap();
    assert_eq!(drained, Drained::Confirmed { subscribers: 1 });
    assert_eq!(ports(&endpoints.current()), BTreeSet::from([2]));
    batch.deregister().await.unwrap();
    lists(&cluster.v1(1), &[]).await;
}

/// Passes connections on to a node, but answers `GET` with 404, as Nacos answers requests that only muster knows.
async fn pass_on(listener: TcpListener, node: String) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = listener.accept().await {
        let node = node.clone();
        connections.spawn(async move {
            let mut start = [0; 3];
            if matches!(client.peek(&mut start).await, Ok(3)) && start == *b"GET" {
                let answer = b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
                let _ = client.write_all(answer).await;
            } else if let Ok(mut node) = TcpStream::connect(node).await {
                let _ = copy_bidirectional(&mut client, &mut node).await;
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_instance_is_drained_after_a_fixed_time_if_the_registry_does_not_tell_what_subscribers_know() {
    let cluster = cluster(1).await.unwrap();
    let (port, mut registry) = (free_port().unwrap(), JoinSet::new());
    for (port, node) in [(port, cluster.address(1)), (port + SDK_OFFSET, cluster.grpc_address(1))] {
        let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
        registry.spawn(pass_on(listener, node));
    }
    let wait = Duration::from_millis(1);
    let naming = naming_builder().servers([format!("127.0.0.1:{port}")]);
    let naming = naming.drain_wait(wait).build().unwrap();
    let registration = naming.register(SERVICE, Instance::local(1)).await.unwrap();
    lists(&cluster.v1(1), &[1]).await;
    assert_eq!(registration.drain().await.unwrap(), Drained::Waited(wait));
    lists(&cluster.v1(1), &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_finds_its_servers_with_an_address_endpoint() {
    let cluster = cluster(1).await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}/nacos/serverlist", listener.local_addr().unwrap());
    let address = cluster.address(1);
    let serving = async {
        let (mut connection, _) = listener.accept().await.unwrap();
        let _ = connection.read(&mut [0; 1024]).await.unwrap();
        let length = address.len();
        let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{address}");
        connection.write_all(answer.as_bytes()).await.unwrap();
    };
    let naming = naming_builder().endpoint(endpoint).build().unwrap();
    let (listed, ()) = tokio::join!(naming.query(SERVICE), serving);
    assert!(listed.unwrap().is_empty());
    assert_eq!(naming.server(), Some(address.clone()));
}
