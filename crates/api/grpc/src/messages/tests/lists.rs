use super::*;
use muster_model::Kind;
use muster_naming::testing::{instance, key, service, service_in};
use muster_push::Target;
use serde_json::json;

async fn registered(rig: &Rig, name: &str, address: &str) {
    let context = rig.bed.context();
    let one = instance(address, Kind::Ephemeral);
    rig.bed.naming.register(&context, &service(name), one).await.unwrap();
}

fn subscription(subscribe: bool, clusters: &str) -> String {
    json!({"headers":{},"namespace":"public","serviceName":"s","groupName":"DEFAULT_GROUP","subscribe":subscribe,
        "clusters":clusters,"module":"naming"})
    .to_string()
}

#[tokio::test]
async fn a_query_returns_the_complete_list() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    registered(&rig, "s", "1.1.1.1:80").await;
    let body = r#"{"headers":{},"namespace":"public","serviceName":"s","groupName":"DEFAULT_GROUP","cluster":"DEFAULT","healthyOnly":false,"udpPort":0,"module":"naming"}"#;
    let mut answer = rig
        .json(&one, "ServiceQueryRequest", "QueryServiceResponse", body)
        .await;
    let time = answer["serviceInfo"]["lastRefTime"].take();
    assert!(time.as_u64().unwrap() >= rig.received_ms - 1, "{time}");
    assert_eq!(
        answer,
        json!({"resultCode":200,"errorCode":0,"serviceInfo":{
            "name":"s","groupName":"DEFAULT_GROUP","clusters":"DEFAULT","cacheMillis":10000,"hosts":[
                {"instanceId":"1.1.1.1#80#DEFAULT#DEFAULT_GROUP@@s","ip":"1.1.1.1","port":80,"weight":1.0,"healthy":true,
                 "enabled":true,"ephemeral":true,"clusterName":"DEFAULT","serviceName":"DEFAULT_GROUP@@s","metadata":{},
                 "instanceHeartBeatInterval":5000,"instanceHeartBeatTimeOut":15000,"ipDeleteTimeout":30000,
                 "instanceIdGenerator":"simple"}],
            "lastRefTime":null,"checksum":"","allIPs":false,"allIps":false,
            "reachProtectionThreshold":false,"valid":true},"success":true})
    );
}

#[tokio::test]
async fn an_unknown_service_has_an_empty_list_and_leaves_nothing_behind() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let body = r#"{"serviceName":"nobody","cluster":null,"healthOnly":true}"#;
    let answer = rig
        .json(&one, "ServiceQueryRequest", "QueryServiceResponse", body)
        .await;
    assert_eq!(answer["success"], true);
    assert_eq!(answer["serviceInfo"]["hosts"], json!([]));
    assert_eq!(answer["serviceInfo"]["clusters"], "");
    assert_eq!(rig.bed.naming.counts().services, 0);
}

#[tokio::test]
async fn every_response_has_a_later_time_and_the_next_list_an_even_later_one() {
    let mut rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    registered(&rig, "s", "1.1.1.1:80").await;
    let stamp = rig.bed.snapshot(&service("s")).stamp_ms;
    let mut last = 0;
    for later in [1_000, 1_001, 5_000] {
        rig.received_ms = stamp + later;
        let answer = rig
            .json(
                &one,
                "ServiceQueryRequest",
                "QueryServiceResponse",
                r#"{"serviceName":"s"}"#,
            )
            .await;
        let time = answer["serviceInfo"]["lastRefTime"].as_u64().unwrap();
        assert!(time > last && time < rig.received_ms, "{time}");
        last = time;
    }
    // The times of the responses advance. A change right after them must have a later time.
    rig.received_ms = rig.bed.clock.wall_ms();
    let answer = rig
        .json(
            &one,
            "ServiceQueryRequest",
            "QueryServiceResponse",
            r#"{"serviceName":"s"}"#,
        )
        .await;
    registered(&rig, "s", "1.1.1.2:80").await;
    let next = rig.bed.snapshot(&service("s"));
    assert!(answer["serviceInfo"]["lastRefTime"].as_u64().unwrap() < next.stamp_ms);
}

#[tokio::test(start_paused = true)]
async fn subscribing_returns_the_list_and_replaces_an_earlier_subscription() {
    let rig = Rig::start();
    tokio::time::sleep(AFTER_START).await;
    let (one, _asked) = rig.connect(1);
    for (clusters, hosts) in [("", 0), ("other", 0), ("DEFAULT", 1)] {
        if clusters == "DEFAULT" {
            registered(&rig, "s", "1.1.1.1:80").await;
        }
        let answer = rig
            .json(
                &one,
                "SubscribeServiceRequest",
                "SubscribeServiceResponse",
                &subscription(true, clusters),
            )
            .await;
        assert_eq!(
            (&answer["resultCode"], &answer["message"]),
            (&json!(200), &json!("success"))
        );
        assert_eq!(answer["serviceInfo"]["clusters"], clusters);
        assert_eq!(answer["serviceInfo"]["hosts"].as_array().unwrap().len(), hosts);
        let subscriptions = rig.bed.subscriptions();
        assert!(subscriptions.iter().any(|key| *key.clusters == *clusters
            && key.service == service("s")
            && key.target
                == Target::Connection {
                    id: ConnectionId(1),
                    peer: peer()
                }));
    }
    let answer = rig
        .json(
            &one,
            "SubscribeServiceRequest",
            "SubscribeServiceResponse",
            &subscription(false, "whatever"),
        )
        .await;
    assert_eq!(answer["message"], "success");
    assert_eq!(answer["serviceInfo"]["clusters"], "whatever");
    assert!(rig.bed.subscriptions().is_empty());
}

