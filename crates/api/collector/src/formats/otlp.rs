//! Converts the spans of OpenTelemetry by its rules for Zipkin ("OpenTelemetry to Zipkin Transformation"). They leave out links and the
//! trace state.

use super::batch::{Batch, NAME_BYTES_MAX, cut, event, in_order, service};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use muster_telemetry::otlp_messages::{AnyValue, ExportRequest, KeyValue, OtlpSpan};
use muster_telemetry::zipkin::{Endpoint, Kind, Span, lower_case};
use muster_telemetry::{SpanId, TraceId};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::net::SocketAddr;

type Tags = BTreeMap<String, String>;

/// The values of `Status::code`.
const OK: i32 = 1;
const ERROR: i32 = 2;
/// The most attributes of a resource or scope that each of its spans gets as tags.
const COMMON_TAGS_MAX: usize = 128;

/// The attributes that name the other side of a call, the best one first. One with an address has a second one with the port.
const PEERS: [(&str, Option<&str>); 11] = [
    ("peer.service", None),
    ("server.address", None),
    ("net.peer.name", None),
    ("network.peer.address", Some("network.peer.port")),
    ("server.socket.domain", None),
    ("server.socket.address", Some("server.socket.port")),
    ("net.sock.peer.name", None),
    ("net.sock.peer.addr", Some("net.sock.peer.port")),
    ("peer.hostname", None),
    ("peer.address", None),
    ("db.name", None),
];

pub(super) fn read(request: ExportRequest, batch: &mut Batch) {
    for part in request.resource_spans {
        let mut resource = tags(part.resource.unwrap_or_default().attributes);
        let name = resource.remove("service.name").filter(|name| !name.is_empty());
        let local = service(name.unwrap_or_else(|| "unknown_service".to_owned()));
        let resource = common(resource);
        for part in part.scope_spans {
            let sent = part.scope.unwrap_or_default();
            let mut scope = tags(sent.attributes);
            for (key, value) in [("name", sent.name), ("version", sent.version)] {
                if !value.is_empty() {
                    scope.extend(["scope", "library"].map(|word| (format!("otel.{word}.{key}"), value.clone())));
                }
            }
            let scope = common(scope);
            for span in part.spans {
                batch.add(|| convert(span, local.clone(), resource.iter().chain(&scope)));
            }
        }
    }
}

/// Limits the tags that many spans get a copy of. Those about the service come first.
fn common(tags: Tags) -> Vec<(String, String)> {
    let short = tags.into_iter().filter(|(key, _)| key.len() <= NAME_BYTES_MAX);
    let mut kept: Vec<_> = short.collect();
    kept.sort_by_key(|(key, _)| !key.starts_with("service."));
    kept.truncate(COMMON_TAGS_MAX);
    kept.iter_mut().for_each(|(_, value)| cut(value, NAME_BYTES_MAX));
    kept
}

/// `None` if the span has no ids.
fn convert<'c>(
    sent: OtlpSpan,
    local_endpoint: Option<Endpoint>,
    common: impl Iterator<Item = &'c (String, String)>,
) -> Option<Span> {
    let trace_id = TraceId::new(u128::from_be_bytes(sent.trace_id.try_into().ok()?))?;
    let span_id = |bytes: Vec<u8>| SpanId::new(u64::from_be_bytes(bytes.try_into().ok()?));
    let id = span_id(sent.span_id)?;
    let kind = match sent.kind {
        2 => Some(Kind::Server),
        3 => Some(Kind::Client),
        4 => Some(Kind::Producer),
        5 => Some(Kind::Consumer),
        _ => None,
    };
    let own = tags(sent.attributes);
    let remote_endpoint = peer(&own).filter(|_| matches!(kind, Some(Kind::Client | Kind::Producer)));
    let mut tags: Tags = common.cloned().collect();
    tags.extend(own);
    // For Zipkin, this tag means a failure whatever its value is.
    tags.retain(|key, value| key != "error" || value != "false");
    let status = sent.status.unwrap_or_default();
    if let OK | ERROR = status.code {
        let code = if status.code == OK { "OK" } else { "ERROR" };
        tags.insert("otel.status_code".to_owned(), code.to_owned());
    }
    if status.code == ERROR {
        tags.insert("error".to_owned(), status.message);
    }
    for (what, count) in [
        ("attributes", sent.dropped_attributes_count),
        ("events", sent.dropped_events_count),
        ("links", sent.dropped_links_count),
    ] {
        tags.extend((count > 0).then(|| (format!("otel.dropped_{what}_count"), count.to_string())));
    }
    let events = sent.events.into_iter();
    let events = events.filter_map(|it| event(it.time_unix_nano / 1_000, it.name, object(it.attributes)));
    let nanos = sent.end_time_unix_nano.checked_sub(sent.start_time_unix_nano);
    Some(Span {
        trace_id,
        parent_id: span_id(sent.parent_span_id).filter(|parent| *parent != id),
        id,
        kind,
        name: lower_case(Some(sent.name)),
        timestamp_us: Some(sent.start_time_unix_nano / 1_000).filter(|time| *time > 0),
        // Zipkin takes 0 for an unknown duration.
        duration_us: nanos.map(|nanos| (nanos / 1_000).max(1)),
        local_endpoint,
        remote_endpoint,
        annotations: in_order(events),
        tags,
        debug: false,
        shared: false,
    })
}

