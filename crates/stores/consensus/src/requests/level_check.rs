//! Finds out whether the level of the cluster may rise, and whether a member may join.

use crate::error::ProposeError;
use crate::level::{Level, MemberLevel};
use crate::node::Node;
use crate::raft::{current, is_voter};
use crate::wire::Outcome;
use futures_util::future::join_all;
use muster_model::MemberId;
use std::time::Instant;

impl Node {
    /// See [`Consensus::member_levels`](crate::Consensus::member_levels).
    pub(crate) async fn member_levels(&self, deadline: Instant) -> Result<Vec<MemberLevel>, ProposeError> {
        // Otherwise this member may not know all members.
        self.read_barrier(deadline).await?;
        let metrics = current(&self.raft);
        let membership = metrics.membership_config.membership();
        let asked = membership.nodes().map(|(id, _)| MemberId(*id)).map(|id| async move {
            let answer = tokio::time::timeout_at(deadline.into(), self.levels.ask(id)).await;
            let level = answer.ok().flatten();
            let is_voter = is_voter(membership, id.0);
            MemberLevel { id, is_voter, level }
        });
        Ok(join_all(asked).await)
    }

    /// Records the level that a founder has reported before the bootstrap.
    pub(crate) fn founder_knows(&self, founder: MemberId, level: u32) {
        if self.config.founders.iter().any(|member| member.id == founder) {
            self.founding.founder_levels.lock().insert(founder, Level(level));
        }
    }

    /// Returns the highest level that all founders know, if all have reported theirs.
    pub(crate) fn level_of_founders(&self) -> Option<Level> {
        self.founder_knows(self.local(), self.levels.known().0);
        let reported = self.founding.founder_levels.lock();
        let levels = self.config.founders.iter().map(|member| reported.get(&member.id));
        levels.min().flatten().copied()
    }

    /// As the leader: refuses a member that asks to join, if it does not know the level of the cluster.
    pub(crate) fn check_joining(&self, id: MemberId, level: Level) -> Result<(), Outcome> {
        if level >= self.levels.cluster() {
            self.levels.forget(id);
            return Ok(());
        }
        self.levels.report(id, level);
        Err(self.refuse_outdated(id, level))
    }

    pub(crate) fn refuse_outdated(&self, id: MemberId, level: Level) -> Outcome {
        Outcome::Refused(format!(
            "the cluster uses feature level {}, and member {id} knows only level {level}: start it with a newer program",
            self.levels.cluster()
        ))
    }
}
