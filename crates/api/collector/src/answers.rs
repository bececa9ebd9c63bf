//! What one node says about its own spans.

use crate::formats::zipkin_proto;
use crate::packed::PackedSpan;
use crate::proto::traces_request::About;
use crate::proto::{Period, SearchRequest, TracesResponse};
use crate::store::Store;
use crate::trace::{has_failed, started_us};
use muster_telemetry::zipkin::{Endpoint, Kind, Span};
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::sync::Arc;

/// A part of a trace can begin this long after the trace. Only the node that joins the parts knows when the trace has begun.
const MARGIN_US: u64 = 10 * 60 * 1_000_000;
/// The most that a match, or the frame of a name, adds to an answer.
const ITEM_BYTES: usize = 40;

/// Answers a question in about `bytes_max`, with the newest traces.
pub(crate) fn answer(store: &Store, about: &About, bytes_max: usize) -> TracesResponse {
    let mut filling = Filling {
        answer: TracesResponse::default(),
        bytes: 0,
        bytes_max,
    };
    let all = || store.traces().rev();
    filling.answer.has_deleted = store.has_deleted();
    filling.answer.oldest_us = store
        .traces()
        .next()
        .and_then(|trace| started_us(&unpacked(trace, &[])))
        .max(store.last_deleted_us());
    match about {
        About::Services(_) => filling.names(store.names().services()),
        About::SpanNames(service) => filling.names(store.names().spans_of(service)),
        About::RemoteServices(service) => filling.names(store.names().remote_of(service)),
        About::TagValues(key) => {
            let values = all()
                .flat_map(|trace| trace.iter())
                .filter_map(|span| span.with_any(&[key]).tags.remove(key));
            let mut distinct = BTreeSet::new();
            for value in values {
                if !distinct.contains(&value) && filling.takes(ITEM_BYTES + value.len()) {
                    distinct.insert(value);
                }
            }
            filling.answer.names.extend(distinct);
        }
        About::Search(search) => filling.matches(store, search),
        About::Traces(list) => {
            let ids = list.ids.iter().filter_map(|id| id.read());
            for trace in store.parts(ids) {
                filling.encoded(|list| trace.iter().for_each(|span| list.extend(span.encoded())));
            }
        }
        About::Calls(period) => {
            for (_, trace) in store.dated_traces().rev().filter(|(at_us, _)| is_near(*at_us, *period)) {
                filling.spans(trace.iter().map(|span| outline(span.outline())));
            }
        }
        About::Requests(period) => {
            let spans = all().flatten().map(PackedSpan::outline);
            let is_in = |span: &Span| span.timestamp_us.is_some_and(|at_us| period.contains(at_us));
            for mut span in spans.filter(|span| is_request(span) && is_in(span)) {
                let name = span.name.take();
                filling.spans([Span { name, ..outline(span) }]);
            }
        }
    }
    filling.answer
}

struct Filling {
    answer: TracesResponse,
    bytes: usize,
    bytes_max: usize,
}

impl Filling {
    /// Counts an item, and returns whether the answer has room for it.
    fn takes(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        self.answer.is_cut = self.bytes > self.bytes_max;
        !self.answer.is_cut
    }

    fn names(&mut self, names: impl IntoIterator<Item = String>) {
        for name in names {
            if self.takes(ITEM_BYTES + name.len()) {
                self.answer.names.push(name);
            }
        }
    }

    /// Invariant: it has the matches of all parts that have started at `searched_from_us` or later.
    fn matches(&mut self, store: &Store, search: &SearchRequest) {
        let (period, texts) = (search.period.unwrap_or_default(), searched_texts(search));
        // The starts of the newest parts that meet all criteria.
        let mut newest = BinaryHeap::new();
        for (at_us, part) in searched_parts(store, search) {
            let is_too_old = at_us.is_some_and(|at_us| at_us < self.answer.searched_from_us);
            if is_too_old || !is_near(at_us, period) {
                continue;
            }
            let Some(found) = search.check(&unpacked(part, &texts)) else {
                continue;
            };
            if self.takes(ITEM_BYTES) {
                self.answer.matches.push(found);
            }
            if found.met == search.all_met() {
                newest.extend(at_us.filter(|at_us| period.contains(*at_us)).map(Reverse));
                self.keep_newest(&mut newest, search.newest as usize);
            }
        }
    }

