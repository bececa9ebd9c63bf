//! The keys of a text, as Spring binds them.
//!
//! Nesting and spelling do not matter, and a list is one value. So one key can have several entries: `hosts[0]` and `hosts[1]`, or the
//! same name twice. Documents with the same profile share their keys.

use super::error::{KeyError, KeyProblem, Side};
use super::lines::Lines;
use super::names::{Twins, first_index};
use super::outline::{Content, Entry, EntryId, Lock, Outline};
use super::{properties, yaml};
use crate::secrets::{RARE_BREAKS, is_harmless};
use crate::stages::is_test_stage;
use crate::syntax::yaml_tree::Tree;
use crate::syntax::{SyntaxError, check_syntax, format_of};
use muster_model::ConfigKey;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The canonical names of the keys that say when a document counts. The last one is that of Spring Boot before 2.4.
const ACTIVATIONS: [&str; 3] = [
    "spring.config.activate.onprofile",
    "spring.config.activate.oncloudplatform",
    "spring.profiles",
];
/// The canonical starts of the keys that choose the active profiles.
const PROFILE_CHOICES: [&str; 4] = [
    "spring.profiles.active",
    "spring.profiles.include",
    "spring.profiles.default",
    "spring.profiles.group.",
];
/// Each key repeats its profile.
const PROFILE_BYTES_MAX: usize = 256;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyFormat {
    Yaml,
    Properties,
}

impl KeyFormat {
    /// The extension counts before the declared types, because many files named `.yaml` are stored with the type `text`.
    pub fn of<'a>(key: &ConfigKey, mut declared: impl Iterator<Item = &'a str>) -> Option<Self> {
        Self::named(format_of(key.id.as_str())).or_else(|| declared.find_map(Self::named))
    }

    pub fn named(format: &str) -> Option<Self> {
        match &*format.to_ascii_lowercase() {
            "yaml" | "yml" => Some(Self::Yaml),
            "properties" => Some(Self::Properties),
            _ => None,
        }
    }
}

/// Identifies a key or a section on both sides.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Path {
    /// Empty for documents that always count.
    pub(super) profile: String,
    pub(super) id: String,
}

impl Path {
    pub(super) fn with_id(&self, id: &str) -> Self {
        Self {
            profile: self.profile.clone(),
            id: id.to_owned(),
        }
    }
}

pub(super) struct Key {
    pub(super) path: Path,
    pub(super) name: String,
    /// At least one.
    pub(super) entries: Vec<EntryId>,
    /// By the canonical form of the suffix in [`Content::Values`].
    pub(super) values: BTreeMap<String, String>,
    /// The whole name of each value as it is written, by the same suffixes.
    pub(super) spellings: BTreeMap<String, String>,
    /// The [`Entry::origins`], by the same suffixes.
    pub(super) origins: BTreeMap<String, usize>,
}

impl Key {
    /// `name`, or `profile:name`.
    pub(super) fn label(&self) -> String {
        match &*self.path.profile {
            "" => self.name.clone(),
            profile => format!("{profile}:{}", self.name),
        }
    }

    /// Returns the names and values that Spring reads.
    pub(super) fn properties(&self) -> impl Iterator<Item = (&str, &str)> {
        self.spellings
            .values()
            .map(String::as_str)
            .zip(self.values.values().map(String::as_str))
    }

    /// Whether its profile is like `test` or `!prod`.
    pub(super) fn is_for_tests(&self) -> bool {
        let profile = &self.path.profile;
        profile.split(|it: char| !it.is_alphanumeric()).any(is_test_stage) != profile.starts_with('!')
    }

    /// Whether its document is active whenever that of `other` is.
    pub(super) fn counts_with(&self, other: &Self) -> bool {
        self.path.profile.is_empty() || self.path.profile == other.path.profile
    }

    pub(super) fn is_activation(&self) -> bool {
        ACTIVATIONS.contains(&&*self.path.id)
    }

    pub(super) fn chooses_profiles(&self) -> bool {
        PROFILE_CHOICES.iter().any(|start| self.path.id.starts_with(start))
    }

