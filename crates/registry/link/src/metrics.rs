//! Metrics of the link.

use muster_admin_model::migration::Side;
use muster_runtime::metric;
use prometheus::{Gauge, IntCounter, IntCounterVec, IntGauge};
use prometheus::{register_gauge, register_int_counter, register_int_counter_vec, register_int_gauge};
use std::sync::LazyLock;

metric!(pub(crate) COPIES: IntGauge = register_int_gauge!(
    "muster_link_copies",
    "Copies of instances of Nacos that this node lists."
));
metric!(pub(crate) DELAY: Gauge = register_gauge!(
    "muster_link_delay_seconds",
    "How long the oldest change has waited for the link, or Nacos could not be read. 0 except on the node that reads Nacos."
));
metric!(pub(crate) DIFFERENCES: IntGauge = register_int_gauge!(
    "muster_link_differences",
    "Services and configurations that the link cannot make equal. 0 except on the node that reads Nacos."
));
metric!(pub(crate) UNDECIDED: IntGauge = register_int_gauge!(
    "muster_link_undecided",
    "Services, configurations and accounts that wait for `muster migrate resolve`. 0 except on the node that reads Nacos."
));
metric!(pub(crate) FAULTY_SERVERS: IntGauge = register_int_gauge!(
    "muster_link_faulty_servers",
    "Members of the Nacos cluster that do not answer, or are cut off from the others. 0 except on the node that reads Nacos."
));
metric!(pub(crate) CONFLICTS: IntCounter = register_int_counter!(
    "muster_link_conflicts_total",
    "Configurations that both sides had changed, so that the change in muster was replaced."
));
metric!(WRITES: IntCounterVec = register_int_counter_vec!(
    "muster_link_writes_total",
    "Changes that the link has made, by side (muster, nacos). Heartbeats do not count.",
    &["side"]
));

pub(crate) fn written(side: Side) {
    WRITES.with_label_values(&[side.as_str()]).inc();
}

/// Registers the metrics, so that they are exported as 0 from the start.
pub(crate) fn register() {
    LazyLock::force(&COPIES);
    LazyLock::force(&DELAY);
    LazyLock::force(&DIFFERENCES);
    LazyLock::force(&UNDECIDED);
    LazyLock::force(&FAULTY_SERVERS);
    LazyLock::force(&CONFLICTS);
    for side in [Side::Muster, Side::Nacos] {
        WRITES.with_label_values(&[side.as_str()]);
    }
}
