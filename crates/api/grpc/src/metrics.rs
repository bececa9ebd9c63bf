//! Metrics of the gRPC server.

use muster_net::metrics::RequestMetrics;
use muster_runtime::{Full, metric};
use muster_sessions::EndReason;
use prometheus::{
    HistogramVec, IntCounter, IntCounterVec, IntGauge, register_histogram_vec, register_int_counter,
    register_int_counter_vec, register_int_gauge,
};
use std::sync::LazyLock;

metric!(GRPC_REQUESTS: IntCounterVec = register_int_counter_vec!(
    "muster_grpc_requests_total",
    "Unary gRPC requests, by type and outcome (ok, refused, failed).",
    &["type", "outcome"]
));
metric!(GRPC_SECONDS: HistogramVec = register_histogram_vec!(
    "muster_grpc_request_seconds",
    "Time from the headers of a unary gRPC request to its response, by type.",
    &["type"],
    vec![0.0001, 0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0]
));
metric!(pub(crate) GRPC_CONNECTIONS: IntGauge = register_int_gauge!(
    "muster_grpc_connections",
    "Open gRPC connections."
));
metric!(GRPC_ENDED: IntCounterVec = register_int_counter_vec!(
    "muster_grpc_connections_ended_total",
    "gRPC connections that ended, by reason (closed, silent, reset, blocked, refused).",
    &["reason"]
));
metric!(pub(crate) GRPC_UNANSWERED: IntCounter = register_int_counter!(
    "muster_grpc_unanswered_total",
    "Times the instances of a gRPC client were suspected because it did not answer."
));
metric!(pub(crate) GRPC_REFUSED: IntCounterVec = register_int_counter_vec!(
    "muster_grpc_connections_refused_total",
    "gRPC connections closed at once because a limit is reached, by limit (total, source).",
    &["limit"]
));
metric!(pub(crate) GRPC_LIMITED: IntCounter = register_int_counter!(
    "muster_grpc_limited_total",
    "gRPC requests refused because their address sent too many in a second."
));
metric!(pub(crate) GRPC_QUEUED: IntGauge = register_int_gauge!(
    "muster_grpc_queued_messages",
    "Messages queued on gRPC streams."
));
metric!(pub(crate) GRPC_PANICS: IntCounter = register_int_counter!(
    "muster_grpc_panics_total",
    "gRPC requests whose handler panicked; each was answered with an ErrorResponse."
));

/// Registers the metrics of the server, so that they are exported as 0 from the start.
pub(crate) fn register() {
    LazyLock::force(&GRPC_CONNECTIONS);
    LazyLock::force(&GRPC_QUEUED);
    LazyLock::force(&GRPC_UNANSWERED);
    LazyLock::force(&GRPC_LIMITED);
    LazyLock::force(&GRPC_PANICS);
    for reason in ["closed", "silent", "reset", "blocked", "refused"] {
        GRPC_ENDED.with_label_values(&[reason]);
    }
    for limit in [Full::Total, Full::Source] {
        GRPC_REFUSED.with_label_values(&[limit.label()]);
    }
}

/// Counts a connection that has ended.
pub(crate) fn count_ended(reason: EndReason) {
    GRPC_ENDED.with_label_values(&[reason.label()]).inc();
}

/// Returns the metrics of one type of request.
pub(crate) fn of_type(name: &'static str) -> RequestMetrics {
    RequestMetrics::new(&GRPC_REQUESTS, &GRPC_SECONDS, name)
}