    pub(super) fn is_import(&self) -> bool {
        self.path.id.starts_with("spring.config.import")
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values
            .iter()
            .all(|(suffix, value)| suffix.is_empty() && value.is_empty())
    }
}

pub(super) struct Listing {
    pub(super) format: KeyFormat,
    /// The byte order mark in front of `lines`, if any.
    pub(super) mark: String,
    pub(super) lines: Lines,
    pub(super) entries: Vec<Entry>,
    /// In the order of the text.
    pub(super) keys: Vec<Key>,
    /// Documents have an empty id.
    sections: HashMap<Path, Vec<EntryId>>,
    places: HashMap<Path, usize>,
    profiles: HashMap<EntryId, String>,
    pub(super) twins: Arc<Twins>,
}

impl Listing {
    pub(super) fn read(format: KeyFormat, content: &str, side: Side) -> Result<Self, KeyError> {
        let text = content.trim_start_matches('\u{feff}');
        let lines = Lines::new(text, side);
        let mut outline = outline(format, &lines)?;
        if outline.entries.is_empty() {
            // A text without keys is one document, which takes new keys at its end.
            outline.push(
                Entry {
                    end: text.len(),
                    ..Entry::default()
                },
                &lines,
            )?;
        }
        let mut listing = Self {
            format,
            mark: content[..content.len() - text.len()].to_owned(),
            profiles: profiles(&outline.entries, &lines)?,
            lines,
            entries: outline.entries,
            keys: Vec::new(),
            sections: HashMap::new(),
            places: HashMap::new(),
            twins: Arc::default(),
        };
        listing.group_entries();
        Ok(listing)
    }

    /// Reads an edited form of this text.
    pub(super) fn reread(&self, text: &str) -> Result<Self, KeyError> {
        let mut listing = Self::read(self.format, &[&self.mark, text].concat(), self.lines.side)?;
        listing.tell_apart(&self.twins);
        Ok(listing)
    }

    /// Returns the names of all entries and of the values in their lists, for [`Twins::find`].
    pub(super) fn names(&self) -> Vec<(EntryId, String, bool)> {
        let mut names = Vec::new();
        for Entry {
            document,
            name,
            content,
            ..
        } in &self.entries
        {
            names.push((*document, name.clone(), matches!(content, Content::Values(_))));
            if let Content::Values(values) = content {
                let in_list = values.iter().filter(|(suffix, _)| !suffix.is_empty());
                names.extend(in_list.map(|(suffix, _)| (*document, format!("{name}{suffix}"), true)));
            }
        }
        names
    }

    /// Groups the entries again, with a key for each twin.
    pub(super) fn tell_apart(&mut self, twins: &Arc<Twins>) {
        if twins.is_empty() {
            return;
        }
        self.twins = Arc::clone(twins);
        for entry in &mut self.entries {
            entry.id = twins.id(&entry.name);
        }
        self.keys.clear();
        self.sections.clear();
        self.places.clear();
        self.group_entries();
    }

    /// Returns the document whose value of a key counts.
    pub(super) fn document_of(&self, key: &Key) -> EntryId {
        self.entries[key.entries[key.entries.len() - 1]].document
    }

    /// Returns the document that has a key of either side, or else the one that would get it.
    pub(super) fn place_of(&self, key: &Key) -> Option<EntryId> {
        match self.key(&key.path) {
            Some(own) => Some(self.document_of(own)),
            None => self.sections(&key.path.with_id("")).first().copied(),
        }
    }

    /// Returns for each id the first document that gives it the value of a profile. A later document without a profile overrides that.
    pub(super) fn first_profile_documents(&self) -> HashMap<&str, EntryId> {
        let mut documents = HashMap::new();
        for key in self.keys.iter().filter(|key| !key.path.profile.is_empty()) {
            let document = self.document_of(key);
            let first = documents.entry(&*key.path.id).or_insert(document);
            *first = document.min(*first);
        }
        documents
    }

