//! Redirecting clients to other nodes.

use super::client::{JAVA_SETUP, Stream};
use super::rig::{Rig, StillTime};
use muster_naming::Ending;
use muster_net::connections::ConnectionList;
use muster_sessions::EndReason;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tonic::Code;

/// Waits for the end of a stream, on which only probes may come. Returns the code of its status.
async fn stay(stream: &mut Stream) -> Code {
    loop {
        match stream.try_next().await {
            Ok(said) => assert_eq!(said.unwrap().name, "ClientDetectionRequest"),
            Err(status) => return status.code(),
        }
    }
}

#[tokio::test]
async fn draining_names_another_node_to_every_client_and_then_closes_its_connection() {
    let rig = Rig::open().await;
    let mut clients = Vec::new();
    for _ in 0..6 {
        clients.push(rig.java().await);
    }
    let servers: Vec<SocketAddr> = ["10.0.0.2:8848", "10.0.0.3:8858"]
        .map(|text| text.parse().unwrap())
        .to_vec();
    tokio::time::pause();
    let begun = tokio::time::Instant::now();
    let draining = rig.connections.drain(servers, Duration::from_secs(15));
    let moving = async {
        let mut named = Vec::new();
        for (_, stream, info) in &mut clients {
            let (name, json) = stream.next().await.unwrap();
            assert_eq!(name, "ConnectResetRequest");
            assert_eq!(json["connectionId"].as_str().unwrap(), info.name);
            let text = |member: &str| json[member].as_str().unwrap().to_owned();
            named.push(format!("{}:{}", text("serverIp"), text("serverPort")));
        }
        for (_, stream, _) in &mut clients {
            assert_eq!(stay(stream).await, Code::Unavailable);
            assert!(
                begun.elapsed() >= Duration::from_secs(10),
                "the client had no time to move"
            );
        }
        named
    };
    let (named, ()) = futures_util::future::join(moving, draining).await;
    let count = |server: &str| named.iter().filter(|named| *named == server).count();
    assert_eq!((count("10.0.0.2:8848"), count("10.0.0.3:8858")), (3, 3));
    assert!(rig.connections.count() == 0 && begun.elapsed() <= Duration::from_secs(15));
    let mut late = TcpStream::connect(rig.address).await.unwrap();
    assert_eq!(late.read(&mut [0; 16]).await.unwrap_or(0), 0);
}

#[tokio::test]
async fn a_node_without_a_successor_serves_a_new_client_of_java_until_it_can_have_subscribed_again() {
    let rig = Rig::open().await;
    let time = StillTime::begin();
    let (mut client, _stream, _) = rig.java().await;
    let mut finishing = pin!(rig.connections.finish_arrivals());
    assert!(futures_util::poll!(&mut finishing).is_pending());
    time.pass(Duration::from_secs(3)).await;
    let request = r#"{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"s","subscribe":true}"#;
    assert_eq!(client.call("SubscribeServiceRequest", request).await.codes(), (200, 0));
    assert!(futures_util::poll!(&mut finishing).is_pending());
    time.pass(Duration::from_secs(1)).await;
    assert!(futures_util::poll!(&mut finishing).is_ready());
    drop(time);
    let mut late = TcpStream::connect(rig.address).await.unwrap();
    assert_eq!(late.read(&mut [0; 16]).await.unwrap_or(0), 0);
}

#[tokio::test]
async fn a_node_without_a_successor_waits_for_no_old_client_and_no_other_library() {
    let rig = Rig::open().await;
    let time = StillTime::begin();
    let _old = rig.java().await;
    time.pass(Duration::from_secs(4)).await;
    let mut python = rig.connect().await;
    let mut stream = python.set_up(&JAVA_SETUP.replace("Java", "Python")).await;
    assert_eq!(stream.next().await.unwrap().0, "SetupAckRequest");
    assert!(futures_util::poll!(pin!(rig.connections.finish_arrivals())).is_ready());
}

#[tokio::test]
async fn draining_ends_as_soon_as_the_last_client_has_moved() {
    let rig = Rig::open().await;
    let (client, mut stream, _) = rig.java().await;
    let time = StillTime::begin();
    let moving = async {
        assert_eq!(stream.next().await.unwrap().0, "ConnectResetRequest");
        drop((client, stream));
        rig.until_still("it has moved", |rig| rig.connections.count() == 0)
            .await;
        time.pass(Duration::from_millis(100)).await;
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        biased;
        () = rig.connections.drain(Vec::new(), Duration::from_secs(15)) => {}
        () = moving => panic!("the node waits although it has no client"),
    }
}

