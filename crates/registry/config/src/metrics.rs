//! Metrics of the configuration store.

use muster_runtime::metric;
use prometheus::{IntGauge, register_int_gauge};

metric!(pub(crate) CONFIG_ENTRIES: IntGauge = register_int_gauge!(
    "muster_config_entries",
    "Stored configurations and gray versions."
));
metric!(pub(crate) CONFIG_BYTES: IntGauge = register_int_gauge!(
    "muster_config_bytes",
    "Size of all configurations, with their keys."
));
metric!(pub(crate) CONFIG_HISTORY_BYTES: IntGauge = register_int_gauge!(
    "muster_config_history_bytes",
    "Memory for the earlier versions of configurations."
));
metric!(pub(crate) CONFIG_LISTENED: IntGauge = register_int_gauge!(
    "muster_config_listened",
    "Configurations that clients of this node listen to, counted for each client."
));

/// Registers all metrics, so that they are visible from the start.
pub(crate) fn init() {
    for gauge in [&CONFIG_ENTRIES, &CONFIG_BYTES, &CONFIG_HISTORY_BYTES, &CONFIG_LISTENED] {
        gauge.set(0);
    }
}
