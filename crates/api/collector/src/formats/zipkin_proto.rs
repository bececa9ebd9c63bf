//! Spans in Zipkin's protobuf format (`zipkin.proto3`). Members also use it between each other, and on disk.

use super::batch::in_order;
use muster_telemetry::zipkin::{Annotation, Endpoint, Kind, Span, lower_case};
use muster_telemetry::{SpanId, TraceId};
use prost::Message;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

/// Begins each span of the list: field 1, with its length.
const SPAN: u8 = 0x0a;

#[derive(Clone, PartialEq, Message)]
struct SentSpan {
    #[prost(bytes = "vec", tag = "1")]
    trace_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    parent_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "3")]
    id: Vec<u8>,
    #[prost(int32, tag = "4")]
    kind: i32,
    #[prost(string, tag = "5")]
    name: String,
    #[prost(fixed64, tag = "6")]
    timestamp: u64,
    #[prost(uint64, tag = "7")]
    duration: u64,
    #[prost(message, optional, tag = "8")]
    local_endpoint: Option<SentEndpoint>,
    #[prost(message, optional, tag = "9")]
    remote_endpoint: Option<SentEndpoint>,
    #[prost(message, repeated, tag = "10")]
    annotations: Vec<SentAnnotation>,
    #[prost(btree_map = "string, string", tag = "11")]
    tags: BTreeMap<String, String>,
    #[prost(bool, tag = "12")]
    debug: bool,
    #[prost(bool, tag = "13")]
    shared: bool,
}

#[derive(Clone, PartialEq, Message)]
struct SentEndpoint {
    #[prost(string, tag = "1")]
    service_name: String,
    #[prost(bytes = "vec", tag = "2")]
    ipv4: Vec<u8>,
    #[prost(bytes = "vec", tag = "3")]
    ipv6: Vec<u8>,
    #[prost(int32, tag = "4")]
    port: i32,
}

#[derive(Clone, PartialEq, Message)]
struct SentAnnotation {
    #[prost(fixed64, tag = "1")]
    timestamp: u64,
    #[prost(string, tag = "2")]
    value: String,
}

/// The values of `SentSpan::kind`.
const KINDS: [(i32, Kind); 4] = [
    (1, Kind::Client),
    (2, Kind::Server),
    (3, Kind::Producer),
    (4, Kind::Consumer),
];

/// Reads a list of spans.
///
/// # Errors
/// Says why the body is no such list.
pub(crate) fn decode(mut body: &[u8]) -> Result<Vec<Span>, String> {
    let mut spans = Vec::new();
    // One after the other, because an empty span of 2 bytes needs hundreds of bytes before it is checked.
    while let Some((field, mut rest)) = body.split_first() {
        if *field != SPAN {
            return Err("it contains something else".to_owned());
        }
        let sent = SentSpan::decode_length_delimited(&mut rest).map_err(|error| error.to_string())?;
        spans.push(sent.read()?);
        body = rest;
    }
    Ok(spans)
}

/// Adds a span to the end of a list.
pub(crate) fn encode(span: &Span, list: &mut Vec<u8>) {
    let id = |id: SpanId| id.value().to_be_bytes().to_vec();
    let note = |note: &Annotation| SentAnnotation {
        timestamp: note.timestamp_us,
        value: note.value.clone(),
    };
    let kind = KINDS.iter().find(|(_, kind)| Some(*kind) == span.kind);
    let sent = SentSpan {
        trace_id: span.trace_id.value().to_be_bytes().to_vec(),
        parent_id: span.parent_id.map(id).unwrap_or_default(),
        id: id(span.id),
        kind: kind.map_or(0, |(number, _)| *number),
        name: span.name.clone().unwrap_or_default(),
        timestamp: span.timestamp_us.unwrap_or_default(),
        duration: span.duration_us.unwrap_or_default(),
        local_endpoint: span.local_endpoint.as_ref().map(SentEndpoint::of),
        remote_endpoint: span.remote_endpoint.as_ref().map(SentEndpoint::of),
        annotations: span.annotations.iter().map(note).collect(),
        tags: span.tags.clone(),
        debug: span.debug,
        shared: span.shared,
    };
    list.push(SPAN);
    sent.encode_length_delimited(list).expect("a vector has room");
}

