//! The webhook, with a server that accepts or refuses its requests.

use super::rig::Rig;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use muster_model::Kind;
use muster_naming::NamePattern;
use muster_operations::chat::Chat;
use muster_operations::events::Kinds;
use muster_operations::webhook::Webhook;
use muster_runtime::TaskKind;
use muster_transport::memory::Network;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{self, UnboundedReceiver};

/// The signature and the body of a request.
type Posted = (String, Bytes);

fn start(webhook: Webhook, rig: &Rig) {
    webhook.start(&rig.states().operations, rig.bed.naming.clone(), &rig.tasks);
}

/// Makes the node send changes to a server that gives these answers, and then always 200. Returns the requests that the server gets.
async fn hook(rig: &Rig, services: &str, events: &[&str], answers: &[StatusCode]) -> UnboundedReceiver<Posted> {
    let (url, posted) = server(rig, answers).await;
    start(webhook(&url, services, events), rig);
    posted
}

fn webhook(url: &str, services: &str, events: &[&str]) -> Webhook {
    let services = NamePattern::parse(services).unwrap();
    let events = events.iter().map(|event| (*event).to_owned());
    let mut webhook = Webhook::new(url, Some(b"key"), services, events.collect(), None).unwrap();
    webhook.pause = Duration::ZERO;
    webhook
}

/// Starts a server that gives these answers, and then always 200. It stops with the node. Returns its URL and the requests.
async fn server(rig: &Rig, answers: &[StatusCode]) -> (String, UnboundedReceiver<Posted>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/hook?key=secret", listener.local_addr().unwrap());
    let (sender, posted) = mpsc::unbounded_channel();
    let answers = Arc::new(Mutex::new(answers.iter().copied().collect::<VecDeque<_>>()));
    let (tasks, shutdown) = (rig.tasks.clone(), rig.shutdown.clone());
    let serving = async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (sender, answers) = (sender.clone(), answers.clone());
            let answer = service_fn(move |request: Request<Incoming>| {
                let (sender, answers) = (sender.clone(), answers.clone());
                async move {
                    let (head, body) = request.into_parts();
                    assert_eq!(head.uri, "/hook?key=secret");
                    let signature = head.headers["x-muster-signature"].to_str().unwrap().to_owned();
                    let _ = sender.send((signature, body.collect().await.unwrap().to_bytes()));
                    let mut response = Response::new(Full::<Bytes>::default());
                    *response.status_mut() = answers.lock().pop_front().unwrap_or(StatusCode::OK);
                    Ok::<_, Infallible>(response)
                }
            });
            let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), answer);
            tasks.spawn("connection", TaskKind::Contained, async move { drop(connection.await) });
        }
    };
    rig.tasks.spawn("hook", TaskKind::Contained, async move {
        tokio::select! {
            () = shutdown.begun() => {}
            () = serving => {}
        }
    });
    (url, posted)
}

/// Returns the next events, as `event name`.
async fn next(posted: &mut UnboundedReceiver<Posted>) -> Vec<String> {
    let (signature, body) = posted.recv().await.unwrap();
    assert!(signature.starts_with("sha256="), "{signature}");
    let body: Value = serde_json::from_slice(&body).unwrap();
    let text = |event: &Value, field: &str| event[field].as_str().unwrap().to_owned();
    let events = body["events"].as_array().unwrap().iter();
    events
        .map(|event| format!("{} {}", text(event, "event"), text(event, "name")))
        .collect()
}

#[tokio::test]
async fn only_a_webhook_that_wants_them_gets_the_changes_of_configurations() {
    for (kind, expected) in [("instance", "joined svc"), ("config", "config_published a")] {
        let rig = Rig::open().await;
        let (url, mut posted) = server(&rig, &[]).await;
        let mut webhook = webhook(&url, "", &[]);
        webhook.kinds = Kinds::parse([kind]).unwrap();
        rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
        let published = rig.call("POST", "/v1/cs/configs?dataId=a&group=g&content=x").await;
        published.is(200, "true");
        start(webhook, &rig);
        assert_eq!(next(&mut posted).await, [expected]);
        rig.call("DELETE", "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80")
            .await;
        rig.call("DELETE", "/v1/cs/configs?dataId=a&group=g").await;
        let last = if kind == "config" {
            "config_removed a"
        } else {
            "left svc"
        };
        assert_eq!(next(&mut posted).await, [last]);
    }
}

#[tokio::test]
async fn a_webhook_gets_the_wanted_changes_in_their_order() {
    let rig = Rig::open().await;
    let mut posted = hook(&rig, "^public/DEFAULT_GROUP/svc$", &["joined", "left"], &[]).await;
    rig.register("other", "10.0.0.1:80", Kind::Ephemeral).await;
    rig.register("svc", "10.0.0.1:80", Kind::Ephemeral).await;
    assert_eq!(next(&mut posted).await, ["joined svc"]);
    let disable = "/v3/admin/muster/instances?serviceName=svc&enabled=false";
    assert_eq!(rig.call("PUT", disable).await.status, 200);
    rig.call("DELETE", "/v1/ns/instance?serviceName=svc&ip=10.0.0.1&port=80")
        .await
        .is(200, "ok");
    assert_eq!(next(&mut posted).await, ["left svc"]);
}

