//! The versions of configurations in a saved state, and the writes that restore them.

use crate::configs::{StoredConfig, config_name, history_key, split_history_key};
use crate::key_values::{KeyValue, KeyValueRecord, KeyValues};
use crate::proto::{ConfigAnnotation, ConfigBase, ConfigChange, ConfigPut, ConfigRecord, ConfigReview};
use crate::saved::SavedState;
use prost::Message;
use std::collections::BTreeMap;

/// The note of the versions that a restore publishes.
pub(crate) const RESTORED_NOTE: &str = "restored from a snapshot";

/// A main content, a gray version, or a row of the history.
pub(crate) struct SavedVersion<'a> {
    pub(crate) name: &'a str,
    key: &'a str,
    stored: &'a KeyValue,
    record: ConfigRecord,
    is_current: bool,
}

impl<'a> SavedVersion<'a> {
    /// Returns `None` for any other record of the table.
    pub(crate) fn read(key: &'a str, stored: &'a KeyValue) -> Option<Self> {
        let current = config_name(key);
        Some(Self {
            name: current.or_else(|| Some(split_history_key(key)?.0))?,
            key,
            stored,
            record: StoredConfig::decode(stored)?.record,
            is_current: current.is_some(),
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        self.key.len() + self.stored.value.len()
    }

    /// Returns the change that publishes this version with all its details. `None` for a row of the history.
    pub(crate) fn change(&self) -> Option<ConfigChange> {
        let record = self.is_current.then(|| self.record.clone())?;
        let put = ConfigPut {
            content: record.content,
            md5: record.md5,
            format: Some(record.format),
            app: Some(record.app),
            description: Some(record.description),
            tags: Some(record.tags),
            usage: Some(record.usage),
            effect: Some(record.effect),
            schema: Some(record.schema),
            data_key: Some(record.data_key),
        };
        // A promotion merges with this base. One that no content has makes it ask for `--force`.
        let unknown = ConfigBase {
            version: 1,
            md5: "unknown".to_owned(),
        };
        let base = record.annotation.and_then(|it| it.base).unwrap_or(unknown);
        let annotation = Some(ConfigAnnotation {
            note: RESTORED_NOTE.to_owned(),
            base: record.gray.is_some().then_some(base),
            ..ConfigAnnotation::default()
        });
        Some(ConfigChange {
            name: self.name.to_owned(),
            annotation,
            gray: record.gray,
            put: Some(put),
            ..ConfigChange::default()
        })
    }

    /// Whether `table` has the same content and details, whatever the number. `None` if a restore would add this version. A table
    /// that knows the configuration keeps its own history, so it lacks no row.
    pub(crate) fn is_in(&self, table: &KeyValues) -> Option<bool> {
        match self.change() {
            Some(change) => table.get(self.key).map(|_| table.changed_record(&change).is_none()),
            None => table.last_stored_number(self.name).map(|_| true),
        }
    }

    /// Whether it is a gray version of a configuration that `table` serves.
    pub(crate) fn is_gray_in(&self, table: &KeyValues) -> bool {
        self.record.gray.is_some() && table.config(self.name).is_some()
    }

    /// Returns the record with numbers that are higher by `offset`. A version that clients get takes the `review` of the restore.
    fn renumbered(&self, offset: u64, review: Option<&ConfigReview>) -> KeyValueRecord {
        let review = review.filter(|_| self.is_current);
        if offset == 0 && review.is_none() {
            return KeyValueRecord::new(self.key, self.stored);
        }
        let mut record = self.record.clone();
        record.review = review.cloned().or(record.review);
        let mut numbers = vec![&mut record.version, &mut record.replaces];
        if let Some(annotation) = &mut record.annotation {
            numbers.push(&mut annotation.rolled_back_to);
            numbers.extend(annotation.base.as_mut().map(|base| &mut base.version));
        }
        for number in numbers {
            if *number > 0 {
                *number = number.saturating_add(offset);
            }
        }
        let key = match self.is_current {
            true => self.key.to_owned(),
            false => history_key(self.name, record.version),
        };
        let value = record.encode_to_vec().into();
        KeyValueRecord {
            key,
            value,
            revision: 0,
        }
    }
}

/// Returns the records that copy all versions of one configuration, with numbers above `last`. The first one has the highest
/// number, so that no other write takes the numbers of the rest.
pub(crate) fn copies(versions: &[SavedVersion<'_>], last: u64, review: Option<&ConfigReview>) -> Vec<KeyValueRecord> {
    let mut sorted: Vec<_> = versions.iter().collect();
    sorted.sort_by_key(|it| (it.record.version, !it.is_current));
    // After version 0.2.0 has restored a snapshot, a current version can hide a row with its number.
    sorted.dedup_by(|row, first| !row.is_current && row.record.version == first.record.version);
    let highest = sorted.pop();
    highest
        .into_iter()
        .chain(sorted)
        .map(|it| it.renumbered(last, review))
        .collect()
}

impl SavedState {
    fn versions(&self) -> impl Iterator<Item = SavedVersion<'_>> {
        let records = self.0.key_values.starting_with("");
        records.filter_map(|(key, stored)| SavedVersion::read(key, stored))
    }

    /// Returns the versions of each configuration.
    pub(crate) fn configs(&self) -> Vec<Vec<SavedVersion<'_>>> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for version in self.versions() {
            by_name.entry(version.name).or_default().push(version);
        }
        by_name.into_values().collect()
    }

    /// Returns a change for each main content and gray version, which publishes it.
    pub fn config_changes(&self) -> impl Iterator<Item = ConfigChange> {
        self.versions().filter_map(|version| version.change())
    }
}
