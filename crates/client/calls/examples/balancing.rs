//! Compares balancers when one of five instances answers 200 ms later than the others, and measures how long a choice takes.
//!
//! `cargo run --profile bench -p muster-calls --example balancing`

#![allow(clippy::print_stdout, reason = "a benchmark prints its figures")]

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use muster_calls::{Body, CallError, Endpoint, Endpoints, Rule, ServiceClient, Settings};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use tonic::client::{Grpc, GrpcService};
use tonic::transport::{Channel, Endpoint as Address};
use tower::balance::p2c::Balance;
use tower::buffer::Buffer;
use tower::discover::ServiceList;
use tower::load::{CompleteOnResponse, PeakEwmaDiscover};

const INSTANCES: usize = 5;
const CALLS: u64 = 3_000;
const PAUSE: Duration = Duration::from_millis(10);

/// gRPC servers that return what they get after 2 ms, the first one after 202 ms.
struct Servers {
    ports: Vec<u16>,
    slow_calls: Arc<AtomicU64>,
    _tasks: JoinSet<()>,
}

impl Servers {
    async fn start() -> Self {
        let (mut ports, mut tasks) = (Vec::new(), JoinSet::new());
        let slow_calls = Arc::new(AtomicU64::new(0));
        for number in 0..INSTANCES {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
            ports.push(listener.local_addr().expect("an address").port());
            let slow_calls = (number == 0).then(|| slow_calls.clone());
            tasks.spawn(async move {
                let mut connections = JoinSet::new();
                while let Ok((stream, _)) = listener.accept().await {
                    // As gRPC servers do. Otherwise an answer can wait 40 ms for the confirmation of its first packet.
                    let _ = stream.set_nodelay(true);
                    let slow_calls = slow_calls.clone();
                    let service = service_fn(move |request| answer(request, slow_calls.clone()));
                    let server = http2::Builder::new(TokioExecutor::new());
                    connections.spawn(async move {
                        // A client that closes its connection is no error.
                        let _ = server.serve_connection(TokioIo::new(stream), service).await;
                    });
                }
            });
        }
        Self {
            ports,
            slow_calls,
            _tasks: tasks,
        }
    }

    fn addresses(&self) -> impl Iterator<Item = Address> {
        let address = |port| Address::from_shared(format!("http://127.0.0.1:{port}")).expect("an address");
        self.ports.iter().map(address)
    }

    /// Calls the servers for 30 s and prints a row of the table.
    async fn measure<S>(&self, name: &str, channel: S)
    where
        S: GrpcService<tonic::body::Body> + Clone,
        S::ResponseBody: hyper::body::Body<Data = Bytes> + Send + 'static,
        <S::ResponseBody as hyper::body::Body>::Error: Into<tonic::codegen::StdError>,
    {
        let call = |number| {
            let mut grpc = Grpc::new(channel.clone());
            async move {
                sleep(PAUSE * number).await;
                let begun = Instant::now();
                if grpc.ready().await.is_err() {
                    return None;
                }
                let codec = tonic_prost::ProstCodec::<String, String>::default();
                let path = PathAndQuery::from_static("/shop.Shop/Price");
                let answer = grpc.unary(tonic::Request::new("item".to_owned()), path, codec).await;
                answer.ok().map(|_| begun.elapsed())
            }
        };
        let calls = stream::iter((0..CALLS as u32).map(call)).buffer_unordered(CALLS as usize);
        let mut times: Vec<Duration> = calls.filter_map(async |time| time).collect().await;
        times.sort();
        let ms = |percent: usize| times[times.len() * percent / 100].as_secs_f64() * 1_000.0;
        let failed = CALLS - times.len() as u64;
        let slow = self.slow_calls.load(Ordering::Relaxed) as f64 * 100.0 / CALLS as f64;
        println!("{name:<34} {:>8.1} {:>8.1} {slow:>7.1} % {failed:>7}", ms(50), ms(99));
    }
}

