//! The periodic task: folds changed services, reads the switches, publishes the standing, drops unused slots and updates the gauges.

use crate::metrics;
use crate::read_model::{BATCH, ReadModel};
use crate::standing::StandingTracker;
use crate::switches::SwitchCache;
use muster_runtime::{TaskKind, Tasks};
use std::sync::Arc;
use std::time::Duration;

/// Longest delay until a change reaches the switches and the gauges.
const TICK: Duration = Duration::from_millis(500);
/// How long changes are gathered before their events are sent.
const EVENT_DELAY: Duration = Duration::from_millis(5);
/// Unused slots are dropped every 10 s.
const TICKS_PER_SWEEP: u64 = 20;

pub(crate) fn start(model: Arc<ReadModel>, switches: Arc<SwitchCache>, standing: Arc<StandingTracker>, tasks: &Tasks) {
    tasks.spawn_until_shutdown("naming-maintenance", TaskKind::Critical, async move {
        let mut ticks = model.hybrid.clock().ticks(TICK);
        let mut count = 0u64;
        loop {
            let ticked = tokio::select! {
                _ = ticks.tick() => true,
                () = async {
                    model.feeds.events.changed().await;
                    tokio::time::sleep(EVENT_DELAY).await;
                } => false,
            };
            while model.fold_some(BATCH) {
                tokio::task::yield_now().await;
            }
            if !ticked {
                continue;
            }
            model.check_times();
            switches.refresh();
            standing.publish();
            for service in model
                .remote
                .failover
                .due(switches.current().sites, model.hybrid.clock().now())
            {
                model.mark(&service, None);
            }
            if count % TICKS_PER_SWEEP == TICKS_PER_SWEEP - 1 {
                model.drop_empty();
                model.drop_vacant();
                model.summaries.drop_unused();
                model.hosts.drop_unused();
                model.drains.polls.drop_silent(model.hybrid.clock().now());
            }
            update_gauges(&model);
            count += 1;
        }
    });
}

fn update_gauges(model: &ReadModel) {
    let (ephemeral, persistent) = model.instances();
    metrics::SERVICES.set(model.listing.len() as i64);
    metrics::MASKED_SERVICES.set(model.masked_services());
    metrics::SLOTS.set(model.slots_kept() as i64);
    metrics::INSTANCES
        .with_label_values(&["ephemeral"])
        .set(ephemeral as i64);
    metrics::INSTANCES
        .with_label_values(&["persistent"])
        .set(persistent as i64);
}
