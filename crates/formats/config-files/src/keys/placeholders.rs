//! The references between the keys of a text, such as `${db.host:localhost}`.

use super::listing::{Key, Listing};
use super::names::canonical;
use muster_model::matches_wildcards;
use std::collections::HashMap;

/// Each new key is compared with each computed name.
const COMPUTED_MAX: usize = 100;
/// Placeholders can nest, so reading each one to its end would be quadratic.
const PLACEHOLDER_BYTES_MAX: usize = 500;

#[derive(Default)]
pub(super) struct Placeholders<'a> {
    /// Spring finds any spelling of a key for `${max-size}`. These are stored under their canonical name.
    relaxed: HashMap<String, Reference<'a>>,
    /// It finds only the same spelling for `${maxSize}`.
    exact: HashMap<String, Reference<'a>>,
    /// `db.*.url` for `${db.${region}.url}`.
    computed: Vec<(String, &'a Key)>,
}

struct Reference<'a> {
    user: &'a Key,
    /// `None` unless all placeholders for the name have the same.
    default: Option<&'a str>,
}

impl<'a> Placeholders<'a> {
    pub(super) fn of(listing: &'a Listing) -> Self {
        let mut found = Self::default();
        for key in &listing.keys {
            for value in key.values.values() {
                for (at, _) in value.match_indices("${") {
                    let (name, default) = parse(&value[at + 2..]);
                    found.add(name, Reference { user: key, default });
                }
            }
        }
        found
    }

    fn add(&mut self, name: String, reference: Reference<'a>) {
        if name.contains('*') {
            if self.computed.len() < COMPUTED_MAX {
                self.computed.push((canonical(&name), reference.user));
            }
            return;
        }
        let slot = match name.contains(|it: char| it.is_uppercase() || it == '_') {
            true => self.exact.entry(name),
            false => self.relaxed.entry(canonical(&name)),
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
            let mut references = self.exact.get(name).into_iter().chain(self.relaxed.get(&id));
            if let Some(changed) = references.find(|it| it.default != Some(value)) {
                return Some(changed.user);
            }
            let computed = self
                .computed
                .iter()
                .find(|(pattern, _)| matches_wildcards(pattern, &id));
            computed.map(|(_, user)| *user)
        })
    }
}

/// Reads what follows `${`. Returns the name, with `*` for each placeholder in it, and the default.
fn parse(text: &str) -> (String, Option<&str>) {
    let mut name = String::new();
    let mut default_start = None;
    let mut depth = 0_usize;
    for (at, character) in text.char_indices().take_while(|(at, _)| *at < PLACEHOLDER_BYTES_MAX) {
        match character {
            '}' if depth == 0 => return (name, default_start.map(|start| &text[start..at])),
            '}' => depth -= 1,
            '{' => depth += 1,
            _ if depth > 0 || default_start.is_some() => {}
            ':' => default_start = Some(at + 1),
            '$' => name.push('*'),
            _ => name.push(character),
        }
    }
    (name, None)
}
