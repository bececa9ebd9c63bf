//! Hybrid logical time (Kulkarni et al., "Logical Physical Clocks", 2014), one per node.

use crate::{CLOCK_ERROR_MS_MAX, Clock};
use muster_model::Stamp;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The lead over the wall clock shrinks by 1 ms per second. Without that, clocks that jitter against each other would
/// drive the hybrid time ahead for good.
const SECONDS_TO_LOSE_ONE: u64 = 1_000;

/// Issues stamps that follow the wall clock, never go back, and are later than every observed stamp. Clones share the
/// state.
///
/// It follows the trusted time ([`Clock::trusted_ms`]), so a wall clock that is wrong for some seconds does not change the
/// stamps.
///
/// There is one exception: stamps that lead the trusted time by more than [`CLOCK_ERROR_MS_MAX`] do not count, including those
/// that this node has issued itself. Otherwise a clock that was wrong for longer, or from the start, would change the time for
/// good.
///
/// The time keeps advancing from the latest observed stamp, also when that peer is gone, instead of standing still
/// until the wall clock has caught up. Otherwise clients that move to a node with a slower clock would ignore its lists
/// as outdated.
#[derive(Clone, Debug)]
pub struct HybridClock {
    clock: Clock,
    observed: Arc<PeerTime>,
}

/// The time of other nodes as far as this node has seen it. Both values only grow while they are plausible.
#[derive(Debug, Default)]
struct PeerTime {
    /// The latest stamp issued or observed.
    last: AtomicU64,
    /// Milliseconds that the fastest observed clock is ahead of [`slowed`] wall time.
    lead_ms: AtomicU64,
}

impl HybridClock {
    pub fn new(clock: Clock) -> Self {
        Self {
            clock,
            observed: Arc::default(),
        }
    }

    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    /// Returns the next stamp. It is later than all earlier ones of this node.
    pub fn tick(&self) -> Stamp {
        let wall_ms = self.clock.trusted_ms();
        let now = Stamp::from_millis(self.pace_ms(wall_ms)).0;
        let next = |last| {
            if is_plausible(Stamp(last).millis(), wall_ms) {
                now.max(last + 1)
            } else {
                now
            }
        };
        let last = self
            .observed
            .last
            .try_update(Ordering::AcqRel, Ordering::Acquire, |last| Some(next(last)))
            .expect("the closure always returns a value");
        Stamp(next(last))
    }

    /// Whether a stamp can come from a right clock: it leads the trusted time of this node by at most
    /// [`CLOCK_ERROR_MS_MAX`].
    pub fn is_plausible(&self, stamp: Stamp) -> bool {
        is_plausible(stamp.millis(), self.clock.trusted_ms())
    }

    /// Returns `stamp`, or the current time if it is not plausible.
    pub fn plausible_or_now(&self, stamp: Stamp) -> Stamp {
        if self.is_plausible(stamp) {
            stamp
        } else {
            Stamp::from_millis(self.now_ms())
        }
    }

    /// Records a stamp of a peer: the following ticks are later. Ignores a stamp that is not plausible.
    pub fn observe(&self, seen: Stamp) {
        let wall_ms = self.clock.trusted_ms();
        if !is_plausible(seen.millis(), wall_ms) {
            return;
        }
        let slowed_ms = slowed(wall_ms);
        let lead_ms = seen.millis().saturating_sub(slowed_ms);
        raise(&self.observed.last, seen.0, |last| {
            is_plausible(Stamp(last).millis(), wall_ms)
        });
        raise(&self.observed.lead_ms, lead_ms, |lead_ms| {
            is_plausible(slowed_ms + lead_ms, wall_ms)
        });
    }

    /// Returns the hybrid time in milliseconds since the epoch, without changing it.
    pub fn now_ms(&self) -> u64 {
        let wall_ms = self.clock.trusted_ms();
        let last_ms = Stamp(self.observed.last.load(Ordering::Acquire)).millis();
        let pace_ms = self.pace_ms(wall_ms);
        if is_plausible(last_ms, wall_ms) {
            pace_ms.max(last_ms)
        } else {
            pace_ms
        }
    }