#[tokio::test]
async fn a_webhook_gets_changes_again_after_a_failure_and_not_after_a_refusal() {
    let rig = Rig::open().await;
    let answers = [StatusCode::SERVICE_UNAVAILABLE, StatusCode::OK, StatusCode::FOUND];
    let mut posted = hook(&rig, "", &[], &answers).await;
    for (service, times) in [("a", 2), ("b", 1), ("c", 1)] {
        rig.register(service, "10.0.0.1:80", Kind::Ephemeral).await;
        for _ in 0..times {
            assert_eq!(next(&mut posted).await, [format!("joined {service}")]);
        }
    }
}

#[tokio::test]
async fn changes_that_a_server_never_accepts_do_not_block_later_ones() {
    let rig = Rig::open().await;
    let failures = [StatusCode::INTERNAL_SERVER_ERROR; 25];
    let mut posted = hook(&rig, "", &[], &failures).await;
    rig.register("a", "10.0.0.1:80", Kind::Ephemeral).await;
    for _ in failures {
        assert_eq!(next(&mut posted).await, ["joined a"]);
    }
    rig.register("b", "10.0.0.1:80", Kind::Ephemeral).await;
    assert_eq!(next(&mut posted).await, ["joined b"]);
}

#[tokio::test]
async fn a_webhook_gets_changes_from_another_member_if_the_first_one_does_not_reach_it() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    let mut posted = hook(&two, "", &[], &[]).await;
    let unreachable = webhook("http://127.0.0.1:1/", "", &[]);
    start(unreachable, &one);
    for service in ["a", "b"] {
        one.register(service, "10.0.0.1:80", Kind::Ephemeral).await;
        assert_eq!(next(&mut posted).await, [format!("joined {service}")]);
    }
}

/// The server reads the beginning of each request, and then closes the connection. It may have processed the changes.
#[tokio::test]
async fn another_member_sends_changes_only_after_three_requests_without_an_answer() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    let mut posted = hook(&two, "", &[], &[]).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    start(webhook(&url, "", &[]), &one);
    one.register("a", "10.0.0.1:80", Kind::Ephemeral).await;
    for _ in 0..3 {
        tokio::select! {
            accepted = listener.accept() => {
                let (mut stream, _) = accepted.unwrap();
                assert_eq!(stream.read(&mut [0]).await.unwrap(), 1);
            }
            _ = posted.recv() => panic!("the other member has sent them, too"),
        }
    }
    assert_eq!(next(&mut posted).await, ["joined a"]);
}

/// Otherwise the server would get old changes after new ones.
#[tokio::test]
async fn a_member_gives_up_what_the_server_has_not_accepted_when_another_one_sends() {
    let network = Network::new();
    let rig = Rig::member_of_two(2, &network).await;
    let (url, mut posted) = server(&rig, &[StatusCode::SERVICE_UNAVAILABLE]).await;
    rig.register("a", "10.0.0.1:80", Kind::Ephemeral).await;
    let changes = rig.bed.naming.watch_changes(true).next().await.unwrap();
    webhook(&url, "", &[]).deliver(changes, &rig.bed.naming, None).await;
    assert_eq!(next(&mut posted).await, ["joined a"]);
    assert!(posted.try_recv().is_err(), "the changes were sent again");
}

#[tokio::test]
async fn a_webhook_and_a_chat_learn_of_proposals_and_their_ends_without_the_contents() {
    for (chat, place) in [(None, "/events/0/event"), (Some(Chat::Feishu), "/content/text")] {
        let rig = Rig::open().await;
        let (url, mut posted) = server(&rig, &[]).await;
        let mut webhook = webhook(&url, "", &[]);
        webhook.kinds = Kinds::parse(["proposal"]).unwrap();
        webhook.chat = chat;
        start(webhook, &rig);
        let mut expect = async |id: &str, action: &str| {
            let body: Value = serde_json::from_slice(&posted.recv().await.unwrap().1).unwrap();
            let text = body.to_string();
            assert!(
                text.contains(id) && text.contains("public/DEFAULT_GROUP/a") && !text.contains("hush"),
                "{text}"
            );
            assert!(
                body.pointer(place).unwrap().as_str().unwrap().contains(action),
                "{text}"
            );
            assert_eq!(body["sign"].is_string(), chat.is_some());
        };
        for (decision, action) in [
            ("reject", "rejected"),
            ("withdraw", "withdrawn"),
            ("approve", "approved"),
        ] {
            let path = "/v3/admin/muster/proposed/config?dataId=a";
            let proposed = rig.form("PUT", path, r#"{"content":"hush"}"#).await.json();
            let id = proposed["proposal"].as_str().unwrap();
            expect(id, "created").await;
            rig.call("POST", &format!("/v3/admin/muster/proposal/{decision}?proposal={id}"))
                .await;
            expect(id, action).await;
        }
    }
}
