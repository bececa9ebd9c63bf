//! `GET /v3/admin/muster/changes`.

use super::rig::{JAVA, Rig};
use muster_model::{Kind, MemberId};
use muster_testkit::PATIENCE;
use muster_transport::memory::Network;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

async fn changes(rig: &Rig, query: &str) -> Value {
    let answer = rig.call("GET", &format!("/v3/admin/muster/changes?{query}")).await;
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()
}

/// The events of the changes, newest first.
fn events(found: &Value) -> Vec<&str> {
    let changes = found["changes"].as_array().unwrap().iter();
    changes.map(|change| change["event"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn an_operator_sees_what_has_happened_why_and_who_has_asked_for_it() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("other", "10.0.0.2:80", Kind::Persistent).await;
    let disable = "/v3/admin/muster/instances?serviceName=svc&enabled=false";
    assert_eq!(rig.call("PUT", disable).await.status, 200);
    let leave = "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80";
    rig.call("DELETE", leave).await.is(200, "ok");

    let found = changes(&rig, "serviceName=svc").await;
    assert_eq!(events(&found), ["left", "disabled", "joined"]);
    let disabled = &found["changes"][1];
    for (field, value) in [
        ("namespace", json!("public")),
        ("group", json!("DEFAULT_GROUP")),
        ("name", json!("svc")),
        ("address", json!("10.0.0.1:80")),
        ("cause", json!("edit")),
        ("by", json!("127.0.0.1")),
        ("source", json!("127.0.0.1")),
        ("told", json!(null)),
    ] {
        assert_eq!(disabled[field], value, "{field}");
    }
    assert_eq!(found["changes"][0]["told"]["subscribers"], 0);
    assert!(found["known_since_ms"].as_u64() <= disabled["time_ms"].as_u64());
    assert!(found["members"][0]["error"].is_null());
    assert!(found["members"][1]["error"].is_string(), "the other member is dead");

    assert_eq!(
        events(&changes(&rig, "").await),
        ["left", "disabled", "joined", "joined"]
    );
    assert_eq!(events(&changes(&rig, "count=1").await), ["left"]);
    assert_eq!(events(&changes(&rig, "groupName=OTHER").await), [""; 0]);
    let later = disabled["time_ms"].as_u64().unwrap() + 60_000;
    assert_eq!(events(&changes(&rig, &format!("since={later}")).await), [""; 0]);
    for wrong in ["since=yesterday", "count=-1"] {
        let refused = rig.call("GET", &format!("/v3/admin/muster/changes?{wrong}")).await;
        assert_eq!(refused.status, 400, "{wrong}");
    }
}

#[tokio::test]
async fn the_newest_change_shows_how_many_subscribers_of_all_members_have_confirmed_it() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    let poll = async |rig: &Rig, ip: &str| {
        let path = format!("/v1/ns/instance/list?serviceName=svc&udpPort=50000&clientIP={ip}");
        assert_eq!(rig.call_as(JAVA, "GET", &path).await.status, 200);
    };
    poll(&two, "10.0.0.8").await;
    one.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    let told = async || changes(&one, "serviceName=svc").await["changes"][0]["told"].clone();
    poll(&one, "10.0.0.9").await;
    // The two members of this test do not replicate, so the change never reaches the other one.
    assert_eq!(
        told().await,
        json!({"subscribers": 2, "confirmed": 0, "slowest_ms": null})
    );
    // A second poll confirms the answer to the first one.
    poll(&one, "10.0.0.9").await;
    assert_eq!(
        told().await,
        json!({"subscribers": 2, "confirmed": 1, "slowest_ms": null})
    );
    // The node also asks the other member.
    let seen = changes(&two, "serviceName=svc").await;
    assert_eq!(
        (events(&seen), &seen["changes"][0]["by"]),
        (vec!["joined"], &json!("127.0.0.1"))
    );
    network.isolate(MemberId(2));
    let found = changes(&one, "serviceName=svc").await;
    assert!(found["members"][1]["error"].is_string(), "{found}");
    assert_eq!(found["changes"][0]["told"]["subscribers"], 1);
}

#[tokio::test]
async fn only_changes_of_services_that_the_caller_may_read_are_listed() {
    let rig = Rig::enforced().await;
    rig.admin_token().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("ledger", "10.0.0.1:80", Kind::Ephemeral).await;
    let reader = rig
        .token_of("ann", &[("public:DEFAULT_GROUP:naming/orders", "r")])
        .await;
    let ask = async |query: &str| {
        let path = format!("/v3/admin/muster/changes?{query}");
        rig.call_by(&reader, "GET", &path, "").await
    };
    let found = ask("").await.json();
    assert_eq!(events(&found), ["joined"]);
    assert_eq!(found["changes"][0]["name"], "orders");
    assert_eq!(ask("serviceName=orders").await.status, 200);
    assert_eq!(ask("serviceName=ledger").await.status, 403);
}

#[tokio::test]
async fn pages_show_the_changes_one_change_with_its_subscribers_and_why_an_instance_is_used() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    let poll = "/v1/ns/instance/list?serviceName=svc&udpPort=50000&clientIP=10.0.0.9";
    for _ in 0..2 {
        assert_eq!(rig.call_as(JAVA, "GET", poll).await.status, 200);
    }
    rig.register("ledger", "10.0.0.2:80", Kind::Persistent).await;
    let all = rig.call("GET", "/ui/changes").await.body;
    assert!(
        all.contains("10.0.0.1:80") && all.contains("10.0.0.2:80") && all.contains("1 of 1"),
        "{all}"
    );
    let tab = rig.call("GET", "/ui/service?name=svc&tab=changes").await.body;
    assert!(tab.contains("registered") && !tab.contains("10.0.0.2:80"), "{tab}");
    let (_, link) = tab.split_once("change?").unwrap();
    let link = link.split('"').next().unwrap().replace("&amp;", "&");
    let one = rig.call("GET", &format!("/ui/change?{link}")).await.body;
    assert!(one.contains("10.0.0.9:50000") && one.contains("Confirmed"), "{one}");
    let gone = rig.call("GET", "/ui/change?name=svc&id=raft-999").await;
    assert_eq!(gone.status, 404);
    let why = rig.call("GET", "/ui/why?name=ledger&address=10.0.0.2:80").await.body;
    assert!(
        why.contains("it counts as healthy until its TCP health check fails."),
        "{why}"
    );
    let missing = rig.call("GET", "/ui/why?name=ledger&address=10.0.0.3:80").await;
    assert_eq!(missing.status, 404);
    let leave = "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80";
    rig.call("DELETE", leave).await.is(200, "ok");
    let left = rig.call("GET", "/ui/why?name=svc&address=10.0.0.1:80").await;
    assert!(
        left.status == 404
            && left.body.contains("It is not registered any more.")
            && left.body.contains("deregistered"),
        "{}",
        left.body
    );
}

