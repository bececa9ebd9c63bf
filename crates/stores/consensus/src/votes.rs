//! The rules about votes that this crate adds to Raft.
//!
//! Raft is safe because each member remembers its votes and its entries. A member that has lost some of them breaks that assumption.
//!
//! **Invariant: a member helps no candidate and no leader that lacks an entry which the member has acknowledged or knows to be committed.**
//! So two leaders never commit different entries at one index, unless a disk goes back to an old copy and no voter of the second leader
//! knows better.
//!
//! | the member | could | so it |
//! | --- | --- | --- |
//! | has an empty folder | help a machine that was removed long ago | serves no call until the leader has named a committed entry at which it is no voter (`bootstrap.rs`) |
//! | lacks an entry that it knows to be committed | elect a leader without it | refuses shorter logs, its own too, and earlier leaders. The entry is stored, so a restart changes nothing |
//! | was removed or replaced | win with the voters of its old log | learns a committed entry with that news, so that the rule above holds (`membership_check.rs`) |
//! | has an earlier folder than the one that was added last | vote in the place of that folder | refuses calls for another folder's marker |
//! | may have lost the end of its log | elect a leader without that end | asks the other voters first: see [`required`] |
//! | hears of a leader with its own id | take that leadership for its own | adopts only the term: see [`VoteGuard::adoptable`] |
//! | has an old vote, or has led before its start | write two entries with one id | corrects its vote at the start: see [`corrected`] |
//!
//! A committed entry is in the log of each candidate that Raft lets win, so these rules cost no election while the disks keep their data. If
//! they prevent one, acknowledged writes are [`Missing`]. Only the operator gives them up.
//!
//! `votes_task.rs` stores the committed entry, and asks the other voters.

use crate::fault::Fault;
use crate::state::divergence::contradicts;
use crate::types::{self, LogId, Metrics, Vote};
use crate::wire::{self, LogEnd, LogIdMessage};
use muster_model::MemberId;
use muster_storage::{Doubt, Position, RaftLog};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[cfg(test)]
mod tests;

/// Returns the vote with which a member starts. `applied` is the last entry in its state or its snapshot.
pub(crate) fn corrected(saved: muster_storage::Vote, local: u64, applied: Option<Position>) -> muster_storage::Vote {
    let uncommitted = |term, leader| muster_storage::Vote {
        term,
        leader,
        committed: false,
    };
    match applied {
        // The log has lost the vote for the leader of an applied entry.
        Some(entry) if (entry.term, entry.leader) > (saved.term, saved.leader) => uncommitted(entry.term, entry.leader),
        // openraft ends the old leadership only if the log still names this member as a member.
        _ if saved.leader == local => uncommitted(saved.term, saved.leader),
        _ => saved,
    }
}

/// What the log of a candidate must reach. A smaller value asks for less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Required {
    Entry(Option<Position>),
    /// No log is known to be long enough.
    Unknown,
}

/// What a member has learned from the other voters.
pub(crate) struct Survey {
    /// The number of the other voters.
    pub(crate) asked: usize,
    pub(crate) answers: BTreeMap<u64, LogEnd>,
    /// Whether the time to wait for the missing answers is over.
    pub(crate) has_waited: bool,
}

fn position(id: Option<LogIdMessage>) -> Option<Position> {
    id.map(|id| wire::position(&id.into()))
}

fn leader_of(vote: &Vote) -> (u64, u64) {
    (vote.leader_id.term, vote.leader_id.node_id)
}

/// Returns the voters of the logs that go beyond `last`. A shorter log may name voters that were removed long ago.
pub(crate) fn later_voters(ends: &BTreeMap<u64, LogEnd>, last: Option<Position>) -> impl Iterator<Item = u64> {
    let longer = ends.values().filter(move |end| position(end.last) > last);
    longer.flat_map(|end| end.voters.iter().copied())
}

/// Returns what a member requires while the end of its log is in `doubt`. The lost entries may have added voters, so the survey includes
/// the [`later_voters`].
///
/// The approach is that of "Protocol-Aware Recovery for Consensus-Based Storage" (Alagappan and others, FAST 2018).
pub(crate) fn required(doubt: Doubt, survey: &Survey) -> Required {
    let longest = survey.answers.values().filter_map(|end| position(end.last)).max();
    let have_all_answered = survey.answers.len() == survey.asked;
    match (have_all_answered, survey.has_waited) {
        (false, false) => Required::Unknown,
        // What no other voter has was never committed, or is gone.
        (true, false) => Required::Entry(longest),
        (true, true) => Required::Entry(longest.min(doubt.lost)),
        // A power failure alone loses nothing that was synced. Then this is `None`, and a majority elects a leader.
        (false, true) => Required::Entry(doubt.lost),
    }
}

