//! What has happened in each minute of the last hour. The console shows it.

use muster_naming::Naming;
use muster_runtime::Clock;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

const MINUTE_MS: u64 = 60_000;

/// What has happened in one minute of the wall clock. All members have the same minutes, so theirs can be merged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Deserialize, Serialize)]
pub struct Minute {
    /// Its end, in minutes since the Unix epoch.
    pub number: u64,
    /// Changes of instances that the node has learned of.
    pub changes: u64,
    /// The number of lists that were pushed because of a change.
    pub pushed: u64,
    /// The sum of their delays.
    pub delays_us: u64,
}

impl Minute {
    /// The most minutes that are shown.
    pub const SHOWN: usize = 60;

    /// The average time until a change was pushed. `None` if nothing was pushed.
    pub fn delay_us(&self) -> Option<u64> {
        self.delays_us.checked_div(self.pushed)
    }
}

/// Merges the minutes of several members into those of the cluster, without gaps. The newest one is the last.
pub fn of_cluster<'a>(of_members: impl Iterator<Item = &'a Minute>) -> Vec<Minute> {
    let mut merged: BTreeMap<u64, Minute> = BTreeMap::new();
    for minute in of_members {
        let all = merged.entry(minute.number).or_default();
        // Each member learns of every change, and pushes it only to its own subscribers.
        all.changes = all.changes.max(minute.changes);
        all.pushed = all.pushed.saturating_add(minute.pushed);
        all.delays_us = all.delays_us.saturating_add(minute.delays_us);
    }
    let (Some(&oldest), Some(&newest)) = (merged.keys().next(), merged.keys().next_back()) else {
        return Vec::new();
    };
    let first = oldest.max(newest.saturating_sub(Minute::SHOWN as u64 - 1));
    let minute = |number| Minute {
        number,
        ..merged.get(&number).copied().unwrap_or_default()
    };
    (first..=newest).map(minute).collect()
}

/// What has happened since the start of the node.
#[derive(Clone, Copy, Default, Debug)]
struct Totals {
    changes: u64,
    /// The number of lists that were pushed because of a change.
    pushed: u64,
    /// The sum of their delays.
    delays: Duration,
}

impl Totals {
    fn of(naming: &Naming) -> Self {
        let (pushed, delays) = naming.push().delays();
        Self {
            changes: naming.changes_count(),
            pushed,
            delays,
        }
    }
}

#[derive(Default)]
struct Minutes {
    /// The totals at the end of the latest minute.
    latest: Option<Totals>,
    /// The newest one is the last.
    minutes: VecDeque<Minute>,
}

#[derive(Default)]
pub struct LastHour(Mutex<Minutes>);

impl LastHour {
    /// Notes each minute what has happened. Never ends.
    pub async fn watch(&self, naming: &Naming, clock: &Clock) {
        loop {
            let now_ms = clock.wall_ms();
            // A timer can end a little before the wall clock reaches the minute.
            let number = (now_ms + 1_000) / MINUTE_MS;
            self.end_minute(number, Totals::of(naming));
            tokio::time::sleep(Duration::from_millis((number + 1) * MINUTE_MS - now_ms)).await;
        }
    }

    /// Ends a minute, and begins the next one. The first call only begins one.
    fn end_minute(&self, number: u64, now: Totals) {
        let mut hour = self.0.lock();
        let Some(before) = hour.latest.replace(now) else {
            return;
        };
        if hour.minutes.len() == Minute::SHOWN {
            hour.minutes.pop_front();
        }
        hour.minutes.push_back(Minute {
            number,
            changes: now.changes.saturating_sub(before.changes),
            pushed: now.pushed.saturating_sub(before.pushed),
            delays_us: now.delays.saturating_sub(before.delays).as_micros() as u64,
        });
    }

    pub fn minutes(&self) -> Vec<Minute> {
        self.0.lock().minutes.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_minute_has_its_own_changes_and_average_delay_and_an_hour_is_kept() {
        let hour = LastHour::default();
        let end = |changes, pushed, delays_ms| {
            hour.end_minute(
                0,
                Totals {
                    changes,
                    pushed,
                    delays: Duration::from_millis(delays_ms),
                },
            );
        };
        end(10, 5, 50);
        assert!(hour.minutes().is_empty());
        end(13, 7, 56);
        end(13, 7, 56);
        assert_eq!(shown(&hour.minutes()), [(3, Some(3_000)), (0, None)]);
        (0..Minute::SHOWN).for_each(|_| end(13, 7, 56));
        assert_eq!(shown(&hour.minutes()), [(0, None); Minute::SHOWN]);
    }

    fn shown(minutes: &[Minute]) -> Vec<(u64, Option<u64>)> {
        minutes.iter().map(|it| (it.changes, it.delay_us())).collect()
    }

    #[test]
    fn the_cluster_counts_each_change_once_and_weighs_delays_by_their_pushes() {
        let minute = |number, changes, pushed, delays_us| Minute {
            number,
            changes,
            pushed,
            delays_us,
        };
        let one = [minute(100, 5, 3, 300), minute(102, 2, 0, 0)];
        let restarted = [minute(100, 4, 1, 500)];
        let merged = of_cluster(one.iter().chain(&restarted));
        assert_eq!(shown(&merged), [(5, Some(200)), (0, None), (2, None)]);
        let far_apart = [minute(1, 9, 0, 0), minute(u64::MAX, 1, 0, 0)];
        assert_eq!(of_cluster(far_apart.iter()).len(), Minute::SHOWN);
    }
}
