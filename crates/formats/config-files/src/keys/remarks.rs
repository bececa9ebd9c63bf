//! What a person should know about a key, although it stops nothing.

use super::listing::Key;
use super::side_effects::{PossibleSideEffect, SideEffect};
use crate::hosts::{Hosts, has_host};
use std::collections::BTreeMap;

/// It follows the name of its key, and quotes no value.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Remark {
    #[error("looks like the address of a test system")]
    TestAddress,
    #[error("also counts outside of its profile for applications with bootstrap.yml")]
    TestProfile,
    #[error("{0}, if the application loads that shared file")]
    SharedFile(SideEffect),
    #[error("{0}")]
    PossibleSideEffect(PossibleSideEffect),
    #[error("has a longer list in the source: {source_items} items instead of {target_items}")]
    LongerList { source_items: usize, target_items: usize },
    #[error(
        "is spelled {in_target} in the target, and {in_source} in the source; placeholders and maps can tell them apart"
    )]
    Spelling { in_source: String, in_target: String },
}

impl Remark {
    /// Whether it matters when the key gets the value of the source. The others matter when the target stays as it is.
    pub fn is_about_copy(&self) -> bool {
        matches!(
            self,
            Self::TestAddress | Self::TestProfile | Self::SharedFile(_) | Self::PossibleSideEffect(_)
        )
    }
}

/// `differs` says that the target has another value for the key.
pub(super) fn about_copy(key: &Key, differs: bool, hosts: &Hosts<'_>) -> impl Iterator<Item = Remark> + use<> {
    // Even on the same host, the target's address can name another database.
    let replaces_address = differs && key.values.get("").is_some_and(|value| has_host(&key.name, value));
    let mut properties = key.properties();
    let has_address = replaces_address || properties.any(|(name, value)| hosts.has_test_address(name, value));
    let profile = (key.is_for_tests() && !key.is_activation()).then_some(Remark::TestProfile);
    has_address.then_some(Remark::TestAddress).into_iter().chain(profile)
}

/// Returns the names of the values that the source and the target spell differently.
pub(super) fn differing_spellings<'k>(
    source: &'k Key,
    target: &'k Key,
) -> impl Iterator<Item = (&'k String, &'k String)> {
    let pairs = source
        .spellings
        .iter()
        .filter_map(|(suffix, own)| Some((own, target.spellings.get(suffix)?)));
    pairs.filter(|(own, other)| own != other)
}

pub(super) fn other_spelling(source: &Key, target: &Key) -> Option<Remark> {
    let (own, other) = differing_spellings(source, target).next()?;
    Some(Remark::Spelling {
        in_source: own.clone(),
        in_target: other.clone(),
    })
}

/// Finds the outermost list of a key that has more items in the source.
pub(super) fn longer_list(source: &Key, target: &Key) -> Option<Remark> {
    let present = list_lengths(target);
    // Spring also binds `a,b` to a list.
    let between_commas = target.values.get("").map_or(0, |it| it.split_terminator(',').count());
    list_lengths(source).into_iter().find_map(|(list, source_items)| {
        let target_items = present.get(list).copied().unwrap_or(between_commas);
        (source_items > target_items).then_some(Remark::LongerList {
            source_items,
            target_items,
        })
    })
}

/// By the suffix of each list, such as `[0].filters`.
fn list_lengths(key: &Key) -> BTreeMap<&str, usize> {
    let mut lengths = BTreeMap::new();
    for suffix in key.values.keys() {
        for (at, _) in suffix.match_indices('[') {
            let digits = suffix[at + 1..].split(['[', ']']).next().unwrap_or_default();
            if let Ok(index) = digits.parse::<usize>() {
                let length = lengths.entry(&suffix[..at]).or_default();
                *length = index.saturating_add(1).max(*length);
            }
        }
    }
    lengths
}
