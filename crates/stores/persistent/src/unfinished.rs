//! Records the restores that have begun and not ended. A restore needs many writes, so a failure leaves a part of a backup in the cluster.
//!
//! ```text
//! cluster/restore/STAMP/all       the time at which the restore of the backup with this stamp began
//! cluster/restore/STAMP/missing   the same for a restore that adds only what the cluster lacks
//! cluster/restore/awaited         `yes` while a new cluster waits for the backup of a lost one, and `no` afterwards
//! ```

use crate::key_values::{KeyValues, Transaction, Write};
use crate::{Persistent, WriteError};
use std::time::Instant;

pub(crate) const RESTORES: &str = "cluster/restore/";
pub(crate) const AWAITED: &str = "cluster/restore/awaited";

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

pub(crate) fn awaited(answer: &'static str) -> Write {
    Write {
        key: AWAITED.to_owned(),
        value: Some(answer.into()),
    }
}

/// A restore of everything also finishes one that has added only what was missing. Only it brings the accounts, and so ends the wait.
pub(crate) fn end(table: &KeyValues, last_change_ms: u64, only_missing: bool) -> Transaction {
    let mut keys = vec![key(last_change_ms, only_missing), key(last_change_ms, true)];
    keys.dedup();
    let mut end = transaction(keys.into_iter().map(|key| (key, None)));
    end.writes
        .extend((table.awaits_restore() && !only_missing).then(|| awaited("no")));
    end
}

impl KeyValues {
    /// Returns the revision at which an unfinished restore began.
    pub(crate) fn restore_beginning(&self, last_change_ms: u64, only_missing: bool) -> Option<u64> {
        Some(self.get(&key(last_change_ms, only_missing))?.revision)
    }

    /// Whether the cluster stands in for a lost one, and does not have its data yet.
    pub fn awaits_restore(&self) -> bool {
        self.get(AWAITED).is_some_and(|held| *held.value == *b"yes")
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
        let unfinished = table.unfinished_restores();
        if !unfinished.is_empty() {
            let keys = unfinished
                .iter()
                .map(|it| (key(it.last_change_ms, it.only_missing), None));
            let removal = transaction(keys);
            self.transact(removal, deadline).await?;
        }
        Ok(unfinished)
    }
}
