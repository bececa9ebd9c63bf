//! Decides whether the import of an exported folder may replace a configuration. Pure.
//!
//! Invariant: an import replaces a version only if its checkout has seen that version. There are two exceptions, on which the scripts of
//! releases rely:
//!
//! - If nothing tells whether the checkout has seen a version that came from the folder, an edited file replaces it.
//! - A user may replace their own import from another commit, such as an old tag or a branch.

use super::kept_change::KeptChange;
use super::seen::{Checkout, Seen, Version, Writer, is_newest};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ChangedSide {
    NotCluster,
    /// One of the exceptions applies, and deserves a warning.
    ProbablyNotCluster,
    OnlyCluster,
    Both,
    /// This checkout lacks what another one has imported.
    OtherCheckout,
}

/// Returns the folder's last version: the newest one that was exported or imported, or that the checkout has seen.
pub(crate) fn base<'v>(
    exported: Option<&'v Version>,
    history: &'v [Version],
    checkout: &Checkout<'_>,
) -> Option<&'v Version> {
    let is_own = |it: &&Version| it.is_import() || checkout.has_seen(it, before(it, history)) == Seen::Yes;
    since(exported, history).iter().find(is_own).or(exported)
}

/// `history` is sorted newest first, and its first version differs from the file. `change` is that from the [`base`] to this version.
pub(crate) fn decide(
    exported: Option<&Version>,
    history: &[Version],
    checkout: &Checkout<'_>,
    change: KeptChange,
) -> ChangedSide {
    let base = base(exported, history, checkout);
    let against_base = match base {
        Some(base) => replace_base(base, exported, history, checkout),
        None => ChangedSide::NotCluster,
    };
    match later_change(base, exported, history, checkout, change) {
        LaterChange::Nothing => against_base,
        // Publishing such a file again would undo a rollback, or the change of a colleague.
        LaterChange::ReplacedFile => ChangedSide::OnlyCluster,
        LaterChange::WithinFolder => match (against_base, change) {
            // The file still has the lines that the rollback has taken back. An edit elsewhere may or may not be their fix.
            (ChangedSide::NotCluster, KeptChange::Missing) => ChangedSide::ProbablyNotCluster,
            (side, _) => side,
        },
        LaterChange::MaybeSeen => ChangedSide::ProbablyNotCluster,
        LaterChange::Unseen => ChangedSide::Both,
    }
}

/// What has happened in the cluster since the folder's last version.
enum LaterChange {
    /// The cluster has the content of that version.
    Nothing,
    /// The cluster had the file, and has gone on to another content.
    ReplacedFile,
    /// The file contains the change, or it is a rollback to a content of the folder.
    WithinFolder,
    /// It came from the folder, and the file has a new edit of the same lines.
    MaybeSeen,
    /// Any other change, or a deletion.
    Unseen,
}

fn later_change(
    base: Option<&Version>,
    exported: Option<&Version>,
    history: &[Version],
    checkout: &Checkout<'_>,
    change: KeptChange,
) -> LaterChange {
    let content = |version: Option<&Version>| version?.fingerprint;
    let stored = history.first().filter(|it| it.fingerprint.is_some());
    if content(stored) == content(base) {
        return LaterChange::Nothing;
    }
    if goes_back(base, since(base, history)) {
        return LaterChange::ReplacedFile;
    }
    let Some(stored) = stored else {
        return LaterChange::Unseen;
    };
    if change == KeptChange::Contained || is_rollback_within_folder(stored, exported, history) {
        return LaterChange::WithinFolder;
    }

    let is_new_edit_of_same_lines = change == KeptChange::Rewritten && !goes_back(exported, history);
    if is_new_edit_of_same_lines && may_have_seen(stored, &history[1..], checkout) {
        LaterChange::MaybeSeen
    } else {
        LaterChange::Unseen
    }
}

/// Whether `stored` came from the folder, and nothing tells whether this checkout has seen it.
fn may_have_seen(stored: &Version, earlier: &[Version], checkout: &Checkout<'_>) -> bool {
    let was_in_folder = stored.writer == Writer::SetFile || checkout.receipt_of(stored, earlier).is_some();
    was_in_folder && checkout.has_seen(stored, earlier) == Seen::Unknown
}

