//! Reads the Raft logs that were written below the newest feature level.
//!
//! Invariant: an entry gives the same state with every binary. So it is applied by the rules of the level that the state records at that
//! entry. This binary proposes nothing below level 7, but a node replays the entries after its last checkpoint.

use crate::key_values::{HISTORY, KeyValues};
use muster_consensus::Level;
use std::sync::Arc;

/// How the rules of a level differ from today's. All are `false` from level 8 on.
#[derive(Clone, Copy)]
pub(crate) struct OldRules {
    /// Configurations count against the size limit of the key-value table.
    pub(crate) counts_configs: bool,
    /// A configuration can have any number of gray versions.
    pub(crate) has_no_gray_limit: bool,
    /// The number of a version that the history has dropped can be used again.
    pub(crate) reuses_numbers: bool,
    /// An id in the table is only for other sites. The members do not check it.
    pub(crate) has_no_id: bool,
    /// A write without a guard is applied in spite of protections, which a restore can have brought.
    pub(crate) ignores_protections: bool,
    /// The history drops its oldest rows, and not those of the largest configurations.
    pub(crate) prunes_by_age: bool,
    /// All namespaces have one history, so one of them can displace all others.
    pub(crate) has_no_fair_shares: bool,
}

impl OldRules {
    pub(crate) fn at(Level(level): Level) -> Self {
        Self {
            counts_configs: level < 3,
            has_no_gray_limit: level < 4,
            reuses_numbers: level < 4,
            has_no_id: level < 5,
            ignores_protections: level < 6,
            prunes_by_age: level < 6,
            has_no_fair_shares: level < 8,
        }
    }
}

/// Returns the oldest rows that the history of `name` drops until `fits` accepts their count and bytes. Those of entry `index` stay.
pub(crate) fn rows_to_prune(
    table: &KeyValues,
    name: &str,
    index: u64,
    fits: impl Fn(usize, u64) -> bool,
) -> Vec<Arc<str>> {
    let prefix = format!("{HISTORY}{name}/");
    let rows = table.starting_with(&prefix);
    let mut rows: Vec<_> = rows
        .map(|(key, row)| (row.revision, key, row.history_bytes(key)))
        .collect();
    let (mut count, mut bytes) = (rows.len(), rows.iter().map(|(.., bytes)| bytes).sum::<u64>());
    rows.sort_unstable();
    let mut dropped = Vec::new();
    for (revision, key, size) in rows {
        if revision == index || fits(count, bytes) {
            break;
        }
        (count, bytes) = (count - 1, bytes - size);
        dropped.push(key.clone());
    }
    dropped
}
