//! Traces that real nodes send to a collector.

use anyhow::Context;
use muster_telemetry::zipkin::{self, Span};
use muster_testkit::{Cluster, GrpcClient, PATIENCE, Spec, Subscriber, cluster_prepared, eventually, login};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Takes what nodes send to Zipkin.
struct Collector {
    url: String,
    spans: Arc<Mutex<Vec<Span>>>,
    _serving: JoinSet<()>,
}

impl Collector {
    async fn start() -> anyhow::Result<Self> {
        let listener = TcpListener::bind((LOOPBACK, 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let spans = Arc::new(Mutex::new(Vec::new()));
        let (mut serving, taken) = (JoinSet::new(), spans.clone());
        serving.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                let spans = taken.clone();
                connections.spawn(async move {
                    // The node may end the connection at any time.
                    let _ = take(stream, &spans).await;
                });
            }
        });
        Ok(Self {
            url,
            spans,
            _serving: serving,
        })
    }

    /// The trace with a push of this service, once it is complete.
    fn trace(&self, service: &str) -> anyhow::Result<Vec<Span>> {
        let spans = self.spans.lock().expect("no panic");
        let is_push = |span: &&Span| {
            span.name.as_deref() == Some("push") && span.tags.get("service").is_some_and(|name| name == service)
        };
        let push = spans.iter().find(is_push).context("no push")?;
        let trace: Vec<_> = spans
            .iter()
            .filter(|span| span.trace_id == push.trace_id)
            .cloned()
            .collect();
        let begins = trace.iter().any(|span| span.parent_id.is_none());
        begins.then_some(trace).context("the request is missing")
    }
}

async fn take(stream: TcpStream, spans: &Mutex<Vec<Span>>) -> anyhow::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut length = 0;
        loop {
            let mut line = String::new();
            anyhow::ensure!(stream.read_line(&mut line).await? > 0, "the end");
            if line == "\r\n" {
                break;
            }
            if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse()?;
            }
        }
        let mut body = vec![0; length];
        stream.read_exact(&mut body).await?;
        spans.lock().expect("no panic").extend(zipkin::decode(&body)?);
        stream
            .write_all(b"HTTP/1.1 202 Accepted\r\ncontent-length: 0\r\n\r\n")
            .await?;
    }
}

/// Sends a request that belongs to a trace.
async fn ask_as_part_of(trace: &str, address: &str) -> anyhow::Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    let login = login::header();
    let request = format!(
        "GET /nacos/v1/ns/instance/list?serviceName=any HTTP/1.1\r\nHost: {address}\r\n{login}\
         traceparent: 00-{trace}-000000000000000b-01\r\nConnection: close\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    anyhow::ensure!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    Ok(())
}

fn notes(trace: &[Span], name: &str) -> Vec<String> {
    let spans = trace.iter().filter(|span| span.name.as_deref() == Some(name));
    spans
        .flat_map(|span| &span.annotations)
        .map(|note| note.value.clone())
        .collect()
}

/// Registers an instance at a node. Clients of this node and of another one subscribe to the service. Returns the trace with the pushes to
/// both.
async fn register(
    cluster: &Cluster,
    collector: &Collector,
    node: u64,
    service: &str,
    is_persistent: bool,
) -> anyhow::Result<Vec<Span>> {
    let v1 = cluster.v1(node);
    let mut subscribers = Vec::new();
    for at in [&v1, &cluster.v1(node % 3 + 1)] {
        let subscriber = Subscriber::bind(LOOPBACK).await?;
        at.subscribe(service, "127.0.0.1", subscriber.port).await?;
        subscribers.push(subscriber);
    }
    let spec = match is_persistent {
        true => Spec::persistent(service, "10.0.0.1", 1),
        false => Spec::ephemeral(service, "10.0.0.1", 1),
    };
    v1.register(&spec).await?.ok()?;
    for subscriber in &subscribers {
        let pushed = subscriber.until(PATIENCE, |push| push.list.all.contains("10.0.0.1:1"));
        pushed.await?;
    }
    let found = eventually(PATIENCE, "the trace of the registration", || async {
        let trace = collector.trace(service)?;
        anyhow::ensure!(notes(&trace, "push").len() == 2, "{trace:?}");
        Ok(trace)
    });
    found.await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_trace_shows_the_commit_of_a_registration_and_the_acks_of_its_pushes_from_all_nodes() {
    let collector = Collector::start().await.unwrap();
    let setting = format!("tracing.zipkin={}", collector.url);
    let cluster = cluster_prepared(3, &["--set", &setting], |_| Ok(())).await.unwrap();
    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    ask_as_part_of(trace, &cluster.address(1)).await.unwrap();
    let is_child =
        |span: &Span| span.trace_id.to_string() == trace && span.parent_id.is_some_and(|id| id.value() == 11);
    let found = eventually(PATIENCE, "a part of the trace of the sender", || async {
        let spans = collector.spans.lock().expect("no panic");
        spans.iter().any(is_child).then_some(()).context("it is missing")
    });
    found.await.unwrap();
    for node in cluster.ids() {
        for is_persistent in [false, true] {
            let (cluster, collector, mut attempts) = (&cluster, &collector, 0);
            // A node can also learn of a change when it compares its instances with another node, which is rare. Its push is in no trace
            // then.
            let found = eventually(2 * PATIENCE, "a trace with the pushes of two nodes", || {
                attempts += 1;
                let service = format!("traced-{node}-{is_persistent}-{attempts}");
                async move { register(cluster, collector, node, &service, is_persistent).await }
            });
            let trace = found.await.unwrap();
            assert_eq!(notes(&trace, "push"), ["acknowledged"; 2], "{trace:?}");
            if is_persistent {
                assert_eq!(notes(&trace, "propose"), ["committed", "applied"], "{trace:?}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_trace_names_a_paused_subscriber_that_does_not_acknowledge() {
    let collector = Collector::start().await.unwrap();
    let setting = format!("tracing.zipkin={}", collector.url);
    let cluster = cluster_prepared(1, &["--set", &setting], |_| Ok(())).await.unwrap();
    let mut clients = Vec::new();
    for _ in 0..3 {
        let client = GrpcClient::connect(&cluster.grpc_address(1)).await.unwrap();
        client.subscribe("paused").await.unwrap();
        clients.push(client);
    }
    clients[0].freeze();
    // The name of a connection ends with the port of the client.
    let (_, port) = clients[0].name.rsplit_once('_').unwrap();
    let address = format!("127.0.0.1:{port}");
    let spec = Spec::ephemeral("paused", "10.0.0.1", 1);
    cluster.v1(1).register(&spec).await.unwrap().ok().unwrap();
    let found = eventually(PATIENCE, "the trace names the paused subscriber", || async {
        let trace = collector.trace("paused")?;
        let is_late = |span: &&Span| span.tags.get("error").is_some_and(|error| error == "not acknowledged");
        let mut late = trace.iter().filter(is_late);
        let is_named = late.any(|span| span.tags.get("target") == Some(&address));
        is_named.then_some(()).context("it is missing")
    });
    found.await.unwrap();
}