fn peer(tags: &Tags) -> Option<Endpoint> {
    PEERS.iter().find_map(|(key, port)| {
        let value = tags.get(*key)?;
        let (Some(port), Ok(ip)) = (port, value.parse()) else {
            return service(value.clone());
        };
        let port = tags.get(*port).and_then(|port| port.parse().ok());
        Some(Endpoint::at(SocketAddr::new(ip, port.unwrap_or(0)))).filter(|it| *it != Endpoint::default())
    })
}

/// Lists and maps become JSON.
fn tags(attributes: Vec<KeyValue>) -> Tags {
    let tag = |(key, value): (String, Value)| match value {
        Value::Null => None,
        Value::String(text) => Some((key, text)),
        other => Some((key, other.to_string())),
    };
    object(attributes).into_iter().filter_map(tag).collect()
}

fn object(attributes: Vec<KeyValue>) -> Map<String, Value> {
    let entry = |it: KeyValue| (it.key, it.value.and_then(json).unwrap_or_default());
    attributes.into_iter().map(entry).collect()
}

fn json(value: AnyValue) -> Option<Value> {
    // JSON has no number for `NaN`.
    let fraction = |it: f64| {
        if it.is_finite() {
            it.into()
        } else {
            it.to_string().into()
        }
    };
    let list =
        |values: Vec<AnyValue>| Value::Array(values.into_iter().map(|it| json(it).unwrap_or_default()).collect());
    (value.string_value.map(Value::from))
        .or(value.bool_value.map(Value::from))
        .or(value.int_value.map(Value::from))
        .or(value.double_value.map(fraction))
        .or(value.array_value.map(|it| list(it.values)))
        .or(value.kvlist_value.map(|it| object(it.values).into()))
        .or(value.bytes_value.map(|bytes| STANDARD.encode(bytes).into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::json::parse;
    use crate::trace::testing::span;
    use prost::Message;
    use serde_json::json;

    /// As OpenTelemetry for Node sends it.
    const JSON: &str = r#"{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"Shop"}},
        {"key":"host.name","value":{"stringValue":"one"}},{"key":"code","value":{"intValue":1}}],"droppedAttributesCount":0},
        "scopeSpans":[{"scope":{"name":"http"},"spans":[{"traceId":"463AC35C9F6413AD48485A3953BB6124","droppedEventsCount":2,
        "spanId":"a2fb4a1d1a96d312","parentSpanId":"a2fb4a1d1a96d311","name":"GET /","kind":3,"startTimeUnixNano":"1797524540598811000",
        "endTimeUnixNano":1797524540598815000,"attributes":[{"key":"server.address","value":{"stringValue":"Orders"}},
        {"key":"code","value":{"intValue":"500"}},{"key":"retried","value":{"boolValue":true}},{"key":"raw","value":{"bytesValue":"AQI="}},
        {"key":"list","value":{"arrayValue":{"values":[{"doubleValue":0.5},{"doubleValue":"NaN"},{"stringValue":"a"},{}]}}},
        {"key":"map","value":{"kvlistValue":{"values":[{"key":"a","value":{"intValue":1}}]}}}],
        "events":[{"timeUnixNano":"1797524540598812000","name":"retry","attributes":[]},{"timeUnixNano":"1797524540598813000",
        "name":"exception","attributes":[{"key":"exception.stacktrace","value":{"stringValue":"STACK"}}]}],
        "status":{"code":2,"message":"late"},"links":[]}]}]}]}"#;

    /// Reads the request as JSON and as protobuf, which must give the same.
    fn batch(text: &str) -> Batch {
        let request: ExportRequest = parse(text.as_bytes()).unwrap();
        let (mut of_json, mut of_protobuf) = (Batch::default(), Batch::default());
        read(
            ExportRequest::decode(&*request.encode_to_vec()).unwrap(),
            &mut of_protobuf,
        );
        read(request, &mut of_json);
        assert_eq!(of_json, of_protobuf);
        of_json
    }

    #[test]
    fn a_span_is_converted_by_the_rules_of_opentelemetry() {
        let shown = span(json!({
            "traceId": "463ac35c9f6413ad48485a3953bb6124", "id": "a2fb4a1d1a96d312", "parentId": "a2fb4a1d1a96d311", "kind": "CLIENT",
            "name": "get /", "timestamp": 1_797_524_540_598_811_u64, "duration": 4,
            "localEndpoint": { "serviceName": "shop" }, "remoteEndpoint": { "serviceName": "orders" },
            "annotations": [{ "timestamp": 1_797_524_540_598_812_u64, "value": "retry" },
                { "timestamp": 1_797_524_540_598_813_u64, "value": r#""exception":{"exception.stacktrace":"STACK"}"# }],
            "tags": { "server.address": "Orders", "code": "500", "retried": "true", "raw": "AQI=", "list": r#"[0.5,"NaN","a",null]"#,
                "map": r#"{"a":1}"#, "host.name": "one", "otel.scope.name": "http", "otel.library.name": "http",
                "otel.dropped_events_count": "2", "otel.status_code": "ERROR", "error": "late" },
        }));
        assert_eq!(batch(JSON).spans, [shown]);
    }

    #[test]
    fn an_attribute_that_denies_an_error_is_left_out_and_an_address_names_the_other_side() {
        let text = JSON.replace(r#""code":2"#, r#""code":1"#);
        let text = text.replace(
            r#""retried","value":{"boolValue":true}"#,
            r#""error","value":{"boolValue":false}"#,
        );
        let text = text
            .replace("server.address", "network.peer.address")
            .replace("Orders", "10.0.0.1");
        let span = &batch(&text.replace(r#""key":"code""#, r#""key":"network.peer.port""#)).spans[0];
        assert_eq!((span.tags.get("error"), &*span.tags["otel.status_code"]), (None, "OK"));
        assert_eq!(span.remote_endpoint, Some(Endpoint::at(([10, 0, 0, 1], 500).into())));
    }

    #[test]
    fn a_failed_span_with_a_long_stack_trace_stays_with_its_exception() {
        let span = &batch(&JSON.replace("STACK", &format!("Error{}cause", "at x\\n".repeat(50_000)))).spans[0];
        let event: Value = serde_json::from_str(&format!("{{{}}}", span.annotations[1].value)).unwrap();
        let stack = event["exception"]["exception.stacktrace"].as_str().unwrap();
        assert!(stack.starts_with("Error") && stack.ends_with("cause") && span.tags["error"] == "late");
    }

    #[test]
    fn a_span_without_ids_is_counted_and_null_is_the_same_as_a_missing_field() {
        let ids = r#""traceId":"463ac35c9f6413ad48485a3953bb6124","spanId":"a2fb4a1d1a96d312""#;
        let nulls = format!(
            r#"{{"resourceSpans":[{{"resource":{{"attributes":null}},"scopeSpans":[{{"scope":null,"spans":[{{{ids},"parentSpanId":null,
                "name":null,"kind":null,"startTimeUnixNano":null,"attributes":[{{"key":"none","value":null}},{{"key":null,
                "value":{{"stringValue":null,"boolValue":null,"intValue":null,"doubleValue":null,"bytesValue":null}}}}],
                "events":[{{"timeUnixNano":null,"name":null}}],"status":{{"code":null,"message":null}}}},
                {{"traceId":"+1","spanId":"1"}}]}},{{"spans":null}}]}},{{"resource":null,"scopeSpans":null}}]}}"#
        );
        let missing = batch(&format!(
            r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{{{ids}}},{{}}]}}]}}]}}"#
        ));
        assert_eq!(batch(&nulls), missing);
        assert_eq!((missing.spans.len(), missing.invalid), (1, 1));
    }
}
