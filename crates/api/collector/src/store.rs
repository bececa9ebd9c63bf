//! The stored spans, in a limited memory.

use crate::formats::zipkin_proto;
use crate::names::Names;
use crate::packed::{PackedSpan, Packer};
use crate::proto::Id;
use crate::trace::{local_name, remote_name};
use muster_runtime::{Source, SourceShare};
use muster_telemetry::TraceId;
use muster_telemetry::zipkin::Span;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::net::IpAddr;

/// One trace can use this part of the memory. Otherwise a trace without an end would take the place of all others.
const TRACE_SHARE: usize = 16;
/// The deleted traces that are remembered. Their late spans would look like traces without a beginning.
const DELETED_MAX: usize = 65_536;
/// The memory that a span needs beside its own content: its part of maps and lists.
const SPAN_OVERHEAD_BYTES: usize = 200;
/// A span counts with at least this part of its unpacked size. That limits the time of a search.
const COMPRESSION_MAX: usize = 32;

/// What has become of a span.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    Stored,
    /// Its trace has been deleted.
    Late,
    /// It has no ids.
    Invalid,
    /// The spans before it in its request use all the memory that one request can have.
    TooLong,
    /// Its trace uses all the memory that one trace can have.
    TraceFull,
}

impl Outcome {
    pub(crate) const ALL: [Outcome; 5] = [
        Outcome::Stored,
        Outcome::Late,
        Outcome::Invalid,
        Outcome::TooLong,
        Outcome::TraceFull,
    ];

    /// The value of the label `outcome` in metrics.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Outcome::Stored => "stored",
            Outcome::Late => "late",
            Outcome::Invalid => "invalid",
            Outcome::TooLong => "too_long",
            Outcome::TraceFull => "trace_full",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Store {
    bytes_max: usize,
    share: SourceShare,
    /// Without the dictionaries.
    bytes: usize,
    /// By number. The oldest has the lowest one.
    traces: BTreeMap<u64, StoredTrace>,
    /// The number of each trace, by the lower and the upper half of its id. The lower one alone does not tell traces apart: SkyWalking's
    /// agent for Python has the address of its machine there.
    numbers: BTreeMap<Key, u64>,
    last_number: u64,
    /// What each source uses, except for those that may use everything.
    sources: HashMap<Source, OfSource>,
    names: Names,
    packer: Packer,
    deleted: DeletedIds,
    last_deleted_us: Option<u64>,
}

type Key = (u64, u64);

fn key(id: TraceId) -> Key {
    let Id { high, low } = Id::of(id);
    (low, high)
}

#[derive(Debug)]
struct StoredTrace {
    id: Key,
    /// Who has sent the first span. `None` if this source may use everything.
    source: Option<Source>,
    /// What counts for its source: also the dictionaries that its spans have begun.
    charged: usize,
    /// The memory that its spans need while somebody reads them.
    unpacked: usize,
    bytes: usize,
    /// The least of: whether a span has a parent, and its time.
    start: Option<(bool, u64)>,
    spans: Vec<PackedSpan>,
}

#[derive(Debug, Default)]
struct OfSource {
    bytes: usize,
    traces: BTreeSet<u64>,
}

/// The ids of traces that were deleted last.
#[derive(Debug, Default)]
struct DeletedIds {
    ids: HashSet<Key>,
    order: VecDeque<Key>,
}

impl DeletedIds {
    fn add(&mut self, id: Key) {
        if self.order.len() == DELETED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.ids.remove(&oldest);
        }
        self.ids.insert(id);
        self.order.push_back(id);
    }
}

/// The approximate memory for a span. The index has its names, too.
fn cost(span: &Span, packed: &PackedSpan) -> usize {
    let names = [span.name.as_deref(), local_name(span), remote_name(span)];
    packed.len().max(span.size() / COMPRESSION_MAX)
        + names.into_iter().flatten().map(str::len).sum::<usize>()
        + SPAN_OVERHEAD_BYTES
}

impl Store {
    pub(crate) fn new(bytes_max: usize, share: SourceShare) -> Self {
        Self {
            bytes_max,
            share,
            bytes: 0,
            traces: BTreeMap::new(),
            numbers: BTreeMap::new(),
            last_number: 0,
            sources: HashMap::new(),
            names: Names::default(),
            packer: Packer::default(),
            deleted: DeletedIds::default(),
            last_deleted_us: None,
        }
    }

    /// Stores a span that `source` has sent. Deletes the oldest traces if the memory is full.
    pub(crate) fn add(&mut self, source: IpAddr, span: Span) -> Outcome {
        let mut encoded = Vec::new();
        zipkin_proto::encode(&span, &mut encoded);
        self.add_encoded(source, &span, &encoded)
    }

