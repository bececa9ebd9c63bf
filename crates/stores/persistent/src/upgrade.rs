//! Raises the feature level of the cluster (docs/adr/019-feature-level.md).
//!
//! | to | when | who must know the level |
//! | --- | --- | --- |
//! | [`Level::PREVIOUS`] | by itself, before the first write | a majority of the voters |
//! | the level of the founders | by itself, in a new cluster | all founders have said so |
//! | [`Level::NEWEST`] | only with [`Persistent::finish_upgrade`] | every member |
//!
//! The record of a level comes before the first command that needs it. So the leader keeps that command from an older binary.

use crate::command::Action;
use crate::key_values::Transaction;
use crate::level::{CLUSTER_ID_KEY, KEY, recorded};
use crate::{Persistent, Rejection, WriteError};
use muster_consensus::{Level, MemberLevel, ProposeError};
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
    /// back to the previous release.
    ///
    /// # Errors
    /// [`ProposeError::UpgradeNeeded`], and the other errors of a write.
    pub async fn finish_upgrade(&self, deadline: Instant) -> Result<Level, WriteError> {
        let level = self.store().levels.known();
        self.raise(|| level, deadline).await.map(|()| level)
    }

    /// Records the level that the cluster gets without an operator, unless it has that level.
    ///
    /// # Errors
    /// [`ProposeError::UpgradeNeeded`], and the other errors of a write.
    pub async fn record_level(&self, deadline: Instant) -> Result<(), WriteError> {
        self.raise(|| self.lowest_level(), deadline).await
    }

    /// Repeats [`Persistent::record_level`] until it succeeds.
    pub async fn settle_level(self) {
        let clock = self.store().hybrid().clock();
        while let Err(error) = self.record_level(clock.now() + SETTLE_WITHIN).await {
            tracing::debug!(%error, "cannot record the feature level yet");
            tokio::time::sleep(SETTLE_EVERY).await;
        }
    }

    /// Returns when `action` is safe to propose. No action ends the way back to the previous release.
    pub(crate) async fn prepare(&self, action: &Action, deadline: Instant) -> Result<(), WriteError> {
        if !self.has_recorded(Level::PREVIOUS) {
            // Boxed, because it is rare, and would enlarge the future of every write.
            Box::pin(self.record_level(deadline)).await?;
        }
        match action.level() {
            needed if needed <= Level::PREVIOUS || self.has_recorded(needed) => Ok(()),
            needed => Err(ProposeError::UpgradeNeeded {
                needed,
                members: Vec::new(),
            }
            .into()),
        }
    }

    /// The level that all founders know, if this process has founded the cluster.
    fn founding_level(&self) -> Option<Level> {
        self.proposer().ok()?.founding_level()
    }

    fn lowest_level(&self) -> Level {
        self.founding_level().unwrap_or(Level::FIRST).max(Level::PREVIOUS)
    }

    fn has_recorded(&self, level: Level) -> bool {
        recorded(&self.store().key_values()) >= level
            || self.proposer().is_ok_and(|proposer| proposer.assumes_newest_level())
    }

    /// Returns when the state records the level `needed`, which rises if this process founds the cluster meanwhile.
    async fn raise(&self, needed: impl Fn() -> Level, deadline: Instant) -> Result<(), WriteError> {
        while !self.has_recorded(needed()) {
            // This member may only lag, or another one may have raised the level first.
            self.read_barrier(deadline).await?;
            let (values, level) = (self.store().key_values(), needed());
            if recorded(&values) >= level {
                break;
            }
            if self.founding_level() < Some(level) {
                // An earlier answer does not count: the member may have gone back since.
                check_members(level, self.proposer()?.member_levels(deadline).await?)?;
            }
            let revision = values.get(KEY).map(|held| held.revision);
            let mut raise = Transaction::put_if(KEY.to_owned(), revision, level.to_string().into());
            if values.get(CLUSTER_ID_KEY).is_none() {
                let id = self.proposer()?.cluster_id().unwrap_or_else(muster_storage::random_id);
                let name = Transaction::put_if(CLUSTER_ID_KEY.to_owned(), None, id.to_string().into());
                raise.conditions.extend(name.conditions);
                raise.writes.extend(name.writes);
            }
            match self.commit(Action::Transact(raise), deadline).await {
                Ok(_) => break,
                Err(WriteError::Rejected(Rejection::ConditionFailed)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Decides whether the cluster may rise to `needed`.
fn check_members(needed: Level, members: Vec<MemberLevel>) -> Result<(), ProposeError> {
    let (knowing, lacking): (Vec<_>, Vec<_>) = members.into_iter().partition(|it| it.level >= Some(needed));
    let voters = |members: &[MemberLevel]| members.iter().filter(|it| it.is_voter).count();
    // A member below the previous release is refused anyway. But a majority of them would stop at the entry, and their cluster with them.
    let is_majority_enough = needed <= Level::PREVIOUS;
    if lacking.is_empty() || is_majority_enough && voters(&knowing) > voters(&lacking) {
        return Ok(());
    }
    Err(ProposeError::UpgradeNeeded {
        needed,
        members: lacking,
    })
}
