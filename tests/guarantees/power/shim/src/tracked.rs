//! Tracks which data and names under the root folder have been synced.

use crate::control::Control;
use crate::layout::{COMPLETE, CONTROL, DISK, FILE_NAME, FILES, FOLDER_NAME, FOLDERS, LIVE, ROOT, Word};
use crate::ranges::Changes;
use crate::system::{self, c_path};
use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::ffi::c_int;
use std::fs;
use std::io;
use std::os::unix::fs::{DirEntryExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

pub(crate) type Inode = u64;

/// The state of tracking in this process.
pub(crate) struct Tracked {
    pub(crate) control: Control,
    root: PathBuf,
    disk: PathBuf,
    device: u64,
    /// The inner lock is held while a file is synced, so that no thread sees the sync as done too early.
    files: RwLock<HashMap<Inode, Arc<Mutex<Changes>>>>,
    /// Held while the names of a folder are synced.
    names: Mutex<()>,
}

/// The state of this process, or `None` if the environment does not ask for tracking.
pub(crate) fn tracked() -> Option<&'static Tracked> {
    static TRACKED: OnceLock<Option<Tracked>> = OnceLock::new();
    thread_local! {
        /// Set during the first scan, because its own file operations call this library too.
        static LOOKING: Cell<bool> = const { Cell::new(false) };
    }
    if let Some(found) = TRACKED.get() {
        return found.as_ref();
    }
    if LOOKING.get() {
        return None;
    }
    LOOKING.set(true);
    let found = TRACKED.get_or_init(Tracked::from_environment).as_ref();
    LOOKING.set(false);
    found
}

#[allow(
    clippy::disallowed_methods,
    reason = "a preloaded library can only be configured by the environment"
)]
fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).map(PathBuf::from)
}