    /// Ends the search at the oldest of the starts if they are more than `count`. A `count` of 0 sets no limit.
    fn keep_newest(&mut self, starts: &mut BinaryHeap<Reverse<u64>>, count: usize) {
        if count > 0
            && starts.len() > count
            && let Some(Reverse(at_us)) = starts.pop()
        {
            self.answer.searched_from_us = at_us;
        }
    }

    fn spans(&mut self, spans: impl IntoIterator<Item = Span>) {
        self.encoded(|list| spans.into_iter().for_each(|span| zipkin_proto::encode(&span, list)));
    }

    /// Keeps all of the spans that `add` adds, or none.
    fn encoded(&mut self, add: impl FnOnce(&mut Vec<u8>)) {
        if self.answer.is_cut {
            return;
        }
        let before = self.answer.spans.len();
        add(&mut self.answer.spans);
        if !self.takes(self.answer.spans.len() - before) {
            self.answer.spans.truncate(before);
        }
    }
}

/// Returns the texts of which a span must contain one to meet a condition.
fn searched_texts(search: &SearchRequest) -> Vec<&str> {
    let conditions = search.conditions.iter();
    conditions.map(|it| it.value.as_deref().unwrap_or(&it.name)).collect()
}

/// Returns the parts that a search names, or else all, each with its start.
fn searched_parts<'s>(
    store: &'s Store,
    search: &'s SearchRequest,
) -> impl Iterator<Item = (Option<u64>, &'s [PackedSpan])> {
    let named = store.parts(search.ids.iter().filter_map(|id| id.read()));
    let named = named.map(|part| (started_us(&unpacked(part, &[])), part));
    let all = search.ids.is_empty().then(|| store.dated_traces().rev());
    named.chain(all.into_iter().flatten())
}

/// Returns the spans of a trace. Only those that contain one of `texts` have all their details.
fn unpacked(trace: &[PackedSpan], texts: &[&str]) -> Vec<Arc<Span>> {
    trace.iter().map(|span| Arc::new(span.with_any(texts))).collect()
}

/// Whether a part that has started at this time can belong to a trace that has begun in the period.
fn is_near(started_us: Option<u64>, period: Period) -> bool {
    let wide = period.first_us.saturating_sub(MARGIN_US)..=period.last_us.saturating_add(MARGIN_US);
    started_us.is_none_or(|at_us| wide.contains(&at_us))
}

/// Whether a service begins its work with this span: it answers a call, takes a message, or begins a trace.
fn is_request(span: &Span) -> bool {
    matches!(span.kind, Some(Kind::Server | Kind::Consumer)) || span.parent_id.is_none()
}

/// A span without its name and its details.
fn outline(mut span: Span) -> Span {
    let named = |endpoint: Endpoint| {
        Some(Endpoint {
            service_name: Some(endpoint.service_name?),
            ..Endpoint::default()
        })
    };
    let error = has_failed(&span).then(|| ("error".to_owned(), String::new()));
    Span {
        name: None,
        local_endpoint: span.local_endpoint.take().and_then(named),
        remote_endpoint: span.remote_endpoint.take().and_then(named),
        annotations: Vec::new(),
        tags: error.into_iter().collect(),
        ..span
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::span;
    use muster_runtime::SourceShare;
    use serde_json::json;

    #[test]
    fn an_answer_without_room_has_the_newest_traces_whole_and_says_so() {
        let mut store = Store::new(1 << 20, SourceShare::default());
        for (trace, id) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
            store.add([10, 0, 0, 1].into(), span(json!({ "traceId": trace, "id": id })));
        }
        let about = About::Calls(Period::default());
        let whole = answer(&store, &about, usize::MAX);
        let cut = answer(&store, &about, whole.spans.len() - 1);
        let spans = zipkin_proto::decode(&cut.spans).unwrap();
        let traces: Vec<_> = spans.iter().map(|span| span.trace_id.low()).collect();
        assert_eq!((whole.is_cut, cut.is_cut, traces), (false, true, vec![2, 2]));
    }
}
