//! Sends the spans of a program to Zipkin.

use http::{HeaderMap, StatusCode};
use muster_sdk::calls::{Endpoint, Endpoints, RequestScope, Settings};
use muster_sdk::{Error, ServiceClient, Traces};
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tracing::Instrument;
use tracing::subscriber::set_default;
use tracing_subscriber::prelude::*;

/// Answers the next request. Returns its head and its body.
async fn answer(listener: &TcpListener) -> io::Result<(String, Vec<u8>)> {
    let (connection, _) = listener.accept().await?;
    let mut connection = BufReader::new(connection);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if connection.read_line(&mut head).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
    }
    let mut lengths = head.lines().filter_map(|line| line.strip_prefix("content-length: "));
    let length = lengths.find_map(|length| length.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    connection.read_exact(&mut body).await?;
    let answer = b"HTTP/1.1 202 Accepted\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
    connection.write_all(answer).await?;
    Ok((head, body))
}

/// Keeps the spans that arrive, by their ids. A client that got no answer sends them again.
async fn collect(zipkin: &TcpListener, spans: &RefCell<BTreeMap<String, Value>>) {
    loop {
        let Ok((head, body)) = answer(zipkin).await else {
            continue;
        };
        assert!(head.starts_with("POST /api/v2/spans HTTP/1.1\r\n"), "{head}");
        // `ann:secret`.
        assert!(head.contains("\r\nauthorization: Basic YW5uOnNlY3JldA==\r\n"), "{head}");
        let sent: Vec<Value> = serde_json::from_slice(&body).unwrap();
        let sent = sent.into_iter().map(|span| (span["id"].to_string(), span));
        spans.borrow_mut().extend(sent);
    }
}

#[tokio::test]
async fn a_request_and_the_calls_for_it_are_one_trace_in_zipkin() {
    let zipkin = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stock = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", zipkin.local_addr().unwrap());
    let traces = Traces::builder("Shop").zipkin(url).password("ann", "secret");
    let traces = traces.start().unwrap();
    let _guard = set_default(tracing_subscriber::registry().with(traces.layer()));

    let mut headers = HeaderMap::new();
    headers.insert("b3", "000000000000000a-000000000000000b-d".parse().unwrap());
    let instances = Endpoints::fixed([Endpoint::new("127.0.0.1", stock.local_addr().unwrap().port())]);
    let client = ServiceClient::new("Stock", instances, Settings::default());
    let calls = async {
        // Another library makes the first call.
        let mut headers = HeaderMap::new();
        let call = client.begin(&mut headers).await.unwrap();
        call.end(Ok(StatusCode::OK));
        (headers, client.get("/items/7").await.unwrap())
    };
    let work = async {
        let calls = RequestScope::of(&headers).run(calls);
        let calls = calls.instrument(Traces::request_span("GET /orders", &headers));
        let ((foreign, response), request) = tokio::join!(calls, answer(&stock));
        assert_eq!(response.status(), 202);
        traces.finish().await;
        (foreign, request.unwrap().0)
    };
    let spans = RefCell::default();
    let (foreign, called_with) = tokio::select! {
        sent = work => sent,
        () = collect(&zipkin, &spans) => unreachable!("it never ends"),
    };

    let spans = spans.into_inner();
    let named = |name: &str| {
        let found = spans.values().find(|span| span["name"] == name);
        found.unwrap_or_else(|| panic!("no {name} in {spans:?}"))
    };
    let (request, call, attempt) = (named("get /orders"), named("get stock"), named("attempt"));
    assert_eq!(request["parentId"], "000000000000000b");
    assert_eq!((&request["id"], &call["id"]), (&call["parentId"], &attempt["parentId"]));
    let other = named("stock");
    assert_eq!(other["parentId"], request["id"]);
    assert_eq!(
        foreign["b3"],
        format!("000000000000000a-{}-d", other["id"].as_str().unwrap())
    );
    for span in [attempt, other] {
        assert_eq!(span["remoteEndpoint"]["serviceName"], "stock");
    }
    for span in [request, call, attempt, other] {
        assert_eq!(span["traceId"], "000000000000000a");
        assert_eq!(span["debug"], Value::Bool(true));
        assert_eq!(span["localEndpoint"]["serviceName"], "shop");
    }
    let id = attempt["id"].as_str().unwrap();
    assert!(
        called_with.contains(&format!("\r\nb3: 000000000000000a-{id}-d\r\n")),
        "{called_with}"
    );
}

#[tokio::test]
async fn a_collector_needs_an_address_and_with_tls_an_authority() {
    let start = |url: &str| Traces::builder("shop").zipkin(url).start().map(drop);
    assert!(matches!(start("zipkin:9411"), Err(Error::BadCollector(_))));
    Traces::builder("shop").start().unwrap().finish().await;
}
