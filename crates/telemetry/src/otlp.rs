//! Spans in the format of OpenTelemetry, for OTLP over HTTP.
//!
//! These are the messages of `opentelemetry/proto/collector/trace/v1/trace_service.proto`, with the fields that a span of Zipkin has. They
//! are declared here, because the crate `opentelemetry-proto` would add ten crates, among them a second tracing system.

use crate::ids::{SpanId, TraceId};
use crate::pushes::ALSO_IN;
use crate::zipkin::{Annotation, DecodeError, Endpoint, Kind, SPAN_BYTES_MAX, Span, Text, lower_case};
use bytes::Bytes;
use prost::Message;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

#[derive(Clone, PartialEq, Message)]
struct ExportRequest {
    #[prost(message, repeated, tag = "1")]
    resource_spans: Vec<ResourceSpans>,
}

#[derive(Clone, PartialEq, Message)]
struct ResourceSpans {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    scope_spans: Vec<ScopeSpans>,
}

/// The same request when it is read. Its parts are decoded one after the other, because an empty span of 2 bytes needs hundreds of bytes
/// before it is checked.
#[derive(Clone, PartialEq, Message)]
struct ReadRequest {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    resource_spans: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct ReadResourceSpans {
    #[prost(bytes = "bytes", tag = "1")]
    resource: Bytes,
    #[prost(bytes = "bytes", repeated, tag = "2")]
    scope_spans: Vec<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct ReadScopeSpans {
    #[prost(bytes = "bytes", repeated, tag = "2")]
    spans: Vec<Bytes>,
}

/// The same request in JSON.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct JsonRequest {
    #[serde(deserialize_with = "or_default")]
    resource_spans: Vec<JsonResourceSpans>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct JsonResourceSpans {
    resource: Option<Resource>,
    #[serde(deserialize_with = "or_default")]
    scope_spans: Vec<JsonScopeSpans>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct JsonScopeSpans {
    #[serde(deserialize_with = "or_default")]
    spans: Vec<ReadSpan>,
}

/// A span of a request. Its service is in the resource.
#[derive(Deserialize)]
#[serde(try_from = "OtlpSpan")]
struct ReadSpan(Span);

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(default)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    #[serde(deserialize_with = "elements")]
    attributes: Vec<KeyValue>,
}

#[derive(Clone, PartialEq, Message)]
struct ScopeSpans {
    #[prost(message, repeated, tag = "2")]
    spans: Vec<OtlpSpan>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct OtlpSpan {
    #[prost(bytes = "vec", tag = "1")]
    #[serde(deserialize_with = "hex")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    #[serde(deserialize_with = "hex")]
    span_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    #[serde(deserialize_with = "hex")]
    parent_span_id: Vec<u8>,
    #[prost(string, tag = "5")]
    #[serde(deserialize_with = "or_default")]
    name: String,
    #[prost(int32, tag = "6")]
    #[serde(deserialize_with = "or_default")]
    kind: i32,
    #[prost(fixed64, tag = "7")]
    #[serde(deserialize_with = "number")]
    start_time_unix_nano: u64,
    #[prost(fixed64, tag = "8")]
    #[serde(deserialize_with = "number")]
    end_time_unix_nano: u64,
    #[prost(message, repeated, tag = "9")]
    #[serde(deserialize_with = "elements")]
    attributes: Vec<KeyValue>,
    #[prost(message, repeated, tag = "11")]
    #[serde(deserialize_with = "elements")]
    events: Vec<Event>,
    #[prost(message, repeated, tag = "13")]
    #[serde(skip)]
    links: Vec<Link>,
    #[prost(message, optional, tag = "15")]
    status: Option<Status>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Event {
    #[prost(fixed64, tag = "1")]
    #[serde(deserialize_with = "number")]
    time_unix_nano: u64,
    #[prost(string, tag = "2")]
    #[serde(deserialize_with = "or_default")]
    name: String,
}

/// Names a span of another trace. muster only writes links.
#[derive(Clone, PartialEq, Message)]
struct Link {
    #[prost(bytes = "vec", tag = "1")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    span_id: Vec<u8>,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(default)]
struct Status {
    #[prost(string, tag = "2")]
    #[serde(deserialize_with = "or_default")]
    message: String,
    #[prost(int32, tag = "3")]
    #[serde(deserialize_with = "or_default")]
    code: i32,
}

#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(default)]
struct KeyValue {
    #[prost(string, tag = "1")]
    #[serde(deserialize_with = "or_default")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

/// One of these. Lists and maps are ignored. muster itself has only text.
#[derive(Clone, PartialEq, Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    string_value: Option<String>,
    #[prost(bool, optional, tag = "2")]
    bool_value: Option<bool>,
    #[prost(int64, optional, tag = "3")]
    #[serde(deserialize_with = "some_number")]
    int_value: Option<i64>,
    #[prost(double, optional, tag = "4")]
    #[serde(deserialize_with = "some_number")]
    double_value: Option<f64>,
}

/// `STATUS_CODE_ERROR`.
const ERROR: i32 = 2;

/// The longest name of a service, in characters. Longer ones are cut, because each span has a copy of the name in its resource: in a request
/// of 1 MiB, they would need some gigabytes. The collector refuses spans with such a name.
const SERVICE_CHARS_MAX: usize = 300;

/// The most attributes or events that a span can have. With more, it is longer than [`SPAN_BYTES_MAX`].
const ELEMENTS_MAX: usize = SPAN_BYTES_MAX / size_of::<Annotation>();

/// Attributes that name the other side of a call, the best one first. OpenTelemetry's exporters for Zipkin use them, too.
const PEERS: [&str; 3] = ["peer.service", "server.address", "net.peer.name"];

/// Reads the spans of a request in protobuf. Also returns the number of those that are longer than [`SPAN_BYTES_MAX`]. They are not read.
///
/// # Errors
/// [`DecodeError`]: the body is no such request, or a span has no id.
pub fn decode(body: Bytes) -> Result<(Vec<Span>, usize), DecodeError> {
    let (mut spans, mut too_long) = (Vec::new(), 0);
    for part in parse::<ReadRequest>(body)?.resource_spans {
        let part = parse::<ReadResourceSpans>(part)?;
        if part.resource.len() > SPAN_BYTES_MAX {
            return Err(DecodeError("a resource is too long".to_owned()));
        }
        let service = service(parse(part.resource)?);
        for scope in part.scope_spans {
            for span in parse::<ReadScopeSpans>(scope)?.spans {
                if span.len() > SPAN_BYTES_MAX {
                    too_long += 1;
                    continue;
                }
                let read = ReadSpan::try_from(parse::<OtlpSpan>(span)?);
                spans.push(read.map_err(|error| DecodeError(error.to_owned()))?.of(&service));
            }
        }
    }
    Ok((spans, too_long))
}

fn parse<M: Message + Default>(bytes: Bytes) -> Result<M, DecodeError> {
    M::decode(bytes).map_err(|error| DecodeError(error.to_string()))
}

/// Reads the spans of a request in JSON.
///
/// # Errors
/// As [`decode`].
pub fn decode_json(body: &[u8]) -> Result<Vec<Span>, DecodeError> {
    let request: JsonRequest = serde_json::from_slice(body).map_err(|error| DecodeError(error.to_string()))?;
    let mut spans = Vec::new();
    for part in request.resource_spans {
        let service = service(part.resource.unwrap_or_default());
        let read = part.scope_spans.into_iter().flat_map(|scope| scope.spans);
        spans.extend(read.map(|span| span.of(&service)));
    }
    Ok(spans)
}

/// The service that a resource names.
fn service(resource: Resource) -> Option<Endpoint> {
    let mut attributes = resource.attributes.into_iter();
    let name = attributes.find(|attribute| attribute.key == "service.name")?;
    endpoint(&name.value?.text()?)
}

fn endpoint(service: &str) -> Option<Endpoint> {
    let name: String = service.chars().take(SERVICE_CHARS_MAX).collect();
    Some(Endpoint {
        service_name: Some(lower_case(Some(name))?),
        ..Endpoint::default()
    })
}

impl ReadSpan {
    fn of(mut self, service: &Option<Endpoint>) -> Span {
        self.0.local_endpoint.clone_from(service);
        self.0
    }
}

impl TryFrom<OtlpSpan> for ReadSpan {
    type Error = &'static str;

    fn try_from(sent: OtlpSpan) -> Result<Self, &'static str> {
        let trace_id = <[u8; 16]>::try_from(sent.trace_id).ok().map(u128::from_be_bytes);
        let trace_id = trace_id
            .and_then(TraceId::new)
            .ok_or("a span needs a trace id of 16 bytes")?;
        let span_id = |bytes: Vec<u8>| SpanId::new(u64::from_be_bytes(bytes.try_into().ok()?));
        let id = span_id(sent.span_id).ok_or("a span needs an id of 8 bytes")?;
        let kind = match sent.kind {
            2 => Some(Kind::Server),
            3 => Some(Kind::Client),
            4 => Some(Kind::Producer),
            5 => Some(Kind::Consumer),
            _ => None,
        };
        let attributes = sent.attributes.into_iter();
        let mut tags: BTreeMap<_, _> = attributes.filter_map(|it| Some((it.key, it.value?.text()?))).collect();
        if let Some(status) = sent.status.filter(|status| status.code == ERROR) {
            tags.insert("error".to_owned(), status.message);
        }
        let is_caller = matches!(kind, Some(Kind::Client | Kind::Producer));
        let peer = PEERS.iter().filter(|_| is_caller).find_map(|name| tags.get(*name));
        // An event without a time has no place in a trace.
        let events = sent.events.into_iter().filter(|event| event.time_unix_nano >= 1_000);
        let mut annotations: Vec<_> = events
            .map(|event| Annotation {
                timestamp_us: event.time_unix_nano / 1_000,
                value: event.name,
            })
            .collect();
        annotations.sort();
        annotations.dedup();
        let nanos = sent.end_time_unix_nano.checked_sub(sent.start_time_unix_nano);
        Ok(Self(Span {
            trace_id,
            parent_id: span_id(sent.parent_span_id).filter(|parent| *parent != id),
            id,
            kind,
            name: lower_case(Some(sent.name)),
            timestamp_us: Some(sent.start_time_unix_nano / 1_000).filter(|time| *time > 0),
            // Zipkin takes 0 for an unknown duration.
            duration_us: nanos.map(|nanos| (nanos / 1_000).max(1)),
            local_endpoint: None,
            remote_endpoint: peer.and_then(|name| endpoint(name)),
            annotations,
            tags,
            debug: false,
            shared: false,
        }))
    }
}

impl AnyValue {
    fn text(self) -> Option<String> {
        let text = self.string_value.or(self.bool_value.map(|value| value.to_string()));
        let text = text.or(self.int_value.map(|value| value.to_string()));
        text.or(self.double_value.map(|value| value.to_string()))
    }
}

/// Reads a value that may be `null`. In the JSON of protobuf, this means the same as a missing field.
fn or_default<'de, T: Default + Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

/// Reads a list, or `null`. An empty element has 2 bytes in JSON, and up to a hundred in memory. So this keeps at most one element more
/// than a span can have.
fn elements<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<T>, D::Error> {
    deserializer.deserialize_any(Elements::<T>(PhantomData))
}

struct Elements<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Elements<T> {
    type Value = Vec<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list")
    }

    fn visit_unit<E>(self) -> Result<Vec<T>, E> {
        Ok(Vec::new())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<T>, A::Error> {
        let mut kept = Vec::new();
        while let Some(element) = list.next_element()? {
            if kept.len() <= ELEMENTS_MAX {
                kept.push(element);
            }
        }
        Ok(kept)
    }
}

/// Reads an id. JSON has them in hexadecimal digits.
fn hex<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let text: String = or_default(deserializer)?;
    // `from_str_radix` also accepts a sign.
    let is_hex = text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    let bytes: Option<Vec<u8>> = (0..text.len()).step_by(2).map(byte).collect();
    bytes
        .filter(|_| is_hex)
        .ok_or_else(|| D::Error::custom("an id is not hexadecimal"))
}

fn number<'de, N: Default + FromStr, D: Deserializer<'de>>(deserializer: D) -> Result<N, D::Error> {
    some_number(deserializer).map(Option::unwrap_or_default)
}

/// Reads a number. In JSON, those of 64 bits are strings, and so are `NaN` and `Infinity`. Some senders write numbers.
fn some_number<'de, N: FromStr, D: Deserializer<'de>>(deserializer: D) -> Result<Option<N>, D::Error> {
    let Some(Text(text)) = Option::deserialize(deserializer)? else {
        return Ok(None);
    };
    let number = text.parse::<N>().map(Some);
    number.map_err(|_| D::Error::custom("not a number, or not one that fits"))
}

/// Writes spans of this node as a request to a collector.
pub fn encode<'a>(spans: impl Iterator<Item = &'a Span>) -> Vec<u8> {
    let mut spans = spans.peekable();
    let local = spans.peek().and_then(|span| span.local_endpoint.as_ref());
    let service_name = local.and_then(|local| local.service_name.as_deref());
    let resource = Resource {
        attributes: vec![attribute("service.name", service_name.unwrap_or_default())],
    };
    let request = ExportRequest {
        resource_spans: vec![ResourceSpans {
            resource: Some(resource),
            scope_spans: vec![ScopeSpans {
                spans: spans.map(convert).collect(),
            }],
        }],
    };
    request.encode_to_vec()
}

fn convert(span: &Span) -> OtlpSpan {
    let nanos = |us: u64| us.saturating_mul(1_000);
    let start_us = span.timestamp_us.unwrap_or_default();
    let parent = span.parent_id.map(|id| id.value().to_be_bytes().to_vec());
    let other_traces = span.tags.get(ALSO_IN).into_iter().flat_map(|ids| ids.split(','));
    let link = |trace: TraceId| Link {
        trace_id: trace.value().to_be_bytes().to_vec(),
        span_id: span.id.value().to_be_bytes().to_vec(),
    };
    OtlpSpan {
        trace_id: span.trace_id.value().to_be_bytes().to_vec(),
        span_id: span.id.value().to_be_bytes().to_vec(),
        parent_span_id: parent.unwrap_or_default(),
        name: span.name.clone().unwrap_or_default(),
        kind: match span.kind {
            None => 1,
            Some(Kind::Server) => 2,
            Some(Kind::Client) => 3,
            Some(Kind::Producer) => 4,
            Some(Kind::Consumer) => 5,
        },
        start_time_unix_nano: nanos(start_us),
        end_time_unix_nano: nanos(start_us + span.duration_us.unwrap_or_default()),
        attributes: span.tags.iter().map(|(key, value)| attribute(key, value)).collect(),
        events: span
            .annotations
            .iter()
            .map(|note| Event {
                time_unix_nano: nanos(note.timestamp_us),
                name: note.value.clone(),
            })
            .collect(),
        links: other_traces.filter_map(|id| id.parse().ok()).map(link).collect(),
        status: span.tags.get("error").map(|message| Status {
            message: message.clone(),
            code: ERROR,
        }),
    }
}

fn attribute(key: &str, value: &str) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: Some(AnyValue {
            string_value: Some(value.to_owned()),
            ..AnyValue::default()
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_is_converted_with_all_that_it_has() {
        let spans = crate::zipkin::decode(
            br#"[{"traceId":"0a","parentId":"0b","id":"0c","kind":"PRODUCER","name":"push","timestamp":5,"duration":3,
                "localEndpoint":{"serviceName":"muster"},"annotations":[{"timestamp":6,"value":"acknowledged"}],
                "tags":{"error":"late"}}]"#,
        );
        let request = ExportRequest::decode(&*encode(spans.unwrap().iter())).unwrap();
        let of_service = &request.resource_spans[0];
        assert_eq!(
            of_service.resource.as_ref().unwrap().attributes,
            [attribute("service.name", "muster")]
        );
        let span = &of_service.scope_spans[0].spans[0];
        assert_eq!((span.trace_id.len(), span.trace_id[15]), (16, 10));
        assert_eq!((span.parent_span_id[7], span.span_id[7]), (11, 12));
        assert_eq!((span.kind, span.name.as_str()), (4, "push"));
        assert_eq!((span.start_time_unix_nano, span.end_time_unix_nano), (5_000, 8_000));
        assert_eq!(span.events[0].time_unix_nano, 6_000);
        assert_eq!(span.attributes, [attribute("error", "late")]);
        assert_eq!(span.status.as_ref().unwrap().code, ERROR);
    }