/// Decides as if nobody had changed the configuration since `base`.
fn replace_base(
    base: &Version,
    exported: Option<&Version>,
    history: &[Version],
    checkout: &Checkout<'_>,
) -> ChangedSide {
    // Any other base is the export, or a version that the checkout has seen.
    let Writer::Import { is_same_user } = base.writer else {
        return ChangedSide::NotCluster;
    };
    let earlier = before(base, history);
    let import = ReplacedImport {
        seen: checkout.has_seen(base, earlier),
        is_shown_by_git: checkout.without_receipt().has_seen(base, earlier) == Seen::Yes,
        is_of_old_commit: base.commit.is_some_and(|commit| !is_newest(commit, earlier)),
        is_file_unedited: is_unedited(exported, history, checkout),
        undoes_revert: undoes_revert(history),
        goes_back_without_git: checkout.ancestry.is_none() && goes_back(exported, history),
    };
    if is_same_user {
        import.replace_own()
    } else {
        import.replace_colleagues()
    }
}

/// The facts about an earlier import, and about the file that would replace it.
struct ReplacedImport {
    seen: Seen,
    /// Git alone shows that the checkout has seen the earlier import.
    is_shown_by_git: bool,
    /// The earlier import went back to an old commit.
    is_of_old_commit: bool,
    is_file_unedited: bool,
    /// The cluster had the file, and has since returned to a content from before it.
    undoes_revert: bool,
    /// The file has an earlier content, and no commit tells whether that is a revert or an outdated copy.
    goes_back_without_git: bool,
}

impl ReplacedImport {
    /// A user may replace their own import, except with an unedited file that has certainly not seen it.
    fn replace_own(&self) -> ChangedSide {
        match self.seen {
            Seen::Yes => ChangedSide::NotCluster,
            Seen::No if self.is_file_unedited => ChangedSide::OtherCheckout,
            Seen::No => ChangedSide::ProbablyNotCluster,
            Seen::Unknown if self.undoes_revert => ChangedSide::ProbablyNotCluster,
            // Each job of a pipeline without Git looks like this.
            Seen::Unknown => ChangedSide::NotCluster,
        }
    }

    /// The import of another user stays if the checkout has not seen it, or if the file seems to be outdated.
    fn replace_colleagues(&self) -> ChangedSide {
        match self.seen {
            // The colleague has gone back to an old commit. The descendants of that commit do not know that.
            Seen::Yes if self.is_of_old_commit && self.undoes_revert => ChangedSide::OtherCheckout,
            Seen::Yes if self.is_shown_by_git => ChangedSide::NotCluster,
            // Two users share the workspace. It has had the colleague's file, but this user may have replaced that file unseen.
            Seen::Yes => ChangedSide::ProbablyNotCluster,
            Seen::No => ChangedSide::OtherCheckout,
            Seen::Unknown if self.undoes_revert || self.goes_back_without_git => ChangedSide::OtherCheckout,
            Seen::Unknown => ChangedSide::ProbablyNotCluster,
        }
    }
}

/// Whether the file is as this copy has last imported it, or else as it was exported.
fn is_unedited(exported: Option<&Version>, history: &[Version], checkout: &Checkout<'_>) -> bool {
    if let Some(last) = checkout.last_imported(history) {
        return last.equals_file;
    }
    // Git knows nothing about a file that a job has filled in.
    let is_committed = checkout.commit.is_some();
    let equals_export = exported.is_some_and(|it| it.equals_file);
    is_committed && !checkout.is_rewritten && equals_export
}

fn since<'v>(version: Option<&Version>, history: &'v [Version]) -> &'v [Version] {
    &history[..history.partition_point(|it| version.is_none_or(|version| it.number > version.number))]
}

fn before<'v>(version: &Version, history: &'v [Version]) -> &'v [Version] {
    &history[history.partition_point(|it| it.number >= version.number)..]
}