/// Go and Python clients move only then. They treat the codes 300 to 399 as healthy.
#[tokio::test]
async fn a_client_that_was_asked_to_move_is_served_but_its_health_checks_fail() {
    let rig = Rig::open().await;
    let mut client = rig.connect().await;
    let mut stream = client.set_up(&JAVA_SETUP.replace("Java", "Python")).await;
    assert_eq!(stream.next().await.unwrap().0, "SetupAckRequest");
    rig.connections.redirect(rig.connections.0.all()[0].id);
    assert_eq!(stream.next().await.unwrap().0, "ConnectResetRequest");
    let health = client.call("HealthCheckRequest", "{}").await;
    health.is_error(500, "Connect to another server.");
    let query = r#"{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"s"}"#;
    assert_eq!(client.call("ServiceQueryRequest", query).await.codes(), (200, 0));
    rig.serves().await;
}

#[tokio::test]
async fn a_health_check_of_java_that_crosses_the_request_to_move_passes() {
    let rig = Rig::open().await;
    let (mut client, mut stream, info) = rig.java().await;
    let _time = StillTime::begin();
    rig.connections.redirect(info.id);
    assert_eq!(stream.next().await.unwrap().0, "ConnectResetRequest");
    assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (200, 0));
}

#[tokio::test]
async fn java_gets_no_acknowledgement_that_it_could_forget_while_it_moves_unless_it_stays_for_two_seconds() {
    let rig = Rig::open().await;
    let (mut client, mut stream, info) = rig.java().await;
    let time = StillTime::begin();
    rig.connections.redirect(info.id);
    assert_eq!(stream.next().await.unwrap().0, "ConnectResetRequest");
    let service = r#""namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"s""#;
    let instance = |act| format!(r#"{{{service},"type":"{act}","instance":{{"ip":"10.0.0.1","port":80}}}}"#);
    let subscription = |begins| format!(r#"{{{service},"subscribe":{begins},"clusters":""}}"#);
    let (register, subscribe) = (instance("registerInstance"), subscription(true));

    let (mut registering, mut subscribing) = (client.clone(), client.clone());
    let mut registered = pin!(registering.call("InstanceRequest", &register));
    let mut subscribed = pin!(subscribing.call("SubscribeServiceRequest", &subscribe));
    let others_are_answered = async {
        let is_done = |rig: &Rig| rig.listed("s") == 1 && !rig.bed.naming.push().subscriptions_of(info.id).is_empty();
        rig.until_still("both have taken effect", is_done).await;
        for (name, json) in [
            ("ServiceQueryRequest", format!("{{{service}}}")),
            ("SubscribeServiceRequest", subscription(false)),
            ("InstanceRequest", instance("deregisterInstance")),
        ] {
            assert_eq!(client.call(name, &json).await.codes(), (200, 0), "{name}");
        }
    };
    tokio::select! {
        biased;
        answer = &mut registered => panic!("{answer:?}"),
        answer = &mut subscribed => panic!("{answer:?}"),
        () = others_are_answered => {}
    }
    time.pass(Duration::from_millis(2_010)).await;
    assert_eq!(registered.await.codes(), (200, 0));
    assert_eq!(subscribed.await.codes(), (200, 0));
}

/// Go tries a named server for ever, also one that it cannot reach.
#[tokio::test]
async fn go_gets_no_name_of_a_server_and_moves_after_one_failed_health_check() {
    let rig = Rig::open().await;
    let mut client = rig.connect().await;
    let mut stream = client.set_up(&JAVA_SETUP.replace("Java", "Go")).await;
    assert_eq!(stream.next().await.unwrap().0, "SetupAckRequest");
    let connection = rig.connections.0.all().remove(0);
    let server = Some("10.0.0.2:8848".parse().unwrap());
    assert!(
        !connection.ask_to_move(server, true),
        "a rate limit could refuse its only registration"
    );
    assert!(connection.ask_to_move(server, false));
    assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (500, 500));
    assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (200, 0));
    connection.dismiss(server);
    for _ in 0..2 {
        let (name, json) = stream.next().await.unwrap();
        assert_eq!((name.as_str(), json.get("serverIp")), ("ConnectResetRequest", None));
    }
}

#[tokio::test]
async fn draining_does_not_name_a_server_that_shares_its_address_with_another() {
    let cases = [
        (["10.0.0.2:8848", "10.0.0.2:8858"], None),
        // The server of these tests listens on 127.0.0.1 itself.
        (["127.0.0.1:8848", "10.0.0.2:8848"], Some("10.0.0.2")),
    ];
    for (servers, wanted) in cases {
        let rig = Rig::open().await;
        let mut clients = [rig.java().await, rig.java().await];
        tokio::time::pause();
        let servers = servers.map(|text| text.parse().unwrap()).to_vec();
        let told = async {
            for (_, stream, _) in &mut clients {
                let (_, json) = stream.next().await.unwrap();
                assert_eq!(json["serverIp"].as_str(), wanted);
            }
        };
        futures_util::future::join(told, rig.connections.drain(servers, Duration::from_secs(10))).await;
        tokio::time::resume();
    }
}

