//! Selects traces, by the rules of Zipkin's search.
//!
//! Different spans can meet the requirements, and they can be on different nodes. So each node says which requirements its part of a
//! trace meets, and the node that asks chooses the traces that meet all.

use crate::proto::{Id, Match, Period, SearchRequest, TagCondition};
use crate::trace::{by_trace, local_name, remote_name, started_us};
use muster_telemetry::TraceId;
use muster_telemetry::zipkin::Span;
use std::cmp::Reverse;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The most conditions of a search. Each of them can read all spans.
const CONDITIONS_MAX: usize = 16;

/// A text has too many conditions for a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a search can have at most {CONDITIONS_MAX} conditions")]
pub struct TooManyConditions;

/// A part of the past.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Window {
    /// Milliseconds since the Unix epoch.
    pub end_ms: u64,
    pub lookback_ms: u64,
}

/// Which traces are wanted. All conditions must be true.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Search {
    /// A service that has reported spans of the trace. The other conditions count for these spans only.
    pub service: Option<String>,
    /// The other side of a call.
    pub remote_service: Option<String>,
    pub span_name: Option<String>,
    pub conditions: Vec<Condition>,
    /// The duration of one span must be in this range, in microseconds. A span without a duration takes 0.
    pub duration_us: RangeInclusive<u64>,
    /// When the trace began.
    pub window: Window,
    /// The newest traces are returned.
    pub limit: usize,
}

/// A tag that a span must have, or the text of an annotation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Condition(TagCondition);

impl Window {
    pub(crate) fn period(self) -> Period {
        Period {
            first_us: self.end_ms.saturating_sub(self.lookback_ms).saturating_mul(1_000),
            last_us: self.end_ms.saturating_mul(1_000),
        }
    }
}

impl Period {
    pub(crate) fn contains(self, at_us: u64) -> bool {
        (self.first_us..=self.last_us).contains(&at_us)
    }
}

impl Condition {
    /// Parses conditions as Zipkin's `annotationQuery` has them: `http.method=GET and error`.
    ///
    /// # Errors
    /// [`TooManyConditions`].
    pub fn parse_all(text: &str) -> Result<Vec<Self>, TooManyConditions> {
        let parts = text.split(" and ").map(str::trim).filter(|part| !part.is_empty());
        let condition = |part: &str| {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            Self(TagCondition {
                name: name.to_owned(),
                value: Some(value.to_owned()).filter(|value| !value.is_empty()),
            })
        };
        let all: Vec<_> = parts.map(condition).collect();
        if all.len() > CONDITIONS_MAX {
            return Err(TooManyConditions);
        }
        Ok(all)
    }
}

impl TagCondition {
    fn is_true_for(&self, span: &Span) -> bool {
        let tag = span.tags.get(&self.name);
        // An event with details is `"NAME":{…}`.
        let is_named = |text: &str| {
            let details = text.strip_prefix('"').and_then(|text| text.strip_prefix(&self.name));
            text == self.name || details.is_some_and(|details| details.starts_with("\":"))
        };
        match &self.value {
            Some(value) => tag == Some(value),
            None => tag.is_some() || span.annotations.iter().any(|note| is_named(&note.value)),
        }
    }
}

impl SearchRequest {
    /// The bits of a part that meets all criteria.
    pub(crate) fn all_met(&self) -> u32 {
        (1 << (3 + self.conditions.len().min(CONDITIONS_MAX))) - 1
    }

    /// Returns which criteria a part of a trace meets, as one bit for each. Different parts can meet different criteria, so the bits of
    /// all parts are joined later. `None` if the part meets none, and lacks the root span, which tells when the trace has started.
    pub(crate) fn check(&self, part: &[Arc<Span>]) -> Option<Match> {
        let service = self.service.as_deref();
        let any = |is_wanted: &dyn Fn(&Span) -> bool| {
            let mut own = part
                .iter()
                .filter(|span| service.is_none() || local_name(span) == service);
            own.any(|span| is_wanted(span))
        };
        let (remote, name) = (self.remote_service.as_deref(), self.span_name.as_deref());
        let fixed = [
            any(&|span| (self.shortest_us..=self.longest_us).contains(&span.duration_us.unwrap_or(0))),
            any(&|span| remote.is_none() || remote_name(span) == remote),
            any(&|span| name.is_none() || span.name.as_deref() == name),
        ];
        let conditions = self.conditions.iter().take(CONDITIONS_MAX);
        let all = fixed
            .into_iter()
            .chain(conditions.map(|one| any(&|span| one.is_true_for(span))));
        let met = all.enumerate().map(|(bit, is_met)| u32::from(is_met) << bit).sum();
        let has_root = part
            .iter()
            .any(|it| it.parent_id.is_none() && it.timestamp_us.is_some());
        let found = Match {
            id: Some(Id::of(part.first()?.trace_id)),
            started_us: started_us(part),
            has_root,
            met,
        };
        (met != 0 || has_root).then_some(found)
    }
}

impl Search {
    pub(crate) fn question(&self) -> SearchRequest {
        SearchRequest {
            service: self.service.clone(),
            remote_service: self.remote_service.clone(),
            span_name: self.span_name.clone(),
            conditions: self.conditions.iter().map(|it| it.0.clone()).collect(),
            shortest_us: *self.duration_us.start(),
            longest_us: *self.duration_us.end(),
            period: Some(self.window.period()),
            ..SearchRequest::default()
        }
    }

