//! Which candidates a member may support while the end of its log is in [`Doubt`].
//!
//! Raft keeps an acknowledged write because each member votes only for a candidate whose log is as long as its own. A member
//! that has lost the end of its log would vote for shorter ones. So it supports no candidate, not even itself, until it knows
//! how long the log of a candidate must be:
//!
//! | this member knows | the log of a candidate must reach |
//! | --- | --- |
//! | all other voters have answered | the longest of their logs: what none of them has is gone |
//! | it has waited for a leader | the entry that it has certainly lost, if there is one |
//! | it has waited, and a majority has certainly lost entries | at most the longest log of those that answer |
//!
//! The lost entries may have added voters. So the voters that a longer log names count too.
//!
//! A power failure alone loses nothing that was synced, so a majority elects a leader after the wait. A member whose synced
//! entries were damaged waits for a member that has them, without a time limit. `doubt_task.rs` asks the others, and ends the
//! doubt. The approach is that of "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan and others, FAST 2018).

use crate::types::{Metrics, Types};
use crate::wire::{self, LogEnd};
use muster_storage::{Doubt, Position, RaftLog};
use openraft::raft::VoteRequest;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// What the log of a candidate must reach. A smaller value asks for less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Required {
    Entry(Option<Position>),
    /// No log is known to be long enough.
    Unknown,
}

/// What a member in doubt has learned from the other voters.
pub(crate) struct Survey {
    /// The number of the other voters.
    pub(crate) asked: usize,
    pub(crate) answers: Vec<LogEnd>,
    /// Whether the time to wait for the missing answers is over.
    pub(crate) has_waited: bool,
}

fn last_of(end: &LogEnd) -> Option<Position> {
    end.last.map(|last| wire::position(&last.into()))
}

/// Returns the voters of the logs that go beyond `last`. A shorter log may name voters that were removed long ago.
pub(crate) fn later_voters(ends: &[LogEnd], last: Option<Position>) -> impl Iterator<Item = u64> {
    let longer = ends.iter().filter(move |end| last_of(end) > last);
    longer.flat_map(|end| end.voters.iter().copied())
}

