//! Finds the new keys that do more than add a value.
//!
//! The invariant: keys without a side effect change no value that an application has had. That holds for any active profiles, and for
//! both ways of loading. `spring.config.import` stacks the active documents. With `bootstrap.yml`, Spring Cloud Alibaba puts the
//! properties of all documents into one map, whatever their profile, so that even the items of two lists mix.

use super::listing::{Key, Listing};
use super::names::canonical;
use super::placeholders::Placeholders;
use std::collections::{HashMap, HashSet};

/// The canonical starts of the keys that choose profiles and further files.
const LOADING: [&str; 5] = [
    "spring.profiles.active",
    "spring.profiles.include",
    "spring.profiles.default",
    "spring.profiles.group.",
    "spring.config.import",
];
/// A key with more namesakes counts as overriding, because comparing all with all would be quadratic.
const NAMESAKES_MAX: usize = 100;

/// Why a new key is not added unasked. Each names the other key, and quotes no value.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SideEffect {
    #[error("can override {0}")]
    Overrides(String),
    #[error("changes {0} through a placeholder")]
    Fills(String),
    #[error("has the source's value of {0} through an alias")]
    Shares(String),
    #[error("chooses the profiles or files that an application loads")]
    Loads,
}

pub(super) fn chooses_what_loads(key: &Key) -> bool {
    LOADING.iter().any(|start| key.path.id.starts_with(start))
}

/// The first file of a new service imports shared files as a matter of course, and has no value that this could change.
pub(super) fn is_import(key: &Key) -> bool {
    key.path.id.starts_with("spring.config.import")
}

/// Thousands of new keys can name the same other key, so its name must be short.
pub(super) fn short_label(label: &str) -> String {
    label.chars().take(200).collect()
}

/// The values that a text gives to applications.
pub(super) struct InEffect<'a> {
    listing: &'a Listing,
    /// By canonical name, because Spring can bind a twin in the place of the other.
    namesakes: HashMap<String, Vec<&'a Key>>,
    placeholders: Placeholders<'a>,
}

impl<'a> InEffect<'a> {
    pub(super) fn of(listing: &'a Listing) -> Self {
        let mut namesakes = HashMap::<_, Vec<_>>::new();
        for key in listing.keys.iter().filter(|key| !key.is_activation()) {
            namesakes.entry(canonical(&key.name)).or_default().push(key);
        }
        Self {
            listing,
            namesakes,
            placeholders: Placeholders::of(listing),
        }
    }

    /// For a key that is added to this text.
    pub(super) fn effect_within(&self, new: &Key) -> Option<SideEffect> {
        // Without a document for its profile, the key is refused for that reason.
        let document = *self.listing.sections(&new.path.with_id("")).first()?;
        let names: HashSet<_> = new.spellings.values().collect();
        self.effect(new, "", |present| {
            // `edit` puts a key without a profile before the profiles that set it, or refuses.
            let comes_later = new.path.profile.is_empty() || self.listing.document_of(present) > document;
            comes_later && present.spellings.values().filter(|it| names.contains(it)).count() == names.len()
        })
    }

    /// For a key that is added to a file whose values win over this text, which is named `id`.
    pub(super) fn effect_from_above(&self, new: &Key, id: &str) -> Option<SideEffect> {
        if is_import(new) {
            return Some(SideEffect::Loads);
        }
        self.effect(new, &format!("{id}/"), |_| false)
    }

    /// For a key of this text that goes to `target`. If the release gives production another value, that of test must not win over it.
    pub(super) fn effect_among_new(&self, new: &Key, target: &Listing) -> Option<SideEffect> {
        if !new.is_for_tests() {
            return None;
        }
        let document = |key: &Key| target.sections(&key.path.with_id("")).first();
        let mut namesakes = self.namesakes.get(&canonical(&new.name))?.iter().take(NAMESAKES_MAX);
        let loser = namesakes.find(|other| {
            let is_for_production = !other.path.profile.is_empty() && !other.is_for_tests();
            is_for_production && other.values != new.values && document(other) < document(new)
        });
        loser.map(|key| SideEffect::Overrides(short_label(&key.label())))
    }

    /// `hides` says whether a present key wins over every value of the new one.
    fn effect(&self, new: &Key, file: &str, hides: impl Fn(&Key) -> bool) -> Option<SideEffect> {
        let label = |key: &Key| format!("{file}{}", short_label(&key.label()));
        let namesakes = self.namesakes.get(&canonical(&new.name)).map_or(&[][..], Vec::as_slice);
        for present in namesakes {
            // Of several entries, an earlier one can count under another spelling.
            let is_same =
                present.values == new.values && (present.entries.len() == 1 || present.spellings == new.spellings);
            if namesakes.len() > NAMESAKES_MAX || !(is_same || hides(present)) {
                return Some(SideEffect::Overrides(label(present)));
            }
        }
        self.placeholders
            .changed_by(new)
            .map(|key| SideEffect::Fills(label(key)))
    }
}

/// Returns a number for each key. Keys that share the text of a value, through an alias or a merge, get the same.
pub(super) fn origins(listing: &Listing) -> Vec<usize> {
    let last_value = |key: &Key| listing.entries[key.entries[key.entries.len() - 1]].value.clone();
    let mut spans: Vec<_> = listing.keys.iter().map(last_value).enumerate().collect();
    spans.sort_by_key(|(_, span)| span.start);
    let mut origins = vec![0; spans.len()];
    let (mut origin, mut end) = (0, 0);
    for (key, span) in spans {
        if span.start >= end {
            origin = key;
        }
        end = end.max(span.end);
        origins[key] = origin;
    }
    origins
}
