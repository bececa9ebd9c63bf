//! Hostile clients: others are served as usual, and the node responds.

use super::client::{Client, JAVA_SETUP, Socket, payload};
use super::rig::{MESSAGE_BYTES_MAX, Rig, StillTime};
use crate::stream;
use crate::unary::HEADERS_MAX;
use crate::unread_responses::Unread;
use bytes::Bytes;
use http_body_util::Full;
use hyper_util::rt::{TokioExecutor, TokioIo};
use muster_model::Networks;
use muster_net::connections::ConnectionList;
use muster_runtime::SourceShare;
use muster_sessions::STREAMS_MAX;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tonic::Code;

/// Sends a call with this body. Returns its HTTP status and its gRPC status, from the headers or the trailers.
async fn raw(rig: &Rig, path: &str, kind: &str, body: Vec<u8>) -> (u16, Option<String>) {
    raw_over(TcpStream::connect(rig.address).await.unwrap(), rig, path, kind, body).await
}

async fn raw_over(socket: TcpStream, rig: &Rig, path: &str, kind: &str, body: Vec<u8>) -> (u16, Option<String>) {
    let (mut sender, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(socket))
        .await
        .unwrap();
    rig.tasks
        .spawn("raw client", muster_runtime::TaskKind::Contained, async {
            let _ = connection.await;
        });
    let request = hyper::Request::post(format!("http://localhost{path}"))
        .header("content-type", kind)
        .body(Full::new(Bytes::from(body)))
        .unwrap();
    let response = sender.send_request(request).await.unwrap();
    let status = response.status().as_u16();
    let read = |headers: &hyper::HeaderMap| {
        let status = headers.get("grpc-status");
        status.map(|status| status.to_str().unwrap().to_owned())
    };
    let in_head = read(response.headers());
    let body = http_body_util::BodyExt::collect(response.into_body()).await.unwrap();
    let in_trailers = body.trailers().and_then(read);
    (status, in_head.or(in_trailers))
}

fn framed(bytes: &[u8]) -> Vec<u8> {
    let mut framed = vec![0];
    framed.extend((bytes.len() as u32).to_be_bytes());
    framed.extend(bytes);
    framed
}

#[tokio::test]
async fn unreadable_calls_have_errors_of_their_own() {
    let rig = Rig::open().await;
    let grpc = "application/grpc";
    let unary = "/Request/request";
    let status = |code: &str| (200, Some(code.to_owned()));
    assert_eq!(raw(&rig, unary, grpc, framed(&[0xff; 40])).await, status("0"));
    assert_eq!(raw(&rig, unary, grpc, vec![]).await, status("3"));
    assert_eq!(raw(&rig, unary, grpc, vec![0, 0, 0, 0, 9, 1]).await, status("3"));
    assert_eq!(raw(&rig, unary, grpc, vec![1, 0, 0, 0, 1, 1]).await, status("12"));
    assert_eq!(
        raw(&rig, unary, grpc, vec![0, 0xff, 0xff, 0xff, 0xff]).await,
        status("8")
    );
    assert_eq!(raw(&rig, unary, "text/plain", vec![]).await, (415, None));
    let stream = "/BiRequestStream/requestBiStream";
    assert_eq!(raw(&rig, stream, grpc, framed(&[0xff; 40])).await, status("3"));
    assert_eq!(raw(&rig, stream, grpc, framed(b"")).await, status("3"));
    assert_eq!(raw(&rig, stream, grpc, vec![]).await, status("0"));
    rig.serves().await;
}

#[tokio::test]
async fn bytes_that_are_not_http_2_affect_no_other_client() {
    let rig = Rig::open().await;
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    let mut frames = preface.to_vec();
    frames.extend([0xff; 2_000]);
    let attempts: [&[u8]; 4] = [b"GET / HTTP/1.1\r\n\r\n", &[0; 5_000], &frames, &preface[..10]];
    let mut open = Vec::new();
    for bytes in attempts {
        let mut socket = TcpStream::connect(rig.address).await.unwrap();
        // The server may close the connection before it has read everything.
        let _ = socket.write_all(bytes).await;
        open.push(socket);
    }
    rig.serves().await;
    drop(open);
    rig.until("all are gone", |rig| rig.connections.count() == 0).await;
}

