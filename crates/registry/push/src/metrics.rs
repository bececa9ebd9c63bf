//! Metrics of pushes.

use crate::{Obstacle, SendOutcome, Target};
use muster_runtime::{Full, metric};
use prometheus::{
    Histogram, HistogramVec, IntCounter, IntCounterVec, IntGauge, register_histogram_vec, register_int_counter,
    register_int_counter_vec, register_int_gauge,
};
use std::sync::LazyLock;

/// Buckets from half a millisecond to the longest pause between attempts.
const SECONDS: &[f64] = &[
    0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0,
];

metric!(pub(crate) DELAY: HistogramVec = register_histogram_vec!(
    "muster_push_delay_seconds",
    "Time from a change reaching this node to the first datagram or message with it, per subscriber, by via (udp, stream).",
    &["via"],
    SECONDS.to_vec()
));
metric!(pub(crate) SENT_AGE: HistogramVec = register_histogram_vec!(
    "muster_push_sent_age_seconds",
    "Age of the latest change in each list sent, including repeated lists but not the first of a subscription, by via (udp, stream).",
    &["via"],
    SECONDS.to_vec()
));
metric!(pub(crate) DELIVERIES: IntCounterVec = register_int_counter_vec!(
    "muster_push_deliveries_total",
    "Attempts to send a list, by via (udp, stream) and outcome (sent, notice, too_large, unreachable, busy).",
    &["via", "outcome"]
));
metric!(BYTES: IntCounterVec = register_int_counter_vec!(
    "muster_push_bytes_total",
    "Bytes of the lists, deltas and notices that were sent, by via (udp, stream).",
    &["via"]
));
metric!(pub(crate) PACED: IntCounter = register_int_counter!(
    "muster_push_paced_total",
    "Pushes that had to wait, because their client or the node had used its budget of bytes."
));
metric!(pub(crate) ACKS: IntCounterVec = register_int_counter_vec!(
    "muster_push_acks_total",
    "Acks received, by via (udp, stream) and outcome (matched, other_address behind NAT, unmatched).",
    &["via", "outcome"]
));
metric!(pub(crate) PROBES: IntCounter = register_int_counter!(
    "muster_push_probes_total",
    "Small datagrams that ask a UDP subscriber to prove that it receives pushes. It gets no list before."
));
metric!(pub(crate) GIVEN_UP: IntCounter = register_int_counter!(
    "muster_push_given_up_total",
    "Deliveries without an ack after all retries. A UDP subscriber then gets the list by polling. A gRPC subscriber is sent it again, at last every 30 s."
));
metric!(pub(crate) REFUSED: IntCounterVec = register_int_counter_vec!(
    "muster_push_subscriptions_refused_total",
    "Subscriptions refused because a limit is reached, by via (udp, stream) and limit (total, source, subscriber).",
    &["via", "limit"]
));
metric!(pub(crate) SUBSCRIPTIONS: IntGauge = register_int_gauge!(
    "muster_push_subscriptions",
    "Subscriptions on this node."
));
metric!(pub(crate) IN_FLIGHT: IntGauge = register_int_gauge!(
    "muster_push_in_flight",
    "Subscriptions with a delivery that waits for its ack or for room in a send queue."
));
metric!(POLLING_ONLY: IntGauge = register_int_gauge!(
    "muster_push_subscriptions_unanswered",
    "UDP subscriptions whose client polls, but does not acknowledge datagrams."
));
metric!(TOO_LARGE: IntGauge = register_int_gauge!(
    "muster_push_subscriptions_too_large",
    "UDP subscriptions whose client only polls, because its list does not fit into a datagram."
));
metric!(LOSING_FRAGMENTS: IntGauge = register_int_gauge!(
    "muster_push_subscriptions_losing_fragments",
    "UDP subscriptions whose client acknowledges small datagrams but no large ones, as when the network drops IP fragments."
));

/// Counts one subscription in the gauge of its obstacle until it is dropped.
#[derive(Debug)]
pub(crate) struct PollingOnly(Obstacle);

