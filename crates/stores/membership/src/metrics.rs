//! Metrics of membership.

use muster_runtime::metric;
use prometheus::{IntCounter, IntGauge, register_int_counter, register_int_gauge};

metric!(pub(crate) MEMBERS: IntGauge = register_int_gauge!(
    "muster_members",
    "Members of the cluster, including this node"
));
metric!(pub(crate) MEMBERS_ALIVE: IntGauge = register_int_gauge!(
    "muster_members_alive",
    "Members that this node sees alive, including itself"
));
metric!(pub(crate) QUORUM: IntGauge = register_int_gauge!(
    "muster_membership_quorum",
    "1 while this node sees a majority of the members alive, otherwise 0"
));
metric!(pub(crate) EPOCH: IntGauge = register_int_gauge!(
    "muster_membership_epoch",
    "Number of changes to the set of living members since this node started"
));
metric!(pub(crate) SKEW_MAX_MS: IntGauge = register_int_gauge!(
    "muster_clock_skew_max_milliseconds",
    "Largest difference between the wall clocks of this node and of a living member"
));
metric!(pub(crate) PINGS_FAILED: IntCounter = register_int_counter!(
    "muster_pings_failed_total",
    "Pings to other members that failed or were not answered in time"
));
