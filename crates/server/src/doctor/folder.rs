//! Examines the data folder of a node that does not run, with the checks of a start.

use crate::encryption;
use crate::settings::Settings;
use anyhow::{Context, bail, ensure};
use muster_consensus::{Files, Findings, StartError};
use muster_persistent::Persistent;
use muster_storage::{DataFolder, Identity, IdentityError, Position, Tables, inspect_snapshots, random_id};
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;

/// A node that has run out of inodes frees a few when it ends.
const INODES_MIN: u64 = 100;

/// Returns a sentence for each problem. Changes nothing in the folder.
pub(super) fn examine(folder: &Path, key: Option<&Path>) -> anyhow::Result<Vec<String>> {
    let raft = folder.join("raft");
    ensure!(raft.is_dir(), "{} is not the data folder of a node", folder.display());
    // A running node holds this lock.
    if let Ok(lock) = File::open(folder.join("state.lock"))
        && matches!(lock.try_lock(), Err(TryLockError::WouldBlock))
    {
        bail!("a node is running in this folder: examine it with --server");
    }
    let unlocked = encryption::unlock(folder, key, "--key")?;
    let mut problems = Vec::new();
    if !unlocked.is_converted()? {
        problems.push(
            "not all files are rewritten for the first line of the key file: keep all keys, and start the node"
                .to_owned(),
        );
    }
    let DataFolder { disk, tables, .. } = unlocked;
    let checkpoint = match checkpoint_position(&*tables, folder) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            problems
                .push("the checkpoint in the folder state is damaged and will not be used: check the disk".to_owned());
            None
        }
        found => found.context("state")?,
    };
    let (identity, is_identity_damaged) = match Identity::load(&*disk, &raft) {
        Err(IdentityError::Damaged) => (None, true),
        loaded => (loaded.context("raft/identity")?, false),
    };
    if identity.is_none() {
        problems.push(
            "the file raft/identity is missing or damaged, so the folder does not say which member it belongs to: restore the file. Only \
             if it is lost, start the node with a new, empty folder while a majority of the other nodes runs, and keep this folder until \
             the node is ready"
                .to_owned(),
        );
    }
    // A start stops at a damaged identity before it reads the log, so the dry run would find nothing else.
    if !is_identity_damaged {
        match Files::dry_run(disk.clone(), &raft, checkpoint) {
            Ok(found) => problems.extend(about_findings(found)),
            Err(StartError::Refused(reason)) => problems.push(reason),
            Err(error) => return Err(error.into()),
        }
    }
    for path in inspect_snapshots(disk.clone(), &raft.join("snapshots")).context("raft/snapshots")? {
        problems.push(format!(
            "the snapshot {} is damaged and will not be used: check the disk",
            path.display()
        ));
    }
    if !disk.list(&raft.join("diverged"))?.is_empty() {
        problems.push(
            "raft/diverged may have the only copy of some writes: keep it, and see \"A node had different data\" in the runbook".to_owned(),
        );
    }
    // Until the node has all data again, what it has set aside can be the only copy.
    let has_all_data = identity.is_some_and(|identity| !identity.gets_data() && !identity.discards_log);
    let advice = if has_all_data {
        "check the disk, and then delete these files"
    } else {
        "keep them until the node has got all data from the others"
    };
    for aside in ["raft/log.damaged", "raft/snapshots.damaged", "state.damaged"] {
        if !disk.list(&folder.join(aside))?.is_empty() {
            problems.push(format!(
                "{aside} contains files that the node has set aside, because they or the Raft log were damaged, or because the node \
                 had left the cluster: {advice}"
            ));
        }
    }
    let space = disk.space(folder)?;
    if space.is_below(
        Settings::default().raft.disk_reserve_bytes,
        muster_consensus::RESERVE_SHARE,
    ) {
        problems.push(format!(
            "only {} MiB are free on the disk: free some space, or the node refuses persistent writes",
            space.free >> 20
        ));
    }
    if let Some(free) = muster_runtime::system::free_inodes(folder).filter(|free| *free < INODES_MIN) {
        problems.push(format!(
            "only {free} inodes are free on the disk, and the node needs one for each file: delete other files there (`df -i` counts them)"
        ));
    }
    Ok(problems)
}

