//! What start scripts, tools and old clients expect of Nacos and Eureka.

use super::access::ask;
use super::eureka;
use super::rig::{OK, Rig};
use muster_model::Kind;
use serde_json::{Value, json};

#[tokio::test]
async fn every_route_of_nacos_is_served_or_answers_501_with_a_reason() {
    let rig = Rig::open().await;
    for line in include_str!("nacos_routes.txt").lines().skip(1) {
        let (path, methods) = line.split_once(' ').unwrap();
        let mut paths = vec![path.replace(['{', '}'], "")];
        if path.starts_with("/v1/") || path.starts_with("/v2/") {
            paths.push(format!("{}/", paths[0]));
        }
        for path in paths {
            for method in methods.split(' ') {
                let answer = rig.call(method, &path).await;
                let is_unknown = matches!(answer.status, 404 | 405) || answer.body.contains("no such api");
                assert!(!is_unknown, "{method} {path}: {answer:?}");
            }
        }
    }
    assert!(rig.call("GET", "/v1/ns/unknown").await.body.contains("no such api"));
}

#[tokio::test]
async fn a_spare_slash_changes_neither_the_route_nor_its_permission() {
    let rig = Rig::enforced().await;
    for (path, status) in [
        ("//nacos/v1/ns/operator/metrics", 200),
        ("/nacos/actuator/health/", 200),
        ("//nacos/v1/auth/users/", 403),
    ] {
        assert_eq!(rig.get_root(path).await.status, status, "{path}");
    }
}

