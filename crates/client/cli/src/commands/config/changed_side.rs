//! Decides whether the import of an exported folder may replace a configuration. Pure.
//!
//! Invariant: an import replaces only a version that the folder has had. The folder has had what was exported to it, what it has imported,
//! and what its history in Git contains. An import writes nothing into the folder, so the cluster's history is the record of imports.

use muster_config_files::Fingerprint;

/// A version of the main content: the exported one, or one from the history.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub(super) revision: u64,
    /// `None` for a deletion.
    pub(super) fingerprint: Option<Fingerprint>,
    pub(super) equals_file: bool,
    pub(super) writer: Writer,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Writer {
    /// A checkout of the folder.
    Import {
        is_same_user: bool,
    },
    Rollback,
    Other,
}

impl Version {
    fn is_import(&self) -> bool {
        matches!(self.writer, Writer::Import { .. })
    }
}

/// What the history says about a file and the stored version that it differs from.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Finding {
    /// The cluster has changed, and the file has nothing new.
    FileIsOutdated,
    /// The stored version is the exported one, or neither exists.
    Exported,
    /// A checkout of the folder has imported the stored version.
    Imported {
        is_same_user: bool,
        /// The file is an earlier version. A reverted commit and an outdated checkout both look like that.
        goes_back: bool,
    },
    Foreign,
}

/// Whether this checkout has ever committed the stored content.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum InGit {
    Yes,
    No {
        /// Whether the file was written after the stored version.
        is_file_newer: bool,
    },
    /// The checkout has only the last commits, as in most pipelines.
    Shallow,
    Untracked,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ChangedSide {
    NotCluster,
    /// Another user has imported the stored version, and nothing shows that this checkout lacks it.
    ProbablyNotCluster,
    OnlyCluster,
    Both,
    /// This checkout seems to lack what another one has imported.
    OtherCheckout,
}

/// `history` is sorted newest first.
pub(super) fn examine(exported: Option<Version>, history: &[Version]) -> Finding {
    let stored = history.first().and_then(|it| it.fingerprint);
    let exported_revision = exported.map_or(0, |it| it.revision);
    let since_export = &history[..history.partition_point(|it| it.revision > exported_revision)];
    let last_import = since_export.iter().position(Version::is_import);
    let last_own = last_import.map(|place| since_export[place]).or(exported);
    let since_own = &since_export[..last_import.unwrap_or(since_export.len())];

    let has_cluster_changed = stored != last_own.and_then(|it| it.fingerprint);
    // Publishing such a file again would undo a rollback, or the change of a colleague.
    if has_cluster_changed && last_own.iter().chain(since_own).any(|it| it.equals_file) {
        return Finding::FileIsOutdated;
    }
    if has_cluster_changed && stored.is_none() {
        return Finding::Foreign;
    }
    if stored == exported.and_then(|it| it.fingerprint) && (has_cluster_changed || last_import.is_none()) {
        return Finding::Exported;
    }
    match import_behind_stored(history).map(|it| it.writer) {
        Some(Writer::Import { is_same_user }) => Finding::Imported {
            is_same_user,
            goes_back: exported.iter().chain(history).any(|it| it.equals_file),
        },
        _ => Finding::Foreign,
    }
}

/// Returns the import that has published the stored content, or that a rollback has undone to get it.
fn import_behind_stored(history: &[Version]) -> Option<&Version> {
    let stored = history.first()?;
    let is_stored = |version: &Version| version.fingerprint == stored.fingerprint;
    let published = history.iter().find(|it| it.is_import() && is_stored(it));
    let replacing = history
        .windows(2)
        .find(|pair| pair[0].is_import() && is_stored(&pair[1]));
    let undone = replacing.filter(|_| stored.writer == Writer::Rollback);
    published.or(undone.map(|pair| &pair[0]))
}

impl Finding {
    /// Whether the result of [`decide`] depends on Git.
    pub(super) fn needs_git(self) -> bool {
        let without_git = decide(self, InGit::No { is_file_newer: false });
        decide(self, InGit::Yes) != without_git
    }
}

