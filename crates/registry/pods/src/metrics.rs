//! Metrics of the watches of pods.

use muster_runtime::metric;
use prometheus::{IntGauge, IntGaugeVec, register_int_gauge, register_int_gauge_vec};
use std::sync::LazyLock;

metric!(pub(crate) WATCHED: IntGauge = register_int_gauge!(
    "muster_pods_watched",
    "Watched pods that have an address of their own"
));
metric!(pub(crate) AGE: IntGauge = register_int_gauge!(
    "muster_pods_watch_age_seconds",
    "The time since all watches of pods have last been known to work. Normally up to 15 s. From 45 s on, nothing is withheld"
));
metric!(pub(crate) INSTANCES: IntGaugeVec = register_int_gauge_vec!(
    "muster_pods_instances",
    "Instances whose pods take no calls, by effect (withheld, observed, kept)",
    &["effect"]
));

/// Registers all metrics, so that they also exist while `pods.mode` is off.
pub fn register() {
    LazyLock::force(&WATCHED);
    LazyLock::force(&AGE);
    for effect in muster_naming::PodEffect::ALL {
        INSTANCES.with_label_values(&[effect.as_str()]).set(0);
    }
}
