//! The life of the cluster's id at one member (docs/adr/032-cluster-id.md).
//!
//! ```text
//! Unknown ──> Proposed ──> Settled       a founder
//! Unknown ──> Repeated ──> Settled       a founder that has not heard all others
//! Unknown ───────────────> Settled       a member that the leader admits
//! Unknown ──> Absent ──> Spreading ──> Settled       a member of a cluster that begins below feature level 5
//! ```
//!
//! Invariant: an id that a member has recorded beside a log never changes.
//!
//! The file `identity`, the gate of the transport and the answer to a hello only show this state. `founding.rs` decides the steps from
//! `Unknown`, and `unnamed.rs` those from `Absent`.

use crate::start_mode::StartMode;
use crate::wire::HelloResponse;
use muster_storage::Identity;
use muster_transport::Affiliation;

/// What a member knows about the id of its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ClusterId {
    /// The member has an empty folder, and belongs to no cluster yet.
    Unknown,
    /// As `Unknown`, but the member would found the cluster with this id. It is only in memory, and can still change.
    Proposed(u64),
    /// As `Proposed`, but the member has not heard all founders, and only confirms the proposal of another one.
    Repeated(u64),
    /// The member belongs to a cluster below feature level 5, which has no id.
    Absent,
    /// The member has recorded the id. Other members may not have it yet, so nodes without an id are still accepted.
    Spreading(u64),
    /// All members have the id.
    Settled(u64),
}

/// What a founder answers to the others before it belongs to a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Proposal {
    Own(u64),
    Repeated(u64),
    Nothing,
}

impl ClusterId {
    /// Returns the state of a member that starts with `identity` in its folder.
    pub(crate) fn at_start(mode: StartMode, identity: &Identity) -> Self {
        let recorded = Self::recorded(identity.cluster, identity.is_strict);
        match (mode, recorded) {
            // A member that has set its log aside keeps its cluster.
            (StartMode::Join, Some(recorded)) if identity.lost_log => recorded,
            // A folder that has never held a log belongs to no cluster, even if one had admitted it.
            (StartMode::Join, _) => Self::Unknown,
            (_, Some(recorded)) => recorded,
            (_, None) => Self::Absent,
        }
    }

    /// Returns the state of the member that has sent `answer`.
    pub(crate) fn of_answer(answer: &HelloResponse) -> Self {
        if let Some(recorded) = Self::recorded(answer.cluster_id, answer.is_strict) {
            return recorded;
        }
        if answer.has_history || !answer.is_empty {
            return Self::Absent;
        }
        match answer.proposed_id {
            Some(id) if answer.is_proposal_repeated => Self::Repeated(id),
            Some(id) => Self::Proposed(id),
            None => Self::Unknown,
        }
    }

    fn recorded(id: Option<u64>, is_strict: bool) -> Option<Self> {
        id.map(if is_strict { Self::Settled } else { Self::Spreading })
    }

    /// Returns the id, if the member has recorded one.
    pub(crate) fn id(self) -> Option<u64> {
        match self {
            Self::Spreading(id) | Self::Settled(id) => Some(id),
            Self::Unknown | Self::Proposed(_) | Self::Repeated(_) | Self::Absent => None,
        }
    }

    pub(crate) fn proposal(self) -> Option<u64> {
        match self {
            Self::Proposed(id) | Self::Repeated(id) => Some(id),
            _ => None,
        }
    }

    /// Returns the state after the member has changed its proposal. A member that belongs to a cluster proposes nothing.
    pub(crate) fn proposing(self, proposal: Proposal) -> Self {
        match self {
            Self::Unknown | Self::Proposed(_) | Self::Repeated(_) => match proposal {
                Proposal::Own(id) => Self::Proposed(id),
                Proposal::Repeated(id) => Self::Repeated(id),
                Proposal::Nothing => Self::Unknown,
            },
            Self::Absent | Self::Spreading(_) | Self::Settled(_) => self,
        }
    }

    pub(crate) fn is_settled(self) -> bool {
        matches!(self, Self::Settled(_))
    }

    /// Returns the state after members in the state `theirs` have admitted this member.
    pub(crate) fn admitted_by(self, theirs: Self) -> Self {
        match (self, theirs) {
            (_, Self::Spreading(_) | Self::Settled(_)) => theirs,
            // They have not applied the id yet.
            (Self::Spreading(_) | Self::Settled(_), _) => self,
            _ => Self::Absent,
        }
    }

    /// Returns what the transport checks on each call.
    pub(crate) fn affiliation(self) -> Affiliation {
        match self {
            Self::Unknown | Self::Proposed(_) | Self::Repeated(_) => Affiliation::Pending,
            Self::Absent => Affiliation::Unnamed,
            Self::Spreading(id) => Affiliation::Named { id, is_strict: false },
            Self::Settled(id) => Affiliation::Named { id, is_strict: true },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ClusterId::{Absent, Settled, Spreading, Unknown};
    use super::*;

    #[test]
    fn a_folder_has_the_id_of_its_file_only_if_it_has_had_a_log() {
        for (mode, cluster, is_strict, lost_log, expected) in [
            (StartMode::Join, None, false, false, Unknown),
            (StartMode::Join, Some(7), true, false, Unknown),
            (StartMode::Join, None, false, true, Unknown),
            (StartMode::Join, Some(7), true, true, Settled(7)),
            (StartMode::Follow, None, false, false, Absent),
            (StartMode::CatchUp, Some(7), false, false, Spreading(7)),
            (StartMode::Lead, Some(7), true, false, Settled(7)),
        ] {
            let identity = Identity {
                member: 1,
                marker: 2,
                rejoining: false,
                lost_log,
                discards_log: false,
                incomplete: false,
                is_removed: false,
                cluster,
                is_strict,
            };
            assert_eq!(ClusterId::at_start(mode, &identity), expected, "{mode:?} {identity:?}");
        }
    }

    #[test]
    fn an_admitted_member_takes_the_id_of_the_others_and_never_loses_its_own() {
        assert_eq!(Unknown.admitted_by(Settled(7)), Settled(7));
        assert_eq!(Unknown.admitted_by(Absent), Absent);
        assert_eq!(Spreading(7).admitted_by(Absent), Spreading(7));
    }
}
