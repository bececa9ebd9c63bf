//! Writes spans in the format of OpenTelemetry, for OTLP over HTTP.

use crate::ids::TraceId;
use crate::otlp_messages::{
    AnyValue, Event, ExportRequest, KeyValue, Link, OtlpSpan, Resource, ResourceSpans, ScopeSpans, Status,
};
use crate::pushes::ALSO_IN;
use crate::zipkin::{Kind, Span};
use prost::Message;

/// `STATUS_CODE_ERROR`.
const ERROR: i32 = 2;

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
                scope: None,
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
                attributes: Vec::new(),
            })
            .collect(),
        links: other_traces
            .filter_map(|id| id.parse().ok())
            .map(|trace| link(trace).encode_to_vec())
            .collect(),
        status: span.tags.get("error").map(|message| Status {
            message: message.clone(),
            code: ERROR,
        }),
        ..OtlpSpan::default()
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
        let links = links.map(|link| Link::decode(&link[..]).unwrap());
        let links: Vec<_> = links.map(|link| (link.trace_id[15], link.span_id[7])).collect();
        assert_eq!(links, [(13, 12), (14, 12)]);
    }
}
