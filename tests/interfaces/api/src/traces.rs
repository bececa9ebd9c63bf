//! The pages with traces, and the map.

use super::access::bearer;
use super::rig::{JAVA, Rig};
use super::zipkin::send;
use bytes::Bytes;
use muster_model::{Kind, MemberId};
use muster_transport::memory::Network;
use muster_transport::{HandlerError, Route, Transport};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

#[tokio::test]
async fn the_console_shows_a_trace_and_what_depends_on_what() {
    let rig = Rig::open().await;
    rig.register("provider", "10.0.0.1:80", Kind::Ephemeral).await;
    let now_us = rig.bed.clock.wall_ms() * 1_000;
    let spans = json!([
        { "traceId": "00000000000000aa", "id": "1", "kind": "SERVER", "name": "get /<b>", "timestamp": now_us - 9_000, "duration": 8_000,
          "localEndpoint": { "serviceName": "consumer" }, "tags": { "error": "no \"luck\"" } },
        { "traceId": "00000000000000aa", "id": "2", "parentId": "1", "kind": "CLIENT", "timestamp": now_us - 8_000, "duration": 4_000,
          "localEndpoint": { "serviceName": "consumer" }, "remoteEndpoint": { "serviceName": "provider" } },
    ]);
    send(&rig, "", spans.to_string().as_bytes()).await.is(202, "");
    for query in ["", "?q=00000000000000aa", "?q=error&service=consumer&ms=0&minutes=15"] {
        let page = rig.call("GET", &format!("/ui/traces{query}")).await.body;
        assert!(
            page.contains("trace?id=00000000000000aa") && page.contains("8.00 ms"),
            "{query}: {page}"
        );
    }
    let nothing = rig.call("GET", "/ui/traces?ms=10").await.body;
    assert!(
        nothing.contains("Nothing found") && !nothing.contains("trace?id="),
        "{nothing}"
    );
    let trace = rig.call("GET", "/ui/trace?id=00000000000000aa").await.body;
    assert!(
        trace.contains("get /&lt;b&gt;") && trace.contains("no &quot;luck&quot;"),
        "{trace}"
    );
    assert!(trace.contains(r#"<rect x="125" width="500""#), "{trace}");
    assert_eq!(rig.call("GET", "/ui/trace?id=b").await.status, 404);
    assert!(
        trace.contains(r#"x="25%""#) && trace.contains(">2.00 ms</text>"),
        "{trace}"
    );
    let file = rig.call("GET", "/ui/export-trace?id=00000000000000aa").await;
    assert_eq!(file.json()[1]["duration"], 4_000);
    let figures = rig.call("GET", "/ui/statistics?service=consumer").await.body;
    assert!(
        figures.contains("get /&lt;b&gt;") && figures.contains("100.0 %") && figures.contains("8.00 ms"),
        "{figures}"
    );
    let map = rig.call("GET", "/ui/map?name=provider").await.body;
    assert!(
        map.contains("calls without a subscription: 1") && map.contains(", 95 % within 4.00 ms"),
        "{map}"
    );
}

#[tokio::test]
async fn the_map_shows_subscribers_without_any_traces() {
    let rig = Rig::without_collector().await;
    rig.serve();
    rig.bed.naming.push().open();
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("shop", "10.0.0.2:80", Kind::Ephemeral).await;
    let subscribe = "/v1/ns/instance/list?serviceName=orders&udpPort=50000&clientIP=10.0.0.2";
    assert_eq!(rig.call_as(JAVA, "GET", subscribe).await.status, 200);
    for page in ["map", "map?name=orders", "map?name=shop&depth=2"] {
        let map = rig.call("GET", &format!("/ui/{page}")).await.body;
        assert!(
            map.contains("map?name=orders") && map.contains("service?name=shop"),
            "{page}: {map}"
        );
        assert!(
            map.contains("subscribes</td>") && !map.contains("calls"),
            "{page}: {map}"
        );
    }
    assert!(
        rig.call("GET", "/ui/map?name=other")
            .await
            .body
            .contains("No known subscriptions")
    );
}

#[tokio::test]
async fn a_map_asks_each_other_member_once() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let (two, asked) = (network.join(MemberId(2)), Arc::new(AtomicUsize::new(0)));
    for route in [Route::Subscribers, Route::SubscriberCounts] {
        let asked = asked.clone();
        let answering = move |_, _| {
            asked.fetch_add(1, Ordering::SeqCst);
            // The encoding of no subscribers.
            std::future::ready(Ok::<_, HandlerError>(Bytes::from_static(&[0])))
        };
        two.serve(route, Arc::new(answering));
    }
    let map = one.call("GET", "/ui/map").await;
    assert_eq!((map.status, asked.load(Ordering::SeqCst)), (200, 1), "{}", map.body);
}

#[tokio::test]
async fn the_map_shows_calls_only_to_who_may_read_traces() {
    let rig = Rig::enforced().await;
    let reader = rig.token_of("ann", &[("public:*:*", "r")]).await;
    let operator = rig.token_of("ben", &[("public:*:*", "r"), ("cluster", "r")]).await;
    let now_us = rig.bed.clock.wall_ms() * 1_000;
    let call = json!([{ "traceId": "1", "id": "1", "kind": "CLIENT", "timestamp": now_us - 1,
        "localEndpoint": { "serviceName": "consumer" }, "remoteEndpoint": { "serviceName": "provider" } }]);
    send(&rig, &bearer(&reader), call.to_string().as_bytes())
        .await
        .is(202, "");
    for (token, is_shown) in [(&reader, false), (&operator, true)] {
        let map = rig.call_by(token, "GET", "/ui/map", "").await;
        assert_eq!(
            (map.status, map.body.contains("consumer")),
            (200, is_shown),
            "{}",
            map.body
        );
    }
}

#[tokio::test]
async fn without_a_collector_the_console_says_how_to_turn_it_on() {
    let rig = Rig::without_collector().await;
    rig.serve();
    let page = rig.call("GET", "/ui/traces").await;
    assert!(
        page.status == 404 && page.body.contains("collector.enabled"),
        "{page:?}"
    );
    assert!(!rig.call("GET", "/ui/services").await.body.contains("href=\"traces\""));
}
