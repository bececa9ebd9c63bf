//! The names of keys, such as `spring.datasource.url` or `routes[0].id`.

use std::collections::{HashMap, HashSet};

/// Each begins a further part of a name.
const SEPARATORS: [char; 2] = ['.', '['];

/// Returns the same text for all spellings that Spring binds alike: `max-size`, `maxSize` and `max_size`, or `m[a]` and `m.a`.
pub(super) fn canonical(name: &str) -> String {
    Twins::default().id(name)
}

/// Whether a placeholder with this name finds all spellings of a key, as `${max-size}` does. `${maxSize}` finds only its own.
pub(super) fn is_relaxed(name: &str) -> bool {
    !name.contains(|it: char| it.is_uppercase() || it == '_')
}

/// The parts of names that one document spells in two ways. These are two entries of a map, so their spelling counts on both sides.
#[derive(Default)]
pub(super) struct Twins {
    /// They differ in their words, as `t_order_1` and `t_order1`.
    by_words: HashSet<String>,
    /// They have the same words, as `m` and `M`. Only values count: `dataSource:` and `data-source:` with other keys are one section.
    by_letters: HashSet<String>,
}

impl Twins {
    /// Each name comes with the number of its document, and with whether it has a value.
    pub(super) fn find(&mut self, names: &[(usize, String, bool)]) {
        let mut shortest_spellings = HashMap::new();
        for (document, name, has_value) in names {
            let shortest = shortest_spellings.entry((document, canonical(name))).or_insert(name);
            let earlier = *shortest;
            // Comparing many short spellings with one long one would be quadratic.
            if name.len() < earlier.len() {
                *shortest = name;
            }
            for pair in parts(earlier).zip(parts(name)) {
                if let (Part::Words(one), Part::Words(other)) = pair
                    && one != other
                {
                    if dashed(one) != dashed(other) {
                        self.by_words.insert(squeezed(one));
                    } else if *has_value {
                        self.by_letters.insert(squeezed(one));
                    }
                }
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_words.is_empty() && self.by_letters.is_empty()
    }

    /// As [`canonical`], but different for twins.
    pub(super) fn id(&self, name: &str) -> String {
        let mut id = String::with_capacity(name.len());
        for (place, part) in parts(name).enumerate() {
            match part {
                Part::Exact(text) => id.push_str(text),
                Part::Words(words) => {
                    let short = squeezed(words);
                    let spelled = if self.by_letters.contains(&short) {
                        words.to_owned()
                    } else if self.by_words.contains(&short) {
                        dashed(words)
                    } else {
                        short
                    };
                    id.extend([if place == 0 { "" } else { "." }, &spelled]);
                }
            }
        }
        id
    }
}

enum Part<'a> {
    Words(&'a str),
    /// An index, or a text that needs its brackets. It includes them.
    Exact(&'a str),
}

fn parts(name: &str) -> impl Iterator<Item = Part<'_>> {
    let next_separator = |text: &str, from: usize| text[from..].find(SEPARATORS).map_or(text.len(), |at| from + at);
    let (first, mut rest) = name.split_at(next_separator(name, 0));
    let later = std::iter::from_fn(move || {
        let search_from = match rest.chars().next()? {
            '[' => rest.find(']').unwrap_or(rest.len()),
            _ => 1,
        };
        let (text, after) = rest.split_at(next_separator(rest, search_from));
        rest = after;
        Some(
            text.strip_prefix('.')
                .or_else(|| needlessly_bracketed(text))
                .map_or(Part::Exact(text), Part::Words),
        )
    });
    std::iter::once(Part::Words(first)).chain(later)
}

fn needlessly_bracketed(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('[')?.strip_suffix(']')?;
    let is_plain = inner.chars().all(|it| it.is_ascii_alphanumeric() || "-_".contains(it));
    (is_plain && inner.contains(char::is_alphabetic)).then_some(inner)
}

/// Joins the words of a part. Two numbers stay apart: `db-1-12` is not `db-11-2`.
fn squeezed(part: &str) -> String {
    let mut short = String::with_capacity(part.len());
    for word in part.split(['-', '_']) {
        if short.ends_with(char::is_numeric) && word.starts_with(char::is_numeric) {
            short.push('-');
        }
        short.push_str(word);
    }
    short.to_ascii_lowercase()
}

/// Returns `max-size` for `maxSize` and `max_size`.
pub(super) fn dashed(part: &str) -> String {
    let mut words = String::new();
    for character in part.chars() {
        if character.is_ascii_uppercase() && words.ends_with(char::is_lowercase) {
            words.push('-');
        }
        words.push(if character == '_' { '-' } else { character });
    }
    words.to_ascii_lowercase()
}

pub(super) fn joined(parent: &str, key: &str) -> String {
    let dot = if parent.is_empty() { "" } else { "." };
    [parent, dot, key].concat().replace(".[", "[")
}

/// Returns `a.b` and `a` for `a.b.c`.
pub(super) fn prefixes(name: &str) -> impl Iterator<Item = &str> {
    name.rmatch_indices(SEPARATORS).map(|(at, _)| &name[..at])
}

/// Returns the number of parts.
pub(super) fn depth(name: &str) -> usize {
    if name.is_empty() {
        0
    } else {
        name.matches(SEPARATORS).count() + 1
    }
}

/// Returns a name without its first `depth` parts.
pub(super) fn below(name: &str, depth: usize) -> &str {
    let separator = depth
        .checked_sub(1)
        .and_then(|last| name.match_indices(SEPARATORS).nth(last));
    match separator {
        Some((at, ".")) => &name[at + 1..],
        Some((at, _)) => &name[at..],
        None => name,
    }
}

/// Returns `routes` and `0` for `routes[0].id`. The index is empty in `hosts[]`, Spring's short form of a list.
pub(super) fn first_index(name: &str) -> Option<(&str, &str)> {
    name.match_indices('[').find_map(|(at, _)| {
        let (index, _) = name[at + 1..].split_once(']')?;
        index
            .bytes()
            .all(|it| it.is_ascii_digit())
            .then_some((&name[..at], index))
    })
}
