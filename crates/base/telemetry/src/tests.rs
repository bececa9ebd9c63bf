//! Tests with spans of `tracing` and a collector on loopback.

use crate::ids::{SpanId, TraceId};
use crate::sw8::tests as sw8;
use crate::zipkin::{self, Kind, Span};
use crate::{Config, Exporters, Sampling, TraceContext, changed, current, propagate, propagate_with_sw8, start};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{HeaderMap, Request, Response, StatusCode};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::mpsc;
use tracing::dispatcher::{DefaultGuard, set_default};
use tracing_subscriber::layer::Identity;
use tracing_subscriber::prelude::*;

/// An HTTP server that passes on the bodies of its requests. The names of spans choose its answer, see [`answer`].
struct Collector {
    url: String,
    bodies: mpsc::UnboundedReceiver<Bytes>,
}

/// The answer to the request with this number, from 0.
fn answer(number: u64, is_zipkin: bool, body: &[u8]) -> Response<Full<Bytes>> {
    let has = |name: &str| body.windows(name.len()).any(|part| part == name.as_bytes());
    let answer = Response::builder().header("connection", "close");
    let (answer, content): (_, &[u8]) = if has("refused") {
        (answer.status(StatusCode::INTERNAL_SERVER_ERROR), b"")
    } else if has("busy always") || (has("busy once") && number == 0) {
        (
            answer.status(StatusCode::SERVICE_UNAVAILABLE).header("retry-after", 0),
            b"",
        )
    } else if has("busy for long") {
        (
            answer.status(StatusCode::TOO_MANY_REQUESTS).header("retry-after", 200),
            b"",
        )
    } else if has("rejected") {
        // Partial success with two rejected spans.
        (answer, b"\x0a\x02\x08\x02")
    } else if is_zipkin {
        (answer.status(StatusCode::ACCEPTED), b"")
    } else {
        (answer.status(StatusCode::NOT_FOUND), b"")
    };
    answer.body(Full::from(content)).unwrap()
}

impl Collector {
    async fn start() -> (Self, impl Future<Output = ()>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, bodies) = mpsc::unbounded_channel();
        let serving = async move {
            // Each connection has one request.
            for number in 0.. {
                let (stream, _) = listener.accept().await.unwrap();
                let sender = sender.clone();
                let service = service_fn(move |request: Request<Incoming>| {
                    let sender = sender.clone();
                    async move {
                        let is_right = request.uri().path() == "/api/v2/spans"
                            && request.headers()["content-type"] == "application/json";
                        let body = request.into_body().collect().await?.to_bytes();
                        let response = answer(number, is_right, &body);
                        sender.send(body).unwrap();
                        Ok::<_, hyper::Error>(response)
                    }
                });
                let connection =
                    hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service);
                let _ = connection.await;
            }
        };
        (Self { url, bodies }, serving)
    }

    fn spans(&mut self) -> Vec<Span> {
        let mut spans = Vec::new();
        while let Ok(body) = self.bodies.try_recv() {
            spans.extend(zipkin::decode(&body).unwrap());
        }
        spans
    }
}

/// Records the spans of this thread.
fn record(url: &str, traces_per_second: u32) -> (Exporters<HttpConnector>, DefaultGuard) {
    record_with(&Config {
        service_name: "Muster".to_owned(),
        address: "10.0.0.1:8848".parse().ok(),
        traces_per_second,
        zipkin: Some(url.parse().unwrap()),
        ..Config::default()
    })
}

fn record_with(config: &Config) -> (Exporters<HttpConnector>, DefaultGuard) {
    // The clock advances by a microsecond with each reading.
    let now_us = AtomicU64::new(1_000_000);
    let now_us = move || now_us.fetch_add(1, Ordering::Relaxed);
    let (recorder, exporters) = start(HttpConnector::new(), config, now_us).unwrap();
    let subscriber = tracing_subscriber::registry().with(recorder.layer());
    (exporters, set_default(&subscriber.into()))
}

