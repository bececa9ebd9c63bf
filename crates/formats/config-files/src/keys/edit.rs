//! Adds, replaces and removes keys in a text, and checks the result by reading it again.

use super::error::{KeyError, KeyProblem, Side};
use super::insertion::{after_key, insert};
use super::listing::{Key, KeyFormat, Listing, Path};
use super::outline::{Content, Entry, EntryId, Lock};
use super::splices::{Splice, apply};
use crate::bundle::CONTENT_BYTES_MAX;
use std::collections::{HashMap, HashSet};

pub(super) struct Edit<'a> {
    pub(super) source: &'a Listing,
    pub(super) target: &'a Listing,
    /// Keys of the source, which the target gets with their values.
    pub(super) copied: Vec<&'a Key>,
    /// Keys of the target.
    pub(super) removed: Vec<&'a Key>,
    /// Then nobody can edit the target by hand, so a key may leave an anchor. All keys that share it must be removed too.
    pub(super) is_new_file: bool,
}

/// The changes of an edit, by what they do to the text.
struct Steps<'a> {
    replaced: Vec<Replaced<'a>>,
    added: Vec<&'a Key>,
    removed: Vec<&'a Key>,
}

/// A key of the target that gets a new value in its place.
struct Replaced<'a> {
    present: &'a Key,
    old: &'a Entry,
    new: &'a Entry,
}

impl Edit<'_> {
    /// Returns the new content of the target.
    pub(super) fn result(&self) -> Result<String, KeyError> {
        let target = self.target;
        let unreadable = match (self.copied.first(), self.removed.first()) {
            (Some(key), _) => unverified(self.source, key),
            (None, Some(key)) => unverified(target, key),
            (None, None) => return Ok(target.content()),
        };
        let checked = |text: &str| {
            let result = target.reread(text).map_err(|_| unreadable.clone())?;
            self.verify(&result)?;
            self.verify_profiles(&result)?;
            Ok([&target.mark, text].concat())
        };
        let text = apply(&target.lines, self.splices()?).ok_or_else(|| unreadable.clone())?;
        let Some(unterminated) = text.strip_suffix(target.lines.line_break()) else {
            return checked(&text);
        };
        // The text ends as before, unless its last line break is part of a value below `|`.
        let (preferred, other) = match target.lines.text.ends_with('\n') {
            true => (&*text, unterminated),
            false => (unterminated, &*text),
        };
        checked(preferred).or_else(|_: KeyError| checked(other))
    }

    /// No two splices overlap: each entry of the target is replaced, removed or kept, and new lines go between entries.
    fn splices(&self) -> Result<Vec<Splice>, KeyError> {
        let Self { source, target, .. } = self;
        let Steps {
            replaced,
            added,
            removed,
        } = self.steps();
        let mut splices = self.replacements(&replaced)?;
        for key in &removed {
            self.check_removable(key)?;
        }
        let mut vanishing = vanishing_entries(target, &removed);
        let insertions = insert(source, target, &added, &vanishing)?;
        // A section that loses all its entries keeps its heading if it gets new ones.
        for refilled in insertions.sections.iter().flat_map(|section| target.ancestry(*section)) {
            vanishing.remove(&refilled);
        }
        splices.extend(insertions.splices);
        let vanishing = vanishing.into_iter().map(|entry| &target.entries[entry]);
        splices.extend(
            vanishing
                .filter(|entry| !entry.is_inherited)
                .map(|entry| removal(target, entry)),
        );
        Ok(splices)
    }

    fn steps(&self) -> Steps<'_> {
        let mut steps = Steps {
            replaced: Vec::new(),
            added: Vec::new(),
            removed: self.removed.clone(),
        };
        for &key in &self.copied {
            let Some(present) = self.target.key(&key.path) else {
                steps.added.push(key);
                continue;
            };
            if let (Some(new), Some(old)) = (self.source.whole_entry(key), self.target.whole_entry(present)) {
                steps.replaced.push(Replaced { present, old, new });
            } else {
                // A list with a line for each item is replaced as a whole.
                steps.removed.push(present);
                steps.added.push(key);
            }
        }
        steps
    }

    fn check_removable(&self, key: &Key) -> Result<(), KeyError> {
        for entry in key.entries.iter().map(|it| &self.target.entries[*it]) {
            if !(self.is_new_file && matches!(entry.lock, Some(Lock::Anchor))) {
                self.target.check_unlocked(entry, key)?;
            }
        }
        Ok(())
    }

    fn replacements(&self, replaced: &[Replaced<'_>]) -> Result<Vec<Splice>, KeyError> {
        let Self { source, target, .. } = self;
        let mut splices = Vec::new();
        // A deep indentation of the target is repeated in each new line.
        let mut indentation = 0;
        for Replaced { present, old, new } in replaced {
            target.check_unlocked(old, present)?;
            indentation += after_key(source, new, 0).lines().count() * target.lines.column(old.key.start);
            if indentation > CONTENT_BYTES_MAX {
                return Err(target.lines.error(old.key.start, KeyProblem::TooLarge));
            }
            splices.push(self.replacement(new, old));
        }
        Ok(splices)
    }

    fn replacement(&self, new: &Entry, old: &Entry) -> Splice {
        let Self { source, target, .. } = self;
        let is_one_line =
            |side: &Listing, entry: &Entry| side.lines.number(entry.key.start) == side.lines.number(entry.value.end);
        if is_one_line(source, new) && is_one_line(target, old) {
            // The comment behind the value stays.
            return new_value(old, source.lines.get(&new.value));
        }
        let text = after_key(source, new, target.lines.column(old.key.start));
        Splice::Replace {
            span: old.key.end..target.lines.end(old.end),
            text: match own_comment(target, old) {
                Some(comment) => with_comment(&text, comment),
                None => text,
            },
        }
    }

    /// A copied key without a profile must not override a value that a profile of the target has had in effect.
    fn verify_profiles(&self, result: &Listing) -> Result<(), KeyError> {
        let [before, after] = [self.target, result].map(Listing::first_profile_documents);
        let overrides = |listing: &Listing, profiles: &HashMap<&str, EntryId>, path: &Path| {
            let both = listing.key(path).zip(profiles.get(&*path.id));
            both.is_some_and(|(key, profile)| listing.document_of(key) > *profile)
        };
        for key in self.copied.iter().filter(|key| key.path.profile.is_empty()) {
            if overrides(result, &after, &key.path) && !overrides(self.target, &before, &key.path) {
                return Err(self
                    .source
                    .error(key.entries[0], KeyProblem::Overrides { key: key.label() }));
            }
        }
        Ok(())
    }

    /// The result must have the copied keys with the values of the source, the other keys of the target with their own, and no more.
    fn verify(&self, result: &Listing) -> Result<(), KeyError> {
        let Self { source, target, .. } = self;
        let mut expected = HashSet::new();
        for key in &self.copied {
            let copy = same_key(result, key).ok_or_else(|| unverified(source, key))?;
            check_masked(source, key, result, copy)?;
            expected.insert(&key.path);
        }
        let changed: HashSet<_> = self.copied.iter().chain(&self.removed).map(|key| &key.path).collect();
        for key in target.keys.iter().filter(|key| !changed.contains(&key.path)) {
            match same_key(result, key) {
                Some(kept) => check_masked(target, key, result, kept)?,
                None if result.fills(key) => {}
                None => return Err(unverified(target, key)),
            }
            expected.insert(&key.path);
        }
        let Some(surplus) = result.keys.iter().find(|key| !expected.contains(&key.path)) else {
            return Ok(());
        };
        // A removed key can come back through a merge.
        Err(match target.key(&surplus.path) {
            Some(removed) => unverified(target, removed),
            None => unverified(result, surplus),
        })
    }
}

