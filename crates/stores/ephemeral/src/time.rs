//! Monotonic time in milliseconds, small enough for an atomic.

use muster_runtime::Clock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Milliseconds on this node's monotonic clock. Never sent to other members: they get ages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct MonotonicMs(pub(crate) u64);

impl MonotonicMs {
    /// Returns the milliseconds from `earlier` to `self`, or 0 if `earlier` is later.
    pub(crate) fn since_ms(self, earlier: MonotonicMs) -> u64 {
        self.0.saturating_sub(earlier.0)
    }

    /// Returns `since_ms` as it is sent to other members. Ages above 49 days are cut.
    pub(crate) fn age_ms(self, earlier: MonotonicMs) -> u32 {
        u32::try_from(self.since_ms(earlier)).unwrap_or(u32::MAX)
    }

    pub(crate) fn minus_ms(self, ms: u64) -> MonotonicMs {
        MonotonicMs(self.0.saturating_sub(ms))
    }
}

/// The node's monotonic clock, read in [`MonotonicMs`].
#[derive(Clone, Debug)]
pub(crate) struct MonotonicClock {
    clock: Clock,
    start: Instant,
}

impl MonotonicClock {
    /// The value at the start of the node. It is 34 years above zero, so that times before the start can be expressed.
    const START_MS: u64 = 1 << 40;

    pub(crate) fn new(clock: Clock) -> Self {
        let start = clock.now();
        Self { clock, start }
    }

    pub(crate) fn now(&self) -> MonotonicMs {
        self.at(self.clock.now())
    }

    pub(crate) fn instant(&self) -> Instant {
        self.clock.now()
    }

    pub(crate) fn at(&self, instant: Instant) -> MonotonicMs {
        let after = instant.saturating_duration_since(self.start);
        let before = self.start.saturating_duration_since(instant);
        MonotonicMs((Self::START_MS + ms(after)).saturating_sub(ms(before)))
    }
}

/// Limits how often a message is logged that clients can cause.
#[derive(Debug, Default)]
pub(crate) struct OncePerMinute(AtomicU64);

impl OncePerMinute {
    /// Returns true for the first call and then once a minute.
    pub(crate) fn is_due(&self, now: MonotonicMs) -> bool {
        let last = self.0.load(Ordering::Relaxed);
        let is_due = now.since_ms(MonotonicMs(last)) >= 60_000;
        is_due
            && self
                .0
                .compare_exchange(last, now.0, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok()
    }
}

/// Returns the whole milliseconds of a duration.
pub(crate) fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