/// Records the spans of `work`, and returns the spans that the collector receives.
async fn recorded(traces_per_second: u32, work: impl FnOnce()) -> Vec<Span> {
    let (mut collector, serving) = Collector::start().await;
    let (exporters, guard) = record(&collector.url, traces_per_second);
    work();
    drop(guard);
    tokio::select! {
        () = exporters.finish(Duration::from_secs(30)) => {}
        () = serving => {}
    }
    collector.spans()
}

fn named<'a>(spans: &'a [Span], name: &str) -> &'a Span {
    let mut found = spans.iter().filter(|span| span.name.as_deref() == Some(name));
    let span = found.next().unwrap_or_else(|| panic!("no {name} in {spans:?}"));
    assert!(found.next().is_none(), "more than one {name}");
    span
}

fn push(token: u64, outcome: &str) {
    let span = tracing::debug_span!(
        "push",
        namespace = "public",
        group = "g",
        service = "s",
        target = "10.0.0.9:5000",
        recipient = "r",
        token,
        outcome = tracing::field::Empty,
    );
    span.record("outcome", outcome);
}

#[tokio::test]
async fn a_registration_shows_its_commit_and_its_push() {
    let spans = recorded(10, || {
        let request = tracing::debug_span!("request", endpoint = "Register", service = "s", password = "secret");
        request.in_scope(|| {
            let propose = tracing::debug_span!("propose", bytes = 5);
            let context = current().unwrap().to_string();
            // The state machine runs in another task.
            let apply = || changed("public", "g", "s", &context);
            std::thread::scope(|threads| {
                let dispatch = tracing::dispatcher::get_default(Clone::clone);
                threads.spawn(move || tracing::dispatcher::with_default(&dispatch, apply));
            });
            push(1, "busy");
            push(1, "sent");
            propose.in_scope(|| tracing::debug!(stage = "committed", index = 7));
        });
        tracing::debug!(stage = "acknowledged", recipient = "r", token = 1);
    })
    .await;
    let (request, propose, push) = (
        named(&spans, "register"),
        named(&spans, "propose"),
        named(&spans, "push"),
    );
    assert_eq!((request.kind, request.parent_id), (Some(Kind::Server), None));
    assert_eq!(request.tags.keys().collect::<Vec<_>>(), ["service"]);
    let endpoint = request.local_endpoint.as_ref().unwrap();
    assert_eq!(
        (endpoint.service_name.as_deref(), endpoint.port),
        (Some("muster"), Some(8848))
    );
    assert_eq!(propose.parent_id, Some(request.id));
    assert_eq!(propose.annotations[0].value, "committed");
    assert_eq!((push.parent_id, push.trace_id), (Some(request.id), request.trace_id));
    assert_eq!(push.annotations[0].value, "acknowledged");
    assert!(
        push.tags.values().all(|value| value != "1"),
        "the token of a push is a secret"
    );
    assert!(request.duration_us > propose.duration_us);
}

#[tokio::test]
async fn a_push_is_in_the_trace_of_the_request_that_another_member_has_received() {
    let spans = recorded(0, || {
        changed("public", "g", "s", "000000000000000a-000000000000000b-1");
        push(1, "sent");
        tracing::debug!(stage = "acknowledged", recipient = "r", token = 1);
    })
    .await;
    let push = named(&spans, "push");
    assert_eq!((push.trace_id.low(), push.parent_id), (10, SpanId::new(11)));
}

#[tokio::test]
async fn only_a_recorded_request_has_a_context() {
    let spans = recorded(1, || {
        assert_eq!(current(), None);
        let request = || tracing::debug_span!("request", endpoint = "list");
        assert!(request().in_scope(current).is_some());
        assert_eq!(
            request().in_scope(current),
            None,
            "the limit for this second is used up"
        );
    })
    .await;
    assert_eq!(spans.len(), 1);
}

