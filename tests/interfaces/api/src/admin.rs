//! The admin API, as described in `docs/reference/admin-api.md`.

use super::rig::Rig;
use bytes::Bytes;
use muster_model::{Kind, MemberId};
use muster_operations::failed_checks::FailedCheck;
use muster_transport::memory::Network;
use muster_transport::{HandlerError, Route, Transport};
use prost::Message;
use serde_json::json;
use std::sync::Arc;

#[tokio::test]
async fn services_are_listed_with_their_real_health() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.bed.set_health(
        &muster_naming::testing::service("svc"),
        &muster_naming::testing::key("10.0.0.1:80"),
        false,
    );
    assert_eq!(
        rig.call("GET", "/v3/admin/muster/services").await.json(),
        json!({"namespace": "public", "total": 1, "page": 1, "page_size": 100, "services": [
            {"namespace": "public", "group": "DEFAULT_GROUP", "name": "svc", "instances": 1, "healthy": 0,
             "enabled": 1, "ephemeral": 1, "persistent": 0, "protected": true, "disabled_since_ms": null, "has_settings": false}]})
    );
}

#[tokio::test]
async fn a_list_of_services_says_since_when_operators_have_disabled_an_instance() {
    let rig = Rig::open().await;
    let since =
        async || rig.call("GET", "/v3/admin/muster/services").await.json()["services"][0]["disabled_since_ms"].take();
    let registered = "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80&enabled=false";
    rig.call("POST", registered).await.is(200, "ok");
    assert_eq!(since().await, json!(null), "its client has disabled it");
    rig.register("svc", "10.0.0.1:81", Kind::Ephemeral).await;
    let disable = "/v3/admin/muster/instances?serviceName=svc&addresses=10.0.0.1:81&enabled=false";
    assert_eq!(rig.call("PUT", disable).await.status, 200);
    assert!(since().await.is_u64());
}

#[tokio::test]
async fn a_service_is_shown_with_all_its_fields() {
    let rig = Rig::open().await;
    rig.call("POST", "/v1/ns/service?serviceName=svc&protectThreshold=0.3")
        .await
        .is(200, "ok");
    rig.call(
        "POST",
        "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80&enabled=false&ephemeral=false",
    )
    .await
    .is(200, "ok");
    let answer = rig
        .call("GET", "/v3/admin/muster/service?serviceName=svc&consistency=strong")
        .await;
    let shown = answer.json();
    assert_eq!(answer.status, 200);
    assert_eq!(shown["protect_threshold"], 0.3);
    assert_eq!(
        shown["protection"],
        json!({"http": false, "grpc": false, "reason": null})
    );
    assert_eq!(
        shown["clusters"],
        json!([{"name": "DEFAULT", "checker": {"type": "TCP"}, "check_port": 80, "use_instance_port": true,
            "metadata": {}}])
    );
    let instance = json!({"ip": "10.0.0.1", "port": 80, "cluster": "DEFAULT", "kind": "persistent", "weight": 1.0,
        "enabled": false, "healthy": true, "metadata": {}, "edited": null});
    assert_eq!(shown["instances"], json!([instance]));
    assert_eq!(shown["subscribers"], 0);
    let list = rig
        .call("GET", "/v3/admin/muster/instances?serviceName=svc")
        .await
        .json();
    assert_eq!(list, json!({"instances": [instance]}));
}

#[tokio::test]
async fn an_operator_can_preview_change_and_revert_instances() {
    let rig = Rig::open().await;
    for address in ["10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80"] {
        rig.register("svc", address, Kind::Ephemeral).await;
    }
    let edit = async |query: &str| {
        let path = format!("/v3/admin/muster/instances?serviceName=svc&{query}");
        rig.call("PUT", &path).await
    };
    let disable = "enabled=false&metadata=a=b&addresses=10.0.0.1:80,10.0.0.2:80";
    let preview = edit(&format!("{disable}&dryRun=true")).await.json();
    assert_eq!(preview["serving"], json!({"before": 3, "after": 1}));
    assert_eq!(rig.listed("svc").await.len(), 3, "a dry run changes nothing");
    let too_long = format!("metadata=a={}", "b".repeat(16_384));
    for query in [format!("{too_long}&dryRun=true"), too_long] {
        assert_eq!(edit(&query).await.status, 400, "16,385 characters");
    }

    let edited = edit(disable).await.json();
    assert_eq!(edited["serving"], preview["serving"]);
    let row = &edited["instances"][1];
    assert_eq!((&row["ip"], &row["enabled"]), (&json!("10.0.0.2"), &json!(false)));
    assert_eq!(row["metadata"], json!({"a": "b"}));
    assert_eq!(row["edited"]["by"], "127.0.0.1");
    assert_eq!(
        row["edited"]["registered"],
        json!({"weight": 1.0, "enabled": true, "metadata": {}})
    );
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    assert_eq!(
        rig.listed("svc").await,
        ["10.0.0.3:80"],
        "the client repeats its registration"
    );

    let reset = edit("reset=true").await.json();
    assert_eq!(reset["serving"], json!({"before": 1, "after": 3}));
    let rows = reset["instances"].as_array().unwrap();
    assert!(rows.len() == 3 && rows.iter().all(|row| row["edited"].is_null()));
}

