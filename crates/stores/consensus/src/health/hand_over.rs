//! Decides whether the leader gives up the leadership, because other members would do better.
//!
//! A leader must talk with a majority. One that does not hands over to an unserved follower that does. Raft alone would keep it,
//! because each follower that hears it refuses all candidates.
//!
//! The followers judge all other faults, because a leader cannot see them. Only followers that can elect a leader among
//! themselves count. So a fault that all members have, or that leaves no healthy majority, changes no leader.

use crate::proto::{Complaint, Probe};
use std::time::{Duration, Instant};

/// Each member hands over at most once in this time for being slow. If the load is the cause, the next leader is slow, too.
const SLOW_PAUSE: Duration = Duration::from_secs(120);
/// The successor of a starved leader must have CPU time to spare. Members that share a busy machine are equally slow.
const LATE_TIMERS_MAX: u32 = 1;

/// The members that can take over, and why they should.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct HandOver {
    pub(crate) successors: Vec<u64>,
    pub(crate) reason: Complaint,
}

/// The leader, as it sees itself.
pub(super) struct Leader {
    pub(super) term: u64,
    pub(super) voters: usize,
    pub(super) talks_with_majority: bool,
    /// Whether a majority has answered it lately. If not, it need not wait for a complaint.
    pub(super) has_lease: bool,
    pub(super) is_starved: bool,
    pub(super) handed_over_at: Option<Instant>,
}

impl Leader {
    /// Returns whom to hand over to. `reports` are the latest ones of the other voters.
    pub(super) fn hand_over(&self, reports: &[(u64, &Probe)], now: Instant) -> Option<HandOver> {
        // A leader without a majority commits nothing, so one follower with a majority is enough.
        let successors = self.followers(reports, |report| self.can_replace_cut_off_leader(report));
        if !self.talks_with_majority && !successors.is_empty() {
            let reason = Complaint::Unserved;
            return Some(HandOver { successors, reason });
        }
        if let Some(successors) = self.able_majority(reports, is_unserved) {
            let reason = Complaint::Unserved;
            return Some(HandOver { successors, reason });
        }
        let has_handed_over_lately = self.handed_over_at.is_some_and(|at| now < at + SLOW_PAUSE);
        if has_handed_over_lately {
            return None;
        }
        let successors = self.able_majority(reports, |report| self.is_too_slow_for(report))?;
        let reason = Complaint::Slow;
        Some(HandOver { successors, reason })
    }

    fn can_replace_cut_off_leader(&self, follower: &Probe) -> bool {
        // While the lease lasts, the leader may still serve. Then only a complaint proves that it does not.
        let is_fault_proven = is_unserved(follower) || !self.has_lease;
        // The calls of a starved leader time out by its own delay, and so would those of a successor that is starved too.
        let is_equally_starved = self.is_starved && follower.late_timers > LATE_TIMERS_MAX;
        follower.talks_with_majority && is_fault_proven && !is_equally_starved
    }

    fn is_too_slow_for(&self, follower: &Probe) -> bool {
        let has_more_cpu = self.is_starved && follower.late_timers <= LATE_TIMERS_MAX;
        has_more_cpu || follower.complaint() != Complaint::None
    }

    /// Returns the followers that can take over and want to, if they are a majority of all voters.
    fn able_majority(&self, reports: &[(u64, &Probe)], wants_to: impl Fn(&Probe) -> bool) -> Option<Vec<u64>> {
        let successors = self.followers(reports, |report| report.can_take_over && wants_to(report));
        (successors.len() * 2 > self.voters).then_some(successors)
    }

    /// Returns the voters whose report `counts`. A report of another term is about another leader.
    fn followers(&self, reports: &[(u64, &Probe)], counts: impl Fn(&Probe) -> bool) -> Vec<u64> {
        let counted = reports
            .iter()
            .filter(|(_, report)| report.term == self.term && counts(report));
        counted.map(|(id, _)| *id).collect()
    }
}