#[tokio::test]
async fn the_sender_decides_about_its_trace() {
    let request = |b3: &str| drop(tracing::debug_span!("request", endpoint = "list", b3));
    let spans = recorded(0, || {
        request("000000000000000a-000000000000000b-1");
        request("000000000000000c-000000000000000d-d");
        request("000000000000000e-000000000000000f-0");
        // The sender leaves the decision to this node, which starts no traces in this test.
        request("0000000000000001-0000000000000002");
    })
    .await;
    let shown = |span: &Span| (span.trace_id.low(), span.parent_id.unwrap().value(), span.debug);
    let shown: Vec<_> = spans.iter().map(shown).collect();
    assert_eq!(shown, [(10, 11, false), (12, 13, true)]);
}

#[tokio::test]
async fn senders_that_always_ask_for_a_recording_get_a_hundred_of_each_kind_in_a_second() {
    let spans = recorded(0, || {
        for _ in 0..300 {
            for endpoint in ["list", "beat"] {
                drop(tracing::debug_span!(
                    "request",
                    endpoint,
                    b3 = "000000000000000a-000000000000000b-1"
                ));
            }
        }
    })
    .await;
    let count = |name| spans.iter().filter(|span| span.name.as_deref() == Some(name)).count();
    assert_eq!((count("list"), count("beat")), (100, 100));
}

#[tokio::test]
async fn traces_for_debugging_have_a_limit_of_their_own_and_one_source_has_half_of_it() {
    let ask = |b3: &str, source: &str| {
        for _ in 0..200 {
            drop(tracing::debug_span!("request", endpoint = "list", b3, source));
        }
    };
    let spans = recorded(0, || {
        ask("000000000000000a-0000000000000001-1", "10.0.0.1");
        ask("000000000000000b-0000000000000001-d", "10.0.0.1");
        ask("000000000000000c-0000000000000001-d", "10.0.0.2");
        ask("000000000000000d-0000000000000001-d", "10.0.0.3");
    })
    .await;
    let of_trace = |trace| spans.iter().filter(|span| span.trace_id.low() == trace).count();
    assert_eq!([10, 11, 12, 13].map(of_trace), [50, 50, 50, 0]);
    assert!(spans.iter().all(|span| !span.tags.contains_key("source")));
}

#[tokio::test]
async fn a_request_that_is_not_recorded_has_no_recorded_parts() {
    let spans = recorded(1, || {
        for _ in 0..3 {
            let request = tracing::debug_span!("request", endpoint = "list");
            request.in_scope(|| drop(tracing::debug_span!("propose")));
        }
        // Work that belongs to no request.
        drop(tracing::debug_span!("apply", index = 3));
    })
    .await;
    let names: Vec<_> = spans.iter().map(|span| span.name.as_deref().unwrap()).collect();
    assert_eq!(names, ["propose", "list", "apply"]);
}

#[tokio::test]
async fn a_request_that_fails_is_recorded_above_the_limit_unless_its_sender_denies_it() {
    let request = |b3: &str, has_failed: bool| {
        let span = tracing::debug_span!("request", endpoint = "list", b3, error = tracing::field::Empty);
        span.in_scope(|| drop(tracing::debug_span!("propose")));
        if has_failed {
            span.record("error", true);
        }
    };
    let spans = recorded(1, || {
        // The first one uses up the limit, and is recorded with its part.
        request("", false);
        request("", false);
        request("000000000000000a-000000000000000b-0", true);
        request("000000000000000a-000000000000000b", true);
        (0..300).for_each(|_| request("", true));
    })
    .await;
    assert_eq!(spans.len(), 2 + 100);
    let failed: Vec<_> = spans.iter().filter(|span| span.trace_id.low() == 10).collect();
    assert_eq!((failed.len(), failed[0].parent_id), (1, SpanId::new(11)));
    assert_eq!(
        (failed[0].tags["error"].as_str(), failed[0].kind),
        ("true", Some(Kind::Server))
    );
    assert!(failed[0].duration_us > Some(1), "{failed:?}");
}