#[tokio::test]
async fn services_after_a_deleted_one_are_listed_without_a_gap() {
    let rig = Rig::open().await;
    for service in ["a", "b", "d", "e"] {
        rig.register(service, "10.0.0.1:80", Kind::Ephemeral).await;
    }
    for (after, expected) in [
        ("DEFAULT_GROUP@@b", json!(["d", "e"])),
        ("DEFAULT_GROUP@@c", json!(["d", "e"])),
        ("A@@e", json!(["e"])),
        ("DEFAULT_GROUP@@e", json!([])),
    ] {
        let path = format!("/v3/admin/muster/services?pageSize=2&after={after}");
        let found = rig.call("GET", &path).await.json();
        let names = found["services"].as_array().unwrap().iter().map(|row| &row["name"]);
        assert_eq!(json!(names.collect::<Vec<_>>()), expected, "{after}");
    }
    assert_eq!(rig.call("GET", "/v3/admin/muster/services?after=b").await.status, 400);
}

#[tokio::test]
async fn a_change_that_names_a_missing_instance_or_nothing_to_change_changes_nothing() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.1:80", Kind::Persistent).await;
    for (query, status, error) in [
        (
            "serviceName=svc&enabled=false&addresses=10.0.0.1:80,10.0.0.9:80",
            404,
            "not_found",
        ),
        ("serviceName=none&enabled=false", 404, "not_found"),
        ("serviceName=svc&enabled=false&addresses=10.0.0.1", 400, "bad_request"),
        ("serviceName=svc&enabled=false&addresses=", 400, "bad_request"),
        ("serviceName=svc&enabled=perhaps", 400, "bad_request"),
        ("serviceName=svc&enabled=false&weight=-1", 400, "bad_request"),
        ("serviceName=svc", 400, "bad_request"),
    ] {
        let answer = rig.call("PUT", &format!("/v3/admin/muster/instances?{query}")).await;
        assert_eq!(
            (answer.status, &answer.json()["error"]),
            (status, &json!(error)),
            "{query}"
        );
    }
    let long = format!("serviceName=svc&enabled=false&metadata=a={}", "x".repeat(16_384));
    let answer = rig.call("PUT", &format!("/v3/admin/muster/instances?{long}")).await;
    assert_eq!(answer.status, 400, "{}", answer.body);
    assert_eq!(rig.listed("svc").await, ["10.0.0.1:80"]);
}

#[tokio::test]
async fn every_reason_why_clients_use_an_instance_or_not_is_a_sentence() {
    let rig = Rig::open().await;
    for port in 1..=5 {
        rig.register("svc", &format!("10.0.0.1:{port}"), Kind::Ephemeral).await;
    }
    rig.register("ledger", "10.0.0.1:1", Kind::Persistent).await;
    rig.register("only", "10.0.0.1:2", Kind::Ephemeral).await;
    for service in ["svc", "only"] {
        rig.bed.set_health(
            &muster_naming::testing::service(service),
            &muster_naming::testing::key("10.0.0.1:2"),
            false,
        );
    }
    for (port, change) in [(3, "enabled=false"), (4, "weight=0")] {
        let path = format!("/v3/admin/muster/instances?serviceName=svc&addresses=10.0.0.1:{port}&{change}");
        assert_eq!(rig.call("PUT", &path).await.status, 200);
    }
    for (service, port, used, reason, sentence) in [
        ("svc", 1, true, "healthy", "clients use it: its last beat was 0 s ago"),
        (
            "svc",
            2,
            false,
            "unhealthy",
            "clients do not use it: its client reports it as unhealthy",
        ),
        (
            "svc",
            3,
            false,
            "disabled",
            "clients do not see it: 127.0.0.1 has disabled it",
        ),
        (
            "svc",
            4,
            false,
            "weight",
            "clients send it no requests: 127.0.0.1 has set its weight to 0",
        ),
        (
            "only",
            2,
            true,
            "protected",
            "only HTTP clients use it, because too few instances are healthy, although its client reports it as unhealthy",
        ),
        (
            "ledger",
            1,
            true,
            "healthy",
            "clients use it: it counts as healthy until its TCP health check fails",
        ),
    ] {
        let path = format!("/v3/admin/muster/instance?serviceName={service}&address=10.0.0.1:{port}");
        let why = rig.call("GET", &path).await.json();
        assert_eq!(
            (&why["used"], &why["reason"], &why["explanation"]),
            (&json!(used), &json!(reason), &json!(sentence))
        );
    }
    let missing = rig
        .call("GET", "/v3/admin/muster/instance?serviceName=svc&address=10.0.0.1:9")
        .await;
    assert_eq!((missing.status, &missing.json()["error"]), (404, &json!("not_found")));
}

