use super::*;
use crate::connection::Limits;
use muster_model::Kind;
use muster_naming::Ending;
use muster_naming::testing::{instance, key, service};
use serde_json::json;

const REGISTERED: &str = r#"{"resultCode":200,"errorCode":0,"type":"registerInstance","success":true}"#;
const DEREGISTERED: &str = r#"{"resultCode":200,"errorCode":0,"type":"deregisterInstance","success":true}"#;

fn request(act: &str, service: &str, ip: &str) -> String {
    json!({"headers":{},"namespace":"public","serviceName":service,"groupName":"DEFAULT_GROUP","type":act,
        "instance":{"ip":ip,"port":80,"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT",
        "metadata":{}},"module":"naming"})
    .to_string()
}

fn register(ip: &str) -> String {
    request("registerInstance", "s", ip)
}

#[tokio::test]
async fn a_second_registration_replaces_the_first_but_not_that_of_another_connection() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let (other, _asked) = rig.connect(2);
    for (connection, ip) in [(&one, "1.1.1.1"), (&other, "1.1.1.9"), (&one, "1.1.1.2")] {
        let answer = rig.ask(connection, "InstanceRequest", &register(ip)).await;
        assert_eq!(answer, ("InstanceResponse", REGISTERED.to_owned()));
    }
    assert_eq!(rig.listed("s"), ["1.1.1.2:80 ephemeral", "1.1.1.9:80 ephemeral"]);
}

#[tokio::test]
async fn deregistering_removes_the_registration_whatever_address_it_names() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let (other, _asked) = rig.connect(2);
    rig.ask(&one, "InstanceRequest", &register("1.1.1.1")).await;
    rig.ask(&other, "InstanceRequest", &register("1.1.1.9")).await;
    for body in [
        request("deregisterInstance", "s", "9.9.9.9"),
        request("deregisterInstance", "s", "1.1.1.1"),
        request("deregisterInstance", "unknown", "1.1.1.1"),
        json!({"serviceName":"s","type":"deregisterInstance","instance":null}).to_string(),
        json!({"serviceName":"s","type":"deregisterInstance","instance":{"ip":"1.1.1.1","port":80,"weight":0,"healthy":false,"enabled":false}}).to_string(),
    ] {
        let answer = rig.ask(&one, "InstanceRequest", &body).await;
        assert_eq!(answer, ("InstanceResponse", DEREGISTERED.to_owned()), "{body}");
        assert_eq!(rig.listed("s"), ["1.1.1.9:80 ephemeral"], "{body}");
    }
}

#[tokio::test]
async fn a_batch_replaces_the_registration_and_an_empty_batch_removes_it() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    rig.ask(&one, "InstanceRequest", &register("1.1.1.1")).await;
    let batch = |ips: &[&str]| {
        let instances: Vec<Value> = ips.iter().map(|ip| json!({"ip":ip,"port":80})).collect();
        json!({"serviceName":"s","type":"batchRegisterInstance","instances":instances}).to_string()
    };
    let done = r#"{"resultCode":200,"errorCode":0,"type":"batchRegisterInstance","success":true}"#;
    for (ips, listed) in [
        (
            &["1.1.1.2", "1.1.1.3"][..],
            &["1.1.1.2:80 ephemeral", "1.1.1.3:80 ephemeral"][..],
        ),
        (&["1.1.1.3"], &["1.1.1.3:80 ephemeral"]),
        (&[], &[]),
    ] {
        let answer = rig.ask(&one, "BatchInstanceRequest", &batch(ips)).await;
        assert_eq!(answer, ("BatchInstanceResponse", done.to_owned()));
        assert_eq!(rig.listed("s"), listed);
    }
}

#[tokio::test]
async fn a_batch_with_one_address_in_two_clusters_is_refused_and_changes_nothing() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    for (ip, clusters, is_refused) in [("1.1.1.1", ["a", "a"], false), ("1.1.1.2", ["a", "b"], true)] {
        let instances = clusters.map(|cluster| json!({"ip":ip,"port":80,"clusterName":cluster}));
        let batch = json!({"serviceName":"s","type":"batchRegisterInstance","instances":instances});
        let (_, answer) = rig.ask(&one, "BatchInstanceRequest", &batch.to_string()).await;
        assert_eq!(
            answer.contains("two different instances at 1.1.1.2:80"),
            is_refused,
            "{answer}"
        );
        assert_eq!(rig.listed("s"), ["1.1.1.1:80 ephemeral"]);
    }
}

