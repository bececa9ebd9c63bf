//! What an operator can say about a write.

use crate::{ApprovalError, Error};
use muster_model::{Consent, ErrorKind};
use std::collections::BTreeSet;

/// The longest note.
pub const NOTE_CHARS_MAX: usize = 512;
/// As in a `.baseline`.
const FOLDER_BYTES_MAX: usize = 32;

/// What becomes of the writes of a handle.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum WriteMode {
    #[default]
    Publish,
    /// They are checked and collected, and [`Store::submit`](crate::Store::submit) makes one proposal of them. They need only the permission
    /// to read, and report that nothing has changed.
    Propose,
    /// They are published in spite of protections, and marked. This needs an administrator and a note.
    Emergency,
}

/// The options of [`Store::with_options`](crate::Store::with_options).
#[derive(Clone, Debug, Default)]
pub struct WriteOptions {
    pub mode: WriteMode,
    /// One line for the history.
    pub note: String,
    /// Ends the gray versions whose clients would not get a publication, in the same write.
    pub ends_grays: bool,
    /// The cautions in spite of which the handle writes.
    pub consents: BTreeSet<Consent>,
    /// Promotes a gray version as it is if it cannot be merged.
    pub forces_promotion: bool,
    /// The room in the history that the earlier parts of the same import have taken.
    pub history_bytes_used: u64,
    /// The id of the exported folder that an import comes from, or nothing. The note of each version then names it.
    pub folder: String,
    /// The time of that folder's commit in Git, in seconds since 1970, or 0.
    pub committed: u64,
    /// The newest revision in that folder's `.baseline`, if the import skips none of its files. Otherwise 0.
    pub exported: u64,
}

impl WriteOptions {
    /// Adds a consent, if the operator has given it.
    #[must_use]
    pub fn accepting(mut self, consent: Consent, is_given: bool) -> Self {
        self.consents.extend(is_given.then_some(consent));
        self
    }

    pub(crate) fn checked(self) -> Result<Self, Error> {
        let note = checked_note(&self.note)?;
        if self.mode == WriteMode::Emergency && note.is_empty() {
            return Err(ApprovalError::EmergencyWithoutNote.into());
        }
        let note = marked(note, &self.folder)?;
        Ok(Self { note, ..self })
    }
}

/// The start of the mark that ends the note of each version from a folder. Histories also have marks with more text after the id.
pub(crate) fn mark_start(folder: &str) -> String {
    format!("[folder {folder}")
}

/// Shortens a note that leaves no room for the mark.
fn marked(note: String, folder: &str) -> Result<String, Error> {
    if folder.is_empty() {
        return Ok(note);
    }
    if folder.len() > FOLDER_BYTES_MAX || !folder.bytes().all(|it| it.is_ascii_alphanumeric()) {
        let rule = format!("the id of a folder has at most {FOLDER_BYTES_MAX} letters and digits");
        return Err(Error::Invalid(ErrorKind::InvalidNote.with(rule)));
    }
    let mark = mark_start(folder) + "]";
    let kept: String = note.chars().take(NOTE_CHARS_MAX - mark.len() - 1).collect();
    Ok(format!("{kept} {mark}").trim_start().to_owned())
}

pub(crate) fn checked_note(note: &str) -> Result<String, Error> {
    let note = note.trim();
    if note.chars().count() > NOTE_CHARS_MAX || note.contains(char::is_control) {
        let rule = format!("the note must be one line of at most {NOTE_CHARS_MAX} characters");
        return Err(Error::Invalid(ErrorKind::InvalidNote.with(rule)));
    }
    Ok(note.to_owned())
}
