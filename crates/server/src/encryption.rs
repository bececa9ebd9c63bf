//! Opens the data folder with the keys of `storage.key_file`, and tells operators what they protect.

use crate::key_file;
use crate::settings::Settings;
use anyhow::{Context, bail, ensure};
use muster_consensus::Files;
use muster_membership::StorageReport;
use muster_runtime::{background, blocking, system};
use muster_storage::{DataFolder, Fingerprint, RealDisk, SledTables};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const SETTING: &str = "storage.key_file";
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Checks that `file` has all keys that the data folder needs. `source` is the setting or flag that names it. Changes nothing. Blocks.
pub(crate) fn unlock(data_dir: &Path, file: Option<&Path>, source: &str) -> anyhow::Result<DataFolder> {
    let read = file.map(key_file::read).transpose();
    let keys = read.as_ref().ok().cloned().flatten().unwrap_or_default();
    let given = list(keys.all().map(muster_storage::Key::fingerprint));
    let folder = DataFolder::new(Arc::new(RealDisk), Arc::new(SledTables), data_dir, keys);
    let missing = folder.missing_keys().with_context(|| data_dir.display().to_string())?;
    if missing.is_empty() {
        return read.map(|_| folder).context(source.to_owned());
    }
    let found = match read {
        Ok(None) => "is not set".to_owned(),
        Ok(Some(_)) if given.is_empty() => "has no key".to_owned(),
        Ok(Some(_)) => format!("has only {given}, so the folder or the key may be that of another node"),
        Err(error) => format!("cannot be used ({error:#})"),
    };
    bail!(
        "the data folder {} needs the key with the fingerprint {}, but {source} {found}; nothing was changed",
        data_dir.display(),
        list(missing.into_iter())
    )
}

fn list(keys: impl Iterator<Item = Fingerprint>) -> String {
    keys.map(|key| key.to_string()).collect::<Vec<_>>().join(" and ")
}

/// Checks the keys of a node, before it changes anything.
pub(crate) async fn check(settings: &Settings) -> anyhow::Result<DataFolder> {
    let Settings {
        data_dir,
        storage,
        backup,
        ..
    } = settings.clone();
    let checking = blocking(move || {
        let folder = unlock(&data_dir, storage.key_file.as_deref(), SETTING)?;
        if folder.disk.keys().current().is_none() {
            return Ok(folder);
        }
        ensure!(
            backup.dir.is_none() || backup.key_file.is_some(),
            "backup.key_file must be set, because {SETTING} encrypts the data folder; both can name the same file"
        );
        for (setting, file) in [(SETTING, storage.key_file), ("backup.key_file", backup.key_file)] {
            let Some(file) = file.and_then(|file| file.canonicalize().ok()) else {
                continue;
            };
            let is_inside = data_dir.canonicalize().is_ok_and(|dir| file.starts_with(dir));
            ensure!(
                !is_inside,
                "{setting} must be outside of the data folder, or each copy of the folder has its key"
            );
            if file.metadata().is_ok_and(|metadata| system::is_public(&metadata)) {
                tracing::warn!(setting, "other users of this machine can read the key; use chmod 600");
            }
        }
        Ok(folder)
    });
    checking.await?
}

/// Brings the files of a locked data folder under the first key.
pub(crate) async fn convert(folder: &DataFolder, settings: &Settings) -> anyhow::Result<()> {
    let (folder, raft) = (folder.clone(), settings.consensus());
    let converting = blocking(move || {
        Files::check_owner(folder.disk.clone(), &raft)?;
        folder
            .convert()
            .context("cannot rewrite the data folder, so keep all keys in storage.key_file")
    });
    converting.await?
}

/// Keeps `report` current. Returns at once if there is no key file.
pub(crate) async fn report(folder: DataFolder, file: Option<PathBuf>, report: watch::Sender<Option<StorageReport>>) {
    let key = folder.disk.keys().fingerprint();
    let key = key.map_or_else(|| "none".to_owned(), |key| key.to_string());
    let tell = |warnings| {
        report.send_replace(Some(StorageReport {
            key: key.clone(),
            warnings,
        }))
    };
    tell(Vec::new());
    let Some(file) = file else { return };
    loop {
        let (folder, file) = (folder.clone(), file.clone());
        // The shutdown does not wait for this thread, so the mount of the file may hang.
        let found = background(move || warnings(&folder, &file)).await;
        tell(found.unwrap_or_else(|error| vec![error.to_string()]));
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn warnings(folder: &DataFolder, file: &Path) -> Vec<String> {
    let used = folder.disk.keys().fingerprint();
    let of_file = match (key_file::read(file), used) {
        (Err(error), _) => Some(format!(
            "{SETTING} cannot be used ({error:#}): repair it, or the next start fails"
        )),
        (Ok(keys), Some(used)) if keys.find(used).is_none() => Some(format!(
            "{SETTING} lacks the key {used} of the data folder: put it back, or the next start fails"
        )),
        (Ok(keys), _) if keys.fingerprint() == used => None,
        (Ok(_), Some(used)) => Some(format!(
            "the data folder still needs the old key {used}: restart the node"
        )),
        (Ok(_), None) => Some("the data folder is still plain: restart the node".to_owned()),
    };
    let aside =
        |name| format!("{name} has files that are plain or have an old key: delete them when you have examined them");
    let of_folder = match folder.unprotected() {
        Ok(names) => names.into_iter().map(aside).collect(),
        Err(error) => vec![format!("the data folder cannot be searched for plain files: {error}")],
    };
    of_file.into_iter().chain(of_folder).collect()
}
