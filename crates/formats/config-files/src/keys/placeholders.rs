//! The references between the keys of a text, such as `${db.host:localhost}`.

use super::listing::{Key, Listing};
use super::names::{canonical, is_relaxed};
use super::namesakes::{Namesakes, PLACEHOLDER_BYTES_MAX, UNKNOWN};
use muster_model::matches_wildcards;
use std::collections::HashMap;

/// Each new key is compared with each pattern.
const PATTERNS_MAX: usize = 100;

#[derive(Default)]
pub(super) struct Placeholders<'a> {
    /// Spring finds any spelling of a key for `${max-size}`. These are stored under their canonical name.
    relaxed: HashMap<String, Reference<'a>>,
    /// It finds only the same spelling for `${maxSize}`.
    exact: HashMap<String, Reference<'a>>,
    /// `db.*.url` for `${db.${region}.url}`, if the text does not say which region it is.
    patterns: Vec<(String, Reference<'a>)>,
}

struct Reference<'a> {
    user: &'a Key,
    /// `None` unless all placeholders for the name have the same.
    default: Option<&'a str>,
}

impl<'a> Placeholders<'a> {
    /// `is_open` says whether a new key can still fill a placeholder, given its name and the key that has it.
    pub(super) fn of(listing: &'a Listing, namesakes: &Namesakes<'_>, is_open: impl Fn(&str, &Key) -> bool) -> Self {
        let mut found = Self::default();
        for user in &listing.keys {
            for (written, default) in user.values.values().flat_map(|value| placeholders_in(value)) {
                let names = namesakes.resolved(written, user);
                for name in names.into_iter().filter(|name| is_open(name, user)) {
                    found.add(name, Reference { user, default });
                }
            }
        }
        found
    }

    fn add(&mut self, name: String, reference: Reference<'a>) {
        // `${${NAME}}` says nothing about the key that it means, and would stop every new key.
        if name == UNKNOWN {
            return;
        }
        if name.contains(UNKNOWN) {
            if self.patterns.len() < PATTERNS_MAX {
                self.patterns.push((canonical(&name), reference));
            }
            return;
        }
        let slot = match is_relaxed(&name) {
            true => self.relaxed.entry(canonical(&name)),
            false => self.exact.entry(name),
        };
        let default = reference.default;
        let known = slot.or_insert(reference);
        if known.default != default {
            known.default = None;
        }
    }

    /// Returns a key whose placeholder would get another value. One without a default has had its value from another file.
    pub(super) fn changed_by(&self, new: &Key) -> Option<&'a Key> {
        new.properties().find_map(|(name, value)| {
            let id = canonical(name);
            let by_name = self.exact.get(name).into_iter().chain(self.relaxed.get(&id));
            let patterns = self.patterns.iter().filter(|(it, _)| matches_wildcards(it, &id));
            let mut references = by_name.chain(patterns.map(|(_, reference)| reference));
            references.find(|it| it.default != Some(value)).map(|it| it.user)
        })
    }
}

/// Returns the name and the default of each placeholder as they are written, also of those inside others.
fn placeholders_in(value: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    value.match_indices("${").filter_map(|(at, _)| parse(&value[at + 2..]))
}

/// Reads what follows `${`.
fn parse(text: &str) -> Option<(&str, Option<&str>)> {
    let mut colon = None;
    let mut depth = 0_usize;
    for (at, character) in text.char_indices().take_while(|(at, _)| *at < PLACEHOLDER_BYTES_MAX) {
        match character {
            '}' if depth == 0 => {
                let default = colon.map(|colon| &text[colon + 1..at]);
                return Some((&text[..colon.unwrap_or(at)], default));
            }
            '}' => depth -= 1,
            '{' => depth += 1,
            ':' if depth == 0 && colon.is_none() => colon = Some(at),
            _ => {}
        }
    }
    colon.map(|colon| (&text[..colon], None))
}
