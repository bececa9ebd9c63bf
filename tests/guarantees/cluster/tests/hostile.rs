//! Invalid input on every port must not stop a node. Clients that use too much must not shut out others.

use anyhow::Context;
use muster_testkit::{Cluster, GrpcClient, PATIENCE, PEER_OFFSET, SDK_OFFSET, Spec, cluster, cluster_prepared, login};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream, UdpSocket};

fn noise(length: usize) -> Vec<u8> {
    // xorshift with a fixed seed, so that all runs send the same bytes
    let mut state = 0x2545_f491_4f6c_dd1d_u64;
    let mut next = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state as u8
    };
    (0..length).map(|_| next()).collect()
}

fn hostile_bytes() -> Vec<Vec<u8>> {
    let request = |line: &str| format!("{line} HTTP/1.1\r\nHost: a\r\n\r\n").into_bytes();
    let long = "a".repeat(200_000);
    vec![
        Vec::new(),
        noise(10_000),
        vec![0; 10_000],
        vec![0xff; 10_000],
        b"GET".to_vec(),
        request(&format!("GET /nacos/v1/ns/instance/list?serviceName={long}")),
        request("GET /nacos/v1/ns/instance/list?serviceName=%ff%fe%00%zz"),
        request("DELETE /../../etc/passwd"),
        request("\u{0}\u{1} /"),
        b"POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999999\r\n\r\n".to_vec(),
        b"POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nffffffffff\r\n".to_vec(),
        [b"GET / HTTP/1.1\r\n".to_vec(), b"a: b\r\n".repeat(50_000)].concat(),
        // the preface of HTTP/2, followed by invalid frames
        [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), noise(5_000)].concat(),
        [
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
            vec![0, 0, 0, 4, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff],
        ]
        .concat(),
    ]
}

async fn send_all(address: &str) {
    for bytes in hostile_bytes() {
        // it is fine if nobody listens on the port, or if the node closes the connection early
        let Ok(mut stream) = TcpStream::connect(address).await else {
            return;
        };
        let _ = stream.write_all(&bytes).await;
        let mut answer = [0; 1024];
        let _ = tokio::time::timeout(Duration::from_millis(200), stream.read(&mut answer)).await;
    }
}

