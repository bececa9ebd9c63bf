//! A folder that was exported from this cluster. It gathers the facts for the rule in [`checkout`](super::checkout).

use super::checkout::changed_side::{ChangedSide, base, decide};
use super::checkout::git::{self, FileCommit};
use super::checkout::import_mark::ImportMark;
use super::checkout::kept_change::KeptChange;
use super::checkout::receipts::Receipts;
use super::checkout::seen::{Ancestry, Checkout, Commit, Version, Writer};
use super::lists::all_of;
use crate::connection::{Connection, Rank};
use crate::output::{ask_or_warn, note};
use crate::tokens::Claims;
use anyhow::bail;
use muster_config_files::{BASELINE_FILE, Baseline, Fingerprint, Item, Limits, METADATA_FILE, md5_of, read_folder};
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_sdk::configs::{ConfigOperation, ConfigVersion, ConfigWrite};
use muster_sdk::{Client, ConfigFilter, Error};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(super) struct ExportedFolder {
    /// The folder with the baseline.
    path: PathBuf,
    baseline: Baseline,
    /// An import into another namespace is a copy, about which the baseline says nothing.
    namespaces: BTreeSet<NamespaceId>,
    mark: ImportMark,
    ancestry: Option<Ancestry>,
    /// The head, if it has the whole folder as it is.
    commit: Option<Commit>,
    receipts: Option<Receipts>,
    /// Whether the user goes back to the export on purpose.
    pub(super) reverts: bool,
}

pub(super) async fn cluster_id(client: &Client) -> anyhow::Result<Option<String>> {
    Ok(client.config_limits().await?.cluster)
}

