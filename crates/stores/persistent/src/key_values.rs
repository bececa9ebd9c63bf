//! A small ordered key-value table for the replicated records of other crates, such as namespaces and configurations.
//!
//! The first part of a key names its owner, for example `namespace/prod`. Writes are transactions: either all of their puts and
//! deletes happen, or none, because a condition does not hold. This way a caller can read a value and then write only if no
//! other write has come in between.

use crate::history_index::HistoryIndex;
use crate::proto::{ConditionRecord, WriteRecord};
pub(crate) use crate::proto::{KeyValueRecord, TransactionRecord};
use crate::record::{DecodeError, present};
use crate::state_hash::{self, Sum};
use bytes::Bytes;
use rpds::RedBlackTreeMapSync;
use std::ops::Bound;
use std::sync::Arc;

/// Maximum length of a key in bytes.
pub const KEY_BYTES_MAX: usize = 1_024;
/// Maximum length of a value in bytes.
pub const VALUE_BYTES_MAX: usize = 1024 * 1024;
/// Maximum size of all keys and values in bytes. All members must use the same limit. From feature level 3 on, configurations do
/// not count: they have limits of their own, and leave this room to accounts.
const TABLE_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// The starts of the keys of main contents, gray versions and earlier versions of configurations.
pub(crate) const CONFIGS: &str = "config/";
pub(crate) const GRAYS: &str = "config-gray/";
pub(crate) const HISTORY: &str = "config-history/";
/// The start of the keys of [`ImportRecord`](crate::ImportRecord).
pub const IMPORTS: &str = "config-import/";
/// The memory for a row of the history besides its key and value. All members must use the same number.
const ROW_BYTES: u64 = 400;

/// A value with its revision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyValue {
    pub value: Bytes,
    /// Log index of the transaction that stored the value. It never goes back, also if the key is deleted and put again.
    pub revision: u64,
}

impl KeyValue {
    /// What this value at `key` takes from the budget of the history.
    pub fn history_bytes(&self, key: &str) -> u64 {
        bytes_of(key, self) + ROW_BYTES
    }

    /// The most that this current configuration takes from that budget when it is replaced. Its key in the history is a little longer.
    pub fn history_bytes_if_replaced(&self, key: &str) -> u64 {
        self.history_bytes(key) + 32
    }
}

/// Writes that happen if all conditions hold.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Transaction {
    pub conditions: Vec<Condition>,
    pub writes: Vec<Write>,
}

/// Holds if the key has this revision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Condition {
    pub key: String,
    /// `None` if the key must not exist.
    pub revision: Option<u64>,
}

/// Puts or deletes one key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Write {
    pub key: String,
    /// `None` deletes the key. Deleting a missing key changes nothing.
    pub value: Option<Bytes>,
}

impl Transaction {
    /// Writes `value` to `key` if the key still has the revision that the caller has read.
    pub fn put_if(key: String, revision: Option<u64>, value: Bytes) -> Self {
        Self::write_if(key, revision, Some(value))
    }

    /// Deletes `key` if it still has this revision.
    pub fn delete_if(key: String, revision: u64) -> Self {
        Self::write_if(key, Some(revision), None)
    }

    fn write_if(key: String, revision: Option<u64>, value: Option<Bytes>) -> Self {
        Self {
            conditions: vec![Condition {
                key: key.clone(),
                revision,
            }],
            writes: vec![Write { key, value }],
        }
    }
}

/// Why a transaction has changed nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NotWritten {
    ConditionFailed,
    TableFull,
    TooManyGrays,
    GuardFailed,
}

/// The table. Clones share all entries that have not changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyValues {
    values: RedBlackTreeMapSync<Arc<str>, KeyValue>,
    bytes: u64,
    /// The part of `bytes` that belongs to configurations.
    config_bytes: u64,
    history_bytes: u64,
    history: HistoryIndex,
    hash: Sum,
}

impl KeyValues {
    pub fn get(&self, key: &str) -> Option<&KeyValue> {
        self.values.get(key)
    }

    pub(crate) fn len(&self) -> usize {
        self.values.size()
    }

    pub(crate) fn hash(&self) -> Sum {
        self.hash
    }

    /// The memory for the history of configurations.
    pub fn history_bytes(&self) -> u64 {
        self.history_bytes
    }

    pub(crate) fn history_index(&self) -> &HistoryIndex {
        &self.history
    }

    /// Returns the first key that is not less than `start`.
    pub(crate) fn first_key_from(&self, start: &str) -> Option<&str> {
        let range = (Bound::Included(start), Bound::Unbounded);
        self.values.range::<str, _>(range).next().map(|(key, _)| &**key)
    }