/// Whether the file equals `start`, or a version of `history`.
fn goes_back(start: Option<&Version>, history: &[Version]) -> bool {
    start.into_iter().chain(history).any(|it| it.equals_file)
}

/// Whether the cluster had the file, and has since returned to a content from before it.
fn undoes_revert(history: &[Version]) -> bool {
    let Some(place) = history.iter().position(|it| it.equals_file) else {
        return false;
    };
    let (later, earlier) = history.split_at(place);
    later
        .iter()
        .any(|it| earlier.iter().any(|old| old.fingerprint == it.fingerprint))
}

/// Whether `stored` is a rollback to a content that the folder has exported, imported or replaced. A fix may follow it.
fn is_rollback_within_folder(stored: &Version, exported: Option<&Version>, history: &[Version]) -> bool {
    let imported = history.iter().filter(|it| it.is_import());
    let replaced = history
        .windows(2)
        .filter(|pair| pair[0].is_import())
        .map(|pair| &pair[1]);
    let mut known = exported.into_iter().chain(imported).chain(replaced);
    stored.writer == Writer::Rollback && known.any(|it| it.fingerprint == stored.fingerprint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ChangedSide::{Both, NotCluster, OnlyCluster, OtherCheckout, ProbablyNotCluster};
    use muster_config_files::Fingerprint;
    use muster_model::ConfigDraft;

    /// Each write is its writer and a content, oldest first: `e` is exported, `i` an import, `o` that of another user, `r` a rollback,
    /// `s` a `config set` of the file, and `c` a colleague's change. The content `-` is a deletion.
    fn side(writes: &str, file: &str) -> ChangedSide {
        let (mut exported, mut history) = (None, Vec::new());
        for (number, write) in (1..).zip(writes.split_whitespace()) {
            let (letter, content) = write.split_at(1);
            let version = Version {
                number,
                fingerprint: (content != "-").then(|| Fingerprint::with_md5(content, &ConfigDraft::default())),
                equals_file: content == file,
                writer: match letter {
                    "i" | "o" => Writer::Import {
                        is_same_user: letter == "i",
                    },
                    "s" => Writer::SetFile,
                    "r" => Writer::Rollback,
                    _ => Writer::Other,
                },
                ..Version::default()
            };
            if letter == "e" {
                exported = Some(version.clone());
            }
            history.insert(0, version);
        }
        decide(exported.as_ref(), &history, &Checkout::default(), KeptChange::Rewritten)
    }

    #[test]
    fn a_fresh_folder_without_git_replaces_its_own_versions_and_no_others() {
        for (writes, file, expected) in [
            ("e1", "2", NotCluster),
            ("", "1", NotCluster),
            ("c1 c-", "1", NotCluster),
            ("e1 i2", "3", NotCluster),
            ("e1 i2", "1", NotCluster),
            ("e1 i2 r1", "3", NotCluster),
            ("e1 i2 i3 r2", "4", NotCluster),
            ("e1 i2 i3 r2", "1", NotCluster),
            ("c1 i2 e2 r1", "3", NotCluster),
            ("e1 c2 i3", "4", NotCluster),
            ("e1 i2 r1", "2", OnlyCluster),
            ("e1 c2", "1", OnlyCluster),
            ("e1 c-", "1", OnlyCluster),
            ("e1 i2 c3", "2", OnlyCluster),
            ("e1 c2 c3", "2", OnlyCluster),
            ("e1 i2 s3", "2", OnlyCluster),
            ("e1 i2 s3", "4", ProbablyNotCluster),
            ("e1 i2 i1", "2", ProbablyNotCluster),
            ("e1 o2", "3", ProbablyNotCluster),
            ("e1 o2", "1", OtherCheckout),
            ("e1 i2 s3", "1", Both),
            ("e1 c2", "3", Both),
            ("e1 c-", "2", Both),
            ("c1", "2", Both),
            ("i1 c-", "2", Both),
            ("e1 i2 c3", "1", Both),
            ("c1 e2 r1", "3", Both),
            ("e1 c2 i3 c2", "4", Both),
        ] {
            assert_eq!(side(writes, file), expected, "{writes}: {file}");
        }
    }
}
