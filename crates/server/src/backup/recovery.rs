//! Decides whether a new cluster stands in for a lost one. Its applications then must not take its emptiness for a deletion (G8).

use super::name::Name;
use crate::core::Core;
use crate::settings::Settings;
use muster_runtime::{Clock, background};
use muster_storage::{Disk, Identity, RealDisk};
use std::path::Path;
use std::time::Duration;

/// A node also starts while the mount of the backups hangs.
const LOOK_WITHIN: Duration = Duration::from_secs(5);
const WRITE_WITHIN: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Whether this node belongs to no cluster yet, and knows of an earlier one: by `backup.await_restore`, or by backups in `backup.dir`.
/// Call this before Raft starts. Afterwards, the other founders can have written backups.
pub(crate) async fn expects_restore(settings: &Settings) -> bool {
    let (raft, dir) = (settings.consensus().data_dir, settings.backup.dir.clone());
    let is_told = settings.backup.await_restore;
    if !is_told && dir.is_none() {
        return false;
    }
    let looking = background(move || {
        let identity = Identity::load(&RealDisk, &raft).ok().flatten();
        let is_new = identity.is_none_or(|identity| identity.cluster.is_none());
        is_new && (is_told || dir.is_some_and(|dir| has_backups(&dir)))
    });
    matches!(tokio::time::timeout(LOOK_WITHIN, looking).await, Ok(Ok(true)))
}

/// Makes the cluster wait for its restore, if this process has founded it. A node that joins a running cluster changes nothing.
pub(crate) async fn await_restore(core: &Core, clock: &Clock) {
    if core.consensus.founding_level().is_none() {
        return;
    }
    while let Err(error) = core.persistent.await_restore(clock.now() + WRITE_WITHIN).await {
        tracing::warn!(%error, "cannot record yet that the cluster waits for a restore");
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// Whether a folder in `dir` has a backup.
fn has_backups(dir: &Path) -> bool {
    let folders = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut files = folders.flat_map(|folder| RealDisk.list(&folder.path()).unwrap_or_default());
    files.any(|file| Name::parse(&file).is_some())
}
