//! Hands the leadership to another member. `leadership/successor.rs` chooses it.

use crate::leadership::successor::{Cause, NoSuccessor, Voter, choose};
use crate::node::Node;
use crate::raft::{current, matched};
use crate::types::{Fatal, Metrics};
use crate::wire::Outcome;
use muster_model::MemberId;
use std::time::{Duration, Instant};

/// Timeout for a leader that hands over because of a fault.
const FAULT_WITHIN: Duration = Duration::from_secs(5);
/// If the successor fails, the old leader lets the others campaign for this many of the longest election timeouts. They begin after at
/// most two. Otherwise openraft would elect the old leader again.
const HEAD_START_ELECTIONS: u32 = 3;

#[derive(Debug, thiserror::Error)]
enum TransferError {
    #[error("nothing was changed, because {0}")]
    NoSuccessor(NoSuccessor),
    #[error("nothing was changed, because this member no longer leads")]
    NotLeader,
    #[error("member {0} has not taken over the leadership in time")]
    NotTakenOver(u64),
    #[error("member {named} has not taken over the leadership, and member {winner} leads")]
    OtherWinner { named: u64, winner: u64 },
    #[error(transparent)]
    Stopped(Box<Fatal>),
}

impl Node {
    /// Hands over the leadership, and logs the result. [`Outcome::Member`] names the new leader.
    pub(crate) async fn hand_over(&self, cause: Cause, deadline: Instant) -> Outcome {
        if cause == Cause::Command(Some(self.local().0)) {
            return Outcome::Member(self.local().0);
        }
        match self.transfer(&cause, deadline).await {
            Ok(leader) => {
                tracing::info!(?cause, leader, "handed over the raft leadership");
                Outcome::Member(leader)
            }
            Err(TransferError::NotLeader) => Outcome::NotDone(()),
            Err(error @ TransferError::NotTakenOver(successor)) if self.elections.is_under_way() => {
                tracing::info!(?cause, successor, "the election of the next raft leader goes on");
                Outcome::Refused(format!("{error}; slow disks delay its election"))
            }
            Err(error) => {
                tracing::warn!(?cause, %error, "cannot hand over the raft leadership");
                Outcome::Refused(error.to_string())
            }
        }
    }

    /// As [`Node::hand_over`], for a task that tries again while the fault lasts.
    pub(crate) async fn hand_over_for_fault(&self, cause: Cause) {
        self.hand_over(cause, self.clock.now() + FAULT_WITHIN).await;
    }

    async fn transfer(&self, cause: &Cause, deadline: Instant) -> Result<u64, TransferError> {
        let successor = self.find_successor(cause, deadline).await?;
        self.elections.transfer_begun();
        self.elections.abstain(self.config.election_max * HEAD_START_ELECTIONS);
        let triggered = self.raft.trigger().transfer_leader(successor).await;
        triggered.map_err(|fatal| TransferError::Stopped(Box::new(fatal)))?;

        // The transfer is an election, which a third voter can win.
        let new_leader = |metrics: &Metrics| metrics.current_leader.filter(|leader| *leader != metrics.id);
        self.wait_until(deadline, |metrics| new_leader(metrics).is_some()).await;
        match (new_leader(&current(&self.raft)), cause) {
            (None, _) => Err(TransferError::NotTakenOver(successor)),
            (Some(winner), &Cause::Command(Some(named))) if winner != named => {
                Err(TransferError::OtherWinner { named, winner })
            }
            (Some(winner), _) => Ok(winner),
        }
    }

    /// Waits for a moment if answers are missing, because a new leader has not heard of every member yet.
    async fn find_successor(&self, cause: &Cause, deadline: Instant) -> Result<u64, TransferError> {
        let choice = |metrics: &Metrics| choose(cause, &self.other_voters(metrics));
        let is_final = |metrics: &Metrics| !choice(metrics).is_err_and(|none| none.lacks_an_answer());
        let until = deadline.min(self.clock.now() + self.leader.silence_max());
        self.wait_until(until, is_final).await;
        let metrics = current(&self.raft);
        if metrics.current_leader != Some(metrics.id) {
            return Err(TransferError::NotLeader);
        }
        choice(&metrics).map_err(TransferError::NoSuccessor)
    }

    /// Whether a voter does not answer this leader, although the others are a majority without it.
    pub(crate) fn misses_running_voter(&self) -> bool {
        let voters = self.other_voters(&current(&self.raft));
        voters.iter().any(|it| it.answered_ago.is_none())
            && voters.iter().any(|it| it.answered_ago.is_some() && it.can_take_over)
    }

    fn other_voters(&self, metrics: &Metrics) -> Vec<Voter> {
        let last_index = metrics.last_log_index.unwrap_or(0);
        let describe = |id| Voter {
            id,
            answered_ago: self.leader.answered_ago(metrics, id),
            is_outdated: self.levels.outdated(MemberId(id)).is_some(),
            is_disk_full: !self.folder.space.has_space(id),
            can_take_over: self.monitor.lock().offers_to_take_over(MemberId(id), self.clock.now()),
            missing_entries: last_index.saturating_sub(matched(metrics, id).map_or(0, |entry| entry.index)),
        };
        let voters = metrics.membership_config.voter_ids();
        voters.filter(|id| *id != metrics.id).map(describe).collect()
    }
}
