//! The APIs of the collector, with the bodies that clients have sent.

use super::access::{ask, bearer};
use super::rig::{Answer, Rig};
use flate2::Compression;
use flate2::write::GzEncoder;
use muster_collector::{GrpcConfig, GrpcPort};
use muster_model::{MemberId, Networks};
use muster_transport::Transport;
use muster_transport::memory::Network;
use serde_json::{Value, json};
use std::io::Write;
use std::sync::Arc;
use tokio::io::AsyncWriteExt;
use tonic::Code;
use tonic::transport::Endpoint;

/// A call with Sleuth 2.2 on both sides. The spans of client and server have the same id.
const SLEUTH_CONSUMER: &str = r#"[{"traceId":"3064d217faaace00","parentId":"82057d17f32866e6","id":"ea3f77d17f75bcdd","kind":"CLIENT","name":"get","timestamp":1797524540591296,"duration":194393,"localEndpoint":{"serviceName":"consumer"},"tags":{"http.method":"GET","http.path":"/hello"}},{"traceId":"3064d217faaace00","id":"3064d217faaace00","kind":"SERVER","name":"get /call","timestamp":1797524539937578,"duration":861075,"localEndpoint":{"serviceName":"consumer"},"remoteEndpoint":{"ipv4":"127.0.0.1","port":50466},"tags":{"http.method":"GET","http.path":"/call","mvc.controller.class":"Api","mvc.controller.method":"call"}},{"traceId":"3064d217faaace00","parentId":"3064d217faaace00","id":"82057d17f32866e6","name":"hystrix","timestamp":1797524540267679,"duration":531407,"localEndpoint":{"serviceName":"consumer"}}]"#;
const SLEUTH_PROVIDER: &str = r#"[{"traceId":"3064d217faaace00","parentId":"82057d17f32866e6","id":"ea3f77d17f75bcdd","kind":"SERVER","name":"get /hello","timestamp":1797524540598811,"duration":181790,"localEndpoint":{"serviceName":"provider"},"remoteEndpoint":{"ipv4":"127.0.0.1","port":34688},"tags":{"http.method":"GET","http.path":"/hello","mvc.controller.class":"ProviderApp","mvc.controller.method":"hello"},"shared":true}]"#;
/// `py_zipkin` 1.2.8 calls a server with OpenTelemetry 1.45.1 for Python, which pads the short id of the trace with zeros.
const PY_ZIPKIN: &str = r#"[{"traceId": "f2d3cc91523bc254", "id": "d165b2113e8df7c1", "name": "order", "timestamp": 1797524540908835, "duration": 16803, "kind": "CLIENT", "localEndpoint": {"serviceName": "shop", "ipv4": "127.0.0.1"}, "tags": {"run": "1"}}]"#;
const OPENTELEMETRY: &str = r#"[{"traceId": "0000000000000000f2d3cc91523bc254", "id": "4f8c20efb413e765", "name": "GET /book", "timestamp": 1797524540909902, "duration": 55, "localEndpoint": {"serviceName": "ledger"}, "kind": "SERVER", "tags": {"service.name": "ledger", "otel.library.name": "compat", "otel.library.version": "", "otel.status_code": "ERROR", "error": "no money"}, "debug": true, "parentId": "d165b2113e8df7c1"}]"#;
/// A server with `py_zipkin` that sends protobuf.
const PROTOBUF: &[u8] = b"\x0a\x45\x0a\x08\xc5\xe5\xc1\xf6\x0d\xf4\xcb\xf6\x1a\x08\xc4\xb2\x97\x1a\xd4\x44\x7f\xf1\x20\x02\x2a\x08GET /pay\x31\x8b\xff\x08\xd5\x52\x63\x06\x00\x38\x11\x42\x16\x0a\x0ecompat-vault-1\x12\x04\x7f\x00\x00\x01\x68\x01";
/// A request of OpenTelemetry for Node.
const OTLP: &str = r#"{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"NAME"}}]},
    "scopeSpans":[{"scope":{"name":"compat"},"spans":[{"traceId":"3064d217faaace003064d217faaace00","spanId":"ea3f77d17f75bcdd",
    "name":"order","kind":1,"startTimeUnixNano":"1797524540598811000","endTimeUnixNano":"1797524540598815000","status":{"code":0}}]}]}]}"#;
