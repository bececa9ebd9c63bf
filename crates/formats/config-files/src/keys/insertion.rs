//! Decides where new keys go in the target, and writes their lines.
//!
//! A key goes into the deepest section that the target has for it, behind the entry that it follows in the source. Sections that the
//! target lacks come along, with the target's indentation.

use super::error::{KeyError, KeyProblem};
use super::listing::{Key, KeyFormat, Listing, Path};
use super::names::{below, depth, prefixes};
use super::outline::{Content, Entry, EntryId};
use super::splices::{Gap, Splice, same_lines, shifted};
use crate::bundle::CONTENT_BYTES_MAX;
use crate::syntax::yaml_tree::spelled_key;
use std::collections::{HashMap, HashSet};

const USUAL_INDENT: usize = 2;

#[derive(Default)]
pub(super) struct Insertions {
    pub(super) splices: Vec<Splice>,
    /// The entries of the target that get new entries below them.
    pub(super) sections: HashSet<EntryId>,
}

/// `keys` are those of the source. `removed` are the entries that the target loses in the same edit.
pub(super) fn insert(
    source: &Listing,
    target: &Listing,
    keys: &[&Key],
    removed: &HashSet<EntryId>,
) -> Result<Insertions, KeyError> {
    let mut wanted = HashMap::new();
    for &key in keys {
        wanted.extend(source.effective_entries(key).into_iter().map(|entry| (entry, key)));
    }
    let own_entries = target
        .entries
        .iter()
        .enumerate()
        .filter(|(_, entry)| !entry.is_inherited);
    let counterparts: HashMap<_, _> = own_entries
        .map(|(index, entry)| (target.path_of(entry), index))
        .collect();
    let mut inserter = Inserter {
        source,
        target,
        removed,
        indent: indent_of(target).or(indent_of(source)).unwrap_or(USUAL_INDENT),
        profile_documents: target.first_profile_documents(),
        predecessors: HashMap::new(),
        last_insertions: HashMap::new(),
        bytes: 0,
        done: Insertions::default(),
    };
    for (index, entry) in source.entries.iter().enumerate() {
        if let Some(&counterpart) = counterparts.get(&source.path_of(entry)) {
            inserter
                .predecessors
                .extend(target.entries[counterpart].parent.map(|section| (section, counterpart)));
        }
        if let Some(key) = wanted.get(&index) {
            inserter.add(index, key)?;
        }
    }
    Ok(inserter.done)
}

/// Returns by how much the first section of a text indents its entries.
fn indent_of(listing: &Listing) -> Option<usize> {
    listing.entries.iter().find_map(|entry| match entry.content {
        Content::Section { column } if entry.has_own_lines && entry.lock.is_none() => {
            column.checked_sub(listing.lines.column(entry.key.start))
        }
        _ => None,
    })
}

struct Inserter<'a> {
    source: &'a Listing,
    target: &'a Listing,
    removed: &'a HashSet<EntryId>,
    indent: usize,
    profile_documents: HashMap<&'a str, EntryId>,
    /// For a section of the target, its entry that the walk through the source has passed last.
    predecessors: HashMap<EntryId, EntryId>,
    /// For a section of the target, where its last new key went, and the ids of the new sections around that key.
    last_insertions: HashMap<EntryId, (Gap, Vec<&'a str>)>,
    bytes: usize,
    done: Insertions,
}

impl<'a> Inserter<'a> {
    fn add(&mut self, entry: EntryId, key: &Key) -> Result<(), KeyError> {
        let source = self.source;
        self.check_shape(entry, key)?;
        let section = self.section_for(key)?;
        self.open(section, key)?;

        let present_depth = depth(&self.target.entries[section].name);
        let headings = self.lacking_headings(entry, present_depth);
        let ids: Vec<_> = headings.iter().map(|it| &*it.id).collect();
        let (gap, written_headings) = self.place_below(section, &ids);
        self.last_insertions.insert(section, (gap, ids));

        let outermost_first = headings.into_iter().chain([&source.entries[entry]]);
        for (level, new) in outermost_first.enumerate().skip(written_headings) {
            let column = gap.column + level * self.indent;
            self.reserve(new, column)?;
            let lines = " ".repeat(column) + &self.spelling(new, present_depth) + &after_key(source, new, column);
            let comment = self.comment(new, column);
            self.done.splices.push(Splice::Insert { gap, comment, lines });
        }
        Ok(())
    }