#[tokio::test]
async fn a_message_of_the_maximum_length_is_read_and_a_longer_one_is_refused() {
    let rig = Rig::open().await;
    let mut client = rig.connect().await;
    let long = |bytes: usize| payload("NoSuchRequest", " ".repeat(bytes));
    let taken = client.try_call(long(MESSAGE_BYTES_MAX - 100)).await.unwrap();
    taken.is_error(302, "RequestHandler Not Found");
    let refused = client.try_call(long(MESSAGE_BYTES_MAX + 1)).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    let mut stream = client.open().await.unwrap();
    stream
        .say("ConnectionSetupRequest", &" ".repeat(stream::MESSAGE_BYTES_MAX + 1))
        .await;
    assert_eq!(stream.try_next().await.unwrap_err().code(), Code::ResourceExhausted);
    rig.serves().await;
}

#[tokio::test]
async fn a_request_with_more_than_a_thousand_headers_is_refused() {
    let rig = Rig::open().await;
    let mut client = rig.connect().await;
    let mut request = payload("ServerCheckRequest", "{}");
    let headers = (0..=HEADERS_MAX).map(|number| (number.to_string(), String::new()));
    request.metadata.as_mut().unwrap().headers = headers.collect();
    let refused = client.try_call(request).await.unwrap();
    refused.is_error(400, "the payload has too many headers");
}