    /// The same with the encoding of the span.
    pub(crate) fn add_encoded(&mut self, source: IpAddr, span: &Span, encoded: &[u8]) -> Outcome {
        let (id, unpacked) = (key(span.trace_id), span.size() + SPAN_OVERHEAD_BYTES);
        if self.deleted.ids.contains(&id) {
            return Outcome::Late;
        }
        let known = self.numbers.get(&id).copied();
        let number = known.unwrap_or_else(|| self.begin(id, source));
        let trace_bytes_max = self.bytes_max / TRACE_SHARE;
        let Some(trace) = self.traces.get_mut(&number) else {
            return Outcome::Late;
        };
        // The first span always has a place.
        if trace.unpacked > 0 && trace.unpacked + unpacked > trace_bytes_max {
            return Outcome::TraceFull;
        }
        self.names.add(span);
        let dictionaries = self.packer.bytes();
        let packed = self.packer.pack(source, span, encoded);
        let cost = cost(span, &packed);
        let charged = cost + self.packer.bytes() - dictionaries;
        trace.charged += charged;
        trace.unpacked += unpacked;
        trace.bytes += cost;
        let start = span.timestamp_us.map(|at_us| (span.parent_id.is_some(), at_us));
        trace.start = trace.start.into_iter().chain(start).min();
        trace.spans.push(packed);
        self.bytes += cost;
        let owner = trace.source;
        if let Some(used) = owner.and_then(|owner| self.sources.get_mut(&owner)) {
            used.bytes += charged;
        }
        self.make_room(owner);
        Outcome::Stored
    }

    /// Creates an empty trace and returns its number.
    fn begin(&mut self, id: Key, source: IpAddr) -> u64 {
        self.last_number += 1;
        let number = self.last_number;
        let source = self.share.source(source);
        if let Some(source) = source {
            self.sources.entry(source).or_default().traces.insert(number);
        }
        self.numbers.insert(id, number);
        let trace = StoredTrace {
            id,
            source,
            charged: 0,
            unpacked: 0,
            bytes: 0,
            start: None,
            spans: Vec::with_capacity(1),
        };
        self.traces.insert(number, trace);
        number
    }

    /// Deletes traces until the others fit. A source that uses more than its share loses its own ones, so that it cannot push out
    /// those of others.
    fn make_room(&mut self, owner: Option<Source>) {
        let source_bytes_max = self.bytes_max / 100 * self.share.percent;
        while self.bytes() > self.bytes_max {
            let used = owner.and_then(|owner| self.sources.get(&owner));
            let own = used.filter(|used| used.bytes > source_bytes_max);
            let oldest = own.and_then(|used| used.traces.first()).or(self.traces.keys().next());
            let Some(oldest) = oldest.copied() else { return };
            self.delete(oldest);
        }
    }

    fn delete(&mut self, number: u64) {
        let Some(trace) = self.traces.remove(&number) else {
            return;
        };
        self.bytes -= trace.bytes;
        self.numbers.remove(&trace.id);
        self.deleted.add(trace.id);
        for span in trace.spans {
            let outline = span.outline();
            self.last_deleted_us = outline.timestamp_us;
            self.names.remove(&outline);
            self.packer.release(span);
        }
        let Some(source) = trace.source else { return };
        if let Some(used) = self.sources.get_mut(&source) {
            used.bytes -= trace.charged;
            used.traces.remove(&number);
            if used.traces.is_empty() {
                self.sources.remove(&source);
            }
        }
    }