pub(super) fn decide(finding: Finding, in_git: InGit) -> ChangedSide {
    match (finding, in_git) {
        (Finding::FileIsOutdated, _) => ChangedSide::OnlyCluster,
        // Git does not show whether this checkout has seen a later revert to the stored content.
        (
            Finding::Imported {
                is_same_user: false,
                goes_back: true,
            },
            InGit::Yes,
        ) => ChangedSide::ProbablyNotCluster,
        (Finding::Exported, _) | (_, InGit::Yes) => ChangedSide::NotCluster,
        (Finding::Foreign, _) => ChangedSide::Both,
        (
            Finding::Imported {
                is_same_user,
                goes_back,
            },
            _,
        ) => {
            let is_outdated = match in_git {
                // Colleagues can share an account. But a user may also import an edit without committing it, and then discard it.
                InGit::No { is_file_newer } => !is_same_user || goes_back && !is_file_newer,
                InGit::Untracked => !is_same_user && goes_back,
                InGit::Yes | InGit::Shallow => false,
            };
            match (is_outdated, is_same_user) {
                (true, _) => ChangedSide::OtherCheckout,
                (false, true) => ChangedSide::NotCluster,
                (false, false) => ChangedSide::ProbablyNotCluster,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ChangedSide::{Both, NotCluster, OnlyCluster, OtherCheckout, ProbablyNotCluster};
    use muster_model::ConfigDraft;

    /// Each write is its writer and a content, oldest first: `e` is exported, `i` an import, `o` that of another user, `r` a rollback,
    /// and `c` a colleague's change. The content `-` is a deletion.
    fn side(writes: &str, file: &str, in_git: InGit) -> ChangedSide {
        let (mut exported, mut history) = (None, Vec::new());
        for (revision, write) in (1..).zip(writes.split_whitespace()) {
            let (letter, content) = write.split_at(1);
            let version = Version {
                revision,
                fingerprint: (content != "-").then(|| Fingerprint::with_md5(content, &ConfigDraft::default())),
                equals_file: content == file,
                writer: match letter {
                    "i" | "o" => Writer::Import {
                        is_same_user: letter == "i",
                    },
                    "r" => Writer::Rollback,
                    _ => Writer::Other,
                },
            };
            if letter == "e" {
                exported = Some(version);
            }
            history.insert(0, version);
        }
        decide(examine(exported, &history), in_git)
    }

    #[test]
    fn a_folder_replaces_its_own_versions_and_no_others() {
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
            ("e1 c2", "3", Both),
            ("e1 c-", "2", Both),
            ("c1", "2", Both),
            ("i1 c-", "2", Both),
            ("e1 i2 c3", "1", Both),
            ("c1 e2 r1", "3", Both),
            ("e1 c2 i3 c2", "4", Both),
        ] {
            assert_eq!(side(writes, file, InGit::Untracked), expected, "{writes}: {file}");
        }
    }

    #[test]
    fn git_tells_an_outdated_checkout_from_a_later_commit() {
        let [older, newer] = [false, true].map(|is_file_newer| InGit::No { is_file_newer });
        for (writes, file, in_git, expected) in [
            ("e1 o2", "1", InGit::Yes, ProbablyNotCluster),
            ("e1 o2", "3", InGit::Yes, NotCluster),
            ("e1 o2", "1", InGit::Shallow, ProbablyNotCluster),
            ("e1 o2", "1", InGit::Untracked, OtherCheckout),
            ("e1 o2", "3", InGit::Untracked, ProbablyNotCluster),
            ("e1 o2", "3", newer, OtherCheckout),
            ("e1 i2", "1", older, OtherCheckout),
            ("e1 i2", "1", newer, NotCluster),
            ("e1 i2", "3", older, NotCluster),
            ("e1 c2", "3", InGit::Yes, NotCluster),
            ("e1 c2", "3", InGit::Shallow, Both),
            ("e1 c2", "1", InGit::Yes, OnlyCluster),
        ] {
            assert_eq!(side(writes, file, in_git), expected, "{writes}: {file}, {in_git:?}");
        }
    }
}
