//! Zipkin's API, with the bodies that clients have sent.

use super::access::{ask, bearer};
use super::rig::{Answer, Rig};
use flate2::Compression;
use flate2::write::GzEncoder;
use muster_model::Networks;
use serde_json::{Value, json};
use std::io::Write;
use tokio::io::AsyncWriteExt;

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
    // The spans have the short id, so they belong to both long ones.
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
    let long = OTLP.replace("NAME", &"x".repeat(257));
    let answer = send_to(&rig, "/v1/traces", "", long.as_bytes()).await;
    assert_eq!(
        (answer.status, &answer.json()["partialSuccess"]["rejectedSpans"]),
        (200, &json!(1))
    );
    let wrong = send_to(&rig, "/v1/traces", "", b"[1]").await;
    assert!(
        wrong.status == 400 && wrong.body.contains("not a list of spans"),
        "{wrong:?}"
    );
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
    encoder.write_all(&vec![b' '; 10_000_000]).unwrap();
    let bomb = encoder.finish().unwrap();
    assert_eq!(send(&rig, "Content-Encoding: gzip\r\n", &bomb).await.status, 413);
}

#[tokio::test]
async fn without_a_collector_the_paths_do_not_exist() {
    let rig = Rig::without_collector().await;
    rig.serve();
    for path in ["/api/v2/spans", "/v1/traces"] {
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
