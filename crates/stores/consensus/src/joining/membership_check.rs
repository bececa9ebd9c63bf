//! Checks whether a member that hears no leader still belongs to the group.
//!
//! A leader sends nothing to a member that it has removed. So a removed member may not learn of its removal, for
//! example because it was down. It asks the others, and only a leader that a majority confirms answers.

use crate::node::Node;
use crate::raft::current;
use crate::status::Status;
use crate::wire::{self, Admission, CheckMembership, Operation, Outcome};
use muster_model::MemberId;
use muster_transport::Affiliation;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Timeout for one other member.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

impl Node {
    /// Updates `is_removed`. Asks the other members if this one hears no leader.
    pub(crate) async fn check_membership(&self, status: &Status) {
        if self.leader.leader().is_some() {
            self.participation.is_removed.store(false, Ordering::Release);
            self.monitor.lock().foreign.is_unclaimed = false;
            return;
        }
        let local = self.local();
        let others = status.members.iter().map(|known| known.member.id);
        let is_unclaimed = self.monitor.lock().foreign.is_unclaimed;
        if is_unclaimed {
            // The network may have come up late. If this is a copy of the leader, only the followers can say so.
            self.claim(self.cluster_id().id(), others.clone()).await;
        }
        for other in others.filter(|id| *id != local) {
            let deadline = self.clock.now() + ANSWER_WITHIN;
            match self.ask_for_membership(other, deadline).await {
                Outcome::Admission(exclusion) => return self.note_exclusion(other, exclusion),
                Outcome::Member(_) => {
                    self.participation.is_removed.store(false, Ordering::Release);
                    // The leader may send its entries to another process.
                    return self.claim(self.cluster_id().id(), [other]).await;
                }
                _ => {}
            }
        }
    }

    /// Takes note that this node is no member, as `other` has said.
    fn note_exclusion(&self, other: MemberId, exclusion: Admission) {
        // Otherwise this node would go on with the voters of its own log, and a restored disk could elect it.
        let committed = exclusion.committed.map(|id| wire::position(&id.into()));
        self.votes.note_committed(committed);
        let was_removed = self.participation.is_removed.swap(true, Ordering::AcqRel);
        if !exclusion.successor.is_empty() {
            tracing::error!(
                address = exclusion.successor,
                "the cluster has replaced the data folder of this node with another one"
            );
            // A member that still has this address in its settings would take this node for its successor.
            self.transport.gate().set(Affiliation::Withdrawn);
        } else if !was_removed {
            tracing::warn!(leader = other.0, "the cluster has removed this member");
        }
    }

    /// Asks `other` whether this member belongs to the group.
    pub(crate) async fn ask_for_membership(&self, other: MemberId, deadline: Instant) -> Outcome {
        let marker = self.folder.marker;
        let check = Operation::CheckMembership(CheckMembership { marker });
        self.ask_member(other, check, deadline).await
    }

    /// Returns the address of `member`, if the group has it with another folder than the one with `marker`.
    pub(crate) fn successor_of(&self, member: MemberId, marker: u64) -> Option<String> {
        let membership = current(&self.raft).membership_config;
        let recorded = membership.membership().get_node(&member.0)?;
        (!recorded.has_folder(marker)).then(|| recorded.peer_address.clone())
    }

    /// Tells `member` that its folder is replaced, after making sure that the own membership is not the old one. Any member does that,
    /// because the leader can be the successor, which a process with the same id never calls.
    pub(crate) async fn confirm_successor(&self, member: MemberId, marker: u64, deadline: Instant) -> Outcome {
        if self.read_barrier(deadline).await.is_err() {
            return Outcome::NotDone(());
        }
        let Some(successor) = self.successor_of(member, marker) else {
            return Outcome::NotDone(());
        };
        Outcome::Admission(Admission {
            is_member: false,
            committed: self.guard.applied().map(|applied| (&wire::log_id(applied)).into()),
            successor,
        })
    }

    /// As the leader: returns whether `member` belongs to the group.
    pub(crate) async fn is_member(&self, member: MemberId, deadline: Instant) -> Outcome {
        let Outcome::Index(confirmed_index) = self.read_index(deadline).await else {
            return Outcome::NotDone(());
        };
        let metrics = current(&self.raft);
        match metrics.membership_config.membership().get_node(&member.0) {
            Some(_) => Outcome::Member(member.0),
            None => self.admission(false, confirmed_index, deadline).await,
        }
    }
}