    #[test]
    fn a_push_is_linked_with_its_copies_in_other_traces() {
        let spans = crate::zipkin::decode(
            br#"[{"traceId":"0a","id":"0c","tags":{"also_in":"000000000000000d,000000000000000e"}}]"#,
        );
        let request = ExportRequest::decode(&*encode(spans.unwrap().iter())).unwrap();
        let links = request.resource_spans[0].scope_spans[0].spans[0].links.iter();
        let links: Vec<_> = links.map(|link| (link.trace_id[15], link.span_id[7])).collect();
        assert_eq!(links, [(13, 12), (14, 12)]);
    }

    /// As OpenTelemetry for Node sends it.
    const JSON: &str = r#"{"resourceSpans":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"Shop"}}],
        "droppedAttributesCount":0},"scopeSpans":[{"scope":{"name":"http"},"spans":[{"traceId":"463AC35C9F6413AD48485A3953BB6124",
        "spanId":"a2fb4a1d1a96d312","parentSpanId":"a2fb4a1d1a96d311","name":"GET /","kind":3,"startTimeUnixNano":"1797524540598811000",
        "endTimeUnixNano":1797524540598815000,"attributes":[{"key":"server.address","value":{"stringValue":"Orders"}},
        {"key":"code","value":{"intValue":"500"}},{"key":"retried","value":{"boolValue":true}},{"key":"list","value":{"arrayValue":{}}}],
        "events":[{"timeUnixNano":"1797524540598812000","name":"retry","attributes":[]}],"status":{"code":2,"message":"late"},"links":[]}]}]}]}"#;

    #[test]
    fn a_span_in_json_has_what_zipkin_shows() {
        let shown = crate::zipkin::decode(
            br#"[{"traceId":"463ac35c9f6413ad48485a3953bb6124","id":"a2fb4a1d1a96d312","parentId":"a2fb4a1d1a96d311","kind":"CLIENT",
                "name":"get /","timestamp":1797524540598811,"duration":4,"localEndpoint":{"serviceName":"shop"},
                "remoteEndpoint":{"serviceName":"orders"},"annotations":[{"timestamp":1797524540598812,"value":"retry"}],
                "tags":{"server.address":"Orders","code":"500","retried":"true","error":"late"}}]"#,
        );
        assert_eq!(decode_json(JSON.as_bytes()), shown);
    }

    #[test]
    fn both_formats_say_the_same() {
        let spans = decode_json(JSON.as_bytes()).unwrap();
        assert_eq!(decode(encode(spans.iter()).into()), Ok((spans, 0)));
    }

    #[test]
    fn an_empty_request_has_no_spans_and_a_wrong_one_is_refused() {
        assert_eq!(decode(Bytes::new()), Ok((Vec::new(), 0)));
        assert_eq!(decode_json(b"{}"), Ok(Vec::new()));
        assert!(decode(Bytes::from_static(b"{}")).is_err());
        let without_ids = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{}]}]}]}"#;
        let error = decode_json(without_ids.as_bytes()).unwrap_err().to_string();
        assert!(error.contains("needs a trace id"), "{error}");
    }

    #[test]
    fn null_in_json_is_the_same_as_a_missing_field() {
        let ids = r#""traceId":"463ac35c9f6413ad48485a3953bb6124","spanId":"a2fb4a1d1a96d312""#;
        let nulls = format!(
            r#"{{"resourceSpans":[{{"resource":{{"attributes":null}},"scopeSpans":[{{"spans":[{{{ids},"parentSpanId":null,"name":null,
                "kind":null,"startTimeUnixNano":null,"endTimeUnixNano":null,"attributes":[{{"key":"none","value":null}},{{"key":null,
                "value":{{"stringValue":null,"boolValue":null,"intValue":null,"doubleValue":null}}}}],
                "events":[{{"timeUnixNano":null,"name":null}}],"status":{{"code":null,"message":null}}}},
                {{{ids},"attributes":null,"events":null,"status":null}}]}},{{"spans":null}}]}},{{"resource":null,"scopeSpans":null}}]}}"#
        );
        let missing = format!(r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{{{ids}}},{{{ids}}}]}}]}}]}}"#);
        let read = |text: &str| decode_json(text.as_bytes()).unwrap();
        assert_eq!(read(&nulls), read(&missing));
        assert!(read(r#"{"resourceSpans":null}"#).is_empty());
    }

    #[test]
    fn a_fractional_number_in_json_can_be_a_string() {
        let tag = |value: &str| {
            let text = JSON.replace(r#""intValue":"500""#, &format!(r#""doubleValue":{value}"#));
            decode_json(text.as_bytes()).map(|spans| spans[0].tags["code"].clone())
        };
        for (value, shown) in [("0.5", "0.5"), (r#""0.5""#, "0.5"), (r#""NaN""#, "NaN"), ("2", "2")] {
            assert_eq!(tag(value).as_deref(), Ok(shown));
        }
        assert!(tag(r#""half""#).is_err());
    }

    #[test]
    fn an_id_in_json_has_only_hexadecimal_digits() {
        for wrong in ["+1".repeat(8), "a2fb4a1d1a96d31".to_owned(), "é".repeat(8)] {
            let text = JSON.replace("a2fb4a1d1a96d312", &wrong);
            let error = decode_json(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains("an id is not hexadecimal"), "{wrong}: {error}");
        }
    }

    #[test]
    fn a_long_name_of_a_service_is_cut_before_each_span_has_it() {
        let spans = decode_json(JSON.replace("Shop", &"x".repeat(100_000)).as_bytes()).unwrap();
        let service = spans[0].local_endpoint.as_ref().unwrap();
        assert_eq!(service.service_name, Some("x".repeat(SERVICE_CHARS_MAX)));
    }

    #[test]
    fn a_span_in_json_keeps_only_as_many_events_as_make_it_too_long() {
        let event = r#"{"timeUnixNano":"1797524540598812000","name":"retry","attributes":[]}"#;
        let events = (1..=10_000).map(|time| format!(r#"{{"timeUnixNano":{time}000}}"#));
        let events: Vec<String> = events.collect();
        let spans = decode_json(JSON.replace(event, &events.join(",")).as_bytes()).unwrap();
        assert_eq!(spans[0].annotations.len(), ELEMENTS_MAX + 1);
        assert!(spans[0].size() > SPAN_BYTES_MAX);
    }

    #[test]
    fn spans_that_are_too_long_are_counted_and_not_read() {
        let mut spans = decode_json(JSON.as_bytes()).unwrap();
        spans.push(spans[0].clone());
        spans[1].tags.insert("sql".to_owned(), "x".repeat(SPAN_BYTES_MAX));
        let (read, too_long) = decode(encode(spans.iter()).into()).unwrap();
        assert_eq!((read.as_slice(), too_long), (&spans[..1], 1));
    }
}
