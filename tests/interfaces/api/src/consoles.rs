//! Endpoints of Nacos that consoles use: `core` and `console`.

use super::rig::Rig;
use muster_model::Kind;
use serde_json::json;

#[tokio::test]
async fn members_are_listed_in_the_format_of_nacos() {
    let rig = Rig::open().await;
    let local = rig.call("GET", "/v1/core/cluster/self").await.json();
    assert_eq!((&local["code"], &local["message"]), (&json!(200), &json!(null)));
    assert_eq!(local["data"]["address"], "127.0.0.1:8848");
    assert_eq!(
        (&local["data"]["port"], &local["data"]["state"]),
        (&json!(8848), &json!("UP"))
    );
    let nodes = rig
        .call("GET", "/v1/core/cluster/nodes?keyword=127.0.0.1:88")
        .await
        .json();
    assert_eq!(nodes["data"].as_array().unwrap().len(), 2);
    assert_eq!(nodes["data"][1]["state"], "DOWN");
    rig.call("GET", "/v1/core/cluster/simple/nodes").await.is(
        200,
        r#"{"code":200,"data":["127.0.0.1:8848","127.0.0.1:8858"],"message":null}"#,
    );
    assert_eq!(rig.call("GET", "/v1/core/cluster/health").await.json()["data"], "UP");
    let servers = rig.call("GET", "/v1/ns/operator/servers?healthy=true").await.json();
    assert_eq!(servers["servers"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn the_state_contains_mode_and_version_under_both_keys() {
    let rig = Rig::open().await;
    let state = rig.call("GET", "/v1/console/server/state").await.json();
    assert_eq!(
        (&state["standalone_mode"], &state["startup_mode"]),
        (&json!("cluster"), &json!("cluster"))
    );
    assert_eq!(state["version"], "0.1.0");
}

#[tokio::test]
async fn namespaces_are_public_and_those_in_use() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.call(
        "POST",
        "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80&namespaceId=dev-id",
    )
    .await
    .is(200, "ok");
    let list = rig.call("GET", "/v1/console/namespaces").await.json();
    assert_eq!(list["data"][0]["namespace"], "");
    assert_eq!(list["data"][0]["namespaceShowName"], "public");
    assert_eq!(
        (&list["data"][1]["namespace"], &list["data"][1]["type"]),
        (&json!("dev-id"), &json!(2))
    );
    let exists = "/v1/console/namespaces?checkNamespaceIdExist=true&customNamespaceId=";
    rig.call("GET", &format!("{exists}dev-id")).await.is(200, "true");
    rig.call("GET", &format!("{exists}nope")).await.is(200, "false");
}

#[tokio::test]
async fn only_web_pages_that_the_settings_name_can_use_the_api_of_another_server() {
    const LIST: &str = "GET /nacos/v1/ns/instance/list?serviceName=s";
    const REGISTER: &str = "POST /nacos/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80";
    const SWITCHES: &str = "GET /nacos/v1/ns/operator/switches";
    const MEMBERS: &str = "GET /nacos/v3/admin/muster/cluster";
    let rig = Rig::open().await;
    let ask = async |line: &str, origin: &str, more: &str| {
        let request = format!("{line} HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\nOrigin: {origin}\r\n{more}\r\n");
        let answer = rig.raw(request.as_bytes()).await;
        (
            answer.status,
            answer.header("access-control-allow-origin").map(str::to_owned),
        )
    };
    let portal = "https://portal.example";
    for line in [LIST, REGISTER, SWITCHES, MEMBERS] {
        assert_eq!(ask(line, portal, "").await, (200, Some(portal.to_owned())), "{line}");
        assert_eq!(
            ask(line, "http://h", "").await,
            (200, None),
            "a page of this node: {line}"
        );
    }
    for origin in ["http://evil", "null"] {
        assert_eq!(
            ask(LIST, origin, "").await,
            (200, None),
            "the browser hides the answer from the page"
        );
        for line in [REGISTER, SWITCHES, MEMBERS] {
            assert_eq!(ask(line, origin, "").await, (403, None), "{line}");
        }
    }
    let (preflight, wants) = (
        "OPTIONS /nacos/v1/ns/instance",
        "Access-Control-Request-Method: PUT\r\n",
    );
    assert_eq!(ask(preflight, portal, wants).await, (200, Some(portal.to_owned())));
    assert_eq!(ask(preflight, "http://evil", wants).await, (403, None));
}
