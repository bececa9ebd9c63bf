//! Metrics of the naming service.

use crate::Error;
use muster_runtime::metric;
use prometheus::{
    IntCounter, IntCounterVec, IntGauge, IntGaugeVec, register_int_counter_vec, register_int_gauge,
    register_int_gauge_vec,
};
use std::sync::LazyLock;

/// Counters of one operation. They are looked up once, so that counting a beat is a single addition.
pub(crate) struct Outcomes {
    pub(crate) ok: IntCounter,
    refused: IntCounter,
    failed: IntCounter,
}

impl Outcomes {
    /// Counts a request by its outcome, which it returns.
    pub(crate) fn count<T>(&self, answer: Result<T, Error>) -> Result<T, Error> {
        match &answer {
            Ok(_) => self.ok.inc(),
            Err(Error::Full(_) | Error::Consensus(_) | Error::Internal(_)) => self.failed.inc(),
            Err(_) => self.refused.inc(),
        }
        answer
    }
}

/// Declares the counters of the operations. Each name is also the label of its operation.
macro_rules! requests {
    ($($operation:ident)*) => {
        pub(crate) struct Requests {
            $(pub(crate) $operation: Outcomes,)*
        }

        impl Requests {
            fn new(of: impl Fn(&str) -> Outcomes) -> Self {
                Self { $($operation: of(stringify!($operation)),)* }
            }
        }
    };
}

requests! {
    register deregister edit set_health beat query subscribe unsubscribe publish withdraw
    list_services create_service update_service delete_service set_cluster
    create_namespace update_namespace delete_namespace set_switch read_barrier
}

pub(crate) static REQUESTS: LazyLock<Requests> = LazyLock::new(|| {
    let all = register_int_counter_vec!(
        "muster_naming_requests_total",
        "Requests to the naming service by operation and outcome: ok, refused (invalid request), failed (server error)",
        &["operation", "outcome"]
    )
    .expect("the name is registered once");
    Requests::new(|operation| Outcomes {
        ok: all.with_label_values(&[operation, "ok"]),
        refused: all.with_label_values(&[operation, "refused"]),
        failed: all.with_label_values(&[operation, "failed"]),
    })
});

pub(crate) struct Folds {
    pub(crate) published: IntCounter,
    pub(crate) equal: IntCounter,
}

pub(crate) static FOLDS: LazyLock<Folds> = LazyLock::new(|| {
    let all = register_int_counter_vec!(
        "muster_naming_folds_total",
        "Recomputed service lists by result: published (the list has changed) or equal",
        &["result"]
    )
    .expect("the name is registered once");
    Folds {
        published: all.with_label_values(&["published"]),
        equal: all.with_label_values(&["equal"]),
    }
});

metric!(pub(crate) SERVICES: IntGauge = register_int_gauge!(
    "muster_naming_services",
    "Services on this node"
));
metric!(pub(crate) MASKED_SERVICES: IntGauge = register_int_gauge!(
    "muster_naming_masked_services",
    "Services whose protection threshold shows unhealthy instances as healthy (over gRPC only if the service has settings)"
));
metric!(pub(crate) SLOTS: IntGauge = register_int_gauge!(
    "muster_naming_slots",
    "Services in memory, including those that do not exist but have subscribers"
));
metric!(pub(crate) INSTANCES: IntGaugeVec = register_int_gauge_vec!(
    "muster_naming_instances",
    "Instances on this node by kind",
    &["kind"]
));
metric!(pub(crate) PROBE_TARGETS: IntGauge = register_int_gauge!(
    "muster_naming_probe_targets",
    "Persistent instances with a health checker, including those that other members probe"
));
metric!(pub(crate) PROBES: IntCounterVec = register_int_counter_vec!(
    "muster_naming_probes_total",
    "Health probes of persistent instances by result: passed, slow, error, refused, forbidden",
    &["result"]
));
metric!(pub(crate) FLIPS: IntCounterVec = register_int_counter_vec!(
    "muster_naming_probe_flips_total",
    "Health changes written by the prober by outcome: ok, failed (the next probe tries again)",
    &["outcome"]
));

/// Registers all metrics, so that they are exported as 0 from the start.
pub(crate) fn init() {
    LazyLock::force(&REQUESTS);
    LazyLock::force(&FOLDS);
    LazyLock::force(&SERVICES);
    LazyLock::force(&SLOTS);
    LazyLock::force(&MASKED_SERVICES);
    LazyLock::force(&PROBE_TARGETS);
    for kind in ["ephemeral", "persistent"] {
        INSTANCES.with_label_values(&[kind]);
    }
    for result in ["passed", "slow", "error", "refused", "forbidden"] {
        PROBES.with_label_values(&[result]);
    }
    for outcome in ["ok", "failed"] {
        FLIPS.with_label_values(&[outcome]);
    }
}
