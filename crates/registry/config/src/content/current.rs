//! The versions of a configuration that clients get now.

use crate::{Client, Entry, Gray};
use bytes::Bytes;
use muster_model::ConfigKey;
use muster_persistent::KeyValues;
use std::borrow::Borrow;
use std::cell::LazyCell;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// The main content and the gray versions of a configuration at one moment. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Current(Arc<Versions>);

#[derive(Debug)]
struct Versions {
    name: String,
    /// In the order in which they are tried. The main content is the last one.
    all: Vec<ServedVersion>,
}

/// A version, and the response that contains it.
pub struct ServedVersion {
    pub entry: Entry,
    response: OnceLock<Bytes>,
}

impl ServedVersion {
    /// Returns the response for gRPC clients. `encode` runs once, and later calls share its result.
    pub fn response(&self, encode: impl FnOnce(&Entry) -> Bytes) -> Bytes {
        self.response.get_or_init(|| encode(&self.entry)).clone()
    }
}

/// Leaves out the response, because contents have passwords.
impl fmt::Debug for ServedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entry.fmt(f)
    }
}

impl Current {
    pub(crate) fn is_absent(&self) -> bool {
        self.0.all.is_empty()
    }

    pub(crate) fn read(table: &KeyValues, key: &ConfigKey) -> Self {
        let name = key.to_string();
        let entry = |stored| Entry::new(&name, stored);
        let mut grays: Vec<_> = table.gray_configs(&name).into_iter().map(entry).collect();
        grays.sort_by(|a, b| a.gray.as_ref().map(Gray::order).cmp(&b.gray.as_ref().map(Gray::order)));
        let served = |entry| ServedVersion {
            entry,
            response: OnceLock::new(),
        };
        let all = grays
            .into_iter()
            .chain(table.config(&name).map(entry))
            .map(served)
            .collect();
        Self(Arc::new(Versions { name, all }))
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.0.all.iter().map(|served| &served.entry)
    }

    pub(crate) fn grays(&self) -> Vec<Entry> {
        self.entries().filter(|entry| entry.gray.is_some()).cloned().collect()
    }

    /// Returns the main content, or the gray version with this name.
    pub fn version(&self, gray: Option<&str>) -> Option<&Entry> {
        let mut all = self.entries();
        all.find(|entry| entry.gray.as_ref().map(|gray| &*gray.name) == gray)
    }

    /// Returns the gray versions that are tried before `gray`, or before the main content. Their clients do not get that version.
    pub fn overriding(&self, gray: Option<&Gray>) -> Vec<Entry> {
        let is_first = |other: &Gray| gray.is_none_or(|gray| other.name != gray.name && other.order() < gray.order());
        let first = self.entries().filter(|entry| entry.gray.as_ref().is_some_and(is_first));
        first.cloned().collect()
    }

    /// Whether `version` is meant for `client`, who may still get one that comes first.
    pub fn is_for(&self, version: &Entry, client: &Client) -> bool {
        let gray = version.gray.as_ref();
        gray.is_none_or(|gray| gray.rule.matches(&self.0.name, client))
    }

    /// Returns the version that a client gets. `client` is called only if there are gray versions.
    pub fn served_to<C: Borrow<Client>>(&self, client: impl FnOnce() -> C) -> Option<&ServedVersion> {
        let client = LazyCell::new(client);
        self.0.all.iter().find(|served| {
            let gray = served.entry.gray.as_ref();
            gray.is_none_or(|gray| gray.rule.matches(&self.0.name, (*client).borrow()))
        })
    }

    /// Returns the version that `client` gets.
    pub fn of(&self, client: &Client) -> Option<&Entry> {
        self.served_to(|| client).map(|served| &served.entry)
    }

    /// Returns the MD5 of the version that `client` gets, or an empty text if it gets none.
    pub fn md5_of(&self, client: &Client) -> &str {
        self.of(client).map_or("", |entry| &entry.md5)
    }
}
