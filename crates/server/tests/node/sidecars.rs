//! Requests that a proxy on the machine of the node forwards. Istio's sidecar connects from 127.0.0.6.

use crate::process::Process;
use muster_testkit::{PATIENCE, eventually};
use std::fs;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

const LOCAL: &str = "127.0.0.1";
const SIDECAR: &str = "127.0.0.6";
const FIRST_ADMIN: &str = "POST /nacos/v3/auth/user/admin?password=secret";
const BACKUP: &str = "GET /nacos/v3/admin/muster/snapshot";

/// Sends `request`, which is a method and a target, from the address `source`. Returns the status.
async fn status(node: &Process, source: &str, request: &str, headers: &str) -> u16 {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::new(source.parse().unwrap(), 0)).unwrap();
    let mut stream = socket.connect(node.http.parse().unwrap()).await.unwrap();
    let host = if headers.contains("Host:") {
        ""
    } else {
        "Host: localhost\r\n"
    };
    let head = format!("{request} HTTP/1.1\r\n{host}Content-Length: 0\r\nConnection: close\r\n{headers}\r\n");
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.unwrap();
    String::from_utf8_lossy(&answer)
        .split(' ')
        .nth(1)
        .unwrap()
        .parse()
        .unwrap()
}

#[tokio::test]
async fn the_first_administrator_needs_the_bootstrap_token_from_any_address() {
    let node = Process::start(&["--set=access.mode=enforced".to_owned()]);
    let file = node.data_dir().join("bootstrap-token");
    let token = eventually(PATIENCE, "the token", || async {
        let token = fs::read_to_string(&file)?;
        anyhow::ensure!(!token.is_empty());
        Ok(token)
    });
    let token = token.await.unwrap();

    for source in [LOCAL, SIDECAR] {
        assert_eq!(status(&node, source, FIRST_ADMIN, "").await, 403);
    }
    let with_token = format!("{FIRST_ADMIN}&bootstrapToken={}", token.trim());
    assert_eq!(status(&node, SIDECAR, &with_token, "").await, 200);
}

#[tokio::test]
async fn a_node_without_settings_serves_its_own_machine_and_no_proxy() {
    let (default, open) = (
        Process::start(&[]),
        Process::start(&["--set=access.mode=open".to_owned()]),
    );
    for header in [
        "X-Forwarded-For: 10.0.0.7",
        "Forwarded: for=10.0.0.7",
        "X-Real-IP: 10.0.0.7",
        "X-Envoy-Attempt-Count: 1",
        "l5d-client-id: orders.shop.serviceaccount.identity.linkerd.cluster.local",
    ] {
        let header = &format!("{header}\r\n");
        assert_eq!(status(&default, LOCAL, BACKUP, header).await, 403, "{header}");
        assert_eq!(status(&default, LOCAL, "GET /health/ready", header).await, 200);
        assert_eq!(status(&open, LOCAL, BACKUP, header).await, 200);
    }
    assert_eq!(status(&default, LOCAL, BACKUP, "").await, 200);
}

#[tokio::test]
async fn a_website_reads_nothing_by_a_name_of_its_own_and_programs_keep_their_aliases() {
    let node = Process::start(&[r#"--set=http.allowed_origins=["http://registry.example:8848"]"#.to_owned()]);
    for (host, header, expected) in [
        ("evil.example:8848", "Accept-Language: en", 403),
        (
            "evil.example:8848",
            "Accept-Language:\r\nUser-Agent: Nacos-Java-Client:v2.4.3",
            403,
        ),
        (
            "localhost.evil.example",
            "User-Agent: Mozilla/5.0\r\nX-Forwarded-Proto: https",
            403,
        ),
        ("nacos.shop.internal:8848", "User-Agent: Nacos-Java-Client:v2.4.3", 200),
        (
            "nacos.shop.internal:8848",
            "Accept-Language: *\r\nSec-Fetch-Mode: cors",
            200,
        ),
        ("localhost:8848", "Accept-Language: en", 200),
        ("127.0.0.1:8848", "Accept-Language: en", 200),
        ("registry.example:8848", "Accept-Language: en", 200),
    ] {
        for request in [
            BACKUP,
            "GET /nacos/ui/services",
            "GET /nacos/v1/ns/instance/list?serviceName=a",
        ] {
            let headers = format!("Host: {host}\r\n{header}\r\n");
            assert_eq!(
                status(&node, LOCAL, request, &headers).await,
                expected,
                "{request} {headers}"
            );
        }
    }
}

/// Whether the node refuses one of many requests from `source`.
async fn is_limited(node: &Process, source: &str) -> bool {
    for _ in 0..100 {
        match status(node, source, "GET /nacos/v1/ns/instance/list?serviceName=orders", "").await {
            200 => {}
            429 => return true,
            other => panic!("status {other}"),
        }
    }
    false
}

#[tokio::test]
async fn the_limits_for_one_address_apply_to_a_sidecar_unless_it_is_named_as_exempt() {
    let limit = "--set=sources.requests_per_second_max=1".to_owned();
    let node = Process::start(std::slice::from_ref(&limit));
    assert!(is_limited(&node, SIDECAR).await);
    assert!(!is_limited(&node, LOCAL).await);

    let node = Process::start(&[limit, r#"--set=sources.exempt=["127.0.0.0/8"]"#.to_owned()]);
    assert!(!is_limited(&node, SIDECAR).await);
}