#[tokio::test]
async fn the_status_needs_no_login_but_the_counters_do() {
    let rig = Rig::enforced().await;
    for (path, part) in [
        ("/v1/ns/operator/metrics", r#"{"status":"UP"}"#),
        ("/v1/ns/operator/metrics?accessToken=wrong", r#"{"status":"UP"}"#),
        ("/v2/ns/operator/metrics?onlyStatus=false", r#"{"status":"UP"}"#),
        ("/v1/console/server/state", r#""function_mode":null"#),
        ("/v3/admin/core/state", r#""function_mode":null"#),
        ("/v3/console/server/state", r#""auth_enabled":"true""#),
        ("/v1/console/server/guide", r#""data":"""#),
        ("/v1/cs/health", "UP"),
        ("/v1/ns/health/checkers", "TCP"),
        ("/v1/ns/service/selector/types", "none"),
    ] {
        let answer = rig.call("GET", path).await;
        assert!(answer.status == 200 && answer.body.contains(part), "{path}: {answer:?}");
    }
    let counters = rig
        .call_by(rig.admin_token().await, "GET", "/v1/ns/operator/metrics", "")
        .await;
    assert_eq!(counters.json()["serviceCount"], 0);
}

#[tokio::test]
async fn headers_have_the_spelling_that_old_java_clients_look_up() {
    let (rig, path) = (Rig::open().await, "/v1/cs/configs?dataId=a&group=G");
    rig.form("POST", path, "content=a&type=yaml&encryptedDataKey=k")
        .await
        .is(200, "true");
    let head = rig.call("GET", path).await.head;
    for header in ["Config-Type: yaml", "Encrypted-Data-Key: k", "Content-Type: "] {
        assert!(head.contains(header), "{head}");
    }
}

#[tokio::test]
async fn the_console_api_manages_namespaces() {
    let (rig, path) = (Rig::open().await, "/v3/console/core/namespace");
    let (one, exists) = (
        format!("{path}?namespaceId=t"),
        format!("{path}/exist?customNamespaceId=t"),
    );
    rig.form("POST", path, "customNamespaceId=t&namespaceName=Old").await;
    rig.form("PUT", &one, "namespaceName=New").await;
    assert_eq!(rig.data(&one).await["namespaceShowName"], "New");
    assert_eq!(rig.data(&format!("{path}/list")).await[1]["namespace"], "t");
    assert_eq!(rig.data(&exists).await, true);
    rig.call("DELETE", &one).await;
    assert_eq!(rig.data(&exists).await, false);
}

#[tokio::test]
async fn the_console_api_lists_and_deregisters_persistent_instances() {
    let rig = Rig::open().await;
    rig.register("s", "127.0.0.1:9", Kind::Persistent).await;
    assert_eq!(
        rig.data("/v3/console/ns/service/list").await["pageItems"][0]["name"],
        "s"
    );
    assert_eq!(
        rig.data("/v3/console/ns/instance/list?serviceName=s").await["pageItems"][0]["port"],
        9
    );
    let path = "/v3/console/ns/instance?serviceName=s&ip=127.0.0.1&port=9";
    assert_eq!(rig.call("DELETE", &format!("{path}&ephemeral=true")).await.status, 400);
    rig.call("DELETE", path).await.is(200, OK);
    assert!(rig.listed("s").await.is_empty());
}

#[tokio::test]
async fn the_console_api_answers_null_for_a_missing_configuration() {
    let rig = Rig::open().await;
    for path in ["config", "config/beta"] {
        assert!(
            rig.data(&format!("/v3/console/cs/{path}?dataId=a&groupName=G"))
                .await
                .is_null()
        );
    }
}

#[tokio::test]
async fn an_ephemeral_instance_has_a_responsible_member_and_its_health_cannot_be_set() {
    let rig = Rig::open().await;
    rig.register("s", "127.0.0.1:9", Kind::Ephemeral).await;
    assert!(rig.data("/v3/admin/ns/client/distro?ip=127.0.0.1&port=9").await["responsibleServer"].is_string());
    let form = "serviceName=s&ip=127.0.0.1&port=9&healthy=false";
    let refused = rig.form("PUT", "/v3/admin/ns/health/instance", form).await;
    assert_eq!((refused.status, &refused.json()["code"]), (400, &json!(30_000)));
}

#[tokio::test]
async fn the_admin_api_shows_a_long_use_and_the_version_of_a_tag() {
    let (rig, path) = (Rig::open().await, "/v3/admin/cs/config?dataId=a&groupName=G");
    let long = "u".repeat(100);
    rig.form("POST", path, &format!("content=main&use={long}&effect={long}"))
        .await;
    rig.form("POST", path, "content=tagged&tag=x").await;
    assert_eq!(rig.data(path).await["use"], long);
    assert_eq!(rig.data(&format!("{path}&tag=x")).await["content"], "tagged");
    assert_eq!(rig.call("GET", &format!("{path}&tag=y")).await.status, 404);
}

#[tokio::test]
async fn only_a_browser_gets_an_error_of_authorize_as_a_page() {
    let rig = Rig::open().await;
    for (accepted, answered) in [("application/json", "json"), ("*/*", "json"), ("text/html,*/*", "html")] {
        let target = "/oauth/authorize?client_id=unknown&response_type=code";
        let answer = ask(&rig, "GET", target, &format!("Accept: {accepted}\r\n")).await;
        assert_eq!(answer.status, 400);
        assert!(answer.header("content-type").unwrap().contains(answered), "{answer:?}");
    }
}

/// Registers the instance `a` of the application `A` as a Eureka client, and returns it as it is listed.
async fn registered(format: &str, body: &str) -> Value {
    let (rig, header) = (Rig::open().await, format!("Content-Type: application/{format}\r\n"));
    eureka::ask(&rig, "POST", "/apps/A", &header, body).await.is(204, "");
    eureka::ask(&rig, "GET", "/apps/A/a", "Accept: application/json\r\n", "")
        .await
        .json()["instance"]
        .take()
}

#[tokio::test]
async fn a_registration_in_json_is_read_as_leniently_as_by_eureka() {
    let port = |number: u16, enabled: &str| json!({ "$": number, "@enabled": enabled });
    for (name, sent, shown) in [
        ("securePort", json!({ "@enabled": "false" }), port(7002, "false")),
        ("securePort", json!({ "$": "" }), port(0, "false")),
        ("securePort", json!({ "$": null }), port(0, "false")),
        ("securePort", json!({ "$": 80.0, "@enabled": 1 }), port(80, "true")),
        ("countryId", json!(2.0), json!(2)),
        ("status", json!("up"), json!("UNKNOWN")),
    ] {
        let body = json!({ "instance": {
            "instanceId": "a", "app": "A", "hostName": "localhost", "ipAddr": "127.0.0.1",
            "dataCenterInfo": { "name": "MyOwn" }, name: sent,
        }});
        assert_eq!(registered("JSON", &format!("\u{feff}{body};")).await[name], shown);
    }
}

#[tokio::test]
async fn a_registration_in_xml_is_read_as_leniently_as_by_eureka() {
    let body = r#"<instance><instanceId>a</instanceId><app>A</app><hostName>localhost</hostName><ipAddr>127.0.0.1</ipAddr>
        <dataCenterInfo><name>MyOwn</name></dataCenterInfo><status>up</status><vipAddress><!-- name -->v</vipAddress>
        <metadata><zone type="string">z</zone></metadata></instance>"#;
    let shown = registered("xml", body).await;
    assert_eq!(
        [&shown["status"], &shown["vipAddress"], &shown["metadata"]["zone"]],
        ["UP", "v", "z"]
    );
}

#[tokio::test]
async fn a_publication_clears_empty_tags_and_application_and_keeps_those_that_are_left_out() {
    let rig = Rig::open().await;
    for route in [
        "/v1/cs/configs",
        "/v2/cs/config",
        "/v3/admin/cs/config",
        "/v3/console/cs/config",
    ] {
        for (sent, app, tags) in [
            ("appName=shop&config_tags=&configTags=a,b", "shop", "a,b"),
            ("", "shop", "a,b"),
            ("appName=", "", "a,b"),
            ("config_tags=&configTags=", "", ""),
        ] {
            let form = format!("dataId=a&group=G&groupName=G&content=same&{sent}");
            assert_eq!(rig.form("POST", route, &form).await.status, 200);
            let stored = rig.data("/v3/console/cs/config?dataId=a&groupName=G").await;
            assert_eq!(
                [&stored["appName"], &stored["configTags"]],
                [app, tags],
                "{route} {sent}"
            );
        }
    }
}

/// The console of Nacos 3 has a port of its own, without `/nacos`. Terraform's provider also manages accounts there.
#[tokio::test]
async fn accounts_are_managed_without_the_prefix_and_with_the_same_permission() {
    let rig = Rig::enforced().await;
    let token = rig.admin_token().await;
    for kind in ["user", "role", "permission"] {
        let list = format!("/v3/auth/{kind}/list?search=accurate&pageNo=1&pageSize=100");
        assert_eq!(rig.get_root(&list).await.status, 403);
        assert_eq!(rig.get_root(&format!("{list}&accessToken={token}")).await.status, 200);
    }
}