#[tokio::test]
async fn a_call_of_the_client_library_names_the_called_service_and_its_failure() {
    let spans = recorded(1, || {
        let call = tracing::debug_span!("call", service = "Stock", otel.name = "GET Stock");
        let attempt = || {
            let span = tracing::debug_span!(
                "attempt",
                peer.service = "Stock",
                instance = "10.0.0.7:80",
                http.response.status_code = tracing::field::Empty,
                otel.status_code = tracing::field::Empty,
            );
            span.record("http.response.status_code", 503);
            span.record("otel.status_code", "ERROR");
        };
        call.in_scope(attempt);
    })
    .await;
    let (call, attempt) = (named(&spans, "get stock"), named(&spans, "attempt"));
    assert_eq!((call.kind, call.tags["service"].as_str()), (None, "Stock"));
    assert_eq!((attempt.kind, attempt.parent_id), (Some(Kind::Client), Some(call.id)));
    let peer = attempt.remote_endpoint.as_ref().unwrap();
    assert_eq!((peer.service_name.as_deref(), peer.port), (Some("stock"), Some(80)));
    assert_eq!(attempt.tags["http.response.status_code"], "503");
    assert!(attempt.tags.contains_key("error") && !call.tags.contains_key("error"));
}

fn context_in(headers: &HeaderMap) -> Option<TraceContext> {
    TraceContext::read(|name| headers.get(name)?.to_str().ok())
}

#[tokio::test]
async fn a_called_service_continues_the_trace_of_the_request() {
    let mut headers = HeaderMap::new();
    let received = "000000000000000a-000000000000000b-d";
    headers.insert("b3", received.parse().unwrap());
    let spans = recorded(0, || {
        // These headers belong to another trace.
        let other = tracing::debug_span!(
            "request",
            endpoint = "other",
            b3 = "000000000000000c-000000000000000d-d"
        );
        other.in_scope(|| propagate(&mut headers));
        assert_eq!(headers["b3"], received);
        let request = tracing::debug_span!("request", endpoint = "pay", b3 = received);
        request.in_scope(|| propagate(&mut headers));
    })
    .await;
    let request = named(&spans, "pay");
    let context = context_in(&headers).unwrap();
    assert_eq!(context.ids, Some((request.trace_id, request.id)));
    assert_eq!((request.trace_id.low(), context.sampling), (10, Sampling::Debug));
}

#[tokio::test]
async fn a_called_service_begins_no_trace_in_the_middle_of_a_request_that_is_not_recorded() {
    let spans = recorded(0, || {
        let mut headers = HeaderMap::new();
        propagate(&mut headers);
        assert!(headers.is_empty(), "there is no request");
        let request = tracing::debug_span!("request", endpoint = "pay");
        request.in_scope(|| propagate(&mut headers));
        let denied = context_in(&headers).unwrap();
        assert_eq!(denied.sampling, Sampling::Denied);
        request.in_scope(|| propagate(&mut headers));
        assert_eq!(context_in(&headers), Some(denied));

        // The sender of this request has left the decision to this program.
        let undecided = "000000000000000a-000000000000000b";
        headers.clear();
        headers.insert("b3", undecided.parse().unwrap());
        let request = tracing::debug_span!("request", endpoint = "pay", b3 = undecided);
        request.in_scope(|| propagate(&mut headers));
        assert_eq!(headers["b3"], format!("{undecided}-0"));
    })
    .await;
    assert!(spans.is_empty());
}

#[tokio::test]
async fn spans_that_the_recorder_does_not_know_leave_the_decision_to_the_called_service() {
    let config = Config {
        zipkin: "http://127.0.0.1:1".parse().ok(),
        ..Config::default()
    };
    let (recorder, _exporters) = start(HttpConnector::new(), &config, || 0).unwrap();
    // The log of a program takes all spans.
    let subscriber = tracing_subscriber::registry()
        .with(recorder.layer())
        .with(Identity::new());
    let _guard = set_default(&subscriber.into());
    let mut headers = HeaderMap::new();
    tracing::info_span!(target: "shop", "job").in_scope(|| propagate(&mut headers));
    assert!(headers.is_empty(), "{headers:?}");
}

