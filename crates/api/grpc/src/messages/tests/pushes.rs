//! Pushes of the real push service after the response to a subscription.

use super::*;
use crate::frame::SplitPayload;
use bytes::Buf;
use muster_model::Kind;
use muster_naming::testing::{Parts, instance, service};
use muster_push::{Delivery, Push, SendOutcome, Sink, Target};
use muster_runtime::Clock;
use muster_wire::grpc::Payload;
use prost::Message;
use serde_json::json;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// A sink that forwards the deliveries to the test.
struct Line(UnboundedSender<(ConnectionId, SplitPayload)>);

impl Sink for Line {
    fn deliver(&self, delivery: &Delivery) -> SendOutcome {
        let Target::Connection { id, .. } = delivery.key.target else {
            panic!("nobody named an address");
        };
        let payload = crate::handle::encode(delivery);
        let _ = self.0.send((id, payload));
        SendOutcome::sent(0)
    }
}

fn rig() -> (Rig, UnboundedReceiver<(ConnectionId, SplitPayload)>) {
    let (line, sent) = unbounded_channel();
    let clock = Clock::manual(1_732_000_000_000);
    let of_push = clock.clone();
    let bed = Testbed::start_with(Parts {
        clock,
        push: Some(Box::new(move |changes, tasks| {
            let config = muster_push::Config::default();
            Push::start(config, Arc::new(changes), Arc::new(Line(line)), of_push, tasks)
        })),
        ..Parts::default()
    });
    bed.naming.push().open();
    (Rig::over(bed), sent)
}

