//! How a client chooses among several servers. The servers are stubs.

use muster_model::{GroupName, Host, Instance, InstanceKey, Kind, NamespaceId, ServiceKey, ServiceName};
use muster_sdk::{Client, Config, Error, ServiceRecord};
use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use tokio::net::TcpSocket;

const ASKS_FOR_VERSION: &str = "GET /nacos/v1/console/server/state?";
const STATE: &str = concat!(r#"{"version":""#, env!("CARGO_PKG_VERSION"), r#""}"#);

/// Starts a server that always gives the same answer. Returns its address and the head of each request.
fn server(status: &'static str, body: &'static str) -> (String, Receiver<String>) {
    server_that(move |_| Some((status, body.to_owned())))
}

/// Starts a server that ends when `answer` returns `None` for the first line of a request.
fn server_that(answer: impl Fn(&str) -> Option<(&'static str, String)> + Send + 'static) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (heard, requests) = channel();
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            let Ok(mut connection) = connection else { return };
            let mut request = Vec::new();
            let mut byte = [0];
            while !request.ends_with(b"\r\n\r\n") && connection.read(&mut byte).is_ok_and(|read| read == 1) {
                request.push(byte[0]);
            }
            let text = String::from_utf8_lossy(&request);
            let line = text.lines().next().unwrap_or_default().to_owned();
            let Some((status, body)) = answer(&line) else { return };
            if heard.send(text.into_owned()).is_err() {
                return;
            }
            let length = body.len();
            let answer = format!("HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}");
            let _ = connection.write_all(answer.as_bytes());
        }
    });
    (address, requests)
}

/// Returns an address without a server, and a socket that keeps other tests from getting it.
fn nobody() -> (String, TcpSocket) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    (socket.local_addr().unwrap().to_string(), socket)
}

/// Starts a server that tells its version, and closes the connection without an answer after any other request.
fn hanging_up() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            let Ok(mut connection) = connection else { return };
            let mut request = [0; 1024];
            let _ = connection.read(&mut request);
            if request.starts_with(ASKS_FOR_VERSION.as_bytes()) {
                let _ = write!(connection, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{STATE}");
            }
        }
    });
    address
}

fn client(servers: &[&str]) -> Client {
    Client::new(&Config {
        servers: servers.iter().map(|server| (*server).to_owned()).collect(),
        timeout: Duration::from_secs(5),
        ..Config::default()
    })
    .unwrap()
}

fn service() -> ServiceKey {
    let name = ServiceName::parse("svc").unwrap();
    ServiceKey::new(NamespaceId::public(), GroupName::default_group(), name)
}

fn instance() -> Instance {
    Instance::new(InstanceKey::new(Host::parse("10.0.0.1").unwrap(), 80), Kind::Persistent)
}

#[tokio::test]
async fn a_server_that_is_away_or_not_ready_is_passed_over_and_not_asked_first_again() {
    let (loading, asked) = server(
        "503 Service Unavailable",
        r#"{"error":"not_ready","message":"loading"}"#,
    );
    let (ready, heard) = server("200 OK", "ok");
    let (nobody, _kept) = nobody();
    let client = client(&[&nobody, &loading, &ready]);
    client.register(&service(), &instance()).await.unwrap();
    client.register(&service(), &instance()).await.unwrap();
    assert_eq!(asked.try_iter().count(), 1);
    let requests: Vec<_> = heard.try_iter().collect();
    assert_eq!(requests.len(), 2);
    assert!(
        requests[0].starts_with("POST /nacos/v1/ns/instance?"),
        "{}",
        requests[0]
    );
    assert!(
        requests[0].contains("serviceName=DEFAULT_GROUP%40%40svc"),
        "{}",
        requests[0]
    );
    assert!(requests[0].contains("ephemeral=false"), "{}", requests[0]);
}

#[tokio::test]
async fn only_the_servers_after_one_without_a_leader_are_told_that_the_call_has_waited() {
    let (loading, _heard) = server(
        "503 Service Unavailable",
        r#"{"error":"not_ready","message":"loading"}"#,
    );
    let (first, asked) = server(
        "500 Internal Server Error",
        "did not find the Leader node: no leader for 5.0s",
    );
    let (second, told) = server(
        "500 Internal Server Error",
        "did not find the Leader node: no leader for 0.0ns",
    );
    let refused = client(&[&loading, &first, &second])
        .register(&service(), &instance())
        .await;
    assert!(!asked.try_recv().unwrap().contains("muster-waited-for-leader"));
    assert!(told.try_recv().unwrap().contains("muster-waited-for-leader"));
    let said = refused.unwrap_err().to_string();
    assert!(said.ends_with("no leader for 5.0s"), "{said}");
}

#[tokio::test]
async fn a_refusal_is_final_and_contains_the_message_of_the_server() {
    let (first, _heard) = server("400 Bad Request", "Param 'ip' is required.");
    let (second, asked) = server("200 OK", "ok");
    let refused = client(&[&first, &second]).register(&service(), &instance()).await;
    let said = refused.unwrap_err().to_string();
    assert!(said.ends_with("answered 400: Param 'ip' is required."), "{said}");
    assert_eq!(asked.try_iter().count(), 0);
}

