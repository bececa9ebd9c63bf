//! The files that the shim and this crate share. Both compile this module.
//!
//! ```text
//! <disk>/files/<inode>           the synced content of a file
//! <disk>/live/<inode>            a hard link to the real file, so that its inode is not reused
//! <disk>/folders/<inode>/<name>  the synced names in a folder: symbolic links to file.<inode> or folder.<inode>
//! <disk>/control                 faults and counters, as 64-bit little-endian numbers
//! ```

/// Environment variable: the tracked folder, which must exist. Not MUSTER_..., because a node would take it for a setting.
pub(crate) const ROOT: &str = "POWER_ROOT";
/// Environment variable: the folder for the synced data. On the same file system as the root, but not in it.
pub(crate) const DISK: &str = "POWER_DISK";

pub(crate) const FILES: &str = "files";
pub(crate) const LIVE: &str = "live";
pub(crate) const FOLDERS: &str = "folders";
pub(crate) const CONTROL: &str = "control";
/// Exists after the first scan has recorded all files.
pub(crate) const COMPLETE: &str = "complete";
pub(crate) const FILE_NAME: &str = "file.";
pub(crate) const FOLDER_NAME: &str = "folder.";

/// The indexes of the numbers in `control`.
#[derive(Clone, Copy)]
pub(crate) enum Word {
    /// Fault: the additional time of each sync.
    SyncDelayMicros = 0,
    /// Fault: how many of the next syncs fail. `u64::MAX` means all.
    SyncsToFail = 1,
    /// Fault: how many bytes can still be written. `u64::MAX` means no limit.
    RoomBytes = 2,
    /// Counter.
    Writes = 8,
    /// Counter.
    WrittenBytes = 9,
    /// Counter: successful syncs of files.
    Syncs = 10,
    /// Counter: successful syncs of folders.
    FolderSyncs = 11,
    /// Counter: syncs and writes that failed because of a fault.
    Failures = 12,
    /// Counter: calls of `sync_file_range`, which has no effect here.
    HalfSyncs = 13,
    /// Counter: tracked processes.
    Starts = 14,
}

pub(crate) const WORDS: usize = 16;