    /// The memory that the traces use.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes + self.packer.bytes()
    }

    /// Whether traces have made room for newer ones.
    pub(crate) fn has_deleted(&self) -> bool {
        !self.deleted.order.is_empty()
    }

    /// The time of the span that was deleted last. Sources within their share can still have older ones.
    pub(crate) fn last_deleted_us(&self) -> Option<u64> {
        self.last_deleted_us
    }

    pub(crate) fn names(&self) -> &Names {
        &self.names
    }

    /// All traces, the oldest first. Spans with a short id are apart from those with the long one.
    pub(crate) fn traces(&self) -> impl DoubleEndedIterator<Item = &[PackedSpan]> {
        self.traces.values().map(|trace| &*trace.spans)
    }

    /// As [`Store::traces`], each with [when it has started](crate::trace::started_us).
    pub(crate) fn dated_traces(&self) -> impl DoubleEndedIterator<Item = (Option<u64>, &[PackedSpan])> {
        self.traces
            .values()
            .map(|trace| (trace.start.map(|(_, at_us)| at_us), &*trace.spans))
    }

    /// The spans of these traces, under both forms of their ids.
    pub(crate) fn parts(&self, ids: impl Iterator<Item = TraceId>) -> impl Iterator<Item = &[PackedSpan]> {
        let ranges = ids.map(key).flat_map(|(low, high)| {
            let long = if high == 0 {
                (low, 1)..=(low, u64::MAX)
            } else {
                (low, high)..=(low, high)
            };
            [(low, 0)..=(low, 0), long]
        });
        // Without repetitions, so that the spans of a short id are looked up once.
        let ranges: HashSet<_> = ranges.collect();
        let found = ranges.into_iter().flat_map(|range| self.numbers.range(range));
        let numbers: BTreeSet<u64> = found.map(|(_, number)| *number).collect();
        numbers.into_iter().rev().map(|number| &*self.traces[&number].spans)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::{at, span};
    use serde_json::json;

    const GREEDY: [u8; 4] = [10, 0, 0, 1];
    const OTHER: [u8; 4] = [10, 0, 0, 2];

    fn of_trace(id: u64) -> Span {
        span(json!({ "traceId": format!("{id:x}"), "id": "a", "name": "get", "localEndpoint": at("shop") }))
    }

    /// A store for this many spans of [`of_trace`].
    fn store(spans: usize) -> Store {
        let mut one = Store::new(usize::MAX, SourceShare::default());
        one.add(OTHER.into(), of_trace(1));
        Store::new(spans * one.bytes(), SourceShare::default())
    }

    fn ids(store: &Store) -> Vec<u64> {
        let ids = store.traces().map(|trace| trace[0].outline().trace_id.low());
        ids.collect()
    }

    #[test]
    fn the_oldest_traces_are_deleted_whole_and_their_late_spans_are_dropped() {
        let mut store = store(128);
        for id in 1..=128 {
            assert_eq!(store.add(OTHER.into(), of_trace(id)), Outcome::Stored);
        }
        assert_eq!(store.add(OTHER.into(), of_trace(1)), Outcome::Stored);
        assert_eq!(ids(&store), (2..=128).collect::<Vec<_>>());
        assert_eq!(store.add(OTHER.into(), of_trace(1)), Outcome::Late);
        assert!(store.bytes() <= store.bytes_max);
    }

    #[test]
    fn a_flood_of_spans_never_uses_more_than_the_memory_and_leaves_whole_traces() {
        let mut store = store(1_000);
        let mut span = of_trace(1);
        // Ten spans in each trace, with names of different lengths.
        for number in 0..100_000_usize {
            span.trace_id = TraceId::new(number as u128 / 10 + 1).unwrap();
            span.name = Some("x".repeat(number % 100));
            assert_eq!(store.add(OTHER.into(), span.clone()), Outcome::Stored);
            assert!(store.bytes() <= store.bytes_max);
        }
        let traces: Vec<_> = store.traces().collect();
        assert!(traces.len() > 50 && traces.iter().all(|trace| trace.len() == 10));
        let stored = traces.iter().flat_map(|trace| trace.iter());
        assert_eq!(
            store.bytes(),
            stored.map(|span| cost(&span.outline(), span)).sum::<usize>()
        );
    }

    #[test]
    fn a_source_that_sends_too_much_deletes_its_own_traces() {
        let mut store = store(32);
        for id in 1..=4 {
            store.add(OTHER.into(), of_trace(id));
        }
        for id in 100..1_000 {
            store.add(GREEDY.into(), of_trace(id));
        }
        assert_eq!(ids(&store)[..5], [1, 2, 3, 4, 972]);
        assert_eq!(store.traces().count(), 32);
        // Other sources can use the space above the share of the first one.
        for id in 2_000..2_028 {
            store.add(OTHER.into(), of_trace(id));
        }
        let left = store.sources[&Source::from(IpAddr::from(GREEDY))].traces.len();
        assert!((15..=17).contains(&left), "{left}");
    }

    #[test]
    fn a_trace_without_an_end_leaves_the_others_alone() {
        let two = 2 * (of_trace(1).size() + SPAN_OVERHEAD_BYTES);
        let mut store = Store::new(two * TRACE_SHARE, SourceShare::default());
        store.add(OTHER.into(), of_trace(1));
        let outcomes: Vec<_> = (0..4).map(|_| store.add(OTHER.into(), of_trace(2))).collect();
        assert_eq!(outcomes[..2], [Outcome::Stored; 2]);
        assert_eq!(outcomes[2..], [Outcome::TraceFull; 2]);
        assert_eq!(ids(&store), [1, 2]);
    }

    #[test]
    fn nothing_remains_of_deleted_traces_but_their_ids() {
        let mut store = store(2);
        for id in 1..=3 {
            let service = at(&format!("s{id}"));
            let sent = json!({ "traceId": format!("{id}"), "id": "a", "name": "n", "localEndpoint": service, "remoteEndpoint": at("db") });
            store.add(OTHER.into(), span(sent));
        }
        assert!(store.names().services().len() < 3);
        for number in store.traces.keys().copied().collect::<Vec<_>>() {
            store.delete(number);
        }
        assert!(store.numbers.is_empty() && store.sources.is_empty() && store.names().services().is_empty());
        assert_eq!((store.bytes, store.deleted.order.len()), (0, 3));
    }

    /// A span with 30 tags that all spans of its service have, and a few of its own.
    fn long(random: &mut Random, trace: u64) -> Span {
        let (mut span, service) = (of_trace(trace), random.below(3));
        span.local_endpoint =
            self::span(json!({ "id": "a", "localEndpoint": at(&format!("s{service}")) })).local_endpoint;
        let common = (0..30).map(|key| {
            (
                format!("resource.{key}"),
                format!("{:x}", (service + 7).wrapping_pow(20 + key)),
            )
        });
        span.tags = common.collect();
        for key in 0..random.below(4) {
            let words = [1, 1, 1, 900][random.below(4) as usize];
            let value = (0..words).map(|_| random.below(1 << 40).to_string()).collect();
            span.tags.insert(format!("own.{key}"), value);
        }
        span
    }

    struct Random(u64);

    impl Random {
        fn below(&mut self, end: u64) -> u64 {
            self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (self.0 >> 20) % end
        }
    }

    #[test]
    fn packed_spans_come_back_whole_within_the_memory_and_leave_nothing_behind() {
        for seed in 0..10 {
            let (mut random, mut sent) = (Random(seed), BTreeMap::<u64, Vec<u8>>::new());
            let mut store = Store::new(400_000, SourceShare::default());
            for step in 0..600 {
                let trace = 1 + step / 2 + random.below(4);
                let span = long(&mut random, trace);
                if store.add([GREEDY, OTHER][random.below(2) as usize].into(), span.clone()) == Outcome::Stored {
                    zipkin_proto::encode(&span, sent.entry(trace).or_default());
                }
                assert!(store.bytes() <= store.bytes_max);
            }
            assert!(store.has_deleted() && store.traces().count() > 10);
            for trace in store.traces() {
                let kept: Vec<_> = trace.iter().flat_map(PackedSpan::encoded).collect();
                assert_eq!(kept, sent[&trace[0].outline().trace_id.low()], "seed {seed}");
            }
            for number in store.traces.keys().copied().collect::<Vec<_>>() {
                store.delete(number);
            }
            assert!(store.bytes() == 0 && store.sources.is_empty(), "seed {seed}");
        }
    }

    #[test]
    fn what_the_spans_of_a_service_share_is_stored_once() {
        let (mut store, mut span) = (store(10_000), long(&mut Random(1), 1));
        span.tags.retain(|key, _| key.starts_with("resource"));
        for trace in 1..=1_000 {
            span.trace_id = TraceId::new(trace).unwrap();
            store.add(OTHER.into(), span.clone());
        }
        assert!(span.size() > 2_000 && store.bytes() < 1_000 * 350, "{}", store.bytes());
    }

    #[test]
    fn only_the_last_deleted_traces_are_remembered() {
        let mut deleted = DeletedIds::default();
        (0..=DELETED_MAX as u64).for_each(|id| deleted.add((id, 0)));
        assert_eq!((deleted.ids.len(), deleted.order.len()), (DELETED_MAX, DELETED_MAX));
        assert!(!deleted.ids.contains(&(0, 0)) && deleted.ids.contains(&(1, 0)));
    }

    #[test]
    fn traces_whose_ids_differ_only_in_the_upper_half_are_deleted_one_by_one() {
        let (mut store, mut span) = (store(32), of_trace(1));
        for high in 1..=100 {
            span.trace_id = Id { high, low: 7 }.read().unwrap();
            assert_eq!(store.add(OTHER.into(), span.clone()), Outcome::Stored);
        }
        assert_eq!(store.traces().count(), 32);
    }

    #[test]
    fn a_trace_is_found_by_both_forms_of_its_id() {
        let mut store = store(100);
        let (long, other) = ("463ac35c9f6413ad48485a3953bb6124", "563ac35c9f6413ad48485a3953bb6124");
        let short = &long[16..];
        for (trace, id) in [(long, "1"), (short, "2")] {
            store.add(OTHER.into(), span(json!({ "traceId": trace, "id": id })));
        }
        let found = |store: &Store, id: &str| {
            store
                .parts(id.parse().ok().into_iter())
                .map(|part| part.len())
                .sum::<usize>()
        };
        assert_eq!((found(&store, long), found(&store, short)), (2, 2));
        // Another trace with the same lower half.
        store.add(OTHER.into(), span(json!({ "traceId": other, "id": "3" })));
        assert_eq!((found(&store, long), found(&store, other)), (2, 2));
        assert_eq!(found(&store, "1"), 0);
    }
}
