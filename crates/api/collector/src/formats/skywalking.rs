//! Converts the segments of SkyWalking to spans.

use super::batch::{Batch, NAME_BYTES_MAX, cut, event, in_order, service};
use super::skywalking_proto::{Log, SegmentObject, SpanObject};
use muster_telemetry::zipkin::{Annotation, Endpoint, Kind, Span, lower_case};
use muster_telemetry::{SpanId, TraceId};
use std::collections::BTreeMap;

/// Values of `span_type`.
const ENTRY: i32 = 0;
const EXIT: i32 = 1;
/// The value of `span_layer` for message queues.
const MQ: i32 = 4;
/// The keys in a log that describe an error, the best one first.
const REASONS: [&str; 2] = ["message", "error.kind"];

pub(super) fn read(mut segment: SegmentObject, batch: &mut Batch) {
    let ids = [&segment.trace_id, &segment.trace_segment_id];
    let has_ids = ids.iter().all(|id| (1..=NAME_BYTES_MAX).contains(&id.len()));
    cut(&mut segment.service, NAME_BYTES_MAX);
    cut(&mut segment.service_instance, NAME_BYTES_MAX);
    for sent in std::mem::take(&mut segment.spans) {
        batch.add(|| has_ids.then(|| convert(sent, &segment)));
    }
}

fn convert(sent: SpanObject, segment: &SegmentObject) -> Span {
    let trace_id = TraceId::from_skywalking(&segment.trace_id);
    let id = SpanId::from_skywalking(&segment.trace_segment_id, sent.span_id);
    // A span that takes a batch of messages has several causes. A trace can show one.
    let cause = sent.refs.into_iter().next();
    let parent_id = match (sent.parent_span_id, &cause) {
        (parent @ 0.., _) if parent != sent.span_id => Some(SpanId::from_skywalking(&segment.trace_segment_id, parent)),
        (_, Some(it)) => Some(SpanId::from_skywalking(&it.parent_trace_segment_id, it.parent_span_id)),
        (_, None) => None,
    };
    let kind = match (sent.span_type, sent.span_layer) {
        (ENTRY, MQ) => Some(Kind::Consumer),
        (ENTRY, _) => Some(Kind::Server),
        (EXIT, MQ) => Some(Kind::Producer),
        (EXIT, _) => Some(Kind::Client),
        _ => None,
    };
    let mut remote = sent.peer.parse().map(Endpoint::at).unwrap_or_default();
    remote.service_name = lower_case(match kind {
        Some(Kind::Server) => cause.map(|cause| cause.parent_service),
        // As in SkyWalking, the address names what has no agent, such as a database.
        Some(_) => Some(sent.peer),
        None => None,
    });
    let mut tags: BTreeMap<_, _> = sent.tags.into_iter().map(|tag| (tag.key, tag.value)).collect();
    if sent.is_error {
        tags.insert("error".to_owned(), reason(&sent.logs));
    }
    if sent.parent_span_id < 0 {
        tags.insert("service.instance.id".to_owned(), segment.service_instance.clone());
        // The id that the logs of the service show.
        if trace_id.to_string() != segment.trace_id {
            tags.insert("skywalking.trace_id".to_owned(), segment.trace_id.clone());
        }
    }
    let (start_us, end_us) = (microseconds(sent.start_time), microseconds(sent.end_time));
    Span {
        trace_id,
        parent_id: parent_id.filter(|parent| *parent != id),
        id,
        kind,
        name: lower_case(Some(sent.operation_name)),
        timestamp_us: Some(start_us).filter(|us| *us > 0),
        // Zipkin takes 0 for an unknown duration.
        duration_us: end_us.checked_sub(start_us).map(|us| us.max(1)),
        local_endpoint: service(segment.service.clone()),
        remote_endpoint: Some(remote).filter(|remote| *remote != Endpoint::default()),
        annotations: in_order(sent.logs.into_iter().filter_map(annotation)),
        tags,
        debug: false,
        shared: false,
    }
}

