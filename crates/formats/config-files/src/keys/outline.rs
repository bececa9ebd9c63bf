//! The entries of a text with their places, in the same form for YAML and properties.

use super::error::{KeyError, KeyProblem};
use super::lines::Lines;
use super::names::{canonical, depth};
use std::ops::Range;

/// Bounds memory and time. Aliases and long names of sections let a short text stand for a huge one.
const BYTES_MAX: usize = 64 << 20;
/// About what an entry or a value needs beside its texts.
const OVERHEAD_BYTES: usize = 256;
/// For the parts of a name, and for values inside values.
pub(super) const DEPTH_MAX: usize = 100;

/// An index into [`Outline::entries`].
pub(super) type EntryId = usize;

/// A document, a section such as `server:`, or a name with its value.
#[derive(Default)]
pub(super) struct Entry {
    /// `None` for a document.
    pub(super) parent: Option<EntryId>,
    pub(super) document: EntryId,
    /// With the names of its sections. Empty for a document.
    pub(super) name: String,
    /// The canonical form of the name.
    pub(super) id: String,
    pub(super) comment: Range<usize>,
    pub(super) key: Range<usize>,
    /// For an alias, the value of its anchor.
    pub(super) value: Range<usize>,
    /// Where the value or its alias ends.
    pub(super) end: usize,
    /// Whether the entry has its own lines, from the key to the value. Otherwise these two can only be copied separately.
    pub(super) has_own_lines: bool,
    /// Whether it comes from a merge or an alias, and so stands elsewhere in the text.
    pub(super) is_inherited: bool,
    /// What must be written before a value, if there is none so far.
    pub(super) missing_separator: &'static str,
    pub(super) lock: Option<Lock>,
    pub(super) content: Content,
    /// Where each value is written in YAML. Values that come from one anchor have the same offset.
    pub(super) origins: Vec<usize>,
}

impl Entry {
    /// Whether its value is written behind its own key, outside of braces. Aliases elsewhere can share that value.
    pub(super) fn has_own_value(&self) -> bool {
        match self.lock {
            None => true,
            Some(Lock::Anchor) => self.has_own_lines && !self.is_inherited,
            Some(Lock::Inline) => false,
        }
    }

    pub(super) fn is_alias(&self) -> bool {
        self.is_inherited || (matches!(self.lock, Some(Lock::Anchor)) && self.value.end < self.key.start)
    }
}

pub(super) enum Content {
    /// Further entries, whose keys begin in this column.
    Section { column: usize },
    /// What an application gets. A scalar has one value with an empty suffix, and a list has suffixes such as `[0].id`.
    Values(Vec<(String, String)>),
}

impl Default for Content {
    fn default() -> Self {
        Self::Section { column: 0 }
    }
}

/// Why an entry cannot be changed, and nothing can be added below it.
#[derive(Clone, Copy)]
pub(super) enum Lock {
    Anchor,
    Inline,
}

#[derive(Default)]
pub(super) struct Outline {
    /// A section comes before its entries.
    pub(super) entries: Vec<Entry>,
    bytes: usize,
}

impl Outline {
    /// Adds an entry, and fills in its `id` and `document`.
    pub(super) fn push(&mut self, mut entry: Entry, lines: &Lines) -> Result<EntryId, KeyError> {
        // Each value of a list can repeat the name.
        let copies = match &entry.content {
            Content::Section { .. } => 1,
            Content::Values(values) => values.len(),
        };
        self.reserve(copies * entry.name.len(), depth(&entry.name), entry.key.start, lines)?;
        let index = self.entries.len();
        entry.id = canonical(&entry.name);
        entry.document = entry.parent.map_or(index, |parent| self.entries[parent].document);
        self.entries.push(entry);
        Ok(index)
    }

    pub(super) fn reserve(&mut self, bytes: usize, depth: usize, offset: usize, lines: &Lines) -> Result<(), KeyError> {
        self.bytes += bytes + OVERHEAD_BYTES;
        if self.bytes > BYTES_MAX || depth > DEPTH_MAX {
            return Err(lines.error(offset, KeyProblem::TooLarge));
        }
        Ok(())
    }
}
