//! Tests of the whole client. Most instances are functions, and the time is simulated.

use crate::transport::Transport;
use crate::{
    Body, BreakerWindow, CallError, CallOptions, CircuitState, Counts, Endpoint, Endpoints, Event, Fallback, FirstList,
    RequestScope, Rule, ScopeLayer, ServiceClient, Services, Settings,
};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use http::uri::{Authority, PathAndQuery};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, Version};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn get(path: &str) -> Request<Body> {
    Request::get(path).body(Body::empty()).unwrap()
}

fn post(path: &str) -> Request<Body> {
    Request::post(path).body(Body::from("content")).unwrap()
}

fn instances(ports: impl IntoIterator<Item = u16>) -> Vec<Endpoint> {
    ports.into_iter().map(|port| Endpoint::new("127.0.0.1", port)).collect()
}

/// Returns a client whose instances are `answer`, a function that gets the request.
fn client<F>(
    endpoints: Vec<Endpoint>,
    settings: Settings,
    answer: impl Fn(Request<Body>) -> F + Clone + Send + Sync + 'static,
) -> ServiceClient
where
    F: Future<Output = Result<Response<Body>, CallError>> + Send + 'static,
{
    ServiceClient::with_transport("shop", Endpoints::fixed(endpoints), settings, tower::service_fn(answer))
}

fn port(request: &Request<Body>) -> u16 {
    request.uri().port_u16().unwrap()
}

fn status(code: u16) -> Result<Response<Body>, CallError> {
    Ok(Response::builder().status(code).body(Body::empty()).unwrap())
}

fn refused() -> Result<Response<Body>, CallError> {
    Err(CallError::Connect {
        instance: "127.0.0.1".to_owned(),
        reason: "refused".to_owned(),
    })
}

/// Makes 10,000 calls in 100 s to five instances, of which one needs 200 ms more. Returns the 99th percentile, and how many calls
/// the slow instance got.
async fn with_a_slow_instance(rule: Rule) -> (Duration, u64) {
    let settings = Settings {
        rule,
        ..Settings::default()
    };
    let client = client(instances(1..=5), settings, async |request: Request<Body>| {
        sleep(if port(&request) == 1 { ms(202) } else { ms(2) }).await;
        status(200)
    });
    let call = |number| {
        let client = &client;
        async move {
            sleep(ms(10 * number)).await;
            let begun = Instant::now();
            client.send(get("/")).await.unwrap();
            begun.elapsed()
        }
    };
    let mut times: Vec<Duration> = stream::iter((0..10_000_u64).map(call))
        .buffer_unordered(10_000)
        .collect()
        .await;
    times.sort();
    let slow = client.snapshot().instances[0].counts.of(Event::Success);
    (times[times.len() * 99 / 100], slow)
}