#[tokio::test]
async fn a_dead_collector_delays_nothing_and_its_spans_are_counted() {
    // Nobody listens there, and no other test can get the port.
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let url = format!("http://{}", closed.local_addr().unwrap());
    let (exporters, _guard) = record(&url, u32::MAX);
    let count = |outcome| crate::metrics::SPANS.with_label_values(&["zipkin", outcome]).get();
    let (dropped, failed) = (count("dropped"), count("failed"));
    for _ in 0..10_100 {
        drop(tracing::debug_span!("request", endpoint = "list"));
    }
    assert!(count("dropped") >= dropped + 100);
    exporters.finish(Duration::from_secs(30)).await;
    assert!(count("failed") > failed);
}

#[tokio::test]
async fn spans_are_sent_while_the_node_runs() {
    let (mut collector, serving) = Collector::start().await;
    let (mut exporters, _guard) = record(&collector.url, 10);
    drop(tracing::debug_span!("request", endpoint = "list"));
    let body = tokio::select! {
        body = collector.bodies.recv() => body.unwrap(),
        () = exporters.run() => unreachable!("it never ends"),
        () = serving => unreachable!("it never ends"),
    };
    assert_eq!(zipkin::decode(&body).unwrap().len(), 1);
}

#[tokio::test]
async fn a_collector_that_has_failed_gets_the_next_spans() {
    let (mut collector, serving) = Collector::start().await;
    let (mut exporters, _guard) = record(&collector.url, 10);
    let sending = async {
        for endpoint in ["refused", "list"] {
            drop(tracing::debug_span!("request", endpoint));
            let body = collector.bodies.recv().await.unwrap();
            let spans = zipkin::decode(&body).unwrap();
            assert_eq!((spans.len(), spans[0].name.as_deref()), (1, Some(endpoint)));
        }
    };
    tokio::select! {
        () = sending => {}
        () = exporters.run() => unreachable!("it never ends"),
        () = serving => unreachable!("it never ends"),
    }
}

#[tokio::test]
async fn a_busy_collector_gets_a_batch_again_while_the_node_runs() {
    let (mut collector, serving) = Collector::start().await;
    let (mut exporters, _guard) = record(&collector.url, 10);
    drop(tracing::debug_span!("request", endpoint = "busy once"));
    let receiving = async { (collector.bodies.recv().await, collector.bodies.recv().await) };
    tokio::select! {
        (first, second) = receiving => assert_eq!(first, second),
        () = tokio::time::sleep(Duration::from_secs(60)) => panic!("the batch was dropped"),
        () = exporters.run() => unreachable!("it never ends"),
        () = serving => unreachable!("it never ends"),
    }
}

#[tokio::test]
async fn a_batch_is_sent_five_times_at_most_and_not_before_the_time_that_the_collector_names() {
    for (endpoint, attempts) in [
        ("busy once", 2),
        ("busy always", 5),
        ("busy for long", 1),
        ("refused", 1),
    ] {
        let spans = recorded(10, || drop(tracing::debug_span!("request", endpoint))).await;
        assert_eq!(spans.len(), attempts, "{endpoint}");
    }
}

#[tokio::test]
async fn spans_that_a_collector_rejects_count_as_failed() {
    let (mut collector, serving) = Collector::start().await;
    let (exporters, _guard) = record_with(&Config {
        traces_per_second: 10,
        otlp: collector.url.parse().ok(),
        ..Config::default()
    });
    for _ in 0..5 {
        drop(tracing::debug_span!("request", endpoint = "rejected"));
    }
    tokio::select! {
        () = exporters.finish(Duration::from_secs(30)) => {}
        () = serving => unreachable!("it never ends"),
    }
    // No other test has this exporter.
    let count = |outcome| crate::metrics::SPANS.with_label_values(&["otlp", outcome]).get();
    assert_eq!((count("sent"), count("failed")), (3, 2));
    assert!(collector.bodies.try_recv().is_ok() && collector.bodies.try_recv().is_err());
}

