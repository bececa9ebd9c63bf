//! A folder that was exported from this cluster. Its import replaces only versions that the folder has had.

use super::changed_side::{ChangedSide, InGit, Version, Writer, decide, examine};
use super::git;
use super::import_mark::ImportMark;
use crate::connection::{Connection, Rank};
use crate::output::{ask_or_warn, note};
use crate::tokens::Claims;
use anyhow::bail;
use md5::{Digest, Md5};
use muster_config_files::{BASELINE_FILE, Baseline, Fingerprint, Item, Limits, METADATA_FILE, read_folder};
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_sdk::configs::{AnnotatedWrite, ConfigOperation, ConfigVersion};
use muster_sdk::{Client, Error};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The most histories in which an older server is searched for an exported version.
const HISTORIES_MAX: usize = 100;

pub(super) struct ExportedFolder {
    /// The folder with the baseline.
    path: PathBuf,
    baseline: Baseline,
    /// An import into another namespace is a copy, about which the baseline says nothing.
    namespaces: BTreeSet<NamespaceId>,
    mark: ImportMark,
    /// Whether the user goes back to the export on purpose.
    pub(super) reverts: bool,
}

pub(super) async fn cluster_id(client: &Client) -> anyhow::Result<Option<String>> {
    Ok(client.config_limits().await?.and_then(|limits| limits.cluster))
}

fn fingerprint_of(stored: &ConfigVersion) -> Fingerprint {
    Fingerprint::with_md5(&stored.md5, &stored.value.clone().into())
}

fn md5_of(content: &str) -> String {
    format!("{:x}", Md5::digest(content))
}

/// Whether `version` has the details of `file`. A detail that the file leaves out keeps its stored value.
fn has_details_of(version: &ConfigVersion, file: &ConfigDraft) -> bool {
    let stored = &version.value;
    let details = [
        (&file.format, &stored.format),
        (&file.app, &stored.app),
        (&file.description, &stored.description),
        (&file.tags, &stored.tags),
    ];
    details.into_iter().all(|(own, stored)| {
        own.as_deref()
            .is_none_or(|own| own == stored.as_deref().unwrap_or_default())
    })
}

/// Returns the versions of the main content, newest first.
pub(super) async fn main_versions(key: &ConfigKey, client: &Client) -> Result<Vec<AnnotatedWrite>, Error> {
    let mut writes = client.annotated_config_history(key).await?.writes;
    writes.retain(|it| it.write.written.gray.is_none());
    Ok(writes)
}

fn mark_of(baseline: &Baseline, connection: &Connection) -> ImportMark {
    let claims = connection.token.as_deref().and_then(Claims::of);
    ImportMark::new(&baseline.folder, &claims.map(|claims| claims.sub).unwrap_or_default())
}

/// Returns the file of a configuration in an export of one namespace, or of all.
fn file_in(export: &Path, key: &ConfigKey) -> PathBuf {
    let in_namespace = Path::new(key.group.as_str()).join(key.id.as_str());
    let of_all = export.join(key.namespace.as_str()).join(&in_namespace);
    if of_all.is_file() {
        of_all
    } else {
        export.join(in_namespace)
    }
}

/// Returns the mark of the exported folder in which `file` stands for `key`. To publish that file is to import it, and solves a conflict.
///
/// A content that is not committed gets no mark. It is a hotfix, which the unedited file of another checkout must not replace.
pub(super) async fn mark_of_file(
    file: &Path,
    content: &str,
    key: &ConfigKey,
    connection: &Connection,
    client: &Client,
) -> Option<ImportMark> {
    let file = file.canonicalize().ok()?;
    let (export, _) = enclosing_export(file.parent()?)?;
    let baseline = Baseline::read(&export).ok()??;
    let is_its_file = file_in(&export, key) == file && baseline.namespaces().contains(&key.namespace);
    let is_same_cluster = is_its_file && Some(cluster_id(client).await.ok()??) == baseline.cluster;
    let is_committed = || matches!(git::find(&file, content, 0), InGit::Yes | InGit::Untracked);
    (is_same_cluster && is_committed()).then(|| mark_of(&baseline, connection))
}