#[tokio::test(start_paused = true)]
async fn one_slow_instance_delays_few_calls() {
    let (in_turn, _) = with_a_slow_instance(Rule::RoundRobin).await;
    let (by_latency, slow) = with_a_slow_instance(Rule::Latency).await;
    assert!(in_turn >= 5 * by_latency, "{in_turn:?} {by_latency:?}");
    // The slow instance gets up to three calls at the start, before its response time is known. The time between further ones grows
    // to 30 s.
    assert!(slow <= 15, "{slow} of 10,000 calls went to the slow instance");
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_fails_every_second_call_is_ejected() {
    let count = Arc::new(AtomicUsize::new(0));
    let client = client(instances(1..=4), Settings::default(), move |request: Request<Body>| {
        let fails = port(&request) == 1 && count.fetch_add(1, Ordering::Relaxed).is_multiple_of(2);
        async move { status(if fails { 500 } else { 200 }) }
    });
    for _ in 0..400 {
        client.send(get("/")).await.unwrap();
    }
    let snapshot = client.snapshot();
    let ejected: Vec<bool> = snapshot.instances.iter().map(|one| one.ejected_for.is_some()).collect();
    assert_eq!(ejected, [true, false, false, false]);
    assert_eq!(snapshot.circuit, CircuitState::Closed);
}

#[tokio::test(start_paused = true)]
async fn weights_0_1_and_9_get_0_10_and_90_percent() {
    let mut three = instances(1..=3);
    for (endpoint, weight) in three.iter_mut().zip([0.0, 1.0, 9.0]) {
        endpoint.weight = weight;
    }
    let client = client(three, Settings::default(), async |_| {
        sleep(ms(1)).await;
        status(200)
    });
    for _ in 0..10_000 {
        client.send(get("/")).await.unwrap();
    }
    let calls: Vec<u64> = client
        .snapshot()
        .instances
        .iter()
        .map(|one| one.counts.of(Event::Success))
        .collect();
    assert_eq!(calls[0], 0);
    assert!((800..=1_200).contains(&calls[1]), "{calls:?}");
}

#[tokio::test(start_paused = true)]
async fn a_service_that_is_down_gets_one_trial_in_a_while_and_few_retries() {
    let is_down = Arc::new(AtomicBool::new(true));
    let down = is_down.clone();
    let client = client(instances(1..=3), Settings::default(), move |_| {
        let down = down.load(Ordering::Relaxed);
        async move { if down { refused() } else { status(200) } }
    });
    let call = async || {
        let mut request = get("/");
        let fallback = Fallback::for_request(&mut request);
        let answer = client.send(request).await.map(|_| "answer");
        fallback.or_else(answer, |_| async { Ok("fallback") }).await.unwrap()
    };
    let made = |counts: &Counts| counts.of(Event::Success) + counts.of(Event::Failure);
    for _ in 0..20 {
        assert_eq!(call().await, "fallback");
    }
    assert_eq!(client.snapshot().circuit, CircuitState::Open);
    assert_eq!(made(&client.snapshot().counts), 20);

    // While the circuit is open, the fallback answers at once.
    let begun = Instant::now();
    assert_eq!(call().await, "fallback");
    assert_eq!(begun.elapsed(), Duration::ZERO);

    // The pauses are 5, 10, 20 and 40 s, so 60 s have three trials.
    for _ in 0..6_000 {
        call().await;
        sleep(ms(10)).await;
    }
    let counts = client.snapshot().counts;
    assert_eq!(made(&counts), 23);
    assert!(counts.of(Event::Retry) * 5 <= 6_021, "{counts:?}");
    assert_eq!(counts.of(Event::FallbackSuccess), 6_021);

    is_down.store(false, Ordering::Relaxed);
    sleep(Duration::from_secs(60)).await;
    for _ in 0..3 {
        assert_eq!(call().await, "answer");
    }
    assert_eq!(client.snapshot().circuit, CircuitState::Closed);
}

#[tokio::test(start_paused = true)]
async fn the_hystrix_profile_limits_time_and_calls_as_hystrix_does() {
    let client = client(instances(1..=2), Settings::hystrix(), async |_| {
        sleep(Duration::from_secs(3_600)).await;
        status(200)
    });
    let begun = Instant::now();
    let calls = stream::iter((0..11).map(|_| client.send(post("/")))).buffer_unordered(11);
    let errors: Vec<CallError> = calls.map(|answer| answer.unwrap_err()).collect().await;
    assert_eq!(begun.elapsed().as_secs(), 1);
    assert!(
        matches!(errors[0], CallError::TooManyCalls { limit: 10, .. }),
        "{errors:?}"
    );
    assert!(
        errors[1..]
            .iter()
            .all(|error| matches!(error, CallError::Timeout { .. })),
        "{errors:?}"
    );
    let counts = client.snapshot().counts;
    assert_eq!(
        [counts.of(Event::Timeout), counts.of(Event::SemaphoreRejected)],
        [10, 1]
    );
    assert_eq!(client.snapshot().in_flight, 0);
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_call_is_no_failure() {
    let client = client(instances(1..=2), Settings::default(), async |_| {
        sleep(Duration::from_secs(3_600)).await;
        status(200)
    });
    for _ in 0..50 {
        tokio::time::timeout(ms(10), client.send(get("/"))).await.unwrap_err();
    }
    let snapshot = client.snapshot();
    assert_eq!((snapshot.circuit, snapshot.in_flight), (CircuitState::Closed, 0));
    assert_eq!(snapshot.counts.of(Event::Cancelled), 50);
}

#[tokio::test(start_paused = true)]
async fn a_request_goes_to_another_instance_if_that_does_no_harm() {
    let seen = Arc::new(parking_lot::Mutex::new(Vec::new()));
    let log = seen.clone();
    let client = client(instances(1..=2), Settings::default(), move |request: Request<Body>| {
        log.lock().push((
            port(&request),
            request.headers()["x-muster-attempt"].to_str().unwrap().to_owned(),
        ));
        let is_first = request.headers()["x-muster-attempt"] == "1";
        let answer = match request.uri().path() {
            _ if !is_first => status(200),
            "/busy" => status(503),
            _ => refused(),
        };
        async { answer }
    });
    let mut marked = post("/busy");
    CallOptions::new().idempotent().apply(&mut marked);
    for (request, expected, attempts) in [
        (get("/busy"), 200, 2),
        (post("/busy"), 503, 1),
        (marked, 200, 2),
        // The instance was not reached, so the request has had no effect.
        (post("/refused"), 200, 2),
    ] {
        let name = format!("{} {}", request.method(), request.uri());
        assert_eq!(client.send(request).await.unwrap().status(), expected, "{name}");
        let seen = std::mem::take(&mut *seen.lock());
        assert_eq!(seen.len(), attempts, "{name}");
        assert!(seen.len() == 1 || seen[0].0 != seen[1].0, "{name}: {seen:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_idempotent_request_whose_answer_is_late_is_also_sent_to_another_instance() {
    let settings = || Settings {
        hedge_after: Some(ms(50)),
        ..Settings::default()
    };
    let slow = client(instances(1..=2), settings(), async |_| {
        sleep(ms(60)).await;
        status(200)
    });
    for (request, retries) in [(post("/"), 0), (get("/"), 1)] {
        slow.send(request).await.unwrap();
        assert_eq!(slow.snapshot().counts.of(Event::Retry), retries);
    }

    // The first of these instances never answers. After one late call, the client avoids it.
    let client = client(instances(1..=2), settings(), async |request: Request<Body>| {
        if port(&request) == 1 {
            sleep(Duration::from_secs(3_600)).await;
        }
        status(200)
    });
    for _ in 0..100 {
        let begun = Instant::now();
        client.send(get("/")).await.unwrap();
        assert!(begun.elapsed() <= ms(51));
    }
    assert!(client.snapshot().counts.of(Event::Retry) <= 1);
}

#[tokio::test(start_paused = true)]
async fn an_instance_that_others_always_overtake_gets_no_calls_for_a_while() {
    let settings = Settings {
        hedge_after: Some(ms(50)),
        // It does not look at response times.
        rule: Rule::RoundRobin,
        ..Settings::default()
    };
    let client = client(instances(1..=3), settings, async |request: Request<Body>| {
        if port(&request) == 1 {
            sleep(Duration::from_secs(3_600)).await;
        }
        status(200)
    });
    for _ in 0..100 {
        client.send(get("/")).await.unwrap();
    }
    assert_eq!(client.snapshot().counts.of(Event::Retry), 5);
}

#[tokio::test(start_paused = true)]
async fn a_request_whose_answers_are_late_and_bad_is_sent_three_times_at_most() {
    let settings = Settings {
        hedge_after: Some(ms(50)),
        ..Settings::default()
    };
    let client = client(instances(1..=5), settings, async |_| {
        sleep(ms(60)).await;
        status(503)
    });
    assert_eq!(client.send(get("/")).await.unwrap().status(), 503);
    assert_eq!(client.snapshot().counts.of(Event::Retry), 2);
}

#[tokio::test(start_paused = true)]
async fn no_retry_goes_past_the_deadline_or_the_pause_that_the_service_asks_for() {
    let client = client(instances([1]), Settings::default(), async |_| {
        Ok(Response::builder()
            .status(503)
            .header("retry-after", "8")
            .body(Body::empty())
            .unwrap())
    });
    // The only instance asks for a pause of 8 s. The timeout is 10 s, so there is time for one retry.
    let begun = Instant::now();
    assert_eq!(client.send(get("/")).await.unwrap().status(), 503);
    assert_eq!(begun.elapsed().as_secs(), 8);
    let mut hasty = get("/");
    CallOptions::new().timeout(Duration::from_secs(5)).apply(&mut hasty);
    let begun = Instant::now();
    assert_eq!(client.send(hasty).await.unwrap().status(), 503);
    assert_eq!(begun.elapsed(), Duration::ZERO);
}

/// Makes 300 calls in 3 s to four instances, of which two never answer. Returns how many of them wait after each second.
async fn waiting_calls(request: fn(&str) -> Request<Body>, is_cut: bool) -> Vec<u32> {
    let answer = tower::service_fn(async |request: Request<Body>| {
        if port(&request) > 2 {
            pending::<()>().await;
        }
        status(200)
    });
    let reaches = move |instance: Authority| -> BoxFuture<'static, bool> {
        Box::pin(async move {
            sleep(ms(500)).await;
            !is_cut || instance.port_u16() <= Some(2)
        })
    };
    let transport = Transport {
        reaches: Some(Arc::new(reaches)),
        ..Transport::of(answer)
    };
    let settings = Settings {
        // It does not look at response times.
        rule: Rule::RoundRobin,
        ..Settings::default()
    };
    let endpoints = Endpoints::fixed(instances(1..=4));
    let client = ServiceClient::from_parts("shop".to_owned(), endpoints, settings, transport);
    let (mut calls, mut waiting) = (JoinSet::new(), Vec::new());
    for _ in 0..3 {
        for _ in 0..100 {
            let client = client.clone();
            // A call is in flight until its answer is dropped.
            calls.spawn(async move { drop(client.send(request("/")).await) });
            sleep(ms(10)).await;
        }
        waiting.push(client.snapshot().in_flight);
    }
    waiting
}

#[tokio::test(start_paused = true)]
async fn silent_instances_get_no_more_calls_after_a_second_if_they_cannot_be_reached() {
    for is_cut in [true, false] {
        let waiting = waiting_calls(post, is_cut).await;
        // All these calls wait until their timeout, so a further one to these instances would change the number.
        assert!(waiting[0] > 0);
        assert_eq!(waiting[0] == waiting[2], is_cut, "{waiting:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_idempotent_call_does_not_wait_for_an_instance_that_cannot_be_reached() {
    for is_cut in [true, false] {
        let waiting = waiting_calls(get, is_cut).await;
        assert_eq!(waiting[1..] == [0, 0], is_cut, "{waiting:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_waits_for_the_first_instance() {
    let (lists, receiver) = watch::channel(Arc::from([]));
    let service = tower::service_fn(async |_: Request<Body>| status(200));
    let client = ServiceClient::with_transport("shop", Endpoints::new(receiver), Settings::default(), service);
    let arrival = async {
        sleep(ms(400)).await;
        lists.send_replace(instances([1]).into());
    };
    let (answer, ()) = tokio::join!(client.send(get("/")), arrival);
    assert_eq!(answer.unwrap().status(), 200);

    // Later, only the first calls wait for the next one.
    lists.send_replace(Arc::from([]));
    for waited_ms in [500, 0] {
        let begun = Instant::now();
        let error = client.send(get("/")).await.unwrap_err();
        assert!(matches!(error, CallError::NoInstance { .. }), "{error:?}");
        assert!((ms(waited_ms)..=ms(waited_ms + 1)).contains(&begun.elapsed()));
    }
    assert_eq!(client.snapshot().circuit, CircuitState::Closed);
}

#[tokio::test(start_paused = true)]
async fn a_call_waits_for_a_first_list_that_is_on_its_way_and_tells_why_there_is_none() {
    let (lists, receiver) = watch::channel(Arc::from([]));
    let first = watch::Sender::new(FirstList::Expected);
    let endpoints = Endpoints::new(receiver).with_first_list(first.subscribe());
    let service = tower::service_fn(async |_: Request<Body>| status(200));
    let client = ServiceClient::with_transport("shop", endpoints, Settings::default(), service);
    let call_until = async |ports: &[u16], end: FirstList| {
        first.send_replace(FirstList::Expected);
        let source = async {
            sleep(ms(3_000)).await;
            if !ports.is_empty() {
                lists.send_replace(instances(ports.iter().copied()).into());
            }
            first.send_replace(end);
        };
        let begun = Instant::now();
        let (answer, ()) = tokio::join!(client.get("/"), source);
        assert_eq!(begun.elapsed().as_secs(), 3);
        answer
    };
    let error = call_until(&[], FirstList::Settled).await.unwrap_err();
    assert!(matches!(error, CallError::NoInstance { .. }), "{error:?}");
    let error = call_until(&[], FirstList::Refused("wrong password".to_owned()))
        .await
        .unwrap_err();
    assert_eq!(
        error.to_string(),
        "the registry does not give the instances of service shop: wrong password"
    );
    assert_eq!(call_until(&[1], FirstList::Settled).await.unwrap().status(), 200);
}

#[tokio::test]
async fn a_dropped_client_stops_watching_its_list() {
    let (lists, receiver) = watch::channel(Arc::from([]));
    drop(ServiceClient::new(
        "shop",
        Endpoints::new(receiver),
        Settings::default(),
    ));
    tokio::time::timeout(Duration::from_secs(60), lists.closed())
        .await
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn equal_requests_of_one_scope_share_an_answer() {
    let count = Arc::new(AtomicUsize::new(0));
    let client = client(instances([1]), Settings::default(), move |_| {
        let number = count.fetch_add(1, Ordering::Relaxed);
        async move {
            sleep(ms(10)).await;
            Ok(Response::new(Body::from(number.to_string())))
        }
    });
    let read = async |path: &str| {
        let mut request = get(path);
        CallOptions::new().cached().apply(&mut request);
        client
            .send(request)
            .await
            .unwrap()
            .into_body()
            .collect(10)
            .await
            .unwrap()
    };
    let both = RequestScope::default()
        .run(async { tokio::join!(read("/a"), read("/a")) })
        .await;
    assert_eq!((&both.0[..], &both.1[..]), (&b"0"[..], &b"0"[..]));
    let other = RequestScope::default()
        .run(async { (read("/a").await, read("/b").await) })
        .await;
    assert_eq!((&other.0[..], &other.1[..]), (&b"1"[..], &b"2"[..]));
    assert_eq!(read("/a").await, "3", "without a scope there is no cache");
    assert_eq!(client.snapshot().counts.of(Event::ResponseFromCache), 1);
}

#[tokio::test(start_paused = true)]
async fn requests_with_different_bodies_share_no_answer() {
    let client = client(instances([1]), Settings::default(), async |request: Request<Body>| {
        Ok(Response::new(request.into_body()))
    });
    let ask = async |body: &'static str| {
        let mut request = get("/search");
        CallOptions::new().cached().apply(&mut request);
        *request.body_mut() = Body::from(body);
        let answer = client.send(request).await.unwrap();
        answer.into_body().collect(10).await.unwrap()
    };
    let both = RequestScope::default()
        .run(async { (ask("a").await, ask("b").await) })
        .await;
    assert_eq!((&both.0[..], &both.1[..]), (&b"a"[..], &b"b"[..]));
}

#[tokio::test(start_paused = true)]
async fn a_call_carries_the_deadline_and_the_trace_of_the_request_that_it_belongs_to() {
    let client = client(instances([1]), Settings::default(), async |request: Request<Body>| {
        assert_eq!(request.headers()["x-muster-timeout-ms"], "300");
        assert_eq!(request.headers()["traceparent"], "00-1-2-01");
        sleep(Duration::from_secs(3_600)).await;
        status(200)
    });
    let mut incoming = HeaderMap::new();
    incoming.insert("x-muster-timeout-ms", "300".parse().unwrap());
    incoming.insert("traceparent", "00-1-2-01".parse().unwrap());
    let begun = Instant::now();
    let answer = RequestScope::of(&incoming).run(client.send(get("/"))).await;
    assert!(matches!(answer, Err(CallError::DeadlineExceeded { .. })), "{answer:?}");
    assert!((ms(300)..=ms(301)).contains(&begun.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn a_call_of_another_library_carries_the_earlier_one_of_two_deadlines() {
    let client = client(instances([1]), Settings::default(), async |_| status(200));
    for (own, of_the_scope, expected) in [
        (Some("100"), Some(300), Some("100")),
        (Some("300"), Some(100), Some("100")),
        (None, Some(300), Some("300")),
        (Some("100"), None, Some("100")),
        (None, None, None),
    ] {
        let mut headers = HeaderMap::new();
        if let Some(own) = own {
            headers.insert("x-muster-timeout-ms", HeaderValue::from_static(own));
        }
        let scope = RequestScope::default();
        let scope = match of_the_scope {
            Some(count) => scope.with_timeout(ms(count)),
            None => scope,
        };
        scope.run(client.begin(&mut headers)).await.unwrap();
        let sent = headers.get("x-muster-timeout-ms").map(|value| value.to_str().unwrap());
        assert_eq!(sent, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_trace_headers_of_a_request_are_passed_on_without_a_change() {
    let client = client(instances([1]), Settings::default(), async |request: Request<Body>| {
        let mut response = Response::new(Body::empty());
        *response.headers_mut() = request.headers().clone();
        Ok(response)
    });
    // A trace that nobody records, one of SkyWalking, one for debugging, and one with two `tracestate` headers.
    let requests: [&[(&str, &str)]; 4] = [
        &[("b3", "0")],
        &[
            ("sw8", "1-YQ==-Yg==-0-Yw==-ZA==-ZQ==-Zg=="),
            ("sw8-correlation", "YQ==:Yg=="),
        ],
        &[("x-b3-traceid", "1"), ("x-b3-spanid", "2"), ("x-b3-flags", "1")],
        &[
            ("traceparent", "00-1-2-01"),
            ("tracestate", "a=1"),
            ("tracestate", "b=2"),
        ],
    ];
    for headers in requests {
        let mut incoming = HeaderMap::new();
        for &(name, value) in headers {
            incoming.append(name, HeaderValue::from_static(value));
        }
        let answer = RequestScope::of(&incoming).run(client.send(get("/"))).await.unwrap();
        for name in incoming.keys() {
            let sent: Vec<_> = answer.headers().get_all(name).iter().collect();
            let expected: Vec<_> = incoming.get_all(name).iter().collect();
            assert_eq!(sent, expected, "{name}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_with_the_layer_knows_how_long_the_caller_of_each_request_waits() {
    use tower::{Layer, ServiceExt};

    let service = tower::service_fn(async |_: Request<()>| Ok::<_, Infallible>(RequestScope::time_left()));
    let service = ScopeLayer.layer(service);
    let hasty = Request::get("/").header("x-muster-timeout-ms", "300").body(()).unwrap();
    assert_eq!(service.clone().oneshot(hasty).await.unwrap(), Some(ms(300)));
    assert_eq!(service.oneshot(Request::new(())).await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn requests_with_tiny_deadlines_do_not_open_the_circuit() {
    let client = client(instances(1..=2), Settings::default(), async |_| {
        sleep(ms(200)).await;
        status(200)
    });
    for (time_ms, circuit) in [(50, CircuitState::Closed), (150, CircuitState::Open)] {
        for _ in 0..20 {
            let scope = RequestScope::default().with_timeout(ms(time_ms));
            let error = scope.run(client.send(get("/"))).await.unwrap_err();
            assert!(matches!(error, CallError::DeadlineExceeded { .. }), "{error:?}");
        }
        assert_eq!(client.snapshot().circuit, circuit);
    }
    assert_eq!(client.snapshot().counts.of(Event::Timeout), 40);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_shares_an_answer_keeps_its_own_timeout() {
    let client = client(instances([1]), Settings::default(), async |_| {
        sleep(ms(500)).await;
        status(200)
    });
    let read = async |timeout| {
        let mut request = get("/");
        CallOptions::new().cached().timeout(timeout).apply(&mut request);
        client.send(request).await
    };
    let both = async { tokio::join!(read(ms(1_000)), read(ms(100))) };
    let (first, second) = RequestScope::default().run(both).await;
    assert_eq!(first.unwrap().status(), 200);
    assert!(matches!(second, Err(CallError::Timeout { .. })), "{second:?}");
}

#[tokio::test(start_paused = true)]
async fn a_breaker_can_have_rules_of_its_own() {
    let mut settings = Settings::default();
    let breaker = settings.breaker.as_mut().unwrap();
    (breaker.window, breaker.calls_min) = (BreakerWindow::Calls(2), 2);
    let client = client(instances([1]), settings, async |_| status(500));
    for _ in 0..2 {
        assert_eq!(client.send(get("/")).await.unwrap().status(), 500);
    }
    let error = client.send(get("/")).await.unwrap_err();
    assert!(matches!(error, CallError::CircuitOpen { .. }), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn new_settings_count_from_the_next_call_on() {
    let client = client(instances([1]), Settings::default(), async |_| {
        sleep(Duration::from_secs(1)).await;
        status(200)
    });
    let change = async {
        sleep(ms(10)).await;
        client.configure(Settings {
            timeout: ms(500),
            ..Settings::default()
        });
    };
    let (in_progress, ()) = tokio::join!(client.send(get("/")), change);
    assert_eq!(in_progress.unwrap().status(), 200);
    let error = client.clone().send(get("/")).await.unwrap_err();
    assert!(
        matches!(error, CallError::Timeout { after, .. } if after == ms(500)),
        "{error:?}"
    );
    let counts = client.snapshot().counts;
    assert_eq!([counts.of(Event::Success), counts.of(Event::Timeout)], [1, 1]);
}

/// An HTTP server that echoes requests. Dropping it closes all its connections.
struct Server {
    port: u16,
    /// The number of connections with requests.
    connections: Arc<AtomicUsize>,
    _tasks: JoinSet<()>,
}

impl Server {
    async fn start(is_http2: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let connections = Arc::new(AtomicUsize::new(0));
        let count = connections.clone();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut open = JoinSet::new();
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let count = count.clone();
                open.spawn(async move {
                    // A client can open a connection only to see whether the instance can be reached.
                    if matches!(stream.peek(&mut [0]).await, Ok(1..)) {
                        count.fetch_add(1, Ordering::Relaxed);
                    }
                    let stream = TokioIo::new(stream);
                    // The end of a connection is no error here.
                    if is_http2 {
                        let server = http2::Builder::new(TokioExecutor::new());
                        let _ = server.serve_connection(stream, service_fn(echo)).await;
                    } else {
                        let _ = http1::Builder::new().serve_connection(stream, service_fn(echo)).await;
                    }
                });
            }
        });
        Self {
            port,
            connections,
            _tasks: tasks,
        }
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint::new("127.0.0.1", self.port)
    }
}

async fn echo(request: Request<Incoming>) -> Result<Response<Body>, Infallible> {
    let content = request.into_body().collect().await.unwrap().to_bytes();
    let trailers = async {
        Some(Ok(HeaderMap::from_iter([(
            HeaderName::from_static("grpc-status"),
            HeaderValue::from_static("0"),
        )])))
    };
    let mut response = Response::new(Body::wrap(Full::new(content).with_trailers(trailers)));
    response
        .headers_mut()
        .insert("content-type", "application/grpc".parse().unwrap());
    Ok(response)
}

#[tokio::test]
async fn idempotent_calls_do_not_notice_that_an_instance_dies() {
    let mut servers = vec![
        Server::start(false).await,
        Server::start(false).await,
        Server::start(false).await,
    ];
    let endpoints = Endpoints::fixed(servers.iter().map(Server::endpoint).collect::<Vec<_>>());
    let client = ServiceClient::new("shop", endpoints, Settings::default());
    for number in 0..300 {
        if number == 100 {
            servers.pop();
        }
        let put = Request::put("/").body(Body::from(number.to_string())).unwrap();
        let answer = client.send(put).await.unwrap().into_body().collect(10).await.unwrap();
        assert_eq!(answer, number.to_string());
    }
}

#[tokio::test]
async fn a_change_of_weight_and_metadata_keeps_the_connections() {
    let server = Server::start(true).await;
    let (lists, receiver) = watch::channel(Arc::from([server.endpoint()]));
    let client = ServiceClient::new("shop", Endpoints::new(receiver), Settings::default());
    for number in 1..=10 {
        let mut endpoint = server.endpoint();
        endpoint.weight = f64::from(number);
        endpoint.metadata = Arc::new(BTreeMap::from([("version".to_owned(), number.to_string())]));
        lists.send_replace(Arc::from([endpoint]));
        let mut request = post("/");
        *request.version_mut() = Version::HTTP_2;
        client.send(request).await.unwrap();
    }
    assert_eq!(server.connections.load(Ordering::Relaxed), 1);
    assert_eq!(client.snapshot().instances[0].counts.of(Event::Success), 10);
}

#[tokio::test]
async fn an_http2_connection_without_answers_is_replaced_when_a_call_has_timed_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = Endpoint::new("127.0.0.1", listener.local_addr().unwrap().port());
    let mut server = JoinSet::new();
    server.spawn(async move {
        let dead = Arc::new(OnceLock::new());
        let mut open = JoinSet::new();
        for number in 0.. {
            let (stream, _) = listener.accept().await.unwrap();
            let dead = dead.clone();
            let answer = move |request| {
                // The connection of the first request never answers.
                let is_dead = *dead.get_or_init(|| number) == number;
                async move { if is_dead { pending().await } else { echo(request).await } }
            };
            open.spawn(async move {
                let server = http2::Builder::new(TokioExecutor::new());
                let _ = server.serve_connection(TokioIo::new(stream), service_fn(answer)).await;
            });
        }
    });
    let client = ServiceClient::new("shop", Endpoints::fixed([endpoint]), Settings::default());
    // On a slow machine, the first request may not arrive within 100 ms. Then the second one is the first that the server gets.
    for attempt in 0..8 {
        let mut request = post("/");
        *request.version_mut() = Version::HTTP_2;
        CallOptions::new().timeout(ms(100 << attempt)).apply(&mut request);
        match client.send(request).await {
            Ok(_) => return,
            Err(error) => assert!(matches!(error, CallError::Timeout { .. }), "{error:?}"),
        }
    }
    panic!("all calls used the dead connection");
}

#[tokio::test]
async fn a_service_can_be_called_by_a_url_with_its_name() {
    let server = Server::start(false).await;
    let endpoint = server.endpoint();
    let services = Services::new(move |name| {
        assert_eq!(name, "order-service");
        ServiceClient::new(name, Endpoints::fixed([endpoint.clone()]), Settings::default())
    });
    let by_url = services.get("http://order-service/orders/7").await.unwrap();
    let by_path = services
        .client("order-service")
        .unwrap()
        .get("/orders/7")
        .await
        .unwrap();
    assert_eq!(by_url.status(), 200);
    assert_eq!(by_path.status(), 200);
    for url in [
        "/orders/7",
        "https://order-service/orders/7?token=secret",
        "http://user:secret@order-service/orders/7",
    ] {
        let error = services.get(url).await.unwrap_err();
        assert!(matches!(error, CallError::InvalidRequest { .. }), "{error:?}");
        assert!(!error.to_string().contains("secret"), "{error}");
    }
}

#[tokio::test]
async fn names_without_instances_do_not_use_up_the_limit_of_services() {
    let services = Services::new(|name| ServiceClient::new(name, Endpoints::fixed(instances([])), Settings::default()));
    for number in 0..1_500 {
        services.client(&format!("unknown-{number}")).unwrap();
    }
}

#[tokio::test]
async fn a_grpc_client_of_tonic_uses_the_balanced_service_as_its_channel() {
    let servers = [Server::start(true).await, Server::start(true).await];
    let endpoints = Endpoints::fixed(servers.iter().map(Server::endpoint).collect::<Vec<_>>());
    let client = ServiceClient::new("shop", endpoints, Settings::default());
    // The same steps as in generated code.
    let mut grpc = tonic::client::Grpc::new(client.clone());
    for number in 0..50 {
        grpc.ready().await.unwrap();
        let codec = tonic_prost::ProstCodec::<String, String>::default();
        let path = PathAndQuery::from_static("/shop.Shop/Price");
        let answer = grpc.unary(tonic::Request::new(number.to_string()), path, codec).await;
        assert_eq!(answer.unwrap().into_inner(), number.to_string());
    }
    assert!(
        client
            .snapshot()
            .instances
            .iter()
            .all(|one| one.counts.of(Event::Success) > 0)
    );
}