#[tokio::test]
async fn only_dubbo_may_send_one_address_with_two_sets_of_metadata() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    for (label, listed) in [("other", 0), ("dubbo", 1)] {
        let instance = |protocol| json!({"ip":"1.1.1.1","port":80,"metadata":{label:"2.0.2","protocol":protocol}});
        let batch =
            json!({"serviceName":"s","type":"batchRegisterInstance","instances":[instance("tri"), instance("dubbo")]});
        rig.ask(&one, "BatchInstanceRequest", &batch.to_string()).await;
        assert_eq!(rig.listed("s").len(), listed, "{label}");
    }
}

#[tokio::test]
async fn of_the_protocols_at_one_port_dubbo_or_else_the_first_is_listed() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    for (protocols, listed) in [
        (["dubbo", "tri"], "dubbo"),
        (["tri", "rest"], "tri"),
        (["tri", "dubbo"], "dubbo"),
    ] {
        let instances =
            protocols.map(|it| json!({"ip":"1.1.1.1","port":80,"metadata":{"dubbo":"2.0.2","protocol":it}}));
        let batch = json!({"serviceName":"s","type":"batchRegisterInstance","instances":instances});
        rig.ask(&one, "BatchInstanceRequest", &batch.to_string()).await;
        let (_, answer) = rig.ask(&one, "ServiceQueryRequest", r#"{"serviceName":"s"}"#).await;
        assert!(answer.contains(&format!(r#""protocol":"{listed}""#)), "{answer}");
    }
}

#[tokio::test]
async fn persistent_instances_belong_to_no_connection() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let (other, _asked) = rig.connect(2);
    for ip in ["1.1.1.1", "1.1.1.2"] {
        let answer = rig.ask(&one, "PersistentInstanceRequest", &register(ip)).await;
        assert_eq!(answer, ("InstanceResponse", REGISTERED.to_owned()));
    }
    rig.bed.naming.connection_ended(one.id, Ending::Closed);
    assert_eq!(rig.listed("s"), ["1.1.1.1:80 persistent", "1.1.1.2:80 persistent"]);
    let body = request("deregisterInstance", "s", "1.1.1.1");
    for _ in 0..2 {
        let answer = rig.ask(&other, "PersistentInstanceRequest", &body).await;
        assert_eq!(
            answer,
            ("InstanceResponse", DEREGISTERED.to_owned()),
            "also if it was removed before"
        );
    }
    assert_eq!(rig.listed("s"), ["1.1.1.2:80 persistent"]);
}

#[tokio::test]
async fn the_error_for_a_service_of_the_other_kind_has_the_text_of_nacos() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect_as(GO, 1);
    let (java, _asked) = rig.connect(2);
    let context = rig.bed.context();
    for (name, kind) in [("e", Kind::Ephemeral), ("p", Kind::Persistent)] {
        let registered = instance("2.2.2.2:80", kind);
        rig.bed
            .naming
            .register(&context, &service(name), registered)
            .await
            .unwrap();
    }
    for (message, name, text) in [
        (
            "InstanceRequest",
            "p",
            "Current service DEFAULT_GROUP@@p is persistent service, can't register ephemeral instance.",
        ),
        (
            "PersistentInstanceRequest",
            "e",
            "Current service DEFAULT_GROUP@@e is ephemeral service, can't register persistent instance.",
        ),
    ] {
        let (response, body) = rig
            .ask(&one, message, &request("registerInstance", name, "1.1.1.1"))
            .await;
        assert_eq!(response, "ErrorResponse");
        assert_eq!(
            body,
            format!(r#"{{"resultCode":400,"errorCode":400,"message":"{text}","success":false}}"#)
        );
        let body = request("registerInstance", name, "1.1.1.1");
        assert_eq!(
            rig.json(&java, message, "InstanceResponse", &body).await["message"],
            text
        );
    }
}

#[tokio::test]
async fn invalid_registrations_change_nothing_and_only_go_and_rust_get_an_error_response() {
    let rig = Rig::start();
    let ((one, _asked), (rust, _also_asked)) = (rig.connect_as(GO, 1), rig.connect_as(RUST, 2));
    let others = [
        (3, "Nacos-Java-Client:v2.4.3"),
        (4, "Nacos-Python-Client:v3.2.0"),
        (5, ""),
    ];
    let others = others.map(|(id, agent)| rig.connect_as(agent, id));
    let with = |pairs: Value| {
        json!({"serviceName":"s","type":"registerInstance","instance":{"ip":"1.1.1.1","port":80,"metadata":pairs}})
            .to_string()
    };
    let in_cluster =
        json!({"serviceName":"s","type":"registerInstance","instance":{"ip":"1.1.1.1","port":80,"clusterName":"bj_1"}});
    for (body, message) in [
        (
            in_cluster.to_string(),
            "Instance 'clusterName' should be characters with only 0-9a-zA-Z-. (current: bj_1)",
        ),
        (
            request("registerInstance", "a b", "1.1.1.1"),
            "Param 'serviceName' is illegal, illegal characters should not appear in the param. (the setting \
             naming.relaxed_names = true allows this name)",
        ),
        (
            with(json!({"preserved.heart.beat.interval":"20000"})),
            "Instance 'heart beat interval' must less than 'heart beat timeout' and 'ip delete timeout'.",
        ),
        (
            with(json!({"k":"x".repeat(16_384)})),
            "Param check invalid:Param 'Metadata' is illegal, the param length should not exceed LIMIT.",
        ),
        (
            request("registerInstance", "a\tb", "1.1.1.1"),
            "Param 'serviceName' is illegal, illegal characters should not appear in the param.",
        ),
        (register(""), "Param 'ip' is required."),
    ] {
        for (kind, limit) in [("InstanceRequest", "16384"), ("PersistentInstanceRequest", "1024")] {
            let answer = rig.json(&one, kind, "ErrorResponse", &body).await;
            let message = message.replace("LIMIT", limit);
            assert_eq!(
                answer,
                json!({"resultCode":400,"errorCode":400,"message":message,"success":false})
            );
            assert_eq!(rig.json(&rust, kind, "ErrorResponse", &body).await, answer);
            for (other, _) in &others {
                assert_eq!(
                    rig.json(other, kind, "InstanceResponse", &body).await,
                    json!({"resultCode":500,"errorCode":400,"message":message,"success":false})
                );
            }
        }
    }
    assert_eq!(rig.bed.naming.counts().instances, 0);
    let noted = rig.bed.naming.refusals().recent(rig.bed.context().received);
    assert!(
        noted
            .iter()
            .any(|it| it.attempt.name == "a b" && it.reason.contains("relaxed_names"))
    );
    let (name, body) = rig
        .ask(&one, "InstanceRequest", &request("updateInstance", "s", "1.1.1.1"))
        .await;
    assert_eq!(
        (name, body.as_str()),
        (
            "ErrorResponse",
            r#"{"resultCode":400,"errorCode":400,"message":"Unsupported request type updateInstance","success":false}"#
        )
    );
}

#[tokio::test]
async fn without_a_leader_persistent_writes_are_to_be_retried_and_ephemeral_ones_succeed() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    rig.bed.set_leader(false);
    for act in ["registerInstance", "deregisterInstance"] {
        let body = request(act, "p", "1.1.1.1");
        let answer = rig
            .json(&one, "PersistentInstanceRequest", "ErrorResponse", &body)
            .await;
        assert_eq!(
            (&answer["resultCode"], &answer["errorCode"]),
            (&json!(500), &json!(500))
        );
        let message = answer["message"].as_str().unwrap();
        assert!(message.contains("did not find the Leader node"), "{message}");
    }
    assert_eq!(
        rig.ask(&one, "InstanceRequest", &register("1.1.1.1")).await.1,
        REGISTERED
    );
}

#[tokio::test]
async fn a_full_node_refuses_at_once() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    rig.bed.fill();
    let answer = rig
        .json(&one, "InstanceRequest", "InstanceResponse", &register("1.1.1.1"))
        .await;
    assert_eq!(
        (&answer["resultCode"], &answer["errorCode"]),
        (&json!(500), &json!(503))
    );
}

