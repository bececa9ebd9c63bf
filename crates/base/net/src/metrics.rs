//! Metrics of TLS, and those that HTTP and gRPC have in common.

use muster_runtime::metric;
use prometheus::{
    Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, register_int_counter, register_int_counter_vec,
    register_int_gauge,
};
use std::sync::LazyLock;

metric!(pub(crate) TLS_REFUSED: IntCounterVec = register_int_counter_vec!(
    "muster_tls_refused_total",
    "Connections closed before the TLS handshake was complete, by reason (plaintext, handshake, silent).",
    &["reason"]
));
metric!(pub(crate) TLS_RENEWALS: IntCounterVec = register_int_counter_vec!(
    "muster_tls_renewals_total",
    "Changes of the certificate files, by outcome (renewed, refused).",
    &["outcome"]
));
metric!(pub(crate) CERTIFICATE_END: IntGauge = register_int_gauge!(
    "muster_tls_certificate_end_seconds",
    "When the first certificate of this node ends, in seconds since the Unix epoch, or 0 if it has none."
));
metric!(pub(crate) CONNECTIONS_REPLACED: IntCounter = register_int_counter!(
    "muster_http_connections_replaced_total",
    "HTTP connections that were closed because they were idle or slow and a new one needed the place."
));

/// Registers the metrics, so that they are exported as 0 from the start.
pub fn register() {
    LazyLock::force(&CONNECTIONS_REPLACED);
    LazyLock::force(&CERTIFICATE_END);
    for reason in ["plaintext", "handshake", "silent"] {
        TLS_REFUSED.with_label_values(&[reason]);
    }
    for outcome in ["renewed", "refused"] {
        TLS_RENEWALS.with_label_values(&[outcome]);
    }
}

/// The result of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    Ok,
    /// An error of the client: 4xx, or a path that does not exist.
    Refused,
    /// An error of the node or the cluster: 5xx.
    Failed,
}

/// The counters of one kind of request, looked up once.
pub struct RequestMetrics {
    outcomes: [IntCounter; 3],
    seconds: Histogram,
}

impl RequestMetrics {
    /// `requests` has the labels kind and outcome, `seconds` the kind alone.
    pub fn new(requests: &IntCounterVec, seconds: &HistogramVec, kind: &str) -> Self {
        let counter = |outcome| requests.with_label_values(&[kind, outcome]);
        Self {
            outcomes: [counter("ok"), counter("refused"), counter("failed")],
            seconds: seconds.with_label_values(&[kind]),
        }
    }

    pub fn record(&self, outcome: Outcome, seconds: f64) {
        self.outcomes[outcome as usize].inc();
        self.seconds.observe(seconds);
    }
}
