//! Finds the new keys that do more than add a value.
//!
//! The invariant: keys without a side effect change no value that an application has had. That holds for any active profiles, and for
//! both ways of loading. `spring.config.import` stacks the active documents. With `bootstrap.yml`, Spring Cloud Alibaba puts the
//! properties of all documents into one map, whatever their profile, so that even the items of two lists mix.

use super::listing::{Key, Listing};
use super::namesakes::Namesakes;
use super::placeholders::Placeholders;
use crate::neighbours::Layer;
use crate::profiles::{Environment, Fit};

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

/// A side effect that can be neither shown nor ruled out. It stops nothing.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PossibleSideEffect {
    #[error("imports a file that may not be meant for the target")]
    Import,
    #[error("may change {0}, whose placeholders are too many or too complex to check")]
    Placeholder(String),
}

/// Thousands of new keys can name the same other key, so its name must be short.
pub(super) fn short_label(label: &str) -> String {
    label.chars().take(200).collect()
}

/// Such a file comes from the machine of the application, so it brings nothing of the source.
fn is_local_file(location: &str) -> bool {
    location.trim_start_matches("optional:").starts_with("file:")
}

/// The values that a file of the target gives to applications.
pub(super) struct InEffect<'a> {
    listing: &'a Listing,
    /// `None` for the file that gets the new keys.
    layer: Option<Layer>,
    /// What stands before the names of its keys in a [`SideEffect`].
    prefix: String,
    namesakes: Namesakes<'a>,
    placeholders: Placeholders<'a>,
}

impl<'a> InEffect<'a> {
    pub(super) fn of_target(listing: &'a Listing) -> Self {
        Self::new(listing, None, String::new())
    }

    pub(super) fn of_neighbour(listing: &'a Listing, layer: Layer, id: &str) -> Self {
        Self::new(listing, Some(layer), format!("{id}/"))
    }

    fn new(listing: &'a Listing, layer: Option<Layer>, prefix: String) -> Self {
        let namesakes = Namesakes::of(listing);
        // A placeholder that the file of a profile fills itself never gets a value of the base file.
        let is_open = |name: &str, user: &Key| {
            let mut own = namesakes.named(name).iter().take(NAMESAKES_MAX);
            layer != Some(Layer::Profile) || !own.any(|key| key.name == name && key.counts_with(user))
        };
        Self {
            placeholders: Placeholders::of(listing, &namesakes, is_open),
            listing,
            layer,
            prefix,
            namesakes,
        }
    }

    /// Returns what a new key of the target would do to these values.
    pub(super) fn effect_of(&self, new: &Key) -> Option<SideEffect> {
        if !new.imports().all(is_local_file) {
            return Some(SideEffect::Loads);
        }
        let overridden = match self.layer {
            None => {
                // Without a document for its profile, the key is refused for that reason.
                let document = self.listing.place_of(new)?;
                self.overridden_by(new, |present| {
                    // `edit` puts a key without a profile before the profiles that set it, or refuses.
                    let comes_later = new.path.profile.is_empty() || self.listing.document_of(present) > document;
                    comes_later && has_all_names(present, new)
                })
            }
            Some(Layer::Shared | Layer::Base) => self.overridden_by(new, |_| false),
            Some(Layer::Profile) => None,
        };
        match overridden {
            Some(key) => Some(SideEffect::Overrides(self.label(key))),
            None => self
                .placeholders
                .changed_by(new)
                .map(|key| SideEffect::Fills(self.label(key))),
        }
    }

    /// Returns what a new key without a side effect may still do to these values.
    pub(super) fn doubt_about(&self, new: &Key) -> Option<PossibleSideEffect> {
        if new.is_import() && self.layer != Some(Layer::Shared) {
            return Some(PossibleSideEffect::Import);
        }
        let user = self.placeholders.unfollowed?;
        Some(PossibleSideEffect::Placeholder(self.label(user)))
    }

    fn label(&self, key: &Key) -> String {
        format!("{}{}", self.prefix, short_label(&key.label()))
    }

    /// `hides` says whether a present key wins over every value of the new one.
    fn overridden_by(&self, new: &Key, hides: impl Fn(&Key) -> bool) -> Option<&'a Key> {
        let namesakes = self.namesakes.named(&new.name);
        namesakes.iter().copied().find(|present| {
            // Of several entries, an earlier one can count under another spelling.
            let is_same =
                present.values == new.values && (present.entries.len() == 1 || present.spellings == new.spellings);
            namesakes.len() > NAMESAKES_MAX || !(is_same || hides(present))
        })
    }
}

/// The keys of the source. They can bring values of test by a detour, also to a target that has no values yet.
pub(super) struct Release<'a> {
    /// The text whose order of documents the result has: the target, or the source for a new file.
    layout: &'a Listing,
    environment: Environment<'a>,
    namesakes: Namesakes<'a>,
}

impl<'a> Release<'a> {
    pub(super) fn new(source: &'a Listing, target: Option<&'a Listing>, environment: Environment<'a>) -> Self {
        Self {
            layout: target.unwrap_or(source),
            environment,
            namesakes: Namesakes::of(source),
        }
    }

    pub(super) fn effect_of(&self, new: &Key) -> Option<SideEffect> {
        // The profiles that the source chooses are those of test, whatever their names.
        if new.chooses_profiles() || self.fit_of_imports(new) == Fit::Foreign {
            return Some(SideEffect::Loads);
        }
        let loser = self.overridden_by(new)?;
        Some(SideEffect::Overrides(short_label(&loser.label())))
    }

    /// Returns what a new key without a side effect may still bring.
    pub(super) fn doubt_about(&self, new: &Key) -> Option<PossibleSideEffect> {
        (self.fit_of_imports(new) != Fit::Fits).then_some(PossibleSideEffect::Import)
    }

    fn fit_of_imports(&self, new: &Key) -> Fit {
        let mut worst = Fit::Fits;
        for written in new.imports() {
            let locations = self.namesakes.resolved(written, new);
            if locations.is_cut_short {
                worst = worst.max(Fit::Doubtful);
            }
            for location in locations.texts.iter().filter(|it| !is_local_file(it)) {
                let profiles = self.environment.profiles_in(location);
                // A document imports only while its own profile is active.
                for profile in profiles.iter().filter(|it| **it != new.path.profile) {
                    worst = worst.max(self.environment.fit_of(profile));
                }
            }
        }
        worst
    }

    /// If the release gives production another value, that of test must not win over it.
    fn overridden_by(&self, new: &Key) -> Option<&'a Key> {
        if !new.is_for_tests() {
            return None;
        }
        let document = self.layout.place_of(new)?;
        let namesakes = self.namesakes.named(&new.name);
        namesakes.iter().copied().take(NAMESAKES_MAX).find(|other| {
            let is_for_production = !other.path.profile.is_empty() && !other.is_for_tests();
            let hides = self.layout.place_of(other) > Some(document) && has_all_names(other, new);
            is_for_production && other.values != new.values && !hides
        })
    }
}

/// Whether `later` replaces each value of `earlier` when the properties of their documents are put into one map.
fn has_all_names(later: &Key, earlier: &Key) -> bool {
    let mut names = earlier.spellings.iter();
    names.all(|(suffix, name)| later.spellings.get(suffix) == Some(name))
}
