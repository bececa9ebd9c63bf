//! The feature level that each command needs, and the level of a state (docs/adr/019-feature-level.md).
//!
//! The level is a record of the key-value table. So it needs no format of its own, the second release keeps it, and a state
//! of level 1 has no trace of it.

use crate::command::Action;
use crate::key_values::KeyValues;
use crate::state::ReplicatedState;
use muster_consensus::Level;
use muster_model::{Selector, ServiceSettings};
use std::sync::atomic::{AtomicU32, Ordering};

/// The key of the level. Its value is a decimal number.
pub(crate) const KEY: &str = "cluster/level";
/// The key of the cluster's id, a decimal number. At level 4, only a cluster with sites has one, and only other sites use it.
pub const CLUSTER_ID_KEY: &str = "site/id";

impl Action {
    /// Returns the lowest level at which all binaries apply this action in the same way. An older binary ignores a field
    /// that it does not know, so a new field needs a level just as a new action does.
    pub(crate) fn level(&self) -> Level {
        if self.service().is_some_and(|service| service.check_plain().is_err()) {
            return Level::SEVENTH;
        }
        let second_if = |is_used| if is_used { Level::SECOND } else { Level::FIRST };
        match self {
            Action::Deregister(..) | Action::DeleteService(_) | Action::SetCluster(..) | Action::SetSwitch(..) => {
                Level::FIRST
            }
            Action::Register(_, instance) if instance.own_id().is_some() => Level::SIXTH,
            Action::Register(_, instance) => second_if(instance.edited.is_some()),
            Action::Edit(_, _, edit) => second_if(edit.reset || edit.by.is_some()),
            Action::CreateService(_, settings) | Action::UpdateService { settings, .. } => {
                second_if(has_selector(settings))
            }
            Action::Configure(write) if write.guard.is_some() || write.review.is_some() => Level::SIXTH,
            Action::Configure(write) if write.changes.iter().any(|change| change.annotation.is_some()) => Level::FOURTH,
            Action::Configure(_) | Action::RestoreConfigs(_) => Level::THIRD,
            Action::CopyConfigs(_) => Level::FOURTH,
            Action::KeepExisting(action) => action.level().max(Level::FOURTH),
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

/// Returns the level that the table records.
pub(crate) fn recorded(values: &KeyValues) -> Level {
    let recorded = values.get(KEY).and_then(|held| parse(&held.value));
    recorded.unwrap_or(Level::FIRST).max(Level::FIRST)
}

/// Returns the id that the members of the cluster check.
pub(crate) fn cluster_id(values: &KeyValues) -> Option<u64> {
    let held = values
        .get(CLUSTER_ID_KEY)
        .filter(|_| recorded(values) >= Level::FIFTH)?;
    str::from_utf8(&held.value).ok()?.parse().ok()
}

impl ReplicatedState {
    /// Returns the level that a binary must know to use this state. The second release does not record its level, but what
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

    pub(crate) fn limit(&self, known: Level) {
        self.known.fetch_min(known.0, Ordering::AcqRel);
    }

    /// Checks that this binary may use something of `level`.
    pub(crate) fn check(&self, level: Level) -> Result<(), String> {
        match self.known() {
            known if level > known => Err(format!("feature level {level}, this node knows {known}")),
            _ => Ok(()),
        }
    }
}