    /// Returns the wanted traces that have started at `from_us` or later, the newest first.
    pub(crate) fn choose(&self, matches: Vec<Match>, from_us: u64) -> Vec<TraceId> {
        let all = self.question().all_met();
        let matches = matches.into_iter().filter_map(|it| Some((it.id?.read()?, it)));
        let wanted = |(id, parts): (TraceId, Vec<Match>)| {
            let met = parts.iter().fold(0, |met, part| met | part.met);
            let starts = parts.iter().filter_map(|part| Some((!part.has_root, part.started_us?)));
            let (_, at_us) = starts.min()?;
            (met == all && at_us >= from_us && self.window.period().contains(at_us)).then_some((Reverse(at_us), id))
        };
        let mut found: Vec<_> = by_trace(matches.collect()).into_iter().filter_map(wanted).collect();
        found.sort_unstable();
        found.into_iter().take(self.limit).map(|(_, id)| id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::Trace;
    use crate::trace::testing::{at, trace};
    use serde_json::json;

    fn search() -> Search {
        Search {
            service: None,
            remote_service: None,
            span_name: None,
            conditions: Vec::new(),
            duration_us: 0..=u64::MAX,
            window: Window {
                end_ms: 10,
                lookback_ms: 10,
            },
            limit: 10,
        }
    }

    /// A trace in which the shop calls the bank, which queries its database.
    fn order() -> Trace {
        trace(json!([
            { "id": "1", "timestamp": 1_000, "duration": 900, "name": "post /order", "localEndpoint": at("shop"), "tags": { "http.method": "POST" } },
            { "id": "2", "parentId": "1", "timestamp": 1_100, "duration": 500, "name": "query", "localEndpoint": at("bank"),
              "remoteEndpoint": at("db"), "tags": { "error": "timeout" }, "annotations": [{ "timestamp": 1_200, "value": "retry" },
              { "timestamp": 1_300, "value": r#""exception":{"type":"Timeout"}"# }] },
        ]))
    }

    fn finds(change: impl FnOnce(&mut Search)) -> bool {
        let mut search = search();
        change(&mut search);
        let (whole, apart) = (
            order(),
            order()
                .iter()
                .map(|span| Arc::new(vec![span.clone()]))
                .collect::<Vec<_>>(),
        );
        let found = select(&search, &[whole]);
        assert_eq!(found, select(&search, &apart), "with each span on another node");
        !found.is_empty()
    }

    fn select(search: &Search, parts: &[Trace]) -> Vec<u64> {
        let matches = parts.iter().filter_map(|part| search.question().check(part));
        search
            .choose(matches.collect(), 0)
            .into_iter()
            .map(TraceId::low)
            .collect()
    }

    fn name(text: &str) -> Option<String> {
        Some(text.to_owned())
    }

    #[test]
    fn each_condition_can_exclude_a_trace() {
        assert!(finds(|_| {}));
        assert!(finds(|it| it.service = name("bank")) && !finds(|it| it.service = name("db")));
        assert!(finds(|it| it.remote_service = name("db")) && !finds(|it| it.remote_service = name("bank")));
        assert!(finds(|it| it.span_name = name("query")) && !finds(|it| it.span_name = name("get")));
        assert!(finds(|it| it.duration_us = 600..=1_000) && !finds(|it| it.duration_us = 901..=u64::MAX));
        assert!(!finds(|it| it.duration_us = 0..=499));
    }

    #[test]
    fn tags_and_annotations_are_found_as_zipkin_writes_them() {
        let finds = |text: &str| finds(|it| it.conditions = Condition::parse_all(text).unwrap());
        for found in [
            "error",
            "error=timeout",
            "http.method=POST and error",
            "retry",
            "exception",
            "error=",
            " and ",
        ] {
            assert!(finds(found), "{found}");
        }
        for absent in ["error=other", "http.method=GET and error", "retry=1", "http", "except"] {
            assert!(!finds(absent), "{absent}");
        }
        assert!(Condition::parse_all(&"a and ".repeat(CONDITIONS_MAX)).is_ok());
        assert!(Condition::parse_all(&"a and ".repeat(CONDITIONS_MAX + 1)).is_err());
    }

    #[test]
    fn the_service_limits_the_other_conditions_to_its_own_spans() {
        let of = |service: &str, condition: &str| {
            finds(|it| (it.service, it.conditions) = (name(service), Condition::parse_all(condition).unwrap()))
        };
        assert!(of("bank", "error") && !of("shop", "error"));
        assert!(!finds(|it| (it.service, it.span_name) = (name("shop"), name("query"))));
        assert!(!finds(|it| (it.service, it.duration_us) = (name("bank"), 600..=1_000)));
    }

    #[test]
    fn the_newest_traces_of_the_time_are_returned() {
        let of = |at_us: u64| trace(json!([{ "traceId": format!("{at_us:x}"), "id": "1", "timestamp": at_us }]));
        let all = [
            of(3_000),
            of(1_000),
            of(9_000),
            of(5_000),
            trace(json!([{ "id": "1" }])),
        ];
        let found = |end_ms, lookback_ms, limit| {
            let window = Window { end_ms, lookback_ms };
            let search = Search {
                window,
                limit,
                ..search()
            };
            select(&search, &all)
        };
        assert_eq!(found(10, 10, 2), [9_000, 5_000]);
        assert_eq!(found(5, 2, 10), [5_000, 3_000]);
        assert_eq!(found(u64::MAX, u64::MAX, 10).len(), 4);
    }
}
