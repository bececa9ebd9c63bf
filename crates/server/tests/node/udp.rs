//! What a node and the commands say about a subscriber that gets no UDP pushes.

use crate::process::{Process, muster, said};
use anyhow::ensure;
use muster_testkit::{Http, Spec, V1, eventually};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{TcpStream, UdpSocket};
use std::process::Stdio;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(60);

fn socket(ip: &str) -> UdpSocket {
    let socket = UdpSocket::bind((ip, 0)).unwrap();
    socket.set_read_timeout(Some(WITHIN)).unwrap();
    socket
}

/// Subscribes without a `User-Agent`, and returns the reason why there are no pushes.
fn subscribe(node: &Process, socket: &UdpSocket) -> Value {
    let address = socket.local_addr().unwrap();
    let (ip, port) = (address.ip(), address.port());
    let answer = node.ask(
        "GET",
        &format!("/nacos/v1/ns/instance/list?serviceName=orders&clientIP={ip}&udpPort={port}"),
        "",
    );
    let list: Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
    let reason = list["pollOnly"]["reason"].clone();
    assert_eq!(list["cacheMillis"], if reason.is_null() { 10_000 } else { 3_000 });
    reason
}

async fn until_reason(node: &Process, socket: &UdpSocket, expected: Value) {
    let has_it = || async {
        let reason = subscribe(node, socket);
        ensure!(reason == expected, "{reason}");
        Ok(())
    };
    eventually(WITHIN, "the reason to poll", has_it).await.unwrap();
}

fn printed(node: &Process, command: &[&str]) -> String {
    String::from_utf8(said(&[command, &["--server", &node.http]].concat()).stdout).unwrap()
}

#[tokio::test]
async fn a_subscriber_that_acknowledges_nothing_is_shown_as_polling_until_it_answers() {
    let (node, socket) = (Process::start(&[]), socket("127.0.0.1"));
    let instance = Spec::ephemeral("orders", "127.0.0.1", 9).with_lease_ms(5_000, 600_000, 600_000);
    let client = V1::new(Http::new(), node.http.clone());
    client.register(&instance).await.unwrap().ok().unwrap();
    until_reason(&node, &socket, json!("unanswered")).await;

    let listing = printed(&node, &["service", "subscribers", "orders"]);
    assert!(
        listing.contains("up to date, but does not answer pushes") && listing.contains("firewalls"),
        "{listing}"
    );
    let doctor = printed(&node, &["doctor"]);
    let named = format!("1 subscription, such as that of {}", socket.local_addr().unwrap());
    assert!(doctor.contains(&named), "{doctor}");

    let mut datagram = [0; 1_024];
    let (length, from) = socket.recv_from(&mut datagram).unwrap();
    let probe: Value = serde_json::from_slice(&datagram[..length]).unwrap();
    assert_eq!(probe["type"], "probe");
    let ack = json!({"type": "push-ack", "lastRefTime": probe["lastRefTime"]});
    socket.send_to(ack.to_string().as_bytes(), from).unwrap();
    until_reason(&node, &socket, Value::Null).await;
    for command in [["doctor"].as_slice(), &["service", "subscribers", "orders"]] {
        let text = printed(&node, command);
        assert!(!text.is_empty() && !text.contains("only polls"), "{text}");
    }
}

#[tokio::test]
async fn a_node_that_declines_to_push_says_why() {
    let flags = ["--set=udp.allowed=127.0.0.1/32", "--set=push.udp_subscriptions_max=2"];
    let node = Process::start(&flags.map(str::to_owned));
    let [allowed, forbidden, third] = ["127.0.0.1", "127.0.0.2", "127.0.0.1"].map(socket);
    assert_eq!(subscribe(&node, &allowed), Value::Null);
    assert_eq!(subscribe(&node, &forbidden), "not_allowed");
    assert_eq!(subscribe(&node, &third), "limit");
    node.ask(
        "PUT",
        "/nacos/v1/ns/operator/switches?entry=pushEnabled&value=false",
        "",
    );
    until_reason(&node, &allowed, json!("disabled")).await;
}

#[tokio::test]
async fn a_watch_without_pushes_says_that_it_only_polls_and_what_to_check() {
    let node = Process::start(&["--set=udp.allowed=127.0.0.2/32".to_owned()]);
    let notes = tempfile::NamedTempFile::new().unwrap();
    let mut watch = tokio::process::Command::from(muster());
    watch.args(["instance", "watch", "orders", "--server", &node.http]);
    watch.stdout(Stdio::null()).stderr(notes.reopen().unwrap());
    let _running = watch.kill_on_drop(true).spawn().unwrap();
    let has_note = || async {
        let text = std::fs::read_to_string(notes.path())?;
        ensure!(text.contains("only polls") && text.contains("udp.allowed"), "{text}");
        Ok(())
    };
    eventually(WITHIN, "the note of the watch", has_note).await.unwrap();
}

