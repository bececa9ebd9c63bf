//! Detects that the process was suspended: a stopped container, or a machine that swaps.
//!
//! While it was suspended, clients closed their connections and connected to other nodes. When the process continues,
//! it hears that the connections have ended before it hears where the clients are now.

use crate::time::MonotonicMs;
use std::sync::atomic::{AtomicU64, Ordering};

/// The process was suspended if the next tick is later than this. Clients wait three seconds for a response.
const STALL_MS: u64 = 3_000;
/// How long the detector reports a stall after its end. In this time the other members have sent their changes, and the
/// stores were compared more than once.
const RECENT_MS: u64 = 10_000;

#[derive(Debug)]
pub(crate) struct StallDetector {
    last_tick: AtomicU64,
    /// When the process continued after the last stall; 0 if there was none.
    resumed: AtomicU64,
}

impl StallDetector {
    pub(crate) fn new(now: MonotonicMs) -> Self {
        Self {
            last_tick: AtomicU64::new(now.0),
            resumed: AtomicU64::new(0),
        }
    }

    /// Must be called at least every three seconds while the process runs.
    pub(crate) fn tick(&self, now: MonotonicMs) {
        if self.is_stalled(now) {
            self.resumed.store(now.0, Ordering::Release);
        }
        self.last_tick.store(now.0, Ordering::Release);
    }

    /// Whether the process is suspended or was suspended within the last ten seconds.
    pub(crate) fn has_stalled_recently(&self, now: MonotonicMs) -> bool {
        let resumed = MonotonicMs(self.resumed.load(Ordering::Acquire));
        now.since_ms(resumed) < RECENT_MS || self.is_stalled(now)
    }

    fn is_stalled(&self, now: MonotonicMs) -> bool {
        now.since_ms(MonotonicMs(self.last_tick.load(Ordering::Acquire))) > STALL_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_reported_from_the_missed_tick_until_ten_seconds_after_the_next_one() {
        let start = 1 << 40;
        let detector = StallDetector::new(MonotonicMs(start));
        let stalled = |after| detector.has_stalled_recently(MonotonicMs(start + after));
        assert!(!stalled(0) && !stalled(3_000));
        detector.tick(MonotonicMs(start + 500));
        assert!(!stalled(3_500));
        assert!(stalled(3_501), "before the next tick, too");
        detector.tick(MonotonicMs(start + 6_000));
        assert!(stalled(6_000));
        for after in (6_500..=16_000).step_by(500) {
            detector.tick(MonotonicMs(start + after));
        }
        assert!(stalled(15_999));
        assert!(!stalled(16_000));
    }
}