#[tokio::test]
async fn the_error_of_a_health_check_comes_from_the_member_that_has_run_it() {
    let network = Network::new();
    let rig = Rig::member_of_two(1, &network).await;
    let context = rig.bed.context();
    // Switches off health checks on this member.
    rig.bed.naming.set_switch(&context, "check", "false").await.unwrap();
    rig.register("ledger", "10.0.0.1:80", Kind::Persistent).await;
    let mut ill = muster_naming::testing::instance("10.0.0.2:80", Kind::Persistent);
    ill.healthy = false;
    let service = muster_naming::testing::service("ledger");
    rig.bed.naming.register(&context, &service, ill).await.unwrap();
    let path = "/v3/admin/muster/instance?serviceName=ledger&address=10.0.0.2:80";
    let why = rig.call("GET", path).await.json();
    assert_eq!(why["explanation"], "clients do not use it: its TCP health check fails");
    assert_eq!(why["failed_check"], json!(null));
    assert!(why["members"][1]["error"].is_string(), "{why}");
    let check = FailedCheck {
        error: "HTTP 500".to_owned(),
        ago_ms: 4_000,
    };
    let answer: Result<Bytes, HandlerError> = Ok(check.encode_to_vec().into());
    let two = network.join(MemberId(2));
    let answering = move |_, _| std::future::ready(answer.clone());
    two.serve(Route::FailedCheck, Arc::new(answering));
    let why = rig.call("GET", path).await.json();
    assert_eq!(
        why["explanation"],
        "clients do not use it: its TCP health check by member 2 failed 4 s ago: HTTP 500"
    );
    assert_eq!(
        why["failed_check"],
        json!({"error": "HTTP 500", "member": 2, "ago_ms": 4_000})
    );
    assert_eq!(
        why["members"],
        json!([{"id": 1, "error": null}, {"id": 2, "error": null}])
    );
}

