//! Restricts the data folder to the process of the node, and to the user that runs it.

use crate::disk::{Disk, RealDisk, lock_file};
use muster_runtime::system;
use std::fs::{self, TryLockError};
use std::io;
use std::mem;
use std::path::Path;

/// What a node creates in its data folder.
const OWN_NAMES: [&str; 13] = [
    "lock",
    "raft",
    "state",
    "state.lock",
    "state.damaged",
    "warm",
    "audit.segments",
    "traces",
    "bootstrap-token",
    "recovery-token",
    "leave",
    "running",
    "addresses",
];

/// Creates the data folder if it does not exist, and locks it until the process ends. Only the user that runs the process
/// can read or write the files of the node: existing ones lose all other rights, and new files of the whole process never get
/// them. The files of other programs keep their rights, and so does a folder that contains any.
///
/// # Errors
/// [`io::ErrorKind::ResourceBusy`] if another process uses the folder, and disk errors.
pub fn prepare_data_folder(folder: &Path) -> io::Result<()> {
    // Sled creates its files itself, and has no setting for their rights.
    system::make_new_files_private();
    RealDisk.create_folder(folder)?;
    lock(folder)?;
    let changed = restrict_own(folder)?;
    if changed > 0 {
        tracing::warn!(
            folder = %folder.display(),
            changed,
            "other users had access to the data folder; only the user of this process has access now"
        );
    }
    Ok(())
}

/// Locks the folder until the process ends. Two processes would write to the same Raft log.
fn lock(folder: &Path) -> io::Result<()> {
    let locked = lock_file(&folder.join("lock")).map_err(|error| match error {
        TryLockError::WouldBlock => {
            let text = "another process uses this folder: stop it, or choose another folder";
            io::Error::new(io::ErrorKind::ResourceBusy, text)
        }
        TryLockError::Error(error) => error,
    });
    // The system releases the lock when the process ends.
    locked.map(mem::forget)
}

/// Restricts what a node has created in `folder`. Returns the number of changed files.
fn restrict_own(folder: &Path) -> io::Result<usize> {
    // Before the first start, a name such as `state` belongs to another program.
    let was_used = folder.join("raft/identity").exists();
    let (mut changed, mut is_shared) = (0, false);
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        match was_used && OWN_NAMES.contains(&&*name) {
            true => changed += restrict(&folder.join(name))?,
            false => is_shared |= !["lock", "lost+found"].contains(&&*name),
        }
    }
    // An administrator can own the folder itself, and give the access to a group.
    Ok(changed + usize::from(!is_shared && system::make_private(folder, &fs::symlink_metadata(folder)?)?))
}

/// Removes the rights of the group and of others from `path` and everything below. Returns the number of changed files.
fn restrict(path: &Path) -> io::Result<usize> {
    let metadata = fs::symlink_metadata(path)?;
    let mut changed = usize::from(system::make_private(path, &metadata)?);
    if metadata.is_dir() {
        let entries = match fs::read_dir(path) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(changed),
            entries => entries?,
        };
        for entry in entries {
            changed += restrict(&entry?.path())?;
        }
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tables::{TableConfig, Tables};
    use crate::{LogConfig, RaftLog, SledTables};
    use std::fs::Permissions;
    use std::os::unix::fs::{MetadataExt, PermissionsExt};
    use std::sync::Arc;

    fn modes_of(path: &Path) -> Vec<u32> {
        let mut modes = vec![fs::metadata(path).unwrap().mode() & 0o777];
        if path.is_dir() {
            let entries = fs::read_dir(path).unwrap();
            modes.extend(entries.flat_map(|entry| modes_of(&entry.unwrap().path())));
        }
        modes
    }

    #[test]
    fn only_the_owner_can_access_the_data_folder_and_everything_in_it() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        fs::create_dir_all(data.join("raft")).unwrap();
        fs::write(data.join("raft/identity"), "old").unwrap();
        for path in [&data, &data.join("raft"), &data.join("raft/identity")] {
            fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
        }
        prepare_data_folder(&data).unwrap();
        let log = LogConfig::new(data.join("raft/log"));
        RaftLog::open(log, Arc::new(RealDisk), Box::new(|_| {}))
            .unwrap()
            .close();
        let table = TableConfig {
            dir: data.join("state"),
            cache_bytes: 1 << 20,
        };
        drop(SledTables.open(&table).unwrap());
        let modes = modes_of(&data);
        assert!(modes.len() >= 8, "{modes:?}");
        assert!(modes.iter().all(|mode| mode & 0o077 == 0), "{modes:?}");
    }

    #[test]
    fn the_files_of_another_program_keep_their_rights() {
        let folder = tempfile::tempdir().unwrap();
        let open = |name: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(&path).unwrap();
            fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
        };
        ["", "photos", "state.db", "traces"].into_iter().for_each(open);
        assert_eq!(restrict_own(folder.path()).unwrap(), 0);
        open("raft/identity");
        fs::remove_dir(folder.path().join("traces")).unwrap();
        restrict_own(folder.path()).unwrap();
        assert_eq!(modes_of(&folder.path().join("raft")), [0o700; 2]);
        for foreign in ["photos", "state.db"] {
            assert_eq!(modes_of(&folder.path().join(foreign)), [0o755]);
        }
        assert_eq!(modes_of(folder.path())[0], 0o755);
    }

    #[test]
    fn a_data_folder_that_another_process_uses_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        prepare_data_folder(folder.path()).unwrap();
        // The lock belongs to the open file and not to the process, so one process is enough here.
        let refused = prepare_data_folder(folder.path()).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ResourceBusy);
    }
}
