//! The file system as a trait, so that tests can lose data, write only a part, and fail.
//!
//! **Nothing counts as stored because it can be read.** The kernel also serves bytes and names that a killed process has not synced. After a
//! failed sync, Linux goes on serving the bytes that it could not write, and later syncs succeed without them. So a start must not trust
//! what it finds:
//!
//! | a file that is | is trusted after |
//! | --- | --- |
//! | written as a draft, synced and renamed | a sync of its folder. A draft whose sync has failed never gets the name |
//! | changed in place: the last segment of the log, and the files of sled | [`DiskFile::reload`] |

use crate::cipher::Keys;
use muster_runtime::system;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// An open file. Every call names its offset, so that readers and the writer can share the file.
pub trait DiskFile: Send + std::marker::Sync + 'static {
    /// Writes all of `bytes` at `offset`.
    ///
    /// # Errors
    /// Disk errors. A part may have been written.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Fills `buffer` from `offset`.
    ///
    /// # Errors
    /// [`io::ErrorKind::UnexpectedEof`] if the file is too short, and disk errors.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// # Errors
    /// Disk errors.
    fn length(&self) -> io::Result<u64>;

    /// # Errors
    /// Disk errors.
    fn set_length(&self, length: u64) -> io::Result<()>;

    /// Syncs content and length to the disk.
    ///
    /// Do not retry after an error. The kernel may have dropped the unwritten data, and a second sync could still
    /// succeed.
    ///
    /// # Errors
    /// Disk errors.
    fn sync(&self) -> io::Result<()>;

    /// Syncs what an earlier process has written, and drops the pages that the kernel has cached. Afterwards, reads return what is on the
    /// disk. What a failed sync has not written reads as zeros, or fails to read.
    ///
    /// # Errors
    /// Disk errors.
    fn reload(&self) -> io::Result<()>;
}

/// Free space that snapshots and checkpoints leave for the log. A log that cannot be written ends the node, but a
/// snapshot can wait.
const LOG_RESERVE_BYTES: u64 = 64 << 20;

/// The size of a file system and its free space, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Space {
    pub free: u64,
    pub total: u64,
}

impl Space {
    /// Returns `true` if less than `reserve` bytes are free. On a small file system `1/share` of its size is enough.
    pub fn is_below(self, reserve: u64, share: u64) -> bool {
        self.free < reserve.min(self.total / share)
    }

    /// Checks that a snapshot or a checkpoint may write `bytes`.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] if the rest is reserved for the log.
    pub(crate) fn check_bulk(self, bytes: u64) -> io::Result<()> {
        let free = self.free.saturating_sub(bytes);
        if (Self { free, ..self }).is_below(LOG_RESERVE_BYTES, 16) {
            let text = "the remaining disk space is reserved for the raft log";
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        Ok(())
    }

    /// Asks the operating system for the space of the file system that holds `path`. Root may use all free space, other
    /// users may not.
    pub(crate) fn of(path: &Path) -> io::Result<Self> {
        let stat = fs2::statvfs(path)?;
        Ok(Self {
            free: stat.available_space(),
            total: stat.total_space(),
        })
    }
}

/// A file system.
pub trait Disk: Send + std::marker::Sync + 'static {
    /// Creates a file.
    ///
    /// # Errors
    /// The file exists, and disk errors.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens an existing file for reading and writing.
    ///
    /// # Errors
    /// Disk errors.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;

    /// Returns the sorted names of the files in `folder`; none if the folder does not exist.
    ///
    /// # Errors
    /// Disk errors.
    fn list(&self, folder: &Path) -> io::Result<Vec<String>>;

    /// # Errors
    /// Disk errors.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// # Errors
    /// Disk errors.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Creates the folder and its missing parents, and syncs their names.
    ///
    /// # Errors
    /// Disk errors.
    fn create_folder(&self, path: &Path) -> io::Result<()>;

    /// Syncs the names of the files in `folder`.
    ///
    /// # Errors
    /// Disk errors.
    fn sync_folder(&self, folder: &Path) -> io::Result<()>;

    /// Returns the space of the file system that holds `folder`.
    ///
    /// # Errors
    /// Disk errors.
    fn space(&self, folder: &Path) -> io::Result<Space>;

    /// The keys for the log, which encrypts its entries itself.
    fn keys(&self) -> Keys {
        Keys::default()
    }

    /// How long the next write or sync takes in simulated time. Zero for a real disk, which takes real time.
    fn pause(&self) -> Duration {
        Duration::ZERO
    }

    /// How much longer than [`Disk::pause`] a sync takes in simulated time.
    fn sync_delay(&self) -> Duration {
        Duration::ZERO
    }
}

/// The machine's file system.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl DiskFile for File {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        system::write_all_at(self, bytes, offset)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        system::read_exact_at(self, buffer, offset)
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.set_len(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_data()
    }

    fn reload(&self) -> io::Result<()> {
        self.sync_data()?;
        system::drop_cached_pages(self)
    }
}

impl Disk for RealDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(path)?;
        Ok(Arc::new(file))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(OpenOptions::new().read(true).write(true).open(path)?))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            if entry.file_type()?.is_file()
                && let Ok(name) = entry.file_name().into_string()
            {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn create_folder(&self, path: &Path) -> io::Result<()> {
        let missing = path.ancestors().take_while(|folder| !folder.exists()).count();
        fs::create_dir_all(path)?;
        // The name of a folder is stored in its parent. The last one is synced even if it existed: the process that
        // created it may have crashed before its sync.
        for folder in path.ancestors().take(missing.max(1)) {
            let synced = match folder.parent() {
                Some(parent) if parent.as_os_str().is_empty() => self.sync_folder(Path::new(".")),
                Some(parent) => self.sync_folder(parent),
                None => Ok(()),
            };
            match synced {
                // An administrator created the folder in one that this process may not read.
                Err(error) if missing == 0 && error.kind() == io::ErrorKind::PermissionDenied => {}
                synced => synced?,
            }
        }
        Ok(())
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        system::sync_folder(folder)
    }

    fn space(&self, folder: &Path) -> io::Result<Space> {
        Space::of(folder)
    }
}

/// Creates a file, and its folder if somebody has deleted it.
pub(crate) fn create_file(disk: &dyn Disk, folder: &Path, name: &str) -> io::Result<Arc<dyn DiskFile>> {
    match disk.create(&folder.join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            tracing::error!(folder = %folder.display(), "a folder of this node was deleted, and is created again");
            disk.create_folder(folder)?;
            disk.create(&folder.join(name))
        }
        created => created,
    }
}

/// Writes the file `name` in `folder`, syncs it and returns it. After a crash the folder holds the old file or the new one.
pub(crate) fn replace_file(disk: &dyn Disk, folder: &Path, name: &str, bytes: &[u8]) -> io::Result<Arc<dyn DiskFile>> {
    let draft = format!("{name}.draft");
    if disk.list(folder)?.contains(&draft) {
        disk.remove(&folder.join(&draft))?;
    }
    let file = disk.create(&folder.join(&draft))?;
    file.write_at(0, bytes)?;
    file.sync()?;
    disk.rename(&folder.join(&draft), &folder.join(name))?;
    disk.sync_folder(folder)?;
    Ok(file)
}

/// Locks a file as long as the returned value exists. Creates it if it is missing.
pub(crate) fn lock_file(path: &Path) -> Result<File, TryLockError> {
    let opened = OpenOptions::new().create(true).truncate(false).write(true).open(path);
    let file = opened.map_err(TryLockError::Error)?;
    file.try_lock()?;
    Ok(file)
}
