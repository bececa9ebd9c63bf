//! What has happened on this node in each minute of the last hour. The console shows it.

use muster_naming::Naming;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;

/// What has happened in one minute.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Minute {
    /// Changes of instances that the node has learned of.
    pub changes: u64,
    /// The average time until a change was pushed, in microseconds. `None` if nothing was pushed.
    pub delay_us: Option<u64>,
}

impl Minute {
    /// The most minutes that are shown.
    pub const SHOWN: usize = 60;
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
    pub async fn watch(&self, naming: &Naming) {
        loop {
            self.end_minute(Totals::of(naming));
            tokio::time::sleep(Duration::from_secs(60)).await;
        }
    }

    /// Ends a minute, and begins the next one. The first call only begins one.
    fn end_minute(&self, now: Totals) {
        let mut hour = self.0.lock();
        let Some(before) = hour.latest.replace(now) else {
            return;
        };
        let pushed = now.pushed.saturating_sub(before.pushed);
        let delays_us = now.delays.saturating_sub(before.delays).as_micros() as u64;
        if hour.minutes.len() == Minute::SHOWN {
            hour.minutes.pop_front();
        }
        hour.minutes.push_back(Minute {
            changes: now.changes.saturating_sub(before.changes),
            delay_us: delays_us.checked_div(pushed),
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
            hour.end_minute(Totals {
                changes,
                pushed,
                delays: Duration::from_millis(delays_ms),
            });
        };
        end(10, 5, 50);
        assert!(hour.minutes().is_empty());
        end(13, 7, 56);
        end(13, 7, 56);
        let minute = |changes, delay_us| Minute { changes, delay_us };
        assert_eq!(hour.minutes(), [minute(3, Some(3_000)), minute(0, None)]);
        (0..Minute::SHOWN).for_each(|_| end(13, 7, 56));
        assert_eq!(hour.minutes(), [minute(0, None); Minute::SHOWN]);
    }
}
