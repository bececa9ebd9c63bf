//! Metrics of the DNS server.

use muster_runtime::metric;
use prometheus::{IntCounter, IntCounterVec, register_int_counter_vec};
use std::sync::LazyLock;

metric!(QUERIES: IntCounterVec = register_int_counter_vec!(
    "muster_dns_queries_total",
    "DNS queries, by outcome (answered, empty, unknown, refused, limited, unready, invalid).",
    &["outcome"]
));

/// The result of a query.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    Answered,
    /// The name exists, and has no record of this type.
    Empty,
    Unknown,
    Refused,
    /// The source has sent too many.
    Limited,
    Unready,
    Invalid,
}

/// In the order of [`Outcome`].
static COUNTERS: LazyLock<[IntCounter; 7]> = LazyLock::new(|| {
    let outcomes = [
        "answered", "empty", "unknown", "refused", "limited", "unready", "invalid",
    ];
    outcomes.map(|outcome| QUERIES.with_label_values(&[outcome]))
});

impl Outcome {
    pub(crate) fn count(self) {
        COUNTERS[self as usize].inc();
    }
}

/// Registers the metrics, so that they are exported as 0 from the start.
pub fn register() {
    LazyLock::force(&COUNTERS);
}
