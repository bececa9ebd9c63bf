//! What callers of [`Naming`](crate::Naming) need of the Raft group.

use muster_consensus::{Consensus, MemberChangeError, Status};
use muster_model::{Member, MemberId};
use std::future::Future;
use std::pin::Pin;
use std::time::Instant;

/// The answer to a change of the members.
pub type MemberChange<'a, T> = Pin<Box<dyn Future<Output = Result<T, MemberChangeError>> + Send + 'a>>;

/// The Raft group: its status and its members. [`Consensus`] implements it; tests use a stand-in without Raft.
pub trait RaftGroup: Send + Sync + 'static {
    fn status(&self) -> Status;
    /// See [`Consensus::is_behind`].
    fn is_behind(&self) -> bool {
        self.status().health.is_behind
    }
    /// See [`Consensus::check_disk`].
    fn check_disk(&self, deadline: Instant) -> Pin<Box<dyn Future<Output = ()> + Send + '_>>;
    /// See [`Consensus::add_member`].
    fn add_member(&self, member: Member, deadline: Instant) -> MemberChange<'_, ()>;
    /// See [`Consensus::remove_member`].
    fn remove_member(&self, member: MemberId, deadline: Instant) -> MemberChange<'_, ()>;
    /// See [`Consensus::transfer_leader`].
    fn transfer_leader(&self, to: Option<MemberId>, deadline: Instant) -> MemberChange<'_, MemberId>;
    /// See [`Consensus::give_up_writes`].
    fn give_up_writes(&self, deadline: Instant) -> MemberChange<'_, ()>;
}

impl RaftGroup for Consensus {
    fn status(&self) -> Status {
        self.status()
    }

    fn is_behind(&self) -> bool {
        self.is_behind()
    }

    fn check_disk(&self, deadline: Instant) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(self.check_disk(deadline))
    }

    fn add_member(&self, member: Member, deadline: Instant) -> MemberChange<'_, ()> {
        Box::pin(self.add_member(member, deadline))
    }

    fn remove_member(&self, member: MemberId, deadline: Instant) -> MemberChange<'_, ()> {
        Box::pin(self.remove_member(member, deadline))
    }

    fn transfer_leader(&self, to: Option<MemberId>, deadline: Instant) -> MemberChange<'_, MemberId> {
        Box::pin(self.transfer_leader(to, deadline))
    }

    fn give_up_writes(&self, deadline: Instant) -> MemberChange<'_, ()> {
        Box::pin(self.give_up_writes(deadline))
    }
}
