//! Metrics of the store for ephemeral instances.

use muster_runtime::metric;
use prometheus::{
    IntCounter, IntCounterVec, IntGauge, register_int_counter, register_int_counter_vec, register_int_gauge,
};
use std::sync::LazyLock;

metric!(pub(crate) INSTANCES: IntGauge = register_int_gauge!(
    "muster_ephemeral_instances",
    "Ephemeral instances in the store"
));
metric!(pub(crate) TOMBSTONES: IntGauge = register_int_gauge!(
    "muster_ephemeral_tombstones",
    "Tombstones: removed ephemeral instances that the store still remembers"
));
metric!(pub(crate) RESPONSIBLE: IntGauge = register_int_gauge!(
    "muster_ephemeral_instances_responsible",
    "Ephemeral instances whose leases this node is responsible for"
));
metric!(pub(crate) HELD: IntGauge = register_int_gauge!(
    "muster_ephemeral_instances_held",
    "Ephemeral instances of the whole cluster whose removal is held, because many have become silent at the same time"
));
metric!(pub(crate) PUBLISHERS: IntGauge = register_int_gauge!(
    "muster_ephemeral_publishing_connections",
    "Client connections to this node that publish instances"
));
metric!(pub(crate) PUBLISHED: IntGauge = register_int_gauge!(
    "muster_ephemeral_instances_published",
    "Instances published over client connections to this node"
));
metric!(pub(crate) DIVERGENCE_MAX_MS: IntGauge = register_int_gauge!(
    "muster_ephemeral_divergence_max_milliseconds",
    "Longest time since the store was equal to the store of a living member, or since that member came back"
));
metric!(pub(crate) COPIES_PENDING_MAX: IntGauge = register_int_gauge!(
    "muster_ephemeral_copies_pending_max",
    "Changes that wait to be sent, for the member with the most"
));
metric!(pub(crate) COPIES_SENT: IntCounter = register_int_counter!(
    "muster_ephemeral_copies_sent_total",
    "Records sent to other members"
));
metric!(pub(crate) COPIES_FAILED: IntCounter = register_int_counter!(
    "muster_ephemeral_copy_failed_total",
    "Batches of records that another member did not acknowledge"
));
metric!(pub(crate) COPIES_OVERFLOWED: IntCounter = register_int_counter!(
    "muster_ephemeral_copies_overflowed_total",
    "Times the list of changes for a member was too long and was dropped; anti-entropy repairs this"
));
metric!(pub(crate) MERGED: IntCounter = register_int_counter!(
    "muster_ephemeral_merged_total",
    "Records accepted from other members"
));
metric!(pub(crate) REFUTED: IntCounter = register_int_counter!(
    "muster_ephemeral_refuted_total",
    "Writes of other members that this node corrected, because it knew of a later heartbeat, registration or removal"
));
metric!(pub(crate) REFUSED: IntCounter = register_int_counter!(
    "muster_ephemeral_refused_total",
    "Records from other members refused because this node is full"
));
metric!(pub(crate) MALFORMED: IntCounter = register_int_counter!(
    "muster_ephemeral_garbage_total",
    "Malformed messages from other members"
));
metric!(pub(crate) NOT_UNDERSTOOD: IntCounter = register_int_counter!(
    "muster_ephemeral_not_understood_total",
    "Messages from members of a later release with fields that this node does not know and has dropped"
));
metric!(pub(crate) COMPARED: IntCounter = register_int_counter!(
    "muster_ephemeral_digest_compared_total",
    "Anti-entropy comparisons with other members"
));
metric!(pub(crate) MISMATCHED: IntCounter = register_int_counter!(
    "muster_ephemeral_digest_mismatch_total",
    "Anti-entropy comparisons that found a difference"
));
metric!(pub(crate) BEATS_REPORTED: IntCounter = register_int_counter!(
    "muster_ephemeral_seen_sent_total",
    "Received heartbeats reported to other members"
));
metric!(pub(crate) STALLS: IntCounter = register_int_counter!(
    "muster_ephemeral_stalls_total",
    "Times this process was suspended, after which all leases get their full time again"
));
metric!(pub(crate) SNAPSHOTS_WRITTEN: IntCounter = register_int_counter!(
    "muster_ephemeral_warm_written_total",
    "Snapshot files written"
));
metric!(pub(crate) SNAPSHOTS_FAILED: IntCounter = register_int_counter!(
    "muster_ephemeral_warm_failed_total",
    "Snapshot files that could not be written or read"
));
metric!(pub(crate) LEASES_EXPIRED: IntCounterVec = register_int_counter_vec!(
    "muster_lease_expired_total",
    "Leases that ended on this node because of missing heartbeats, by result: marked unhealthy or removed",
    &["result"]
));

/// Registers the counters, so that they are exported as 0 from the start. An alert does not notice the first event of a
/// counter that appears with it.
pub(crate) fn register() {
    for counter in [
        &COPIES_SENT,
        &COPIES_FAILED,
        &COPIES_OVERFLOWED,
        &MERGED,
        &REFUTED,
        &REFUSED,
        &MALFORMED,
        &NOT_UNDERSTOOD,
        &COMPARED,
        &MISMATCHED,
        &BEATS_REPORTED,
        &STALLS,
        &SNAPSHOTS_WRITTEN,
        &SNAPSHOTS_FAILED,
    ] {
        LazyLock::force(counter);
    }
    for result in ["marked", "removed"] {
        LEASES_EXPIRED.with_label_values(&[result]);
    }
}