fn is_unserved(follower: &Probe) -> bool {
    follower.complaint() == Complaint::Unserved
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    const LEADER: Leader = Leader {
        term: 7,
        voters: 3,
        has_lease: true,
        talks_with_majority: true,
        is_starved: false,
        handed_over_at: None,
    };

    fn report(complaint: Complaint) -> Probe {
        Probe {
            term: 7,
            can_take_over: true,
            complaint: complaint.into(),
            ..Probe::default()
        }
    }

    fn reason(leader: &Leader, first: &Probe, second: &Probe) -> Option<Complaint> {
        let hand_over = leader.hand_over(&[(2, first), (3, second)], Clock::system().now());
        hand_over.map(|hand_over| hand_over.reason)
    }

    #[test]
    fn a_leader_hands_over_only_if_a_majority_complains_and_can_take_over() {
        let unserved = report(Complaint::Unserved);
        assert_eq!(reason(&LEADER, &unserved, &unserved), Some(Complaint::Unserved));
        let unable = Probe {
            can_take_over: false,
            ..unserved.clone()
        };
        let of_another_term = Probe {
            term: 6,
            ..unserved.clone()
        };
        for other in [report(Complaint::None), unable, of_another_term] {
            assert_eq!(reason(&LEADER, &unserved, &other), None, "{other:?}");
        }
        let of_five = Leader { voters: 5, ..LEADER };
        assert_eq!(reason(&of_five, &unserved, &unserved), None);
    }

    #[test]
    fn a_leader_without_a_majority_hands_over_to_one_unserved_follower_that_has_one() {
        let cut_off = Leader {
            voters: 5,
            talks_with_majority: false,
            ..LEADER
        };
        let [served, unserved] = [Complaint::None, Complaint::Unserved].map(|complaint| Probe {
            talks_with_majority: true,
            can_take_over: false,
            ..report(complaint)
        });
        // A follower that does not talk with a majority.
        let old = report(Complaint::Unserved);
        assert_eq!(reason(&cut_off, &unserved, &served), Some(Complaint::Unserved));
        assert_eq!(reason(&cut_off, &old, &served), None);
        assert_eq!(reason(&LEADER, &unserved, &unserved), None);
        let without_lease = Leader {
            has_lease: false,
            ..cut_off
        };
        assert_eq!(reason(&without_lease, &old, &served), Some(Complaint::Unserved));
    }

    #[test]
    fn a_starved_leader_whose_calls_time_out_hands_over_only_to_a_follower_with_cpu_time() {
        let starved = Leader {
            is_starved: true,
            has_lease: false,
            talks_with_majority: false,
            ..LEADER
        };
        let [idle, busy] = [0, LATE_TIMERS_MAX + 1].map(|late_timers| Probe {
            talks_with_majority: true,
            can_take_over: false,
            late_timers,
            ..report(Complaint::Unserved)
        });
        assert_eq!(reason(&starved, &busy, &busy), None);
        assert_eq!(reason(&starved, &busy, &idle), Some(Complaint::Unserved));
    }

    #[test]
    fn a_slow_leader_hands_over_once_but_one_that_serves_nobody_always_does() {
        let [content, slow, unserved] = [Complaint::None, Complaint::Slow, Complaint::Unserved].map(report);
        let mut leader = Leader {
            is_starved: true,
            ..LEADER
        };
        assert_eq!(reason(&LEADER, &slow, &unserved), Some(Complaint::Slow));
        assert_eq!(reason(&leader, &content, &content), Some(Complaint::Slow));
        let busy = Probe {
            late_timers: LATE_TIMERS_MAX + 1,
            ..content.clone()
        };
        assert_eq!(reason(&leader, &content, &busy), None);
        leader.handed_over_at = Some(Clock::system().now());
        assert_eq!(reason(&leader, &slow, &slow), None);
        assert_eq!(reason(&leader, &unserved, &unserved), Some(Complaint::Unserved));
    }
}
