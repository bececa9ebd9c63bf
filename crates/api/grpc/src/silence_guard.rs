//! Decides whether the silence of clients says something about them, or about this node and its network.
//!
//! Pure: the time is an argument.

use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Connections are checked every second. If a check comes this long after the last one, the node is overloaded or was suspended,
/// and messages of its clients may also wait to be read.
const LATE: Duration = Duration::from_secs(2);

/// The time that each client has after that, as if it had just sent something: 7 s until it is probed, and 3 s to answer.
const FULL_PERIOD: Duration = Duration::from_secs(10);

/// If this many clients, and this percentage of all, are silent together, the cause is more likely the network or this node than
/// the clients.
const TOGETHER: usize = 10;
const TOGETHER_PERCENT: usize = 30;

/// Whether so many of `all` clients are silent that the cause is probably not theirs. `silent` has their addresses.
///
/// A machine that dies silences all its clients. So those of a single machine do not count while others answer.
pub(crate) fn are_many(silent: &[IpAddr], all: usize) -> bool {
    let is_one_machine = silent.len() < all && silent.iter().all(|address| *address == silent[0]);
    !is_one_machine && silent.len() >= TOGETHER && silent.len() * 100 >= all * TOGETHER_PERCENT
}

#[derive(Default)]
pub(crate) struct SilenceGuard {
    last_check: Option<Instant>,
    /// When a check was last late.
    late: Option<Instant>,
    /// When many clients were last silent together.
    together: Option<Instant>,
}

impl SilenceGuard {
    /// Notes that all connections are checked now.
    pub(crate) fn check(&mut self, now: Instant) {
        let last = self.last_check.replace(now);
        if last.is_some_and(|last| now.saturating_duration_since(last) >= LATE) {
            self.late = Some(now);
        }
    }

    /// Notes the addresses of the clients that do not answer, out of `all` clients.
    pub(crate) fn count(&mut self, silent: &[IpAddr], all: usize, now: Instant) {
        if are_many(silent, all) {
            self.together = Some(now);
        }
    }

    /// Whether this node was late itself, and clients still have time to answer.
    pub(crate) fn was_late(&self, now: Instant) -> bool {
        is_recent(self.late, now)
    }

    /// Whether many clients are silent together, or were until a moment ago.
    pub(crate) fn are_silent_together(&self, now: Instant) -> bool {
        is_recent(self.together, now)
    }
}

fn is_recent(at: Option<Instant>, now: Instant) -> bool {
    at.is_some_and(|at| now.saturating_duration_since(at) < FULL_PERIOD)
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    #[test]
    fn after_a_late_check_clients_have_a_full_new_period_to_answer() {
        let (start, mut guard) = (Clock::system().now(), SilenceGuard::default());
        let at = |ms| start + Duration::from_millis(ms);
        guard.check(at(0));
        guard.check(at(1_900));
        assert!(!guard.was_late(at(1_900)));
        guard.check(at(30_000));
        assert!(guard.was_late(at(30_000)) && guard.was_late(at(39_999)));
        assert!(!guard.was_late(at(40_000)));
    }

    #[test]
    fn many_clients_that_are_silent_together_are_not_blamed_until_ten_seconds_after_the_last_of_them() {
        let (start, mut guard) = (Clock::system().now(), SilenceGuard::default());
        guard.count(&machines(9), 9, start);
        guard.count(&machines(29), 100, start);
        assert!(
            !guard.are_silent_together(start),
            "9 clients are too few, and 29 of 100 are too small a share"
        );
        guard.count(&machines(30), 100, start);
        guard.count(&[], 70, start + Duration::from_secs(5));
        assert!(guard.are_silent_together(start + Duration::from_secs(9)));
        assert!(!guard.are_silent_together(start + Duration::from_secs(10)));
    }

    #[test]
    fn all_clients_of_one_machine_can_be_marked_as_silent_while_others_answer() {
        let machine = [IpAddr::from([10, 0, 0, 1]); 60];
        assert!(!are_many(&machine, 100));
        assert!(are_many(&machine, 60), "nobody answers");
        assert!(are_many(&machines(60), 100));
    }

    /// Returns the addresses of `count` machines.
    fn machines(count: u8) -> Vec<IpAddr> {
        (0..count).map(|last| IpAddr::from([10, 0, 0, last])).collect()
    }
}
