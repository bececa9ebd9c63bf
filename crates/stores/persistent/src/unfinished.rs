//! Records the restores that have begun and not ended. A restore needs many writes, so a failure leaves a part of a backup in the cluster.
//!
//! ```text
//! cluster/restore/STAMP/all       the time at which the restore of the backup with this stamp began
//! cluster/restore/STAMP/missing   the same for a restore that adds only what the cluster lacks
//! ```

use crate::key_values::{KeyValues, Transaction, Write};
use crate::{Persistent, WriteError};
use std::time::Instant;

pub(crate) const RESTORES: &str = "cluster/restore/";

/// A restore that runs, or that was interrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct UnfinishedRestore {
    /// The time of the last change in the backup, which identifies it.
    pub last_change_ms: u64,
    pub begun_ms: u64,
    pub only_missing: bool,
}

fn key(last_change_ms: u64, only_missing: bool) -> String {
    let kind = if only_missing { "missing" } else { "all" };
    format!("{RESTORES}{last_change_ms}/{kind}")
}

fn transaction(writes: impl IntoIterator<Item = (String, Option<u64>)>) -> Transaction {
    let write = |(key, time): (String, Option<u64>)| Write {
        key,
        value: time.map(|time| time.to_string().into()),
    };
    Transaction {
        conditions: Vec::new(),
        writes: writes.into_iter().map(write).collect(),
    }
}

pub(crate) fn beginning(last_change_ms: u64, only_missing: bool, at_ms: u64) -> Transaction {
    transaction([(key(last_change_ms, only_missing), Some(at_ms))])
}

/// A restore of everything also finishes one that has added only what was missing.
pub(crate) fn end(last_change_ms: u64, only_missing: bool) -> Transaction {
    let mut keys = vec![key(last_change_ms, only_missing), key(last_change_ms, true)];
    keys.dedup();
    transaction(keys.into_iter().map(|key| (key, None)))
}

impl KeyValues {
    /// Returns the revision at which an unfinished restore began.
    pub(crate) fn restore_beginning(&self, last_change_ms: u64, only_missing: bool) -> Option<u64> {
        Some(self.get(&key(last_change_ms, only_missing))?.revision)
    }

    pub fn unfinished_restores(&self) -> Vec<UnfinishedRestore> {
        let parse = |key: &str, value: &[u8]| {
            let (stamp, kind) = key.strip_prefix(RESTORES)?.split_once('/')?;
            Some(UnfinishedRestore {
                last_change_ms: stamp.parse().ok()?,
                begun_ms: str::from_utf8(value).ok()?.parse().ok()?,
                only_missing: kind == "missing",
            })
        };
        let records = self.starting_with(RESTORES);
        records.filter_map(|(key, held)| parse(key, &held.value)).collect()
    }
}

impl Persistent {
    /// Forgets all unfinished restores, and returns them. What they have written stays.
    pub async fn dismiss_restores(&self, deadline: Instant) -> Result<Vec<UnfinishedRestore>, WriteError> {
        self.read_barrier(deadline).await?;
        let table = self.table();
        let removal = transaction(table.starting_with(RESTORES).map(|(key, _)| (key.to_string(), None)));
        if !removal.writes.is_empty() {
            self.transact(removal, deadline).await?;
        }
        Ok(table.unfinished_restores())
    }
}