/// A majority of the voters runs, but elects no leader, because none of them has an entry that some of them require.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Missing {
    /// The last of the required entries.
    pub(crate) entry: Position,
    /// The members that require an entry which nobody has.
    pub(crate) requiring: Vec<u64>,
    /// The members that have not answered, and may have the entry.
    pub(crate) absent: Vec<u64>,
}

/// Decides by the `ends` of all members that answer with a log, including this one.
pub(crate) fn missing(ends: &BTreeMap<u64, LogEnd>) -> Option<Missing> {
    let best = ends.values().max_by_key(|end| position(end.last))?;
    let beyond_best = |end: &LogEnd| position(end.required).filter(|entry| Some(*entry) > position(best.last));
    let entry = ends.values().filter_map(beyond_best).max()?;

    let answering: Vec<&LogEnd> = best.voters.iter().filter_map(|id| ends.get(id)).collect();
    let supporting = answering.iter().filter(|end| beyond_best(end).is_none()).count();
    let majority = best.voters.len() / 2 + 1;
    if answering.len() < majority || supporting >= majority {
        return None;
    }

    // The leader that has written the entry can be newer than all of these logs.
    let known: BTreeSet<u64> = best.voters.iter().copied().chain([entry.leader]).collect();
    let requiring = ends.iter().filter(|(_, end)| beyond_best(end).is_some());
    Some(Missing {
        entry,
        requiring: requiring.map(|(id, _)| *id).collect(),
        absent: known.into_iter().filter(|id| !ends.contains_key(id)).collect(),
    })
}

/// Why this member does not help.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("this member may have lost the end of its log, and the candidate may lack it too")]
    LostEnd,
    #[error("the candidate lacks a committed entry")]
    LacksCommitted,
    #[error("a later leader has committed entries")]
    EarlierLeader,
    #[error("the call is for another data folder of this member")]
    OtherFolder,
}

/// Checks the requests that this member sends as a candidate, and those that it gets from candidates and leaders.
pub(crate) struct VoteGuard {
    log: Arc<RaftLog>,
    local: u64,
    /// See [`Identity::marker`](muster_storage::Identity::marker).
    marker: u64,
    /// Counts only during a doubt.
    required: Mutex<Required>,
    is_asked: AtomicBool,
    /// The last entry that is known to be committed.
    committed: Mutex<Option<Position>>,
    /// A committed entry that a later leader has lacked.
    lost: Mutex<Option<Position>>,
    missing: Mutex<Option<Missing>>,
    is_giving_up: AtomicBool,
}

impl VoteGuard {
    pub(crate) fn new(log: Arc<RaftLog>, local: u64, marker: u64) -> Self {
        Self {
            committed: Mutex::new(log.lacked_commit()),
            log,
            local,
            marker,
            required: Mutex::new(Required::Unknown),
            is_asked: AtomicBool::new(false),
            lost: Mutex::default(),
            missing: Mutex::default(),
            is_giving_up: AtomicBool::new(false),
        }
    }

    /// Returns the last committed entry that this member knows of, if its log lacks it.
    pub(crate) fn lacked_commit(&self) -> Option<Position> {
        let committed = *self.committed.lock();
        committed.filter(|entry| Some(*entry) > self.log.state().last)
    }

    /// Begins anew for a member with an empty log. What it has known before may be of another cluster.
    pub(crate) fn enter(&self, committed: Option<Position>) {
        *self.committed.lock() = committed;
    }

    /// Learns of a committed entry that no leader will send, because this node is no member.
    pub(crate) fn note_committed(&self, committed: Option<Position>) {
        let mut known = self.committed.lock();
        // The first one is enough, and each later one would cost a sync.
        if *known <= self.log.state().last {
            *known = known.max(committed);
        }
    }

    /// Learns from a message of a leader. Other members can have elected a leader that lacks a committed entry, if their disks
    /// have gone back. This member follows it, because the cluster has gone on, but reports the loss.
    pub(crate) fn follow(&self, vote: &Vote, mut entries: impl Iterator<Item = Position>, committed: Option<Position>) {
        // An earlier leader may rightly have other entries.
        if self.is_superseded(vote) {
            return;
        }
        let mut known = self.committed.lock();
        let is_lacked = |known: &mut Position| {
            leader_of(vote) > (known.term, known.leader) && entries.any(|entry| contradicts(*known, entry))
        };
        if let Some(lost) = known.take_if(is_lacked) {
            tracing::error!(entry = ?lost, "the leader lacks a committed entry: acknowledged writes are lost");
            *self.lost.lock() = Some(lost);
        }
        *known = known.max(committed);
    }

