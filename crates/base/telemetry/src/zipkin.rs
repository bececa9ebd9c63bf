//! Spans in the format of Zipkin, version 2, as JSON.
//!
//! Reading accepts and corrects the same things as Zipkin 3.5: names in any case, ids without leading zeros, numbers as
//! strings, strings as numbers, repeated fields, and empty values.

use crate::ids::{IdError, SpanId, TraceId, parse_hex};
use serde::de::{self, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The largest span that is worth keeping, in bytes of [`Span::size`].
pub const SPAN_BYTES_MAX: usize = 50_000;

/// One operation of one service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", try_from = "ReadSpan")]
pub struct Span {
    pub trace_id: TraceId,
    /// The span that caused this one. `None` for the first span of a trace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent_id: Option<SpanId>,
    pub id: SpanId,
    /// `None` for an operation inside a service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    /// In lower case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the operation began, in microseconds since the Unix epoch.
    #[serde(rename = "timestamp", skip_serializing_if = "Option::is_none")]
    pub timestamp_us: Option<u64>,
    /// How long it took, in microseconds.
    #[serde(rename = "duration", skip_serializing_if = "Option::is_none")]
    pub duration_us: Option<u64>,
    /// The service that reports the span.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub local_endpoint: Option<Endpoint>,
    /// The other side of a call or a message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote_endpoint: Option<Endpoint>,
    /// In the order of their times.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub annotations: Vec<Annotation>,
    /// The tag `error` marks a failed operation.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub tags: BTreeMap<String, String>,
    /// The sender wants the trace to be stored whatever the sampling rate is.
    #[serde(skip_serializing_if = "is_false")]
    pub debug: bool,
    /// The span is the server's half of a call, and the client's half has the same id.
    #[serde(skip_serializing_if = "is_false")]
    pub shared: bool,
}

/// The role of a service in an operation between two services.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Kind {
    Client,
    Server,
    /// Sends a message and waits for no answer.
    Producer,
    /// Receives such a message.
    Consumer,
}

/// A service and its address. At least one field has a value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    /// In lower case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ipv4: Option<Ipv4Addr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ipv6: Option<Ipv6Addr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
}

/// Something that happened during an operation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Annotation {
    /// Microseconds since the Unix epoch.
    #[serde(rename = "timestamp")]
    pub timestamp_us: u64,
    pub value: String,
}

/// A body is not a list of spans.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DecodeError(pub(crate) String);

/// Reads a JSON list of spans. An empty body is an empty list.
///
/// # Errors
/// [`DecodeError`]: the body is not such a list, or a span breaks a rule. The text names the rule.
pub fn decode(body: &[u8]) -> Result<Vec<Span>, DecodeError> {
    if body.trim_ascii().is_empty() {
        return Ok(Vec::new());
    }
    serde_json::from_slice(body).map_err(|error| DecodeError(error.to_string()))
}

/// Writes spans as a JSON list.
pub fn encode<'a>(spans: impl IntoIterator<Item = &'a Span>) -> Vec<u8> {
    let mut body = Vec::new();
    let written = serde_json::Serializer::new(&mut body).collect_seq(spans);
    written.expect("all keys are strings, and memory can be written");
    body
}

impl Endpoint {
    /// Returns an endpoint without a service. Only its port is known if `address` means all addresses of a machine.
    pub fn at(address: SocketAddr) -> Self {
        let mut endpoint = Self {
            port: Some(address.port()).filter(|port| *port != 0),
            ..Self::default()
        };
        match address.ip().to_canonical() {
            ip if ip.is_unspecified() => {}
            IpAddr::V4(ip) => endpoint.ipv4 = Some(ip),
            IpAddr::V6(ip) => endpoint.ipv6 = Some(ip),
        }
        endpoint
    }
}

impl Span {
    /// The approximate memory of this span, in bytes.
    pub fn size(&self) -> usize {
        let endpoints = [&self.local_endpoint, &self.remote_endpoint];
        let names = endpoints.into_iter().flatten().map(|endpoint| &endpoint.service_name);
        let names: usize = names.chain([&self.name]).flatten().map(String::len).sum();
        let annotations = self.annotations.iter();
        let annotations: usize = annotations.map(|note| size_of::<Annotation>() + note.value.len()).sum();
        let tag = size_of::<(String, String)>();
        let tags: usize = self.tags.iter().map(|(key, value)| tag + key.len() + value.len()).sum();
        size_of::<Self>() + names + annotations + tags
    }
}

fn is_false(flag: &bool) -> bool {
    !flag
}

