//! Wall time without the jumps of a clock that is wrong for some seconds.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};

/// Largest difference between two clocks that are right: 5 minutes, as Kerberos allows. A stamp that leads the trusted
/// time by more comes from a wrong clock.
pub const CLOCK_ERROR_MS_MAX: u64 = 300_000;

/// How long the wall clock must show a new time before it is trusted without the confirmation of another member.
const PROVED_AFTER_MS: u64 = 60_000;

/// Smaller differences are not stored. Otherwise every thread that reads the time would write to the same memory.
const STORED_FROM_MS: u64 = 1_000;

/// The time that a node trusts: that of its wall clock, unless the clock has jumped by more than [`CLOCK_ERROR_MS_MAX`].
///
/// After a jump, the trusted time advances with the monotonic clock. It follows the wall clock again:
/// - when the wall clock is back;
/// - when the wall clock of another member shows the new time. Then this machine was suspended, for example;
/// - when the jump has lasted for a minute in which no member has contradicted it.
///
/// It follows at once if the time before the jump was not proved: no member had confirmed it, and it had been trusted for less
/// than a minute. Many machines correct their clock soon after they have started.
///
/// `monotonic_ms` is the time since a fixed moment. It does not matter which one, but it must be the same in all calls.
#[derive(Debug, Default)]
pub(crate) struct TrustedTime {
    /// The trusted time minus the monotonic time.
    offset_ms: AtomicI64,
    /// Whether `state` contains a jump. If not, reading the time needs no lock.
    has_jumped: AtomicBool,
    /// What the wall clock showed when it was last compared with the monotonic clock.
    compared_ms: AtomicU64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The monotonic time from which on the trusted time is proved. `None` if no time is trusted yet.
    proved_from_ms: Option<u64>,
    jump: Option<Jump>,
}

/// A jump of the wall clock that is not trusted yet.
#[derive(Clone, Copy, Debug)]
struct Jump {
    /// The wall time minus the monotonic time.
    offset_ms: i64,
    /// The monotonic time of the first reading, or of the last one that a member has contradicted.
    since_ms: u64,
}

impl TrustedTime {
    /// Whether the wall clock has moved by less than a second since the last comparison. Then it has not jumped, and the
    /// monotonic clock need not be read.
    pub(crate) fn is_just_compared(&self, wall_ms: u64) -> bool {
        let compared_ms = self.compared_ms.load(Ordering::Relaxed);
        wall_ms.abs_diff(compared_ms) < STORED_FROM_MS && !self.has_jumped.load(Ordering::Relaxed)
    }

    /// Returns the trusted time. The arguments are what both clocks show now.
    pub(crate) fn read(&self, wall_ms: u64, monotonic_ms: u64) -> u64 {
        let shown_ms = offset_ms(wall_ms, monotonic_ms);
        let trusted_ms = self.offset_ms.load(Ordering::Relaxed);
        let error_ms = shown_ms.abs_diff(trusted_ms);
        if error_ms > CLOCK_ERROR_MS_MAX {
            return self.read_after_jump(wall_ms, monotonic_ms);
        }
        if self.has_jumped.load(Ordering::Relaxed) {
            self.set_jump(&mut self.state.lock(), None);
        }
        if error_ms >= STORED_FROM_MS {
            // Fails if another thread has changed it. Then a later reading stores the difference.
            let _ = self
                .offset_ms
                .compare_exchange(trusted_ms, shown_ms, Ordering::Relaxed, Ordering::Relaxed);
        }
        self.compared_ms.store(wall_ms, Ordering::Relaxed);
        wall_ms
    }

    fn read_after_jump(&self, wall_ms: u64, monotonic_ms: u64) -> u64 {
        let shown_ms = offset_ms(wall_ms, monotonic_ms);
        let mut state = self.state.lock();
        let is_same = |jump: &Jump| jump.offset_ms.abs_diff(shown_ms) <= CLOCK_ERROR_MS_MAX;
        let jump = state.jump.filter(is_same).unwrap_or(Jump {
            offset_ms: shown_ms,
            since_ms: monotonic_ms,
        });
        let is_proved = state.proved_from_ms.is_some_and(|from_ms| monotonic_ms >= from_ms);
        if is_proved && monotonic_ms.saturating_sub(jump.since_ms) < PROVED_AFTER_MS {
            self.set_jump(&mut state, Some(jump));
            return monotonic_ms.saturating_add_signed(self.offset_ms.load(Ordering::Relaxed));
        }
        self.trust(&mut state, wall_ms, monotonic_ms);
        state.proved_from_ms = Some(monotonic_ms + PROVED_AFTER_MS);
        wall_ms
    }

    /// Compares both times with the wall clock of another member, which shows `member_ms` now.
    pub(crate) fn compare(&self, member_ms: u64, wall_ms: u64, monotonic_ms: u64) {
        let trusted_ms = self.read(wall_ms, monotonic_ms);
        let (from_trusted, from_wall) = (member_ms.abs_diff(trusted_ms), member_ms.abs_diff(wall_ms));
        if from_trusted.min(from_wall) > CLOCK_ERROR_MS_MAX {
            return;
        }
        let mut state = self.state.lock();
        if from_wall < from_trusted {
            self.trust(&mut state, wall_ms, monotonic_ms);
        } else if let Some(jump) = &mut state.jump {
            jump.since_ms = monotonic_ms;
        }
        state.proved_from_ms = Some(monotonic_ms);
    }