#[tokio::test]
async fn a_connection_without_a_naming_stream_cannot_register_instances() {
    let rig = Rig::start();
    let one = Arc::new(Connection::new(
        ConnectionId(7),
        peer(),
        None,
        1,
        Limits::alone(peer().ip()),
        rig.bed.clock.clone(),
    ));
    let batch = json!({"serviceName":"s","type":"batchRegisterInstance","instances":[]}).to_string();
    let subscribe = json!({"serviceName":"s","subscribe":true}).to_string();
    let watch = json!({"groupKeyPattern":"public>>g>>*","watchType":"WATCH"}).to_string();
    for (name, body) in [
        ("InstanceRequest", &register("1.1.1.1")),
        ("BatchInstanceRequest", &batch),
        ("SubscribeServiceRequest", &subscribe),
        ("NamingFuzzyWatchRequest", &watch),
    ] {
        let answer = rig.json(&one, name, "ErrorResponse", body).await;
        assert_eq!(
            (&answer["resultCode"], &answer["errorCode"], &answer["success"]),
            (&json!(-401), &json!(-401), &json!(false)),
            "{name}"
        );
    }
    assert_eq!(rig.bed.naming.counts().instances, 0);
    assert!(rig.bed.subscriptions().is_empty());
    assert_eq!(rig.fuzzy_watches.len(), 0);
    let gone = rig
        .ask(&one, "InstanceRequest", &request("deregisterInstance", "s", "1.1.1.1"))
        .await;
    assert_eq!(gone.1, DEREGISTERED);
}