#[tokio::test]
async fn a_write_that_may_have_been_done_is_repeated_only_where_that_is_harmless() {
    let broken = hanging_up();
    let (second, asked) = server("200 OK", "ok");
    client(&[&broken, &second])
        .register(&service(), &instance())
        .await
        .unwrap();
    assert_eq!(asked.try_iter().count(), 1);
    let created = client(&[&broken, &second])
        .create_service(&service(), &ServiceRecord::default())
        .await;
    assert!(matches!(created, Err(Error::OutcomeUnknown { .. })), "{created:?}");
    assert_eq!(asked.try_iter().count(), 0);
}

#[tokio::test]
async fn a_server_is_asked_for_its_version_once_and_only_by_operators() {
    let (address, heard) = server_that(|line| match line.starts_with(ASKS_FOR_VERSION) {
        true => Some(("200 OK", STATE.to_owned())),
        false => Some(("200 OK", "ok".to_owned())),
    });
    let client = client(&[&address]);
    client.register(&service(), &instance()).await.unwrap();
    client.try_write().await.unwrap();
    client.try_write().await.unwrap();
    let asked: Vec<_> = heard
        .try_iter()
        .map(|head| head.starts_with(ASKS_FOR_VERSION))
        .collect();
    assert_eq!(asked, [false, true, false, false]);
}

#[tokio::test]
async fn if_no_server_answers_the_error_names_all_of_them() {
    let ((first, _kept), (second, _kept_too)) = (nobody(), nobody());
    let error = client(&[&first, &second]).cluster_status().await.unwrap_err();
    let said = error.to_string();
    assert!(said.contains(&first) && said.contains(&second), "{said}");
}

#[tokio::test]
async fn an_answer_other_than_ok_is_an_error() {
    let (odd, _heard) = server("200 OK", "<html>hello</html>");
    let answered = client(&[&odd]).register(&service(), &instance()).await;
    assert!(matches!(answered, Err(Error::BadAnswer { .. })), "{answered:?}");
}

/// The answer to a request for the state of a cluster with these members.
fn cluster_status(addresses: &[&str]) -> String {
    let member = |(index, address): (usize, &&str)| {
        let id = index + 1;
        format!(
            r#"{{"id":{id},"client_address":"{address}","peer_address":"h:1","role":"follower","voter":true,"alive":true,
            "ready":true,"last_seen_ms":null,"skew_ms":null,"matched_index":null,"reasons":[],"storage_warnings":[]}}"#
        )
    };
    let members: Vec<_> = addresses.iter().enumerate().map(member).collect();
    format!(
        r#"{{"local":1,"version":"0","standalone":false,"ready":true,"reasons":[],"role":"leader","term":1,"leader":1,
        "initialized":true,"last_log_index":1,"committed_index":1,"applied_index":1,"snapshot_index":0,"quorum_silent_ms":null,
        "fatal":null,"quorum":true,"epoch":1,"digest":"","services":0,"ephemeral_instances":0,"persistent_instances":0,
        "faults":[],"held_instances":0,"responsible_instances":0,"subscriptions":0,"members":[{}]}}"#,
        members.join(",")
    )
}

#[tokio::test]
async fn beats_continue_at_another_member_when_the_only_configured_server_fails() {
    let (member, requests) = server("200 OK", r#"{"code":10200,"clientBeatInterval":100}"#);
    let (nobody, _kept) = nobody();
    let members = cluster_status(&[&nobody, &member]);
    let (configured, _requests) = server_that(move |line| match line {
        line if line.starts_with("POST") => Some(("200 OK", "ok".to_owned())),
        line if line.starts_with("GET /nacos/v3/admin/muster/cluster?") => Some(("200 OK", members.clone())),
        line if line.starts_with(ASKS_FOR_VERSION) => Some(("200 OK", STATE.to_owned())),
        // It fails at the first beat.
        _ => None,
    });
    let mut instance = instance();
    instance.kind = Kind::Ephemeral;
    instance.metadata = [("preserved.heart.beat.interval".to_owned(), "100".to_owned())]
        .into_iter()
        .collect();
    #[allow(clippy::disallowed_methods, reason = "this test is not part of a simulation")]
    let beat = tokio::task::spawn_blocking(move || requests.recv_timeout(Duration::from_secs(30)));
    let until = async {
        let line = beat.await.unwrap().expect("a beat at the other member");
        assert!(line.starts_with("PUT /nacos/v1/ns/instance/beat?"), "{line}");
    };
    // The other member does not answer "ok" to the deregistration.
    let _ = client(&[&configured])
        .keep_registered(&service(), &instance, |_| {}, until)
        .await;
}

#[tokio::test]
async fn a_watch_that_moves_to_another_server_reports_its_list_although_that_looks_older() {
    let list = |time: u64, port: u16| {
        let host =
            format!(r#"{{"ip":"10.0.0.1","port":{port},"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true}}"#);
        format!(
            r#"{{"name":"DEFAULT_GROUP@@svc","clusters":"","cacheMillis":1000,"lastRefTime":{time},"hosts":[{host}]}}"#
        )
    };
    let (lagging, heard) = server_that(move |_| Some(("200 OK", list(2_000, 80))));
    let (current, _heard) = server_that(move |_| Some(("200 OK", list(1_000, 81))));
    let mut watch = client(&[&lagging, &current]).watch(service(), &[]);
    assert_eq!(watch.next().await.unwrap().instances[0].key.port, 80);
    // This ends the server.
    drop(heard);
    let next = tokio::time::timeout(Duration::from_secs(60), watch.next()).await;
    assert_eq!(
        next.expect("the list is dropped for good").unwrap().instances[0]
            .key
            .port,
        81
    );
}