#[tokio::test]
async fn draining_ends_in_time_although_clients_stay_connected() {
    let rig = Rig::open().await;
    let _silent = TcpStream::connect(rig.address).await.unwrap();
    let (_client, _stream, _) = rig.java().await;
    tokio::time::pause();
    let begun = tokio::time::Instant::now();
    rig.connections.drain(Vec::new(), Duration::from_secs(2)).await;
    assert!(begun.elapsed() <= Duration::from_millis(2_100));
    rig.until("all are closed", |rig| rig.connections.count() == 0).await;
}

/// Python 2.0.0 uses one connection for its naming client and its configuration client. Streams that a stopping node closes
/// must not count as the end of the naming client, and neither must streams of clients that are leaving.
#[tokio::test]
async fn closing_a_connection_with_two_modules_does_not_remove_its_instances_first() {
    for by_the_node in [true, false] {
        let rig = Rig::open().await;
        let (client, naming, info) = rig.java().await;
        let mut config = client
            .clone()
            .set_up(r#"{"labels":{"module":"config"},"abilityTable":{}}"#)
            .await;
        assert_eq!(config.next().await.unwrap().0, "SetupAckRequest");
        rig.publish(info.id, "s", &["10.0.0.1:80"]);
        let connection = rig.connections.0.get(info.id).unwrap();
        let time = StillTime::begin();
        match by_the_node {
            true => connection.close(EndReason::Reset, Duration::from_secs(60)),
            false => {
                rig.connections.0.leave();
                drop(naming);
            }
        }
        rig.until_still("its naming stream has ended", |_| !connection.is_naming())
            .await;
        assert_eq!((rig.connections.count(), rig.listed("s")), (1, 1));
        drop(time);
        drop((client, config));
        tokio::time::pause();
        rig.until("it ends with its transport", |rig| rig.listed("s") == 0)
            .await;
        tokio::time::resume();
    }
}

#[tokio::test]
async fn clients_of_a_node_that_is_not_ready_any_more_are_redirected_and_later_disconnected() {
    for by_operator in [false, true] {
        let rig = Rig::open().await;
        let (_client, mut stream, info) = rig.java().await;
        match by_operator {
            false => rig.bed.set_loading(Some("raft has stopped")),
            true => {
                let context = rig.bed.context();
                let set = rig.bed.naming.set_switch(&context, "overriddenServerStatus", "DOWN");
                set.await.unwrap();
            }
        }
        tokio::time::pause();
        let begun = tokio::time::Instant::now();
        let (name, json) = stream.next().await.unwrap();
        assert_eq!(name, "ConnectResetRequest");
        assert_eq!(json["connectionId"].as_str().unwrap(), info.name);
        let asked = begun.elapsed();
        assert!(asked >= Duration::from_secs(3), "asked after {asked:?}");
        assert_eq!(stay(&mut stream).await, Code::Unavailable);
        assert!(
            begun.elapsed() >= Duration::from_secs(13),
            "the client had no time to connect to another node"
        );
        rig.until("it is closed", |rig| rig.connections.count() == 0).await;
        tokio::time::resume();
    }
}

#[tokio::test]
async fn instances_stay_while_their_client_leaves_a_node_that_is_not_ready() {
    let rig = Rig::open().await;
    let (mut client, _stream, info) = rig.java().await;
    let (connection, move_timeout) = (rig.connections.0.get(info.id).unwrap(), Duration::from_secs(600));
    let ending = || connection.ending(EndReason::Closed, move_timeout);
    assert_eq!(ending(), Ending::ClosedEarly(move_timeout));
    rig.bed.set_loading(Some("raft has stopped"));
    rig.until("not ready", |rig| rig.connections.0.ready_backend().is_none())
        .await;
    assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (500, 500));
    assert_eq!(ending(), Ending::Evicted);
}

#[tokio::test]
async fn a_node_that_is_unready_for_a_moment_redirects_no_client() {
    let rig = Rig::open().await;
    let (_client, mut stream, info) = rig.java().await;
    let time = StillTime::begin();
    for _ in 0..3 {
        for reason in [Some("a moment"), None] {
            rig.bed.set_loading(reason);
            for _ in 0..5 {
                time.pass(Duration::from_millis(500)).await;
                // Lets the periodic check run.
                for _ in 0..100 {
                    tokio::task::yield_now().await;
                }
            }
        }
    }
    drop(time);
    rig.subscribe(&info, "s");
    let mut told = stream.next().await.unwrap().0;
    // The client was silent for a while, so the server may have sent probes first.
    while told == "ClientDetectionRequest" {
        told = stream.next().await.unwrap().0;
    }
    assert_eq!(told, "NotifySubscriberRequest");
}
