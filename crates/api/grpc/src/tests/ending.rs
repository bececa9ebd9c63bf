//! How connections end, and what is removed with them.

use super::client::{Client, JAVA_SETUP, Socket};
use super::rig::{CONNECTIONS_MAX, Rig, StillTime};
use futures_util::FutureExt;
use muster_naming::testing::service;
use muster_net::connections::ConnectionList;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tonic::Code;

#[tokio::test]
async fn the_end_of_a_connection_removes_its_instances_and_subscriptions() {
    for socket in [Socket::Plain, Socket::Reset] {
        let rig = Rig::open().await;
        let mut client = Client::connect(rig.address, socket).await;
        let mut stream = client.set_up(JAVA_SETUP).await;
        assert_eq!(stream.next().await.unwrap().0, "SetupAckRequest");
        let info = rig.connections.list().remove(0);
        rig.publish(info.id, "s", &["10.0.0.1:80"]);
        rig.subscribe(&info, "s");
        assert_eq!(rig.bed.naming.push().counts().subscriptions, 1);
        drop((client, stream));
        rig.until("its instances are gone", |rig| rig.listed("s") == 0).await;
        rig.until("it is gone", |rig| rig.connections.count() == 0).await;
        assert_eq!(rig.bed.naming.push().counts().subscriptions, 0);
    }
}

#[tokio::test]
async fn the_end_of_an_old_connection_does_not_affect_the_new_one_of_the_same_client() {
    let rig = Rig::open().await;
    let (old, old_stream, old_info) = rig.java().await;
    let (_new, _stream, new_info) = rig.java().await;
    rig.publish(old_info.id, "s", &["10.0.0.1:80"]);
    rig.publish(new_info.id, "s", &["10.0.0.1:80"]);
    drop((old, old_stream));
    rig.until("the old one is gone", |rig| rig.connections.count() == 1)
        .await;
    assert_eq!(rig.listed("s"), 1);
}

#[tokio::test]
async fn a_silent_client_is_probed_and_then_disconnected() {
    let rig = Rig::open().await;
    let (mut client, mut stream, info) = rig.java().await;
    rig.publish(info.id, "s", &["10.0.0.1:80"]);
    tokio::time::pause();
    let begun = tokio::time::Instant::now();
    let (asked, json) = stream.next().await.unwrap();
    assert_eq!(
        (asked.as_str(), &json["headers"]),
        ("ClientDetectionRequest", &serde_json::json!({}))
    );
    assert!(json["requestId"].is_string());
    assert_eq!(stream.next().await.unwrap().0, "ClientDetectionRequest");
    let end = stream.try_next().await.unwrap_err();
    assert_eq!(end.code(), Code::Unavailable);
    rig.until("the transport is closed", |rig| rig.connections.count() == 0)
        .await;
    assert!(begun.elapsed() <= Duration::from_secs(30));
    assert_eq!(rig.listed("s"), 0);
    let after = client
        .try_call(super::client::payload("HealthCheckRequest", "{}"))
        .await;
    assert_eq!(after.unwrap_err().code(), Code::Unavailable);
}

#[tokio::test]
async fn the_instances_of_a_client_that_does_not_answer_are_unhealthy_until_it_does() {
    let rig = Rig::open().await;
    let (_client, mut stream, info) = rig.java().await;
    rig.publish(info.id, "s", &["10.0.0.1:80"]);
    let healthy = |rig: &Rig| rig.bed.ephemeral.instances(&service("s")).iter().all(|it| it.healthy);
    tokio::time::pause();
    let asked = stream.next().await.unwrap();
    assert!(healthy(&rig), "it has time to answer");
    rig.until("its instance is unhealthy", |rig| !healthy(rig)).await;
    assert!(
        rig.bed.snapshot(&service("s")).instances[0].healthy,
        "callers have no other one"
    );
    stream.ack(&asked).await;
    rig.until("its instance is healthy again", healthy).await;
}

