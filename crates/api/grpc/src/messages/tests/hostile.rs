use super::*;
use serde_json::json;

const WITH_STORES: [&str; 11] = [
    "InstanceRequest",
    "BatchInstanceRequest",
    "PersistentInstanceRequest",
    "ServiceQueryRequest",
    "ServiceListRequest",
    "SubscribeServiceRequest",
    "NamingFuzzyWatchRequest",
    "ConfigQueryRequest",
    "ConfigPublishRequest",
    "ConfigRemoveRequest",
    "ConfigBatchListenRequest",
];

#[tokio::test]
async fn an_unreadable_request_is_refused_and_changes_nothing() {
    let rig = Rig::start();
    let ((one, _asked), (java, _also_asked)) = (rig.connect_as(RUST, 1), rig.connect(2));
    let good = r#"{"namespace":"public","serviceName":"s","groupName":"g","type":"registerInstance","instance":{"ip":"1.1.1.1","port":80},"instances":[{"ip":"1.1.1.1"}],"subscribe":true,"groupKeyPattern":"public>>g>>*","watchType":"WATCH""#;
    let deep = format!(r#"{{"x":{}"#, "[".repeat(1_000_000));
    let long = format!(
        r#"{{"groupKeyPattern":{{}},"dataId":{{}},"configListenContexts":7,"namespace":["{}"]}}"#,
        "x".repeat(9 << 20)
    );
    let bodies = ["", "null", "[]", "7", "{", good, &deep, &long];
    for name in WITH_STORES {
        for body in bodies {
            let answer = rig.json(&one, name, "ErrorResponse", body).await;
            let shown = &body[..body.len().min(40)];
            assert_eq!(answer["errorCode"], 502, "{name} {shown} {answer}");
            assert_eq!(
                (&answer["resultCode"], &answer["success"]),
                (&json!(500), &json!(false))
            );
            let (found, text) = rig.ask(&java, name, body).await;
            assert!(
                found != "ErrorResponse" && text.contains(r#""errorCode":400"#),
                "{name} {shown}"
            );
        }
    }
    assert_eq!(rig.bed.naming.counts().instances, 0);
    assert!(rig.bed.subscriptions().is_empty());
    assert_eq!(rig.fuzzy_watches.len(), 0);
}

#[tokio::test]
async fn every_error_is_recognized_by_every_client() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let bodies = [
        json!({}),
        json!({"serviceName":"a@@b","groupKeyPattern":"x"}),
        json!({"serviceName":"s","namespace":"a/b","groupKeyPattern":"a/b>>g>>*","watchType":"WATCH"}),
        json!({"serviceName":7,"groupName":"a*b","type":[]}),
    ];
    for name in WITH_STORES {
        for body in &bodies {
            let (found, text) = rig.ask(&one, name, &body.to_string()).await;
            let answer: Value = serde_json::from_str(&text).unwrap();
            assert!(!text.contains(":null"), "{text}");
            if answer["success"] == true {
                let lists = ["ServiceListResponse", "ConfigChangeBatchListenResponse"];
                assert!(
                    lists.contains(&found),
                    "{found}: only a request without a required name may succeed"
                );
                continue;
            }
            assert_ne!(answer["resultCode"], 200, "{name} {text}");
            assert_ne!(answer["errorCode"], 0, "{name} {text}");
            assert!(answer["message"].is_string(), "{name} {text}");
            if found == "ServiceListResponse" {
                assert!(answer["count"] == 0 && answer["serviceNames"] == json!([]), "{text}");
            }
        }
    }
}

#[tokio::test]
async fn requests_of_unsupported_functions_have_fixed_responses_and_unknown_requests_have_none() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    // The content does not matter: none of it is read.
    assert_eq!(
        rig.ask(&one, "LockOperationRequest", "not json").await.0,
        "LockOperationResponse"
    );
    for name in ["QueryMcpServerRequest", "DistroDataRequest", "instancerequest", ""] {
        assert!(rig.handle(&one, name, "").await.is_none(), "{name}");
    }
}
