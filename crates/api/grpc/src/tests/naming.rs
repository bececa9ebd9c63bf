//! Requests from the socket of a client to `naming`, and pushes back.

use super::client::{Client, JAVA_SETUP, Stream, payload};
use super::rig::Rig;
use std::time::Duration;
use tonic::{Code, Status};

fn instance(kind: &str, port: u16) -> String {
    format!(
        r#"{{"headers":{{}},"namespace":"public","serviceName":"s","groupName":"DEFAULT_GROUP","type":"{kind}","instance":{{"ip":"10.0.0.1","port":{port},"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT","metadata":{{}}}},"module":"naming"}}"#
    )
}

const SUBSCRIBE: &str = r#"{"headers":{},"namespace":"public","serviceName":"s","groupName":"DEFAULT_GROUP","subscribe":true,"clusters":"","module":"naming"}"#;

async fn pushed_ports(stream: &mut Stream, until: &[u64]) {
    loop {
        let pushed = stream.next().await.unwrap();
        assert_eq!(pushed.0, "NotifySubscriberRequest");
        stream.ack(&pushed).await;
        let hosts = pushed.1["serviceInfo"]["hosts"].as_array().unwrap().iter();
        let mut ports: Vec<u64> = hosts.map(|host| host["port"].as_u64().unwrap()).collect();
        ports.sort_unstable();
        if ports == until {
            return;
        }
    }
}

async fn ok(client: &mut Client, name: &str, json: &str) {
    let answer = client.call(name, json).await;
    assert_eq!(answer.codes(), (200, 0), "{answer:?}");
    assert_eq!(answer.json["success"], true);
}

#[tokio::test]
async fn a_registration_and_its_end_are_pushed_to_another_client() {
    let rig = Rig::open().await;
    let (mut provider, provider_stream, _) = rig.java().await;
    let (mut consumer, mut stream, _) = rig.java().await;
    ok(&mut consumer, "SubscribeServiceRequest", SUBSCRIBE).await;
    ok(&mut provider, "InstanceRequest", &instance("registerInstance", 80)).await;
    pushed_ports(&mut stream, &[80]).await;
    ok(&mut consumer, "InstanceRequest", &instance("registerInstance", 81)).await;
    pushed_ports(&mut stream, &[80, 81]).await;
    drop((provider, provider_stream));
    pushed_ports(&mut stream, &[81]).await;
    ok(&mut consumer, "InstanceRequest", &instance("deregisterInstance", 81)).await;
    pushed_ports(&mut stream, &[]).await;
}

/// Acknowledges the next push, and returns the number of its instances.
async fn next_length(stream: &mut Stream) -> usize {
    let pushed = stream.next().await.unwrap();
    stream.ack(&pushed).await;
    pushed.1["serviceInfo"]["hosts"].as_array().unwrap().len()
}

/// Returns a subscriber that has had its first push.
async fn subscriber(rig: &Rig, version: &str) -> (Client, Stream) {
    let mut client = rig.connect().await;
    let mut stream = client.set_up(&JAVA_SETUP.replace("2.4.3", version)).await;
    assert_eq!(stream.next().await.unwrap().0, "SetupAckRequest");
    ok(&mut client, "SubscribeServiceRequest", SUBSCRIBE).await;
    assert_eq!(next_length(&mut stream).await, 0);
    (client, stream)
}

#[tokio::test]
async fn a_push_that_follows_a_query_closely_is_repeated_only_for_a_library_that_polls() {
    let rig = Rig::open().await;
    let (_provider, _provider_stream, provider) = rig.java().await;
    let (mut other, mut other_stream) = subscriber(&rig, "2.4.3").await;
    let (mut polling, mut polling_stream) = subscriber(&rig, "2.0.4").await;
    let addresses = Vec::from_iter((1..=10).map(|host| format!("10.0.0.{host}:80")));
    let addresses = Vec::from_iter(addresses.iter().map(String::as_str));
    // On a busy machine, a push can follow so late that it needs no repeat.
    for length in 1..addresses.len() {
        ok(&mut other, "ServiceQueryRequest", SUBSCRIBE).await;
        ok(&mut polling, "ServiceQueryRequest", SUBSCRIBE).await;
        rig.publish(provider.id, "s", &addresses[..length]);
        assert_eq!(next_length(&mut other_stream).await, length);
        assert_eq!(next_length(&mut polling_stream).await, length);
        if let Ok(repeated) = tokio::time::timeout(Duration::from_secs(5), next_length(&mut polling_stream)).await {
            assert_eq!(repeated, length);
            rig.publish(provider.id, "s", &addresses);
            assert_eq!(next_length(&mut other_stream).await, addresses.len());
            return;
        }
    }
    panic!("no push was repeated");
}

#[tokio::test]
async fn an_address_is_listed_while_a_replica_that_answers_publishes_it() {
    let rig = Rig::open().await;
    let (mut older, mut stream, _) = rig.java().await;
    let (mut newer, _newer_stream, _) = rig.java().await;
    for replica in [&mut older, &mut newer] {
        ok(replica, "InstanceRequest", &instance("registerInstance", 80)).await;
    }
    let probe = stream.next().await.unwrap();
    assert_eq!(probe.0, "ClientDetectionRequest");
    ok(&mut newer, "InstanceRequest", &instance("deregisterInstance", 80)).await;
    assert_eq!(rig.listed("s"), 0, "the older connection may be broken");
    stream.ack(&probe).await;
    rig.until("it is listed again", |rig| rig.listed("s") == 1).await;
}

