//! The interface between writes and the Raft group, so that tests need no Raft.

use bytes::Bytes;
use muster_consensus::{Committed, Consensus, FailedProposal, Level, MemberLevel, ProposeError};
use std::future::Future;
use std::pin::Pin;
use std::time::Instant;

pub(crate) type ProposalFuture<'a, T, E = ProposeError> = Pin<Box<dyn Future<Output = Result<T, E>> + Send + 'a>>;

/// The part of [`Consensus`] that a write needs. Tests use a stand-in without Raft.
pub(crate) trait Proposer: Send + Sync + 'static {
    fn propose(&self, command: Bytes, deadline: Instant) -> ProposalFuture<'_, Committed, FailedProposal>;
    fn read_barrier(&self, deadline: Instant) -> ProposalFuture<'_, u64>;
    fn member_levels(&self, deadline: Instant) -> ProposalFuture<'_, Vec<MemberLevel>>;
    fn founding_level(&self) -> Option<Level>;
    fn has_leader(&self) -> bool;

    /// See [`Consensus::lacks_writes`].
    fn lacks_writes(&self) -> bool {
        false
    }

    /// The id that the founders have chosen.
    fn cluster_id(&self) -> Option<u64> {
        None
    }

    /// Whether the newest level counts as recorded, so that the log of a test has only the commands of that test.
    fn assumes_newest_level(&self) -> bool {
        false
    }
}

impl Proposer for Consensus {
    fn propose(&self, command: Bytes, deadline: Instant) -> ProposalFuture<'_, Committed, FailedProposal> {
        Box::pin(self.attempt(command, deadline))
    }

    fn read_barrier(&self, deadline: Instant) -> ProposalFuture<'_, u64> {
        Box::pin(self.read_barrier(deadline))
    }

    fn member_levels(&self, deadline: Instant) -> ProposalFuture<'_, Vec<MemberLevel>> {
        Box::pin(self.member_levels(deadline))
    }

    fn founding_level(&self) -> Option<Level> {
        self.founding_level()
    }

    fn cluster_id(&self) -> Option<u64> {
        self.cluster_id()
    }

    fn lacks_writes(&self) -> bool {
        self.lacks_writes()
    }

    fn has_leader(&self) -> bool {
        self.status().leader.is_some()
    }
}