async fn is_well(cluster: &mut Cluster) {
    for id in cluster.ids() {
        assert!(cluster.node_mut(id).exit_status().unwrap().is_none(), "node {id} ended");
        cluster.ready(id).await.unwrap();
    }
    cluster.leader(PATIENCE).await.unwrap();
    cluster.converged(PATIENCE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_bytes_on_any_port_stop_a_node_or_change_a_list() {
    let mut cluster = cluster(3).await.unwrap();
    let kept = Spec::persistent("p", "10.2.0.1", 1);
    cluster.v1(1).register(&kept).await.unwrap().ok().unwrap();
    let place = cluster.node(1).place.clone();
    for port in [place.port, place.port + SDK_OFFSET, place.port + PEER_OFFSET] {
        send_all(&format!("127.0.0.1:{port}")).await;
    }
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    for bytes in hostile_bytes() {
        // a datagram cannot be longer
        let _ = socket
            .send_to(&bytes[..bytes.len().min(60_000)], cluster.address(1))
            .await;
    }
    is_well(&mut cluster).await;
    assert_eq!(cluster.v1(1).list("p").await.unwrap().all.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_parameters_are_refused_and_change_nothing() {
    let mut cluster = cluster(3).await.unwrap();
    let wrong: &[&[(&str, &str)]] = &[
        &[],
        &[("serviceName", "s")],
        &[("serviceName", "s"), ("ip", "10.0.0.1")],
        &[("serviceName", "s"), ("ip", "10.0.0.1"), ("port", "abc")],
        &[("serviceName", "s"), ("ip", "10.0.0.1"), ("port", "-1")],
        &[("serviceName", "s"), ("ip", "10.0.0.1"), ("port", "99999")],
        &[
            ("serviceName", "s"),
            ("ip", "10.0.0.1"),
            ("port", "1"),
            ("weight", "NaN"),
        ],
        &[
            ("serviceName", "s"),
            ("ip", "10.0.0.1"),
            ("port", "1"),
            ("weight", "1e9"),
        ],
        &[
            ("serviceName", "s"),
            ("ip", "10.0.0.1"),
            ("port", "1"),
            ("metadata", "{\"a\""),
        ],
        &[("serviceName", "s s"), ("ip", "10.0.0.1"), ("port", "1")],
        &[
            ("serviceName", "s"),
            ("ip", "10.0.0.1"),
            ("port", "1"),
            ("clusterName", "a b"),
        ],
    ];
    for ephemeral in ["true", "false"] {
        for parameters in wrong {
            let parameters = [*parameters, &[("ephemeral", ephemeral)]].concat();
            let answer = cluster
                .http()
                .post(&cluster.address(2), "/nacos/v1/ns/instance", &parameters)
                .await
                .unwrap();
            assert!((400..=500).contains(&answer.status), "{parameters:?}: {answer:?}");
        }
    }
    for id in cluster.ids() {
        assert!(cluster.v1(id).list("s").await.unwrap().all.is_empty());
    }
    is_well(&mut cluster).await;
}

/// Opens a connection from an address of this machine, so that the node sees different hosts.
async fn connect_from(source: [u8; 4], address: &str) -> anyhow::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((source, 0).into())?;
    Ok(socket.connect(address.parse()?).await?)
}

/// Sends a request on a new connection and returns the status of the answer.
async fn status_from(source: [u8; 4], address: &str, path: &str) -> anyhow::Result<u16> {
    let mut stream = connect_from(source, address).await?;
    let login = login::header();
    let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\n{login}Connection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::new();
    tokio::time::timeout(PATIENCE, stream.read_to_end(&mut answer)).await??;
    let text = String::from_utf8_lossy(&answer);
    Ok(text.split(' ').nth(1).context("no answer")?.parse()?)
}

/// Each connection sends a request with a body that never ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_host_that_opens_all_connections_shuts_out_nobody_else() {
    const LIST: &str = "/nacos/v1/ns/instance/list?serviceName=s";
    const SLOW: &[u8] = b"POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: a\r\nContent-Length: 9000\r\n\r\nserviceName=s";
    let settings = ["--set", "http.connections_max=64", "--set", "sources.exempt=[]"];
    let cluster = cluster_prepared(1, &settings, |_| Ok(())).await.unwrap();
    let address = cluster.address(1);
    let mut slow = Vec::new();
    for _ in 0..300 {
        let mut stream = connect_from([127, 0, 0, 2], &address).await.unwrap();
        let _ = stream.write_all(SLOW).await;
        slow.push(stream);
    }
    for _ in 0..20 {
        assert_eq!(status_from([127, 0, 0, 3], &address, LIST).await.unwrap(), 200);
        for source in [[127, 0, 0, 2], [127, 0, 0, 3]] {
            assert_eq!(status_from(source, &address, "/health/live").await.unwrap(), 200);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn polls_take_no_subscriptions_from_grpc_clients() {
    let settings = [
        "--set",
        "push.udp_subscriptions_max=50",
        "--set",
        "push.subscriptions_max=50",
    ];
    let cluster = cluster_prepared(1, &settings, |_| Ok(())).await.unwrap();
    let node = cluster.v1(1);
    for number in 0..200 {
        let service = format!("s{number}");
        node.subscribe(&service, "10.9.9.9", 4_000).await.unwrap();
    }
    let mut client = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    client.subscribe("wanted").await.unwrap();
    let one = Spec::ephemeral("wanted", "10.0.0.1", 80);
    cluster.v1(1).register(&one).await.unwrap().ok().unwrap();
    let told = client.until_listed("wanted", &[&one.address()], PATIENCE).await;
    told.unwrap();
}

/// The polls contain the address of a host that has never sent a request.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_that_others_name_receives_less_than_they_send() {
    let cluster = cluster(1).await.unwrap();
    let victim = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let port = victim.local_addr().unwrap().port();
    let publisher = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
    let mut sent = 0;
    for change in 0..100 {
        let instances: Vec<_> = (1..200).map(|port| (format!("10.3.0.{change}"), port)).collect();
        publisher.publish_batch("wide", &instances).await.unwrap();
        cluster.v1(1).subscribe("wide", "127.0.0.1", port).await.unwrap();
        // The shortest request that subscribes.
        sent += "GET /nacos/v1/ns/instance/list?serviceName=wide&clientIP=127.0.0.1&udpPort=10000 HTTP/1.1".len();
    }
    let (mut received, mut buffer) = (0, vec![0; 65_536]);
    while let Ok(datagram) = tokio::time::timeout(Duration::from_secs(3), victim.recv(&mut buffer)).await {
        received += datagram.unwrap();
    }
    assert!(received > 0, "the node sends a probe to the address");
    assert!(received < sent / 4, "{received} bytes for {sent}");
}