/// Returns the comment behind the colon of an entry, or else behind its value, with the blanks before it.
fn own_comment<'a>(listing: &'a Listing, entry: &Entry) -> Option<&'a str> {
    let rest_of_line = |offset: usize| listing.lines.text[offset..listing.lines.end(offset)].trim_end();
    let places = [
        rest_of_line(entry.key.end).trim_start_matches(':'),
        rest_of_line(entry.end),
    ];
    places
        .into_iter()
        .find(|it| listing.format == KeyFormat::Yaml && it.trim_start().starts_with('#'))
}

/// Adds a comment to what follows a key: to its first line if the value begins below that, and else to its last.
fn with_comment(text: &str, comment: &str) -> String {
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    match first.trim_start_matches([':', ' ']).chars().next() {
        None | Some('#') => format!(":{comment}\n{rest}"),
        Some('|' | '>') => format!("{first}{comment}\n{rest}"),
        Some(_) => format!("{}{comment}\n", text.trim_end()),
    }
}

/// Whether an application gets the characters that were typed, unless quotes or escapes show that the person writes in the syntax.
fn is_read_as_typed(format: KeyFormat, typed: &str, read: &Key) -> bool {
    let Some(value) = read.values.get("").filter(|value| !value.is_empty()) else {
        return ["''", "\"\""].contains(&typed);
    };
    match format {
        _ if typed.contains('\n') => true,
        KeyFormat::Yaml if typed.starts_with(['\'', '"']) => !value.contains(|it: char| it.is_control() && it != '\n'),
        KeyFormat::Yaml => value == typed,
        KeyFormat::Properties => value.replace('\\', "\\\\") == typed,
    }
}

/// The preview must not show a secret. The value of an anchor, for example, is masked only as long as a secret refers to it.
fn check_masked(origin: &Listing, key: &Key, result: &Listing, found: &Key) -> Result<(), KeyError> {
    if origin.is_secret(key) && !result.is_masked(found) {
        return Err(origin.error(key.entries[0], KeyProblem::Unmasked { key: key.label() }));
    }
    Ok(())
}

fn same_key<'a>(listing: &'a Listing, key: &Key) -> Option<&'a Key> {
    listing.key(&key.path).filter(|found| found.values == key.values)
}

fn unverified(listing: &Listing, key: &Key) -> KeyError {
    listing.error(key.entries[0], KeyProblem::Unverified { key: key.label() })
}