    fn group_entries(&mut self) {
        let lists = list_ids(&self.entries);
        for (index, entry) in self.entries.iter().enumerate() {
            let path = self.path_of(entry);
            let Content::Values(values) = &entry.content else {
                self.sections.entry(path).or_default().push(index);
                continue;
            };
            let (name, id) = key_of(entry, &lists);
            let place = *self.places.entry(path.with_id(id)).or_insert_with_key(|path| {
                self.keys.push(Key {
                    path: path.clone(),
                    name: name.to_owned(),
                    entries: Vec::new(),
                    values: BTreeMap::new(),
                    spellings: BTreeMap::new(),
                    origins: BTreeMap::new(),
                });
                self.keys.len() - 1
            });
            let key = &mut self.keys[place];
            // A later document replaces a list as a whole.
            let previous_document = key.entries.last().map(|last| self.entries[*last].document);
            if previous_document != Some(entry.document) {
                key.values.clear();
                key.spellings.clear();
                key.origins.clear();
            }
            key.entries.push(index);
            let item = &entry.id[id.len()..];
            for (place, (suffix, value)) in values.iter().enumerate() {
                let id = format!("{item}{}", self.twins.id(suffix));
                key.origins.extend(entry.origins.get(place).map(|at| (id.clone(), *at)));
                key.spellings.insert(id.clone(), format!("{}{suffix}", entry.name));
                key.values.insert(id, value.clone());
            }
        }
    }

    pub(super) fn content(&self) -> String {
        [&*self.mark, &self.lines.text].concat()
    }

    pub(super) fn path_of(&self, entry: &Entry) -> Path {
        Path {
            profile: self.profiles.get(&entry.document).cloned().unwrap_or_default(),
            id: entry.id.clone(),
        }
    }

    pub(super) fn key(&self, path: &Path) -> Option<&Key> {
        self.places.get(path).map(|place| &self.keys[*place])
    }

    pub(super) fn sections(&self, path: &Path) -> &[EntryId] {
        self.sections.get(path).map_or(&[], Vec::as_slice)
    }

    /// Whether a key of the other side is only the empty form of a section here, as `cache:` whose entries are commented out.
    pub(super) fn fills(&self, key: &Key) -> bool {
        key.is_empty() && !self.sections(&key.path).is_empty()
    }

    /// Returns an entry and its sections, the innermost first, without the document.
    pub(super) fn ancestry(&self, entry: EntryId) -> impl Iterator<Item = EntryId> {
        let all = std::iter::successors(Some(entry), |it| self.entries[*it].parent);
        all.filter(|it| self.entries[*it].parent.is_some())
    }

    /// Returns the entries of a key that no later entry overrides.
    pub(super) fn effective_entries(&self, key: &Key) -> Vec<EntryId> {
        let last_document = key.entries.last().map(|last| self.entries[*last].document);
        let mut names = HashSet::new();
        let counts = |index: &EntryId| {
            let entry = &self.entries[*index];
            Some(entry.document) == last_document && names.insert(&entry.name)
        };
        let mut effective: Vec<_> = key.entries.iter().rev().copied().filter(counts).collect();
        effective.reverse();
        effective
    }

    /// Returns the entry that has the whole value of a key. A list in the form `hosts[0]` has none.
    pub(super) fn whole_entry(&self, key: &Key) -> Option<&Entry> {
        match self.effective_entries(key)[..] {
            [only] => Some(&self.entries[only]).filter(|entry| entry.id == key.path.id),
            _ => None,
        }
    }

    /// Returns a value as it is written, with LF between its lines.
    pub(super) fn written(&self, key: &Key) -> String {
        let value = |entry: &Entry| self.lines.get(&entry.value).replace("\r\n", "\n");
        if let Some(entry) = self.whole_entry(key) {
            return value(entry);
        }
        let entries = self.effective_entries(key).into_iter().map(|it| &self.entries[it]);
        let items: Vec<_> = entries
            .map(|entry| format!("{}={}", entry.name, value(entry)))
            .collect();
        items.join("\n")
    }