/// Answers a request with one header, as the client library does, and makes a call for it. Returns the headers of the call.
fn relayed(name: &'static str, value: &str, is_in_scope: bool) -> HeaderMap {
    let received = HeaderMap::from_iter([(name.parse().unwrap(), value.parse().unwrap())]);
    let header = |wanted: &str| (wanted == name).then_some(value);
    let request = tracing::debug_span!(
        "request",
        endpoint = "pay",
        b3 = context_in(&received).map(tracing::field::display),
        traceparent = header("traceparent"),
        sw8 = header("sw8"),
    );
    let attempt = request.in_scope(|| tracing::debug_span!("attempt", instance = "10.0.0.7:80"));
    let mut headers = if is_in_scope { received } else { HeaderMap::new() };
    attempt.in_scope(|| propagate(&mut headers));
    headers
}

#[tokio::test]
async fn the_flag_for_random_ids_is_passed_on_as_it_has_arrived() {
    recorded(0, || {
        for (flags, is_in_scope) in [("01", true), ("02", true), ("03", true), ("01", false), ("03", false)] {
            let received = format!("00-463ac35c9f6413ad48485a3953bb6124-a2fb4a1d1a96d312-{flags}");
            let headers = relayed("traceparent", &received, is_in_scope);
            let sent = headers["traceparent"].to_str().unwrap();
            assert_eq!((&sent[..36], &sent[53..]), (&received[..36], flags));
        }
    })
    .await;
}

#[tokio::test]
async fn a_trace_of_skywalking_keeps_its_id_and_has_the_spans_of_this_program() {
    for is_in_scope in [true, false] {
        let mut headers = HeaderMap::new();
        let spans = recorded(0, || {
            headers = relayed("sw8", &sw8::header("1", sw8::TRACE), is_in_scope)
        })
        .await;
        let (request, attempt) = (named(&spans, "pay"), named(&spans, "attempt"));
        assert_eq!(request.trace_id, TraceId::from_skywalking(sw8::TRACE));
        assert_eq!(request.parent_id, Some(SpanId::from_skywalking(sw8::SEGMENT, 1)));
        let sent = sw8::fields(headers["sw8"].to_str().unwrap());
        assert_eq!(sent[..2], ["1", sw8::TRACE]);
        assert_eq!(SpanId::from_skywalking(&sent[2], sent[3].parse().unwrap()), attempt.id);
        assert_eq!([&sent[4], &sent[6], &sent[7]], ["muster", "pay", "10.0.0.7:80"]);
        headers.remove("sw8");
        assert_eq!(context_in(&headers).unwrap().ids, Some((attempt.trace_id, attempt.id)));
    }
}

#[tokio::test]
async fn sw8_is_passed_on_unchanged_if_this_program_records_nothing() {
    let spans = recorded(0, || {
        for is_in_scope in [true, false] {
            let received = sw8::header("0", sw8::TRACE);
            let headers = relayed("sw8", &received, is_in_scope);
            assert_eq!(
                (headers.len(), headers["sw8"].to_str().unwrap()),
                (1, received.as_str())
            );
        }
    })
    .await;
    assert!(spans.is_empty());
}

#[tokio::test]
async fn a_trace_that_has_no_sw8_gets_it_only_on_request() {
    recorded(1, || {
        let _request = tracing::debug_span!("request", endpoint = "pay").entered();
        let mut headers = HeaderMap::new();
        propagate(&mut headers);
        assert!(!headers.contains_key("sw8"));
        propagate_with_sw8(&mut headers);
        headers.remove("traceparent");
        assert_eq!(context_in(&headers), current());
    })
    .await;
}

#[test]
fn without_a_collector_nothing_is_recorded() {
    assert!(start(HttpConnector::new(), &Config::default(), || 0).is_none());
}