#[tokio::test]
async fn an_ephemeral_instance_has_the_address_that_the_client_sends() {
    let rig = Rig::start();
    let (one, _asked) = rig.connect(1);
    let body = json!({"serviceName":"s","type":"registerInstance",
        "instance":{"instanceId":null,"ip":"db.internal","port":"3306","ephemeral":false,"serviceName":null,"metadata":null}});
    rig.ask(&one, "InstanceRequest", &body.to_string()).await;
    let listed = rig.bed.snapshot(&service("s"));
    assert_eq!(listed.instances[0].key, key("db.internal:3306"));
    assert_eq!(
        listed.instances[0].kind,
        Kind::Ephemeral,
        "as in Nacos, the field `ephemeral` of the instance does not count"
    );
}

#[tokio::test]
async fn each_kind_of_registration_keeps_the_id_that_the_client_has_chosen() {
    for (name, act) in [
        ("InstanceRequest", "registerInstance"),
        ("BatchInstanceRequest", "batchRegisterInstance"),
        ("PersistentInstanceRequest", "registerInstance"),
    ] {
        let rig = Rig::start();
        let (one, _asked) = rig.connect(1);
        let too_long = "x".repeat(2_049);
        let without_id = match name {
            // An import names no id, and must not erase the stored one.
            "PersistentInstanceRequest" => "\"库存\" 8",
            _ => "127.0.0.1#1#DEFAULT#DEFAULT_GROUP@@s",
        };
        for (sent, listed) in [
            ("stock-worker-7", "stock-worker-7"),
            ("\"库存\" 8", "\"库存\" 8"),
            (too_long.as_str(), "\"库存\" 8"),
            ("", without_id),
        ] {
            let instance = json!({"instanceId": sent, "ip": "127.0.0.1", "port": 1});
            let body = json!({"serviceName": "s", "type": act, "instance": instance, "instances": [instance]});
            let (_, answer) = rig.ask(&one, name, &body.to_string()).await;
            assert_eq!(answer.contains("instanceId"), sent == too_long, "{answer}");
            let list = rig
                .json(
                    &one,
                    "ServiceQueryRequest",
                    "QueryServiceResponse",
                    r#"{"serviceName":"s"}"#,
                )
                .await;
            assert_eq!(list["serviceInfo"]["hosts"][0]["instanceId"], listed, "{name}");
        }
    }
}