/// Returns the export that `source` is, or of which it is a namespace or a group, and the path from there to `source`.
fn enclosing_export(source: &Path) -> Option<(PathBuf, PathBuf)> {
    let is_export = |folder: &Path| {
        [BASELINE_FILE, METADATA_FILE]
            .iter()
            .any(|name| folder.join(name).is_file())
    };
    if is_export(source) {
        return Some((source.to_owned(), PathBuf::new()));
    }
    let source = source.canonicalize().ok().filter(|it| it.is_dir())?;
    let export = source
        .ancestors()
        .take(3)
        .find(|folder| folder.join(METADATA_FILE).is_file())?;
    Some((export.to_owned(), source.strip_prefix(export).ok()?.to_owned()))
}

/// Returns the namespace that the subfolder `part` belongs to, if the export has a folder for each namespace.
fn namespace_of_part(export: &Path, part: &Path) -> Option<NamespaceId> {
    let first = part.iter().next()?.to_str()?;
    // A fault in another part of the export must not stop the import of this one.
    let whole = read_folder(export, Limits::LOCAL).ok()?;
    if !whole.names_namespaces() {
        return None;
    }
    NamespaceId::parse(first).ok()
}

/// A typed context says what is meant. Its user may have forgotten the current context, or that of the environment.
fn confirm_move_by_context(exported: &NamespaceId, connection: &Connection) -> anyhow::Result<()> {
    let is_implied = matches!(connection.sources.context, Some(Rank::Stored | Rank::Variable));
    if !is_implied || !connection.is_namespace_from_context || *exported == connection.namespace {
        return Ok(());
    }
    ask_or_warn(format!(
        "the files are from the namespace {exported}, and the context puts them into {}; --namespace chooses another one",
        connection.namespace
    ))
}

/// Recognizes the cluster of an export at a node that does not tell its id, as during an upgrade.
async fn has_exported_version(baseline: &Baseline, client: &Client) -> anyhow::Result<bool> {
    for key in baseline.keys().take(HISTORIES_MAX) {
        let writes = match client.config_history(key).await {
            Err(Error::Refused { status: 403 | 404, .. }) => continue,
            history => history?.writes,
        };
        let mut versions = writes
            .iter()
            .map(|it| (it.written.revision, fingerprint_of(&it.written)));
        if versions.any(|version| Some(version) == baseline.version_of(key)) {
            return Ok(true);
        }
    }
    Ok(false)
}

impl ExportedFolder {
    /// Returns `None` for any other source.
    pub(super) async fn open(
        source: &Path,
        reverts: bool,
        connection: &Connection,
        client: &Client,
    ) -> anyhow::Result<Option<Self>> {
        let Some((path, part)) = enclosing_export(source) else {
            return Ok(None);
        };
        let of_part = namespace_of_part(&path, &part);
        if let Some(exported) = &of_part {
            confirm_move_by_context(exported, connection)?;
        }
        let baseline = match Baseline::read(&path) {
            Ok(Some(baseline)) => baseline,
            Ok(None) => {
                note(format!(
                    "{} has no {BASELINE_FILE}, so all its files count as edited",
                    path.display()
                ));
                return Ok(None);
            }
            Err(_) if reverts => return Ok(None),
            Err(error) => bail!(
                "{error}; repair the file, or delete it to import without checking what has changed since the export"
            ),
        };
        let Some(exported_from) = &baseline.cluster else {
            note(format!(
                "{} is an export of an older server, so all its files count as edited",
                path.display()
            ));
            return Ok(None);
        };
        let is_same_cluster = match cluster_id(client).await? {
            Some(id) => id == *exported_from,
            None => has_exported_version(&baseline, client).await?,
        };
        if !is_same_cluster {
            note(format!(
                "{} is an export of another cluster, so all its files count as edited",
                path.display()
            ));
            return Ok(None);
        }
        let mut namespaces = baseline.namespaces();
        if let Some(exported) = of_part {
            namespaces.retain(|it| *it == exported);
        }
        Ok(Some(Self {
            path,
            namespaces,
            mark: mark_of(&baseline, connection),
            baseline,
            reverts,
        }))
    }

