//! The metric of the standing.

use crate::standing::Standing;
use muster_runtime::metric;
use prometheus::{IntGaugeVec, register_int_gauge_vec};

metric!(pub(crate) STANDING: IntGaugeVec = register_int_gauge_vec!(
    "muster_node_standing",
    "1 for the standing of this node, and 0 for the others: starting, serving, unconfirmed, cut_off, rejoining, behind, unfit, awaiting_restore, leaving",
    &["standing"]
));

/// Sets the series of every standing.
pub fn record(standing: Standing) {
    for word in Standing::ALL.map(Standing::word) {
        STANDING
            .with_label_values(&[word])
            .set((word == standing.word()).into());
    }
}
