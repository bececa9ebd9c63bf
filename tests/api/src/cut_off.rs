//! A node without a majority asks its clients to try other nodes, and serves those that come back.

use super::rig::{JAVA, Rig};
use muster_model::Kind;
use std::time::Duration;

const BEAT: &str = "/v1/ns/instance/beat?serviceName=orders&ip=10.0.0.1&port=80";

async fn cut_off() -> Rig {
    Rig::without_majority(Duration::from_secs(7)).await
}

#[tokio::test]
async fn load_balancers_learn_of_a_lost_majority_before_clients_are_asked() {
    let whole = Rig::open().await;
    assert_eq!(whole.get_root("/health/majority").await.status, 200);
    whole.bed.set_loading(Some("raft has stopped"));
    assert_eq!(whole.get_root("/health/majority").await.status, 503);

    let rig = Rig::without_majority(Duration::ZERO).await;
    assert!(!rig.bed.naming.is_cut_off());
    assert_eq!(rig.get_root("/health/majority").await.status, 503);
    assert_eq!(rig.get_root("/health/ready").await.status, 200);
}

#[tokio::test]
async fn a_refused_beat_takes_effect_and_its_repetition_is_answered() {
    let rig = cut_off().await;
    let full = "/v1/ns/instance/beat?serviceName=orders&beat=%7B%22ip%22:%2210.0.0.1%22,%22port%22:80%7D";
    let refused = rig.call_as(JAVA, "PUT", full).await;
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("0")));
    assert_eq!(rig.listed("orders").await.len(), 1);
    assert_eq!(rig.call_as(JAVA, "PUT", full).await.status, 200);
    let of_another = rig.call_as(JAVA, "PUT", &BEAT.replace("=80", "=81")).await;
    assert_eq!(of_another.status, 503);
}

#[tokio::test]
async fn no_call_that_an_application_waits_for_is_refused() {
    let rig = cut_off().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    for (agent, method, path) in [
        (JAVA, "POST", "/v1/ns/instance?serviceName=orders&ip=10.0.0.2&port=80"),
        (JAVA, "GET", "/v1/ns/instance/list?serviceName=orders&udpPort=0"),
        (
            JAVA,
            "GET",
            "/v1/ns/instance/list?serviceName=orders&udpPort=9&clientIP=127.0.0.1",
        ),
        (JAVA, "DELETE", "/v1/ns/instance?serviceName=orders&ip=10.0.0.2&port=80"),
        // A script may not try again.
        ("curl/8.5.0", "PUT", BEAT),
    ] {
        assert_eq!(rig.call_as(agent, method, path).await.status, 200, "{method} {path}");
    }
    assert_eq!(rig.get_root("/eureka/apps").await.status, 200);
}

#[tokio::test]
async fn a_long_poll_is_refused_once() {
    let rig = cut_off().await;
    for status in [503, 200] {
        let answer = rig.form("POST", "/v1/cs/configs/listener", "Listening-Configs=a%02G%02%01");
        assert_eq!(answer.await.status, status);
    }
}

/// Java's client tries the same node once more before it takes the next one.
#[tokio::test]
async fn a_client_of_eureka_is_refused_twice_in_a_row() {
    let rig = cut_off().await;
    for _ in 0..2 {
        assert_eq!(rig.get_root("/eureka/apps/delta").await.status, 503);
        let renewal = b"PUT /eureka/apps/ORDERS/one HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n";
        assert_eq!(rig.raw(renewal).await.status, 503);
    }
}
