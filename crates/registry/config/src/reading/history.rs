//! The earlier versions of a configuration.

use crate::store::{reading, resource};
use crate::{Entry, Error, Store};
use muster_access::Context;
use muster_config_files::{HistoryRow, RollbackError, has_dropped_versions};
use muster_model::{ConfigKey, ErrorKind, NamespaceId, Resource};
use muster_persistent::{KeyValues, StoredConfig};
use std::collections::BTreeMap;

/// What a write has done.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    Created,
    Updated,
    Removed,
}

/// One write in the history of a configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Version {
    pub operation: Operation,
    /// What the write has stored. That of a removal has no content.
    pub entry: Entry,
    /// What it has replaced or removed. `None` if there was nothing, or if that version is pruned.
    pub before: Option<Entry>,
    /// Whether clients get it now.
    pub is_current: bool,
}

/// Returns all versions of a configuration, newest first.
pub(crate) fn versions(table: &KeyValues, name: &str) -> Vec<Version> {
    let earlier = table.config_history(name).into_iter().map(|stored| (stored, false));
    let current = table.gray_configs(name).into_iter().chain(table.config(name));
    // After version 0.2.0 has restored a snapshot, the history can contain the current version, too.
    let by_number: BTreeMap<u64, (StoredConfig, bool)> = earlier
        .chain(current.map(|stored| (stored, true)))
        .map(|version| (version.0.record.version, version))
        .collect();
    let version = |(stored, is_current): &(StoredConfig, bool)| {
        let record = &stored.record;
        // A record of feature level 2 does not say what it has replaced.
        let is_first = record.replaces == 0 && record.created_ms == record.modified_ms;
        let before = by_number.get(&record.replaces);
        Version {
            operation: match (record.removed, is_first) {
                (true, _) => Operation::Removed,
                (false, true) => Operation::Created,
                (false, false) => Operation::Updated,
            },
            entry: Entry::new(name, stored.clone()),
            before: before.map(|(before, _)| Entry::new(name, before.clone())),
            is_current: *is_current,
        }
    };
    by_number.values().rev().map(version).collect()
}

pub(crate) fn row_of(version: &Version) -> HistoryRow<'_> {
    let entry = &version.entry;
    HistoryRow {
        number: entry.version,
        gray: entry.gray.as_ref().map(|gray| &*gray.name),
        is_creation: version.operation == Operation::Created,
        is_removal: version.operation == Operation::Removed,
        is_current: version.is_current,
        write: (entry.revision, entry.modified_ms),
    }
}

impl Store {
    /// Whether the history of a configuration shows that it has dropped older versions.
    pub fn has_dropped_versions(history: &[Version]) -> bool {
        has_dropped_versions(&Vec::from_iter(history.iter().map(row_of)))
    }

    /// The most bytes that an import or a restore can replace now, so that the history keeps all of them.
    pub fn history_room(&self) -> u64 {
        self.persistent()
            .config_history_room(self.limits().history_bytes_max as u64)
    }

    /// Checks that the history can keep `bytes` of replaced versions, unless the options allow to exceed it. `bytes` are those of a write
    /// that replaces what its user has not named one by one: an import or a restore.
    pub(crate) fn check_history_room(&self, bytes: u64) -> Result<(), Error> {
        // The routes of Nacos have no options, and do not ask.
        let Some(options) = self.options().filter(|options| !options.exceeds_history) else {
            return Ok(());
        };
        let bytes = bytes.saturating_add(options.history_bytes_used);
        if bytes <= self.history_room() {
            return Ok(());
        }
        Err(Error::Invalid(ErrorKind::HistoryExceeded.with(format!(
            "this would replace {bytes} bytes, more than the history keeps (config_store.history_bytes_max); export the \
             configurations first, and add --exceed-history"
        ))))
    }

    /// Returns the versions of a configuration, newest first. It may be removed.
    ///
    /// # Errors
    /// [`Error::Denied`].
    pub fn history(&self, context: &Context, key: &ConfigKey) -> Result<Vec<Version>, Error> {
        self.check_read(context, resource(key))?;
        Ok(versions(&self.persistent().table(), &key.to_string()))
    }

    /// Returns the version with this number.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`].
    pub fn version(&self, context: &Context, key: &ConfigKey, number: u64) -> Result<Version, Error> {
        self.check_read(context, resource(key))?;
        let history = versions(&self.persistent().table(), &key.to_string());
        if let Some(found) = history.iter().find(|version| version.entry.version == number) {
            return Ok(found.clone());
        }
        let reason = RollbackError::missing(&Vec::from_iter(history.iter().map(row_of)), number);
        Err(Error::NotFound(format!("configuration {key} {reason}")))
    }

    /// Returns the removed configurations of a namespace that can be restored, each with its removal.
    ///
    /// # Errors
    /// [`Error::Denied`] if the caller may read nothing in the namespace.
    pub fn removed(&self, context: &Context, namespace: &NamespaceId) -> Result<Vec<(ConfigKey, Version)>, Error> {
        self.check_read(context, Resource::Namespace(namespace))?;
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let removal = |name: &str| {
            let key = ConfigKey::from_name(name)
                .filter(|key| table.config(name).is_none() && visible.shows(resource(key)))?;
            let last = versions(&table, name)
                .into_iter()
                .find(|version| version.entry.gray.is_none())?;
            last.before.is_some().then_some((key, last))
        };
        let names = table.config_names_in_history(&format!("{namespace}/"));
        Ok(names.into_iter().filter_map(removal).collect())
    }
}
