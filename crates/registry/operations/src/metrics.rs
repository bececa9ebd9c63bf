//! Metrics of operations.

use muster_runtime::metric;
use prometheus::{IntCounter, IntCounterVec, register_int_counter, register_int_counter_vec};

metric!(pub(crate) SUBSCRIBERS_MISSED: IntCounterVec = register_int_counter_vec!(
    "muster_http_subscribers_missed_total",
    "Responses of members that were missing or incomplete in a list of subscribers, by reason (unreachable, refused, cut).",
    &["reason"]
));
metric!(pub(crate) WEBHOOK_EVENTS: IntCounterVec = register_int_counter_vec!(
    "muster_webhook_events_total",
    "Events for the webhook, by outcome: sent, refused (by its server), lost (too many waited, or another member sends now; also counts changes that the settings leave out).",
    &["outcome"]
));
metric!(pub(crate) MOVES_ASKED: IntCounter = register_int_counter!(
    "muster_grpc_moves_asked_total",
    "gRPC clients that were asked to move, to spread the connections or for an operator."
));

/// Registers the metrics, so that they are exported as 0 from the start.
pub(crate) fn register() {
    std::sync::LazyLock::force(&MOVES_ASKED);
    for reason in ["unreachable", "refused", "cut"] {
        SUBSCRIBERS_MISSED.with_label_values(&[reason]);
    }
    for outcome in ["sent", "refused", "lost"] {
        WEBHOOK_EVENTS.with_label_values(&[outcome]);
    }
}