    /// Whether this member has saved a later vote. Then openraft refuses `vote`, and tells its sender the later one.
    fn is_superseded(&self, vote: &Vote) -> bool {
        self.log.state().vote.map(|own| (own.term, own.leader)) > Some(leader_of(vote))
    }

    /// Checks that a call is for this data folder. The marker 0 stands for any.
    pub(crate) fn check_folder(&self, to_marker: u64) -> Result<(), Refusal> {
        if to_marker != 0 && to_marker != self.marker {
            return Err(Refusal::OtherFolder);
        }
        Ok(())
    }

    /// Checks the vote in a call. openraft refuses one below the saved vote, but a member that had an empty folder has saved none yet.
    pub(crate) fn check_leader(&self, vote: &Vote) -> Result<(), Refusal> {
        let Some(committed) = self.lacked_commit() else {
            return Ok(());
        };
        if leader_of(vote) < (committed.term, committed.leader) && !self.is_superseded(vote) {
            return Err(Refusal::EarlierLeader);
        }
        Ok(())
    }

    /// Returns the vote in an answer, as openraft may adopt it. A committed vote for this member would make it the leader. Unless this
    /// member has saved that vote, another folder with its id has stood for election.
    pub(crate) fn adoptable(&self, answered: Vote) -> Vote {
        let (term, leader) = leader_of(&answered);
        let saved = self.log.state().vote;
        let saved = saved.map(|own| (own.term, own.leader, own.committed));
        if leader == self.local && saved < Some((term, leader, answered.committed)) {
            // No member has the id 0. With its own id in a later vote, openraft would not step down.
            return types::vote(term, 0, false);
        }
        answered
    }

    /// Checks whether this member may support a candidate, which can be this member. The log of the candidate ends at `last`.
    pub(crate) fn check_candidate(&self, last: Option<&LogId>) -> Result<(), Refusal> {
        let last = last.map(wire::position);
        if last < self.lacked_commit() {
            return Err(Refusal::LacksCommitted);
        }
        if self.log.doubt().is_some() && Required::Entry(last) < *self.required.lock() {
            return Err(Refusal::LostEnd);
        }
        Ok(())
    }

    /// Whether a member that still gets its data may stand for election. Its membership can be an old one. As the only voter of that
    /// membership, it would win without a request that [`VoteGuard::check_candidate`] could refuse.
    pub(crate) fn may_campaign_early(&self, voters: usize) -> bool {
        voters > 1 && self.lacked_commit().is_none()
    }

    pub(crate) fn note_asked(&self) {
        self.is_asked.store(true, Ordering::Relaxed);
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

    /// Returns the entry that a candidate must have, if the log of this member lacks it.
    pub(crate) fn required_entry(&self) -> Option<Position> {
        let for_doubt = match *self.required.lock() {
            Required::Entry(entry) if self.is_short() => entry,
            Required::Entry(_) | Required::Unknown => None,
        };
        let required = for_doubt.max(self.lacked_commit());
        required.filter(|entry| Some(*entry) > self.log.state().last)
    }

    /// Returns what this member answers in a survey. Returns `None` if `metrics` lack the last entries, which may add a voter.
    pub(crate) fn log_end(&self, metrics: &Metrics) -> Option<LogEnd> {
        let message = |entry| (&wire::log_id(entry)).into();
        let last = self.log.state().last;
        (metrics.last_log_index >= last.map(|last| last.index)).then(|| LogEnd {
            last: last.map(message),
            voters: metrics.membership_config.voter_ids().collect(),
            required: self.required_entry().map(message),
        })
    }

    pub(crate) fn set_missing(&self, missing: Option<Missing>) {
        *self.missing.lock() = missing;
    }

    pub(crate) fn missing(&self) -> Option<Missing> {
        self.missing.lock().clone()
    }

    /// Marks that the next start requires no entry. Until then the rules stay: openraft remembers the commit index of the old leader, and
    /// as a leader it would make the members skip their new entries up to that index.
    pub(crate) fn give_up(&self) {
        self.is_giving_up.store(true, Ordering::Release);
    }

    pub(crate) fn is_giving_up(&self) -> bool {
        self.is_giving_up.load(Ordering::Acquire)
    }

    /// Returns what the operator must know about missing and lost writes.
    pub(crate) fn faults(&self, is_loading: bool) -> impl Iterator<Item = Fault> + use<> {
        let missing = self.missing().map(|missing| Fault::MissingWrites {
            absent: missing.absent.into_iter().map(MemberId).collect(),
            is_loading,
        });
        let lost = self.lost.lock().map(|entry| Fault::LostWrites {
            writer: MemberId(entry.leader),
        });
        missing.into_iter().chain(lost)
    }
}
