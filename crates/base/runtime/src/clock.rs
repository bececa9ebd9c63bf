//! The only place that reads the time.

use crate::trusted_time::TrustedTime;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Monotonic and wall time of one node. Clones share the skew and the trusted time.
///
/// Monotonic time is tokio's, so tests can pause and advance it. Wall time is the system's plus the skew; with
/// [`Clock::manual`] it follows tokio's time.
#[derive(Clone, Debug)]
pub struct Clock {
    skew_ms: Arc<AtomicI64>,
    trusted: Arc<TrustedTime>,
    start: Instant,
    /// The wall time at `start`, if it follows tokio's time.
    manual_ms: Option<u64>,
}

impl Default for Clock {
    fn default() -> Self {
        Self::system()
    }
}

impl Clock {
    /// Returns the clock of this machine.
    pub fn system() -> Self {
        Self {
            skew_ms: Arc::default(),
            trusted: Arc::default(),
            start: system_now(),
            manual_ms: None,
        }
    }

    /// Returns a clock whose wall time starts at `wall_ms` and follows tokio's time, which can be paused. For tests.
    pub fn manual(wall_ms: u64) -> Self {
        Self {
            start: tokio::time::Instant::now().into_std(),
            manual_ms: Some(wall_ms),
            ..Self::system()
        }
    }

    pub fn now(&self) -> Instant {
        tokio::time::Instant::now().into_std()
    }

    /// Waits for about `period`: until the nearest multiple of it. Tasks that wait like this wake up together, and on a virtual machine a
    /// wake-up costs more than the work of most.
    pub fn tick(&self, period: Duration) -> tokio::time::Sleep {
        tokio::time::sleep_until(self.multiple_before(self.now() + period * 3 / 2, period).into())
    }

    /// Returns an interval that ticks at once, and then at the times of [`Clock::tick`]. It skips the ticks that it misses.
    pub fn ticks(&self, period: Duration) -> tokio::time::Interval {
        let mut ticks = tokio::time::interval_at(self.multiple_before(self.now(), period).into(), period);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        ticks
    }

    /// Returns the last time of [`Clock::tick`] that is not after `time`.
    pub fn multiple_before(&self, time: Instant, period: Duration) -> Instant {
        let rest = time.saturating_duration_since(self.start).as_nanos() % period.as_nanos().max(1);
        time - Duration::from_nanos(rest as u64)
    }

    /// Microseconds since the epoch, for measurements that are shown to people.
    pub fn wall_us(&self) -> u64 {
        let skew_us = self.skew_ms.load(Ordering::Relaxed).saturating_mul(1_000);
        (since_epoch().as_micros() as u64).saturating_add_signed(skew_us)
    }

    /// Milliseconds since the epoch.
    pub fn wall_ms(&self) -> u64 {
        let true_ms = match self.manual_ms {
            Some(wall_ms) => wall_ms + (self.now() - self.start).as_millis() as u64,
            None => since_epoch().as_millis() as u64,
        };
        true_ms.saturating_add_signed(self.skew_ms.load(Ordering::Relaxed))
    }

    /// Milliseconds since the epoch, without the jumps of a clock that is wrong for some seconds. Use it for times that clients
    /// and other members compare, because they ignore everything that is older than the latest time that they have seen.
    ///
    /// After a jump of more than five minutes, it follows the wall clock only when another member confirms the new time, or after
    /// a minute in which no member contradicts it.
    pub fn trusted_ms(&self) -> u64 {
        let wall_ms = self.wall_ms();
        if self.trusted.is_just_compared(wall_ms) {
            return wall_ms;
        }
        self.trusted.read(wall_ms, self.monotonic_ms())
    }

    /// Compares the time with the wall clock of another member, which shows `member_ms` now.
    pub fn compare(&self, member_ms: u64) {
        self.trusted.compare(member_ms, self.wall_ms(), self.monotonic_ms());
    }

    /// Milliseconds since this clock was created. They advance together with the wall time, even if a test has paused only
    /// tokio's time.
    fn monotonic_ms(&self) -> u64 {
        let now = match self.manual_ms {
            Some(_) => self.now(),
            None => system_now(),
        };
        now.saturating_duration_since(self.start).as_millis() as u64
    }

    /// Shifts the wall time by `ms` from the true time, as if it had been wrong from the start. For tests of clock skew.
    pub fn set_skew_ms(&self, ms: i64) {
        self.jump_to_skew_ms(ms);
        self.trusted.forget();
    }

    /// Lets the wall clock jump, so that it differs by `ms` from the true time. For tests of a running node.
    pub fn jump_to_skew_ms(&self, ms: i64) {
        self.skew_ms.store(ms, Ordering::Relaxed);
    }
}

#[allow(clippy::disallowed_methods, reason = "this is the clock")]
fn since_epoch() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO)
}

#[allow(clippy::disallowed_methods, reason = "this is the clock")]
fn system_now() -> Instant {
    Instant::now()
}
