//! Metrics of the export of traces.

use prometheus::{IntCounterVec, register_int_counter_vec};
use std::sync::LazyLock;

pub(crate) static SPANS: LazyLock<IntCounterVec> = LazyLock::new(|| {
    register_int_counter_vec!(
        "muster_tracing_spans_total",
        "Recorded spans, by exporter (zipkin, otlp) and outcome: sent, dropped (the queue was full), failed (the collector did not accept them)",
        &["exporter", "outcome"]
    )
    .expect("registered once")
});

/// Creates the counters of an exporter, so that they are exported as 0 from the start.
pub(crate) fn register(exporter: &str) {
    for outcome in [SENT, DROPPED, FAILED] {
        SPANS.with_label_values(&[exporter, outcome]);
    }
}

/// Values of the label `outcome`.
pub(crate) const SENT: &str = "sent";
pub(crate) const DROPPED: &str = "dropped";
pub(crate) const FAILED: &str = "failed";