    /// Returns the sections around an entry of the source that are deeper than the target's, the outermost first.
    fn lacking_headings(&self, entry: EntryId, present_depth: usize) -> Vec<&'a Entry> {
        let source = self.source;
        let innermost_first = source.ancestry(entry).skip(1).map(|it| &source.entries[it]);
        let mut headings: Vec<_> = innermost_first.filter(|it| depth(&it.name) > present_depth).collect();
        headings.reverse();
        headings
    }

    /// Returns where a key with these new headings goes, and how many of them the previous key has written there.
    ///
    /// YAML allows each heading once. Keys come in the order of the source, so those of one new section follow each other.
    fn place_below(&self, section: EntryId, headings: &[&str]) -> (Gap, usize) {
        if let Some((gap, written)) = self.last_insertions.get(&section) {
            let shared = written
                .iter()
                .zip(headings)
                .take_while(|(one, other)| one == other)
                .count();
            if shared > 0 {
                return (*gap, shared);
            }
        }
        (self.gap_in(section), 0)
    }

    /// Bounds the new text before it is built: a deep indentation of the target is repeated in each new line.
    fn reserve(&mut self, entry: &Entry, column: usize) -> Result<(), KeyError> {
        let lines = &self.source.lines;
        let copied = [lines.get(&entry.comment), &after_key(self.source, entry, 0)].concat();
        self.bytes += copied.len() + copied.lines().count() * column;
        if self.bytes > CONTENT_BYTES_MAX {
            return Err(lines.error(entry.key.start, KeyProblem::TooLarge));
        }
        Ok(())
    }

    /// Refuses a value that faces a section. Dotted names do not collide: `com.shop` and `com.shop.db` can both have a log level.
    fn check_shape(&self, entry: EntryId, key: &Key) -> Result<(), KeyError> {
        let Self { source, target, .. } = self;
        if let Some(section) = self.remaining_section(&key.path)
            && source.sections(&key.path).is_empty()
        {
            return Err(target.error(section, KeyProblem::Shape { key: key.label() }));
        }
        for section in source.ancestry(entry).skip(1) {
            let facing = self.key_only_in_target(&source.path_of(&source.entries[section]));
            if let Some(value) = facing.filter(|it| !it.is_empty()) {
                return Err(target.error(value.entries[0], KeyProblem::Shape { key: value.label() }));
            }
        }
        Ok(())
    }

    fn remaining_section(&self, path: &Path) -> Option<EntryId> {
        self.target
            .sections(path)
            .last()
            .copied()
            .filter(|it| !self.removed.contains(it))
    }

    fn key_only_in_target(&self, path: &Path) -> Option<&'a Key> {
        let key = self.target.key(path)?;
        let remains = !self.removed.contains(&key.entries[0]);
        (remains && self.source.key(path).is_none()).then_some(key)
    }

    /// Returns the deepest entry of the target that can take the key: a section, an empty key, or the document.
    fn section_for(&self, key: &Key) -> Result<EntryId, KeyError> {
        let document = match self.target.sections(&key.path.with_id("")) {
            [only] => *only,
            // Documents without a profile only divide a long file.
            [first, ..] if key.path.profile.is_empty() => *first,
            _ => {
                return Err(self.source.error(
                    key.entries[0],
                    KeyProblem::Unpaired {
                        profile: key.path.profile.clone(),
                    },
                ));
            }
        };
        // A key without a profile must stand before the profiles that set it, because the last document wins.
        let limit = self
            .profile_documents
            .get(&*key.path.id)
            .filter(|_| key.path.profile.is_empty());
        let is_early = |entry: &EntryId| limit.is_none_or(|limit| entry < limit);
        for prefix in prefixes(&key.path.id) {
            let path = key.path.with_id(prefix);
            let sections = self.target.sections(&path);
            if let Some(section) = sections[..sections.partition_point(is_early)].last() {
                return Ok(*section);
            }
            if let Some(empty) = self.key_only_in_target(&path)
                && self.source.fills(empty)
                && is_early(&empty.entries[0])
            {
                return Ok(empty.entries[0]);
            }
        }
        Ok(document)
    }

    /// Prepares an entry of the target for new entries. An empty key loses its `{}` or `~`.
    fn open(&mut self, section: EntryId, key: &Key) -> Result<(), KeyError> {
        let entry = &self.target.entries[section];
        self.target.check_unlocked(entry, key)?;
        let is_first = self.done.sections.insert(section);
        if is_first && matches!(entry.content, Content::Values(_)) {
            self.done.splices.push(Splice::Replace {
                span: entry.key.end..entry.end,
                text: ":".to_owned(),
            });
        }
        Ok(())
    }

    fn gap_in(&self, section: EntryId) -> Gap {
        let Listing { lines, entries, .. } = self.target;
        let heading = &entries[section];
        let column = match heading.content {
            Content::Section { column } => column,
            Content::Values(_) => lines.column(heading.key.start) + self.indent,
        };
        let offset = match self.predecessors.get(&section).map(|it| &entries[*it]) {
            Some(predecessor) if self.must_stay_last(predecessor) => predecessor.comment.start,
            Some(predecessor) => lines.end(predecessor.end),
            // The start of a document is left to its title and its profile.
            None if heading.parent.is_none() => lines.end(heading.end),
            None => lines.end(heading.key.end),
        };
        Gap { offset, column }
    }

    /// Whether the entry ends the text with a block below `|` or `>`, and no line break. A further line would add one to its value.
    fn must_stay_last(&self, entry: &Entry) -> bool {
        let Listing {
            lines, entries, format, ..
        } = self.target;
        let ends_with_block = entries
            .last()
            .is_some_and(|last| lines.get(&last.value).starts_with(['|', '>']));
        *format == KeyFormat::Yaml && entry.end == lines.text.len() && ends_with_block
    }

    /// Returns the key as the source writes it, without the parts of a dotted name that the target has as sections.
    fn spelling(&self, entry: &Entry, present_depth: usize) -> String {
        let parent_depth = entry
            .parent
            .map_or(0, |parent| depth(&self.source.entries[parent].name));
        match parent_depth < present_depth {
            true => spelled_key(below(&entry.name, present_depth)),
            false => self.source.lines.get(&entry.key).replace("\r\n", "\n"),
        }
    }

    fn comment(&self, entry: &Entry, column: usize) -> String {
        let lines = &self.source.lines;
        let written = lines.get(&entry.comment);
        let mut comment = String::new();
        let is_title_of_both = entry.comment.start == 0 && same_lines(&self.target.lines.text, written).is_some();
        if is_title_of_both {
            return comment;
        }
        for line in written.lines() {
            comment.extend([&" ".repeat(column), line.trim(), "\n"]);
        }
        comment
    }
}

/// Returns what follows the key of an entry, for a key in `column`. For a section, that is only the rest of its heading.
pub(super) fn after_key(source: &Listing, entry: &Entry, column: usize) -> String {
    let lines = &source.lines;
    let up_to_line_of = |offset| &lines.text[entry.key.end..lines.end(offset)];
    let text = match entry.content {
        Content::Section { .. } if entry.lock.is_some() => ":",
        Content::Section { .. } => up_to_line_of(entry.key.end),
        Content::Values(_) if entry.has_own_lines => up_to_line_of(entry.end),
        Content::Values(_) => &format!(": {}", lines.get(&entry.value)),
    };
    shifted(text, lines.column(entry.key.start), column)
}
