//! Reports how close the node is to the memory limit of its cgroup, so that an alert and `muster doctor` warn before it is killed.

use crate::cgroup::Cgroup;
use crate::metrics::{MEMORY_LIMIT, MEMORY_USED};
use muster_doctor::LIMIT_WARN_FROM;
use muster_runtime::{Clock, TaskKind, Tasks, blocking};
use std::path::Path;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// After a warning, the next one needs a fall below this part of the limit. Otherwise each checkpoint could cause one.
const RELIEVED_BELOW: f64 = 0.7;

/// Keeps the metrics up to date. The limit is read each time, because it can change while the node runs.
pub(crate) fn watch(clock: Clock, tasks: &Tasks) {
    tasks.spawn_until_shutdown("memory limit", TaskKind::Contained, async move {
        let Ok(Some(cgroup)) = blocking(|| Cgroup::of_this_process(Path::new("/"))).await else {
            return;
        };
        let mut has_warned = false;
        loop {
            let cgroup = cgroup.clone();
            let memory = blocking(move || cgroup.fullest_limit()).await;
            let memory = memory.ok().flatten().unwrap_or_default();
            MEMORY_LIMIT.set(memory.limit_bytes as i64);
            MEMORY_USED.set(memory.used_bytes as i64);
            // Memory can fill between two scrapes. The log then still says why the process has ended.
            if memory.ratio() >= LIMIT_WARN_FROM && !has_warned {
                let (used_bytes, limit_bytes) = (memory.used_bytes, memory.limit_bytes);
                tracing::warn!(
                    used_bytes,
                    limit_bytes,
                    "memory is near the limit of the cgroup, at which the node is killed"
                );
                has_warned = true;
            } else if memory.ratio() < RELIEVED_BELOW {
                has_warned = false;
            }
            clock.tick(LOOK_EVERY).await;
        }
    });
}