/// A time shortly after the call.
const AFTER_MS: u64 = 1_797_524_541_000;

pub(super) async fn send(rig: &Rig, headers: &str, body: &[u8]) -> Answer {
    send_to(rig, "/api/v2/spans", headers, body).await
}

async fn send_to(rig: &Rig, path: &str, headers: &str, body: &[u8]) -> Answer {
    let length = body.len();
    let head = format!("POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n{headers}\r\n");
    rig.raw(&[head.as_bytes(), body].concat()).await
}

/// Stops the clock during a large request. The collector has a timeout of its own, which a busy machine would reach.
async fn without_deadline(request: impl Future<Output = Answer>) -> Answer {
    tokio::time::pause();
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    // tokio does not advance the paused time while a blocking task runs.
    #[allow(clippy::disallowed_methods, reason = "never waited for")]
    drop(tokio::task::spawn_blocking(move || ended.recv()));
    let answer = request.await;
    tokio::time::resume();
    answer
}

async fn get(rig: &Rig, path: &str) -> Answer {
    rig.get_root(&format!("/api/v2/{path}")).await
}

/// A node that has the spans of Sleuth.
async fn furnished() -> Rig {
    let rig = Rig::open().await;
    for body in [SLEUTH_CONSUMER, SLEUTH_PROVIDER] {
        let headers =
            "Accept: text/plain, application/json, application/*+json, */*\r\nContent-Type: application/json\r\n";
        send(&rig, headers, body.as_bytes()).await.is(202, "");
    }
    rig
}

