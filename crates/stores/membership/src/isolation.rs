//! The times in which this node may know less than its clients: after its start, and without a majority until it has caught up.
//!
//! ```text
//!             no majority                a majority again              caught up
//! in contact ────────────► isolated ────────────────────► isolated ─────────────► in contact
//! ```

use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// In this time, running providers have registered at a node that does not know them. The slowest are Eureka's clients with their
/// heartbeats, and Nacos's client for Python with its timer.
pub const REGISTERED_AGAIN_AFTER: Duration = Duration::from_secs(30);

/// The history of this node's contact with a majority. The ephemeral store writes it, because it knows when the node has caught up.
#[derive(Default)]
pub struct Isolation {
    /// These two are read for each push, which must not take a lock that all services share. They change under the lock of `times`.
    is_isolated: AtomicBool,
    is_alone_since_start: AtomicBool,
    times: Mutex<Times>,
}

#[derive(Default)]
struct Times {
    opened: Option<Instant>,
    began: Option<Instant>,
    majority: Majority,
}

#[derive(Clone, Copy, Default)]
enum Majority {
    #[default]
    NeverFound,
    Found(Instant),
    Lost(Instant),
}

impl Isolation {
    /// Notes that the node begins to serve. The last call counts, because the store is ready before clients can use it.
    pub fn note_opened(&self, now: Instant) {
        self.times.lock().opened = Some(now);
    }

    /// Notes that the node goes on with the data on its disk, because it has found no majority at its start.
    pub fn note_started_alone(&self, now: Instant) {
        let mut times = self.times.lock();
        times.began.get_or_insert(now);
        times.majority = Majority::NeverFound;
        self.is_isolated.store(true, Ordering::Release);
        self.is_alone_since_start.store(true, Ordering::Release);
    }

    /// Notes whether a majority is alive. `has_caught_up` gets the time for which it has been.
    pub fn note(&self, has_majority: bool, has_caught_up: impl FnOnce(Duration) -> bool, now: Instant) {
        let mut times = self.times.lock();
        times.majority = match (times.majority, has_majority) {
            (Majority::Found(_), false) => Majority::Lost(now),
            (Majority::NeverFound | Majority::Lost(_), true) => Majority::Found(now),
            (unchanged, _) => unchanged,
        };
        match times.majority {
            Majority::NeverFound | Majority::Lost(_) => {
                times.began.get_or_insert(now);
            }
            Majority::Found(since) if has_caught_up(now.saturating_duration_since(since)) => {
                times.began = None;
                self.is_alone_since_start.store(false, Ordering::Release);
            }
            Majority::Found(_) => {}
        }
        self.is_isolated.store(times.began.is_some(), Ordering::Release);
    }

    /// Returns since when the node has been isolated, if it is.
    pub fn began(&self) -> Option<Instant> {
        let is_isolated = self.is_isolated.load(Ordering::Acquire);
        is_isolated.then(|| self.times.lock().began)?
    }

    /// Returns when the node has lost its majority. `None` if it has one, or has never had one.
    pub fn majority_lost(&self) -> Option<Instant> {
        match self.times.lock().majority {
            Majority::Lost(at) => Some(at),
            Majority::NeverFound | Majority::Found(_) => None,
        }
    }

    /// Whether the node has started without a majority, and has not caught up with one since.
    pub fn is_alone_since_start(&self) -> bool {
        self.is_alone_since_start.load(Ordering::Acquire)
    }

    /// Whether the node has served for less than [`REGISTERED_AGAIN_AFTER`].
    pub fn awaits_providers(&self, now: Instant) -> bool {
        self.has_opened_within(REGISTERED_AGAIN_AFTER, now)
    }

    /// Whether the node serves, and has done so for less than `time`.
    pub fn has_opened_within(&self, time: Duration, now: Instant) -> bool {
        let opened = self.times.lock().opened;
        opened.is_some_and(|at| now < at + time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    /// Each character is one second, with a majority (`=`) or without (`-`). The result has `A` while the node is alone since its
    /// start, and `i` while it is otherwise isolated.
    fn history(starts_alone: bool, seconds: &str) -> String {
        let (isolation, start) = (Isolation::default(), Clock::system().now());
        if starts_alone {
            isolation.note_started_alone(start);
        }
        let second = |(second, state)| {
            let now = start + Duration::from_secs(second);
            isolation.note(state == '=', |lasted| lasted >= Duration::from_secs(2), now);
            match (isolation.is_alone_since_start(), isolation.began()) {
                (true, _) => 'A',
                (false, Some(_)) => 'i',
                (false, None) => '.',
            }
        };
        (0..).zip(seconds.chars()).map(second).collect()
    }

    #[test]
    fn an_isolation_lasts_until_the_node_has_caught_up_and_only_the_first_one_is_a_lone_start() {
        assert_eq!(history(false, "==--===="), "..iiii..");
        assert_eq!(history(true, "--==-===--="), "AAAAAAA.iii");
    }

    #[test]
    fn a_node_loses_only_a_majority_that_it_has_had() {
        let (isolation, start) = (Isolation::default(), Clock::system().now());
        for (second, has_majority, lost) in [
            (0, false, None),
            (1, true, None),
            (2, false, Some(2)),
            (3, false, Some(2)),
        ] {
            let at = |second| start + Duration::from_secs(second);
            isolation.note(has_majority, |_| false, at(second));
            assert_eq!(isolation.majority_lost(), lost.map(at));
        }
    }

    #[test]
    fn providers_have_thirty_seconds_to_register_again() {
        let (isolation, start) = (Isolation::default(), Clock::system().now());
        assert!(!isolation.awaits_providers(start));
        isolation.note_opened(start);
        assert!(isolation.awaits_providers(start + Duration::from_secs(29)));
        assert!(!isolation.awaits_providers(start + Duration::from_secs(30)));
    }
}
