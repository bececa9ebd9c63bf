//! The earlier versions of a configuration.

use crate::store::{reading, resource};
use crate::{Caution, Entry, Error, Store};
use muster_access::Context;
use muster_model::{ConfigKey, NamespaceId, Resource};
use muster_persistent::{KeyValues, StoredConfig};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// For this time, no further deletion displaces a deletion from the history without a caution, and a change may be under repair.
pub(crate) const RECENT: Duration = Duration::from_hours(24);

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

impl Version {
    /// `None` for the main content.
    pub(crate) fn gray_name(&self) -> Option<&str> {
        self.entry.gray.as_ref().map(|gray| &*gray.name)
    }

    /// Whether the write that has made `other` has made this version too. The versions that it has only replaced do not count.
    pub(crate) fn is_written_with(&self, other: &Version) -> bool {
        let write = |it: &Version| (it.entry.revision, it.entry.modified_ms);
        write(self) == write(other) && (self.is_current || self.operation == Operation::Removed)
    }
}

/// Returns the versions that the last write has made. `history` is sorted newest first.
pub(crate) fn last_write(history: &[Version]) -> &[Version] {
    &history[..history.iter().take_while(|it| it.is_written_with(&history[0])).count()]
}

/// The history drops the oldest versions of the main content or of a gray version first, so one that it still has is the direct predecessor.
pub(crate) fn replaced_by<'h>(history: &'h [Version], later: &Version) -> Option<&'h Version> {
    let is_earlier = |it: &&Version| it.gray_name() == later.gray_name() && it.entry.version < later.entry.version;
    history
        .iter()
        .find(is_earlier)
        .filter(|it| it.operation != Operation::Removed)
}

/// Says why there is no such version. The text follows the name of the configuration.
pub(crate) fn missing_version(number: u64, is_dropped: bool) -> String {
    match is_dropped {
        true => format!(
            "has no version {number} any more: the history has dropped it to make room (config_store.history_bytes_max)"
        ),
        false => format!("has no version {number}"),
    }
}

impl Store {
    /// Whether the history of a configuration shows that it has dropped older versions.
    pub fn has_dropped_versions(history: &[Version]) -> bool {
        let is_orphan = |it: &Version| it.operation != Operation::Created && replaced_by(history, it).is_none();
        history.iter().any(is_orphan)
    }

    /// The most bytes that can be replaced in a namespace now, so that the history keeps all of them.
    pub fn history_room(&self, namespace: &str) -> u64 {
        let budget = self.limits().history_bytes_max as u64;
        self.persistent().config_history_room(budget, namespace)
    }

    /// Returns the caution for a write that needs `bytes` of the histories of these namespaces, if one of them lacks the room.
    pub(crate) fn history_caution(&self, namespaces: BTreeSet<&str>, bytes: u64) -> Option<Caution> {
        let exceeds = namespaces.into_iter().any(|it| bytes > self.history_room(it));
        exceeds.then_some(Caution::ExceedsHistory { bytes })
    }

    /// The room in the history that the last contents of the recently deleted configurations of a namespace take.
    pub(crate) fn recently_deleted_bytes(&self, namespace: &str) -> u64 {
        let table = self.persistent().table();
        let since_ms = self.clock().wall_ms().saturating_sub(RECENT.as_millis() as u64);
        let names = table.config_names_in_history(&format!("{namespace}/"));
        let deleted = names.into_iter().filter(|name| !table.has_config(name));
        deleted
            .map(|name| table.history_bytes_of_deletion(name, since_ms))
            .sum()
    }

    /// Returns the namespaces with a history in which the caller may read something.
    pub fn namespaces_in_history(&self, context: &Context) -> Vec<NamespaceId> {
        let (table, context) = (self.persistent().table(), reading(context));
        let visible = self.rights().visible(&context);
        let ids = table
            .namespaces_in_history()
            .filter_map(|id| NamespaceId::parse(id).ok());
        ids.filter(|id| visible.contains_namespace(id)).collect()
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
        let reason = missing_version(number, number > 0 && history.iter().any(|it| it.entry.version > number));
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
