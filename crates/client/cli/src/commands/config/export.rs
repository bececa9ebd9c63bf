//! `muster config export`. It replaces only its own unedited export of the same cluster, and contents that the cluster's history has.

use super::command::Selection;
use super::lists::{all_of, namespaces, scope_of};
use crate::connection::Connection;
use crate::output::{Output, counted, note};
use anyhow::{Context, bail, ensure};
use muster_config_files::{
    Baseline, Bundle, Fingerprint, Item, Limits, METADATA_FILE, ReplacedFile, ZipFormat, has_stamp, md5_of,
    read_folder, read_zip, replaced_files, stamped, write_folder, write_zip,
};
use muster_model::{ConfigKey, NamespaceId};
use muster_runtime::files::{self, Existing, Readers};
use muster_sdk::Client;
use muster_sdk::configs::ConfigValue;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::io::ErrorKind;
use std::path::Path;

pub(super) async fn run(
    target: &Path,
    selection: Selection,
    all_namespaces: bool,
    overwrite: bool,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let is_zip = target.extension().is_some_and(|it| it.eq_ignore_ascii_case("zip"));
    let (scope, filter) = scope_of(selection, all_namespaces, connection, client).await?;
    let (own, mut bundle) = (scope.as_ref().unwrap_or(&connection.namespace), Bundle::default());
    match (scope.is_none(), is_zip) {
        (true, true) => bail!("a zip has one namespace; export all of them to a folder"),
        (true, false) => bundle.namespaces = namespaces(client).await?,
        (false, _) => {}
    }
    let mut ids: Vec<_> = bundle.namespaces.iter().map(|it| &it.id).collect();
    ids.extend(&scope);
    let mut revisions = Vec::new();
    for namespace in ids {
        for it in all_of(namespace, &filter, client).await? {
            let key = ConfigKey::parse(namespace.as_str(), &it.group, &it.id)?;
            revisions.push(it.revision);
            bundle.items.push(Item::new(key, it.value.into()));
        }
    }
    ensure!(!bundle.items.is_empty(), "there is no configuration to export");
    let export = Export {
        target,
        bundle,
        revisions,
        namespace: own,
        cluster: client.config_limits().await?.cluster,
        overwrite,
        client,
    };
    match is_zip {
        true => export.write_zip().await?,
        false => export.write_folder().await?,
    }
    let exported = counted(export.bundle.items.len(), "configuration");
    output.done(&format!("exported {exported} to {}", target.display()))
}

struct Export<'a> {
    target: &'a Path,
    bundle: Bundle,
    /// One for each item.
    revisions: Vec<u64>,
    /// That of the files whose path has none.
    namespace: &'a NamespaceId,
    /// `None` if the cluster has no id yet.
    cluster: Option<String>,
    overwrite: bool,
    client: &'a Client,
}