fn checked<T>(result: io::Result<T>, what: &Path) -> T {
    result.unwrap_or_else(|error| system::give_up(&format!("{}: {error}", what.display())))
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tracked {
    fn from_environment() -> Option<Self> {
        let (root, disk) = (variable(ROOT)?, variable(DISK)?);
        let root = checked(root.canonicalize(), &root);
        for folder in [FILES, LIVE, FOLDERS] {
            let path = disk.join(folder);
            checked(fs::create_dir_all(&path), &path);
        }
        let tracked = Self {
            control: Control::open(&c_path(&disk.join(CONTROL))),
            device: checked(fs::metadata(&root), &root).dev(),
            files: RwLock::default(),
            names: Mutex::default(),
            root,
            disk,
        };
        tracked.control.count(Word::Starts, 1);
        let complete = tracked.disk.join(COMPLETE);
        let fresh = !complete.exists();
        tracked.take_in(&tracked.root, fresh);
        checked(fs::write(&complete, b""), &complete);
        Some(tracked)
    }

    /// Scans a folder at the start. If `fresh`, its whole content counts as synced. Otherwise an earlier process has recorded it.
    fn take_in(&self, folder: &Path, fresh: bool) {
        let inode = checked(fs::metadata(folder), folder).ino();
        checked(fs::create_dir_all(self.folder(inode)), folder);
        for entry in checked(fs::read_dir(folder), folder) {
            let entry = checked(entry, folder);
            let (path, kind) = (entry.path(), checked(entry.file_type(), folder));
            if kind.is_dir() {
                self.take_in(&path, fresh);
            } else if kind.is_file() {
                let inode = entry.ino();
                let kept = self.disk.join(FILES).join(inode.to_string());
                if fresh {
                    checked(fs::copy(&path, &kept).map(drop), &path);
                }
                self.pin(inode, &path);
                // it is not known what an earlier process wrote
                self.insert(inode, if fresh { Changes::default() } else { Changes::unknown() });
            }
        }
        if fresh {
            self.sync_names(folder, inode);
        }
    }

    fn folder(&self, inode: Inode) -> PathBuf {
        self.disk.join(FOLDERS).join(inode.to_string())
    }

    fn pin(&self, inode: Inode, path: &Path) {
        let pinned = self.disk.join(LIVE).join(inode.to_string());
        match fs::hard_link(path, &pinned) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                system::give_up(&format!("{}: {error}", pinned.display()))
            }
            _ => {}
        }
    }

    fn insert(&self, inode: Inode, changes: Changes) {
        let mut files = self.files.write().unwrap_or_else(PoisonError::into_inner);
        files.insert(inode, Arc::new(Mutex::new(changes)));
    }

    fn get(&self, inode: Inode) -> Option<Arc<Mutex<Changes>>> {
        let files = self.files.read().unwrap_or_else(PoisonError::into_inner);
        files.get(&inode).cloned()
    }

    /// The tracked file of a descriptor, with its inode.
    fn file(&self, fd: c_int) -> Option<(Inode, Arc<Mutex<Changes>>)> {
        let stat = system::stat(fd).filter(|it| system::is_file(it) && it.st_dev == self.device)?;
        Some((stat.st_ino, self.get(stat.st_ino)?))
    }

    pub(crate) fn is_tracked(&self, fd: c_int) -> bool {
        self.file(fd).is_some()
    }

    /// Whether a new path is below the root.
    pub(crate) fn is_below(&self, path: &Path) -> bool {
        path.starts_with(&self.root)
    }

    /// Records that a file was opened for writing. It may be new or truncated.
    pub(crate) fn opened(&self, fd: c_int, flags: c_int) {
        let Some(stat) = system::stat(fd).filter(|it| system::is_file(it) && it.st_dev == self.device) else {
            return;
        };
        if let Some(changes) = self.get(stat.st_ino) {
            if flags & libc::O_TRUNC != 0 {
                locked(&changes).cut(0);
            }
        } else if let Some(path) = system::path_of(fd).filter(|path| path.starts_with(&self.root)) {
            self.pin(stat.st_ino, &path);
            self.insert(stat.st_ino, Changes::default());
        } else {
            return;
        }
        if flags & (libc::O_SYNC | libc::O_DSYNC) != 0 {
            system::give_up("files opened for synchronous writing are not supported");
        }
    }

    /// Records a new folder. Removes the names of an older folder that had the same inode.
    pub(crate) fn made_folder(&self, stat: &libc::stat) {
        if stat.st_dev != self.device {
            return;
        }
        let noted = self.folder(stat.st_ino);
        if noted.exists() {
            checked(fs::remove_dir_all(&noted), &noted);
        }
        checked(fs::create_dir(&noted), &noted);
    }

    /// Returns how many of the bytes fit on the disk.
    pub(crate) fn room(&self, fd: c_int, bytes: usize) -> usize {
        if self.is_tracked(fd) {
            self.control.room(bytes as u64) as usize
        } else {
            bytes
        }
    }

    /// Records written bytes at `at`. `None` means that they end at the current position of the descriptor.
    pub(crate) fn wrote(&self, fd: c_int, at: Option<u64>, bytes: u64) {
        let Some((_, changes)) = self.file(fd) else { return };
        self.control.count(Word::Writes, 1);
        self.control.count(Word::WrittenBytes, bytes);
        let start = at.unwrap_or_else(|| {
            // SAFETY: no memory is passed
            let place = unsafe { libc::syscall(libc::SYS_lseek, fd, system::LONG_ZERO, libc::SEEK_CUR) };
            (place as u64).saturating_sub(bytes)
        });
        locked(&changes).wrote(start..start + bytes);
    }

    pub(crate) fn cut(&self, fd: c_int, length: u64) {
        if let Some((_, changes)) = self.file(fd) {
            locked(&changes).cut(length);
        }
    }

    /// Records a change whose range is not known.
    pub(crate) fn changed_somehow(&self, fd: c_int) {
        if let Some((_, changes)) = self.file(fd) {
            *locked(&changes) = Changes::unknown();
        }
    }

    /// Simulates `fsync`. Returns the errno if it fails, or `None` if the file is not tracked.
    pub(crate) fn sync(&self, fd: c_int) -> Option<Result<(), c_int>> {
        let stat = system::stat(fd).filter(|it| it.st_dev == self.device)?;
        let folder = if system::is_folder(&stat) {
            Some(system::path_of(fd).filter(|path| path.starts_with(&self.root))?)
        } else {
            None
        };
        let changes = match &folder {
            None => Some(self.get(stat.st_ino)?),
            Some(_) => None,
        };
        std::thread::sleep(self.control.sync_delay());
        if self.control.sync_fails() {
            if let Some(changes) = changes {
                // like the kernel: data of a failed sync is lost, and the next sync succeeds without it
                *locked(&changes) = Changes::default();
            }
            return Some(Err(libc::EIO));
        }
        match (folder, changes) {
            (Some(path), _) => {
                self.sync_names(&path, stat.st_ino);
                self.control.count(Word::FolderSyncs, 1);
            }
            (None, Some(changes)) => {
                self.sync_bytes(fd, stat.st_ino, &mut locked(&changes));
                self.control.count(Word::Syncs, 1);
            }
            (None, None) => {}
        }
        Some(Ok(()))
    }

    fn sync_bytes(&self, fd: c_int, inode: Inode, changes: &mut Changes) {
        // read through another descriptor, because `fd` may be write-only
        let live = system::open(&c_path(&self.disk.join(LIVE).join(inode.to_string())), libc::O_RDONLY);
        let kept = system::open(
            &c_path(&self.disk.join(FILES).join(inode.to_string())),
            libc::O_RDWR | libc::O_CREAT,
        );
        let length = system::stat(fd).map_or(0, |stat| stat.st_size as u64);
        let before = system::stat(kept).map_or(0, |stat| stat.st_size as u64);
        if let Some(shortest) = changes.shortest().filter(|shortest| *shortest < before) {
            system::truncate(kept, shortest);
        }
        system::truncate(kept, length);
        for range in changes.of(length) {
            system::copy(live, kept, range.start, range.end);
        }
        system::close(live);
        system::close(kept);
        *changes = Changes::default();
    }

    /// Records the current names of a folder as synced.
    fn sync_names(&self, path: &Path, inode: Inode) {
        let _turn = locked(&self.names);
        let noted = self.folder(inode);
        checked(fs::create_dir_all(&noted), &noted);
        let mut now = BTreeMap::new();
        for entry in checked(fs::read_dir(path), path) {
            let entry = checked(entry, path);
            let kind = match entry.file_type() {
                Ok(kind) if kind.is_dir() => FOLDER_NAME,
                Ok(kind) if kind.is_file() => FILE_NAME,
                // removed meanwhile, or neither a file nor a folder
                _ => continue,
            };
            now.insert(entry.file_name(), format!("{kind}{}", entry.ino()));
        }
        for entry in checked(fs::read_dir(&noted), &noted) {
            let entry = checked(entry, &noted);
            let target = checked(fs::read_link(entry.path()), &noted);
            match now.get(&entry.file_name()) {
                Some(kept) if Path::new(kept) == target => drop(now.remove(&entry.file_name())),
                Some(_) => {}
                None => {
                    checked(fs::remove_file(entry.path()), &noted);
                    self.forget(&target);
                }
            }
        }
        for (name, target) in now {
            let draft = self.disk.join(format!("draft.{inode}"));
            // may be left from a process that was killed here
            let _ = fs::remove_file(&draft);
            checked(symlink(&target, &draft), &draft);
            checked(fs::rename(&draft, noted.join(name)), &noted);
        }
    }

    /// Deletes the copy of a removed file if no other name of it exists.
    fn forget(&self, target: &Path) {
        let number = target
            .to_str()
            .and_then(|name| name.strip_prefix(FILE_NAME)?.parse().ok());
        let Some(inode) = number else { return };
        let live = self.disk.join(LIVE).join(Inode::to_string(&inode));
        if fs::metadata(&live).is_ok_and(|found| found.nlink() == 1) {
            let mut files = self.files.write().unwrap_or_else(PoisonError::into_inner);
            files.remove(&inode);
            let _ = fs::remove_file(self.disk.join(FILES).join(inode.to_string()));
            let _ = fs::remove_file(&live);
        }
    }
}
