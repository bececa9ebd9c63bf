//! A small ordered key-value table for the replicated records of other crates, such as namespaces and configurations.
//!
//! The first part of a key names its owner, for example `namespace/prod`. Writes are transactions: either all of their puts and
//! deletes happen, or none, because a condition does not hold. This way a caller can read a value and then write only if no
//! other write has come in between.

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
/// Maximum size of all keys and values in bytes. All members must use the same limit.
const TABLE_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// A value with its revision.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyValue {
    pub value: Bytes,
    /// Log index of the transaction that stored the value. It never goes back, also if the key is deleted and put again.
    pub revision: u64,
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
}

/// The table. Clones share all entries that have not changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct KeyValues {
    values: RedBlackTreeMapSync<Arc<str>, KeyValue>,
    bytes: u64,
    hash: Sum,
}

impl KeyValues {
    pub(crate) fn get(&self, key: &str) -> Option<&KeyValue> {
        self.values.get(key)
    }

    pub(crate) fn len(&self) -> usize {
        self.values.size()
    }

    pub(crate) fn hash(&self) -> Sum {
        self.hash
    }

    /// Returns all keys that start with `prefix`, sorted.
    pub(crate) fn starting_with<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a Arc<str>, &'a KeyValue)> {
        let range = (Bound::Included(prefix), Bound::Unbounded);
        self.values
            .range::<str, _>(range)
            .take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Applies a transaction. Returns the keys that it has changed.
    pub(crate) fn apply(&mut self, transaction: Transaction, index: u64) -> Result<Vec<Arc<str>>, NotWritten> {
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
        if self.bytes > TABLE_BYTES_MAX && self.bytes > before.bytes {
            *self = before;
            return Err(NotWritten::TableFull);
        }
        Ok(changed)
    }

    pub(crate) fn insert(&mut self, key: Arc<str>, value: KeyValue) {
        self.remove(&key);
        self.bytes += bytes_of(&key, &value);
        self.hash += state_hash::of_key_value(&key, &value.value, value.revision);
        self.values.insert_mut(key, value);
    }

    pub(crate) fn remove(&mut self, key: &str) -> bool {
        let Some(held) = self.values.get(key) else {
            return false;
        };
        self.bytes -= bytes_of(key, held);
        self.hash -= state_hash::of_key_value(key, &held.value, held.revision);
        self.values.remove_mut(key)
    }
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
        assert_eq!(table.apply(put, index), Ok(vec![Arc::from(key)]));
    }

    #[test]
    fn a_write_whose_condition_no_longer_holds_changes_nothing() {
        let mut table = KeyValues::default();
        put(&mut table, 1, "a/1", "one");
        put(&mut table, 2, "a/1", "two");
        let before = table.clone();
        let late = Transaction::put_if("a/1".to_owned(), Some(1), Bytes::from_static(b"late"));
        assert_eq!(table.apply(late, 3), Err(NotWritten::ConditionFailed));
        let again = Transaction::put_if("a/1".to_owned(), None, Bytes::from_static(b"first"));
        assert_eq!(table.apply(again, 4), Err(NotWritten::ConditionFailed));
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
    fn a_full_table_refuses_writes_that_make_it_larger_and_accepts_deletes() {
        let mut table = KeyValues::default();
        let value = Bytes::from(vec![0; VALUE_BYTES_MAX]);
        let put = |key: u64| Transaction::put_if(format!("{key:08}"), None, value.clone());
        let count = TABLE_BYTES_MAX / (VALUE_BYTES_MAX as u64 + 8);
        for key in 0..count {
            assert!(table.apply(put(key), key).is_ok());
        }
        assert_eq!(table.apply(put(count), count), Err(NotWritten::TableFull));
        assert_eq!(table.len() as u64, count);
        assert!(
            table
                .apply(Transaction::delete_if(format!("{:08}", 0), 0), count + 1)
                .is_ok()
        );
        assert!(table.apply(put(count), count + 2).is_ok());
    }
}
