//! A node without a majority asks its clients to try other nodes.

use super::client::{Client, Stream};
use super::rig::{Rig, StillTime};
use futures_util::FutureExt as _;
use muster_net::connections::ConnectionList;
use std::time::Duration;

/// Lets seconds pass in which the client is served. Returns after how many it is asked to move, if that is within a minute.
async fn seconds_until_asked(rig: &Rig, time: &StillTime, client: &mut Client, stream: &mut Stream) -> Option<u64> {
    for second in 1..60 {
        time.pass(Duration::from_secs(1)).await;
        rig.connections.0.check_all(Duration::ZERO).await;
        // Its answer arrives after what the check has sent.
        for _ in 0..2 {
            assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (200, 0));
        }
        if let Some(said) = stream.next().now_or_never() {
            let (name, json) = said.unwrap();
            assert_eq!((name.as_str(), json.get("serverIp")), ("ConnectResetRequest", None));
            return Some(second);
        }
    }
    None
}

#[tokio::test]
async fn a_client_that_comes_back_is_served_stays_listed_and_is_asked_again_after_growing_pauses() {
    let time = StillTime::begin();
    let rig = Rig::without_majority(|_| {}).await;
    let mut waits = Vec::new();
    for _ in 0..8 {
        let (mut client, mut stream, info) = rig.java().await;
        rig.publish(info.id, "s", &["10.0.0.1:80"]);
        let wait = seconds_until_asked(&rig, &time, &mut client, &mut stream).await;
        waits.push(wait.expect("the client is asked"));
        drop((client, stream));
        rig.until_still("it has left", |rig| rig.connections.count() == 0).await;
        assert_eq!(rig.listed("s"), 1);
    }
    // The spread moves each request by up to 2 s.
    for (wait, expected) in waits
        .iter()
        .zip([7..=9, 4..=6, 4..=6, 4..=6, 4..=6, 6..=10, 14..=18, 18..=22])
    {
        assert!(expected.contains(wait), "{waits:?}");
    }
}

#[tokio::test]
async fn a_client_that_a_move_could_harm_is_not_asked() {
    let time = StillTime::begin();
    let rig = Rig::without_majority(|config| config.source_share.requests_per_second_max = 1_000).await;
    for version in ["Nacos-Go-Client:v2.3.1", "unknown"] {
        let (mut client, mut stream) = connect_as(&rig, version).await;
        let wait = seconds_until_asked(&rig, &time, &mut client, &mut stream).await;
        assert_eq!(wait, None, "{version}");
    }
}

#[tokio::test]
async fn an_idle_python_client_is_sent_on_by_a_health_check_after_longer_pauses() {
    let time = StillTime::begin();
    let rig = Rig::without_majority(|_| {}).await;
    for expected in [7..=9, 13..=17, 28..=32, 58..=62] {
        let (mut client, stream) = connect_as(&rig, "Nacos-Python-Client:v2.0.11").await;
        let mut waited = 0;
        while waited < 100 && client.call("HealthCheckRequest", "{}").await.codes() == (200, 0) {
            time.pass(Duration::from_secs(1)).await;
            rig.connections.0.check_all(Duration::ZERO).await;
            waited += 1;
        }
        assert!(expected.contains(&waited), "{waited} is not in {expected:?}");
        drop((client, stream));
        rig.until_still("it has left", |rig| rig.connections.count() == 0).await;
    }
}

async fn connect_as(rig: &Rig, version: &str) -> (Client, Stream) {
    let mut client = rig.connect().await;
    let name = client.call("ServerCheckRequest", "{}").await.text("connectionId");
    let setup = format!(r#"{{"clientVersion":"{version}","labels":{{"source":"sdk","module":"naming"}}}}"#);
    let stream = client.set_up(&setup).await;
    rig.until_still("it is set up", |rig| rig.connections.find(&name).is_some())
        .await;
    (client, stream)
}