    /// Forgets the trusted time. The next reading trusts the wall clock.
    pub(crate) fn forget(&self) {
        let mut state = self.state.lock();
        self.set_jump(&mut state, None);
        state.proved_from_ms = None;
        self.compared_ms.store(0, Ordering::Relaxed);
    }

    fn trust(&self, state: &mut State, wall_ms: u64, monotonic_ms: u64) {
        self.offset_ms
            .store(offset_ms(wall_ms, monotonic_ms), Ordering::Relaxed);
        self.set_jump(state, None);
    }

    fn set_jump(&self, state: &mut State, jump: Option<Jump>) {
        state.jump = jump;
        self.has_jumped.store(jump.is_some(), Ordering::Relaxed);
    }
}

fn offset_ms(wall_ms: u64, monotonic_ms: u64) -> i64 {
    wall_ms.wrapping_sub(monotonic_ms) as i64
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_MS: u64 = 1_800_000_000_000;
    const TEN_YEARS_MS: u64 = 10 * 365 * 24 * 3_600_000;
    const SECOND_MS: u64 = 1_000;

    /// Returns the trusted time of a node that has run for two minutes with a correct clock.
    fn proved() -> TrustedTime {
        let time = TrustedTime::default();
        for monotonic_ms in [0, 2 * PROVED_AFTER_MS] {
            assert_eq!(
                time.read(START_MS + monotonic_ms, monotonic_ms),
                START_MS + monotonic_ms
            );
        }
        time
    }

    /// Returns the monotonic time this number of seconds after the first two minutes.
    fn later(seconds: u64) -> u64 {
        2 * PROVED_AFTER_MS + seconds * SECOND_MS
    }

    #[test]
    fn a_jump_of_some_seconds_is_not_visible() {
        let time = proved();
        for seconds in 1..600 {
            let right_ms = START_MS + later(seconds);
            let wall_ms = match seconds % 50 {
                0..10 => right_ms + TEN_YEARS_MS,
                10..20 => right_ms - TEN_YEARS_MS,
                _ => right_ms,
            };
            assert_eq!(time.read(wall_ms, later(seconds)), right_ms, "after {seconds} s");
        }
    }

    #[test]
    fn a_node_without_members_follows_a_jump_after_a_minute_and_the_correction_at_once() {
        for jumped_ms in [START_MS + TEN_YEARS_MS, START_MS - TEN_YEARS_MS] {
            let time = proved();
            for seconds in 1..=60 {
                assert_eq!(
                    time.read(jumped_ms + later(seconds), later(seconds)),
                    START_MS + later(seconds)
                );
            }
            assert_eq!(time.read(jumped_ms + later(61), later(61)), jumped_ms + later(61));
            assert_eq!(time.read(START_MS + later(62), later(62)), START_MS + later(62));
        }
    }

    #[test]
    fn a_jump_that_a_member_contradicts_is_not_followed() {
        let time = proved();
        for seconds in 1..600 {
            let (right_ms, monotonic_ms) = (START_MS + later(seconds), later(seconds));
            let wall_ms = right_ms + TEN_YEARS_MS;
            assert_eq!(time.read(wall_ms, monotonic_ms), right_ms);
            time.compare(right_ms + SECOND_MS, wall_ms, monotonic_ms);
        }
    }

    #[test]
    fn the_clocks_are_compared_again_after_a_second_and_during_a_jump() {
        let (time, now_ms) = (proved(), START_MS + later(0));
        assert!(time.is_just_compared(now_ms + 999) && !time.is_just_compared(now_ms + SECOND_MS));
        time.read(now_ms + TEN_YEARS_MS, later(0));
        assert!(!time.is_just_compared(now_ms));
    }

    /// The monotonic clock stands still while a machine is suspended.
    #[test]
    fn a_jump_that_a_member_confirms_is_followed_at_once() {
        let time = proved();
        let wall_ms = START_MS + later(3_600);
        assert_eq!(time.read(wall_ms, later(0)), START_MS + later(0));
        time.compare(wall_ms - SECOND_MS, wall_ms, later(0));
        assert_eq!(time.read(wall_ms, later(0)), wall_ms);
    }

    #[test]
    fn a_clock_that_was_wrong_at_the_start_is_followed_when_it_is_corrected() {
        let time = TrustedTime::default();
        assert_eq!(time.read(START_MS + TEN_YEARS_MS, 0), START_MS + TEN_YEARS_MS);
        // A member with another time confirms nothing.
        time.compare(START_MS, START_MS + TEN_YEARS_MS, 0);
        let soon_ms = 10 * SECOND_MS;
        assert_eq!(time.read(START_MS + soon_ms, soon_ms), START_MS + soon_ms);
    }

    #[test]
    fn a_time_that_a_member_has_confirmed_is_kept_from_the_start() {
        let time = TrustedTime::default();
        time.compare(START_MS, START_MS, 0);
        assert_eq!(time.read(START_MS + TEN_YEARS_MS, SECOND_MS), START_MS + SECOND_MS);
    }

    #[test]
    fn differences_of_right_clocks_are_followed_however_much_they_add_up() {
        let time = proved();
        for step in 1..=10 {
            let wall_ms = START_MS + later(step) + step * CLOCK_ERROR_MS_MAX / 2;
            assert_eq!(time.read(wall_ms, later(step)), wall_ms);
        }
    }
}
