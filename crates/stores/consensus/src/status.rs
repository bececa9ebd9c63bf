//! What this member knows about the group.

use crate::fault::Health;
use crate::level::LevelStatus;
use crate::metrics;
use crate::raft::{is_alone, is_voter};
use crate::types::Metrics;
use muster_model::{Member, MemberId};
use openraft::{Instant as _, ServerState};
use std::time::Duration;

/// The role of this member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Leader,
    Follower,
    Candidate,
    /// Receives the log, but does not vote.
    Learner,
    /// Stopped on request, or by an error; see [`Status::fatal`].
    Stopped,
}

/// One member of the group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RaftMember {
    pub member: Member,
    /// Whether the member is a voter. A member that is being added or removed is not.
    pub voter: bool,
    /// The last entry that is known to be on its disk. Only the leader knows it.
    pub matched_index: Option<u64>,
}

/// The state of the group, as this member knows it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Status {
    pub role: Role,
    pub term: u64,
    /// `None` if the last leader was silent for twice the longest election timeout.
    pub leader: Option<MemberId>,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    /// The entries up to this one were purged. A member that needs them gets a snapshot.
    pub purged_index: u64,
    /// Time since a majority has last answered the leader. `None` at other members, and in a group of one.
    pub quorum_silent: Option<Duration>,
    pub members: Vec<RaftMember>,
    /// Whether this member belongs to a group, and has got all data that the group had when it joined.
    pub initialized: bool,
    /// Whether this member must not serve, because other members have another state and no majority has decided yet.
    pub disputed: bool,
    /// This member may have lost the end of its log, and votes only for a member that has it.
    pub in_doubt: bool,
    /// The number of states that this member has kept aside before it reloaded, and that no operator has deleted yet.
    pub diverged_states: usize,
    pub levels: LevelStatus,
    pub health: Health,
    /// The error that stopped this member.
    pub fatal: Option<String>,
}

impl Status {
    /// `leader` comes from the `LeaderTracker`.
    pub(crate) fn new(metrics: &Metrics, leader: Option<MemberId>, fatal: Option<String>) -> Self {
        let index = |id: &Option<crate::types::LogId>| id.as_ref().map_or(0, |id| id.index);
        let membership = metrics.membership_config.membership();
        let members = membership
            .nodes()
            .map(|(id, peer)| RaftMember {
                member: peer.member(*id),
                voter: is_voter(membership, *id),
                matched_index: metrics
                    .replication
                    .as_ref()
                    .and_then(|matched| matched.get(id).cloned().flatten())
                    .map(|id| id.index),
            })
            .collect::<Vec<_>>();
        let stopped = match &metrics.running_state {
            Ok(()) => None,
            // Stopped on request. If an error was the cause, `fatal` has it.
            Err(openraft::errors::Fatal::Stopped) => Some(fatal.clone()),
            Err(error) => Some(fatal.clone().or_else(|| Some(error.to_string()))),
        };
        let role = match metrics.state {
            _ if stopped.is_some() || fatal.is_some() => Role::Stopped,
            ServerState::Leader => Role::Leader,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Learner => Role::Learner,
            ServerState::Shutdown => Role::Stopped,
        };
        Self {
            role,
            term: metrics.current_term,
            leader: leader.filter(|_| role != Role::Stopped),
            last_log_index: metrics.last_log_index.unwrap_or(0),
            committed_index: index(&metrics.cluster_committed).max(index(&metrics.local_committed)),
            applied_index: index(&metrics.last_applied),
            snapshot_index: index(&metrics.snapshot),
            purged_index: index(&metrics.purged),
            quorum_silent: metrics
                .last_quorum_acked
                .filter(|_| role == Role::Leader && !is_alone(metrics, MemberId(metrics.id)))
                .map(|acked| acked.elapsed()),
            initialized: !members.is_empty(),
            members,
            disputed: false,
            in_doubt: false,
            diverged_states: 0,
            levels: LevelStatus::default(),
            health: Health::default(),
            fatal: stopped.flatten().or(fatal),
        }
    }

    /// Whether the log has an entry of a leader, or may have lost one. The founders write entry 0 themselves.
    pub fn has_had_leader(&self) -> bool {
        self.last_log_index > 0 || self.in_doubt
    }

    /// Returns `true` if `other` differs in more than indexes and times.
    pub(crate) fn differs_in_kind(&self, other: &Self) -> bool {
        let addresses = |status: &Self| {
            let members = status.members.iter();
            members
                .map(|member| (member.member.clone(), member.voter))
                .collect::<Vec<_>>()
        };
        (self.role, self.term, self.leader, self.initialized)
            != (other.role, other.term, other.leader, other.initialized)
            || self.fatal != other.fatal
            || self.levels != other.levels
            || self.health.is_behind != other.health.is_behind
            || addresses(self) != addresses(other)
    }

    /// Updates the metrics.
    pub(crate) fn measure(&self) {
        metrics::TERM.set(self.term as i64);
        metrics::IS_LEADER.set((self.role == Role::Leader).into());
        metrics::HAS_LEADER.set(self.leader.is_some().into());
        metrics::COMMITTED.set(self.committed_index as i64);
        metrics::APPLIED.set(self.applied_index as i64);
    }
}