    /// Returns all keys that start with `prefix`, sorted.
    pub fn starting_with<'a: 'p, 'p>(
        &'a self,
        prefix: &'p str,
    ) -> impl Iterator<Item = (&'a Arc<str>, &'a KeyValue)> + 'p {
        let range = (Bound::Included(prefix), Bound::Unbounded);
        self.values
            .range::<str, _>(range)
            .take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Returns the value of the last key that starts with `folder` and a slash.
    pub(crate) fn last_in(&self, folder: &str) -> Option<&KeyValue> {
        // `0` is the character after the slash.
        let (first, end) = (format!("{folder}/"), format!("{folder}0"));
        let range = (Bound::Included(&*first), Bound::Excluded(&*end));
        self.values.range::<str, _>(range).next_back().map(|(_, value)| value)
    }

    /// Applies a transaction. Returns the keys that it has changed.
    pub(crate) fn apply(
        &mut self,
        transaction: Transaction,
        index: u64,
        counts_configs: bool,
    ) -> Result<Vec<Arc<str>>, NotWritten> {
        let Transaction { conditions, writes } = transaction;
        let holds = |condition: &Condition| self.get(&condition.key).map(|it| it.revision) == condition.revision;
        if !conditions.iter().all(holds) {
            return Err(NotWritten::ConditionFailed);
        }
        let before = self.clone();
        let mut changed = Vec::new();
        for Write { key, value } in writes {
            let key = Arc::from(key);
            match value {
                Some(value) => {
                    let revision = index;
                    self.insert(Arc::clone(&key), KeyValue { value, revision });
                }
                None if !self.remove(&key) => continue,
                None => {}
            }
            changed.push(key);
        }
        let counted = |table: &Self| table.bytes - if counts_configs { 0 } else { table.config_bytes };
        if counted(self) > TABLE_BYTES_MAX && counted(self) > counted(&before) {
            *self = before;
            return Err(NotWritten::TableFull);
        }
        Ok(changed)
    }

    /// Puts records without conditions or limits. Returns their keys.
    pub(crate) fn restore(&mut self, records: Vec<KeyValueRecord>, revision: u64) -> Vec<Arc<str>> {
        let put = |record: KeyValueRecord| {
            let (key, KeyValue { value, .. }) = record.into_pair();
            self.insert(Arc::clone(&key), KeyValue { value, revision });
            key
        };
        records.into_iter().map(put).collect()
    }

    pub(crate) fn insert(&mut self, key: Arc<str>, value: KeyValue) {
        self.discount(&key);
        self.bytes += bytes_of(&key, &value);
        if is_config(&key) {
            self.config_bytes += bytes_of(&key, &value);
        }
        if key.starts_with(HISTORY) {
            self.history_bytes += value.history_bytes(&key);
            self.history
                .insert(&key, value.revision, value.history_bytes(&key), &value.value);
        }
        self.hash += state_hash::of_key_value(&key, &value.value, value.revision);
        self.values.insert_mut(key, value);
    }

    pub(crate) fn remove(&mut self, key: &str) -> bool {
        self.discount(key) && self.values.remove_mut(key)
    }

    /// Takes the value of `key` out of the sizes, the hash and the order of the history. Returns whether there is one.
    fn discount(&mut self, key: &str) -> bool {
        let Some((key, held)) = self.values.get_key_value(key) else {
            return false;
        };
        self.bytes -= bytes_of(key, held);
        if is_config(key) {
            self.config_bytes -= bytes_of(key, held);
        }
        if key.starts_with(HISTORY) {
            self.history_bytes -= held.history_bytes(key);
            self.history.remove(key, held.revision, held.history_bytes(key));
        }
        self.hash -= state_hash::of_key_value(key, &held.value, held.revision);
        true
    }
}

fn is_config(key: &str) -> bool {
    [CONFIGS, GRAYS, HISTORY].iter().any(|start| key.starts_with(start))
}

fn bytes_of(key: &str, value: &KeyValue) -> u64 {
    (key.len() + value.value.len()) as u64
}

impl KeyValueRecord {
    pub(crate) fn new(key: &str, KeyValue { value, revision }: &KeyValue) -> Self {
        Self {
            key: key.to_owned(),
            value: value.clone(),
            revision: *revision,
        }
    }

    pub(crate) fn into_pair(self) -> (Arc<str>, KeyValue) {
        let Self { key, value, revision } = self;
        (Arc::from(key), KeyValue { value, revision })
    }
}

