//! The keys of a text that share a name, across its documents, and the values that a placeholder can get from them.

use super::listing::{Key, Listing};
use super::names::{canonical, is_relaxed};
use std::cell::Cell;
use std::collections::HashMap;

/// Stands for a value that does not come from this text, such as that of an environment variable.
pub(super) const UNKNOWN: &str = "*";
/// Placeholders can nest, so reading each one to its end would be quadratic.
pub(super) const PLACEHOLDER_BYTES_MAX: usize = 500;
/// For a whole text. Placeholders can form cycles, and their values multiply.
const REPLACEMENTS_MAX: usize = 1_000;
/// With more values, that of a placeholder counts as unknown.
const VALUES_MAX: usize = 8;

/// What a text with placeholders can become.
#[derive(Default)]
pub(super) struct Resolution {
    pub(super) texts: Vec<String>,
    /// Whether a limit has ended the work. An [`UNKNOWN`] can then stand for a value that the text does have.
    pub(super) is_cut_short: bool,
}

pub(super) struct Namesakes<'a> {
    /// By canonical name, because Spring can bind a twin in the place of the other.
    keys: HashMap<String, Vec<&'a Key>>,
    replacements_left: Cell<usize>,
}

impl<'a> Namesakes<'a> {
    pub(super) fn of(listing: &'a Listing) -> Self {
        let mut keys = HashMap::<_, Vec<_>>::new();
        for key in listing.keys.iter().filter(|key| !key.is_activation()) {
            keys.entry(canonical(&key.name)).or_default().push(key);
        }
        Self {
            keys,
            replacements_left: Cell::new(REPLACEMENTS_MAX),
        }
    }

    pub(super) fn named(&self, name: &str) -> &[&'a Key] {
        self.keys.get(&canonical(name)).map_or(&[], Vec::as_slice)
    }

    /// Returns what a text in the value of `user` can become. `db.${region}` becomes `db.eu` with `region: eu`, and else `db.*`.
    pub(super) fn resolved(&self, text: &str, user: &Key) -> Resolution {
        let mut resolution = Resolution::default();
        let mut pending = vec![text.to_owned()];
        while let Some(text) = pending.pop() {
            let Some((before, placeholder, after)) = innermost_placeholder(&text) else {
                resolution.texts.push(text);
                continue;
            };
            let left = self.replacements_left.get();
            if left == 0 || text.len() > PLACEHOLDER_BYTES_MAX {
                let known_start = text.split("${").next().unwrap_or_default();
                resolution.texts.push([known_start, UNKNOWN].concat());
                resolution.is_cut_short = true;
                continue;
            }
            self.replacements_left.set(left - 1);
            let values = self.values_of(placeholder, user);
            pending.extend(values.into_iter().map(|value| [before, value, after].concat()));
        }
        resolution
    }

    /// `placeholder` is `name` or `name:default`.
    fn values_of<'p>(&'p self, placeholder: &'p str, user: &Key) -> Vec<&'p str> {
        let (name, default) = match placeholder.split_once(':') {
            Some((name, default)) => (name, Some(default)),
            None => (placeholder, None),
        };
        let namesakes = self.named(name);
        // The options with which an application starts choose its profiles, whatever its files say.
        if namesakes.len() > VALUES_MAX || namesakes.iter().any(|key| key.chooses_profiles()) {
            return vec![UNKNOWN];
        }
        let is_bound = |key: &&Key| is_relaxed(name) || key.name == name;
        let bound: Vec<&Key> = namesakes.iter().copied().filter(is_bound).collect();
        let mut values: Vec<_> = bound.iter().map(|key| value_in_placeholder(key)).collect();

        // Where no key of this text is active, the value comes from elsewhere, or is the default.
        let is_always_set = bound.iter().any(|key| key.counts_with(user));
        if !is_always_set {
            values.push(UNKNOWN);
            values.extend(default);
        }
        values
    }
}

/// Returns the text that a placeholder gets from `key`. Only a single, short value is followed.
fn value_in_placeholder(key: &Key) -> &str {
    match key.values.get("") {
        Some(value) if value.len() <= PLACEHOLDER_BYTES_MAX => value,
        _ => UNKNOWN,
    }
}

/// Returns the text before a placeholder that contains no other, that between its braces, and that behind it.
fn innermost_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.rsplit_once("${")?;
    let (placeholder, after) = rest.split_once('}')?;
    Some((before, placeholder, after))
}
