//! Metrics of the HTTP server.

use muster_net::metrics::RequestMetrics;
use muster_runtime::metric;
use prometheus::{
    HistogramVec, IntCounter, IntCounterVec, IntGauge, register_histogram_vec, register_int_counter,
    register_int_counter_vec, register_int_gauge,
};
use std::sync::LazyLock;

metric!(HTTP_REQUESTS: IntCounterVec = register_int_counter_vec!(
    "muster_http_requests_total",
    "HTTP requests, by endpoint and outcome (ok, refused, failed).",
    &["route", "outcome"]
));
metric!(HTTP_SECONDS: HistogramVec = register_histogram_vec!(
    "muster_http_request_seconds",
    "Time from the headers of an HTTP request to its response, by endpoint.",
    &["route"],
    vec![0.0001, 0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0]
));
metric!(pub(crate) HTTP_CONNECTIONS: IntGauge = register_int_gauge!(
    "muster_http_connections",
    "Open HTTP connections."
));
metric!(pub HTTP_REFUSED: IntCounterVec = register_int_counter_vec!(
    "muster_http_refused_total",
    "HTTP requests refused before their endpoint was called, by reason (host, origin, proxy, tls, rate, connections, request_bytes, listings, budget, event_streams).",
    &["reason"]
));
metric!(pub(crate) HTTP_PANICS: IntCounter = register_int_counter!(
    "muster_http_panics_total",
    "HTTP requests whose handler panicked; each was answered 500."
));

/// Registers the metrics of the server and of TLS, so that they are exported as 0 from the start.
pub(crate) fn register() {
    muster_net::metrics::register();
    LazyLock::force(&HTTP_CONNECTIONS);
    LazyLock::force(&HTTP_PANICS);
    for reason in [
        "host",
        "origin",
        "proxy",
        "tls",
        "rate",
        "connections",
        "request_bytes",
        "listings",
        "budget",
        "event_streams",
    ] {
        HTTP_REFUSED.with_label_values(&[reason]);
    }
}

/// The metrics of the endpoint with this name.
pub(crate) fn of_endpoint(name: &'static str) -> RequestMetrics {
    RequestMetrics::new(&HTTP_REQUESTS, &HTTP_SECONDS, name)
}
