//! What a node and the commands say about a subscriber that gets no UDP pushes.

use crate::process::{Process, muster, said};
use anyhow::ensure;
use muster_testkit::{Http, Spec, V1, eventually};
use serde_json::{Value, json};
use std::net::UdpSocket;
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
