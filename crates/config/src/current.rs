//! The versions of a configuration that clients get now.

use crate::{Client, Entry, Gray};
use muster_model::ConfigKey;
use muster_persistent::KeyValues;

/// The main content and the gray versions of a configuration at one moment.
#[derive(Clone, Debug)]
pub struct Current {
    name: String,
    /// In the order in which they are tried. The main content is the last one.
    versions: Vec<Entry>,
}

impl Current {
    pub(crate) fn read(table: &KeyValues, key: &ConfigKey) -> Self {
        let name = key.to_string();
        let entry = |stored| Entry::new(&name, stored);
        let mut versions: Vec<_> = table.gray_configs(&name).into_iter().map(entry).collect();
        versions.sort_by(|a, b| a.gray.as_ref().map(Gray::order).cmp(&b.gray.as_ref().map(Gray::order)));
        versions.extend(table.config(&name).map(entry));
        Self { name, versions }
    }

    fn position(&self, client: &Client) -> Option<usize> {
        let gets = |entry: &Entry| {
            entry
                .gray
                .as_ref()
                .is_none_or(|gray| gray.rule.matches(&self.name, client))
        };
        self.versions.iter().position(gets)
    }

    /// Returns the version that `client` gets.
    pub fn of(&self, client: &Client) -> Option<&Entry> {
        self.position(client).map(|position| &self.versions[position])
    }

    /// Returns the MD5 of the version that `client` gets, or an empty text if it gets none.
    pub fn md5_of(&self, client: &Client) -> &str {
        self.of(client).map_or("", |entry| &entry.md5)
    }

    pub(crate) fn into_version_of(mut self, client: &Client) -> Option<Entry> {
        self.position(client)
            .map(|position| self.versions.swap_remove(position))
    }

    pub(crate) fn into_grays(mut self) -> Vec<Entry> {
        self.versions.retain(|entry| entry.gray.is_some());
        self.versions
    }
}
