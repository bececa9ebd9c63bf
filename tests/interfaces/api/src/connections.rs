//! Connections: keep-alive, limits, shutdown, and panics of handlers.

use super::eureka_servers::eventually;
use super::rig::{BODY_BYTES_MAX, Rig, read_answer};
use bytes::Bytes;
use muster_http::listings::UNREAD_CACHED_BYTES_MAX;
use muster_model::{Kind, Networks};
use muster_runtime::SourceShare;
use muster_testkit::PATIENCE;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const LIVE: &[u8] = b"GET /health/live HTTP/1.1\r\nHost: h\r\n\r\n";
const LIST: &[u8] = b"GET /nacos/v1/ns/instance/list?serviceName=s HTTP/1.1\r\nHost: h\r\n\r\n";

#[tokio::test]
async fn a_connection_serves_one_request_after_another() {
    let rig = Rig::open().await;
    let mut stream = TcpStream::connect(rig.address).await.unwrap();
    for _ in 0..3 {
        stream.write_all(LIVE).await.unwrap();
        assert_eq!(read_answer(&mut stream).await.unwrap().status, 200);
    }
    // A refused request does not close the connection either.
    stream
        .write_all(b"POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n")
        .await
        .unwrap();
    assert_eq!(read_answer(&mut stream).await.unwrap().status, 400);
    stream.write_all(LIVE).await.unwrap();
    assert_eq!(read_answer(&mut stream).await.unwrap().status, 200);
}

#[tokio::test]
async fn a_handler_that_panics_answers_500_on_a_connection_that_lives_on() {
    let rig = Rig::open().await;
    let mut stream = TcpStream::connect(rig.address).await.unwrap();
    rig.bed.group.panics.store(true, Ordering::Relaxed);
    let panics =
        b"POST /nacos/v3/admin/muster/cluster/transfer-leader HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n";
    stream.write_all(panics).await.unwrap();
    let answer = read_answer(&mut stream).await.unwrap();
    assert_eq!((answer.status, &answer.json()["error"]), (500, &"internal".into()));
    stream.write_all(LIVE).await.unwrap();
    assert_eq!(read_answer(&mut stream).await.unwrap().status, 200);
}

/// A server with a limit of one connection and one spare place. The returned connection uses up the limit.
async fn full() -> (Rig, TcpStream) {
    let rig = Rig::with(|config| config.connections_max = 1).await;
    rig.serve();
    let first = TcpStream::connect(rig.address).await.unwrap();
    (rig, first)
}

#[tokio::test]
async fn health_is_answered_above_the_limit_and_other_requests_wait_for_a_place() {
    let (rig, mut first) = full().await;
    first.write_all(LIST).await.unwrap();
    assert_eq!(read_answer(&mut first).await.unwrap().status, 200);
    let mut second = TcpStream::connect(rig.address).await.unwrap();
    second.write_all(LIVE).await.unwrap();
    assert_eq!(read_answer(&mut second).await.unwrap().status, 200);
    second.write_all(LIST).await.unwrap();
    let waiting = tokio::time::timeout(Duration::from_millis(200), read_answer(&mut second)).await;
    assert!(waiting.is_err(), "served above the limit");
    drop(first);
    assert_eq!(read_answer(&mut second).await.unwrap().status, 200);
}

#[tokio::test]
async fn slow_connections_of_every_kind_are_replaced_by_new_ones() {
    let post = "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: h\r\nContent-Length: 99\r\n\r\nserviceName=";
    let events: &[u8] = b"HEAD /nacos/v3/admin/muster/events HTTP/1.1\r\nHost: h\r\n\r\n";
    for begun in [&b""[..], b"GET /nacos", post.as_bytes(), LIST, events] {
        let (rig, mut slow) = full().await;
        slow.write_all(begun).await.unwrap();
        if begun == LIST || begun == events {
            read_answer(&mut slow).await.unwrap();
        }
        let mut newcomer = TcpStream::connect(rig.address).await.unwrap();
        newcomer.write_all(LIST).await.unwrap();
        tokio::time::pause();
        assert_eq!(read_answer(&mut newcomer).await.unwrap().status, 200);
        assert_eq!(slow.read(&mut [0; 1]).await.unwrap_or(0), 0, "it is closed");
        tokio::time::resume();
    }
}

