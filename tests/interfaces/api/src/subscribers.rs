//! `GET /v1/ns/service/subscribers` over two members.

use super::eureka_servers::eventually;
use super::pages::{OWN, post};
use super::rig::{JAVA, Rig};
use bytes::Bytes;
use futures_util::future::join_all;
use muster_model::MemberId;
use muster_transport::memory::Network;
use muster_transport::{HandlerError, Route, Transport};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

pub(super) async fn subscribe(rig: &Rig, ip: &str) {
    let path = format!("/v1/ns/instance/list?serviceName=svc&udpPort=50000&clientIP={ip}");
    assert_eq!(rig.call_as(JAVA, "GET", &path).await.status, 200);
}

/// The count, and the addresses shown.
async fn subscribers(rig: &Rig, more: &str) -> (u64, Vec<String>) {
    let path = format!("/v1/ns/service/subscribers?serviceName=svc{more}");
    let answer = rig.call("GET", &path).await.json();
    let shown = answer["subscribers"].as_array().unwrap();
    let addresses = shown.iter().map(|one| one["ip"].as_str().unwrap().to_owned());
    (answer["count"].as_u64().unwrap(), addresses.collect())
}

fn all(ips: &[&str]) -> (u64, Vec<String>) {
    (ips.len() as u64, ips.iter().map(|ip| (*ip).to_owned()).collect())
}

#[tokio::test]
async fn subscribers_of_all_members_are_listed_once_each_and_in_pages() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    for (rig, ip) in [
        (&one, "10.0.0.3"),
        (&one, "10.0.0.1"),
        (&two, "10.0.0.2"),
        (&two, "10.0.0.1"),
    ] {
        subscribe(rig, ip).await;
    }
    for rig in [&one, &two] {
        assert_eq!(subscribers(rig, "").await, all(&["10.0.0.1", "10.0.0.2", "10.0.0.3"]));
    }
    assert_eq!(
        subscribers(&one, "&pageNo=2&pageSize=2").await,
        (3, vec!["10.0.0.3".to_owned()])
    );
    assert_eq!(
        subscribers(&one, "&aggregation=false").await,
        all(&["10.0.0.1", "10.0.0.3"])
    );
    assert_eq!(
        subscribers(&two, "&aggregation=false").await,
        all(&["10.0.0.1", "10.0.0.2"])
    );
}