impl From<&Transaction> for TransactionRecord {
    fn from(Transaction { conditions, writes }: &Transaction) -> Self {
        let condition = |Condition { key, revision }: &Condition| ConditionRecord {
            key: key.clone(),
            revision: *revision,
        };
        let write = |Write { key, value }: &Write| WriteRecord {
            key: key.clone(),
            value: value.clone(),
        };
        Self {
            conditions: conditions.iter().map(condition).collect(),
            writes: writes.iter().map(write).collect(),
        }
    }
}

impl TryFrom<TransactionRecord> for Transaction {
    type Error = DecodeError;

    fn try_from(record: TransactionRecord) -> Result<Self, DecodeError> {
        let write = |WriteRecord { key, value }| {
            let within = (1..=KEY_BYTES_MAX).contains(&key.len())
                && value.as_ref().is_none_or(|value| value.len() <= VALUE_BYTES_MAX);
            let write = within.then_some(Write { key, value });
            present(write, "key or value within the limits")
        };
        let condition = |ConditionRecord { key, revision }| Condition { key, revision };
        Ok(Self {
            conditions: record.conditions.into_iter().map(condition).collect(),
            writes: record.writes.into_iter().map(write).collect::<Result<_, _>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(table: &mut KeyValues, index: u64, key: &str, value: &'static str) {
        let revision = table.get(key).map(|it| it.revision);
        let put = Transaction::put_if(key.to_owned(), revision, Bytes::from_static(value.as_bytes()));
        assert_eq!(table.apply(put, index, true), Ok(vec![Arc::from(key)]));
    }

    #[test]
    fn a_write_whose_condition_no_longer_holds_changes_nothing() {
        let mut table = KeyValues::default();
        put(&mut table, 1, "a/1", "one");
        put(&mut table, 2, "a/1", "two");
        let before = table.clone();
        let late = Transaction::put_if("a/1".to_owned(), Some(1), Bytes::from_static(b"late"));
        assert_eq!(table.apply(late, 3, true), Err(NotWritten::ConditionFailed));
        let again = Transaction::put_if("a/1".to_owned(), None, Bytes::from_static(b"first"));
        assert_eq!(table.apply(again, 4, true), Err(NotWritten::ConditionFailed));
        assert_eq!(table, before);
    }

    #[test]
    fn keys_are_listed_by_prefix_in_order() {
        let mut table = KeyValues::default();
        for (index, key) in ["b/1", "a/2", "a/1", "ab", "a"].into_iter().enumerate() {
            put(&mut table, index as u64, key, "");
        }
        let keys: Vec<&str> = table.starting_with("a/").map(|(key, _)| &**key).collect();
        assert_eq!(keys, ["a/1", "a/2"]);
    }

    #[test]
    fn the_last_key_in_a_folder_is_never_that_of_a_neighbour() {
        let mut table = KeyValues::default();
        for (index, key) in (1..).zip(["a", "a.b/9", "a/1", "a/2", "a0", "a0/9", "c/1"]) {
            put(&mut table, index, key, key);
        }
        let last = |folder| table.last_in(folder).map(|stored| &stored.value[..]);
        assert_eq!(last("a"), Some(&b"a/2"[..]));
        assert_eq!(last("c"), Some(&b"c/1"[..]));
        assert_eq!([last(""), last("b"), last("d")], [None; 3]);
    }

    #[test]
    fn a_full_table_refuses_writes_that_make_it_larger_and_accepts_deletes() {
        let mut table = KeyValues::default();
        let value = Bytes::from(vec![0; VALUE_BYTES_MAX]);
        let put = |key: u64| Transaction::put_if(format!("{key:08}"), None, value.clone());
        let count = TABLE_BYTES_MAX / (VALUE_BYTES_MAX as u64 + 8);
        for key in 0..count {
            assert!(table.apply(put(key), key, true).is_ok());
        }
        assert_eq!(table.apply(put(count), count, true), Err(NotWritten::TableFull));
        assert_eq!(table.len() as u64, count);
        assert!(
            table
                .apply(Transaction::delete_if(format!("{:08}", 0), 0), count + 1, true)
                .is_ok()
        );
        assert!(table.apply(put(count), count + 2, true).is_ok());
    }

    #[test]
    fn at_level_3_configurations_leave_the_room_to_accounts() {
        let mut table = KeyValues::default();
        let value = Bytes::from(vec![0; VALUE_BYTES_MAX]);
        for number in 0..257 {
            let (key, value) = (format!("{}{number}", [CONFIGS, HISTORY][number % 2]), value.clone());
            table.insert(key.into(), KeyValue { value, revision: 1 });
        }
        let user = || Transaction::put_if("auth/user/ann".to_owned(), None, Bytes::from_static(b"x"));
        assert_eq!(table.apply(user(), 2, true), Err(NotWritten::TableFull));
        assert!(table.apply(user(), 2, false).is_ok());
    }
}