#[tokio::test]
async fn unfinished_bodies_beyond_the_memory_for_them_are_refused() {
    let rig = Rig::open().await;
    let unfinished = async || {
        let mut stream = TcpStream::connect(rig.address).await.unwrap();
        let head =
            format!("POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: h\r\nContent-Length: {BODY_BYTES_MAX}\r\n\r\n");
        stream.write_all(head.as_bytes()).await.unwrap();
        let _ = stream.write_all(&vec![b'x'; BODY_BYTES_MAX - 1]).await;
        stream
    };
    let mut open = Vec::new();
    for _ in 0..12 {
        open.push(unfinished().await);
    }
    let answers = open.iter_mut().map(|stream| Box::pin(read_answer(stream)));
    let (refused, ..) = futures_util::future::select_all(answers).await;
    let refused = refused.unwrap();
    assert_eq!(refused.status, 503);
    assert!(
        refused.body.contains("no memory for more long requests"),
        "{}",
        refused.body
    );
    assert_eq!(
        rig.call("POST", "/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80")
            .await
            .status,
        200
    );
}

#[tokio::test]
async fn an_address_that_reads_no_long_lists_gets_no_more_of_them() {
    let rig = Rig::with(|config| {
        config.source_share = SourceShare {
            exempt: Networks::default(),
            ..SourceShare::default()
        };
    })
    .await;
    rig.serve();
    for host in 1..=250 {
        rig.register("long", &format!("10.0.0.{host}:80"), Kind::Ephemeral)
            .await;
    }
    let list = async |service: &str| {
        let path = format!("/v1/ns/instance/list?serviceName={service}");
        rig.call("GET", &path).await.status
    };
    let cached = Bytes::from(vec![0; UNREAD_CACHED_BYTES_MAX / 8]);
    let listings = &rig.handle.state().listings;
    let unread = [(); 4].map(|()| listings.count_cached([127, 0, 0, 1].into(), cached.clone()).unwrap());
    assert_eq!((list("long").await, list("short").await), (503, 200));
    drop(unread);
    assert_eq!(list("long").await, 200);
}

#[tokio::test]
async fn an_address_with_too_many_requests_has_to_wait_and_its_beats_and_probes_do_not() {
    let rig = Rig::with(|config| {
        config.source_share = SourceShare {
            requests_per_second_max: 1,
            exempt: Networks::default(),
            ..SourceShare::default()
        };
    })
    .await;
    rig.serve();
    for path in [
        "/nacos/v1/ns/instance/list?serviceName=s",
        "/eureka/apps",
        "/no/such/path",
    ] {
        // On a slow machine, two requests in a row can belong to different seconds.
        let refused = loop {
            let answer = rig.get_root(path).await;
            if answer.status != 200 && answer.status != 404 {
                break answer;
            }
        };
        assert_eq!(
            (refused.status, refused.header("retry-after")),
            (429, Some("1")),
            "{path}"
        );
    }
    let foreign = b"PUT /nacos/v1/ns/instance/beat HTTP/1.1\r\nHost: h\r\nOrigin: http://evil.example\r\n\r\n";
    eventually(
        "a beat of a foreign web page is refused because of the limit",
        async || rig.raw(foreign).await.status == 429,
    )
    .await;
    for _ in 0..3 {
        assert_eq!(rig.get_root("/health/live").await.status, 200);
        // Nacos's clients 1.x use this endpoint to check the server.
        assert_eq!(rig.call("GET", "/v1/ns/operator/metrics").await.status, 200);
        let beat = rig
            .call("PUT", "/v1/ns/instance/beat?serviceName=s&ip=10.0.0.1&port=80")
            .await;
        assert_eq!(beat.status, 200, "{}", beat.body);
    }
}

