//! Notices that the disk or the CPU of this member is slow.

use muster_runtime::{Clock, Pauses};
use muster_storage::Done;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A disk is slow if the log waits this long for it. An election then takes seconds longer.
const SLOW_SYNC: Duration = Duration::from_millis(400);
/// A slow disk is tried again if nothing was written for this time.
const CHECK_AFTER: Duration = Duration::from_secs(3);
/// A probe tells which share of the timers of this time were late, as a number out of [`TIMERS`].
const TIMERS_WINDOW: Duration = Duration::from_secs(10);
const TIMERS: f64 = 20.0;
/// A process is starved if this many of them were late.
pub(super) const STARVED_TIMERS: u32 = 6;

/// Measures how long the log waits for the disk. Clones share the times.
#[derive(Clone)]
pub(crate) struct SyncTimer {
    clock: Clock,
    syncs: Arc<Mutex<Syncs>>,
}

#[derive(Default)]
struct Syncs {
    waiting: usize,
    /// Since when writes wait and none has ended.
    waiting_since: Option<Instant>,
    /// How long the last write took, and when it ended.
    last: Option<(Duration, Instant)>,
}

impl SyncTimer {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            syncs: Arc::default(),
        }
    }

    /// Begins to time a write. It ends when the log calls the result.
    pub(crate) fn timed(&self, done: Done) -> Done {
        let (timer, begun) = (self.clone(), self.clock.now());
        let mut syncs = self.syncs.lock();
        syncs.waiting += 1;
        syncs.waiting_since.get_or_insert(begun);
        Box::new(move |result| {
            timer.end(begun);
            done(result);
        })
    }

    fn end(&self, begun: Instant) {
        let (now, mut syncs) = (self.clock.now(), self.syncs.lock());
        syncs.waiting -= 1;
        syncs.waiting_since = (syncs.waiting > 0).then_some(now);
        syncs.last = Some((now.saturating_duration_since(begun), now));
    }

    /// The time of the last write, or of the one that is waiting if that is longer.
    pub(crate) fn latest(&self) -> Duration {
        let (now, syncs) = (self.clock.now(), self.syncs.lock());
        let waiting = syncs.waiting_since.map(|since| now.saturating_duration_since(since));
        let last = syncs.last.map(|(took, _)| took);
        waiting.max(last).unwrap_or_default()
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.latest() >= SLOW_SYNC
    }

    /// Whether the last sync was slow, and no write will show soon that the disk is quick again.
    pub(crate) fn needs_check(&self) -> bool {
        let (now, syncs) = (self.clock.now(), self.syncs.lock());
        syncs.waiting == 0
            && syncs
                .last
                .is_some_and(|(took, at)| took >= SLOW_SYNC && now >= at + CHECK_AFTER)
    }
}

/// Returns how many of 20 recent timers were late.
pub(super) fn late_timers(pauses: &Pauses) -> u32 {
    (pauses.late_share(TIMERS_WINDOW) * TIMERS).round() as u32
}

pub(super) fn is_starved(pauses: &Pauses) -> bool {
    late_timers(pauses) >= STARVED_TIMERS
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::{Shutdown, Tasks};

    #[tokio::test(start_paused = true)]
    async fn a_disk_is_slow_while_a_sync_hangs_and_until_one_is_quick() {
        let timer = SyncTimer::new(Clock::manual(0));
        let end = timer.timed(Box::new(drop));
        assert!(!timer.is_slow());
        tokio::time::advance(SLOW_SYNC).await;
        assert!(timer.is_slow());
        end(Ok(()));
        assert!(timer.is_slow() && !timer.needs_check());
        tokio::time::advance(CHECK_AFTER).await;
        assert!(timer.is_slow() && timer.needs_check());
        timer.timed(Box::new(drop))(Ok(()));
        assert!(!timer.is_slow());
    }

    #[tokio::test(start_paused = true)]
    async fn one_long_pause_is_no_starvation_but_many_short_ones_are() {
        let pauses = Pauses::watch(
            Clock::manual(0),
            &Tasks::new(Shutdown::new()),
            Duration::from_millis(100),
        );
        tokio::time::advance(Duration::from_secs(30)).await;
        assert!(!is_starved(&pauses));
        for _ in 0..30 {
            tokio::time::sleep(Duration::from_millis(10)).await;
            tokio::time::advance(Duration::from_millis(200)).await;
        }
        assert!(is_starved(&pauses));
        tokio::time::sleep(TIMERS_WINDOW).await;
        assert!(!is_starved(&pauses));
    }
}
