//! A node without a majority tells load balancers so, asks its HTTP clients to try other nodes, and serves those that stay.

use super::rig::{JAVA, Rig};
use muster_model::{Kind, ServiceKey};
use muster_operations::Polling;
use muster_runtime::Clock;
use std::time::Duration;

#[tokio::test]
async fn load_balancers_learn_of_a_lost_majority_before_clients_are_asked() {
    let whole = Rig::open().await;
    assert_eq!(whole.get_root("/health/majority").await.status, 200);
    whole.bed.set_loading(Some("raft has stopped"));
    assert_eq!(whole.get_root("/health/majority").await.status, 503);

    let rig = Rig::without_majority(Duration::ZERO).await;
    assert!(!rig.bed.naming.conduct().invites_http_clients);
    assert_eq!(rig.get_root("/health/majority").await.status, 503);
    assert_eq!(rig.get_root("/health/ready").await.status, 200);
}

const NODE: &str = "Nacos-Java-Client:v1.0.0";
const BEAT: &str = "/v1/ns/instance/beat?serviceName=orders&ip=10.0.0.1&port=80";
const SUBSCRIBE: &str = "/v1/ns/instance/list?serviceName=orders&udpPort=9&clientIP=127.0.0.1";

async fn cut_off() -> Rig {
    Rig::without_majority(Duration::from_secs(7)).await
}

#[tokio::test]
async fn a_refused_beat_takes_effect_and_closes_its_connection() {
    let rig = cut_off().await;
    let full = "/v1/ns/instance/beat?serviceName=orders&beat=%7B%22ip%22:%2210.0.0.1%22,%22port%22:80%7D";
    let refused = rig.call_as(JAVA, "PUT", full).await;
    assert_eq!((refused.status, refused.header("connection")), (421, Some("close")));
    assert_eq!(rig.listed("orders").await.len(), 1);
}

#[tokio::test]
async fn beats_are_sent_on_as_soon_as_the_majority_is_lost() {
    for (rig, status) in [
        (Rig::open().await, 200),
        (Rig::without_majority(Duration::ZERO).await, 421),
    ] {
        rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
        assert_eq!(rig.call_as(JAVA, "PUT", BEAT).await.status, status);
    }
}

#[tokio::test]
async fn a_client_always_learns_that_it_must_register_again() {
    let rig = cut_off().await;
    assert_eq!(rig.call_as(JAVA, "PUT", BEAT).await.json()["code"], 20_404);
    assert_eq!(eureka(&rig, "PUT", "ORDERS/one?lastDirtyTimestamp=1", "").await, 404);
}

#[tokio::test]
async fn no_call_that_an_application_waits_for_is_refused() {
    let rig = cut_off().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    for (agent, method, path) in [
        (JAVA, "POST", "/v1/ns/instance?serviceName=orders&ip=10.0.0.2&port=80"),
        (NODE, "GET", SUBSCRIBE),
        (NODE, "GET", SUBSCRIBE),
        ("curl/8.5.0", "GET", SUBSCRIBE),
        (JAVA, "DELETE", "/v1/ns/instance?serviceName=orders&ip=10.0.0.2&port=80"),
        ("curl/8.5.0", "PUT", BEAT),
        ("Nacos-Python-Client:v1.0.0", "PUT", BEAT),
    ] {
        assert_eq!(
            rig.call_as(agent, method, path).await.status,
            200,
            "{agent} {method} {path}"
        );
    }
    let comparison = rig.form("POST", "/v1/cs/configs/listener", "Listening-Configs=a%02G%02%01");
    assert_eq!(comparison.await.status, 200);
    assert_eq!(rig.get_root("/eureka/apps").await.status, 200);
}

#[tokio::test]
async fn a_read_goes_through_the_balancer_again_and_is_answered_in_the_end() {
    for (agent, first, status) in [
        (JAVA, SUBSCRIBE, 200),
        ("Java/17.0.15", "/v1/cs/configs?dataId=a&group=G", 404),
    ] {
        let rig = Rig::without_majority(Duration::ZERO).await;
        let (folder, _) = first.rsplit_once('/').unwrap();
        let mut answer = rig.call_as(agent, "GET", first).await;
        assert_eq!(answer.status, 307, "{first}");
        while answer.status == 307 {
            let next = format!("{folder}{}", answer.header("location").unwrap().trim_start_matches('.'));
            answer = rig.call_as(agent, "GET", &next).await;
        }
        assert_eq!(answer.status, status, "{first}");
    }
}

#[tokio::test]
async fn a_node_that_has_started_alone_wipes_no_list_of_a_service_that_it_does_not_know() {
    let rig = cut_off().await;
    rig.bed.naming.standing().note_started_alone();
    assert_eq!(rig.call_as(NODE, "GET", SUBSCRIBE).await.status, 304);
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    assert_eq!(rig.call_as(NODE, "GET", SUBSCRIBE).await.status, 200);
    rig.call("DELETE", "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=80")
        .await;
    assert_eq!(
        rig.call_as(NODE, "GET", SUBSCRIBE).await.json()["hosts"],
        serde_json::json!([])
    );
}

