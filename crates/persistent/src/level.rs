//! The feature level that each command needs, and how the level of the cluster rises (docs/adr/019-feature-level.md).
//!
//! The level is a record of the key-value table. So it needs no format of its own, the second release keeps it, and a state
//! of level 1 has no trace of it.

use crate::command::Action;
use crate::key_values::{KeyValues, Transaction};
use crate::state::ReplicatedState;
use crate::{Persistent, Rejection, WriteError};
use muster_consensus::{Level, MemberLevel, ProposeError};
use muster_model::{Selector, ServiceSettings};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

/// The key of the level. Its value is a decimal number.
pub(crate) const KEY: &str = "cluster/level";
/// Pause between two attempts of [`Persistent::settle_level`].
const SETTLE_EVERY: Duration = Duration::from_millis(500);
/// Timeout for one of these attempts.
const SETTLE_WITHIN: Duration = Duration::from_secs(5);

impl Action {
    /// Returns the lowest level at which all programs apply this action in the same way. An older program ignores a field
    /// that it does not know, so a new field needs a level just as a new action does.
    pub(crate) fn level(&self) -> Level {
        let second_if = |is_used| if is_used { Level::SECOND } else { Level::FIRST };
        match self {
            Action::Deregister(..) | Action::DeleteService(_) | Action::SetCluster(..) | Action::SetSwitch(..) => {
                Level::FIRST
            }
            Action::Register(_, instance) => second_if(instance.edited.is_some()),
            Action::Edit(_, _, edit) => second_if(edit.reset || edit.by.is_some()),
            Action::CreateService(_, settings) | Action::UpdateService { settings, .. } => {
                second_if(has_selector(settings))
            }
            Action::Transact(transaction) => {
                let of_level = transaction.writes.iter().filter(|write| write.key == KEY);
                let raised = of_level.filter_map(|write| parse(write.value.as_ref()?));
                raised.fold(Level::SECOND, Level::max)
            }
        }
    }
}

fn has_selector(settings: &ServiceSettings) -> bool {
    settings.selector != Selector::None
}

fn parse(value: &[u8]) -> Option<Level> {
    str::from_utf8(value).ok()?.parse().ok().map(Level)
}

fn recorded(values: &KeyValues) -> Level {
    let recorded = values.get(KEY).and_then(|held| parse(&held.value));
    recorded.unwrap_or(Level::FIRST).max(Level::FIRST)
}

impl ReplicatedState {
    /// Returns the level that a program must know to use this state. The second release does not record its level, but what
    /// only it can write proves it. May look at every instance.
    pub(crate) fn level(&self) -> Level {
        let is_second = self.key_values.len() > 0
            || self.services().any(|(_, service)| {
                has_selector(&service.settings) || service.instances.values().any(|it| it.edited.is_some())
            });
        let proven = if is_second { Level::SECOND } else { Level::FIRST };
        proven.max(recorded(&self.key_values))
    }
}

/// The levels of a store.
pub(crate) struct Levels {
    /// The highest level of anything that the store has held.
    used: AtomicU32,
    known: AtomicU32,
}

impl Levels {
    pub(crate) fn new(used: Level) -> Self {
        Self {
            used: AtomicU32::new(used.0),
            known: AtomicU32::new(Level::NEWEST.0),
        }
    }

    pub(crate) fn used(&self) -> Level {
        Level(self.used.load(Ordering::Acquire))
    }

    pub(crate) fn raise(&self, level: Level) {
        self.used.fetch_max(level.0, Ordering::AcqRel);
    }

    pub(crate) fn known(&self) -> Level {
        Level(self.known.load(Ordering::Acquire))
    }

    /// Checks that this program may use something of `level`.
    pub(crate) fn check(&self, level: Level) -> Result<(), String> {
        match self.known() {
            known if level > known => Err(format!("feature level {level}, this node knows {known}")),
            _ => Ok(()),
        }
    }
}

impl Persistent {
    /// Lets this member behave like a program that knows `level` and no higher one. For simulations. Call it before Raft starts.
    pub fn limit_level(&self, level: Level) {
        self.store().levels.known.fetch_min(level.0, Ordering::AcqRel);
    }

    /// Raises the level of the cluster to the highest one that this program knows, and returns it. Afterwards no member can go
    /// back to an older program.
    ///
    /// # Errors
    /// [`ProposeError::UpgradeNeeded`], and the other errors of a write.
    pub async fn finish_upgrade(&self, deadline: Instant) -> Result<Level, WriteError> {
        let level = self.store().levels.known();
        self.require(level, deadline).await.map(|()| level)
    }

    /// Gives a cluster that this process has bootstrapped the highest level that all founders know. Does nothing in any other one.
    ///
    /// # Errors
    /// [`WriteError`].
    pub async fn record_founding_level(&self, deadline: Instant) -> Result<(), WriteError> {
        self.require(self.founding_level(), deadline).await
    }

    /// Raises a cluster of level 1 that has nothing to lose by it: a new one, and one that is upgraded from the second release,
    /// whose members use level 2 without asking. Returns when the level has risen, or when all members run a later release.
    pub async fn settle_level(self) {
        while self.store().levels.used() == Level::FIRST {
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
        founding.unwrap_or(Level::FIRST)
    }

    /// Returns the highest level that all members are certain to know.
    fn certain_level(&self) -> Level {
        self.store().levels.used().max(self.founding_level())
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
        match action.level() {
            needed if self.has_recorded(needed) => Ok(()),
            // Boxed, because it is rare, and would enlarge the future of every write.
            needed => Box::pin(self.require(needed, deadline)).await,
        }
    }

    /// Returns when the state records at least `needed`. The record comes before the first command of that level, so that the
    /// leader keeps that command from an old program that has come back meanwhile.
    async fn require(&self, needed: Level, deadline: Instant) -> Result<(), WriteError> {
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
            let raise = Transaction::put_if(KEY.to_owned(), revision, level.to_string().into());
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
