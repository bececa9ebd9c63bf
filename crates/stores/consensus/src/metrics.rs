//! Metrics of consensus. A process has one group.

use crate::fault::Fault;
use muster_runtime::metric;
use prometheus::{
    IntCounter, IntCounterVec, IntGauge, IntGaugeVec, register_int_counter, register_int_counter_vec,
    register_int_gauge, register_int_gauge_vec,
};
use std::sync::LazyLock;

metric!(pub TERM: IntGauge = register_int_gauge!(
    "muster_raft_term",
    "The current Raft term."
));
metric!(pub IS_LEADER: IntGauge = register_int_gauge!(
    "muster_raft_is_leader",
    "1 if this member is the Raft leader, otherwise 0."
));
metric!(pub HAS_LEADER: IntGauge = register_int_gauge!(
    "muster_raft_has_leader",
    "1 if this member knows a Raft leader, otherwise 0."
));
metric!(pub COMMITTED: IntGauge = register_int_gauge!(
    "muster_raft_committed_index",
    "Index of the last Raft entry that this member knows to be committed."
));
metric!(pub APPLIED: IntGauge = register_int_gauge!(
    "muster_raft_applied_index",
    "Index of the last Raft entry that this member has applied."
));
metric!(pub UNSYNCED: IntGauge = register_int_gauge!(
    "muster_raft_unsynced",
    "1 if the settings disable the sync of the Raft log, so that a power loss loses acknowledged writes."
));
metric!(pub DISK_LOW: IntGauge = register_int_gauge!(
    "muster_raft_disk_low",
    "1 if this member refuses persistent writes because its disk is almost full, otherwise 0."
));
metric!(pub BEHIND: IntGauge = register_int_gauge!(
    "muster_raft_behind",
    "1 if this member does not serve clients because a majority has gone on without it, otherwise 0."
));
metric!(pub FAULTS: IntGaugeVec = register_int_gauge_vec!(
    "muster_raft_faults",
    "1 for each fault of this member's machine, or of its link to the member `peer`.",
    &["cause", "peer"]
));
metric!(pub CLUSTER_INFO: IntGaugeVec = register_int_gauge_vec!(
    "muster_raft_cluster_info",
    "1 with the id of this node's cluster as the label, once the node has one.",
    &["id"]
));
metric!(pub DIVERGED_STATES: IntGauge = register_int_gauge!(
    "muster_raft_diverged_states",
    "Files in raft/diverged: states that this member has kept aside because they differed from that of the cluster."
));
metric!(pub STATE_CHECKS: IntCounterVec = register_int_counter_vec!(
    "muster_raft_state_checks_total",
    "Comparisons of the replicated state with that of the other members, by outcome.",
    &["outcome"]
));
metric!(pub PROPOSALS: IntCounterVec = register_int_counter_vec!(
    "muster_raft_proposals_total",
    "Commands that were proposed at this member, by outcome.",
    &["outcome"]
));
metric!(pub FORWARDED: IntCounter = register_int_counter!(
    "muster_raft_forward_total",
    "Commands that this member has forwarded to the leader."
));
metric!(pub NOT_SHOWN_HERE: IntCounter = register_int_counter!(
    "muster_raft_not_shown_here_total",
    "Committed writes whose callers got an unknown outcome, because this member was too far behind to show them."
));

/// Registers the metrics of this crate and of storage, so that they are exported as 0 from the start.
pub fn register() {
    for gauge in [
        &TERM,
        &IS_LEADER,
        &HAS_LEADER,
        &COMMITTED,
        &APPLIED,
        &UNSYNCED,
        &DISK_LOW,
        &BEHIND,
        &DIVERGED_STATES,
    ] {
        LazyLock::force(gauge);
    }
    for outcome in [
        "committed",
        "no_leader",
        "unknown",
        "overloaded",
        "too_large",
        "disk_full",
        "stopped",
    ] {
        PROPOSALS.with_label_values(&[outcome]);
    }
    for fault in [Fault::DiskFull, Fault::SlowDisk, Fault::Starved] {
        FAULTS.with_label_values(&[fault.cause(), ""]);
    }
    CLUSTER_INFO.with_label_values(&[""]);
    for outcome in ["confirmed", "unknown", "different"] {
        STATE_CHECKS.with_label_values(&[outcome]);
    }
    for counter in [&FORWARDED, &NOT_SHOWN_HERE] {
        LazyLock::force(counter);
    }
    muster_storage::metrics::register();
}