#[tokio::test]
async fn other_members_are_asked_for_their_subscribers_by_one_request_at_a_time() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = network.join(MemberId(2));
    let (asked, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    let seen = most.clone();
    let answering = move |_, _| {
        let (asked, most) = (asked.clone(), most.clone());
        async move {
            most.fetch_max(asked.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            // Concurrent requests would arrive during this time.
            tokio::time::sleep(Duration::from_millis(50)).await;
            asked.fetch_sub(1, Ordering::SeqCst);
            // The encoding of no subscribers.
            Ok::<_, HandlerError>(Bytes::from_static(&[0]))
        }
    };
    two.serve(Route::Subscribers, Arc::new(answering));
    one.register("svc", "10.0.0.7:80", muster_model::Kind::Ephemeral).await;
    let requests = [
        "/v1/ns/service/subscribers?serviceName=svc",
        "/v3/admin/ns/service/subscribers?serviceName=svc&pageNo=1&pageSize=10",
        "/ui/map",
        "/ui/services?q=app:web",
        "/ui/drain?host=10.0.0.7",
    ];
    let answers = join_all(requests.map(|request| one.call("GET", request)));
    let disable = post(&one, "instances", OWN, "host=10.0.0.7&act=disable&confirm=10.0.0.7");
    let (answers, disabled) = tokio::join!(answers, disable);
    assert_eq!(disabled.status, 303, "{}", disabled.body);
    for (request, answer) in requests.iter().zip(answers) {
        assert_eq!(answer.status, 200, "{request}: {}", answer.body);
    }
    assert_eq!(seen.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn an_operator_sees_the_subscribers_of_each_member_and_which_member_is_silent() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    one.register("svc", "10.0.0.7:80", muster_model::Kind::Ephemeral).await;
    subscribe(&one, "10.0.0.1").await;
    subscribe(&two, "10.0.0.2").await;
    let path = "/v3/admin/muster/subscribers?serviceName=svc&addresses=10.0.0.7:80";
    let members = one.call("GET", path).await.json()["members"].clone();
    assert_eq!((&members[0]["id"], &members[0]["shows"]), (&json!(1), &json!(true)));
    assert_eq!(
        members[1]["shows"], false,
        "the two members of this test do not replicate"
    );
    for (member, address) in [(0, "10.0.0.1:50000"), (1, "10.0.0.2:50000")] {
        let subscriber = &members[member]["subscribers"][0];
        assert_eq!(
            (&subscriber["address"], &subscriber["connected"]),
            (&json!(address), &json!(false))
        );
    }
    let refused = one.call("GET", &format!("{path}&waitingSince=1:0")).await;
    assert!(refused.status == 400 && refused.body.contains("/drain"), "{refused:?}");
    // Here the name must match exactly. In Nacos's list, a part of it is enough.
    let part = one
        .call("GET", "/v3/admin/muster/subscribers?serviceName=sv")
        .await
        .json();
    assert_eq!(part["members"][1]["subscribers"], json!([]));
    network.isolate(MemberId(2));
    let members = one.call("GET", path).await.json()["members"].clone();
    assert!(
        members[0]["error"].is_null() && members[1]["error"].is_string(),
        "{members}"
    );
}

#[tokio::test]
async fn a_writer_sees_only_the_addresses_and_confirmations_of_subscribers() {
    let rig = Rig::enforced().await;
    let reader = rig.token_of("ann", &[("public:*:*", "r")]).await;
    let writer = rig.token_of("bob", &[("public:*:naming/svc", "w")]).await;
    let list = format!("/v1/ns/instance/list?serviceName=svc&udpPort=50000&clientIP=10.0.0.1&accessToken={reader}");
    assert_eq!(rig.call_as(JAVA, "GET", &list).await.status, 200);
    let path = "/v3/admin/muster/subscribers?serviceName=";
    for (token, agent) in [(&reader, JAVA), (&writer, "")] {
        let answer = rig.call_by(token, "GET", &format!("{path}svc"), "").await.json();
        let subscriber = &answer["members"][0]["subscribers"][0];
        assert_eq!(
            (&subscriber["address"], &subscriber["agent"]),
            (&json!("10.0.0.1:50000"), &json!(agent))
        );
    }
    assert_eq!(
        rig.call_by(&writer, "GET", &format!("{path}other"), "").await.status,
        403
    );
}

#[tokio::test]
async fn subscribers_are_listed_only_for_services_that_the_caller_may_read() {
    let rig = Rig::enforced().await;
    let ann = rig.token_of("ann", &[("public:*:*", "r")]).await;
    let bob = rig.token_of("bob", &[("public:*:naming/svc-a", "r")]).await;
    for service in ["svc-a", "svc-b"] {
        let list = format!("/v1/ns/instance/list?serviceName={service}&udpPort=50000&clientIP=10.0.0.1");
        let subscribed = rig.call_as(JAVA, "GET", &format!("{list}&accessToken={ann}")).await;
        assert_eq!(subscribed.status, 200);
    }
    // As in Nacos, a part of the name is enough.
    let asked = "service/subscribers?serviceName=svc&pageNo=1&pageSize=9&aggregation=false";
    for (token, count) in [(&ann, 2), (&bob, 1)] {
        for (path, field) in [("/v1/ns", "/count"), ("/v3/admin/ns", "/data/totalCount")] {
            let answer = rig.call_by(token, "GET", &format!("{path}/{asked}"), "").await.json();
            assert_eq!(answer.pointer(field), Some(&json!(count)), "{answer}");
        }
    }
}

#[tokio::test]
async fn the_page_of_a_service_lists_its_own_subscribers_on_all_members_and_who_has_the_newest_list() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    one.register("svc", "10.0.0.7:80", muster_model::Kind::Ephemeral).await;
    subscribe(&one, "10.0.0.1").await;
    subscribe(&two, "10.0.0.2").await;
    let path = "/v1/ns/instance/list?serviceName=svc-other&udpPort=50000&clientIP=10.0.0.3";
    assert_eq!(two.call_as(JAVA, "GET", path).await.status, 200);
    let page = one.call("GET", "/ui/service?name=svc&tab=subscribers").await.body;
    assert!(
        page.contains("10.0.0.1:50000") && page.contains("10.0.0.2:50000"),
        "{page}"
    );
    assert!(
        !page.contains("10.0.0.3:50000") && !page.contains(">Confirmed<"),
        "{page}"
    );
    // A second poll confirms the answer to the first one.
    eventually("one of them has confirmed the newest list", async || {
        subscribe(&one, "10.0.0.1").await;
        let page = one.call("GET", "/ui/service?name=svc&tab=subscribers").await.body;
        page.matches(">Confirmed<").count() == 1
    })
    .await;
}

#[tokio::test]
async fn the_page_of_a_host_lists_what_it_subscribes_to_at_all_members() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    one.register("svc", "10.0.0.7:80", muster_model::Kind::Ephemeral).await;
    subscribe(&two, "10.0.0.1").await;
    for (host, subscribes) in [("10.0.0.1", true), ("10.0.0.2", false)] {
        let page = one.call("GET", &format!("/ui/address?host={host}")).await.body;
        assert_eq!(page.contains("service?name=svc"), subscribes, "{page}");
    }
}

#[tokio::test]
async fn a_member_that_cannot_be_reached_or_answers_wrongly_is_left_out_with_a_warning() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    subscribe(&one, "10.0.0.1").await;
    // The other member is not running.
    assert_eq!(subscribers(&one, "").await, all(&["10.0.0.1"]));
    let two = network.join(MemberId(2));
    for answer in [Ok(Bytes::from_static(&[0xff; 64])), Err(HandlerError::NotReady)] {
        let answering = move |_, _| std::future::ready(answer.clone());
        two.serve(Route::Subscribers, Arc::new(answering));
        assert_eq!(subscribers(&one, "").await, all(&["10.0.0.1"]));
    }
    let listed = one.call("GET", "/v1/ns/service/subscribers?serviceName=svc").await;
    assert!(listed.header("warning").unwrap().contains("missing"), "{listed:?}");
    assert!(
        one.get_root("/metrics")
            .await
            .body
            .contains("muster_http_subscribers_missed_total")
    );
}
