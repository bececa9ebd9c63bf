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

impl Checkout<'_> {
    /// `earlier` has the versions before `version`, newest first. The strongest evidence comes first.
    pub(super) fn has_seen(&self, version: &Version, earlier: &[Version]) -> Seen {
        let receipt = self.receipt_of(version, earlier);
        let marked = version
            .commit
            .filter(|it| version.is_import() || is_newest(*it, earlier));
        let origin = marked.or(receipt.and_then(|it| it.commit));
        let ids_before = ids_before(origin, earlier);

        if origin
            .zip(self.ancestry)
            .is_some_and(|(origin, ancestry)| ancestry.ids.contains(&origin.id))
        {
            return Seen::Yes;
        }
        let is_old = |head: Commit| ids_before.contains(&head.id) || origin.is_some_and(|it| head.time_s < it.time_s);
        if self.commit.is_some_and(is_old) {
            return Seen::No;
        }
        if receipt.is_some_and(|it| it.is_of_this_copy) || is_committed(version, earlier) {
            return Seen::Yes;
        }

        let hides_nothing = |(child, parent): &(u64, u64)| ids_before.contains(child) || ids_before.contains(parent);
        let has_whole_log = self.ancestry.is_some_and(|it| it.cut_parents.iter().all(hides_nothing));
        let has_same_commit = self.receipt.is_some_and(|it| it.commit == self.commit);
        let is_untouched = has_same_commit && self.last_imported(earlier).is_some_and(|it| it.equals_file);
        if is_untouched || has_whole_log && version.committed_s.is_some() {
            Seen::No
        } else {
            Seen::Unknown
        }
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