fn new_value(entry: &Entry, value: &str) -> Splice {
    Splice::Replace {
        span: entry.value.clone(),
        text: [entry.missing_separator, value].concat(),
    }
}

/// Returns the entries of the keys, and the sections that have no others. Spring would read a bare heading as a key.
fn vanishing_entries(target: &Listing, keys: &[&Key]) -> HashSet<EntryId> {
    let mut children = vec![0_usize; target.entries.len()];
    for parent in target.entries.iter().filter_map(|entry| entry.parent) {
        children[parent] += 1;
    }
    let mut vanishing = HashSet::new();
    for key in keys {
        for &entry in &key.entries {
            vanishing.insert(entry);
            for section in target.ancestry(entry).skip(1) {
                children[section] -= 1;
                if children[section] > 0 {
                    break;
                }
                vanishing.insert(section);
            }
        }
    }
    vanishing
}

/// The comment above an entry stays, because it can also describe the next entries.
fn removal(target: &Listing, entry: &Entry) -> Splice {
    let last = match entry.content {
        Content::Section { .. } => entry.key.end,
        Content::Values(_) => entry.end,
    };
    Splice::Replace {
        span: target.lines.start(entry.key.start)..target.lines.end(last),
        text: String::new(),
    }
}

/// Gives the documents of the profile `from` the profile `to`. `None` if the text has such documents already, or is unreadable.
pub(super) fn with_profile(format: KeyFormat, content: &str, from: &str, to: &str) -> Option<String> {
    let listing = Listing::read(format, content, Side::Source).ok()?;
    if listing.keys.iter().any(|key| key.path.profile == to) {
        return None;
    }
    let activations = listing
        .keys
        .iter()
        .filter(|key| key.is_activation() && key.path.profile == from);
    let entries = activations.flat_map(|key| &key.entries).map(|it| &listing.entries[*it]);
    let splices = entries.map(|entry| new_value(entry, &listing.lines.get(&entry.value).replace(from, to)));
    Some(listing.mark.clone() + &apply(&listing.lines, splices.collect())?)
}

/// Returns a text with values that a person has typed in its syntax. Each must be read back whole, and change no other key
/// than its aliases.
pub(super) fn with_values(original: &Listing, typed: &[(&Key, &str)]) -> Result<Listing, KeyError> {
    let mut splices = Vec::new();
    for (key, value) in typed {
        let entry = original.whole_entry(key).ok_or_else(|| not_one_value(original, key))?;
        if !entry.has_own_value() {
            original.check_unlocked(entry, key)?;
        }
        splices.push(new_value(entry, value));
    }
    let text = apply(&original.lines, splices).ok_or_else(|| not_one_value(original, typed[0].0))?;
    let result = original.reread(&text).map_err(|error| {
        // The original is valid, so the mistake comes from a typed value at or above its line.
        let line_of = |key: &Key| original.lines.number(original.entries[key.entries[0]].key.start);
        let culprit = typed.iter().rfind(|(key, _)| line_of(key) <= error.line);
        culprit.map_or(error, |(key, _)| not_one_value(original, key))
    })?;

    for (key, value) in typed {
        check_read_back(original, &result, key, value)?;
    }
    check_untyped_keys(original, &result, typed)?;
    Ok(result)
}

fn not_one_value(original: &Listing, key: &Key) -> KeyError {
    original.error(key.entries[0], KeyProblem::NotOneValue { key: key.label() })
}

/// Checks that an application reads from `result` the value that was typed for `key`.
fn check_read_back(original: &Listing, result: &Listing, key: &Key, value: &str) -> Result<(), KeyError> {
    // Of the password `a #b`, YAML reads only `a`, and a masked preview would not show that.
    let read = result.key(&key.path).ok_or_else(|| not_one_value(original, key))?;
    if result.written(read).trim() != value.trim() {
        return Err(not_one_value(original, key));
    }
    // Nor would it show that `012345` is an octal number.
    let is_one_secret = key.values.contains_key("") && (original.is_masked(key) || result.is_masked(read));
    if is_one_secret && !is_read_as_typed(original.format, value, read) {
        return Err(original.error(key.entries[0], KeyProblem::Misread { key: key.label() }));
    }
    Ok(())
}

/// Checks that `result` has each key of `original` unchanged, except for the typed keys and their aliases.
fn check_untyped_keys(original: &Listing, result: &Listing, typed: &[(&Key, &str)]) -> Result<(), KeyError> {
    let typed_paths: HashSet<&Path> = typed.iter().map(|(key, _)| &key.path).collect();
    let typed_origins: HashSet<_> = typed.iter().flat_map(|(key, _)| key.origins.values()).collect();
    for key in &original.keys {
        if typed_paths.contains(&key.path) {
            continue;
        }
        // An alias follows the typed value, but must not vanish.
        let is_alias = key.origins.values().any(|it| typed_origins.contains(it));
        if is_alias && result.key(&key.path).is_some() {
            continue;
        }
        if same_key(result, key).is_none() {
            return Err(unverified(original, key));
        }
    }
    Ok(())
}
