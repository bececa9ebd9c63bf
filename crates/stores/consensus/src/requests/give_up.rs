//! The operator's step that gives up missing writes, so that the members that run can elect a leader.

use crate::disk_io::blocking;
use crate::error::MemberChangeError;
use crate::node::Node;
use crate::wire::{self, Operation, Outcome};
use muster_model::MemberId;
use muster_storage::Position;
use std::io;
use std::time::Instant;

impl Node {
    /// See [`Consensus::give_up_writes`](crate::Consensus::give_up_writes).
    pub(crate) async fn give_up_writes(&self, deadline: Instant) -> Result<(), MemberChangeError> {
        let Some(missing) = self.votes.missing().filter(|_| self.leader.leader().is_none()) else {
            let reason = "nothing was changed, because no election waits for missing writes";
            return Err(MemberChangeError::Refused(reason.to_owned()));
        };
        let request = Operation::GiveUpWrites((&wire::log_id(missing.entry)).into());
        let mut requiring: Vec<_> = missing.requiring.into_iter().map(MemberId).collect();
        // This member comes last, because it stops afterwards.
        requiring.sort_by_key(|member| *member == self.local());
        for member in requiring {
            let outcome = match member == self.local() {
                true => self.stop_requiring(missing.entry),
                false => self.ask_member(member, request.clone(), deadline).await,
            };
            if !matches!(outcome, Outcome::Member(_)) {
                return Err(MemberChangeError::Refused(format!(
                    "member {member} has not given up the writes: look at `muster doctor` again"
                )));
            }
        }
        Ok(())
    }

    /// Restarts this member without its requirement, unless it has learned more than the operator knew.
    pub(crate) fn stop_requiring(&self, up_to: Position) -> Outcome {
        let required = self.votes.required_entry();
        if self.leader.leader().is_some() || required > Some(up_to) {
            return Outcome::NotDone(());
        }
        if required.is_some() {
            self.votes.give_up();
            let reason = format!(
                "the operator has given up the missing writes up to entry {}",
                up_to.index
            );
            self.fatal.reload(reason);
        }
        Outcome::Member(self.local().0)
    }

    /// Removes the stored requirements, if the operator has given them up. Call this after the stop.
    pub(crate) async fn forget_given_up_writes(&self) -> io::Result<()> {
        if !self.votes.is_giving_up() {
            return Ok(());
        }
        let log = self.log.clone();
        blocking(move || log.store_lacked_commit(None).and_then(|()| log.end_doubt())).await
    }
}