fn microseconds(ms: i64) -> u64 {
    u64::try_from(ms).unwrap_or(0).saturating_mul(1_000)
}

/// Why a span has failed, if its logs say it.
fn reason(logs: &[Log]) -> String {
    let pairs = || logs.iter().flat_map(|log| &log.data);
    let found = REASONS.iter().find_map(|key| pairs().find(|pair| pair.key == *key));
    found.map(|pair| pair.value.clone()).unwrap_or_default()
}

fn annotation(log: Log) -> Option<Annotation> {
    let is_stack = |key: &str| ["stack", "traceback"].iter().any(|it| it.eq_ignore_ascii_case(key));
    let is_exception = log.data.iter().any(|pair| is_stack(&pair.key));
    let name = if is_exception { "exception" } else { "log" };
    let details = log.data.into_iter().map(|pair| (pair.key, pair.value.into()));
    event(microseconds(log.time), name.to_owned(), details.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::{local_name, remote_name};
    use serde_json::{Value, json};

    fn spans(segments: Value) -> Batch {
        let mut batch = Batch::default();
        for segment in serde_json::from_value::<Vec<SegmentObject>>(segments).unwrap() {
            read(segment, &mut batch);
        }
        batch
    }

    #[test]
    fn segments_become_one_tree_with_the_calls_between_their_services() {
        let batch = spans(json!([
            { "traceId": "t.1.2", "traceSegmentId": "a", "service": "Shop", "serviceInstance": "one", "spans": [
                { "spanId": 1, "parentSpanId": 0, "spanType": "Exit", "spanLayer": "Http", "peer": "10.0.0.2:80", "startTime": 6, "endTime": 8 },
                { "spanId": 0, "parentSpanId": -1, "spanType": "Entry", "operationName": "GET:/", "peer": null, "startTime": "5", "endTime": "9" }] },
            { "traceId": "t.1.2", "traceSegmentId": "b", "service": "bank", "spans": [
                { "parentSpanId": -1, "startTime": 7, "endTime": 7, "isError": true, "tags": [{ "key": "status", "value": 500 }],
                  "refs": [{ "refType": "CrossProcess", "parentTraceSegmentId": "a", "parentSpanId": 1, "parentService": "Shop" }],
                  "logs": [{ "time": 7, "data": [{ "key": "message", "value": "no money" }, { "key": "stack", "value": "at pay" }] }] },
                { "spanId": 1, "spanType": 1, "spanLayer": 4, "peer": "kafka:9092", "startTime": 7, "endTime": 7 }] },
        ]));
        let [call, root, served, message] = &batch.spans[..] else {
            panic!("{batch:?}")
        };
        let parents = [root, call, served, message].map(|span| span.parent_id);
        assert_eq!(parents, [None, Some(root.id), Some(call.id), Some(served.id)]);
        let kinds = [root, call, message].map(|span| span.kind.unwrap());
        assert_eq!(kinds, [Kind::Server, Kind::Client, Kind::Producer]);
        assert_eq!((root.timestamp_us, root.duration_us), (Some(5_000), Some(4_000)));
        assert_eq!((local_name(root), root.name.as_deref()), (Some("shop"), Some("get:/")));
        assert_eq!(root.tags.values().collect::<Vec<_>>(), ["one", "t.1.2"]);
        assert_eq!(
            (remote_name(served), remote_name(message)),
            (Some("shop"), Some("kafka:9092"))
        );
        assert_eq!((&*served.tags["error"], &*served.tags["status"]), ("no money", "500"));
        assert_eq!(
            served.annotations[0].value,
            r#""exception":{"message":"no money","stack":"at pay"}"#
        );
    }

    #[test]
    fn the_spans_of_a_segment_without_ids_are_counted() {
        let batch = spans(json!([{ "traceId": "t", "spans": [{}, {}] }]));
        assert_eq!((batch.spans.len(), batch.invalid), (0, 2));
    }
}