#[tokio::test]
async fn a_client_that_responds_to_the_probe_or_sends_a_request_stays_connected() {
    let rig = Rig::open().await;
    let (mut client, mut stream, info) = rig.java().await;
    let time = StillTime::begin();
    let active = |rig: &Rig| rig.connections.find(&info.name).unwrap().last_active_ms;
    for _ in 0..3 {
        let before = active(&rig);
        time.pass(Duration::from_secs(21)).await;
        let asked = stream.next().await.unwrap();
        assert_eq!(asked.0, "ClientDetectionRequest");
        stream.ack(&asked).await;
        rig.until_still("its answer is taken", |rig| active(rig) > before).await;
    }
    for _ in 0..10 {
        time.pass(Duration::from_secs(6)).await;
        assert_eq!(
            client.call("HealthCheckRequest", "{}").await.name,
            "HealthCheckResponse"
        );
    }
    let quiet = stream.try_next().now_or_never();
    assert!(
        quiet.is_none(),
        "the client was probed although it sent requests: {quiet:?}"
    );
}

#[tokio::test]
async fn a_client_that_ends_its_stream_is_soon_disconnected() {
    let rig = Rig::open().await;
    let (_client, stream, info) = rig.java().await;
    rig.publish(info.id, "s", &["10.0.0.1:80"]);
    drop(stream);
    tokio::time::pause();
    rig.until("the transport is closed", |rig| rig.connections.count() == 0)
        .await;
    assert_eq!(rig.listed("s"), 0);
}

#[tokio::test]
async fn connections_over_the_limit_are_closed_at_once_and_the_others_continue() {
    let rig = Rig::open().await;
    let mut held = Vec::new();
    for _ in 0..CONNECTIONS_MAX - 1 {
        held.push(TcpStream::connect(rig.address).await.unwrap());
    }
    rig.until("all are in", |rig| rig.connections.count() == CONNECTIONS_MAX - 1)
        .await;
    let (mut client, _stream, _) = rig.java().await;
    let mut over = TcpStream::connect(rig.address).await.unwrap();
    assert_eq!(over.read(&mut [0; 16]).await.unwrap_or(0), 0);
    assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (200, 0));
    drop(held);
    rig.until("there is room again", |rig| rig.connections.count() == 1)
        .await;
    rig.serves().await;
}

#[tokio::test]
async fn shutdown_ends_streams_with_an_error_and_then_the_connections() {
    let rig = Rig::open().await;
    let (_client, mut stream, _) = rig.java().await;
    rig.shutdown.begin();
    assert_eq!(stream.try_next().await.unwrap_err().code(), Code::Unavailable);
    rig.until("all are gone", |rig| rig.connections.count() == 0).await;
    assert!(TcpStream::connect(rig.address).await.is_err());
}

#[tokio::test]
async fn a_client_that_never_sent_anything_does_not_delay_the_shutdown() {
    let rig = Rig::open().await;
    let _silent = TcpStream::connect(rig.address).await.unwrap();
    rig.until("it is in", |rig| rig.connections.count() == 1).await;
    tokio::time::pause();
    let begun = tokio::time::Instant::now();
    rig.shutdown.begin();
    rig.until("it is gone", |rig| rig.connections.count() == 0).await;
    assert!(begun.elapsed() <= Duration::from_secs(2));
}

/// If the old connection stayed open, it would register instances again that the client deregisters over the new one.
#[tokio::test]
async fn a_connection_whose_client_has_connected_again_is_probed_at_once_and_soon_closed() {
    let rig = Rig::open().await;
    let (_old, mut old_stream, old_info) = rig.java().await;
    let (mut new, _new_stream, new_info) = rig.java().await;
    rig.publish(old_info.id, "s", &["10.0.0.1:80"]);
    tokio::time::pause();
    let begun = tokio::time::Instant::now();
    rig.publish(new_info.id, "s", &["10.0.0.1:80"]);
    assert_eq!(old_stream.next().await.unwrap().0, "ClientDetectionRequest");
    assert!(begun.elapsed() <= Duration::from_secs(2));
    assert_eq!(old_stream.try_next().await.unwrap_err().code(), Code::Unavailable);
    assert!(begun.elapsed() <= Duration::from_secs(8));
    tokio::time::resume();
    assert_eq!(new.call("HealthCheckRequest", "{}").await.codes(), (200, 0));
    assert_eq!(rig.listed("s"), 1);
}
