//! Finds out whether a checkout has seen a version of a configuration. Pure.
//!
//! The question is about a version, and not about its content: a revert has an old content, which every outdated checkout has had.

use muster_config_files::Fingerprint;
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::collections::HashSet;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) struct Commit {
    /// The first 12 digits of the hash.
    pub(crate) id: u64,
    /// By the clock of the committer.
    pub(crate) time_s: u64,
}

/// A version of the main content: the exported one, or one from the history.
#[derive(Clone, Debug, Default)]
pub(crate) struct Version {
    /// Counts the versions that the history still has, from the oldest one.
    pub(crate) number: u64,
    pub(crate) time_s: u64,
    /// `None` for a deletion.
    pub(crate) fingerprint: Option<Fingerprint>,
    pub(crate) equals_file: bool,
    pub(crate) writer: Writer,
    /// The commit that the mark of the version names.
    pub(crate) commit: Option<Commit>,
    /// The times of the checkout's commits that gave the file this content. `None` if Git cannot tell.
    pub(crate) committed_s: Option<Vec<u64>>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Writer {
    /// A checkout of the folder.
    Import {
        is_same_user: bool,
    },
    /// `config set` with the file of a checkout.
    SetFile,
    Rollback,
    #[default]
    Other,
}

/// The commits that lead to a checkout.
pub(crate) struct Ancestry {
    pub(crate) head: Commit,
    /// With the head, and with the cut parents.
    pub(crate) ids: HashSet<u64>,
    /// Where a shallow clone ends: a commit, and a parent of which the clone has only the id.
    pub(crate) cut_parents: Vec<(u64, u64)>,
}

/// The last version that equalled the file after an import from this path.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Receipt {
    pub(crate) number: u64,
    pub(crate) commit: Option<Commit>,
    /// False if the folder was made anew since then, as for each job of most pipelines.
    pub(crate) is_of_this_copy: bool,
}

/// What is known about one file.
#[derive(Default)]
pub(crate) struct Checkout<'a> {
    /// `None` unless Git tracks the file.
    pub(crate) ancestry: Option<&'a Ancestry>,
    /// The head, if it has the file as it is.
    pub(crate) commit: Option<Commit>,
    pub(crate) receipt: Option<Receipt>,
    /// The folder is older than the stored version, and the file is newer, as after `git checkout` of a tag.
    pub(crate) is_rewritten: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Seen {
    Yes,
    No,
    Unknown,
}

impl Version {
    pub(super) fn is_import(&self) -> bool {
        matches!(self.writer, Writer::Import { .. })
    }
}

/// Where a checkout stands in Git, relative to the commit that has published a version.
#[derive(Clone, Copy)]
enum Position {
    /// The head is that commit, or descends from it.
    Descendant,
    Older,
    /// Neither is known, although the log has each commit that could have the version.
    Elsewhere,
    /// Git does not track the file, or a shallow clone ends too early.
    Unknown,
}

/// Where a version stands among the commits that were published.
struct Origin {
    /// The commit that has published the version, if that is known.
    commit: Option<Commit>,
    /// The published commits that cannot descend from it.
    ids_before: Vec<u64>,
}

impl Origin {
    fn of(version: &Version, receipt: Option<Receipt>, earlier: &[Version]) -> Self {
        let commit = match version.commit {
            Some(marked) if version.is_import() || is_newest(marked, earlier) => Some(marked),
            _ => receipt.and_then(|it| it.commit),
        };
        Self {
            commit,
            ids_before: ids_before(commit, earlier),
        }
    }

    fn is_ancestor_in(&self, ancestry: &Ancestry) -> bool {
        self.commit.is_some_and(|it| ancestry.ids.contains(&it.id))
    }

    fn is_newer_than(&self, head: Commit) -> bool {
        let is_later_by_clock = self.commit.is_some_and(|it| it.time_s > head.time_s);
        is_later_by_clock || self.ids_before.contains(&head.id)
    }

    /// Whether a shallow clone goes back far enough. A cut at a commit from before the version hides nothing.
    fn is_covered_by(&self, ancestry: &Ancestry) -> bool {
        let is_before = |id: &u64| self.ids_before.contains(id);
        let hides_nothing = |(child, parent): &(u64, u64)| is_before(child) || is_before(parent);
        ancestry.cut_parents.iter().all(hides_nothing)
    }
}