/// Returns the next push: its target and its JSON.
async fn next(rig: &Rig, sent: &mut UnboundedReceiver<(ConnectionId, SplitPayload)>) -> (u64, Value) {
    let (id, bytes) = tokio::time::timeout(Duration::from_secs(30), sent.recv())
        .await
        .expect("a push in time")
        .expect("a push");
    let payload = Payload::decode(bytes.shared.chain(bytes.own)).unwrap();
    assert_eq!(payload.metadata.unwrap().r#type, "NotifySubscriberRequest");
    let body: Value = serde_json::from_slice(&payload.body.unwrap().value).unwrap();
    assert_eq!((&body["headers"], &body["module"]), (&json!({}), &json!("naming")));
    let token = body["requestId"].as_str().unwrap().parse().unwrap();
    rig.bed.naming.push().acked_by(token, id);
    (id.0, body["serviceInfo"].clone())
}

async fn register(rig: &Rig, address: &str) {
    let context = rig.bed.context();
    let one = instance(address, Kind::Ephemeral);
    rig.bed.naming.register(&context, &service("s"), one).await.unwrap();
}

/// Subscribes to the service `s`, and returns the list in the answer.
async fn subscribe(rig: &Rig, connection: &Arc<Connection>) -> Value {
    let body = r#"{"serviceName":"s","subscribe":true}"#;
    let answer = rig.json(connection, "SubscribeServiceRequest", "SubscribeServiceResponse", body);
    answer.await["serviceInfo"].clone()
}

#[tokio::test(start_paused = true)]
async fn after_a_start_java_keeps_its_list_until_a_provider_has_registered_again() {
    let (rig, mut sent) = rig();
    let (java, _asked) = rig.connect(1);
    assert_eq!(subscribe(&rig, &java).await, json!({"hosts": []}));
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(sent.is_empty(), "an empty list was pushed");
    let registered = tokio::time::Instant::now();
    register(&rig, "10.0.0.1:80").await;
    assert_eq!(next(&rig, &mut sent).await.1["hosts"][0]["port"], 80);
    assert!(registered.elapsed() < Duration::from_millis(100));
}

#[tokio::test(start_paused = true)]
async fn after_a_start_a_program_that_only_borrows_the_version_of_java_gets_the_empty_list() {
    let (mut rig, _sent) = rig();
    rig.headers.clear();
    let (program, _asked) = rig.connect(1);
    assert_eq!(subscribe(&rig, &program).await["name"], "s");
}

#[tokio::test(start_paused = true)]
async fn after_a_start_java_hears_at_once_that_the_last_copy_of_a_pushed_list_has_left() {
    let (rig, mut sent) = rig();
    let (java, _asked) = rig.connect(1);
    let started = tokio::time::Instant::now();
    subscribe(&rig, &java).await;
    let copy = instance("10.0.0.1:80", Kind::Ephemeral).with_origin(muster_model::Origin::Nacos);
    for copies in [vec![Arc::new(copy)], Vec::new()] {
        let count = copies.len();
        rig.bed.naming.set_copies(&service("s"), copies);
        assert_eq!(next(&rig, &mut sent).await.1["hosts"].as_array().unwrap().len(), count);
    }
    assert_eq!(started.elapsed().as_secs(), 0);
}

#[tokio::test(start_paused = true)]
async fn after_a_start_java_hears_at_once_that_the_last_copy_in_the_answer_has_left() {
    let (rig, mut sent) = rig();
    let (java, _asked) = rig.connect(1);
    let started = tokio::time::Instant::now();
    let copy = instance("10.0.0.1:80", Kind::Ephemeral).with_origin(muster_model::Origin::Nacos);
    rig.bed.naming.set_copies(&service("s"), vec![Arc::new(copy)]);
    assert_eq!(subscribe(&rig, &java).await["hosts"][0]["port"], 80);
    rig.bed.naming.set_copies(&service("s"), Vec::new());
    assert_eq!(next(&rig, &mut sent).await.1["hosts"], json!([]));
    assert_eq!(started.elapsed().as_secs(), 0);
}

#[tokio::test(start_paused = true)]
async fn java_gets_an_empty_list_15_s_after_a_start_and_other_libraries_at_once() {
    let (rig, mut sent) = rig();
    let started = tokio::time::Instant::now();
    let ((java, _asked), (go, _asked_go)) = (rig.connect(1), rig.connect_as(GO, 2));
    subscribe(&rig, &java).await;
    assert_eq!(subscribe(&rig, &go).await["name"], "s");
    for (connection, seconds) in [(2, 0), (1, 15)] {
        let (to, list) = next(&rig, &mut sent).await;
        assert_eq!((to, started.elapsed().as_secs()), (connection, seconds));
        assert_eq!((&list["name"], &list["hosts"]), (&json!("s"), &json!([])));
    }
    assert_eq!(subscribe(&rig, &java).await["name"], "s");
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_gets_one_push_and_then_every_change_with_later_times_than_the_response() {
    let (mut rig, mut sent) = rig();
    tokio::time::sleep(AFTER_START).await;
    let (one, _asked) = rig.connect(1);
    rig.received_ms = rig.bed.clock.wall_ms();
    let body = json!({"serviceName":"s","subscribe":true,"clusters":"DEFAULT"}).to_string();
    let answer = rig
        .json(&one, "SubscribeServiceRequest", "SubscribeServiceResponse", &body)
        .await;
    let answered_ms = answer["serviceInfo"]["lastRefTime"].as_u64().unwrap();
    let (to, welcome) = next(&rig, &mut sent).await;
    assert_eq!((to, &welcome["clusters"]), (1, &json!("DEFAULT")));
    assert_eq!(welcome["hosts"], json!([]), "an unknown service has an empty list");
    register(&rig, "1.1.1.1:80").await;
    let (_, changed) = next(&rig, &mut sent).await;
    assert_eq!(changed["hosts"][0]["ip"], "1.1.1.1");
    assert!(changed["lastRefTime"].as_u64().unwrap() > answered_ms);
    let end = json!({"serviceName":"s","subscribe":false,"clusters":""}).to_string();
    rig.json(&one, "SubscribeServiceRequest", "SubscribeServiceResponse", &end)
        .await;
    register(&rig, "1.1.1.2:80").await;
    let silence = tokio::time::timeout(Duration::from_secs(20), sent.recv()).await;
    assert!(silence.is_err(), "nothing more comes");
}

/// Java does not call its listeners if a list has an earlier time than the last one, which may come from another node.
#[tokio::test(start_paused = true)]
async fn the_answer_to_a_subscription_and_the_first_push_have_the_time_of_the_subscription() {
    let (rig, mut sent) = rig();
    let (one, _asked) = rig.connect(1);
    register(&rig, "1.1.1.1:80").await;
    let stamp = rig.bed.snapshot(&service("s")).stamp_ms;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let body = json!({"serviceName":"s","subscribe":true,"clusters":""}).to_string();
    let answer = rig
        .json(&one, "SubscribeServiceRequest", "SubscribeServiceResponse", &body)
        .await;
    let (_, pushed) = next(&rig, &mut sent).await;
    assert_eq!(
        (&answer["serviceInfo"]["lastRefTime"], &pushed["lastRefTime"]),
        (&json!(stamp + 4_999), &json!(stamp + 4_999))
    );
    assert_eq!(pushed["hosts"][0]["ip"], "1.1.1.1");
    register(&rig, "1.1.1.2:80").await;
    assert!(next(&rig, &mut sent).await.1["lastRefTime"].as_u64().unwrap() >= stamp + 5_000);
}

#[tokio::test(start_paused = true)]
async fn subscribers_of_one_service_share_one_allocation() {
    let (rig, mut sent) = rig();
    let mut connections = Vec::new();
    for id in 1..=50 {
        let (one, asked) = rig.connect(id);
        let body = json!({"serviceName":"s","subscribe":true,"clusters":""}).to_string();
        rig.json(&one, "SubscribeServiceRequest", "SubscribeServiceResponse", &body)
            .await;
        connections.push((one, asked));
    }
    for _ in 1..=50 {
        next(&rig, &mut sent).await;
    }
    register(&rig, "1.1.1.1:80").await;
    let mut places = std::collections::HashSet::new();
    let mut kept = Vec::new();
    for _ in 1..=50 {
        let (_, bytes) = sent.recv().await.unwrap();
        places.insert(bytes.shared.as_ptr());
        kept.push(bytes);
    }
    assert_eq!(places.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn first_pushes_with_different_times_share_the_list() {
    let (rig, mut sent) = rig();
    register(&rig, "1.1.1.1:80").await;
    rig.bed.snapshot(&service("s"));
    let connections = [rig.connect(1), rig.connect(2)];
    let body = json!({"serviceName":"s","subscribe":true,"clusters":""}).to_string();
    for (one, _) in &connections {
        tokio::time::sleep(Duration::from_millis(10)).await;
        rig.json(one, "SubscribeServiceRequest", "SubscribeServiceResponse", &body)
            .await;
    }
    let (first, second) = (sent.recv().await.unwrap().1, sent.recv().await.unwrap().1);
    assert_eq!(first.shared.as_ptr(), second.shared.as_ptr());
    assert!(first.own < second.own && second.own.len() < 64);
}