async fn answer(request: Request<Incoming>, slow_calls: Option<Arc<AtomicU64>>) -> Result<Response<Body>, Infallible> {
    sleep(Duration::from_millis(if slow_calls.is_some() { 202 } else { 2 })).await;
    if let Some(slow_calls) = slow_calls {
        slow_calls.fetch_add(1, Ordering::Relaxed);
    }
    let content = request
        .into_body()
        .collect()
        .await
        .map(|body| body.to_bytes())
        .unwrap_or_default();
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    let mut response = Response::new(Body::wrap(
        Full::new(content).with_trailers(async { Some(Ok(trailers)) }),
    ));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert("content-type", grpc);
    Ok(response)
}

fn client(ports: &[u16], rule: Rule) -> ServiceClient {
    let instances: Vec<_> = ports.iter().map(|port| Endpoint::new("127.0.0.1", *port)).collect();
    let mut settings = Settings::default();
    settings.rule = rule;
    ServiceClient::new("shop", Endpoints::fixed(instances), settings)
}

#[tokio::main]
async fn main() {
    println!(
        "one of {INSTANCES} instances is 200 ms slower; {CALLS} calls, 100 each second, all balancers at the same time"
    );
    println!(
        "{:<34} {:>8} {:>8} {:>9} {:>7}",
        "balancer", "p50 ms", "p99 ms", "to slow", "failed"
    );
    // Each balancer has its own servers, and all of them suffer from the same other work of the machine.
    let (in_turn, by_latency) = (Servers::start().await, Servers::start().await);
    let (of_tonic, of_tower) = (Servers::start().await, Servers::start().await);
    let channels: Vec<Channel> = of_tower.addresses().map(|address| address.connect_lazy()).collect();
    let channels = ServiceList::new::<Request<tonic::body::Body>>(channels);
    let (first_time, decay) = (Duration::from_millis(30), Duration::from_secs(10));
    let measured =
        PeakEwmaDiscover::new::<Request<tonic::body::Body>>(channels, first_time, decay, CompleteOnResponse::default());
    let p2c = Buffer::new(Balance::new(measured), 1_024);
    tokio::join!(
        in_turn.measure("muster, RoundRobinRule", client(&in_turn.ports, Rule::RoundRobin)),
        of_tonic.measure("tonic, balance_list", Channel::balance_list(of_tonic.addresses())),
        of_tower.measure("tower, p2c with peak EWMA", p2c),
        by_latency.measure("muster, latency (default)", client(&by_latency.ports, Rule::Latency)),
    );

    println!("choices in 1 ms on one core, among 1,000 instances");
    let unknown = client(&Vec::from_iter(1..=1_000), Rule::Latency);
    println!("  that were never called: {:.0}", choices_in_1_ms(&unknown));
    for answer_ms in [2, 50] {
        let known = called(answer_ms).await;
        println!("  that answer after {answer_ms} ms: {:.0}", choices_in_1_ms(&known));
    }
}

/// Returns a client that has called each of its 1,000 instances. They are functions that answer after this time.
async fn called(answer_ms: u32) -> ServiceClient {
    let instances: Vec<_> = (1..=1_000).map(|port| Endpoint::new("127.0.0.1", port)).collect();
    let answer = tower::service_fn(move |_: Request<Body>| async move {
        sleep(Duration::from_millis(1) * answer_ms).await;
        Ok::<_, CallError>(Response::new(Body::empty()))
    });
    let client = ServiceClient::with_transport("shop", Endpoints::fixed(instances), Settings::default(), answer);
    let call = |_| {
        let client = &client;
        async move { client.get("/").await.is_ok() }
    };
    // 20 calls begin in a millisecond, which leaves time to answer them.
    let calls = stream::iter((0..10_000).map(call)).buffer_unordered(20 * answer_ms as usize);
    let answered: Vec<bool> = calls.collect().await;
    assert!(answered.into_iter().all(|it| it), "all calls are answered");
    client
}

fn choices_in_1_ms(client: &ServiceClient) -> f64 {
    let choices = 1_000_000;
    let begun = Instant::now();
    for _ in 0..choices {
        std::hint::black_box(client.choose());
    }
    f64::from(choices) / begun.elapsed().as_secs_f64() / 1_000.0
}
