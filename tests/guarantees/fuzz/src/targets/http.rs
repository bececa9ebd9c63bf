//! HTTP requests.

use super::node::{node, reading};
use crate::input::{block_on, split};
use muster_auth::{Auth, Mode};
use muster_collector::Collector;
use muster_eureka::LazyEureka;
use muster_http::fuzzing::FuzzedHttp;
use muster_model::MemberId;
use muster_server::apis::{Parts, States};
use muster_transport::memory::Network;
use std::sync::Arc;

/// More calls find nothing more and take time.
const CALLS_MAX: usize = 8;
/// The first byte of an input that is sent unchanged.
const RAW: u8 = b'!';

/// The input: calls separated by zero bytes. Each is `METHOD target`, a line with the user agent, and a body. After `!`, the raw
/// bytes of a connection.
pub(crate) fn http(input: &[u8]) {
    let panics = FuzzedHttp::panics();
    block_on(async {
        let node = node();
        let (naming, clock) = (&node.naming, &node.clock);
        let open = muster_auth::Config {
            mode: Mode::Open,
            ..muster_auth::Config::default()
        };
        let auth =
            Auth::start(open, node.persistent.clone(), clock.clone(), &node.tasks).expect("the settings are valid");
        let parts = Parts {
            naming: naming.clone(),
            configs: muster_config::testing::store(naming.rights(), &node.persistent, clock, &node.tasks),
            auth: auth.clone(),
            transport: Network::new().join(MemberId(1)),
            link: Arc::default(),
            sites: Arc::default(),
            eureka: Arc::new(LazyEureka::new(naming.clone(), clock.clone())),
            connections: None,
            dns: None,
            may_have_served: false,
            caller_cache: std::time::Duration::ZERO,
            console_label: Default::default(),
            settings: Default::default(),
            tasks: node.tasks.clone(),
            balancer: None,
            collector: Some(Arc::new(Collector::new(muster_collector::Config::default()))),
        };
        let apis = |server: &_| States::new(server, parts).apis();
        let service = FuzzedHttp::new(naming.clone(), auth, clock.clone(), apis);
        if let Some(raw) = input.strip_prefix(&[RAW]) {
            service.answer(raw).await;
            return;
        }
        for call in input.split(|byte| *byte == 0).take(CALLS_MAX) {
            let before = reading(&node);
            let answer = service.answer(&request(call)).await;
            check(&answer, call);
            if is_refusal(call, &answer) {
                assert_eq!(
                    reading(&node),
                    before,
                    "a refused call changes nothing: {}",
                    shown(call)
                );
            }
        }
    });
    assert_eq!(FuzzedHttp::panics(), panics, "a handler panicked");
}

fn shown(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn request(call: &[u8]) -> Vec<u8> {
    let (line, rest) = split(call, b'\n');
    let (agent, body) = split(rest, b'\n');
    let (method, target) = split(line, b' ');
    let mut request = [
        method,
        b" /nacos",
        target,
        b" HTTP/1.1\r\nhost: node\r\nuser-agent: ",
        agent,
    ]
    .concat();
    request.extend_from_slice(format!("\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", body.len()).as_bytes());
    request.extend_from_slice(body);
    request
}

fn status(answer: &[u8]) -> Option<u16> {
    let line = answer.strip_prefix(b"HTTP/1.1 ")?;
    std::str::from_utf8(line.get(..3)?).ok()?.parse().ok()
}

/// The node has no quorum, so it accepts a beat and then asks the client to repeat it at another node. That is no refusal.
/// The beats of Nacos and Eureka are the only calls with `PUT` that get this answer.
fn is_refusal(call: &[u8], answer: &[u8]) -> bool {
    let is_sent_on = answer.ends_with(b"try another node, and come back if none answers");
    let is_accepted_beat = call.starts_with(b"PUT ") && is_sent_on;
    status(answer).is_none_or(|status| status >= 400) && !is_accepted_beat
}

/// Checks that there is an answer, and that a JSON answer is valid.
fn check(answer: &[u8], call: &[u8]) {
    assert!(
        status(answer).is_some(),
        "no answer to {}: {}",
        shown(call),
        shown(answer)
    );
    let Some(end) = answer.windows(4).position(|four| four == b"\r\n\r\n") else {
        panic!("the answer to {} has incomplete headers", shown(call));
    };
    let head = shown(&answer[..end]).to_ascii_lowercase();
    let body = &answer[end + 4..];
    let is_whole = !head.contains("transfer-encoding") && !call.starts_with(b"HEAD") && !body.is_empty();
    if is_whole && head.contains("content-type: application/json") {
        let read: Result<serde_json::Value, _> = serde_json::from_slice(body);
        assert!(
            read.is_ok(),
            "the answer to {} is not valid JSON: {}",
            shown(call),
            shown(body)
        );
    }
}