#[tokio::test]
async fn a_stream_must_begin_with_a_setup() {
    let rig = Rig::open().await;
    for (name, json) in [
        ("NotifySubscriberResponse", r#"{"requestId":"1","resultCode":200}"#),
        ("ConnectionSetupRequest", "not json"),
        ("", ""),
    ] {
        let mut client = rig.connect().await;
        let mut stream = client.open().await.unwrap();
        stream.say(name, json).await;
        assert_eq!(stream.try_next().await.unwrap_err().code(), Code::InvalidArgument);
        assert!(rig.connections.list().is_empty());
    }
    let mut client = rig.connect().await;
    let mut stream = client.open().await.unwrap();
    tokio::time::pause();
    assert_eq!(stream.try_next().await.unwrap_err().code(), Code::DeadlineExceeded);
}

#[tokio::test]
async fn abandoned_streams_are_limited_and_affect_only_their_own_connection() {
    let rig = Rig::open().await;
    let mut client = rig.connect().await;
    let mut streams = Vec::new();
    for _ in 0..STREAMS_MAX {
        streams.push(client.open().await.unwrap());
    }
    let Err(refused) = client.open().await else {
        panic!("one stream too many was opened");
    };
    assert_eq!(refused.code(), Code::ResourceExhausted);
    assert_eq!(client.call("ServerCheckRequest", "{}").await.codes(), (200, 0));
    rig.serves().await;
    drop(streams);
    for _ in 0..10_000 {
        match client.open().await {
            Ok(_) => return,
            Err(_) => tokio::task::yield_now().await,
        }
    }
    panic!("abandoned streams still count");
}

#[tokio::test]
async fn repeated_setups_have_no_effect() {
    let rig = Rig::open().await;
    let (client, stream, info) = rig.java().await;
    for _ in 0..5_000 {
        stream
            .say(
                "ConnectionSetupRequest",
                r#"{"labels":{"module":"config","AppName":"other"},"abilityTable":{}}"#,
            )
            .await;
    }
    rig.serves().await;
    let now = rig.connections.find(&info.name).unwrap();
    assert_eq!((now.app, now.labels["module"].as_str()), ("app".to_owned(), "naming"));
    drop(client);
}

#[tokio::test]
async fn a_client_that_never_reads_is_disconnected_and_affects_nobody_else() {
    let rig = Rig::open().await;
    let (mut stalled, stalled_stream, stalled_info) = rig.java().await;
    let (mut client, mut stream, info) = rig.java().await;
    let addresses: Vec<String> = (0..400)
        .map(|host| format!("10.1.1.{}:{}", host % 200, 80 + host / 200))
        .collect();
    let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
    // About 180 KB each, of which 64 KB fit into the window of a client that reads nothing.
    rig.publish(info.id, "s", &addresses);
    let begun = tokio::time::Instant::now();
    rig.subscribe(&stalled_info, "s");
    rig.subscribe(&info, "s");
    for round in 1..20 {
        let pushed = stream.next().await.unwrap();
        stream.ack(&pushed).await;
        rig.publish(info.id, "s", &addresses[round..]);
        rig.subscribe(&stalled_info, &format!("other{round}"));
    }
    assert_eq!(rig.connections.count(), 2);
    let time = StillTime::begin();
    // The client sends requests, so it is not silent. It is disconnected because it does not read.
    let mut passed = 0;
    while let Ok(answer) = stalled.try_call(payload("HealthCheckRequest", "{}")).await {
        assert_eq!(
            answer.codes(),
            (200, 0),
            "the client was unregistered before its connection was closed"
        );
        assert_eq!(client.call("HealthCheckRequest", "{}").await.codes(), (200, 0));
        passed += 1;
        assert!(passed < 70, "the connection is never closed");
        time.pass(Duration::from_secs(1)).await;
    }
    let kept = begun.elapsed();
    assert!(kept.as_secs() >= 60, "the connection was closed after {kept:?}");
    // Unread responses do not keep the connection open.
    time.pass(Duration::from_secs(2)).await;
    rig.until_still("the client that does not read is gone", |rig| {
        rig.connections.find(&stalled_info.name).is_none()
    })
    .await;
    assert!(rig.connections.find(&info.name).is_some());
    drop(stalled_stream);
}

#[tokio::test]
async fn ended_connections_leave_nothing_behind() {
    let rig = Rig::open().await;
    for round in 0..60 {
        let socket = if round % 2 == 0 { Socket::Reset } else { Socket::Plain };
        let mut client = Client::connect(rig.address, socket).await;
        let stream = client.set_up(JAVA_SETUP).await;
        drop((client, stream));
    }
    rig.until("all are gone", |rig| rig.connections.count() == 0).await;
    assert!(rig.connections.list().is_empty());
    rig.serves().await;
}

/// Connects a client that has so many unread bytes.
async fn unread(rig: &Rig, bytes: usize) -> (Client, super::client::Stream, Unread) {
    let (client, stream, info) = rig.java().await;
    let connection = rig.connections.0.get(info.id).unwrap();
    let held = connection.limits.unread_responses.count(bytes, rig.bed.clock.now());
    (client, stream, held)
}

#[tokio::test]
async fn a_short_response_counts_until_the_client_takes_it() {
    let rig = Rig::open().await;
    let socket = TcpStream::connect(rig.address).await.unwrap();
    let (mut sender, connection) = hyper::client::conn::http2::Builder::new(TokioExecutor::new())
        .initial_stream_window_size(0_u32)
        .handshake(TokioIo::new(socket))
        .await
        .unwrap();
    rig.tasks
        .spawn("raw client", muster_runtime::TaskKind::Contained, async {
            let _ = connection.await;
        });
    let request = hyper::Request::post("http://localhost/Request/request")
        .header("content-type", "application/grpc")
        .body(Full::new(Bytes::from(framed(&[0xff; 40]))))
        .unwrap();
    let response = sender.send_request(request).await.unwrap();
    let connections = rig.connections.0.all();
    let unread = || connections[0].limits.unread_responses.bytes();
    assert!(unread() > 0);
    drop((response, sender));
    rig.until("the response does not count any more", |_| unread() == 0)
        .await;
}

const QUERY: &str = r#"{"headers":{},"namespace":"public","serviceName":"s","groupName":"DEFAULT_GROUP","cluster":"","healthyOnly":false,"udpPort":0,"module":"naming"}"#;

#[tokio::test]
async fn clients_that_read_no_responses_are_refused_and_others_are_not() {
    let rig = Rig::open().await;
    let mut stalled = Vec::new();
    for _ in 0..16 {
        stalled.push(unread(&rig, 32 << 20).await);
    }
    let (mut client, _stream, _) = rig.java().await;
    assert_eq!(client.call("ServiceQueryRequest", QUERY).await.codes(), (200, 0));
    let (client, ..) = &mut stalled[0];
    let refused = client.try_call(payload("ServiceQueryRequest", QUERY)).await;
    assert_eq!(refused.unwrap_err().code(), Code::ResourceExhausted);
    for check in ["HealthCheckRequest", "ServerCheckRequest"] {
        assert_eq!(client.call(check, "{}").await.codes(), (200, 0), "{check}");
    }
}

#[tokio::test]
async fn an_address_with_too_many_requests_is_refused_and_its_checks_are_answered() {
    let rig = Rig::with(|config| {
        config.source_share = SourceShare {
            requests_per_second_max: 1,
            exempt: Networks::default(),
            ..SourceShare::default()
        };
    })
    .await;
    rig.begin();
    let (mut client, _stream, _) = rig.java().await;
    // On a slow machine, two requests in a row can belong to different seconds.
    let refused = loop {
        let answer = client.call("ServiceQueryRequest", QUERY).await;
        if answer.codes() != (200, 0) {
            break answer;
        }
    };
    assert_eq!((&*refused.name, refused.codes()), ("QueryServiceResponse", (500, 503)));
    for check in ["HealthCheckRequest", "ServerCheckRequest"] {
        assert_eq!(client.call(check, "{}").await.codes(), (200, 0), "{check}");
    }
}

#[tokio::test]
async fn a_client_with_a_response_unread_for_a_minute_is_disconnected_although_it_sends_requests() {
    let rig = Rig::open().await;
    let begun = tokio::time::Instant::now();
    let (mut stalled, _stream, _held) = unread(&rig, 1 << 20).await;
    let time = StillTime::begin();
    let mut passed = 0;
    while stalled.try_call(payload("HealthCheckRequest", "{}")).await.is_ok() {
        passed += 1;
        assert!(passed < 70, "the connection is never closed");
        time.pass(Duration::from_secs(1)).await;
    }
    let kept = begun.elapsed();
    assert!(kept.as_secs() >= 60, "the connection was closed after {kept:?}");
}

#[tokio::test]
async fn a_connection_with_too_many_incomplete_messages_is_refused_and_others_are_not() {
    let rig = Rig::open().await;
    let socket = TcpStream::connect(rig.address).await.unwrap();
    let (mut sender, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(socket))
        .await
        .unwrap();
    rig.tasks
        .spawn("raw client", muster_runtime::TaskKind::Contained, async {
            let _ = connection.await;
        });
    let mut begun = framed(&vec![7; MESSAGE_BYTES_MAX]);
    begun.truncate(MESSAGE_BYTES_MAX - 10);
    let mut answers = Vec::new();
    for _ in 0..4 {
        use futures_util::StreamExt as _;
        let part = Ok::<_, std::io::Error>(hyper::body::Frame::data(Bytes::from(begun.clone())));
        let parts = futures_util::stream::iter([part]).chain(futures_util::stream::pending());
        let request = hyper::Request::post("http://localhost/Request/request")
            .header("content-type", "application/grpc")
            .body(http_body_util::StreamBody::new(parts))
            .unwrap();
        answers.push(Box::pin(sender.send_request(request)));
    }
    let (refused, ..) = futures_util::future::select_all(answers).await;
    assert_eq!(refused.unwrap().headers()["grpc-status"], "8");
    let mut client = rig.connect().await;
    let long = payload("NoSuchRequest", " ".repeat(MESSAGE_BYTES_MAX - 100));
    let taken = client.try_call(long).await.unwrap();
    taken.is_error(302, "RequestHandler Not Found");
}

#[tokio::test]
async fn a_request_that_the_http_server_leaves_unanswered_does_not_get_the_status_for_an_unchanged_state() {
    let rig = Rig::open().await;
    let main_port = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let socket = TcpStream::connect(main_port.local_addr().unwrap()).await.unwrap();
    let (accepted, peer) = main_port.accept().await.unwrap();
    (rig.serve)(accepted, peer, Some(std::sync::Arc::new(|| tokio::io::duplex(1_024).0)));
    let answer = raw_over(socket, &rig, "/nacos/v1/cs/configs", "text/plain", Vec::new()).await;
    assert_eq!(answer, (500, None));
}
