//! A trace, and what its spans tell about it.

use crate::proto::Id;
use muster_telemetry::TraceId;
use muster_telemetry::zipkin::{Endpoint, Span};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The spans of a trace, or those of them that one node has. Each node keeps them in the order in which they arrived.
pub type Trace = Arc<Vec<Arc<Span>>>;

/// The service that has reported the span.
pub fn local_name(span: &Span) -> Option<&str> {
    name(span.local_endpoint.as_ref())
}

/// The service on the other side of the call.
pub fn remote_name(span: &Span) -> Option<&str> {
    name(span.remote_endpoint.as_ref())
}

fn name(endpoint: Option<&Endpoint>) -> Option<&str> {
    endpoint?.service_name.as_deref()
}

pub fn has_failed(span: &Span) -> bool {
    span.tags.contains_key("error")
}

impl Id {
    pub(crate) fn of(id: TraceId) -> Self {
        let (high, low) = ((id.value() >> 64) as u64, id.low());
        Self { high, low }
    }

    pub(crate) fn read(self) -> Option<TraceId> {
        TraceId::new((u128::from(self.high) << 64) | u128::from(self.low))
    }
}

/// Whether a client has left out the upper half of the id.
fn is_short(id: TraceId) -> bool {
    Id::of(id).high == 0
}

/// Whether two ids are of one trace.
pub(crate) fn is_same(one: TraceId, other: TraceId) -> bool {
    one == other || (one.low() == other.low() && (is_short(one) || is_short(other)))
}

/// Groups things by their traces. Those with a short id join a trace whose long id has the same lower half.
pub(crate) fn by_trace<T>(items: Vec<(TraceId, T)>) -> BTreeMap<TraceId, Vec<T>> {
    let long = items.iter().map(|(id, _)| *id).filter(|id| !is_short(*id));
    let long: HashMap<u64, TraceId> = long.map(|id| (id.low(), id)).collect();
    let mut groups: BTreeMap<TraceId, Vec<T>> = BTreeMap::new();
    for (id, item) in items {
        let whole = long.get(&id.low()).filter(|_| is_short(id));
        groups.entry(whole.copied().unwrap_or(id)).or_default().push(item);
    }
    groups
}

/// Makes traces of spans.
pub(crate) fn grouped(spans: Vec<Span>) -> Vec<Trace> {
    let spans = spans.into_iter().map(|span| (span.trace_id, Arc::new(span)));
    by_trace(spans.collect()).into_values().map(Arc::new).collect()
}

/// When a trace began, in microseconds since the Unix epoch: the time of its first span if that is known, otherwise the earliest
/// time.
pub(crate) fn started_us(trace: &[Arc<Span>]) -> Option<u64> {
    let first = trace.iter().filter(|span| span.parent_id.is_none());
    let first = first.filter_map(|span| span.timestamp_us).min();
    first.or_else(|| trace.iter().filter_map(|span| span.timestamp_us).min())
}

#[cfg(test)]
pub(crate) mod testing {
    use super::*;
    use serde_json::{Value, json};

    /// Reads spans from a list in JSON. Their trace has the id 1 if they name no other.
    pub(crate) fn trace(mut spans: Value) -> Trace {
        for span in spans.as_array_mut().unwrap() {
            if span["traceId"].is_null() {
                span["traceId"] = json!("1");
            }
        }
        Arc::new(serde_json::from_value(spans).unwrap())
    }

    pub(crate) fn span(fields: Value) -> Span {
        (*trace(json!([fields]))[0]).clone()
    }

    /// Returns the endpoint of a service.
    pub(crate) fn at(service: &str) -> Value {
        json!({ "serviceName": service })
    }
}

#[cfg(test)]
mod tests {
    use super::testing::trace;
    use super::*;
    use serde_json::json;

    #[test]
    fn a_trace_begins_with_its_first_span_even_if_the_clock_of_another_service_is_behind() {
        let late = json!({ "id": "b", "parentId": "a", "timestamp": 5 });
        let first = json!({ "id": "a", "timestamp": 7 });
        assert_eq!(started_us(&trace(json!([late, first]))), Some(7));
        assert_eq!(
            started_us(&trace(json!([late, { "id": "c", "parentId": "a" }]))),
            Some(5)
        );
        assert_eq!(started_us(&trace(json!([{ "id": "a" }]))), None);
    }
}