    /// Returns the time without regard to the stamps already issued.
    fn pace_ms(&self, wall_ms: u64) -> u64 {
        let ahead_ms = slowed(wall_ms) + self.observed.lead_ms.load(Ordering::Acquire);
        if is_plausible(ahead_ms, wall_ms) {
            wall_ms.max(ahead_ms)
        } else {
            wall_ms
        }
    }
}

fn is_plausible(ms: u64, wall_ms: u64) -> bool {
    ms <= wall_ms.saturating_add(CLOCK_ERROR_MS_MAX)
}

/// Raises `value` to `to`. Replaces an old value that is not plausible.
fn raise(value: &AtomicU64, to: u64, is_plausible: impl Fn(u64) -> bool) {
    let raised = |old| Some(if is_plausible(old) { to.max(old) } else { to });
    // The closure always returns a value.
    let _ = value.try_update(Ordering::AcqRel, Ordering::Acquire, raised);
}

/// Returns the time of a clock that loses 1 ms per second on the wall clock.
fn slowed(wall_ms: u64) -> u64 {
    wall_ms - wall_ms / SECONDS_TO_LOSE_ONE
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEN_YEARS_MS: u64 = 10 * 365 * 24 * 3_600_000;

    #[test]
    fn an_impossible_stamp_does_not_stop_the_clock() {
        let hybrid = HybridClock::new(Clock::system());
        hybrid.observe(Stamp(u64::MAX));
        assert!(hybrid.tick() < hybrid.tick());
    }

    #[test]
    fn a_peer_that_is_ten_years_ahead_does_not_move_the_time() {
        let hybrid = HybridClock::new(Clock::system());
        hybrid.observe(Stamp::from_millis(hybrid.now_ms() + TEN_YEARS_MS));
        assert!(hybrid.tick().millis() <= hybrid.clock().wall_ms());
    }

    #[test]
    fn a_clock_that_was_ten_years_ahead_returns_to_the_right_time() {
        let clock = Clock::system();
        let hybrid = HybridClock::new(clock.clone());
        clock.set_skew_ms(TEN_YEARS_MS as i64);
        hybrid.observe(hybrid.tick());
        clock.set_skew_ms(0);
        assert!(hybrid.now_ms() <= clock.wall_ms());
        let first = hybrid.tick();
        assert!(first.millis() <= clock.wall_ms() && hybrid.tick() > first);
        let fast = Stamp::from_millis(clock.wall_ms() + 5_000);
        hybrid.observe(fast);
        assert!(hybrid.tick() > fast);
    }

    #[test]
    fn ticks_grow_even_when_the_wall_clock_goes_back() {
        let clock = Clock::system();
        let hybrid = HybridClock::new(clock.clone());
        let first = hybrid.tick();
        clock.set_skew_ms(-60_000);
        assert!(hybrid.tick() > first);
    }

    #[test]
    fn a_tick_is_later_than_every_observed_stamp() {
        let hybrid = HybridClock::new(Clock::system());
        let fast = Stamp::from_millis(hybrid.now_ms() + 5_000);
        hybrid.observe(fast);
        assert!(hybrid.tick() > fast);
    }

    #[test]
    fn time_keeps_advancing_after_a_peer_with_a_fast_clock_has_gone() {
        let clock = Clock::system();
        let hybrid = HybridClock::new(clock.clone());
        let fast_ms = hybrid.now_ms() + 10_000;
        hybrid.observe(Stamp::from_millis(fast_ms));
        clock.set_skew_ms(2_000);
        let later_ms = hybrid.now_ms();
        assert!(later_ms >= fast_ms + 2_000 - 3, "{}", later_ms - fast_ms);
        assert!(hybrid.tick() >= Stamp::from_millis(later_ms));
    }

    #[test]
    fn the_lead_over_the_wall_clock_shrinks() {
        let clock = Clock::system();
        let hybrid = HybridClock::new(clock.clone());
        hybrid.observe(Stamp::from_millis(clock.wall_ms() + 10));
        clock.set_skew_ms(11_000);
        assert!(hybrid.now_ms() <= clock.wall_ms());
    }
}