#[tokio::test]
async fn the_list_of_changes_leads_to_earlier_ones() {
    let rig = Rig::open().await;
    for port in 1..=101 {
        rig.register("svc", &format!("10.0.0.1:{port}"), Kind::Ephemeral).await;
    }
    for (page, is_cut) in [("/ui/changes", true), ("/ui/changes?all=true", false)] {
        let shown = rig.call("GET", page).await.body;
        assert_eq!(shown.contains("Show earlier changes"), is_cut, "{shown}");
        assert_eq!(shown.contains("Known since"), !is_cut, "{shown}");
    }
}

#[tokio::test]
async fn changes_are_found_by_service_address_and_event() {
    let rig = Rig::open().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("ledger", "10.0.0.2:80", Kind::Ephemeral).await;
    for (search, found) in [
        ("ORDER", [true, false]),
        ("0.0.2:8", [false, true]),
        ("joined", [true, true]),
        ("left", [false, false]),
    ] {
        let page = rig.call("GET", &format!("/ui/changes?q={search}")).await.body;
        let shown = ["10.0.0.1:80", "10.0.0.2:80"].map(|address| page.contains(address));
        assert_eq!(shown, found, "{search}: {page}");
        assert_eq!(
            page.contains("Nothing found"),
            found == [false, false],
            "{search}: {page}"
        );
        assert!(page.contains("Known since"), "{search}: {page}");
    }
}

