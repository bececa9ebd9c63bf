//! Decides whether the import of a folder may replace a configuration. Pure.
//!
//! The invariant: it replaces only the version that was exported to the folder, or one that the same login has imported from the folder.
//! So no import removes a change by somebody else. Nor does an older copy of the folder replace what a newer one has published.

use crate::options::{commit_in, mark_start};
use crate::{Cause, Effect, Entry, Outdated, Version};

/// What the `.baseline` of a folder says about one file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FolderFile {
    /// The revision of the version that was exported from this configuration. `None` if there was none.
    pub exported: Option<u64>,
    /// Whether the file differs from that version.
    pub is_edited: bool,
}

/// One login's import of a folder.
pub(crate) struct Importer<'a> {
    /// The id of the folder.
    pub(crate) folder: &'a str,
    /// See [`WriteOptions::committed`](crate::WriteOptions::committed).
    pub(crate) committed: u64,
    /// The time of the latest commit that has published in one of the groups of the import, or 0.
    pub(crate) imported: u64,
    pub(crate) login: &'a str,
}

impl Importer<'_> {
    /// `history` has the versions of the main content, newest first. The file has the content `md5`, and differs from what is stored.
    pub(crate) fn effect(&self, file: FolderFile, md5: &str, history: &[Version]) -> Effect {
        let stored = history.first().filter(|it| it.is_current).map(|it| &it.entry);
        let was_imported = |it: &Version| it.entry.md5 == md5 && self.is_from_folder(&it.entry);
        let is_edited = file.is_edited && !history.iter().any(was_imported);
        match stored {
            _ if (1..self.imported).contains(&self.committed) => Effect::Outdated(Outdated::OlderCommit),
            Some(stored) if Some(stored.revision) == file.exported => Effect::Update,
            Some(stored) if stored.author == self.login && self.is_from_folder(stored) => {
                match self.is_older(md5, stored, history) {
                    true => Effect::Outdated(Outdated::EarlierContent),
                    false => Effect::Update,
                }
            }
            None if file.exported.is_none() && (is_edited || history.is_empty()) => Effect::Create,
            _ if is_edited => Effect::Conflict,
            _ => Effect::Outdated(Outdated::ChangedByOthers),
        }
    }

    /// Returns the time of the commit from which this login has imported a version.
    pub(crate) fn commit_of(&self, entry: &Entry) -> Option<u64> {
        commit_in(&entry.note).filter(|_| entry.author == self.login && self.is_from_folder(entry))
    }

    /// Without two commits to compare, each earlier content may come from an older copy of the folder.
    fn is_older(&self, md5: &str, stored: &Entry, history: &[Version]) -> bool {
        let lacks_commit = self.committed == 0 || self.commit_of(stored).is_none();
        lacks_commit && stored.md5 != md5 && history.iter().any(|it| it.entry.md5 == md5)
    }

    fn is_from_folder(&self, entry: &Entry) -> bool {
        !self.folder.is_empty() && entry.note.contains(&mark_start(self.folder)) && entry.cause == Cause::Published
    }
}
