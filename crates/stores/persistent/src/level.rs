//! The feature level that each command needs, and the level of a state (docs/adr/019-feature-level.md).
//!
//! The level is a record of the key-value table, so it needs no format of its own.

use crate::command::Action;
use crate::key_values::KeyValues;
use crate::old_logs::OldRules;
use muster_consensus::Level;
use std::sync::atomic::{AtomicU32, Ordering};

/// The key of the level. Its value is a decimal number.
pub(crate) const KEY: &str = "cluster/level";
/// The key of the cluster's id, a decimal number.
pub const CLUSTER_ID_KEY: &str = "site/id";

impl Action {
    /// Returns the level that the cluster must have, or [`Level::FIRST`] if the previous release applies this action in the same way.
    /// A binary ignores a field that it does not know, so a new field needs [`Level::NEWEST`] just as a new action does.
    pub(crate) fn level(&self) -> Level {
        match self {
            Action::Transact(transaction) => {
                let of_level = transaction.writes.iter().filter(|write| write.key == KEY);
                let raised = of_level.filter_map(|write| parse(write.value.as_ref()?));
                raised.fold(Level::FIRST, Level::max)
            }
            Action::KeepExisting(action) => action.level(),
            Action::Register(..)
            | Action::Deregister(..)
            | Action::Edit(..)
            | Action::CreateService(..)
            | Action::UpdateService { .. }
            | Action::DeleteService(_)
            | Action::SetCluster(..)
            | Action::SetSwitch(..)
            | Action::Configure(_)
            | Action::RestoreConfigs(_)
            | Action::CopyConfigs(_) => Level::FIRST,
        }
    }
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
    let has_id = !OldRules::at(recorded(values)).has_no_id;
    let held = values.get(CLUSTER_ID_KEY).filter(|_| has_id)?;
    str::from_utf8(&held.value).ok()?.parse().ok()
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