impl Checkout<'_> {
    /// `earlier` has the versions before `version`, newest first.
    ///
    /// Invariant: `Yes` and `No` both need evidence. Evidence can conflict, and then the strongest decides, which is the first row.
    pub(super) fn has_seen(&self, version: &Version, earlier: &[Version]) -> Seen {
        let receipt = self.receipt_of(version, earlier);
        let position = self.position(&Origin::of(version, receipt, earlier));
        let was_in_this_copy = receipt.is_some_and(|it| it.is_of_this_copy);
        let was_log_searched = version.committed_s.is_some();

        match position {
            Position::Descendant => Seen::Yes,
            // This beats the receipt, because a folder that has imported the version can go back to an old commit.
            Position::Older => Seen::No,
            _ if was_in_this_copy => Seen::Yes,
            _ if is_committed(version, earlier) => Seen::Yes,
            _ if self.is_untouched_since_import_of(earlier) => Seen::No,
            // No commit has the version. That is evidence only if Git has searched the whole log.
            Position::Elsewhere if was_log_searched => Seen::No,
            Position::Elsewhere | Position::Unknown => Seen::Unknown,
        }
    }

    pub(super) fn without_receipt(&self) -> Self {
        Self { receipt: None, ..*self }
    }

    fn position(&self, origin: &Origin) -> Position {
        let is_older = self.commit.is_some_and(|head| origin.is_newer_than(head));
        match self.ancestry {
            Some(ancestry) if origin.is_ancestor_in(ancestry) => Position::Descendant,
            _ if is_older => Position::Older,
            Some(ancestry) if origin.is_covered_by(ancestry) => Position::Elsewhere,
            _ => Position::Unknown,
        }
    }

    /// Whether this copy has last imported one of `versions`, and still has the same commit and the same file.
    fn is_untouched_since_import_of(&self, versions: &[Version]) -> bool {
        let has_same_commit = self.receipt.is_some_and(|it| it.commit == self.commit);
        let has_same_file = self.last_imported(versions).is_some_and(|it| it.equals_file);
        has_same_commit && has_same_file
    }

    pub(super) fn receipt_of(&self, version: &Version, earlier: &[Version]) -> Option<Receipt> {
        let receipt = self.receipt.filter(|it| it.number == version.number);
        // A job for an old commit can run where a newer one has run.
        let is_reached = |commit: Commit| self.commit.is_none_or(|head| commit.time_s <= head.time_s);
        receipt.filter(|it| {
            it.commit
                .is_none_or(|commit| is_reached(commit) && is_newest(commit, earlier))
        })
    }

    /// Returns the version that this very copy of the folder had at its last import.
    pub(super) fn last_imported<'v>(&self, versions: &'v [Version]) -> Option<&'v Version> {
        let receipt = self.receipt.filter(|it| it.is_of_this_copy)?;
        versions.iter().find(|it| it.number == receipt.number)
    }
}

/// An old commit can have the content of a rollback. Its descendants have not seen that rollback.
pub(super) fn is_newest(commit: Commit, earlier: &[Version]) -> bool {
    earlier
        .iter()
        .filter_map(|it| it.commit)
        .all(|it| it.id != commit.id && it.time_s <= commit.time_s)
}

/// Returns the published commits that cannot descend from `origin`. Their order tells apart the commits of one second.
fn ids_before(origin: Option<Commit>, earlier: &[Version]) -> Vec<u64> {
    let oldest_first = earlier.iter().rev().filter_map(|it| it.commit);
    let before = oldest_first.take_while(|it| Some(*it) != origin);
    let not_later = before.filter(|it| origin.is_none_or(|origin| it.time_s <= origin.time_s));
    not_later.map(|it| it.id).collect()
}

/// Whether the checkout has the version under another commit id, as after a rebase, or after somebody has copied a hotfix.
fn is_committed(version: &Version, earlier: &[Version]) -> bool {
    let times_s = version.committed_s.as_deref().unwrap_or_default();
    let Some(last_s) = times_s.iter().max() else {
        return false;
    };
    let repetitions = earlier
        .iter()
        .filter(|it| it.fingerprint == version.fingerprint)
        .count();
    // A commit from before the replaced version was published is usually an earlier use of the same content.
    match last_s.cmp(&earlier.first().map_or(0, |replaced| replaced.time_s)) {
        Ordering::Greater => true,
        Ordering::Equal => times_s.len() > repetitions,
        Ordering::Less => version.is_import() && repetitions == 0,
    }
}