/// A span as it is sent.
#[derive(Default)]
struct ReadSpan {
    trace_id: Option<Text>,
    parent_id: Option<Text>,
    id: Option<Text>,
    kind: Option<Kind>,
    name: Option<Text>,
    timestamp: Option<Text>,
    duration: Option<Text>,
    local_endpoint: Option<ReadEndpoint>,
    remote_endpoint: Option<ReadEndpoint>,
    annotations: Vec<ReadAnnotation>,
    tags: BTreeMap<String, String>,
    debug: bool,
    shared: bool,
}

#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "camelCase")]
enum Field {
    TraceId,
    ParentId,
    Id,
    Kind,
    Name,
    Timestamp,
    Duration,
    LocalEndpoint,
    RemoteEndpoint,
    Annotations,
    Tags,
    Debug,
    Shared,
    /// Exists only in version 1.
    BinaryAnnotations,
    #[serde(other)]
    Other,
}

/// Not derived, because Zipkin accepts a field twice.
impl<'de> Deserialize<'de> for ReadSpan {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for ReadSpan {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a span")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some(field) = fields.next_key()? {
            match field {
                Field::TraceId => self.trace_id = fields.next_value()?,
                Field::ParentId => self.parent_id = fields.next_value()?,
                Field::Id => self.id = fields.next_value()?,
                Field::Kind => self.kind = fields.next_value()?,
                Field::Name => self.name = fields.next_value()?,
                Field::Timestamp => self.timestamp = fields.next_value()?,
                Field::Duration => self.duration = fields.next_value()?,
                Field::LocalEndpoint => self.local_endpoint = fields.next_value()?,
                Field::RemoteEndpoint => self.remote_endpoint = fields.next_value()?,
                Field::Annotations => {
                    let notes: Option<Vec<_>> = fields.next_value()?;
                    self.annotations.extend(notes.into_iter().flatten());
                }
                Field::Tags => {
                    let tags: Option<BTreeMap<String, Text>> = fields.next_value()?;
                    let tags = tags.into_iter().flatten();
                    self.tags.extend(tags.map(|(key, value)| (key, value.0)));
                }
                Field::Debug => self.debug |= fields.next_value::<Option<bool>>()?.unwrap_or_default(),
                Field::Shared => self.shared |= fields.next_value::<Option<bool>>()?.unwrap_or_default(),
                Field::BinaryAnnotations => return Err(de::Error::custom(VERSION_1)),
                Field::Other => {
                    fields.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(self)
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReadEndpoint {
    service_name: Option<Text>,
    ipv4: Option<Text>,
    ipv6: Option<Text>,
    port: Option<Text>,
}

#[derive(Deserialize)]
struct ReadAnnotation {
    timestamp: Text,
    value: Text,
    /// Exists only in version 1.
    endpoint: Option<IgnoredAny>,
}

/// A string, a number or a truth value of JSON, as text. Senders of spans use them in place of each other.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Text(pub String);

impl Text {
    /// Reads a whole number, which may end with `.0` or have an exponent.
    pub fn whole(&self) -> Option<i64> {
        let is_whole = |number: &f64| number.fract() == 0.0 && number.abs() < 9e18;
        let other = || self.0.trim().parse().ok().filter(is_whole).map(|number| number as i64);
        self.0.parse().ok().or_else(other)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TextVisitor).map(Self)
    }
}

struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or a number")
    }

    fn visit_bool<E>(self, truth: bool) -> Result<String, E> {
        Ok(truth.to_string())
    }

    fn visit_u64<E>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_f64<E>(self, number: f64) -> Result<String, E> {
        // This keeps the end of `1.0`.
        Ok(format!("{number:?}"))
    }

    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }
}

const VERSION_1: &str = "this is a span in Zipkin's format version 1, and version 2 is needed";

impl TryFrom<ReadSpan> for Span {
    type Error = String;

    fn try_from(read: ReadSpan) -> Result<Self, String> {
        let mut annotations = Vec::new();
        for annotation in read.annotations {
            if annotation.endpoint.is_some() {
                return Err(VERSION_1.to_owned());
            }
            // An annotation without a time has no place in a trace.
            if let Some(timestamp_us) = number("annotations.timestamp", Some(annotation.timestamp))? {
                let value = annotation.value.0;
                annotations.push(Annotation { timestamp_us, value });
            }
        }
        annotations.sort();
        annotations.dedup();
        let wrong = |error: IdError| error.to_string();
        let trace_id = read.trace_id.ok_or("missing field `traceId`")?;
        let trace_id: TraceId = trace_id.0.parse().map_err(wrong)?;
        let id: SpanId = read.id.ok_or("missing field `id`")?.0.parse().map_err(wrong)?;
        let parent = read.parent_id.map(|text| parse_hex(&text.0, 16)).transpose();
        let parent = parent.map_err(wrong)?.unwrap_or_default();
        Ok(Self {
            trace_id,
            // Some clients send zero or the span's own id for the first span of a trace.
            parent_id: SpanId::new(parent as u64).filter(|parent| *parent != id),
            id,
            kind: read.kind,
            name: lower_case(read.name.map(|name| name.0)),
            timestamp_us: number("timestamp", read.timestamp)?,
            duration_us: number("duration", read.duration)?,
            local_endpoint: read.local_endpoint.map_or(Ok(None), endpoint)?,
            remote_endpoint: read.remote_endpoint.map_or(Ok(None), endpoint)?,
            annotations,
            tags: read.tags,
            debug: read.debug,
            // Only a server can share the id of its client.
            shared: read.shared && read.kind != Some(Kind::Client),
        })
    }
}

