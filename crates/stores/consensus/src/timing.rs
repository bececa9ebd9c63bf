//! The times that follow from the election timeout.

use std::time::Duration;

/// About twice a second. It is no multiple of 100 ms, the period of a CPU limit, so that the probes meet each part of that period.
pub(crate) const PROBE_EVERY: Duration = Duration::from_millis(487);

/// A member has this time to catch up after an election or a cut.
pub(crate) const CATCH_UP: Duration = Duration::from_secs(2);

/// The shortest time in which probes can show that a leader does not serve. They do not get faster with the elections.
const PROBES_TAKE: Duration = Duration::from_secs(3);

/// The time for the votes, and for the first entry of the new leader.
const VOTING: Duration = Duration::from_secs(1);

/// How long members wait for each other. Each wait outlasts an election, which would otherwise count as a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing {
    /// Raft replaces a silent leader within this time. A follower complains of one that has not served it for longer.
    pub leader_replaced_within: Duration,
    /// Within this time, the followers of the next leader are in step, too.
    pub(crate) majority_works_within: Duration,
}

impl Timing {
    pub fn new(election_max: Duration) -> Self {
        // A follower first waits for the end of the leader's lease, and then for its own timeout.
        let leader_replaced_within = (2 * election_max + VOTING).max(PROBES_TAKE);
        Self {
            leader_replaced_within,
            majority_works_within: leader_replaced_within + CATCH_UP,
        }
    }

    /// Returns `majority_works_within` in whole rounds of probes. One more round outlasts it.
    pub(crate) fn no_majority_rounds(self) -> u32 {
        let rounds = self.majority_works_within.as_millis() / PROBE_EVERY.as_millis();
        rounds.try_into().unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_waits_grow_with_the_election_timeout_and_never_fall_below_their_defaults() {
        for (election_max_ms, expected) in [(300, (3, 5, 10)), (1_000, (3, 5, 10)), (4_000, (9, 11, 22))] {
            let timing = Timing::new(Duration::from_millis(election_max_ms));
            let replaced_s = timing.leader_replaced_within.as_secs();
            let works_s = timing.majority_works_within.as_secs();
            assert_eq!((replaced_s, works_s, timing.no_majority_rounds()), expected);
            assert!(PROBE_EVERY * (timing.no_majority_rounds() + 1) > timing.majority_works_within);
        }
    }
}