/// Registers instances that together fit into no datagram.
fn register_large_list(node: &Process) {
    let mut state = 1_u64;
    for port in 1..=200 {
        let mut noise = String::new();
        for _ in 0..50 {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            noise.push_str(&format!("{:016x}", (state >> 32) ^ state));
        }
        let lease = "preserved.heart.beat.timeout%3D600000,preserved.ip.delete.timeout%3D600000";
        let query = format!("serviceName=orders&ip=127.0.0.1&port={port}&metadata=noise%3D{noise},{lease}");
        assert!(
            node.ask("POST", &format!("/nacos/v1/ns/instance?{query}"), "")
                .ends_with("ok")
        );
    }
}

/// Returns the head and the body of the answer to a query.
fn query(node: &Process, parameters: &str, headers: &str) -> (String, Vec<u8>) {
    let mut stream = TcpStream::connect(&node.http).unwrap();
    let path = format!("/nacos/v1/ns/instance/list?serviceName=orders&{parameters}");
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: {}\r\n{headers}Connection: close\r\n\r\n",
        node.http
    )
    .unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    let body = answer.split_off(answer.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4);
    (String::from_utf8(answer).unwrap(), body)
}

#[test]
fn a_new_subscriber_and_the_operator_are_told_at_once_that_the_list_is_too_large() {
    let (node, socket) = (Process::start(&[]), socket("127.0.0.1"));
    register_large_list(&node);
    assert_eq!(subscribe(&node, &socket), "too_large");
    let listing = printed(&node, &["service", "subscribers", "orders"]);
    assert!(listing.contains("the list is too large to push"), "{listing}");
    let doctor = printed(&node, &["doctor"]);
    let named = format!(
        "too large for a UDP push for 1 subscription, such as that of {}",
        socket.local_addr().unwrap()
    );
    assert!(doctor.contains(&named), "{doctor}");
}

#[test]
fn a_large_list_is_compressed_only_for_clients_that_can_unpack_it() {
    let node = Process::start(&[]);
    register_large_list(&node);
    let plain = query(&node, "", "").1;
    for (agent, is_compressed) in [("curl/8.5.0", true), ("Nacos-Java-Client:v1.3.2", false)] {
        let (head, body) = query(&node, "", &format!("User-Agent: {agent}\r\nAccept-Encoding: gzip\r\n"));
        assert_eq!(head.contains("Content-Encoding: gzip"), is_compressed, "{head}");
        assert_eq!(body.len() < plain.len(), is_compressed);
    }
}

#[tokio::test]
async fn the_answer_to_a_poll_of_java_has_the_time_of_the_poll_and_other_subscribers_get_that_of_the_list() {
    let (node, socket) = (Process::start(&[]), socket("127.0.0.1"));
    let port = format!("udpPort={}", socket.local_addr().unwrap().port());
    let time_for = |agent: &str| {
        let list: Value = serde_json::from_slice(&query(&node, &port, &format!("User-Agent: {agent}\r\n")).1).unwrap();
        list["lastRefTime"].as_u64().unwrap()
    };
    let stamp = time_for("curl/8.5.0");
    let is_later = || async {
        ensure!(time_for("Nacos-Java-Client:v1.4.6") > stamp);
        Ok(())
    };
    eventually(WITHIN, "a later time", is_later).await.unwrap();
    assert_eq!(time_for("curl/8.5.0"), stamp);
}

#[test]
fn an_incomplete_opt_in_is_refused_by_name() {
    let node = Process::start(&[]);
    for (parameters, text) in [
        ("udpId=a", "udpId needs udpPort"),
        ("udpPort=9&udpMaxBytes=1200", "udpMaxBytes needs udpId"),
        ("udpPort=9&udpId=a&udpMaxBytes=511", "from 512 to 65507"),
        ("udpPort=9&udpId=a&udpMaxBytes=-1", "from 512 to 65507"),
        ("udpPort=9&udpId=a&udpMaxBytes=abc", "udpMaxBytes must be"),
        ("udpPort=9&udpId=a&udpNotice=abc", "udpNotice must be"),
    ] {
        let (head, body) = query(&node, parameters, "");
        assert!(
            head.contains(" 400 ") && String::from_utf8_lossy(&body).contains(text),
            "{parameters}: {head}"
        );
    }
}

#[test]
fn a_single_node_takes_the_address_for_hellos_from_the_request_unless_a_proxy_has_sent_it() {
    let node = Process::start(&["--set=access.mode=open".to_owned()]);
    let named = |headers: &str| {
        let mut stream = TcpStream::connect(&node.http).unwrap();
        let path = "/nacos/v1/ns/instance/list?serviceName=orders&udpPort=9&udpId=a";
        write!(
            stream,
            "GET {path} HTTP/1.1\r\nHost: front:18848\r\n{headers}Connection: close\r\n\r\n"
        )
        .unwrap();
        let answer = std::io::read_to_string(stream).unwrap();
        let list: Value = serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap();
        list["udp"]["host"].clone()
    };
    assert_eq!(named(""), "front");
    assert_eq!(named("X-Forwarded-For: 127.0.0.1\r\n"), "127.0.0.1");
}
