//! A service in the middle of a trace. It answers each request with the answer of the next service, and sends its spans to a collector.
//!
//! `cargo run -p muster-sdk --features traces --example relay -- NAME PORT NEXT_IP:PORT ZIPKIN_URL`
#![allow(clippy::print_stdout, reason = "a program for the terminal")]

use http::{Request, Response};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use muster_sdk::calls::{Body, CallError, RequestScope, Settings};
use muster_sdk::{Endpoint, Endpoints, ServiceClient, Traces};
use std::net::SocketAddr;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tracing::Instrument;
use tracing_subscriber::prelude::*;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [name, port, next, zipkin] = &arguments[..] else {
        return Err("usage: relay NAME PORT NEXT_IP:PORT ZIPKIN_URL".into());
    };
    let traces = Traces::builder(name).zipkin(zipkin).sw8(true).start()?;
    tracing_subscriber::registry().with(traces.layer()).init();

    let next: SocketAddr = next.parse()?;
    let instances = Endpoints::fixed([Endpoint::new(next.ip().to_string(), next.port())]);
    let next = ServiceClient::new("next", instances, Settings::default());
    let listener = TcpListener::bind(("127.0.0.1", port.parse::<u16>()?)).await?;
    println!("listening on {}", listener.local_addr()?);
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await?;
        let next = next.clone();
        let service = service_fn(move |request| answer(next.clone(), request));
        connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
        while connections.try_join_next().is_some() {}
    }
}

async fn answer(next: ServiceClient, request: Request<Incoming>) -> Result<Response<Body>, CallError> {
    let span = Traces::request_span("GET /{path}", request.headers());
    let call = next.get(request.uri().path());
    RequestScope::of(request.headers()).run(call).instrument(span).await
}
