//! Decides whether the import of a folder may replace a configuration. Pure.
//!
//! The invariant: it replaces only the version that was exported to the folder, or one that the same login has imported from the folder.
//! So no import removes a change by somebody else. Nor does an older copy of the folder replace what a newer one has published.

use crate::options::mark_start;
use crate::{Cause, Effect, Entry, Outdated, Version};
use muster_persistent::ImportRecord;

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
    /// How far this login has imported the folder before.
    pub(crate) last: ImportRecord,
    pub(crate) login: &'a str,
}

impl Importer<'_> {
    /// `history` has the versions of the main content, newest first. The file has the content `md5`, and differs from what is stored.
    pub(crate) fn effect(&self, file: FolderFile, md5: &str, history: &[Version]) -> Effect {
        let stored = history.first().filter(|it| it.is_current).map(|it| &it.entry);
        let was_imported = |it: &Version| it.entry.md5 == md5 && self.is_from_folder(&it.entry);
        let is_edited = file.is_edited && !history.iter().any(was_imported);
        match stored {
            _ if (1..self.last.committed).contains(&self.committed) => Effect::Outdated(Outdated::OlderCommit),
            Some(stored) if Some(stored.revision) == file.exported => Effect::Update,
            Some(stored) if stored.author == self.login && self.is_from_folder(stored) => self
                .older(file, md5, stored, history)
                .map_or(Effect::Update, Effect::Outdated),
            None if file.exported.is_none() && (is_edited || history.is_empty()) => Effect::Create,
            _ if is_edited => Effect::Conflict,
            _ => Effect::Outdated(Outdated::ChangedByOthers),
        }
    }

    /// Returns the revision up to which the folder has had all changes. Whoever puts an old file back after an export may drop a change
    /// without having seen it. So an export counts only after it was imported.
    pub(crate) fn seen(&self, file: FolderFile) -> u64 {
        file.exported.unwrap_or(0).min(self.last.exported)
    }

    /// Finds a sign that the file is older than `stored`, which this login has imported from the folder.
    fn older(&self, file: FolderFile, md5: &str, stored: &Entry, history: &[Version]) -> Option<Outdated> {
        let is_new_export = (1..file.exported.unwrap_or(0)).contains(&self.last.exported);
        if is_new_export && !file.is_edited {
            return Some(Outdated::ExportedEarly);
        }
        if self.committed < self.last.committed {
            return Some(Outdated::UnknownCommit);
        }
        let has_had_content = stored.md5 != md5 && history.iter().any(|it| it.entry.md5 == md5);
        (self.committed == 0 && has_had_content).then_some(Outdated::EarlierContent)
    }

    fn is_from_folder(&self, entry: &Entry) -> bool {
        !self.folder.is_empty() && entry.note.contains(&mark_start(self.folder)) && entry.cause == Cause::Published
    }
}