    pub(super) fn is_masked(&self, key: &Key) -> bool {
        // The value stands elsewhere if the entry has an alias.
        let entries = key.entries.iter().map(|it| &self.entries[*it]);
        let mut spans = entries.flat_map(|entry| [entry.key.start..entry.end, entry.value.clone()]);
        !key.is_empty() && spans.any(|span| self.lines.has_secret(&span))
    }

    /// A mask also hides `${DB_PASSWORD}`, which may travel unasked.
    pub(super) fn is_secret(&self, key: &Key) -> bool {
        self.is_masked(key) && !key.properties().all(|(name, value)| is_harmless(name, value))
    }

    pub(super) fn error(&self, entry: EntryId, problem: KeyProblem) -> KeyError {
        self.lines.error(self.entries[entry].key.start, problem)
    }

    /// Refuses a change of `key` that would touch a locked entry.
    pub(super) fn check_unlocked(&self, entry: &Entry, key: &Key) -> Result<(), KeyError> {
        let problem = match entry.lock {
            None => return Ok(()),
            Some(Lock::Anchor) => KeyProblem::Anchor { key: key.label() },
            Some(Lock::Inline) => KeyProblem::Inline { key: key.label() },
        };
        Err(self.lines.error(entry.key.start, problem))
    }
}

/// Returns the lists that are written as `hosts[0]`. Without an item 0, `pages[404]` belongs to a map.
fn list_ids(entries: &[Entry]) -> HashSet<&str> {
    let indexed = entries.iter().filter_map(|entry| first_index(&entry.id));
    let first_items = indexed.filter(|(_, index)| matches!(*index, "0" | ""));
    first_items.map(|(list, _)| list).collect()
}

/// Returns the name and the id of the key that an entry belongs to: those of its list, or else its own.
fn key_of<'a>(entry: &'a Entry, lists: &HashSet<&str>) -> (&'a str, &'a str) {
    match (first_index(&entry.name), first_index(&entry.id)) {
        (Some((name, _)), Some((id, _))) if lists.contains(id) => (name, id),
        _ => (&entry.name, &entry.id),
    }
}

fn outline(format: KeyFormat, lines: &Lines) -> Result<Outline, KeyError> {
    let text = &*lines.text;
    // Splices know only LF and CRLF, so they would see other lines than the parser does.
    let rare_breaks: &[char] = match format {
        KeyFormat::Yaml => &RARE_BREAKS,
        KeyFormat::Properties => &['\r'],
    };
    if let Some((at, _)) = text
        .match_indices(rare_breaks)
        .find(|(at, _)| !text[*at..].starts_with("\r\n"))
    {
        return Err(lines.error(at, KeyProblem::LineBreak));
    }
    let invalid = |error: SyntaxError| KeyError {
        side: lines.side,
        line: error.line,
        problem: KeyProblem::Syntax(error),
    };
    match format {
        KeyFormat::Yaml => {
            check_syntax("yaml", text).map_err(invalid)?;
            yaml::outline(&Tree::read(text).map_err(invalid)?, lines)
        }
        KeyFormat::Properties => {
            check_syntax("properties", text).map_err(invalid)?;
            properties::outline(lines)
        }
    }
}

/// Returns the profile of each document that has one. `b, a` and the list `[a, b]` both become `a,b`.
fn profiles(entries: &[Entry], lines: &Lines) -> Result<HashMap<EntryId, String>, KeyError> {
    let mut names = BTreeMap::<EntryId, BTreeSet<&str>>::new();
    for entry in entries {
        let id = first_index(&entry.id).map_or(&*entry.id, |(list, _)| list);
        if let Content::Values(values) = &entry.content
            && ACTIVATIONS.contains(&id)
        {
            let listed = values.iter().flat_map(|(_, value)| value.split(','));
            names.entry(entry.document).or_default().extend(listed.map(str::trim));
        }
    }
    let mut profiles = HashMap::new();
    for (document, names) in names {
        let profile = Vec::from_iter(names).join(",");
        if profile.len() > PROFILE_BYTES_MAX {
            return Err(lines.error(entries[document].end, KeyProblem::TooLarge));
        }
        profiles.insert(document, profile);
    }
    Ok(profiles)
}
