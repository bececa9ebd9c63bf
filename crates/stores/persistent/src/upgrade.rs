//! Raises the feature level of the cluster: when a write needs it, when an operator asks for it, and in a new cluster.

use crate::command::Action;
use crate::key_values::Transaction;
use crate::level::{CLUSTER_ID_KEY, KEY, recorded};
use crate::{Persistent, Rejection, WriteError};
use muster_consensus::{Level, MemberLevel, ProposeError};
use muster_model::NamePolicy;
use std::time::{Duration, Instant};

/// Pause between two attempts of [`Persistent::settle_level`].
const SETTLE_EVERY: Duration = Duration::from_millis(500);
/// Timeout for one of these attempts.
const SETTLE_WITHIN: Duration = Duration::from_secs(5);

impl Persistent {
    /// Lets this member behave like a binary that knows `level` and no higher one. For simulations. Call it before Raft starts.
    pub fn limit_level(&self, level: Level) {
        self.store().levels.limit(level);
    }

    /// Raises the level of the cluster to the highest one that this binary knows, and returns it. Afterwards no member can go
    /// back to an older binary.
    ///
    /// # Errors
    /// [`ProposeError::UpgradeNeeded`], and the other errors of a write.
    pub async fn finish_upgrade(&self, deadline: Instant) -> Result<Level, WriteError> {
        let level = self.store().levels.known();
        self.require(level, deadline).await.map(|()| level)
    }

    /// Gives a cluster that this process has bootstrapped the highest level that all founders know. Does nothing in any other one.
    pub async fn record_founding_level(&self, deadline: Instant) -> Result<(), WriteError> {
        self.require(self.founding_level(), deadline).await
    }

    /// Raises a cluster of level 1 that has nothing to lose by it: a new one, and one that is upgraded from the second release,
    /// whose members use level 2 without asking. Returns when the level has risen, or when all members run a later release.
    pub async fn settle_level(self) {
        // A member that has come late to the founding is certain only of level 5, and may record that level first. A higher level
        // that is rejected then counts as used, but only a recorded one outlasts a snapshot.
        while self.store().levels.used() < Level::SECOND || !self.has_recorded(self.founding_level()) {
            let deadline = self.store().hybrid().clock().now() + SETTLE_WITHIN;
            match self.try_to_settle(deadline).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::debug!(%error, "cannot settle the feature level yet"),
            }
            tokio::time::sleep(SETTLE_EVERY).await;
        }
    }

    async fn try_to_settle(&self, deadline: Instant) -> Result<bool, WriteError> {
        let members = self.proposer()?.member_levels(deadline).await?;
        self.record_founding_level(deadline).await?;
        let lowest = members.iter().map(|member| member.level).min().flatten();
        if lowest == Some(Level::SECOND) {
            self.require(Level::SECOND, deadline).await?;
        }
        Ok(lowest >= Some(Level::SECOND))
    }

    fn founding_level(&self) -> Level {
        let founding = self.proposer().ok().and_then(|proposer| proposer.founding_level());
        founding.unwrap_or(Level::FIRST).min(self.store().levels.known())
    }

    /// Returns the highest level that all members are certain to know.
    pub fn certain_level(&self) -> Level {
        self.store().levels.used().max(self.founding_level())
    }

    /// Returns the policy of a node with this value of the setting `naming.relaxed_names`.
    pub fn name_policy(&self, is_relaxed: bool) -> NamePolicy {
        let is_upgraded = self.certain_level() >= Level::SEVENTH;
        NamePolicy {
            is_relaxed,
            is_upgraded,
        }
    }

    /// Makes `action` safe to propose: raises the level of the cluster if the action needs that.
    pub(crate) async fn prepare(&self, action: &mut Action, deadline: Instant) -> Result<(), WriteError> {
        // The first release edits instances, too. So an edit works at its level, as it does there: without a mark.
        if let Action::Edit(_, _, edit) = action
            && !edit.reset
            && self.certain_level() == Level::FIRST
        {
            edit.by = None;
        }
        // Older members store such a health check, but cannot run it. So it needs the level, although its command does not.
        let needed = match &*action {
            Action::SetCluster(_, _, cluster) if cluster.checker.needs_level_7() => Level::SEVENTH,
            Action::CreateService(_, settings) if settings.needs_level_7() => Level::SEVENTH,
            action => action.level(),
        };
        match needed {
            needed if self.has_recorded(needed) => Ok(()),
            // Boxed, because it is rare, and would enlarge the future of every write.
            needed => Box::pin(self.require(needed, deadline)).await,
        }
    }

    /// Returns when the state records at least `needed`. The record comes before the first command of that level, so that the
    /// leader keeps that command from an old binary that has come back meanwhile. Call it before you store a value
    /// that binaries of a lower level would misread.
    ///
    /// # Errors
    /// [`ProposeError::UpgradeNeeded`], and the other errors of a write.
    pub async fn require(&self, needed: Level, deadline: Instant) -> Result<(), WriteError> {
        while !self.has_recorded(needed) {
            let level = needed.max(self.founding_level());
            if level > self.certain_level() {
                self.check_members(level, deadline).await?;
            }
            let values = self.store().key_values();
            if recorded(&values) >= needed {
                break;
            }
            let revision = values.get(KEY).map(|held| held.revision);
            let mut raise = Transaction::put_if(KEY.to_owned(), revision, level.to_string().into());
            if level >= Level::FIFTH && values.get(CLUSTER_ID_KEY).is_none() {
                let id = self.proposer()?.cluster_id().unwrap_or_else(muster_storage::random_id);
                let name = Transaction::put_if(CLUSTER_ID_KEY.to_owned(), None, id.to_string().into());
                raise.conditions.extend(name.conditions);
                raise.writes.extend(name.writes);
            }
            match self.commit(Action::Transact(raise), deadline).await {
                Ok(_) => break,
                // Another member has raised it.
                Err(WriteError::Rejected(Rejection::ConditionFailed)) => drop(self.read_barrier(deadline).await?),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn has_recorded(&self, level: Level) -> bool {
        level == Level::FIRST
            || recorded(&self.store().key_values()) >= level
            || self.proposer().is_ok_and(|proposer| proposer.assumes_newest_level())
    }

    /// Checks that every member knows `needed`. An earlier answer does not count: the member may have gone back since.
    async fn check_members(&self, needed: Level, deadline: Instant) -> Result<(), ProposeError> {
        let mut members = self.proposer()?.member_levels(deadline).await?;
        members.retain(|MemberLevel { level, .. }| *level < Some(needed));
        // This member has caught up meanwhile, so its state may prove more than before.
        if members.is_empty() || self.store().levels.used() >= needed {
            return Ok(());
        }
        Err(ProposeError::UpgradeNeeded { needed, members })
    }
}