impl Export<'_> {
    async fn write_zip(&self) -> anyhow::Result<()> {
        let zip = write_zip(&self.bundle.items, ZipFormat::New)?;
        let zip = stamped(zip, self.cluster.as_deref().unwrap_or_default(), self.namespace);
        let is_safe = self.overwrite || self.may_replace_zip().await?;
        let existing = if is_safe { Existing::Replace } else { Existing::Refuse };
        match files::write(self.target, &zip, existing, Readers::Owner) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => bail!(
                "nothing is exported, because {0} exists, and the cluster does not have all of its contents; --overwrite replaces it, \
                 and `muster config import {0}` imports it",
                self.target.display()
            ),
            written => written.with_context(|| self.target.display().to_string()),
        }
    }

    async fn may_replace_zip(&self) -> anyhow::Result<bool> {
        if !self.target.is_file() {
            return Ok(false);
        }
        let Ok(file) = muster_text::read_bytes(self.target, Limits::LOCAL.bytes) else {
            return Ok(false);
        };
        if self
            .cluster
            .as_ref()
            .is_some_and(|id| has_stamp(&file, id, self.namespace))
        {
            return Ok(true);
        }
        let Some(earlier) = read_zip(&file, Limits::LOCAL, None)
            .ok()
            .filter(|it| it.skipped.is_empty())
        else {
            return Ok(false);
        };
        for item in &earlier.items {
            let is_kept = self
                .is_in_history(&item.key(self.namespace), item.draft.content.as_bytes())
                .await?;
            if !is_kept {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn write_folder(&self) -> anyhow::Result<()> {
        let replaced = replaced_files(self.target, &self.bundle)?;
        // Without a readable baseline, the history decides for each file.
        let earlier = Baseline::read(self.target).ok().flatten();
        if !self.overwrite {
            let lost = self.losses(&replaced, earlier.as_ref()).await?;
            ensure!(
                lost.is_empty(),
                "nothing is exported, because the cluster does not have the contents of these files: {}; --overwrite replaces or removes them",
                lost.join(", ")
            );
        }
        write_folder(self.target, &self.bundle)?;
        // Last, because an old file beside a new baseline would count as an edit.
        self.write_baseline(earlier)?;
        for file in replaced {
            let verb = if file.is_removed { "removed" } else { "replaced" };
            note(format!("{verb} {}", file.name));
        }
        Ok(())
    }

    fn write_baseline(&self, earlier: Option<Baseline>) -> anyhow::Result<()> {
        let random_id = || format!("{:012x}", RandomState::new().hash_one(self.target) >> 16);
        // With its id, the contents of another cluster could replace all that the folder has been imported to.
        let (own, other) = (
            earlier.as_ref().and_then(|it| it.cluster.as_ref()),
            self.cluster.as_ref(),
        );
        let is_moved = own.is_some() && own != other;
        if is_moved {
            note("the folder was an export of another cluster, and now replaces nothing there without --revert");
        }
        let folder = earlier
            .filter(|_| !is_moved)
            .map_or_else(random_id, |earlier| earlier.folder);
        let mut baseline = Baseline::new(self.cluster.clone(), folder);
        for (item, revision) in self.bundle.items.iter().zip(&self.revisions) {
            baseline.record(item.key(self.namespace), Fingerprint::of(&item.draft), *revision);
        }
        Ok(baseline.write(self.target)?)
    }

    /// Finds the files whose content nobody could get back after this export. A file may be replaced if it is unedited since an export
    /// of this cluster, or if the cluster's history has its content.
    async fn losses<'f>(
        &self,
        replaced: &'f [ReplacedFile],
        baseline: Option<&Baseline>,
    ) -> anyhow::Result<Vec<&'f str>> {
        // A baseline without an id can be from any cluster.
        let own_baseline = baseline.filter(|it| it.cluster.is_some() && it.cluster == self.cluster);
        let (unedited, edited) = self.earlier_export(own_baseline);

        let mut lost = Vec::new();
        for file in replaced {
            if !self.has_content_of(file, &unedited).await? {
                lost.push(&*file.name);
            }
        }
        if self.has_unknown_details(edited).await? {
            lost.push(METADATA_FILE);
        }
        Ok(lost)
    }

    /// Whether the cluster has had the content of a file. An unedited file has come from the cluster.
    async fn has_content_of(&self, file: &ReplacedFile, unedited: &BTreeSet<ConfigKey>) -> anyhow::Result<bool> {
        let in_namespace = || ConfigKey::from_name(&format!("{}/{}", self.namespace, file.name));
        match ConfigKey::from_name(&file.name).or_else(in_namespace) {
            Some(key) if unedited.contains(&key) => Ok(true),
            Some(key) => self.is_in_history(&key, &file.content).await,
            None => Ok(false),
        }
    }

    /// Returns the configurations of the folder that are known to be unedited, and the others.
    fn earlier_export(&self, baseline: Option<&Baseline>) -> (BTreeSet<ConfigKey>, Vec<Item>) {
        let (mut unedited, mut others) = (BTreeSet::new(), Vec::new());
        if !self.target.join(METADATA_FILE).is_file() {
            return (unedited, others);
        }
        for item in read_folder(self.target, Limits::LOCAL, None)
            .into_iter()
            .flat_map(|it| it.items)
        {
            let key = item.key(self.namespace);
            if baseline.is_some_and(|it| it.is_unedited(&key, Fingerprint::of(&item.draft))) {
                unedited.insert(key);
            } else {
                others.push(item);
            }
        }
        (unedited, others)
    }

    /// Whether the folder gives one of the exported configurations a type, a description or tags that it has never had in the cluster.
    async fn has_unknown_details(&self, edited: Vec<Item>) -> anyhow::Result<bool> {
        let details = |it: &ConfigValue| {
            [&it.format, &it.app, &it.description, &it.tags].map(|it| it.clone().unwrap_or_default())
        };
        let keyed = |item: Item| (item.key(self.namespace), details(&item.draft.into()));
        let exported: BTreeMap<_, _> = self.bundle.items.iter().cloned().map(keyed).collect();
        for (key, held) in edited.into_iter().map(keyed) {
            if exported.get(&key).is_some_and(|new| *new != held) {
                let writes = self.client.config_history(&key).await?.writes;
                if !writes.iter().any(|write| details(&write.written.value) == held) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    async fn is_in_history(&self, key: &ConfigKey, content: &[u8]) -> anyhow::Result<bool> {
        let writes = self.client.config_history(key).await?.writes;
        let md5 = md5_of(content);
        Ok(writes.iter().any(|write| write.written.md5 == md5))
    }
}
