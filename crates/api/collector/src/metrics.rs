//! Metrics of the collector. They exist only if it is on.

use crate::store::Outcome;
use muster_runtime::metric;
use prometheus::{
    IntCounter, IntCounterVec, IntGauge, register_int_counter, register_int_counter_vec, register_int_gauge,
};
use std::sync::LazyLock;

metric!(pub(crate) SPANS: IntCounterVec = register_int_counter_vec!(
    "muster_collector_spans_total",
    "Received spans, by outcome: stored, late (their trace has been deleted), invalid (no ids), too_long (their request is too large), trace_full (their trace is too large).",
    &["outcome"]
));
metric!(pub(crate) IGNORED_MESSAGES: IntCounter = register_int_counter!(
    "muster_collector_ignored_messages_total",
    "Messages of agents that were accepted and dropped: metrics, logs, events and heartbeats."
));
metric!(pub(crate) BYTES: IntGauge = register_int_gauge!(
    "muster_collector_bytes",
    "Memory that the stored spans use, approximately."
));
metric!(pub(crate) DISK_BYTES: IntGauge = register_int_gauge!(
    "muster_collector_disk_bytes",
    "Size of the files with spans."
));
metric!(pub(crate) UNSAVED: IntCounter = register_int_counter!(
    "muster_collector_unsaved_spans_total",
    "Stored spans that a restart loses, because they arrived too fast for the disk, or the disk was nearly full or has failed."
));

/// Registers the metrics, so that they are exported as 0 from the start.
pub(crate) fn register() {
    LazyLock::force(&BYTES);
    LazyLock::force(&DISK_BYTES);
    LazyLock::force(&IGNORED_MESSAGES);
    LazyLock::force(&UNSAVED);
    for outcome in Outcome::ALL {
        SPANS.with_label_values(&[outcome.label()]);
    }
}
