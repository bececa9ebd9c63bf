//! A cache of the configurations that clients ask for.
//!
//! After a change, the listeners all ask for the content at the same time, and share one decoded copy and one encoded response.

use crate::content::current::Current;
use muster_model::ConfigKey;
use muster_persistent::KeyValues;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, Weak};

/// Limit on the bytes of the kept contents. A single configuration may exceed it. A response is as long as its content in JSON.
pub(crate) const BYTES_MAX: usize = 8 << 20;
/// What a key or a version is counted as, apart from its content.
const OVERHEAD_BYTES: usize = 1_024;

/// The configurations that clients have read last, or are about to read.
#[derive(Default)]
pub(crate) struct Cache(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// Each entry is valid only for the table that it was read from, and every write makes a new table. The weak reference keeps the
    /// address of the old table in use, so addresses can be compared.
    by_key: HashMap<ConfigKey, (Weak<KeyValues>, Current)>,
    bytes: usize,
}

impl Cache {
    /// Returns the versions that `table` has of a configuration, if they are kept.
    pub(crate) fn get(&self, table: &Arc<KeyValues>, key: &ConfigKey) -> Option<Current> {
        let kept = self.0.lock();
        let (read_from, current) = kept.by_key.get(key)?;
        (read_from.as_ptr() == Arc::as_ptr(table)).then(|| current.clone())
    }

    #[cfg(test)]
    pub(crate) fn contains(&self, key: &ConfigKey) -> bool {
        self.0.lock().by_key.contains_key(key)
    }

    /// Reads a configuration, and keeps it for the next readers. Forgets all others if there is no room.
    pub(crate) fn keep(&self, table: &Arc<KeyValues>, key: &ConfigKey) -> Current {
        let current = Current::read(table, key);
        let mut kept = self.0.lock();
        if let Some((_, replaced)) = kept.by_key.remove(key) {
            kept.bytes -= bytes_of(&replaced);
        }
        if kept.bytes + bytes_of(&current) > BYTES_MAX {
            *kept = Entries::default();
        }
        kept.bytes += bytes_of(&current);
        kept.by_key
            .insert(key.clone(), (Arc::downgrade(table), current.clone()));
        current
    }
}

fn bytes_of(current: &Current) -> usize {
    let versions = current
        .entries()
        .map(|entry| OVERHEAD_BYTES + entry.content.clone().into_bytes().len());
    OVERHEAD_BYTES + versions.sum::<usize>()
}