#[tokio::test]
async fn an_address_is_listed_while_a_replica_that_cannot_be_asked_publishes_it() {
    let rig = Rig::open().await;
    let mut older = rig.connect().await;
    let mut stream = older.set_up(&JAVA_SETUP.replace("Java", "Hyperf")).await;
    stream.next().await.unwrap();
    let (mut newer, _newer_stream, _) = rig.java().await;
    for replica in [&mut older, &mut newer] {
        ok(replica, "InstanceRequest", &instance("registerInstance", 80)).await;
    }
    ok(&mut newer, "InstanceRequest", &instance("deregisterInstance", 80)).await;
    rig.until("it is listed", |rig| rig.listed("s") == 1).await;
}

/// Hyperf gives the members of the list to a constructor, which knows only those of Nacos 2.
#[tokio::test]
async fn hyperf_gets_a_list_with_exactly_the_members_of_nacos_2() {
    let rig = Rig::open().await;
    let mut client = rig.connect().await;
    let mut stream = client.set_up(&JAVA_SETUP.replace("Java", "Hyperf")).await;
    stream.next().await.unwrap();
    let answer = client.call("SubscribeServiceRequest", SUBSCRIBE).await;
    let mut names = Vec::from_iter(answer.json["serviceInfo"].as_object().unwrap().keys().cloned());
    names.sort();
    let recorded =
        "allIPs cacheMillis checksum clusters groupName hosts lastRefTime name reachProtectionThreshold valid";
    assert_eq!(names.join(" "), recorded);
}

/// Nacos's SDK for Rust registers and subscribes again after a reconnect until it gets no `ErrorResponse`.
#[tokio::test]
async fn a_rust_client_gets_refusals_as_errors_so_that_it_tries_again() {
    let rig = Rig::open().await;
    let (mut java, _java_stream, _) = rig.java().await;
    let (mut rust, _rust_stream, _) = rig.rust().await;
    let wrong = r#"{"serviceName":"s","subscribe":true,"clusters":"a b"}"#;
    let expected = java.call("SubscribeServiceRequest", wrong).await;
    assert_eq!(
        (&*expected.name, expected.codes()),
        ("SubscribeServiceResponse", (500, 400))
    );
    let refused = rust.call("SubscribeServiceRequest", wrong).await;
    refused.is_error(400, &expected.text("message"));
    ok(&mut rust, "InstanceRequest", &instance("registerInstance", 80)).await;
}

#[tokio::test]
async fn a_client_that_has_only_a_stream_for_naming_is_told_of_changed_configurations() {
    let rig = Rig::open().await;
    let (mut client, mut stream, _) = rig.java().await;
    let copy = r#"{"dataId":"a","group":"G","tenant":"","md5":""}"#;
    let listen = format!(r#"{{"headers":{{}},"module":"config","listen":true,"configListenContexts":[{copy}]}}"#);
    ok(&mut client, "ConfigBatchListenRequest", &listen).await;
    let publish = r#"{"headers":{},"module":"config","dataId":"a","group":"G","tenant":"","content":"x"}"#;
    ok(&mut client, "ConfigPublishRequest", publish).await;
    assert_eq!(stream.next().await.unwrap().0, "ConfigChangeNotifyRequest");
}

/// The Go client ignores a list whose time is earlier than the latest that it has received.
#[tokio::test]
async fn while_the_clock_of_a_node_is_wrong_its_answers_have_the_right_time() {
    let rig = Rig::open().await;
    let (mut client, _stream, _) = rig.java().await;
    let right_ms = rig.bed.clock.wall_ms();
    // Simulates another member with the same time.
    rig.bed.clock.compare(right_ms);
    rig.bed.clock.jump_to_skew_ms(10 * 365 * 24 * 3_600_000);
    let answer = client.call("ServiceQueryRequest", SUBSCRIBE).await;
    let time_ms = answer.json["serviceInfo"]["lastRefTime"].as_u64().unwrap();
    assert!(time_ms < right_ms + 3_600_000, "{time_ms}");
}

#[tokio::test]
async fn an_answer_does_not_look_older_than_the_lists_made_before_the_clock_was_set_back() {
    let rig = Rig::open().await;
    let (mut client, _stream, info) = rig.java().await;
    rig.publish(info.id, "s", &["10.0.0.1:80"]);
    client.call("ServiceQueryRequest", SUBSCRIBE).await;
    let right_ms = rig.bed.clock.wall_ms();
    rig.bed.clock.set_skew_ms(200_000);
    rig.publish(info.id, "other", &["10.0.0.1:80"]);
    rig.bed.clock.set_skew_ms(0);
    let answer = client.call("ServiceQueryRequest", SUBSCRIBE).await;
    let time_ms = answer.json["serviceInfo"]["lastRefTime"].as_u64().unwrap();
    assert!(time_ms > right_ms + 199_000, "{time_ms}");
}

#[tokio::test]
async fn a_client_that_requests_long_lists_and_reads_none_is_refused_and_affects_nobody_else() {
    let rig = Rig::open().await;
    let (client, _stream, info) = rig.java().await;
    let addresses: Vec<String> = (0..10_000)
        .map(|host| format!("10.1.{}.{}:80", host / 250, host % 250))
        .collect();
    let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
    rig.publish(info.id, "s", &addresses);
    // About 4 MB each. All are requested at once and arrive one after the other.
    let calls = (0..20).map(|_| {
        let mut client = client.clone();
        async move {
            let query = payload("ServiceQueryRequest", SUBSCRIBE);
            client
                .unread("/Request/request", query)
                .await
                .map(|answer| answer.body.unwrap().value.len())
        }
    });
    let answers = futures_util::future::join_all(calls).await;
    let refused = |answer: &&Result<usize, Status>| {
        answer
            .as_ref()
            .is_err_and(|status| status.code() == Code::ResourceExhausted)
    };
    let refused = answers.iter().filter(refused).count();
    assert!((1..20).contains(&refused), "{refused} of 20 were refused: {answers:?}");
    rig.serves().await;
}