#[tokio::test]
async fn what_sleuth_sends_is_one_trace_and_one_call() {
    let rig = furnished().await;
    get(&rig, "services").await.is(200, r#"["consumer","provider"]"#);
    get(&rig, "spans?serviceName=Consumer")
        .await
        .is(200, r#"["get","get /call","hystrix"]"#);
    get(&rig, "remoteServices?serviceName=consumer").await.is(200, "[]");
    let trace = get(&rig, "trace/3064d217faaace00").await.json();
    let sent = [SLEUTH_CONSUMER, SLEUTH_PROVIDER].map(|body| serde_json::from_str::<Vec<Value>>(body).unwrap());
    assert_eq!(trace, json!(sent.concat()));
    let dependencies = get(&rig, &format!("dependencies?endTs={AFTER_MS}&lookback=60000")).await;
    dependencies.is(200, r#"[{"parent":"consumer","child":"provider","callCount":1}]"#);
    get(&rig, "dependencies").await.is(200, "[]");
}

#[tokio::test]
async fn traces_are_searched_with_the_parameters_of_zipkin() {
    let rig = furnished().await;
    for (query, found) in [
        ("", true),
        ("&serviceName=all&spanName=all", true),
        ("&serviceName=PROVIDER&spanName=get%20/hello", true),
        ("&serviceName=provider&spanName=hystrix", false),
        ("&annotationQuery=http.path%3D/hello%20and%20http.method", true),
        ("&annotationQuery=error", false),
        ("&minDuration=800000&maxDuration=900000", true),
        ("&minDuration=900000", false),
        ("&lookback=100", false),
    ] {
        let answer = get(&rig, &format!("traces?endTs={AFTER_MS}{query}")).await;
        assert_eq!(
            (answer.status, answer.json().as_array().unwrap().len()),
            (200, usize::from(found)),
            "{query}"
        );
    }
    for wrong in ["limit=0", "endTs=now", "minDuration=2&maxDuration=1"] {
        assert_eq!(get(&rig, &format!("traces?{wrong}")).await.status, 400, "{wrong}");
    }
}

#[tokio::test]
async fn missing_traces_and_wrong_ids_have_the_statuses_of_zipkin() {
    let rig = furnished().await;
    get(&rig, "trace/000000000000000a")
        .await
        .is(404, "000000000000000a not found");
    for path in [
        "trace/xyz",
        "traceMany",
        "traceMany?traceIds=a",
        "traceMany?traceIds=a,000000000000000a",
        "spans",
    ] {
        assert_eq!(get(&rig, path).await.status, 400, "{path}");
    }
    // The spans have the short id, so they belong to both long ones. They are listed once.
    let some = "traceMany?traceIds=a,13064d217faaace00,23064d217faaace00";
    let some = get(&rig, some).await.json();
    assert_eq!(
        (some.as_array().unwrap().len(), some[0].as_array().unwrap().len()),
        (1, 4)
    );
}

#[tokio::test]
async fn bodies_are_accepted_in_all_forms_that_clients_send() {
    let rig = Rig::open().await;
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(SLEUTH_PROVIDER.as_bytes()).unwrap();
    let gzip = encoder.finish().unwrap();
    send(&rig, "Content-Encoding: gzip\r\n", &gzip).await.is(202, "");
    // OpenTelemetry for Node sends parts without a length.
    let mut request = b"POST /api/v2/spans HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n".to_vec();
    for part in SLEUTH_CONSUMER.as_bytes().chunks(500) {
        write!(request, "{:x}\r\n", part.len()).unwrap();
        request.extend([part, b"\r\n"].concat());
    }
    request.extend(b"0\r\n\r\n");
    rig.raw(&request).await.is(202, "");
    get(&rig, "services").await.is(200, r#"["consumer","provider"]"#);
    for empty in ["", "[]"] {
        send(&rig, "", empty.as_bytes()).await.is(202, "");
    }
}

#[tokio::test]
async fn clients_of_different_kinds_take_part_in_one_trace() {
    let rig = Rig::open().await;
    for body in [OPENTELEMETRY, PY_ZIPKIN] {
        send(&rig, "Content-Type: application/json\r\n", body.as_bytes())
            .await
            .is(202, "");
    }
    let trace = get(&rig, "trace/f2d3cc91523bc254").await.json();
    assert_eq!(trace.as_array().unwrap().len(), 2);
    let dependencies = get(&rig, &format!("dependencies?endTs={AFTER_MS}&lookback=60000")).await;
    dependencies.is(
        200,
        r#"[{"parent":"shop","child":"ledger","callCount":1,"errorCount":1}]"#,
    );
    send(&rig, "Content-Type: application/x-protobuf\r\n", PROTOBUF)
        .await
        .is(202, "");
    let trace = get(&rig, "trace/c5e5c1f60df4cbf6").await.json();
    assert_eq!(
        (&trace[0]["localEndpoint"]["serviceName"], &trace[0]["shared"]),
        (&json!("compat-vault-1"), &json!(true))
    );
}

#[tokio::test]
async fn opentelemetry_sends_both_formats_to_its_usual_path() {
    let rig = Rig::open().await;
    let json = "Content-Type: application/json\r\n";
    let sent = OTLP.replace("NAME", "shop");
    send_to(&rig, "/v1/traces", json, sent.as_bytes()).await.is(200, "{}");
    let spans = muster_telemetry::zipkin::decode(SLEUTH_PROVIDER.as_bytes()).unwrap();
    let protobuf = "Content-Type: application/x-protobuf\r\n";
    let sent = muster_telemetry::otlp::encode(spans.iter());
    let answer = send_to(&rig, "/v1/traces", protobuf, &sent).await;
    answer.is(200, "");
    assert_eq!(answer.header("content-type"), Some("application/x-protobuf"));
    get(&rig, "services").await.is(200, r#"["provider","shop"]"#);
}

#[tokio::test]
async fn opentelemetry_gets_the_number_of_dropped_spans_and_the_reason_of_an_error() {
    let rig = Rig::open().await;
    let without_id = OTLP.replace("ea3f77d17f75bcdd", "");
    let answer = send_to(&rig, "/v1/traces", "", without_id.as_bytes()).await;
    assert_eq!(
        (answer.status, &answer.json()["partialSuccess"]["rejectedSpans"]),
        (200, &json!("1"))
    );
    let wrong = send_to(&rig, "/v1/traces", "", b"[1]").await;
    let reason = wrong.json()["message"].to_string();
    assert!(
        wrong.status == 400 && reason.contains("not a list of spans"),
        "{wrong:?}"
    );
    let headers = "Content-Type: application/x-protobuf\r\nContent-Encoding: zstd\r\n";
    let wrong = send_to(&rig, "/v1/traces", headers, b"").await;
    // Field 2 of `google.rpc.Status`.
    wrong.is(415, "\x12\x2cthe content encoding must be gzip or deflate");
}

/// 512 spans, of which a fifth have a stack trace of 12 KB.
fn default_batch() -> String {
    let span = |id: usize| {
        let stack = "at x\n".repeat(if id.is_multiple_of(5) { 2_400 } else { 0 });
        json!({ "traceId": format!("{id:032x}"), "spanId": format!("{id:016x}"), "events": [{ "name": "exception",
            "timeUnixNano": "1000", "attributes": [{ "key": "exception.stacktrace", "value": { "stringValue": stack } }] }] })
    };
    json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": (1..=512).map(span).collect::<Vec<_>>() }] }] }).to_string()
}

#[tokio::test]
async fn a_default_batch_of_opentelemetry_is_stored_whole() {
    let rig = Rig::with(|config| config.request_bytes_max = 64 << 20).await;
    rig.serve();
    let batch = default_batch();
    let sending = send_to(&rig, "/v1/traces", "", batch.as_bytes());
    without_deadline(sending).await.is(200, "{}");
    assert!(get(&rig, "trace/1fe").await.body.contains("exception.stacktrace"));
}

#[tokio::test]
async fn spans_leave_half_of_the_memory_for_requests_to_the_registry() {
    let rig = Rig::with(|config| config.request_bytes_max = 40_000).await;
    rig.serve();
    let head = "POST /api/v2/spans HTTP/1.1\r\nHost: localhost\r\nContent-Length: 35000\r\n\r\n";
    let answer = rig.raw(&[head.as_bytes(), &[b' '; 25_000]].concat()).await;
    assert_eq!((answer.status, answer.header("retry-after")), (503, Some("1")));
}

#[tokio::test]
async fn the_paths_also_exist_below_that_of_zipkins_console() {
    let rig = Rig::open().await;
    send_to(&rig, "/zipkin/api/v2/spans", "", SLEUTH_PROVIDER.as_bytes())
        .await
        .is(202, "");
    let trace = rig.get_root("/zipkin/api/v2/trace/3064d217faaace00").await;
    trace.is(200, SLEUTH_PROVIDER);
}

#[tokio::test]
async fn a_segment_of_skywalking_is_found_by_the_id_of_its_agent() {
    let rig = Rig::open().await;
    let id = "a4ec6fc8ccab4bb4b682064698cc97e6.74.16218381104550009";
    let segment = |service: &str| json!({ "traceId": id, "traceSegmentId": service, "service": service, "spans": [{ "parentSpanId": -1 }] });
    for (path, body) in [
        ("/v3/segment", segment("shop")),
        ("/v3/segments", json!([segment("bank")])),
        ("/v3/management/reportProperties", json!({ "service": "shop" })),
    ] {
        send_to(&rig, path, "", body.to_string().as_bytes()).await.is(200, "{}");
    }
    let page = rig.call("GET", &format!("/ui/traces?q={id}")).await.body;
    assert!(page.contains("bank, shop"), "{page}");
}

/// Two members, each with the spans of one service.
async fn split(network: &Network) -> [Rig; 2] {
    let rigs = [
        Rig::member_of_two(1, network).await,
        Rig::member_of_two(2, network).await,
    ];
    for (rig, body) in rigs.iter().zip([SLEUTH_CONSUMER, SLEUTH_PROVIDER]) {
        send(rig, "", body.as_bytes()).await.is(202, "");
    }
    rigs
}

#[tokio::test]
async fn each_member_answers_for_a_trace_whose_parts_are_on_both() {
    for rig in &split(&Network::new()).await {
        let services = get(rig, "services").await;
        services.is(200, r#"["consumer","provider"]"#);
        assert_eq!(services.header("warning"), None);
        let both =
            format!("traces?endTs={AFTER_MS}&spanName=hystrix&annotationQuery=mvc.controller.class%3DProviderApp");
        assert_eq!(get(rig, &both).await.json()[0].as_array().unwrap().len(), 4);
        let dependencies = get(rig, &format!("dependencies?endTs={AFTER_MS}")).await;
        dependencies.is(200, r#"[{"parent":"consumer","child":"provider","callCount":1}]"#);
    }
}

#[tokio::test]
async fn a_search_with_a_limit_finds_the_first_traces_of_a_search_without_one() {
    let network = Network::new();
    let rigs = [
        Rig::member_of_two(1, &network).await,
        Rig::member_of_two(2, &network).await,
    ];
    let mut spans = [Vec::new(), Vec::new()];
    for number in 1..=300_u64 {
        // They arrive in any order, and a call can begin long after its root, or before it.
        let root_us = (AFTER_MS - 50_000) * 1_000 + number * 7_919 % 307 * 1_000;
        let call_us = root_us + number * 31 % 13 * 20_001 - 30_000;
        let span = |id: &str, service: u64, at_us: u64| {
            let endpoint = json!({ "serviceName": format!("s{service}") });
            json!({ "traceId": format!("{number:016x}"), "id": id, "name": format!("n{service}"), "timestamp": at_us, "localEndpoint": endpoint })
        };
        let mut call = span("0000000000000002", 2 + number % 3, call_us);
        call["parentId"] = "0000000000000001".into();
        spans[usize::from(number % 5 == 0)].push(span("0000000000000001", number % 2, root_us));
        spans[usize::from(number % 7 != 0)].push(call);
    }
    for (rig, spans) in rigs.iter().zip(spans) {
        send(rig, "", json!(spans).to_string().as_bytes()).await.is(202, "");
    }
    for query in ["", "&serviceName=s1", "&serviceName=s3", "&spanName=n4"] {
        let found = async |limit| {
            get(&rigs[0], &format!("traces?endTs={AFTER_MS}&limit={limit}{query}"))
                .await
                .json()
        };
        let all = found(1_000).await;
        for limit in [1, 2, 5, 20] {
            assert_eq!(
                found(limit).await,
                json!(all.as_array().unwrap()[..limit]),
                "{query} {limit}"
            );
        }
    }
}

#[tokio::test]
async fn an_answer_names_a_member_that_is_down_but_not_one_without_a_collector() {
    let network = Network::new();
    let [one, _two] = split(&network).await;
    let warning = async || {
        let answer = get(&one, "services").await;
        answer.is(200, r#"["consumer"]"#);
        answer.header("warning").unwrap_or_default().to_owned()
    };
    network.leave(MemberId(2));
    assert_eq!(
        warning().await,
        r#"299 - "spans may be missing: node 2 does not answer""#
    );
    for page in ["traces", "statistics", "map", "trace?id=3064d217faaace00"] {
        let page = one.call("GET", &format!("/ui/{page}")).await.body;
        assert!(page.contains("Node 2 did not answer: its spans are missing."), "{page}");
    }
    let two: Arc<dyn Transport> = network.join(MemberId(2));
    muster_collector::join(None, &two);
    assert_eq!(warning().await, "");
}

#[tokio::test]
async fn a_wrong_body_is_explained_and_changes_nothing() {
    let rig = Rig::open().await;
    let version_1 =
        r#"[{"traceId":"1","id":"1","annotations":[{"timestamp":1,"value":"sr","endpoint":{"serviceName":"a"}}]}]"#;
    for (headers, body, reason) in [
        ("", "{", "not a list of spans"),
        (
            "",
            r#"[{"traceId":"1","id":"1"},{"traceId":"1"}]"#,
            "missing field `id`",
        ),
        ("", version_1, "version 2 is needed"),
        ("Content-Encoding: gzip\r\n", "[]", "cannot decompress"),
        ("Content-Type: application/x-protobuf\r\n", "[]", "not a list of spans"),
    ] {
        let answer = send(&rig, headers, body.as_bytes()).await;
        assert!(
            answer.status == 400 && answer.body.contains(reason),
            "{body}: {answer:?}"
        );
    }
    assert_eq!(get(&rig, "trace/1").await.status, 404);
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder
        .write_all(&vec![b' '; muster_collector::BODY_BYTES_MAX + 1])
        .unwrap();
    let bomb = encoder.finish().unwrap();
    let sending = send(&rig, "Content-Encoding: gzip\r\n", &bomb);
    assert_eq!(without_deadline(sending).await.status, 413);
}

#[tokio::test]
async fn without_a_collector_the_paths_do_not_exist() {
    let rig = Rig::without_collector().await;
    rig.serve();
    for path in ["/api/v2/spans", "/v1/traces", "/v3/segment"] {
        let answer = send_to(&rig, path, "", b"[]").await;
        assert!(
            answer.status == 404 && answer.body.contains("collector.enabled"),
            "{answer:?}"
        );
    }
    assert_eq!(get(&rig, "services").await.status, 404);
}

#[tokio::test]
async fn every_user_may_send_spans_and_only_operators_read_them() {
    let rig = Rig::enforced().await;
    let reader = bearer(&rig.token_of("ann", &[("public:*:*", "r")]).await);
    let operator = bearer(&rig.token_of("ben", &[("cluster", "r")]).await);
    let refused = send(&rig, "", b"[]").await;
    assert_eq!(
        (refused.status, refused.header("www-authenticate")),
        (401, Some("Basic realm=\"muster\""))
    );
    // `ann:secret`, which clients send if the URL of the server contains it.
    for login in [&*reader, "Authorization: Basic YW5uOnNlY3JldA==\r\n"] {
        send(&rig, login, SLEUTH_PROVIDER.as_bytes()).await.is(202, "");
        assert_eq!(send_to(&rig, "/v1/traces", login, b"{}").await.status, 200, "{login}");
    }
    for (login, status) in [("", 401), (&reader, 401), (&operator, 200)] {
        assert_eq!(
            ask(&rig, "GET", "/api/v2/services", login).await.status,
            status,
            "{login}"
        );
    }
}

#[tokio::test]
async fn clients_of_open_networks_send_without_a_login_and_read_nothing() {
    for (network, status) in [("127.0.0.0/8", 202), ("10.0.0.0/8", 401)] {
        let rig =
            Rig::enforced_with(|config| config.span_networks = Networks::parse(&[network.to_owned()]).unwrap()).await;
        assert_eq!(send(&rig, "", b"[]").await.status, status, "{network}");
        let otlp = send_to(&rig, "/v1/traces", "", b"{}").await.status;
        assert_eq!(otlp == 401, status == 401, "{network}");
        assert_eq!(get(&rig, "services").await.status, 401, "{network}");
    }
}

#[tokio::test]
async fn a_sender_that_stops_in_the_middle_stores_nothing() {
    let rig = Rig::open().await;
    let mut stream = tokio::net::TcpStream::connect(rig.address).await.unwrap();
    let half = &SLEUTH_PROVIDER[..100];
    let request = format!("POST /api/v2/spans HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\n{half}");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.shutdown().await.unwrap();
    get(&rig, "services").await.is(200, "[]");
}

/// Sends a message without fields, which is a valid one of each method.
async fn call(port: &GrpcPort, method: &'static str, login: &str) -> Code {
    let channel = Endpoint::try_from(format!("http://{}", port.address)).unwrap();
    let mut client = tonic::client::Grpc::new(channel.connect().await.unwrap());
    client.ready().await.unwrap();
    let mut request = tonic::Request::new(());
    request.metadata_mut().insert("authentication", login.parse().unwrap());
    let codec = tonic_prost::ProstCodec::<(), ()>::default();
    let answer = client.unary(request, method.parse().unwrap(), codec).await;
    answer.map_or_else(|status| status.code(), |_| Code::Ok)
}

#[tokio::test]
async fn each_call_at_the_port_for_grpc_needs_a_login() {
    let rig = Rig::enforced().await;
    let token = rig.token_of("ann", &[("public:*:*", "r")]).await;
    let config = GrpcConfig {
        listen: "127.0.0.1:0".parse().unwrap(),
        connections_max: 100,
        tls: None,
    };
    let (collector, stop) = (rig.collector.clone().unwrap(), rig.tasks.shutdown().clone());
    let port = GrpcPort::start(config, collector, rig.handle.clone(), stop, &rig.tasks)
        .await
        .unwrap();
    for (method, allowed) in [
        ("/opentelemetry.proto.collector.trace.v1.TraceService/Export", Code::Ok),
        ("/skywalking.v3.TraceSegmentReportService/collect", Code::Ok),
        ("/skywalking.v3.ManagementService/keepAlive", Code::Ok),
        ("/opentelemetry.proto.collector.logs.v1.LogsService/Export", Code::Ok),
        (
            "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
            Code::Ok,
        ),
        ("/jaeger.api_v2.CollectorService/PostSpans", Code::Unimplemented),
    ] {
        for login in ["", "no-token", "nobody:secret"] {
            assert_eq!(
                call(&port, method, login).await,
                Code::Unauthenticated,
                "{method} {login}"
            );
        }
        for login in [&*token, "ann:secret"] {
            assert_eq!(call(&port, method, login).await, allowed, "{method}");
        }
    }
}

#[tokio::test]
async fn metrics_and_logs_of_opentelemetry_get_an_empty_answer_in_their_format() {
    let rig = Rig::open().await;
    for path in ["/v1/metrics", "/v1/logs"] {
        send_to(&rig, path, "Content-Type: application/x-protobuf\r\n", b"\x0a\x00")
            .await
            .is(200, "");
        send_to(&rig, path, "Content-Type: application/json\r\n", b"{}")
            .await
            .is(200, "{}");
    }
}

#[tokio::test]
async fn the_version_of_a_service_is_kept_and_found_among_too_many_attributes() {
    let rig = Rig::open().await;
    let keys = (0..200)
        .map(|number| format!("host.{number}"))
        .chain(["service.version".to_owned()]);
    let attributes: Vec<_> = keys
        .map(|key| json!({ "key": key, "value": { "stringValue": "1.2" } }))
        .collect();
    let mut body: Value = serde_json::from_str(OTLP).unwrap();
    body["resourceSpans"][0]["resource"]["attributes"] = attributes.into();
    send_to(
        &rig,
        "/v1/traces",
        "Content-Type: application/json\r\n",
        body.to_string().as_bytes(),
    )
    .await;
    let found = get(
        &rig,
        &format!("traces?endTs={AFTER_MS}&annotationQuery=service.version%3D1.2"),
    )
    .await;
    assert_eq!(found.json()[0][0]["tags"]["service.version"], "1.2");
}

#[tokio::test]
async fn the_console_says_how_far_back_the_traces_go() {
    let page = furnished().await.get_root("/nacos/ui/traces").await.body;
    let since = r#"The stored traces go back to <time datetime="2026-12-17T16:22"#;
    assert!(page.contains(since), "{page}");
}

#[tokio::test]
async fn only_a_named_proxy_can_say_that_a_sender_is_in_an_open_network() {
    for (proxy, forwarded, status) in [
        ("127.0.0.1", "127.0.0.7", 202),
        ("127.0.0.2", "127.0.0.7", 401),
        ("127.0.0.1", "127.0.0.7, 127.0.0.8", 401),
    ] {
        let rig = Rig::enforced_with(|config| {
            config.span_networks = Networks::parse(&["127.0.0.7".to_owned()]).unwrap();
            config.source_share.proxies = Networks::parse(&[proxy.to_owned()]).unwrap();
        })
        .await;
        let answer = send(&rig, &format!("X-Forwarded-For: {forwarded}\r\n"), PY_ZIPKIN.as_bytes()).await;
        assert_eq!(answer.status, status, "{proxy}: {forwarded}");
    }
}

#[tokio::test]
async fn an_answer_has_a_limit_also_if_its_spans_take_little_memory() {
    let rig = Rig::with(|config| config.request_bytes_max = 64 << 20).await;
    rig.serve();
    let stack = "a".repeat(49_000);
    for batch in 0..10 {
        let span = |trace: u32| json!({ "traceId": format!("{:x}", 30 * batch + trace), "id": "1", "timestamp": AFTER_MS * 1_000, "tags": { "stack": stack } });
        send(&rig, "", Value::from_iter((1..=30).map(span)).to_string().as_bytes())
            .await
            .is(202, "");
    }
    let answer = get(&rig, &format!("traces?endTs={AFTER_MS}&limit=300")).await;
    assert!((200..300).contains(&answer.json().as_array().unwrap().len()));
    assert!(answer.header("warning").is_some());
}