/// Reads a copy of the checkpoint, because sled changes the files that it opens.
fn checkpoint_position(tables: &dyn Tables, folder: &Path) -> io::Result<Option<Position>> {
    if !folder.join("state").exists() {
        return Ok(None);
    }
    let config = muster_persistent::Config {
        data_dir: std::env::temp_dir().join(format!("muster-doctor-{:016x}", random_id())),
        ..Settings::default().persistent()
    };
    muster_runtime::system::create_private_folder(&config.data_dir)?;
    let found = copy_folder(&folder.join("state"), &config.data_dir.join("state"))
        .and_then(|()| Persistent::checkpoint_position(tables, &config));
    fs::remove_dir_all(&config.data_dir)?;
    found
}

fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}

fn about_findings(found: Findings) -> impl Iterator<Item = String> {
    let of_identity = found.identity.as_ref().and_then(about_identity);
    let of_damage = found.damage.map(|damage| {
        format!(
            "{damage}. Check the disk, and start the node while a majority of the other nodes runs: it sets the log aside and \
             gets its data from them. If there are no other nodes, restore a backup"
        )
    });
    let of_end = found.lost_entry.map(|lost| {
        format!(
            "the Raft log has lost its end, up to entry {}. Check the disk, and start all nodes: this one gets the entries from \
             the others. A node that was always alone starts without these writes. One that is alone now may wait until you \
             delete raft/log/doubt",
            lost.index
        )
    });
    [of_identity, of_damage, of_end].into_iter().flatten()
}

fn about_identity(identity: &Identity) -> Option<String> {
    let member = identity.member;
    let returns = "start it while a majority of the other nodes runs: it gets its data from them";
    if identity.lost_log || identity.discards_log {
        Some(format!(
            "the log of member {member} is set aside, because it was damaged, or because the member has left the cluster: {returns}"
        ))
    } else if identity.gets_data() {
        Some(format!(
            "member {member} has not got all data from the other nodes yet: {returns}"
        ))
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_storage::RealDisk;
    use muster_storage::{LogConfig, RaftLog};
    use std::sync::Arc;

    fn examine(folder: &Path) -> anyhow::Result<Vec<String>> {
        super::examine(folder, None)
    }

    #[test]
    fn a_damaged_or_deleted_log_is_found_and_nothing_is_changed() {
        let folder = tempfile::tempdir().unwrap();
        let raft = folder.path().join("raft");
        assert!(examine(folder.path()).is_err(), "it is no data folder yet");
        let log = LogConfig::new(raft.join("log"));
        RaftLog::open(log, Arc::new(RealDisk), Box::new(|_| {}))
            .unwrap()
            .close();
        Identity::claim(&RealDisk, &raft, 7, None, true).unwrap();
        let of_files = |problems: Vec<String>| -> Vec<String> {
            // The machine of the test may have little space.
            problems.into_iter().filter(|it| !it.contains("MiB are free")).collect()
        };
        assert_eq!(of_files(examine(folder.path()).unwrap()), [""; 0]);
        let aside = folder.path().join("state.damaged");
        std::fs::create_dir(&aside).unwrap();
        std::fs::write(aside.join("db"), "old").unwrap();
        let problems = of_files(examine(folder.path()).unwrap());
        assert!(
            problems.len() == 1 && problems[0].contains("state.damaged contains"),
            "{problems:?}"
        );
        let complete = Identity::load(&RealDisk, &raft).unwrap().unwrap();
        let rejoining = Identity {
            rejoining: true,
            ..complete
        };
        rejoining.store(&RealDisk, &raft).unwrap();
        let advice = examine(folder.path()).unwrap().concat();
        assert!(advice.contains("keep them") && !advice.contains("delete"), "{advice}");
        complete.store(&RealDisk, &raft).unwrap();
        std::fs::remove_dir_all(aside).unwrap();
        let segment = raft.join("log/00000000000000000001.log");
        let damaged = vec![1; 1_000];
        std::fs::write(&segment, &damaged).unwrap();
        let problems = of_files(examine(folder.path()).unwrap());
        assert!(
            problems.len() == 1 && problems[0].contains("the raft log is damaged"),
            "{problems:?}"
        );
        assert_eq!(std::fs::read(&segment).unwrap(), damaged);
        std::fs::remove_file(raft.join("identity")).unwrap();
        let problems = of_files(examine(folder.path()).unwrap());
        assert!(
            problems.len() == 2 && problems[1].contains("the raft log is damaged"),
            "{problems:?}"
        );
        complete.store(&RealDisk, &raft).unwrap();
        std::fs::remove_dir_all(raft.join("log")).unwrap();
        let problems = of_files(examine(folder.path()).unwrap());
        assert!(
            problems.len() == 1 && problems[0].contains("but not its log"),
            "{problems:?}"
        );
        assert!(!raft.join("log").exists());
    }
}
