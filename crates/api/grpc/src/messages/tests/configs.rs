use super::*;
use muster_wire::grpc::ConfigListenRequest;
use serde_json::json;

const PUBLISH: &str = r#"{"dataId":"a","group":"G","tenant":"","content":"one"}"#;
const NAMED: &str = r#"{"dataId":"a","group":"G","tenant":""}"#;

fn listen(listen: bool, md5: &str) -> String {
    let contexts = json!([{ "dataId": "a", "group": "G", "tenant": "", "md5": md5 }]);
    json!({ "listen": listen, "configListenContexts": contexts }).to_string()
}

async fn answer(rig: &Rig, connection: &Arc<Connection>, name: &str, json: &str) -> serde_json::Value {
    serde_json::from_str(&rig.ask(connection, name, json).await.1).unwrap()
}

#[tokio::test]
async fn a_configuration_is_published_queried_and_removed() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let query = async || rig.json(&one, "ConfigQueryRequest", "ConfigQueryResponse", NAMED).await;
    let none = query().await;
    assert_eq!(
        (&none["errorCode"], &none["message"]),
        (&json!(300), &json!("config data not exist"))
    );
    let published = rig
        .json(&one, "ConfigPublishRequest", "ConfigPublishResponse", PUBLISH)
        .await;
    assert_eq!(published["success"], true);
    let found = query().await;
    assert_eq!(
        (&found["content"], &found["contentType"]),
        (&json!("one"), &json!("text"))
    );
    let md5 = found["md5"].as_str().unwrap();
    let late = PUBLISH.replace("\"content\"", r#""casMd5":"0","content""#);
    let late = rig
        .json(&one, "ConfigPublishRequest", "ConfigPublishResponse", &late)
        .await;
    assert_eq!(late["errorCode"], 409, "{late}");
    let next = PUBLISH.replace("\"one\"", &format!(r#""two","casMd5":"{md5}""#));
    let next = rig
        .json(&one, "ConfigPublishRequest", "ConfigPublishResponse", &next)
        .await;
    assert_eq!(next["success"], true, "{next}");
    assert_eq!(query().await["content"], "two");
    rig.json(&one, "ConfigRemoveRequest", "ConfigRemoveResponse", NAMED)
        .await;
    assert_eq!(query().await["errorCode"], 300);
}

#[tokio::test]
async fn a_listener_gets_the_differences_and_then_the_changes() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    let answer = "ConfigChangeBatchListenResponse";
    rig.ask(&one, "ConfigPublishRequest", PUBLISH).await;
    rig.ask(&one, "ConfigRemoveRequest", r#"{"dataId":"a","group":"G"}"#)
        .await;
    // Lets the store tell of these writes before anybody listens.
    tokio::task::yield_now().await;
    let differs = rig
        .json(&one, "ConfigBatchListenRequest", answer, &listen(true, "old"))
        .await;
    assert_eq!(
        differs["changedConfigs"],
        json!([{ "dataId": "a", "group": "G", "tenant": "" }])
    );
    let same = rig
        .json(&one, "ConfigBatchListenRequest", answer, &listen(true, ""))
        .await;
    assert_eq!(same["changedConfigs"], json!([]));
    rig.ask(&one, "ConfigPublishRequest", PUBLISH).await;
    let (name, members) = asked.recv().await.unwrap();
    assert_eq!(name, "ConfigChangeNotifyRequest");
    let told = json!({ "dataId": "a", "group": "G", "tenant": "", "module": "config" });
    assert_eq!(object(&members), told);
    rig.json(&one, "ConfigBatchListenRequest", answer, &listen(false, ""))
        .await;
    assert_eq!(rig.config_listeners.len(), 0);
}

#[tokio::test]
async fn after_a_new_login_a_listener_is_told_what_changes() {
    let (logins, rig, context) = Logins::rig();
    let (one, mut asked) = rig.connect(1);
    let request = ConfigListenRequest::decode(listen(true, "").as_bytes()).unwrap();
    let differing = rig.config_listeners.listen(
        &rig.configs,
        &rig.bed.naming,
        &one,
        &context,
        one.config_client(),
        &request.configs,
    );
    assert_eq!(differing.await.unwrap().len(), 0);
    logins.0.send_replace(2);
    rig.config_listeners.renew_login(one.id, &Logins::at(2));
    rig.ask(&one, "ConfigPublishRequest", PUBLISH).await;
    assert_eq!(asked.recv().await.unwrap().0, "ConfigChangeNotifyRequest");
}

#[tokio::test]
async fn a_client_gets_and_listens_to_the_gray_version_that_it_matches() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    let publish = async |content: &str, more: serde_json::Value| {
        let body = json!({ "dataId": "a", "group": "G", "content": content, "additionMap": more });
        let answer = answer(&rig, &one, "ConfigPublishRequest", &body.to_string()).await;
        assert_eq!(answer["success"], true, "{answer}");
    };
    let with_tag = |tag: &str| json!({ "dataId": "a", "group": "G", "tag": tag }).to_string();
    let query = async |tag: &str| answer(&rig, &one, "ConfigQueryRequest", &with_tag(tag)).await;
    publish("main", json!({ "encryptedDataKey": "key" })).await;
    publish("blue", json!({ "tag": "blue" })).await;
    publish("other", json!({ "betaIps": "192.0.2.1" })).await;
    let main = query("").await;
    assert_eq!(
        (&main["content"], &main["encryptedDataKey"]),
        (&json!("main"), &json!("key"))
    );
    assert_eq!(query("blue").await["content"], "blue");
    assert_eq!(query("red").await["errorCode"], 300);
    rig.ask(&one, "ConfigRemoveRequest", &with_tag("blue")).await;
    assert_eq!(query("blue").await["errorCode"], 300);

    let differs = async |found: &serde_json::Value| {
        let request = listen(true, found["md5"].as_str().unwrap());
        answer(&rig, &one, "ConfigBatchListenRequest", &request).await["changedConfigs"] != json!([])
    };
    assert!(!differs(&main).await);
    publish("beta", json!({ "betaIps": one.peer.ip().to_string() })).await;
    assert_eq!(asked.recv().await.unwrap().0, "ConfigChangeNotifyRequest");
    let beta = query("").await;
    assert_eq!((&beta["content"], &beta["beta"]), (&json!("beta"), &json!(true)));
    assert!(differs(&main).await && !differs(&beta).await);
}

#[tokio::test]
async fn a_fuzzy_watch_reports_which_configurations_exist() {
    let rig = Rig::start();
    let (one, mut asked) = rig.connect(1);
    rig.ask(&one, "ConfigPublishRequest", PUBLISH).await;
    let watch = json!({ "groupKeyPattern": "public>>G>>a*", "watchType": "WATCH", "initializing": true });
    let answer = rig
        .json(
            &one,
            "ConfigFuzzyWatchRequest",
            "ConfigFuzzyWatchResponse",
            &watch.to_string(),
        )
        .await;
    assert_eq!(answer["success"], true);
    let mut next = async |expected: &str| {
        let (name, members) = asked.recv().await.unwrap();
        assert_eq!(name, expected);
        object(&members)
    };
    let contexts = json!([{ "groupKey": "a+G+public", "changedType": "ADD_CONFIG" }]);
    assert_eq!(next("ConfigFuzzyWatchSyncRequest").await["contexts"], contexts);
    let finish = next("ConfigFuzzyWatchSyncRequest").await;
    assert_eq!(finish["syncType"], "FINISH_FUZZY_WATCH_INIT_NOTIFY");
    // Another content and a name that does not match are no news.
    for (old, new) in [("one", "two"), (r#""a""#, r#""b""#), (r#""a""#, r#""ab""#)] {
        rig.ask(&one, "ConfigPublishRequest", &PUBLISH.replace(old, new)).await;
    }
    let added = next("ConfigFuzzyWatchChangeNotifyRequest").await;
    assert_eq!(
        [&added["groupKey"], &added["changeType"]],
        ["ab+G+public", "CONFIG_CHANGED"]
    );
    rig.ask(&one, "ConfigRemoveRequest", NAMED).await;
    let removed = next("ConfigFuzzyWatchChangeNotifyRequest").await;
    assert_eq!(
        [&removed["groupKey"], &removed["changeType"]],
        ["a+G+public", "DELETE_CONFIG"]
    );
}

/// Before you extend the list, give the new request a case in `crates/server/tests/node/approval.rs`.
#[test]
fn each_request_that_writes_is_about_instances_or_is_tried_on_a_protected_configuration() {
    use muster_model::{Access, Action};
    let names: Vec<_> = crate::messages::REQUEST_TYPES
        .iter()
        .filter(|it| matches!(it.access, Access::Naming(Action::Write) | Access::Admin(Action::Write)))
        .map(|it| it.name)
        .filter(|name| !name.ends_with("InstanceRequest"))
        .collect();
    assert_eq!(names, ["ConfigPublishRequest", "ConfigRemoveRequest"]);
}