impl SentSpan {
    /// Has the same rules as JSON.
    fn read(self) -> Result<Span, String> {
        let trace_id = number(&self.trace_id, 16).and_then(TraceId::new);
        let trace_id = trace_id.ok_or("a span needs a trace id of at most 16 bytes")?;
        let span_id = |bytes: &[u8]| SpanId::new(number(bytes, 8)? as u64);
        let id = span_id(&self.id).ok_or("a span needs an id of at most 8 bytes")?;
        let kind = KINDS.iter().find(|(number, _)| *number == self.kind);
        let kind = kind.map(|(_, kind)| *kind);
        let notes = self.annotations.into_iter().filter(|note| note.timestamp > 0);
        Ok(Span {
            trace_id,
            parent_id: span_id(&self.parent_id).filter(|parent| *parent != id),
            id,
            kind,
            name: lower_case(Some(self.name)),
            timestamp_us: Some(self.timestamp).filter(|us| *us > 0),
            duration_us: Some(self.duration).filter(|us| *us > 0),
            local_endpoint: self.local_endpoint.and_then(SentEndpoint::read),
            remote_endpoint: self.remote_endpoint.and_then(SentEndpoint::read),
            annotations: in_order(notes.map(|note| Annotation {
                timestamp_us: note.timestamp,
                value: note.value,
            })),
            tags: self.tags,
            debug: self.debug,
            shared: self.shared && kind != Some(Kind::Client),
        })
    }
}

impl SentEndpoint {
    fn of(endpoint: &Endpoint) -> Self {
        Self {
            service_name: endpoint.service_name.clone().unwrap_or_default(),
            ipv4: endpoint.ipv4.map(|ip| ip.octets().to_vec()).unwrap_or_default(),
            ipv6: endpoint.ipv6.map(|ip| ip.octets().to_vec()).unwrap_or_default(),
            port: endpoint.port.unwrap_or_default().into(),
        }
    }

    fn read(self) -> Option<Endpoint> {
        let ipv6 = <[u8; 16]>::try_from(self.ipv6).ok().map(Ipv6Addr::from);
        let mapped = ipv6.and_then(|ip| ip.to_ipv4_mapped());
        let endpoint = Endpoint {
            service_name: lower_case(Some(self.service_name)),
            ipv4: mapped.or(<[u8; 4]>::try_from(self.ipv4).ok().map(Ipv4Addr::from)),
            ipv6: ipv6.filter(|_| mapped.is_none()),
            port: u16::try_from(self.port).ok().filter(|port| *port > 0),
        };
        Some(endpoint).filter(|endpoint| *endpoint != Endpoint::default())
    }
}

/// Reads a big-endian number.
fn number(bytes: &[u8], bytes_max: usize) -> Option<u128> {
    (bytes.len() <= bytes_max).then(|| bytes.iter().fold(0, |number, byte| (number << 8) | u128::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_telemetry::zipkin;

    #[derive(Clone, PartialEq, Message)]
    struct SentList {
        #[prost(message, repeated, tag = "1")]
        spans: Vec<SentSpan>,
    }

    #[test]
    fn both_formats_say_the_same() {
        let endpoint = SentEndpoint {
            service_name: "Shop".to_owned(),
            ipv4: vec![10, 0, 0, 1],
            ipv6: Vec::new(),
            port: 8080,
        };
        let sent = SentSpan {
            trace_id: vec![0x46, 0x3a, 0xc3, 0x5c, 0x9f, 0x64, 0x13, 0xad],
            parent_id: Vec::new(),
            id: vec![0, 0, 0, 0, 0, 0, 0, 0x0a],
            kind: 2,
            name: "GET /".to_owned(),
            timestamp: 1_500_000_000_000_000,
            duration: 20,
            local_endpoint: Some(endpoint),
            remote_endpoint: None,
            annotations: vec![SentAnnotation {
                timestamp: 1_500_000_000_000_001,
                value: "retry".to_owned(),
            }],
            tags: BTreeMap::from([("http.method".to_owned(), "GET".to_owned())]),
            debug: true,
            shared: true,
        };
        let body = SentList { spans: vec![sent] }.encode_to_vec();
        let json = br#"[{"traceId":"463ac35c9f6413ad","id":"000000000000000a","kind":"SERVER","name":"get /",
            "timestamp":1500000000000000,"duration":20,"localEndpoint":{"serviceName":"shop","ipv4":"10.0.0.1","port":8080},
            "annotations":[{"timestamp":1500000000000001,"value":"retry"}],"tags":{"http.method":"GET"},"debug":true,"shared":true}]"#;
        let spans = zipkin::decode(json).unwrap();
        assert_eq!(decode(&body).unwrap(), spans);
        let mut written = Vec::new();
        encode(&spans[0], &mut written);
        assert_eq!(decode(&written).unwrap(), spans);
    }

    #[test]
    fn wrong_messages_are_refused_with_the_reason() {
        assert!(decode(b"[]").is_err());
        let without_ids = SentList {
            spans: vec![SentSpan::default()],
        };
        let error = decode(&without_ids.encode_to_vec()).unwrap_err();
        assert!(error.contains("needs a trace id"), "{error}");
        assert_eq!(decode(b""), Ok(Vec::new()));
    }
}
