//! A folder that was exported from this cluster. Its import replaces only versions that the folder has had.

use super::git::{self, Replaced};
use super::lists::all_of;
use super::rollback::row_of;
use crate::output::note;
use anyhow::{Context, bail, ensure};
use md5::{Digest, Md5};
use muster_config_files::{
    BASELINE_FILE, Baseline, ChangedSide, Fingerprint, Item, has_dropped_versions, path_in_folder,
};
use muster_model::{ConfigKey, NamespaceId};
use muster_sdk::configs::ConfigVersion;
use muster_sdk::{Client, ConfigFilter};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(super) struct ExportedFolder {
    path: PathBuf,
    baseline: Baseline,
    /// An import into another namespace is a copy, about which the baseline says nothing.
    namespaces: BTreeSet<NamespaceId>,
    /// False at an older node, which does not tell the id of its cluster.
    is_cluster_certain: bool,
    /// Whether the user goes back to the export on purpose.
    pub(super) reverts: bool,
}

pub(super) async fn cluster_id(client: &Client) -> anyhow::Result<Option<String>> {
    Ok(client.config_limits().await?.and_then(|limits| limits.cluster))
}

fn fingerprint_of(stored: &ConfigVersion) -> Fingerprint {
    Fingerprint::with_md5(&stored.md5, &stored.value.clone().into())
}

impl ExportedFolder {
    /// Returns `None` for any other source.
    pub(super) async fn open(path: &Path, reverts: bool, client: &Client) -> anyhow::Result<Option<Self>> {
        let baseline = match Baseline::read(path) {
            Ok(Some(baseline)) => baseline,
            Ok(None) => return Ok(None),
            Err(_) if reverts => return Ok(None),
            Err(error) => bail!(
                "{error}; repair the file, or delete it to import without checking what has changed since the export"
            ),
        };
        let cluster = cluster_id(client).await?;
        if cluster.as_ref().is_some_and(|id| *id != baseline.cluster) {
            note(format!(
                "{} is an export of another cluster, so all its files count as edited",
                path.display()
            ));
            return Ok(None);
        }
        Ok(Some(Self {
            path: path.to_owned(),
            namespaces: baseline.namespaces(),
            baseline,
            is_cluster_certain: cluster.is_some(),
            reverts,
        }))
    }

    pub(super) fn covers(&self, key: &ConfigKey) -> bool {
        self.namespaces.contains(&key.namespace)
    }

    /// Lists what the cluster has in the exported namespaces that `items` go to, without contents.
    pub(super) async fn stored(
        &self,
        items: &[&Item],
        client: &Client,
    ) -> anyhow::Result<BTreeMap<ConfigKey, ConfigVersion>> {
        let mut stored = BTreeMap::new();
        let used: BTreeSet<_> = items.iter().filter_map(|item| item.namespace.clone()).collect();
        for namespace in self.namespaces.intersection(&used) {
            let listed = all_of(namespace, &ConfigFilter::default(), client).await;
            for version in
                listed.context("cannot read what has changed since the export (--revert imports without that)")?
            {
                stored.insert(
                    ConfigKey::parse(namespace.as_str(), &version.group, &version.id)?,
                    version,
                );
            }
        }
        Ok(stored)
    }

    pub(super) async fn changed_side(
        &self,
        item: &Item,
        stored: Option<&ConfigVersion>,
        client: &Client,
    ) -> anyhow::Result<ChangedSide> {
        let key = item.key(&NamespaceId::public());
        let side = self
            .baseline
            .changed_side(&key, Fingerprint::of(&item.draft), stored.map(fingerprint_of));
        if side != ChangedSide::NotCluster
            && let Some(stored) = stored
            && self.is_ahead_in_git(item, stored, client).await?
        {
            return Ok(ChangedSide::NotCluster);
        }
        // In the same cluster the file must be held back, and in another one it must be written.
        ensure!(
            side == ChangedSide::NotCluster || self.is_cluster_certain,
            "nothing is imported: {key} differs from the export, and the server is too old to tell whether the export is from its cluster; \
             --revert imports all files as they are"
        );
        Ok(side)
    }

    /// Whether the stored version is an earlier commit of the file. A pipeline imports from a new checkout each time, so its baseline
    /// does not know of its own earlier imports.
    async fn is_ahead_in_git(&self, item: &Item, stored: &ConfigVersion, client: &Client) -> anyhow::Result<bool> {
        let has_same_details = Fingerprint::with_md5(&stored.md5, &item.draft) == fingerprint_of(stored);
        if !has_same_details {
            return Ok(false);
        }
        let has_namespaces = self.path.join(path_in_folder(item, true)).is_file();
        let Some(replaced) = git::find_content(&self.path, &path_in_folder(item, has_namespaces), &stored.md5) else {
            return Ok(false);
        };
        if matches!(replaced, Replaced::AtMs(at_ms) if at_ms > stored.modified_ms) {
            return Ok(true);
        }
        // Somebody may have brought the old content back, for example by a rollback. That is a change of the cluster.
        let writes = client.config_history(&item.key(&NamespaceId::public())).await?.writes;
        let is_complete = !has_dropped_versions(&Vec::from_iter(writes.iter().map(row_of)));
        let times_published = writes.iter().filter(|write| write.written.md5 == stored.md5).count();
        Ok(is_complete && times_published == 1)
    }

    /// Records that the cluster has these items now, so that their next edit is no conflict. The import has succeeded also if this fails.
    pub(super) async fn record(mut self, items: &[&Item], client: &Client) {
        if let Err(error) = self.try_to_record(items, client).await {
            note(format!(
                "{BASELINE_FILE} is not updated, so the next edit of these files can be a conflict: {error:#}"
            ));
        }
    }

    async fn try_to_record(&mut self, items: &[&Item], client: &Client) -> anyhow::Result<()> {
        ensure!(
            self.is_cluster_certain,
            "the server does not tell the id of its cluster"
        );
        let stored = self.stored(items, client).await?;
        for item in items {
            let key = item.key(&NamespaceId::public());
            let md5 = format!("{:x}", Md5::digest(&item.draft.content));
            // Somebody else may have written since.
            if let Some(stored) = stored.get(&key).filter(|stored| stored.md5 == md5) {
                self.baseline
                    .record(key, Fingerprint::with_md5(&md5, &item.draft), fingerprint_of(stored));
            }
        }
        Ok(self.baseline.write(&self.path)?)
    }
}
