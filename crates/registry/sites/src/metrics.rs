//! Metrics of sites. They have no label for the site: `muster site status` has the details.

use muster_admin_model::sites::SiteStatus;
use muster_runtime::metric;
use prometheus::{Gauge, IntCounter, IntGauge, register_gauge, register_int_counter, register_int_gauge};
use std::sync::LazyLock;

metric!(COPIES: IntGauge = register_int_gauge!(
    "muster_site_copies",
    "Instances of other sites that this node knows."
));
metric!(USED: IntGauge = register_int_gauge!(
    "muster_site_services_used",
    "Services whose clients get the instances of another site, once for each such site."
));
metric!(DELAY: Gauge = register_gauge!(
    "muster_site_delay_seconds",
    "The longest round trip to another site, or the time since one was last read if it does not answer."
));
metric!(PROBLEMS: IntGauge = register_int_gauge!(
    "muster_site_problems",
    "Problems that `muster site status` names. Only the node that reads the sites knows all."
));
metric!(pub(crate) RECEIVED: IntCounter = register_int_counter!(
    "muster_site_received_bytes_total",
    "Bytes in the answers of other sites to this node."
));

pub(crate) fn update(sites: &[SiteStatus]) {
    let sum = |of: fn(&SiteStatus) -> usize| sites.iter().map(of).sum::<usize>() as i64;
    COPIES.set(sum(|site| site.instances));
    let services = sum(|site| site.used);
    if services != USED.get() {
        tracing::info!(services, "the number of services that use other sites has changed");
    }
    USED.set(services);
    PROBLEMS.set(sum(|site| site.problems().len()));
    let delays = sites
        .iter()
        .map(|site| site.silent_ms.filter(|_| !site.is_connected).unwrap_or(site.delay_ms));
    DELAY.set(delays.max().unwrap_or(0) as f64 / 1_000.0);
    LazyLock::force(&RECEIVED);
}
