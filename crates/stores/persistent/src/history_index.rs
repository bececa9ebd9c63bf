//! Chooses the row that a full history of configurations drops next (docs/adr/022-configurations.md).
//!
//! A *rollback row* is the last earlier main content of a configuration, or a gray version that its last write has replaced, or the
//! record of their removal. All other rows are *spare*. Invariants:
//!
//! - Only the namespace with the largest history loses rows. So each namespace keeps an equal share of the budget, if it needs that much.
//! - No rollback row is dropped while a configuration of the same namespace has a spare row.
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
/// Large rows cannot displace small rollback rows from this part of a history. Otherwise one large row would cost hundreds of them.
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

    /// The entry in [`Queues::spare`].
    fn spare_entry(&self) -> Option<(u64, Arc<str>)> {
        Some((self.bytes(), Arc::clone(self.oldest_spare()?)))
    }
}

/// A key with what sorts it.
type Queue = RedBlackTreeSetSync<(u64, Arc<str>)>;

/// The rows of one namespace, in the order in which they are dropped.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Queues {
    /// For each configuration with a spare row: the size of its history, and the key of the oldest such row.
    spare: Queue,
    /// Revision and key of the small rows and of the large rows, oldest first.
    small: Queue,
    large: Queue,
    small_bytes: u64,
    bytes: u64,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct HistoryIndex {
    /// By the key without its number.
    configs: RedBlackTreeMapSync<Arc<str>, Rows>,
    namespaces: RedBlackTreeMapSync<Arc<str>, Queues>,
}

/// `key` is `config-history/NAMESPACE/…`.
fn namespace_of(key: &str) -> &str {
    key.split('/').nth(1).unwrap_or_default()
}

/// Returns the row that `queues` lose next, if they have `budget` together.
fn next_of<'q>(queues: impl Iterator<Item = &'q Queues> + Clone, budget: u64) -> Option<&'q Arc<str>> {
    if let Some((_, of_largest_history)) = queues.clone().filter_map(|it| it.spare.last()).max() {
        return Some(of_largest_history);
    }
    // Rollback rows go by age. By size, the change that somebody has just made could be the first one that cannot be undone.
    let small_bytes: u64 = queues.clone().map(|it| it.small_bytes).sum();
    match queues.clone().filter_map(|it| it.large.first()).min() {
        Some((_, oldest_large)) if small_bytes <= budget / SMALL_SHARE => Some(oldest_large),
        _ => oldest_of(queues),
    }
}

fn oldest_of<'q>(queues: impl Iterator<Item = &'q Queues>) -> Option<&'q Arc<str>> {
    let oldest_of_each = queues.flat_map(|it| it.small.first().into_iter().chain(it.large.first()));
    oldest_of_each.min().map(|(_, key)| key)
}

/// The size up to which the next rollback rows are all kept in a history of `bytes`.
fn room_in(bytes: u64, small_bytes: u64) -> u64 {
    bytes - small_bytes.min(bytes / SMALL_SHARE)
}

impl HistoryIndex {
    /// Adds a row that takes `bytes` from the budget. Its key must be new.
    pub(crate) fn insert(&mut self, key: &Arc<str>, revision: u64, bytes: u64, value: &Bytes) {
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
        self.change(key, |rows, queues| {
            // The budget does not count spare capacity.
            rows.reserve_exact(1);
            rows.insert(rows.partition_point(|it| it.key < *key), row);
            queues.bytes += bytes;
            if bytes <= SMALL_BYTES_MAX {
                queues.small.insert_mut((revision, Arc::clone(key)));
                queues.small_bytes += bytes;
            } else {
                queues.large.insert_mut((revision, Arc::clone(key)));
            }
        });
    }

    pub(crate) fn remove(&mut self, key: &Arc<str>, revision: u64, bytes: u64) {
        self.change(key, |rows, queues| {
            rows.remove(rows.partition_point(|it| it.key < *key));
            rows.shrink_to_fit();
            queues.bytes -= bytes;
            if bytes <= SMALL_BYTES_MAX {
                queues.small.remove_mut(&(revision, Arc::clone(key)));
                queues.small_bytes -= bytes;
            } else {
                queues.large.remove_mut(&(revision, Arc::clone(key)));
            }
        });
    }

    /// Changes the rows of the configuration of `key`, and the queues of its namespace.
    fn change(&mut self, key: &str, change: impl FnOnce(&mut Vec<Row>, &mut Queues)) {
        let (folder, namespace) = (
            key.rsplit_once('/').map_or(key, |(folder, _)| folder),
            namespace_of(key),
        );
        if !self.configs.contains_key(folder) {
            self.configs.insert_mut(folder.into(), Rows(Vec::with_capacity(1)));
        }
        if !self.namespaces.contains_key(namespace) {
            self.namespaces.insert_mut(namespace.into(), Queues::default());
        }
        let rows = self.configs.get_mut(folder).expect("it has just been inserted");
        let queues = self.namespaces.get_mut(namespace).expect("it has just been inserted");
        if let Some(entry) = rows.spare_entry() {
            queues.spare.remove_mut(&entry);
        }
        change(&mut rows.0, queues);
        if let Some(entry) = rows.spare_entry() {
            queues.spare.insert_mut(entry);
        }
        if rows.0.is_empty() {
            self.configs.remove_mut(folder);
        }
        if queues.bytes == 0 {
            self.namespaces.remove_mut(namespace);
        }
    }

    /// `folder` is the key of a row without the last slash and the number.
    pub(crate) fn rows_in(&self, folder: &str) -> Option<&Rows> {
        self.configs.get(folder)
    }

    pub(crate) fn oldest(&self) -> Option<&Arc<str>> {
        oldest_of(self.namespaces.values())
    }

    /// As [`HistoryIndex::next_to_drop`] below feature level 8, where all namespaces have one history.
    pub(crate) fn next_of_all(&self, budget: u64) -> Option<&Arc<str>> {
        next_of(Vec::from_iter(self.namespaces.values()).into_iter(), budget)
    }

    /// As [`HistoryIndex::room`] below feature level 8.
    pub(crate) fn room_of_all(&self, budget: u64) -> u64 {
        room_in(budget, self.namespaces.values().map(|it| it.small_bytes).sum())
    }

    pub(crate) fn next_to_drop(&self) -> Option<&Arc<str>> {
        let largest = self.namespaces.values().max_by_key(|it| it.bytes)?;
        next_of([largest].into_iter(), largest.bytes)
    }

    /// The size up to which the next rollback rows of `namespace` are all kept.
    pub(crate) fn room(&self, budget: u64, namespace: &str) -> u64 {
        let others = self.namespaces.iter().filter(|(id, _)| &***id != namespace);
        let share = fair_share(budget, others.map(|(_, queues)| queues.bytes).collect());
        room_in(share, self.namespaces.get(namespace).map_or(0, |it| it.small_bytes))
    }
}

/// The size to which one more history can grow beside `others`, of which each keeps at most as much.
fn fair_share(mut budget: u64, mut others: Vec<u64>) -> u64 {
    others.sort_unstable();
    let mut sharing = others.len() as u64 + 1;
    for bytes in others {
        if bytes >= budget / sharing {
            break;
        }
        (budget, sharing) = (budget - bytes, sharing - 1);
    }
    budget / sharing
}