#[tokio::test]
async fn the_page_of_an_instance_says_since_when_changes_are_known_only_if_it_shows_all_of_them() {
    let rig = Rig::open().await;
    let says_since = async || {
        let page = rig.call("GET", "/ui/why?name=svc&address=10.0.0.1:80").await.body;
        page.contains("Known since")
    };
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    assert!(says_since().await);
    for _ in 0..10 {
        let leave = "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80";
        rig.call("DELETE", leave).await.is(200, "ok");
        rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    }
    assert!(!says_since().await, "these are 21 changes, and the page shows 20");
}

#[tokio::test]
async fn a_change_is_shown_with_the_old_and_the_new_values() {
    let rig = Rig::open().await;
    for (name, kind) in [("svc", Kind::Ephemeral), ("ledger", Kind::Persistent)] {
        rig.register(name, "10.0.0.1:80", kind).await;
        let edit = format!("/v3/admin/muster/instances?serviceName={name}&weight=3&metadata=%7B%22zone%22:%22a%22%7D");
        let edited = rig.call("PUT", &edit).await;
        assert_eq!(edited.status, 200, "{}", edited.body);
        let page = rig
            .call("GET", &format!("/ui/service?name={name}&tab=changes"))
            .await
            .body;
        assert!(page.contains("1 → 3") && page.contains("zone=</span>– → a"), "{page}");
    }
}

