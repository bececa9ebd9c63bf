//! A map that finds the keys with which a text begins.

use std::collections::{BTreeMap, BTreeSet};

/// A lookup costs one search for each different length of the keys.
#[derive(Debug, Default)]
pub(crate) struct PrefixMap<T> {
    values: BTreeMap<Box<str>, T>,
    lengths: BTreeSet<usize>,
}

impl<T: Default> PrefixMap<T> {
    pub(crate) fn entry(&mut self, prefix: &str) -> &mut T {
        self.lengths.insert(prefix.len());
        self.values.entry(prefix.into()).or_default()
    }

    /// Returns the values of the keys with which `text` begins.
    pub(crate) fn of(&self, text: &str) -> impl Iterator<Item = &T> {
        let lengths = self.lengths.range(..=text.len());
        lengths.filter_map(|length| self.values.get(text.get(..*length)?))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.values.values()
    }
}
