//! The spans of one request, cut to the size that the collector keeps.

use muster_telemetry::zipkin::{Annotation, Endpoint, SPAN_BYTES_MAX, Span, lower_case};
use serde_json::{Map, Value};

/// The memory for the spans of one request. It can exceed the body, because each span gets a copy of what the body says once.
const BYTES_MAX: usize = 64 << 20;
/// The longest name of a service and of a span. Indexes and answers repeat them.
pub(super) const NAME_BYTES_MAX: usize = 256;
/// The longest value in an event. A span has room for a stack trace and a message of this length.
const EVENT_VALUE_BYTES_MAX: usize = 22_000;
/// No value is cut below this length. Whole tags and annotations are removed instead.
const VALUE_BYTES_MIN: usize = 128;
/// Stands for what was cut out of a text.
const GAP: &str = " [cut] ";

/// The spans of one request.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Batch {
    /// Each has at most [`SPAN_BYTES_MAX`].
    pub spans: Vec<Span>,
    /// The number of spans without ids.
    pub invalid: usize,
    /// The number of spans for which the batch had no room.
    pub too_long: usize,
    bytes: usize,
}

impl Batch {
    /// Adds the span that `read` returns. `None` counts as invalid.
    pub(super) fn add(&mut self, read: impl FnOnce() -> Option<Span>) {
        if self.bytes > BYTES_MAX {
            self.too_long += 1;
            return;
        }
        let Some(mut span) = read() else {
            self.invalid += 1;
            return;
        };
        shorten(&mut span);
        self.bytes += span.size();
        self.spans.push(span);
    }
}

/// Cuts a span to [`SPAN_BYTES_MAX`]: first its longest values, then whole tags and annotations. What says that it has failed stays.
fn shorten(span: &mut Span) {
    let endpoints = [&mut span.local_endpoint, &mut span.remote_endpoint];
    let services = endpoints.into_iter().flatten().map(|end| &mut end.service_name);
    for name in services.chain([&mut span.name]).flatten() {
        cut(name, NAME_BYTES_MAX);
    }
    let mut bytes_max = SPAN_BYTES_MAX;
    while span.size() > SPAN_BYTES_MAX && bytes_max / 2 >= VALUE_BYTES_MIN {
        bytes_max /= 2;
        let notes = span.annotations.iter_mut().map(|note| &mut note.value);
        notes.chain(span.tags.values_mut()).for_each(|it| cut(it, bytes_max));
    }
    let mut excess = span.size().saturating_sub(SPAN_BYTES_MAX);
    let mut keeps = |is_needed: bool, bytes: usize| {
        let is_kept = is_needed || excess == 0;
        excess = excess.saturating_sub(if is_kept { 0 } else { bytes });
        is_kept
    };
    let exception = span.annotations.iter().rposition(|it| it.value.contains("exception"));
    let mut places = 0..;
    span.annotations
        .retain(|note| keeps(places.next() == exception, size_of::<Annotation>() + note.value.len()));
    let tag = size_of::<(String, String)>();
    span.tags
        .retain(|key, value| keeps(key == "error", tag + key.len() + value.len()));
    span.annotations.shrink_to_fit();
}

/// Cuts the middle out of a long text. Stack traces name their cause at the start in some languages, and at the end in others.
pub(super) fn cut(text: &mut String, bytes_max: usize) {
    if text.len() <= bytes_max {
        return;
    }
    let half = (bytes_max - GAP.len()) / 2;
    let is_boundary = |at: &usize| text.is_char_boundary(*at);
    let start = (0..=half).rfind(is_boundary).unwrap_or(0);
    let end = (text.len() - half..text.len()).find(is_boundary).unwrap_or(text.len());
    *text = [&text[..start], GAP, &text[end..]].concat();
}

/// The endpoint of a service with this name. `None` if the name is empty.
pub(super) fn service(mut name: String) -> Option<Endpoint> {
    cut(&mut name, NAME_BYTES_MAX);
    Some(Endpoint {
        service_name: Some(lower_case(Some(name))?),
        ..Endpoint::default()
    })
}

/// Writes an event as OpenTelemetry specifies it for Zipkin: `"NAME":{"KEY":VALUE}`. `None` if it has no time.
pub(super) fn event(timestamp_us: u64, name: String, mut details: Map<String, Value>) -> Option<Annotation> {
    for value in details.values_mut() {
        if let Value::String(text) = value {
            cut(text, EVENT_VALUE_BYTES_MAX);
        }
    }
    let value = match details.is_empty() {
        true => name,
        false => format!("{}:{}", Value::from(name), Value::from(details)),
    };
    (timestamp_us > 0).then_some(Annotation { timestamp_us, value })
}

/// Puts annotations in the order of their times, without repetitions.
pub(super) fn in_order(annotations: impl Iterator<Item = Annotation>) -> Vec<Annotation> {
    let mut annotations: Vec<_> = annotations.collect();
    annotations.sort();
    annotations.dedup();
    annotations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::{at, span};
    use serde_json::json;

    fn shortened(fields: Value) -> Span {
        let mut span = span(fields);
        shorten(&mut span);
        assert!(span.size() <= SPAN_BYTES_MAX);
        span
    }

    #[test]
    fn a_long_value_keeps_both_ends_and_the_short_ones_stay_whole() {
        let long = format!("start{}end", "\u{e9}".repeat(100_000));
        let short = "x".repeat(5_000);
        let span = shortened(json!({ "id": "1", "localEndpoint": at(&short), "tags": { "a": long, "b": short } }));
        let kept = &span.tags["a"];
        assert!(kept.starts_with("start") && kept.contains(GAP) && kept.ends_with("end") && kept.len() > 20_000);
        assert_eq!(span.tags["b"], short);
        assert!(span.local_endpoint.unwrap().service_name.unwrap().len() <= NAME_BYTES_MAX);
    }

    #[test]
    fn a_span_with_too_many_details_keeps_its_error_and_its_exception() {
        let mut tags: Map<_, _> = (0..5_000).map(|n| (format!("tag {n}"), json!("x"))).collect();
        tags.insert("error".to_owned(), json!("late"));
        tags.insert("k".repeat(100_000), json!(""));
        let notes = (1..5_000).map(|at| json!({ "timestamp": at, "value": if at == 9 { "exception" } else { "n" } }));
        let span = shortened(json!({ "id": "1", "tags": tags, "annotations": notes.collect::<Vec<_>>() }));
        assert_eq!(
            (&*span.tags["error"], &*span.annotations[0].value),
            ("late", "exception")
        );
        assert!(span.tags.len() > 100);
    }

    #[test]
    fn a_full_batch_counts_further_spans() {
        let large = span(json!({ "id": "1", "tags": { "a": "x".repeat(40_000) } }));
        let mut batch = Batch::default();
        (0..2_000).for_each(|_| batch.add(|| Some(large.clone())));
        assert_eq!(batch.spans.len(), BYTES_MAX / large.size() + 1);
        assert_eq!(batch.spans.len() + batch.too_long, 2_000);
    }
}