/// `None` if no field has a value.
fn endpoint(read: ReadEndpoint) -> Result<Option<Endpoint>, String> {
    let port = number("port", read.port)?.unwrap_or_default();
    let port = u16::try_from(port).map_err(|_| format!("port {port} is greater than 65535"))?;
    let mut endpoint = Endpoint {
        service_name: lower_case(read.service_name.map(|name| name.0)),
        port: Some(port).filter(|port| *port != 0),
        ..Endpoint::default()
    };
    // Zipkin ignores a text that is no address, such as a host name.
    for address in [read.ipv4, read.ipv6]
        .iter()
        .flatten()
        .flat_map(|text| text.0.parse::<IpAddr>())
    {
        match address.to_canonical() {
            IpAddr::V4(address) => endpoint.ipv4 = Some(address),
            IpAddr::V6(address) => endpoint.ipv6 = Some(address),
        }
    }
    Ok(Some(endpoint).filter(|endpoint| *endpoint != Endpoint::default()))
}

/// Returns a name as spans have it: in lower case, and absent if it is empty.
pub fn lower_case(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty()).map(|text| text.to_lowercase())
}

/// Reads a whole number. Zero and negative ones count as absent.
fn number(field: &str, value: Option<Text>) -> Result<Option<u64>, String> {
    let Some(value) = value else { return Ok(None) };
    let whole = value.whole().ok_or_else(|| format!("{field} is not a whole number"))?;
    Ok(u64::try_from(whole).ok().filter(|number| *number > 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A span that Spring Cloud Sleuth 2.2 has sent.
    const SLEUTH: &str = r#"[{"traceId":"3064d217faaace00","parentId":"82057d17f32866e6","id":"ea3f77d17f75bcdd","kind":"SERVER","name":"get /hello","timestamp":1797524540598811,"duration":181790,"localEndpoint":{"serviceName":"provider"},"remoteEndpoint":{"ipv4":"127.0.0.1","port":34688},"tags":{"http.method":"GET","http.path":"/hello","mvc.controller.class":"ProviderApp"},"shared":true}]"#;

    fn read(fields: &str) -> Span {
        let body = format!(r#"[{{"traceId":"a","id":"b",{fields}}}]"#);
        decode(body.as_bytes()).unwrap().remove(0)
    }

    fn refused(body: &str) -> String {
        decode(body.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn a_span_of_sleuth_is_read_and_written_without_a_difference() {
        let spans = decode(SLEUTH.as_bytes()).unwrap();
        let span = &spans[0];
        assert_eq!(span.trace_id.to_string(), "3064d217faaace00");
        assert_eq!(span.kind, Some(Kind::Server));
        assert_eq!(span.timestamp_us, Some(1_797_524_540_598_811));
        assert_eq!(span.duration_us, Some(181_790));
        assert_eq!(span.remote_endpoint.as_ref().unwrap().port, Some(34_688));
        assert_eq!(span.tags["http.path"], "/hello");
        assert!(span.shared && !span.debug);
        assert_eq!(String::from_utf8(encode(&spans)).unwrap(), SLEUTH);
    }

    #[test]
    fn an_empty_body_is_an_empty_list() {
        for body in ["", " \n", "[]"] {
            assert_eq!(decode(body.as_bytes()), Ok(Vec::new()));
        }
    }

    #[test]
    fn names_become_lower_case_and_empty_ones_are_absent() {
        let span =
            read(r#""name":"GET /Hello","localEndpoint":{"serviceName":"Shop"},"remoteEndpoint":{"serviceName":""}"#);
        assert_eq!(span.name.as_deref(), Some("get /hello"));
        assert_eq!(span.local_endpoint.unwrap().service_name.as_deref(), Some("shop"));
        assert_eq!(span.remote_endpoint, None);
        assert_eq!(read(r#""name":"""#).name, None);
    }

    #[test]
    fn a_parent_that_is_zero_or_the_span_itself_is_absent() {
        assert_eq!(read(r#""parentId":"0000000000000000""#).parent_id, None);
        assert_eq!(read(r#""parentId":"000000000000000b""#).parent_id, None);
        assert_eq!(read(r#""parentId":null"#).parent_id, None);
        assert_eq!(read(r#""parentId":"c""#).parent_id, SpanId::new(12));
    }

    #[test]
    fn whole_numbers_are_read_in_all_spellings() {
        for text in ["1500000000000000", "1.5e15", r#""1500000000000000""#] {
            let span = read(&format!(r#""timestamp":{text}"#));
            assert_eq!(span.timestamp_us, Some(1_500_000_000_000_000), "{text}");
        }
        assert_eq!(read(r#""timestamp":0,"duration":-1"#).timestamp_us, None);
        assert_eq!(read(r#""timestamp":0,"duration":-1"#).duration_us, None);
        assert_eq!(read(r#""duration":null"#).duration_us, None);
    }

    #[test]
    fn texts_can_be_numbers_and_fields_can_be_repeated() {
        let span =
            read(r#""name":"a","name":7,"parentId":12,"tags":{"status":200,"share":1.0},"tags":{"cached":true}"#);
        assert_eq!((span.name.as_deref(), span.parent_id), (Some("7"), SpanId::new(0x12)));
        assert_eq!(span.tags.values().collect::<Vec<_>>(), ["true", "1.0", "200"]);
        let span = read(r#""annotations":[{"timestamp":0,"value":"a"},{"timestamp":1,"value":5}]"#);
        assert_eq!((span.annotations.len(), &*span.annotations[0].value), (1, "5"));
    }

    #[test]
    fn addresses_are_sorted_by_their_kind() {
        let span =
            read(r#""localEndpoint":{"ipv6":"::ffff:10.0.0.1"},"remoteEndpoint":{"ipv4":"host","ipv6":"2001:db8::1"}"#);
        assert_eq!(span.local_endpoint.unwrap().ipv4, "10.0.0.1".parse().ok());
        let remote = span.remote_endpoint.unwrap();
        assert_eq!((remote.ipv4, remote.ipv6), (None, "2001:db8::1".parse().ok()));
    }

    #[test]
    fn annotations_are_sorted_and_repetitions_are_removed() {
        let span = read(
            r#""annotations":[{"timestamp":2,"value":"b"},{"timestamp":1,"value":"a"},{"timestamp":2,"value":"b"}]"#,
        );
        let values: Vec<&str> = span.annotations.iter().map(|note| note.value.as_str()).collect();
        assert_eq!(values, ["a", "b"]);
    }

    #[test]
    fn a_client_span_is_never_marked_as_shared() {
        assert!(!read(r#""kind":"CLIENT","shared":true"#).shared);
        assert!(read(r#""kind":"SERVER","shared":true"#).shared);
    }

    #[test]
    fn wrong_spans_are_refused_with_the_rule() {
        assert!(refused("{}").contains("expected a sequence"));
        assert!(refused(r#"[{"id":"b"}]"#).contains("missing field `traceId`"));
        assert!(refused(r#"[{"traceId":"0","id":"b"}]"#).contains("'0' is not an id"));
        assert!(refused(r#"[{"traceId":"a","id":"B"}]"#).contains("'B' is not an id"));
        assert!(refused(r#"[{"traceId":"a","id":"b","kind":"SENDER"}]"#).contains("unknown variant"));
        assert!(refused(r#"[{"traceId":"a","id":"b","timestamp":1.5}]"#).contains("timestamp is not a whole number"));
        assert!(refused(r#"[{"traceId":"a","id":"b","timestamp":[1]}]"#).contains("expected a string or a number"));
        let port = r#"[{"traceId":"a","id":"b","localEndpoint":{"port":65536}}]"#;
        assert!(refused(port).contains("port 65536 is greater than 65535"));
        assert!(refused(r#"[{"traceId":"a","id":"b","tags":{"k":null}}]"#).contains("expected a string"));
    }

    #[test]
    fn spans_of_version_1_are_refused_by_name() {
        let annotated = r#"[{"traceId":"a","id":"b","annotations":[{"timestamp":1,"value":"sr","endpoint":{}}]}]"#;
        let binary = r#"[{"traceId":"a","id":"b","binaryAnnotations":[]}]"#;
        assert!(refused(annotated).contains("version 1"));
        assert!(refused(binary).contains("version 1"));
    }

    #[test]
    fn the_size_includes_everything_that_a_sender_can_fill() {
        let small = read(r#""name":"n""#).size();
        let long = "x".repeat(1_000);
        for field in [
            format!(r#""name":"{long}""#),
            format!(r#""tags":{{"{long}":"v"}}"#),
            format!(r#""tags":{{"k":"{long}"}}"#),
            format!(r#""annotations":[{{"timestamp":1,"value":"{long}"}}]"#),
            format!(r#""localEndpoint":{{"serviceName":"{long}"}}"#),
            format!(r#""remoteEndpoint":{{"serviceName":"{long}"}}"#),
        ] {
            assert!(read(&field).size() >= small + 999, "{field}");
        }
    }
}