#[tokio::test]
async fn a_node_that_has_started_alone_wipes_no_copy_of_an_eureka_client() {
    let rig = cut_off().await;
    rig.bed.naming.standing().note_started_alone();
    let statuses = async || {
        let mut statuses = Vec::new();
        for path in [
            "apps",
            "apps/ORDERS",
            "vips/orders",
            "apps/OTHER",
            "vips/other",
            "apps/delta",
        ] {
            let request = format!("GET /eureka/{path} HTTP/1.1\r\nHost: h\r\n\r\n");
            statuses.push(rig.raw(request.as_bytes()).await.status);
        }
        statuses
    };
    assert_eq!(statuses().await, [503; 6]);

    // However slowly this test runs, the node has only just opened.
    let (isolation, now) = (rig.bed.naming.membership().isolation(), Clock::system().now());
    isolation.note_opened(now + Duration::from_secs(3_600));
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    assert_eq!(statuses().await, [503, 200, 503, 503, 503, 503]);
    isolation.note_opened(now.checked_sub(Duration::from_secs(90)).unwrap());
    assert_eq!(statuses().await, [200, 200, 200, 503, 503, 200]);

    rig.call("DELETE", "/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=80")
        .await;
    assert_eq!(statuses().await, [200, 404, 200, 503, 503, 200]);
    isolation.note(true, |_| true, now);
    assert_eq!(statuses().await, [200, 404, 200, 404, 200, 200]);
}

#[tokio::test]
async fn a_long_poll_without_a_change_is_sent_on_with_the_status_after_which_java_polls_again() {
    for version_and_headers in [
        "1.1\r\nHost: h:8848",
        "1.0\r\nHost: h:8848",
        "1.1\r\nHost: upstream",
        "1.1\r\nHost: h:8848\r\nX-Real-IP: 10.0.0.1",
    ] {
        let poll = format!(
            "POST /nacos/v1/cs/configs/listener?Listening-Configs=a%02G%02%01 HTTP/{version_and_headers}\r\n\
             User-Agent: Java/17.0.15\r\nLong-Pulling-Timeout: 30000\r\nContent-Length: 0\r\n\r\n"
        );
        let answer = cut_off().await.raw(poll.as_bytes()).await;
        assert_eq!(answer.status, 503, "{version_and_headers}");
    }
}

#[tokio::test]
async fn libraries_of_eureka_are_sent_on_and_scripts_are_not() {
    let rig = cut_off().await;
    let instance = r#"{"instance":{"instanceId":"one","app":"ORDERS","hostName":"10.0.0.1","ipAddr":"10.0.0.1",
        "status":"UP","port":{"$":80,"@enabled":"true"},"dataCenterInfo":{"name":"MyOwn"}}}"#;
    assert_eq!(eureka(&rig, "POST", "ORDERS", instance).await, 204);
    assert_eq!(eureka(&rig, "PUT", "ORDERS/one", "").await, 200);
    assert_eq!(eureka(&rig, "PUT", "ORDERS/one?lastDirtyTimestamp=1", "").await, 421);
    assert_eq!(eureka(&rig, "GET", "delta", "").await, 200);
    let of_node = b"PUT /eureka/apps/ORDERS/one HTTP/1.1\r\nHost: 127.0.0.1:8848\r\naccept-encoding: gzip, deflate\r\ncontent-length: 0\r\n\r\n";
    assert_eq!(rig.raw(of_node).await.status, 503);
    // This library gives up after 421, and a proxy could count 503.
    let proxied = String::from_utf8_lossy(of_node).replace("HTTP/1.1", "HTTP/1.0");
    assert_eq!(rig.raw(proxied.as_bytes()).await.status, 200);
}

#[tokio::test]
async fn a_drain_waits_one_fetch_longer_after_a_refused_delta() {
    let rig = cut_off().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    let orders = ServiceKey::parse("public", "DEFAULT_GROUP", "orders").unwrap();
    let lag = || rig.states().eureka.lag_of(&orders, Clock::system().now()).unwrap();
    assert_eq!(eureka(&rig, "GET", "delta", "").await, 200);
    let usual = lag();
    let of_java = b"GET /eureka/apps/delta HTTP/1.1\r\nHost: h\r\nUser-Agent: Java/17.0.15\r\n\r\n";
    assert_eq!(rig.raw(of_java).await.status, 421);
    assert_eq!(lag(), usual + Duration::from_secs(30));
}

async fn eureka(rig: &Rig, method: &str, path: &str, body: &str) -> u16 {
    let headers = format!(
        "Host: h:8848\r\nContent-Type: application/json\r\nContent-Length: {}",
        body.len()
    );
    let request = format!("{method} /eureka/apps/{path} HTTP/1.1\r\n{headers}\r\n\r\n{body}");
    rig.raw(request.as_bytes()).await.status
}