fn fingerprint_of(stored: &ConfigVersion) -> Fingerprint {
    Fingerprint::with_md5(&stored.md5, &stored.value.clone().into())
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
pub(super) async fn main_versions(key: &ConfigKey, client: &Client) -> Result<Vec<ConfigWrite>, Error> {
    let mut writes = client.config_history(key).await?.writes;
    writes.retain(|it| it.written.gray.is_none());
    Ok(writes)
}

/// Returns the [`Version::number`] of the exported version, or of the version before it if the history has dropped it.
fn number_of_export(revision: u64, fingerprint: Fingerprint, history: &[ConfigWrite]) -> u64 {
    let mut oldest_first = history.iter().rev();
    // A replaced version no longer has its own revision, but that of the write which has replaced it.
    let replaced_before = oldest_first
        .clone()
        .take_while(|it| !it.is_current && it.written.revision <= revision)
        .count();
    let is_kept = oldest_first
        .nth(replaced_before)
        .is_some_and(|it| fingerprint_of(&it.written) == fingerprint);
    replaced_before as u64 + u64::from(is_kept)
}

/// Compares the file with what has changed in the cluster since `base`.
async fn kept_change(
    item: &Item,
    base: Option<&Version>,
    history: &[ConfigWrite],
    client: &Client,
) -> Result<KeptChange, Error> {
    let Some(stored) = history.first().filter(|it| it.is_current) else {
        return Ok(KeptChange::Missing);
    };
    if !has_details_of(&stored.written, &item.draft) {
        return Ok(KeptChange::Missing);
    }
    let fingerprint = base.and_then(|it| it.fingerprint);
    let mut published = history.iter().filter(|it| it.operation != ConfigOperation::Removed);
    let in_history = published.find(|it| Some(fingerprint_of(&it.written)) == fingerprint);
    let Some(base) = in_history.filter(|it| !it.is_current) else {
        return Ok(KeptChange::Rewritten);
    };
    let key = item.key(&NamespaceId::public());
    let base = client.config_version(&key, base.written.version).await?.value;
    let stored = client.config_version(&key, stored.written.version).await?.value;
    Ok(KeptChange::of(&base.content, &stored.content, &item.draft.content))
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

fn is_tracked(file: &Path) -> bool {
    let name = file.file_name().and_then(|name| name.to_str());
    file.parent()
        .zip(name)
        .is_some_and(|(folder, name)| git::is_tracked(folder, name))
}

fn modified_ms(file: &Path) -> Option<u128> {
    let modified = file.metadata().ok()?.modified().ok()?;
    Some(modified.duration_since(std::time::UNIX_EPOCH).ok()?.as_millis())
}

/// Returns the mark of the exported folder in which `file` stands for `key`. To publish that file solves a conflict.
pub(super) async fn mark_of_file(file: &Path, key: &ConfigKey, client: &Client) -> Option<ImportMark> {
    let file = file.canonicalize().ok()?;
    let (export, _) = enclosing_export(file.parent()?)?;
    let baseline = Baseline::read(&export).ok()??;
    let is_its_file = file_in(&export, key) == file && baseline.namespaces().contains(&key.namespace);
    let is_same_cluster = is_its_file && Some(cluster_id(client).await.ok()??) == baseline.cluster;
    let (folder, name) = (file.parent()?, file.file_name()?.to_str()?);
    is_same_cluster.then(|| ImportMark::of_file(&baseline.folder, git::commit_of(folder, name)))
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
    if connection.sources.namespace.rank == Rank::Default && *exported != connection.namespace {
        note(format!(
            "the files are from the namespace {exported}, and go into {}; --namespace chooses another one",
            connection.namespace
        ));
        return Ok(());
    }
    let is_implied = matches!(connection.sources.context, Some(Rank::Stored | Rank::Variable));
    if !is_implied || !connection.is_namespace_from_context || *exported == connection.namespace {
        return Ok(());
    }
    ask_or_warn(format!(
        "the files are from the namespace {exported}, and the context puts them into {}; --namespace chooses another one",
        connection.namespace
    ))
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
                "{} does not say from which cluster it is, so all its files count as edited",
                path.display()
            ));
            return Ok(None);
        };
        if cluster_id(client).await?.as_ref() != Some(exported_from) {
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
        let claims = connection.token.as_deref().and_then(Claims::of);
        let user = claims.map(|claims| claims.sub).unwrap_or_default();
        let commit = git::commit_of(&path, ".");
        Ok(Some(Self {
            mark: ImportMark::of_import(&baseline.folder, &user, commit),
            ancestry: git::ancestry(&path),
            commit,
            receipts: Receipts::load(&path, &baseline),
            path,
            namespaces,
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
        let last = history
            .iter()
            .find(|it| matches!(self.mark.read(&it.note), (Writer::Import { .. }, _)));
        last.is_some_and(|it| it.written.md5 == md5_of(&file.content))
    }

    /// Whether the last write of the item is an import of this folder, and is newer than `revision`.
    pub(super) async fn has_imported_after(&self, revision: u64, item: &Item, client: &Client) -> bool {
        let history = client.config_history(&item.key(&NamespaceId::public())).await;
        // An import needs only the permission to write.
        let last = history.ok().and_then(|it| it.writes.into_iter().next());
        last.is_some_and(|it| {
            let is_import = matches!(self.mark.read(&it.note), (Writer::Import { .. }, _));
            is_import && it.written.revision > revision
        })
    }

    /// Returns the note for the imported versions.
    pub(super) fn marked(&self, typed: &str) -> String {
        let marked = self.mark.added_to(typed);
        if !marked.starts_with(typed.trim()) {
            note("the note is shortened to make room for the mark of the folder");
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
        history: &[ConfigWrite],
        client: &Client,
    ) -> anyhow::Result<ChangedSide> {
        let (key, file) = (item.key(&NamespaceId::public()), &item.draft);
        let exported = self.baseline.version_of(&key).map(|(revision, fingerprint)| Version {
            number: number_of_export(revision, fingerprint, history),
            fingerprint: Some(fingerprint),
            equals_file: self.baseline.is_unedited(&key, Fingerprint::of(file)),
            ..Version::default()
        });
        // Git need not be asked about a configuration that nobody has written since the export.
        let newest = history.first().map(|it| &it.written);
        if newest.map(|it| (it.revision, fingerprint_of(it))) == self.baseline.version_of(&key) {
            return Ok(ChangedSide::NotCluster);
        }

        let md5 = md5_of(&file.content);
        let path = file_in(&self.path, &key);
        // A commit says nothing about a file that Git ignores, such as one with secrets.
        let ancestry = self.ancestry.as_ref().filter(|_| is_tracked(&path));
        let log = ancestry.and_then(|_| git::log(&path));
        let last_commit = log.iter().flatten().next();
        let head_has_file = self.commit.is_some() || last_commit.is_some_and(|it| it.md5 == md5);
        let is_newer = |file: &Path| modified_ms(file) > newest.map(|it| u128::from(it.modified_ms));
        let oldest_first = history.iter().rev().map(|it| &it.written);
        let checkout = Checkout {
            ancestry,
            commit: ancestry.filter(|_| head_has_file).map(|it| it.head),
            is_rewritten: is_newer(&path) && !is_newer(&self.path.join(BASELINE_FILE)),
            receipt: self
                .receipts
                .as_ref()
                .and_then(|it| it.get(&key, oldest_first.map(|it| (it.version, it.modified_ms)))),
        };
        let versions =
            Vec::from_iter((0..history.len()).map(|at| self.version_of(&history[at..], file, &md5, log.as_deref())));
        let base = base(exported.as_ref(), &versions, &checkout);
        let change = kept_change(item, base, history, client).await?;
        Ok(decide(exported.as_ref(), &versions, &checkout, change))
    }

    /// Describes the first of `writes`. The earlier ones follow it.
    fn version_of(
        &self,
        writes: &[ConfigWrite],
        file: &ConfigDraft,
        file_md5: &str,
        log: Option<&[FileCommit]>,
    ) -> Version {
        let it = &writes[0];
        let written = &it.written;
        let exists = it.operation != ConfigOperation::Removed;
        let has_same_details = exists && has_details_of(written, file);
        let (writer, commit) = match it.rolled_back_to {
            Some(_) => (Writer::Rollback, None),
            None => self.mark.read(&it.note),
        };
        // The log has only contents, so it cannot vouch for a colleague's change of the details.
        let log = log.filter(|_| has_same_details);
        let replaced = writes.get(1).map(|it| it.written.md5.as_str());
        Version {
            number: writes.len() as u64,
            time_s: written.modified_ms / 1_000,
            fingerprint: exists.then(|| fingerprint_of(written)),
            equals_file: has_same_details && written.md5 == file_md5,
            writer,
            commit,
            committed_s: log.map(|log| git::times_of(log, &written.md5, replaced)),
        }
    }

    /// Remembers the stored versions that equal their files. An import needs neither the permission to read nor a home folder, so a
    /// failure is no error.
    pub(super) async fn keep_receipts(self, items: &[Item], client: &Client) {
        let Some(mut receipts) = self.receipts else {
            return;
        };
        let files: BTreeMap<_, _> = items
            .iter()
            .map(|it| (it.key(&NamespaceId::public()), &it.draft))
            .collect();
        let used: BTreeSet<_> = files.keys().map(|key| key.namespace.clone()).collect();
        for namespace in self.namespaces.intersection(&used) {
            for stored in all_of(namespace, &ConfigFilter::default(), client)
                .await
                .unwrap_or_default()
            {
                if let Ok(key) = ConfigKey::parse(namespace.as_str(), &stored.group, &stored.id)
                    && let Some(file) = files.get(&key)
                    && stored.md5 == md5_of(&file.content)
                    && has_details_of(&stored, file)
                {
                    receipts.put(&key, stored.version, stored.modified_ms, self.commit);
                }
            }
        }
        let _ = receipts.write();
    }
}
