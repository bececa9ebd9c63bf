//! Errors of the calls to [`Consensus`](crate::Consensus).

use crate::level::{Level, MemberLevel};
use muster_model::{ErrorKind, HasKind, MemberId};
use std::time::Duration;

/// Why a proposal failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Nothing was done. The text is that of Nacos 2, because clients and scripts search for it.
    #[error("did not find the Leader node: no leader for {waited:.1?}")]
    NoLeader { waited: Duration },
    /// The command may still be carried out. A retry with the same idempotency key is safe.
    #[error("outcome unknown: no majority answered within {waited:.1?}")]
    OutcomeUnknown { waited: Duration },
    /// Nothing was done, because too many proposals wait.
    #[error("too many writes are waiting ({waiting})")]
    Overloaded { waiting: usize },
    /// Nothing was done, because the command is larger than 15 MiB.
    #[error("a write of {bytes} bytes is too large")]
    TooLarge { bytes: usize },
    /// Nothing was done, because the disks of these members are almost full, and the others are no majority.
    #[error(
        "disk almost full at member {}: free some space there, or lower raft.disk_reserve_bytes",
        list(members)
    )]
    DiskFull { members: Vec<MemberId> },
    /// Nothing was done, because the cluster lacks a level. These members keep it from rising; without any, only the operator does.
    #[error("this write needs feature level {needed}: {}", advice(members))]
    UpgradeNeeded { needed: Level, members: Vec<MemberLevel> },
    /// Nothing was done, because this member is stopping or has stopped.
    #[error("this node does not take part in consensus: {0}")]
    Stopped(String),
}

impl ProposeError {
    /// Returns the value of the metric label `outcome`.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            ProposeError::NoLeader { .. } => "no_leader",
            ProposeError::OutcomeUnknown { .. } => "unknown",
            ProposeError::Overloaded { .. } => "overloaded",
            ProposeError::TooLarge { .. } => "too_large",
            ProposeError::DiskFull { .. } => "disk_full",
            ProposeError::UpgradeNeeded { .. } => "upgrade_needed",
            ProposeError::Stopped(_) => "stopped",
        }
    }
}

fn list(members: &[MemberId]) -> String {
    let ids: Vec<_> = members.iter().map(ToString::to_string).collect();
    ids.join(", ")
}

fn advice(members: &[MemberLevel]) -> String {
    if members.is_empty() {
        return "run `muster cluster finish-upgrade`".to_owned();
    }
    let advice = members.iter().map(|MemberLevel { id, level, .. }| match level {
        Some(level) => format!("upgrade member {id}, which knows only level {level}"),
        None => format!("start or remove member {id}, which does not answer"),
    });
    advice.collect::<Vec<_>>().join("; ")
}

/// A proposal that failed, with what the caller needs to repeat it safely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedProposal {
    pub error: ProposeError,
    /// After [`ProposeError::OutcomeUnknown`]: the only term in which the command can be in the log. A state that contains an
    /// entry of a later term contains the command, or never will. `None` if the leader does not promise this.
    pub term: Option<u64>,
}

/// Why a membership change failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MemberChangeError {
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("{0}")]
    Refused(String),
}

impl HasKind for ProposeError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NoLeader { .. } => ErrorKind::NoLeader,
            Self::OutcomeUnknown { .. } => ErrorKind::OutcomeUnknown,
            Self::Overloaded { .. } => ErrorKind::Busy,
            Self::TooLarge { .. } => ErrorKind::TooLarge,
            Self::DiskFull { .. } => ErrorKind::DiskFull,
            Self::UpgradeNeeded { .. } => ErrorKind::UpgradeNeeded,
            Self::Stopped(_) => ErrorKind::NotReady,
        }
    }
}