impl PollingOnly {
    /// Returns `None` for an obstacle without a gauge.
    pub(crate) fn count(obstacle: Obstacle) -> Option<Self> {
        gauge_of(obstacle)?.inc();
        Some(Self(obstacle))
    }
}

impl Drop for PollingOnly {
    fn drop(&mut self) {
        if let Some(gauge) = gauge_of(self.0) {
            gauge.dec();
        }
    }
}

fn gauge_of(obstacle: Obstacle) -> Option<&'static IntGauge> {
    match obstacle {
        Obstacle::Unanswered => Some(&POLLING_ONLY),
        Obstacle::TooLarge => Some(&TOO_LARGE),
        Obstacle::Fragments => Some(&LOSING_FRAGMENTS),
        Obstacle::Disabled | Obstacle::NotAllowed => None,
    }
}

/// Registers every metric, so that all are visible from the start.
pub(crate) fn register() {
    for via in [UDP, STREAM] {
        for outcome in [
            SendOutcome::sent(0),
            SendOutcome::TooLarge,
            SendOutcome::Unreachable,
            SendOutcome::Busy,
        ] {
            DELIVERIES.with_label_values(&[via, outcome_label(outcome)]).inc_by(0);
        }
        for outcome in ["matched", "unmatched"] {
            ACKS.with_label_values(&[via, outcome]).inc_by(0);
        }
        for limit in [Full::Total.label(), Full::Source.label(), "subscriber"] {
            REFUSED.with_label_values(&[via, limit]);
        }
    }
    ACKS.with_label_values(&[UDP, "other_address"]).inc_by(0);
    DELIVERIES.with_label_values(&[UDP, "notice"]).inc_by(0);
    LazyLock::force(&BY_UDP);
    LazyLock::force(&BY_STREAM);
    LazyLock::force(&PACED);
    LazyLock::force(&PROBES);
    LazyLock::force(&GIVEN_UP);
    LazyLock::force(&SUBSCRIPTIONS);
    LazyLock::force(&IN_FLIGHT);
    LazyLock::force(&POLLING_ONLY);
    LazyLock::force(&TOO_LARGE);
    LazyLock::force(&LOSING_FRAGMENTS);
}

/// Values of the label `via`.
pub(crate) const UDP: &str = "udp";
pub(crate) const STREAM: &str = "stream";

/// The metrics that each push changes, for one value of `via`. They are looked up once.
pub(crate) struct Via {
    pub(crate) label: &'static str,
    pub(crate) sent: IntCounter,
    pub(crate) bytes: IntCounter,
    pub(crate) matched: IntCounter,
    pub(crate) delay: Histogram,
    pub(crate) sent_age: Histogram,
}

pub(crate) static BY_UDP: LazyLock<Via> = LazyLock::new(|| Via::new(UDP));
pub(crate) static BY_STREAM: LazyLock<Via> = LazyLock::new(|| Via::new(STREAM));

impl Via {
    fn new(label: &'static str) -> Self {
        Self {
            label,
            sent: DELIVERIES.with_label_values(&[label, "sent"]),
            bytes: BYTES.with_label_values(&[label]),
            matched: ACKS.with_label_values(&[label, "matched"]),
            delay: DELAY.with_label_values(&[label]),
            sent_age: SENT_AGE.with_label_values(&[label]),
        }
    }
}

pub(crate) fn via(target: &Target) -> &'static Via {
    match target {
        Target::Udp(_) | Target::UdpById { .. } => &BY_UDP,
        Target::Connection { .. } => &BY_STREAM,
    }
}

pub(crate) fn outcome_label(outcome: SendOutcome) -> &'static str {
    match outcome {
        SendOutcome::Sent { .. } => "sent",
        SendOutcome::Announced { .. } => "notice",
        SendOutcome::TooLarge => "too_large",
        SendOutcome::Unreachable => "unreachable",
        SendOutcome::Busy => "busy",
    }
}