/// Opens a stream of events.
async fn open(rig: &Rig, query: &str, headers: &str) -> TcpStream {
    let mut stream = TcpStream::connect(rig.address).await.unwrap();
    let request = format!("GET /nacos/v3/admin/muster/events?{query} HTTP/1.1\r\nHost: h\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

/// Reads until `text` has arrived, and returns everything up to then.
async fn read_until(stream: &mut TcpStream, text: &str) -> String {
    let mut bytes = Vec::new();
    let reading = async {
        while !String::from_utf8_lossy(&bytes).contains(text) {
            assert_ne!(stream.read_buf(&mut bytes).await.unwrap(), 0, "the stream has ended");
        }
    };
    let in_time = tokio::time::timeout(PATIENCE, reading).await.is_ok();
    let read = String::from_utf8_lossy(&bytes).into_owned();
    assert!(in_time, "{text:?} is missing in {read}");
    read
}

#[tokio::test]
async fn events_arrive_as_they_happen_for_the_wanted_service_until_the_node_stops() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    let mut stream = open(&rig, "serviceName=svc", "").await;
    let head = read_until(&mut stream, "\r\n\r\n").await;
    assert!(
        head.starts_with("HTTP/1.1 200") && head.contains("text/event-stream"),
        "{head}"
    );
    rig.register("other", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("svc", "10.0.0.2:80", Kind::Ephemeral).await;
    let read = read_until(&mut stream, "10.0.0.2:80").await;
    assert!(read.contains("event: joined\ndata: {"), "{read}");
    assert!(!read.contains("other") && !read.contains("10.0.0.1:80"), "{read}");
    let mut earlier = open(&rig, "since=1", "").await;
    read_until(&mut earlier, "10.0.0.1:80").await;
    rig.handle.drain();
    read_until(&mut stream, "event: end\ndata: {\"reason\":\"the node is stopping\"}").await;
    let refused = read_until(&mut open(&rig, "", "").await, "the node is stopping").await;
    assert!(refused.contains(" 503 "), "a client then asks the next node: {refused}");
}

#[tokio::test]
async fn a_stream_shows_only_what_its_client_may_read_and_a_node_has_room_for_64() {
    let rig = Rig::enforced().await;
    rig.admin_token().await;
    let reader = rig
        .token_of("ann", &[("public:DEFAULT_GROUP:naming/orders", "r")])
        .await;
    let login = format!("Authorization: Bearer {reader}\r\n");
    let mut stream = open(&rig, "", &login).await;
    read_until(&mut stream, "\r\n\r\n").await;
    rig.register("ledger", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("orders", "10.0.0.2:80", Kind::Ephemeral).await;
    let read = read_until(&mut stream, "10.0.0.2:80").await;
    assert!(!read.contains("ledger"), "{read}");
    let mut streams = vec![stream];
    for _ in 1..64 {
        let mut stream = open(&rig, "", &login).await;
        assert!(read_until(&mut stream, "\r\n\r\n").await.contains(" 200 "));
        streams.push(stream);
    }
    let refused = read_until(&mut open(&rig, "", &login).await, "limit of event streams").await;
    assert!(refused.contains(" 503 "), "{refused}");
}

#[tokio::test]
async fn a_stream_of_configurations_shows_the_writes_that_its_client_may_read_without_their_contents() {
    let rig = Rig::enforced().await;
    let admin = rig.admin_token().await;
    let reader = rig.token_of("ann", &[("public:g:config/orders", "r")]).await;
    let login = format!("Authorization: Bearer {reader}\r\n");
    let mut stream = open(&rig, "kinds=config", &login).await;
    let mut of_instances = open(&rig, "", &format!("Authorization: Bearer {admin}\r\n")).await;
    for stream in [&mut stream, &mut of_instances] {
        assert!(read_until(stream, "\r\n\r\n").await.contains(" 200 "));
    }
    for id in ["ledger", "orders"] {
        let publish = format!("/v1/cs/configs?dataId={id}&group=g&content=hush");
        rig.call_by(admin, "POST", &publish, "").await.is(200, "true");
    }
    let read = read_until(&mut stream, "}\n\n").await;
    for part in [
        "event: config_published",
        r#""name":"orders""#,
        r#""version":1"#,
        r#""by":"nacos""#,
        r#""note":null"#,
    ] {
        assert!(read.contains(part), "{read}");
    }
    assert!(!read.contains("ledger") && !read.contains("hush"), "{read}");
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    assert!(!read_until(&mut of_instances, "10.0.0.1:80").await.contains("config"));
    read_until(
        &mut open(&rig, "kinds=instance,config&since=1", &login).await,
        "config_published",
    )
    .await;
    let refused = read_until(&mut open(&rig, "kinds=user", &login).await, "kinds must be").await;
    assert!(refused.contains(" 400 "), "{refused}");
}

#[tokio::test]
async fn a_stream_ends_when_its_client_may_not_read_any_more() {
    let rig = Rig::enforced().await;
    let admin = rig.admin_token().await;
    let reader = rig
        .token_of("ann", &[("public:DEFAULT_GROUP:naming/orders", "r")])
        .await;
    let mut stream = open(&rig, "", &format!("Authorization: Bearer {reader}\r\n")).await;
    read_until(&mut stream, "\r\n\r\n").await;
    let deleted = rig.call_by(admin, "DELETE", "/v1/auth/users?username=ann", "").await;
    assert_eq!(deleted.status, 200, "{}", deleted.body);
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    let read = read_until(&mut stream, "event: end").await;
    assert!(!read.contains("10.0.0.1:80"), "{read}");
}

#[tokio::test]
async fn a_stream_of_proposals_shows_those_that_its_client_may_read_without_their_contents() {
    let rig = Rig::enforced().await;
    let admin = rig.admin_token().await;
    let reader = rig.token_of("ann", &[("public:*:config/orders", "r")]).await;
    let mut stream = open(&rig, "kinds=proposal", &format!("Authorization: Bearer {reader}\r\n")).await;
    assert!(read_until(&mut stream, "\r\n\r\n").await.contains(" 200 "));
    for id in ["ledger", "orders"] {
        let propose = format!("/v3/admin/muster/proposed/config?dataId={id}");
        assert_eq!(
            rig.call_by(admin, "PUT", &propose, r#"{"content":"hush"}"#)
                .await
                .status,
            200
        );
    }
    let read = read_until(&mut stream, "}\n\n").await;
    assert!(
        read.contains("event: proposal_created") && read.contains("/orders"),
        "{read}"
    );
    assert!(!read.contains("ledger") && !read.contains("hush"), "{read}");
}