#[tokio::test]
async fn a_request_without_exactly_one_host_is_refused() {
    let rig = Rig::open().await;
    for (hosts, status) in [
        ("Host: a\r\n", 200),
        ("", 400),
        ("Host: a\r\nHost: a\r\n", 400),
        ("Host: a\r\nhost: b\r\n", 400),
        ("Host: a, b\r\n", 400),
        ("Host: a/b\r\n", 400),
    ] {
        let request = format!("GET /health/live HTTP/1.1\r\n{hosts}\r\n");
        assert_eq!(rig.raw(request.as_bytes()).await.status, status, "{hosts}");
    }
    assert_eq!(rig.raw(b"GET /health/live HTTP/1.0\r\n\r\n").await.status, 200);
}

#[tokio::test]
async fn the_next_request_must_arrive_within_75_seconds_of_the_last_answer() {
    let rig = Rig::open().await;
    let mut stream = TcpStream::connect(rig.address).await.unwrap();
    tokio::time::pause();
    for _ in 0..3 {
        // The pause between two heartbeats of an Eureka client.
        tokio::time::sleep(Duration::from_secs(30)).await;
        stream.write_all(LIVE).await.unwrap();
        assert_eq!(read_answer(&mut stream).await.unwrap().status, 200);
    }
    let answered = tokio::time::Instant::now();
    tokio::time::sleep(Duration::from_secs(20)).await;
    stream.write_all(&LIVE[..10]).await.unwrap();
    assert_eq!(stream.read(&mut [0; 1]).await.unwrap_or(0), 0, "it is closed");
    let waited = answered.elapsed().as_secs();
    // The paused time advances while the kernel delivers bytes. With the second request, 75 seconds would begin 20 seconds later.
    assert!((65..85).contains(&waited), "{waited} s");
}

#[tokio::test]
async fn shutdown_answers_running_requests_and_accepts_no_new_ones() {
    let rig = Rig::open().await;
    let mut idle = TcpStream::connect(rig.address).await.unwrap();
    idle.write_all(LIVE).await.unwrap();
    read_answer(&mut idle).await.unwrap();
    let mut busy = TcpStream::connect(rig.address).await.unwrap();
    let body = "serviceName=svc&ip=10.0.0.1&port=80";
    let head = format!(
        "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: h\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Expect: 100-continue\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    busy.write_all(head.as_bytes()).await.unwrap();
    // The server asks for the body, so the request is running.
    let mut asked = [0; 25];
    busy.read_exact(&mut asked).await.unwrap();
    assert!(asked.starts_with(b"HTTP/1.1 100"));
    rig.shutdown.begin();
    assert_eq!(
        idle.read(&mut [0; 1]).await.unwrap_or(0),
        0,
        "an idle connection is closed"
    );
    busy.write_all(body.as_bytes()).await.unwrap();
    read_answer(&mut busy).await.unwrap().is(200, "ok");
    assert_eq!(busy.read(&mut [0; 1]).await.unwrap_or(0), 0);
    assert!(rig.tasks.ended_within(PATIENCE).await);
    assert!(TcpStream::connect(rig.address).await.is_err());
}

#[tokio::test]
async fn a_connection_that_does_not_end_is_closed_when_the_drain_is_over() {
    let rig = Rig::open().await;
    let mut stuck = TcpStream::connect(rig.address).await.unwrap();
    let head = "POST /nacos/v1/ns/instance HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: 10\r\n\r\n";
    stuck.write_all(head.as_bytes()).await.unwrap();
    stuck.read_exact(&mut [0; 25]).await.unwrap();
    tokio::time::pause();
    rig.shutdown.begin();
    // Before the timeout for the body, which would also close it.
    assert!(rig.tasks.ended_within(Duration::from_secs(5)).await);
}
