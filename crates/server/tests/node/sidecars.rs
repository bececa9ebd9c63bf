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

/// Sends `request`, which is a method and a target, from the address `source`. Returns the status.
async fn status(node: &Process, source: &str, request: &str, headers: &str) -> u16 {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::new(source.parse().unwrap(), 0)).unwrap();
    let mut stream = socket.connect(node.http.parse().unwrap()).await.unwrap();
    let head =
        format!("{request} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\nConnection: close\r\n{headers}\r\n");
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer.split(' ').nth(1).unwrap().parse().unwrap()
}

#[tokio::test]
async fn through_a_sidecar_the_first_administrator_needs_the_bootstrap_token() {
    let node = Process::start(&["--set=access.mode=enforced".to_owned()]);
    let file = node.data_dir().join("bootstrap-token");
    let token = eventually(PATIENCE, "the token", || async {
        let token = fs::read_to_string(&file)?;
        anyhow::ensure!(!token.is_empty());
        Ok(token)
    });
    let token = token.await.unwrap();

    assert_eq!(status(&node, SIDECAR, FIRST_ADMIN, "").await, 403);
    let with_token = format!("{FIRST_ADMIN}&bootstrapToken={}", token.trim());
    assert_eq!(status(&node, SIDECAR, &with_token, "").await, 200);
}

#[tokio::test]
async fn a_sidecar_that_has_the_address_of_local_programs_is_known_by_its_headers() {
    let node = Process::start(&["--set=access.mode=enforced".to_owned()]);
    for header in [
        "X-Forwarded-Proto: http",
        "X-Forwarded-Client-Cert: URI=spiffe://cluster.local/ns/shop/sa/orders",
        "X-Envoy-Attempt-Count: 1",
        "l5d-client-id: orders.shop.serviceaccount.identity.linkerd.cluster.local",
    ] {
        let refused = status(&node, LOCAL, FIRST_ADMIN, &format!("{header}\r\n")).await;
        assert_eq!(refused, 403, "{header}");
    }
    assert_eq!(status(&node, LOCAL, FIRST_ADMIN, "").await, 200);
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
