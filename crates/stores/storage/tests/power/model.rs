//! The expected content of the disk.

use muster_storage::{LogEntry, Vote};
use std::collections::BTreeMap;

/// The log after a call.
#[derive(Clone, Default, Debug, PartialEq)]
pub(crate) struct Log {
    pub(crate) purged: Option<u64>,
    pub(crate) entries: Vec<LogEntry>,
    pub(crate) vote: Option<Vote>,
}

impl Log {
    pub(crate) fn next(&self) -> u64 {
        let behind = self.entries.last().map(|entry| entry.position.index).or(self.purged);
        behind.map_or(0, |last| last + 1)
    }

    fn entry(&self, index: u64) -> Option<&LogEntry> {
        self.entries.iter().find(|entry| entry.position.index == index)
    }

    /// Returns the first index, starting at `from`, at which this log and `other` differ.
    pub(crate) fn first_difference(&self, other: &Self, from: u64) -> u64 {
        let mut index = from;
        while self.entry(index).is_some() && self.entry(index) == other.entry(index) {
            index += 1;
        }
        index
    }
}

/// The replicated state.
pub(crate) type Records = BTreeMap<Vec<u8>, Vec<u8>>;

/// All committed entries.
#[derive(Default)]
pub(crate) struct Committed(pub(crate) Vec<LogEntry>);

impl Committed {
    pub(crate) fn count(&self) -> u64 {
        self.0.len() as u64
    }

    /// Returns the state after the first `count` entries.
    pub(crate) fn state(&self, count: u64) -> Records {
        let mut records = Records::new();
        for entry in &self.0[..count as usize] {
            let key = vec![entry.position.index as u8 % 13];
            if entry.payload.len() % 7 == 0 {
                records.remove(&key);
            } else {
                records.insert(key, entry.payload.to_vec());
            }
        }
        records
    }
}

/// Encodes a state as the body of a snapshot.
pub(crate) fn body(records: &Records) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (key, value) in records {
        bytes.extend_from_slice(&(value.len() as u32).to_le_bytes());
        bytes.extend_from_slice(key);
        bytes.extend_from_slice(value);
    }
    bytes
}
