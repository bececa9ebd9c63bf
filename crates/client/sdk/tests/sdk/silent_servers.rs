//! A program that starts while the hosts of all servers are silent.

use http::HeaderMap;
use muster_sdk::calls::{CallError, Settings};
use muster_sdk::{Naming, NamingBuilder};
use std::net::TcpListener;
use std::time::Duration;

const STORED: &str = r#"[{
    "ip": "10.0.0.1", "port": 80, "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true
}]"#;

/// Returns the settings of a client with a stored list of `orders`, and what must be kept while it runs.
fn start() -> (NamingBuilder, impl Sized) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("public%40%40DEFAULT_GROUP%40%40orders.json");
    std::fs::write(file, STORED).unwrap();
    // The system accepts the connections. Trying all servers once takes several seconds.
    let silent: Vec<_> = (0..30).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let servers = silent
        .iter()
        .map(|server| main_address(server.local_addr().unwrap().port()));
    let naming = Naming::builder().servers(servers).cache_dir(folder.path());
    (naming.timeout(Duration::from_secs(60)), (folder, silent))
}

/// gRPC is at the main port + 1000.
fn main_address(grpc_port: u16) -> String {
    format!("127.0.0.1:{}", grpc_port - 1_000)
}

#[tokio::test]
async fn the_stored_list_is_used_although_no_server_refuses_the_connection() {
    let (naming, _kept) = start();
    let orders = naming.build().unwrap().query("orders").await.unwrap();
    assert_eq!(orders[0].host, "10.0.0.1");
}

#[tokio::test]
async fn the_first_call_goes_to_an_instance_of_the_stored_list() {
    let (naming, _kept) = start();
    // It chooses the instance and sends nothing.
    let call = naming
        .build()
        .unwrap()
        .service("orders")
        .begin(&mut HeaderMap::new())
        .await;
    assert_eq!(call.unwrap().address(), "10.0.0.1:80");
}

#[tokio::test]
async fn a_call_does_not_wait_for_its_timeout_if_all_servers_refuse_the_connection() {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let naming = Naming::new([main_address(closed.local_addr().unwrap().port())]).unwrap();
    let mut settings = Settings::default();
    settings.timeout = Duration::from_secs(3_600);
    let orders = naming.service_with("orders", settings);
    let answer = tokio::time::timeout(Duration::from_secs(60), orders.get("/")).await;
    assert!(matches!(answer, Ok(Err(CallError::NoInstance { .. }))), "{answer:?}");
}