    /// For a source whose paths name no namespace: the export of one namespace, or a part of an export.
    pub(super) fn confirm_move_by_context(&self, connection: &Connection) -> anyhow::Result<()> {
        match self.namespaces.first() {
            Some(exported) => confirm_move_by_context(exported, connection),
            None => Ok(()),
        }
    }

    /// Git on Windows converts the line endings of a checkout, which is no edit.
    pub(super) async fn restore_line_endings(&self, items: &mut [Item], client: &Client) {
        for item in items.iter_mut().filter(|item| item.draft.content.contains("\r\n")) {
            let key = item.key(&NamespaceId::public());
            let mut draft = item.draft.clone();
            draft.content = draft.content.replace("\r\n", "\n");
            if self.baseline.is_unedited(&key, Fingerprint::of(&draft))
                || self.is_last_import(&key, &draft, client).await
            {
                note(format!(
                    "the file of {key} counts as not edited, because only its line endings have changed"
                ));
                item.draft = draft;
            }
        }
    }

    async fn is_last_import(&self, key: &ConfigKey, file: &ConfigDraft, client: &Client) -> bool {
        // The plan of the import reports a failure.
        let history = main_versions(key, client).await.unwrap_or_default();
        let last = history.iter().find(|it| self.mark.has_same_folder(&it.note));
        last.is_some_and(|it| it.write.written.md5 == md5_of(&file.content))
    }

    /// Returns the note for the imported versions.
    pub(super) fn marked(&self, typed: &str) -> String {
        let marked = self.mark.added_to(typed);
        if !marked.starts_with(typed.trim()) {
            note("the note is shortened to make room for the id of the folder");
        }
        marked
    }

    pub(super) fn has_exported(&self, key: &ConfigKey) -> bool {
        self.baseline.version_of(key).is_some()
    }

    pub(super) fn covers(&self, key: &ConfigKey) -> bool {
        self.namespaces.contains(&key.namespace)
    }

    /// `history` has the [`main_versions`] of the item.
    pub(super) async fn changed_side(
        &self,
        item: &Item,
        history: &[AnnotatedWrite],
        client: &Client,
    ) -> anyhow::Result<ChangedSide> {
        let (key, file) = (item.key(&NamespaceId::public()), &item.draft);
        let exported = self.baseline.version_of(&key).map(|(revision, fingerprint)| Version {
            revision,
            fingerprint: Some(fingerprint),
            equals_file: self.baseline.is_unedited(&key, Fingerprint::of(file)),
            writer: Writer::Other,
        });
        let md5 = md5_of(&file.content);
        let version_of = |it: &AnnotatedWrite| {
            let written = Some(&it.write.written).filter(|_| it.write.operation != ConfigOperation::Removed);
            Version {
                revision: it.write.written.revision,
                fingerprint: written.map(fingerprint_of),
                equals_file: written.is_some_and(|written| written.md5 == md5 && has_details_of(written, file)),
                writer: self.writer_of(it),
            }
        };
        let finding = examine(exported, &Vec::from_iter(history.iter().map(version_of)));

        let stored = history.first().map(|it| &it.write).filter(|it| it.is_current);
        // Git knows only the content, so it cannot vouch for a colleague's change of the details.
        let in_git = match stored.filter(|it| finding.needs_git() && has_details_of(&it.written, file)) {
            Some(stored) => {
                let stored = client.config_version(&key, stored.written.version).await?;
                git::find(&file_in(&self.path, &key), &stored.value.content, stored.modified_ms)
            }
            None => InGit::Untracked,
        };
        Ok(decide(finding, in_git))
    }

    fn writer_of(&self, version: &AnnotatedWrite) -> Writer {
        if version.rolled_back_to.is_some() {
            Writer::Rollback
        } else if self.mark.has_same_folder(&version.note) {
            let is_same_user = self.mark.has_same_user(&version.note);
            Writer::Import { is_same_user }
        } else {
            Writer::Other
        }
    }
}
