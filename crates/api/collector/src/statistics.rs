//! The number, the errors and the durations of requests, for each service or endpoint.

use crate::trace::{has_failed, local_name};
use muster_telemetry::zipkin::Span;
use std::cmp::Reverse;
use std::collections::BTreeMap;

#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Statistics {
    /// Those with the most requests first.
    pub rows: Vec<Figures>,
    /// The time of the oldest request to any service, in microseconds since the Unix epoch. Older ones may have been deleted, so rates
    /// count from here.
    pub since_us: Option<u64>,
}

/// The requests to one service or endpoint.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Figures {
    pub name: String,
    pub requests: usize,
    pub errors: usize,
    /// The time that 50, 95 and 99 % of them took at most, in microseconds.
    pub percentiles_us: [Option<u64>; 3],
}

/// Counts requests for each endpoint of `service`, or for each service.
pub(crate) fn statistics(requests: &[Span], service: Option<&str>) -> Statistics {
    let mut groups: BTreeMap<&str, Vec<&Span>> = BTreeMap::new();
    for span in requests {
        let name = match service {
            None => local_name(span),
            Some(_) => (local_name(span) == service).then(|| span.name.as_deref().unwrap_or_default()),
        };
        if let Some(name) = name {
            groups.entry(name).or_default().push(span);
        }
    }
    let figures = |(name, spans): (&str, Vec<&Span>)| Figures {
        name: name.to_owned(),
        requests: spans.len(),
        errors: spans.iter().filter(|span| has_failed(span)).count(),
        percentiles_us: percentiles(spans.iter().filter_map(|span| span.duration_us).collect(), [50, 95, 99]),
    };
    let mut rows: Vec<_> = groups.into_iter().map(figures).collect();
    rows.sort_by_key(|row| Reverse(row.requests));
    let since_us = requests.iter().filter_map(|span| span.timestamp_us).min();
    Statistics { rows, since_us }
}

/// For each percentage, the smallest value that so many of the values do not exceed.
pub(crate) fn percentiles<const N: usize>(mut values: Vec<u64>, percents: [usize; N]) -> [Option<u64>; N] {
    values.sort_unstable();
    let rank = |percent: usize| (values.len() * percent).div_ceil(100).checked_sub(1);
    percents.map(|percent| values.get(rank(percent)?).copied())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::testing::{at, span};
    use serde_json::json;

    #[test]
    fn requests_are_counted_for_services_and_for_the_endpoints_of_one() {
        let get =
            |us: u64| json!({ "id": "1", "name": "get", "timestamp": 9, "duration": us, "localEndpoint": at("shop") });
        let failed = |service| json!({ "id": "1", "name": "put", "timestamp": 7, "localEndpoint": at(service), "tags": { "error": "" } });
        let requests: Vec<_> = (1..=200)
            .rev()
            .map(get)
            .chain(["shop", "bank"].map(failed))
            .map(span)
            .collect();
        let rows = |service| {
            let rows = statistics(&requests, service).rows.into_iter();
            let row = |it: Figures| (format!("{} {}/{}", it.name, it.errors, it.requests), it.percentiles_us);
            rows.map(row).collect::<Vec<_>>()
        };
        let known = [100, 190, 198].map(Some);
        assert_eq!(
            rows(None),
            [("shop 1/201".into(), known), ("bank 1/1".into(), [None; 3])]
        );
        assert_eq!(
            rows(Some("shop")),
            [("get 0/200".into(), known), ("put 1/1".into(), [None; 3])]
        );
        assert_eq!(statistics(&requests, Some("other")).since_us, Some(7));
    }
}
