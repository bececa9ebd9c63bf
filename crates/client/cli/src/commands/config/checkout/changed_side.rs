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
    let against_base = base.map_or(ChangedSide::NotCluster, |base| {
        replace_base(base, exported, history, checkout)
    });
    let stored = history.first().filter(|it| it.fingerprint.is_some());
    if stored.and_then(|it| it.fingerprint) == base.and_then(|it| it.fingerprint) {
        return against_base;
    }
    // Publishing such a file again would undo a rollback, or the change of a colleague.
    if base.into_iter().chain(since(base, history)).any(|it| it.equals_file) {
        return ChangedSide::OnlyCluster;
    }
    let Some(stored) = stored else {
        return ChangedSide::Both;
    };
    if change == KeptChange::Contained || is_rollback_within_folder(stored, exported, history) {
        return match (against_base, change) {
            // The file still has the lines that the rollback has taken back. An edit elsewhere may or may not be their fix.
            (ChangedSide::NotCluster, KeptChange::Missing) => ChangedSide::ProbablyNotCluster,
            (side, _) => side,
        };
    }

    let earlier = &history[1..];
    let was_in_folder = stored.writer == Writer::SetFile || checkout.receipt_of(stored, earlier).is_some();
    let may_have_seen = was_in_folder && checkout.has_seen(stored, earlier) == Seen::Unknown;
    if may_have_seen && change == KeptChange::Rewritten && !goes_back(exported, history) {
        ChangedSide::ProbablyNotCluster
    } else {
        ChangedSide::Both
    }
}

/// Decides as if nobody had changed the configuration since `base`.
fn replace_base(
    base: &Version,
    exported: Option<&Version>,
    history: &[Version],
    checkout: &Checkout<'_>,
) -> ChangedSide {
    let Writer::Import { is_same_user } = base.writer else {
        return ChangedSide::NotCluster;
    };
    let undoes_revert = undoes_revert(history);
    let has_git = checkout.ancestry.is_some();
    // Git knows nothing about a file that a job has filled in.
    let is_committed = checkout.commit.is_some();
    let is_unedited = match checkout.last_imported(history) {
        Some(last) => last.equals_file,
        None => is_committed && !checkout.is_rewritten && exported.is_some_and(|it| it.equals_file),
    };
    let earlier = before(base, history);
    let is_of_old_commit = base.commit.is_some_and(|commit| !is_newest(commit, earlier));
    match (checkout.has_seen(base, earlier), is_same_user) {
        // A colleague has gone back to an old commit. The descendants of that commit do not know that.
        (Seen::Yes, false) if is_of_old_commit && undoes_revert => ChangedSide::OtherCheckout,
        (Seen::Yes, _) => ChangedSide::NotCluster,
        (Seen::No, false) => ChangedSide::OtherCheckout,
        (Seen::No, true) if is_unedited => ChangedSide::OtherCheckout,
        (Seen::Unknown, false) if undoes_revert || !has_git && goes_back(exported, history) => {
            ChangedSide::OtherCheckout
        }
        // Each job of a pipeline without Git looks like this.
        (Seen::Unknown, true) if !undoes_revert => ChangedSide::NotCluster,
        (Seen::No | Seen::Unknown, _) => ChangedSide::ProbablyNotCluster,
    }
}

fn since<'v>(version: Option<&Version>, history: &'v [Version]) -> &'v [Version] {
    &history[..history.partition_point(|it| version.is_none_or(|version| it.number > version.number))]
}

fn before<'v>(version: &Version, history: &'v [Version]) -> &'v [Version] {
    &history[history.partition_point(|it| it.number >= version.number)..]
}

fn goes_back(exported: Option<&Version>, history: &[Version]) -> bool {
    exported.into_iter().chain(history).any(|it| it.equals_file)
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
