//! Chooses the row that a full history of configurations drops next (docs/adr/022-configurations.md).
//!
//! A *rollback row* is the last earlier main content of a configuration, or a gray version that its last write has replaced, or the
//! record of their removal. All other rows are *spare*. Invariants:
//!
//! - No rollback row is dropped while any configuration has a spare row.
//! - The main content and each gray version lose their oldest row first. A rollback relies on that to find a predecessor.
//! - The index depends only on the rows, not on the order of their arrival. So a member that has loaded a snapshot drops the same rows.
//!
//! All members must use the same rules and constants. A change needs a feature level.

use crate::proto::ConfigRecord;
use bytes::Bytes;
use prost::Message;
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use std::sync::Arc;

/// A row up to this size is small.
const SMALL_BYTES_MAX: u64 = 16 << 10;
/// Large rows cannot displace small rollback rows from this part of the budget. Otherwise one large row would cost hundreds of them.
const SMALL_SHARE: u64 = 8;

/// The main content, or a gray version by the checksum of its name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Branch {
    Main,
    Gray(u32),
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Row {
    key: Arc<str>,
    revision: u64,
    bytes: u64,
    branch: Branch,
    is_removal: bool,
}

/// The rows of one configuration, sorted by key, and so by number.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Rows(Vec<Row>);

impl Rows {
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.0.iter().map(|row| row.bytes).sum()
    }

    pub(crate) fn oldest_spare(&self) -> Option<&Arc<str>> {
        let last_write = self.0.iter().map(|row| row.revision).max()?;
        for (place, row) in self.0.iter().enumerate() {
            let branch_from_here = || self.0[place..].iter().filter(|other| other.branch == row.branch);
            let has_newer_content = branch_from_here().skip(1).any(|newer| !newer.is_removal);
            let is_branch_needed = row.branch == Branch::Main || branch_from_here().any(|it| it.revision == last_write);
            if has_newer_content || !is_branch_needed {
                return Some(&row.key);
            }
        }
        None
    }

    /// The entry in [`HistoryIndex::spare`].
    fn spare_entry(&self) -> Option<(u64, Arc<str>)> {
        Some((self.bytes(), Arc::clone(self.oldest_spare()?)))
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct HistoryIndex {
    /// By the key without its number.
    configs: RedBlackTreeMapSync<Arc<str>, Rows>,
    /// For each configuration with a spare row: the size of its history, and the key of the oldest such row.
    spare: RedBlackTreeSetSync<(u64, Arc<str>)>,
    /// Revision and key of the small rows and of the large rows, oldest first.
    small: RedBlackTreeSetSync<(u64, Arc<str>)>,
    large: RedBlackTreeSetSync<(u64, Arc<str>)>,
    small_bytes: u64,
}

impl HistoryIndex {
    /// Adds a row that takes `bytes` from the budget. Its key must be new.
    pub(crate) fn insert(&mut self, key: &Arc<str>, revision: u64, bytes: u64, value: &Bytes) {
        if bytes <= SMALL_BYTES_MAX {
            self.small.insert_mut((revision, Arc::clone(key)));
            self.small_bytes += bytes;
        } else {
            self.large.insert_mut((revision, Arc::clone(key)));
        }
        // A row that cannot be read has no content to go back to, like a removal.
        let record = ConfigRecord::decode(value.clone()).ok();
        let gray = record.as_ref().and_then(|record| record.gray.as_ref());
        let row = Row {
            key: Arc::clone(key),
            revision,
            bytes,
            branch: gray.map_or(Branch::Main, |gray| Branch::Gray(crc32fast::hash(gray.name.as_bytes()))),
            is_removal: record.is_none_or(|record| record.removed),
        };
        self.change_rows(key, |rows| {
            // The budget does not count spare capacity.
            rows.reserve_exact(1);
            rows.insert(rows.partition_point(|it| it.key < *key), row);
        });
    }

    pub(crate) fn remove(&mut self, key: &Arc<str>, revision: u64, bytes: u64) {
        if bytes <= SMALL_BYTES_MAX {
            self.small.remove_mut(&(revision, Arc::clone(key)));
            self.small_bytes -= bytes;
        } else {
            self.large.remove_mut(&(revision, Arc::clone(key)));
        }
        self.change_rows(key, |rows| {
            rows.remove(rows.partition_point(|it| it.key < *key));
            rows.shrink_to_fit();
        });
    }

    fn change_rows(&mut self, key: &str, change: impl FnOnce(&mut Vec<Row>)) {
        let folder = key.rsplit_once('/').map_or(key, |(folder, _)| folder);
        if !self.configs.contains_key(folder) {
            self.configs.insert_mut(folder.into(), Rows(Vec::with_capacity(1)));
        }
        let rows = self.configs.get_mut(folder).expect("it has just been inserted");
        if let Some(entry) = rows.spare_entry() {
            self.spare.remove_mut(&entry);
        }
        change(&mut rows.0);
        if let Some(entry) = rows.spare_entry() {
            self.spare.insert_mut(entry);
        }
        if rows.0.is_empty() {
            self.configs.remove_mut(folder);
        }
    }

    /// `folder` is the key of a row without the last slash and the number.
    pub(crate) fn rows_in(&self, folder: &str) -> Option<&Rows> {
        self.configs.get(folder)
    }

    pub(crate) fn oldest(&self) -> Option<&Arc<str>> {
        let oldest_of_each = self.small.first().into_iter().chain(self.large.first());
        oldest_of_each.min().map(|(_, key)| key)
    }

    pub(crate) fn next_to_drop(&self, budget: u64) -> Option<&Arc<str>> {
        if let Some((_, of_largest_history)) = self.spare.last() {
            return Some(of_largest_history);
        }
        // Rollback rows go by age. By size, the change that somebody has just made could be the first one that cannot be undone.
        match self.large.first() {
            Some((_, oldest_large)) if self.small_bytes <= budget / SMALL_SHARE => Some(oldest_large),
            _ => self.oldest(),
        }
    }

    /// The size up to which the next rollback rows are all kept.
    pub(crate) fn room(&self, budget: u64) -> u64 {
        budget - self.small_bytes.min(budget / SMALL_SHARE)
    }
}