#[tokio::test]
async fn invalid_filters_are_refused_without_a_subscription() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let message = "Param check invalid:Param 'cluster' is illegal, illegal characters should not appear in the param.";
    let refused = json!({"resultCode":500,"errorCode":400,"message":message,"success":false});
    let answer = rig
        .json(
            &one,
            "SubscribeServiceRequest",
            "SubscribeServiceResponse",
            &subscription(true, "a b"),
        )
        .await;
    assert_eq!(answer, refused);
    let query = r#"{"serviceName":"s","cluster":"a b"}"#;
    let answer = rig
        .json(&one, "ServiceQueryRequest", "QueryServiceResponse", query)
        .await;
    assert_eq!(answer, refused);
    assert!(rig.bed.subscriptions().is_empty());
}

#[tokio::test]
async fn services_of_a_group_are_listed_in_pages_without_the_group_name() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let context = rig.bed.context();
    for (group, name) in [("g", "b"), ("g", "a"), ("g", "c"), ("h", "d")] {
        let one = instance("1.1.1.1:80", Kind::Ephemeral);
        let service = service_in("public", group, name);
        rig.bed.naming.register(&context, &service, one).await.unwrap();
    }
    let list = |page: i32| {
        json!({"headers":{},"namespace":"public","serviceName":"","groupName":"g","pageNo":page,"pageSize":2,"module":"naming"})
            .to_string()
    };
    for (page, names) in [(1, r#"["a","b"]"#), (2, r#"["c"]"#), (3, "[]")] {
        let answer = rig.ask(&one, "ServiceListRequest", &list(page)).await;
        assert_eq!(
            answer,
            (
                "ServiceListResponse",
                format!(r#"{{"resultCode":200,"errorCode":0,"count":3,"serviceNames":{names},"success":true}}"#)
            )
        );
    }
    let wrong = r#"{"groupName":"a*b","pageNo":1,"pageSize":2}"#;
    let answer = rig.json(&one, "ServiceListRequest", "ServiceListResponse", wrong).await;
    assert_eq!(
        (&answer["errorCode"], &answer["count"], &answer["serviceNames"]),
        (&json!(400), &json!(0), &json!([]))
    );
}

#[tokio::test(start_paused = true)]
async fn requests_that_read_many_services_wait_for_their_turn() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let _turn = rig.fair_queue.take(peer().ip()).await.unwrap();
    for (name, body) in [
        ("ServiceListRequest", r#"{"pageNo":1,"pageSize":10}"#),
        (
            "NamingFuzzyWatchRequest",
            &fuzzy_watches::watch("public>>g>>*", &[], true),
        ),
    ] {
        let (_, answer) = rig.ask(&one, name, body).await;
        assert!(answer.contains("too many long lists"), "{answer}");
    }
}

#[tokio::test]
async fn a_node_that_has_started_alone_calls_no_service_empty_that_it_has_not_heard_of() {
    let rig = Rig::start();
    rig.bed.naming.standing().note_started_alone();
    let (connection, _requests) = rig.connect(1);
    let query = async |name: &str| {
        let request = json!({"serviceName": name}).to_string();
        rig.json(&connection, "ServiceQueryRequest", "QueryServiceResponse", &request)
            .await
    };
    assert_eq!(query("orders").await["errorCode"], 503);
    assert_eq!(query("providers:a.Orders").await["serviceInfo"]["hosts"], json!([]));

    registered(&rig, "orders", "10.0.0.1:80").await;
    assert_eq!(query("orders").await["serviceInfo"]["hosts"][0]["port"], 80);
    rig.bed.ephemeral.deregister(&service("orders"), &key("10.0.0.1:80"));
    assert_eq!(query("orders").await["serviceInfo"]["hosts"], json!([]));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_started_alone_lets_java_subscribe_without_replacing_its_list() {
    let rig = Rig::start();
    tokio::time::sleep(AFTER_START).await;
    rig.bed.naming.standing().note_started_alone();
    let (connection, _requests) = rig.connect(1);
    let subscribe = async || {
        let request = r#"{"serviceName":"orders","subscribe":true}"#;
        rig.json(
            &connection,
            "SubscribeServiceRequest",
            "SubscribeServiceResponse",
            request,
        )
        .await
    };
    assert_eq!(subscribe().await["serviceInfo"], json!({"hosts": []}));
    assert_eq!(rig.bed.subscriptions().len(), 1);
    registered(&rig, "orders", "10.0.0.1:80").await;
    assert_eq!(subscribe().await["serviceInfo"]["name"], "orders");
}
