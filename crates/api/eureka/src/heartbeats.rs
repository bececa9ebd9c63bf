//! Counts the heartbeats of a minute.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const COUNT_BITS: u32 = 32;

/// The heartbeats of this minute and of the one before. Each number has the minute in its upper half, and the count in the lower one.
///
/// Counting costs one atomic addition. At the beginning of a minute, threads that count at the same time can lose some heartbeats.
#[derive(Default)]
pub(crate) struct Heartbeats([AtomicU64; 2]);

fn minute(running: Duration) -> u64 {
    running.as_secs() / 60
}

impl Heartbeats {
    fn of(&self, minute: u64) -> &AtomicU64 {
        &self.0[(minute % 2) as usize]
    }

    /// Counts a heartbeat. `running` is the time since the first minute began.
    pub(crate) fn add(&self, running: Duration) {
        let minute = minute(running);
        let counted = self.of(minute);
        if counted.fetch_add(1, Ordering::Relaxed) >> COUNT_BITS != minute {
            counted.store((minute << COUNT_BITS) + 1, Ordering::Relaxed);
        }
    }

    /// Returns the count of the last full minute.
    pub(crate) fn last_minute(&self, running: Duration) -> u64 {
        let Some(last) = minute(running).checked_sub(1) else {
            return 0;
        };
        let counted = self.of(last).load(Ordering::Relaxed);
        // Otherwise there were none, and the count is that of an earlier minute.
        let is_last = counted >> COUNT_BITS == last;
        if is_last { counted - (last << COUNT_BITS) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heartbeats_of_the_last_full_minute_are_counted() {
        let heartbeats = Heartbeats::default();
        let at = Duration::from_secs;
        let last = |second| heartbeats.last_minute(at(second));
        for second in [0, 59] {
            heartbeats.add(at(second));
        }
        assert_eq!([59, 60, 119].map(last), [0, 2, 2]);
        for second in [60, 61, 119, 120] {
            heartbeats.add(at(second));
        }
        assert_eq!([120, 180, 240, 300].map(last), [3, 1, 0, 0]);
    }
}