#[tokio::test]
async fn instances_are_found_by_host_or_address_in_all_namespaces() {
    let rig = Rig::open().await;
    rig.register("a", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("b", "10.0.0.1:81", Kind::Persistent).await;
    rig.register("c", "10.0.0.11:80", Kind::Ephemeral).await;
    let dev = "/v1/ns/instance?serviceName=d&namespaceId=dev&ip=10.0.0.1&port=80";
    rig.call("POST", dev).await.is(200, "ok");
    let ipv6 = "/v1/ns/instance?serviceName=e&ip=2001:db8::10&port=80";
    rig.call("POST", ipv6).await.is(200, "ok");
    for (host, expected) in [
        ("10.0.0.1", "dev/d public/a public/b"),
        ("10.0.0.1:80", "dev/d public/a"),
        ("10.0.0.9", ""),
        ("2001:db8::10", "public/e"),
        ("2001:db8::10:80", "public/e"),
    ] {
        let found = rig
            .call("GET", &format!("/v3/admin/muster/address?host={host}"))
            .await
            .json();
        let rows = found["instances"].as_array().unwrap().iter();
        let names: Vec<_> = rows
            .map(|row| {
                format!(
                    "{}/{}",
                    row["namespace"].as_str().unwrap(),
                    row["name"].as_str().unwrap()
                )
            })
            .collect();
        assert_eq!(names.join(" "), expected, "{host}");
        let silent = json!([{"id": 2, "error": "it does not answer"}]);
        assert_eq!(found["members"], silent);
    }
}

#[tokio::test]
async fn a_snapshot_is_restored_into_an_empty_cluster_only() {
    let (before, after) = (Rig::open().await, Rig::open().await);
    before.register("svc", "10.0.0.1:80", Kind::Persistent).await;
    let saved = before.call("GET", "/v3/admin/muster/snapshot?consistency=strong").await;
    assert_eq!(saved.header("content-type"), Some("application/octet-stream"));
    let context = before.bed.context();
    let bytes = before
        .bed
        .naming
        .saved_state(&context, true)
        .await
        .unwrap()
        .write()
        .unwrap();
    let restore = async |query: &str, bytes: &[u8]| {
        let head = format!(
            "POST /nacos/v3/admin/muster/snapshot?{query} HTTP/1.1\r\nHost: h\r\nContent-Type: application/octet-stream\r\n\
             Content-Length: {}\r\n\r\n",
            bytes.len()
        );
        after.raw(&[head.as_bytes(), bytes].concat()).await
    };
    let damaged = restore("", &bytes[..bytes.len() / 2]).await;
    assert_eq!((damaged.status, &damaged.json()["error"]), (400, &json!("bad_request")));
    let restored = restore("", &bytes).await;
    assert_eq!(
        (restored.status, &restored.json()["instances"]),
        (200, &json!(1)),
        "{restored:?}"
    );
    assert_eq!(after.listed("svc").await, ["10.0.0.1:80"]);
    let again = restore("", &bytes).await;
    assert_eq!((again.status, &again.json()["error"]), (409, &json!("refused")));
    assert_eq!(restore("overwrite=true", &bytes).await.status, 200);
}

#[tokio::test]
async fn a_snapshot_with_accounts_is_for_administrators_in_every_mode() {
    let path = "/v3/admin/muster/snapshot";
    let (open, new) = (Rig::open().await, Rig::open().await);
    assert_eq!(open.call("GET", path).await.status, 200, "there are no accounts");
    let admin = open.admin_token().await;
    assert_eq!(open.call("GET", path).await.status, 403);
    assert_eq!(open.call_by(admin, "GET", path, "").await.status, 200);
    let saved = open.bed.naming.saved_state(&open.bed.context(), false).await.unwrap();
    let bytes = saved.write().unwrap();
    let length = bytes.len();
    let head = format!("POST /nacos{path} HTTP/1.1\r\nHost: h\r\nContent-Length: {length}\r\n\r\n");
    let restored = new.raw(&[head.as_bytes(), bytes.as_slice()].concat()).await;
    assert_eq!(restored.status, 403, "{restored:?}");

    let enforced = Rig::enforced().await;
    enforced.admin_token().await;
    let operator = enforced.token_of("ops", &[("cluster", "rw")]).await;
    let cluster = "/v3/admin/muster/cluster";
    assert_eq!(enforced.call_by(&operator, "GET", cluster, "").await.status, 200);
    assert_eq!(enforced.call_by(&operator, "GET", path, "").await.status, 403);
}

#[tokio::test]
async fn a_write_that_needs_an_upgrade_is_refused_with_the_old_member() {
    use muster_consensus::{Level, MemberLevel, ProposeError};
    let rig = Rig::open().await;
    let finish = "/v3/admin/muster/cluster/finish-upgrade";
    rig.call("POST", finish).await.is(200, r#"{"level":8}"#);
    rig.bed.refuse_writes(Some(ProposeError::UpgradeNeeded {
        needed: Level::PREVIOUS,
        members: vec![MemberLevel {
            id: muster_model::MemberId(2),
            is_voter: true,
            level: Some(Level::FIRST),
        }],
    }));
    for path in [
        "/v1/cs/configs?dataId=a&group=G&content=x",
        "/v2/cs/config?dataId=a&group=G&content=x",
        "/v1/console/namespaces?customNamespaceId=dev&namespaceName=dev",
    ] {
        let refused = rig.call("POST", path).await;
        assert_eq!(refused.status, 409, "{path}: {refused:?}");
        assert!(
            format!("{refused:?}").contains("upgrade member 2"),
            "{path}: {refused:?}"
        );
    }
}

#[tokio::test]
async fn strong_reads_need_a_leader_and_local_ones_do_not() {
    let rig = Rig::open().await;
    rig.bed.set_leader(false);
    let strong = rig
        .call("GET", "/v3/admin/muster/instances?serviceName=svc&consistency=strong")
        .await;
    assert_eq!((strong.status, &strong.json()["error"]), (503, &json!("no_leader")));
    let local = rig
        .call("GET", "/v3/admin/muster/instances?serviceName=svc&consistency=local")
        .await;
    local.is(200, r#"{"instances":[]}"#);
}

#[tokio::test]
async fn a_refused_name_is_answered_with_the_wrong_character_and_what_is_allowed() {
    let rig = Rig::open().await;
    let answer = rig
        .call("GET", "/v3/admin/muster/service?serviceName=s&groupName=a*b")
        .await;
    assert_eq!(
        (answer.status, answer.json()),
        (
            400,
            json!({"error": "bad_request", "error_code": "illegal_character", "message":
                "the name of a group must not contain '*': only letters, digits, - _ : and . are allowed"})
        )
    );
}

#[tokio::test]
async fn admin_calls_are_refused_as_documented() {
    let rig = Rig::open().await;
    for (method, path, status, error) in [
        ("GET", "service?serviceName=none", 404, "not_found"),
        ("GET", "service", 400, "bad_request"),
        ("GET", "service?serviceName=a@@b@@c", 400, "bad_request"),
        ("GET", "instances?serviceName=s&consistency=maybe", 400, "bad_request"),
        ("GET", "services?pageNo=x", 400, "bad_request"),
        ("POST", "services", 405, "method_not_allowed"),
        ("GET", "nonsense", 404, "not_found"),
        ("POST", "cluster/members", 400, "bad_request"),
        (
            "POST",
            "cluster/members?id=x&client_address=a:1&peer_address=a:2",
            400,
            "bad_request",
        ),
        (
            "POST",
            "cluster/members?id=4&client_address=a&peer_address=a:2",
            400,
            "bad_request",
        ),
        (
            "POST",
            "cluster/members?id=4&client_address=a:1&peer_address=a:0",
            400,
            "bad_request",
        ),
        ("DELETE", "cluster/members?id=-1", 400, "bad_request"),
        ("POST", "cluster/transfer-leader?to=x", 400, "bad_request"),
        // It does not mean any member.
        ("POST", "cluster/transfer-leader?to=0", 400, "bad_request"),
    ] {
        let answer = rig.call(method, &format!("/v3/admin/muster/{path}")).await;
        assert_eq!(
            (answer.status, &answer.json()["error"]),
            (status, &json!(error)),
            "{method} {path}"
        );
        assert!(answer.json()["message"].is_string());
    }
}

#[tokio::test]
async fn the_list_of_services_counts_no_copy_of_a_silent_site_as_healthy() {
    use muster_naming::testing::{instance, service};
    let rig = Rig::open().await;
    let mut site = muster_naming::SiteCopies::new("east");
    let copy = instance("h:1", Kind::Ephemeral).copied_from("east");
    rig.bed.naming.set_site_copies(&site, &service("s"), vec![copy.into()]);
    for (is_silent, healthy) in [(false, 1), (true, 0)] {
        site.is_silent = is_silent;
        rig.bed.naming.set_sites(vec![site.clone()]);
        rig.bed.snapshot(&service("s"));
        let listed = super::pages::get(&rig, "/nacos/v3/admin/muster/services", "")
            .await
            .body;
        assert!(
            listed.contains(&format!(r#""instances":1,"healthy":{healthy}"#)),
            "{listed}"
        );
    }
}

#[test]
fn an_error_rounds_the_time_that_it_has_waited() {
    use muster_consensus::ProposeError;
    let waited = std::time::Duration::from_nanos(5_001_184_508);
    for error in [
        ProposeError::NoLeader { waited },
        ProposeError::OutcomeUnknown { waited },
    ] {
        assert!(error.to_string().ends_with(" 5.0s"), "{error}");
    }
}

#[tokio::test]
async fn a_caller_sees_only_the_refused_registrations_of_services_that_it_may_read() {
    let rig = Rig::enforced().await;
    let ann = rig.token_of("ann", &[("public:*:naming/orders", "r")]).await;
    for name in ["orders", "secret", "a%09b"] {
        let form = format!("serviceName={name}&ip=127.0.0.1&port=1");
        assert_ne!(rig.call_by(&ann, "POST", "/v1/ns/instance", &form).await.status, 200);
    }
    for (token, count) in [(&*ann, 1), (rig.admin_token().await, 3)] {
        let answer = rig.call_by(token, "GET", "/v3/admin/muster/refusals", "").await.json();
        assert_eq!(answer["registrations"].as_array().unwrap().len(), count, "{answer}");
    }
}
