//! Namespaces with names and descriptions, in every version of the API.

use super::rig::Rig;
use serde_json::{Value, json};

/// The rows of a list: id, name and description.
async fn listed(rig: &Rig, path: &str) -> Vec<(String, String, Value)> {
    let list = rig.call("GET", path).await.json();
    let text = |row: &Value, member: &str| row[member].as_str().unwrap().to_owned();
    let rows = list["data"].as_array().unwrap().iter();
    rows.map(|row| {
        (
            text(row, "namespace"),
            text(row, "namespaceShowName"),
            row["namespaceDesc"].clone(),
        )
    })
    .collect()
}

#[tokio::test]
async fn v1_answers_true_or_false() {
    let rig = Rig::open().await;
    let path = "/v1/console/namespaces";
    let create = "customNamespaceId=dev&namespaceName=Development&namespaceDesc=for%20all";
    for (method, form, done) in [
        ("POST", create, "true"),
        ("POST", create, "false"),
        ("POST", "customNamespaceId=a.b&namespaceName=x", "false"),
        ("POST", "customNamespaceId=b&namespaceName=a@b", "false"),
        ("PUT", "namespace=none&namespaceShowName=x", "false"),
        ("PUT", "namespace=dev&namespaceShowName=Dev&namespaceDesc=", "true"),
    ] {
        rig.form(method, path, form).await.is(200, done);
    }
    let public = (String::new(), "public".to_owned(), Value::Null);
    let dev = ("dev".to_owned(), "Dev".to_owned(), json!(""));
    assert_eq!(listed(&rig, path).await, [public.clone(), dev]);
    rig.call("DELETE", &format!("{path}?namespaceId=dev"))
        .await
        .is(200, "true");
    assert_eq!(listed(&rig, path).await, [public]);
    let missing = rig.form("POST", path, "customNamespaceId=dev").await;
    missing.is(400, "Param 'namespaceName' is required.");
}

#[tokio::test]
async fn later_versions_answer_true_or_a_code() {
    for (path, public) in [("/v2/console/namespace", ""), ("/v3/admin/core/namespace", "public")] {
        let rig = Rig::open().await;
        let create = "namespaceId=dev&namespaceName=Development";
        for (method, form, status, code) in [
            ("POST", create, 200, 0),
            ("POST", create, 400, 22_002),
            ("POST", "namespaceId=b&namespaceName=a@b", 400, 22_000),
            ("POST", "namespaceId=a.b&namespaceName=x", 400, 20_002),
            ("POST", "namespaceId=b", 400, 10_000),
            ("PUT", "namespaceId=none&namespaceName=x", 404, 22_001),
            ("PUT", "namespaceId=dev&namespaceName=Dev&namespaceDesc=new", 200, 0),
        ] {
            let answer = rig.form(method, path, form).await;
            let body = answer.json();
            assert_eq!(
                (answer.status, &body["code"]),
                (status, &json!(code)),
                "{method} {path} {form}"
            );
            assert!(status != 200 || body["data"] == true);
        }
        let dev = ("dev".to_owned(), "Dev".to_owned(), json!("new"));
        let public = (public.to_owned(), "public".to_owned(), Value::Null);
        assert_eq!(listed(&rig, &format!("{path}/list")).await, [public, dev]);
        let delete = format!("{path}?namespaceId=dev");
        assert_eq!(rig.call("DELETE", &delete).await.json()["data"], true);
        assert_eq!(rig.call("DELETE", &delete).await.status, 404);
    }
}

#[tokio::test]
async fn a_namespace_without_an_id_gets_one_and_one_without_a_name_can_be_used() {
    let rig = Rig::open().await;
    rig.form("POST", "/v2/console/namespace", "namespaceName=Mine").await;
    let used = "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80&namespaceId=used";
    rig.call("POST", used).await.is(200, "ok");
    let all = listed(&rig, "/v2/console/namespace/list").await;
    let mine = all.iter().find(|(_, name, _)| name == "Mine").unwrap();
    assert_eq!(mine.0.len(), 36, "a UUID: {}", mine.0);
    assert!(all.iter().any(|(id, name, _)| id == "used" && name == "used"));
}

#[tokio::test]
async fn the_console_api_needs_no_prefix_and_counts_the_configurations_of_a_namespace() {
    let rig = Rig::open().await;
    rig.call("POST", "/v1/cs/configs?dataId=a&group=g&content=1")
        .await
        .is(200, "true");
    let path = "/v3/console/core/namespace?namespaceId=public";
    assert_eq!(rig.get_root(path).await.json()["data"]["configCount"], 1);
    assert_eq!(Rig::enforced().await.get_root(path).await.status, 403);
}
