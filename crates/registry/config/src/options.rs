//! What an operator can say about a write.

use crate::{ApprovalError, Error};
use muster_model::ErrorKind;

/// The longest note.
pub const NOTE_CHARS_MAX: usize = 256;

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
    /// Allows to replace a cipher text by plain text.
    pub allows_plain_text: bool,
    /// Promotes a gray version as it is if it cannot be merged.
    pub forces_promotion: bool,
    /// Allows an import or a restore to replace more than the history keeps.
    pub exceeds_history: bool,
    /// The room in the history that the earlier parts of the same import have taken.
    pub history_bytes_used: u64,
}

impl WriteOptions {
    pub(crate) fn checked(self) -> Result<Self, Error> {
        let note = checked_note(&self.note)?;
        if self.mode == WriteMode::Emergency && note.is_empty() {
            return Err(ApprovalError::EmergencyWithoutNote.into());
        }
        Ok(Self { note, ..self })
    }
}

pub(crate) fn checked_note(note: &str) -> Result<String, Error> {
    let note = note.trim();
    if note.chars().count() > NOTE_CHARS_MAX || note.contains(char::is_control) {
        let rule = format!("the note must be one line of at most {NOTE_CHARS_MAX} characters");
        return Err(Error::Invalid(ErrorKind::InvalidNote.with(rule)));
    }
    Ok(note.to_owned())
}
