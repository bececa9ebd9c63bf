//! Reports how much of each limit is used, so that an alert and `muster doctor` warn before requests are refused.

use crate::core::Core;
use crate::metrics::LIMIT_USED;
use muster_doctor::LIMIT_WARN_FROM;
use muster_runtime::{Clock, Full, Quota, TaskKind, Tasks};
use std::collections::HashSet;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Sets the metric now, and keeps it up to date.
pub(crate) fn report(core: Core, clock: Clock, tasks: &Tasks) {
    let mut logged = HashSet::new();
    look(&core, &mut logged);
    tasks.spawn_until_shutdown("utilization", TaskKind::Contained, async move {
        loop {
            clock.tick(LOOK_EVERY).await;
            look(&core, &mut logged);
        }
    });
}

/// `logged` has the limits whose busiest address is in the log. Metrics contain no addresses.
fn look(core: &Core, logged: &mut HashSet<&'static str>) {
    let set = |limit: &str, scope: Full, ratio: f64| LIMIT_USED.with_label_values(&[limit, scope.label()]).set(ratio);
    let mut counted = core.configs.utilization();
    counted.extend(core.naming.utilization());
    counted.push(core.ephemeral.utilization());
    for (limit, used, max) in counted {
        set(limit, Full::Total, used as f64 / max.max(1) as f64);
    }
    for (limit, used) in Quota::all_watched() {
        set(limit, Full::Total, used.total);
        set(limit, Full::Source, used.busiest.map_or(0.0, |(_, ratio)| ratio));
        match used.busiest.filter(|(_, ratio)| *ratio >= LIMIT_WARN_FROM) {
            Some((source, _)) if logged.insert(limit) => {
                tracing::warn!(limit, %source, "one address uses most of its share of a limit");
            }
            Some(_) => {}
            None => {
                logged.remove(limit);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;

    /// When a node fails, one other node can get all clients at first.
    #[test]
    fn five_thousand_pods_behind_one_unnamed_proxy_stay_below_the_warnings_of_one_node() {
        const PODS: usize = 5_000;
        let settings = Settings::default();
        let push = settings.push();
        let share = |max| push.source_share.of(max);
        for (what, of_pod, max) in [
            ("subscriptions", 100, share(push.subscriptions_max)),
            ("UDP subscriptions", 100, share(push.address_subscriptions_max)),
            ("gRPC connections", 3, share(settings.grpc.connections_max)),
            ("HTTP connections", 3, share(settings.http.connections_max)),
            ("long polls", 2, share(muster_nacos_http::CONFIG_POLLS_MAX)),
            ("bytes of long polls", 20_000, share(settings.http.request_bytes_max)),
            ("listened configurations", 300, settings.config_store.listened_max),
            ("instances", 100, settings.ephemeral.instances_max),
            ("services", 100, settings.naming.services_max),
        ] {
            assert!(((PODS * of_pod) as f64) < max as f64 * LIMIT_WARN_FROM, "{what}");
        }
    }
}
