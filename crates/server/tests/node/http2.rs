//! HTTP clients that begin with HTTP/2, without TLS.

use crate::papers::Authority;
use crate::process::Process;
use futures_util::future::join_all;
use h2::client::SendRequest;
use hyper::Request;
use hyper::body::Bytes;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=g";

struct Client {
    sender: SendRequest<Bytes>,
    _connection: JoinSet<Result<(), h2::Error>>,
}

impl Client {
    async fn connect(address: &str) -> Self {
        let socket = TcpStream::connect(address).await.unwrap();
        let (sender, connection) = h2::client::handshake(socket).await.unwrap();
        Self {
            sender,
            _connection: JoinSet::from_iter([connection]),
        }
    }

    async fn call(&self, method: &str, target: &str, body: &str) -> (u16, String) {
        let request = Request::builder()
            .method(method)
            .uri(format!("http://127.0.0.1{target}"));
        let mut sender = self.sender.clone().ready().await.unwrap();
        let (response, mut stream) = sender.send_request(request.body(()).unwrap(), body.is_empty()).unwrap();
        if !body.is_empty() {
            stream.send_data(body.to_owned().into(), true).unwrap();
        }
        let (head, mut body) = response.await.unwrap().into_parts();
        let mut bytes = Vec::new();
        while let Some(data) = body.data().await {
            let data = data.unwrap();
            body.flow_control().release_capacity(data.len()).unwrap();
            bytes.extend(data);
        }
        (head.status.as_u16(), String::from_utf8(bytes).unwrap())
    }
}

#[tokio::test]
async fn only_the_main_port_answers_the_http_apis_over_http2() {
    let process = Process::start(&[]);
    let (client, content) = (Client::connect(&process.http).await, "x".repeat(90_000));
    let form = format!("content={content}");
    for published in join_all((0..10).map(|_| client.call("POST", CONFIG, &form))).await {
        assert_eq!(published, (200, "true".to_owned()));
    }
    for answer in join_all((0..10).map(|_| client.call("GET", CONFIG, ""))).await {
        assert!(
            answer == (200, content.clone()),
            "{}, {} bytes",
            answer.0,
            answer.1.len()
        );
    }
    let at_grpc_port = Client::connect(&process.grpc).await;
    assert_eq!(at_grpc_port.call("GET", CONFIG, "").await.0, 415);
}

#[tokio::test]
async fn a_body_that_is_cut_off_by_a_reset_publishes_nothing() {
    let process = Process::start(&[]);
    let mut client = Client::connect(&process.http).await;
    let request = Request::post(format!("http://127.0.0.1{CONFIG}")).body(()).unwrap();
    let (_response, mut stream) = client.sender.send_request(request, false).unwrap();
    stream.send_data("content=the+first+half".into(), false).unwrap();
    // Each of these writes takes as long as the publication would.
    let other = "/nacos/v1/cs/configs?dataId=other&group=g";
    assert_eq!(client.call("POST", other, "content=1").await.0, 200);
    stream.send_reset(h2::Reason::NO_ERROR);
    assert_eq!(client.call("POST", other, "content=2").await.0, 200);
    assert_eq!(client.call("GET", CONFIG, "").await.0, 404);
}

#[tokio::test]
async fn the_seventeenth_open_request_of_a_connection_is_refused_with_a_reason() {
    let process = Process::start(&[]);
    let (mut client, mut open) = (Client::connect(&process.http).await, Vec::new());
    for _ in 0..16 {
        let request = Request::post(format!("http://127.0.0.1{CONFIG}")).body(()).unwrap();
        client.sender = client.sender.ready().await.unwrap();
        open.push(client.sender.send_request(request, false).unwrap());
    }
    let (status, reason) = client.call("GET", CONFIG, "").await;
    assert_eq!(
        (status, &*reason),
        (503, "this HTTP/2 connection has too many unanswered requests")
    );
    assert_eq!(client.call("HEAD", CONFIG, "").await, (503, String::new()));
    for (response, mut stream) in open {
        stream.send_data("content=whole".into(), true).unwrap();
        assert_eq!(response.await.unwrap().status(), 200);
    }
    assert_eq!(client.call("GET", CONFIG, "").await, (200, "whole".to_owned()));
}

#[tokio::test]
async fn a_request_over_http2_needs_its_permission() {
    let process = Process::start(&["--set=access.mode=enforced".to_owned()]);
    let client = Client::connect(&process.http).await;
    assert_eq!(client.call("GET", CONFIG, "").await.0, 403);
}

#[tokio::test]
async fn plaintext_for_grpc_does_not_open_http_apis_that_need_tls() {
    let authority = Authority::new();
    let (certificate, key) = authority.issue("server");
    let process = Process::start(&[
        format!("--tls-certificate={}", certificate.display()),
        format!("--tls-key={}", key.display()),
        "--set=tls.grpc_plaintext_too=true".to_owned(),
        "--set=grpc.on_main_port=true".to_owned(),
    ]);
    let client = Client::connect(&process.http).await;
    assert_eq!(client.call("GET", CONFIG, "").await.0, 415);
}