/// Applies the table of this module.
pub(crate) fn required(doubt: Doubt, survey: &Survey) -> Required {
    let longest = survey.answers.iter().filter_map(last_of).max();
    let short = 1 + survey.answers.iter().filter(|end| end.is_short).count();
    let have_all_answered = survey.answers.len() == survey.asked;
    match (have_all_answered, survey.has_waited) {
        (false, false) => Required::Unknown,
        (true, false) => Required::Entry(longest),
        (false, true) if short * 2 <= survey.asked + 1 => Required::Entry(doubt.lost),
        (_, true) => Required::Entry(longest.min(doubt.lost)),
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum InDoubt {
    #[error("this member may have lost the end of its log, and the candidate may lack it too")]
    LostEnd,
    #[error("this member lacks an entry that its last leader has committed")]
    LacksCommitted,
}

/// Checks the requests for votes that this member sends and receives.
pub(crate) struct VoteGuard {
    log: Arc<RaftLog>,
    /// Counts only during a doubt.
    required: Mutex<Required>,
    is_asked: AtomicBool,
    /// What the last leader has committed.
    committed: Mutex<Option<Position>>,
}

impl VoteGuard {
    pub(crate) fn new(log: Arc<RaftLog>) -> Self {
        Self {
            log,
            required: Mutex::new(Required::Unknown),
            is_asked: AtomicBool::new(false),
            committed: Mutex::default(),
        }
    }

    pub(crate) fn leader_has_committed(&self, committed: Option<Position>) {
        *self.committed.lock() = committed;
    }

    /// Checks whether this member may stand for election.
    ///
    /// A member that lacks a committed entry can win only if disks have gone back in time. openraft would then announce the commit index
    /// of the old leader, and the members would skip the new entries up to that index.
    pub(crate) fn check_own(&self, request: &VoteRequest<Types>) -> Result<(), InDoubt> {
        if request.last_log_id.as_ref().map(wire::position) < *self.committed.lock() {
            return Err(InDoubt::LacksCommitted);
        }
        self.check_length(request)
    }

    fn check_length(&self, request: &VoteRequest<Types>) -> Result<(), InDoubt> {
        let offered = Required::Entry(request.last_log_id.as_ref().map(wire::position));
        if self.log.doubt().is_some() && offered < *self.required.lock() {
            return Err(InDoubt::LostEnd);
        }
        Ok(())
    }

    /// Checks whether this member may vote for another one.
    pub(crate) fn check_other(&self, request: &VoteRequest<Types>) -> Result<(), InDoubt> {
        self.is_asked.store(true, Ordering::Relaxed);
        self.check_length(request)
    }

    /// Whether another member has asked for the vote of this one.
    pub(crate) fn is_asked(&self) -> bool {
        self.is_asked.load(Ordering::Relaxed)
    }

    /// Asks for less from now on, and never for more: a log that was long enough stays so. Returns the earlier value.
    pub(crate) fn relax(&self, to: Required) -> Required {
        let mut required = self.required.lock();
        let before = *required;
        *required = before.min(to);
        before
    }

    /// Whether the log certainly lacks entries that it once had.
    pub(crate) fn is_short(&self) -> bool {
        let last = self.log.state().last;
        self.log.doubt().is_some_and(|doubt| doubt.lost > last)
    }

    /// Returns what this member answers to one in doubt. Returns `None` if `metrics` lack the last entries, which may add a voter.
    pub(crate) fn log_end(&self, metrics: &Metrics) -> Option<LogEnd> {
        let last = self.log.state().last;
        (metrics.last_log_index >= last.map(|last| last.index)).then(|| LogEnd {
            last: last.map(|last| (&wire::log_id(last)).into()),
            is_short: self.is_short(),
            voters: metrics.membership_config.voter_ids().collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> Position {
        Position {
            term: 1,
            leader: 1,
            index,
        }
    }

    /// `answers` are the last index of a member, and whether it has lost later ones.
    fn decide(lost: Option<u64>, asked: usize, answers: &[(u64, bool)], has_waited: bool) -> Required {
        let end = |&(last, is_short): &(u64, bool)| LogEnd {
            last: Some((&wire::log_id(at(last))).into()),
            is_short,
            voters: Vec::new(),
        };
        let survey = Survey {
            asked,
            answers: answers.iter().map(end).collect(),
            has_waited,
        };
        required(Doubt { lost: lost.map(at) }, &survey)
    }

    #[test]
    fn when_all_voters_answer_the_longest_log_is_required_at_once() {
        for lost in [None, Some(5), Some(9)] {
            let decided = decide(lost, 2, &[(3, false), (7, true)], false);
            assert_eq!(decided, Required::Entry(Some(at(7))));
        }
        assert_eq!(decide(Some(9), 0, &[], false), Required::Entry(None));
    }

    #[test]
    fn only_the_voters_of_a_longer_log_count_as_later_ones() {
        let ends = [4, 5, 6].map(|index| LogEnd {
            last: Some((&wire::log_id(at(index))).into()),
            is_short: false,
            voters: vec![index],
        });
        assert!(later_voters(&ends, Some(at(5))).eq([6]));
    }

    #[test]
    fn a_torn_write_blocks_votes_only_until_the_wait_is_over() {
        assert_eq!(decide(None, 2, &[(3, false)], false), Required::Unknown);
        assert_eq!(decide(None, 2, &[(3, false)], true), Required::Entry(None));
    }

    #[test]
    fn a_lost_entry_stays_required_unless_a_majority_has_lost_entries() {
        let lost = Required::Entry(Some(at(9)));
        assert_eq!(decide(Some(9), 2, &[(3, false)], true), lost);
        assert_eq!(decide(Some(9), 4, &[(3, true), (4, false)], true), lost);
        assert_eq!(decide(Some(9), 2, &[(3, true)], true), Required::Entry(Some(at(3))));
    }
}
