//! Locks, opens and moves the files of sled, and tells a fault of the disk from damage.

use super::panics;
use crate::disk::{Space, lock_file};
use crate::tables::TableError;
use sled::Db;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

const SEGMENT_BYTES: usize = 4 * 1024 * 1024;
/// With the pause below, 5 s in total.
const SLED_LOCK_ATTEMPTS: u32 = 250;
const SLED_LOCK_PAUSE: Duration = Duration::from_millis(20);

pub(super) fn sibling(dir: &Path, extension: &str) -> PathBuf {
    let mut name = dir.as_os_str().to_owned();
    name.push(".");
    name.push(extension);
    PathBuf::from(name)
}

/// Locks `<dir>.lock`. Sled has a lock of its own, but it reports a locked table in the same way as a damaged one, and
/// the folder may have to be moved.
pub(super) fn lock(dir: &Path) -> Result<File, TableError> {
    let path = sibling(dir, "lock");
    let parent = dir.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(parent).map_err(|source| io_error(&path, source))?;
    lock_file(&path).map_err(|error| match error {
        TryLockError::WouldBlock => TableError::InUse { path: dir.to_owned() },
        TryLockError::Error(source) => io_error(&path, source),
    })
}

/// Opens the database, and waits while its file is still locked. Sled releases the lock some time after the last handle
/// was dropped. This process holds `<dir>.lock`, so only an earlier table of this process can hold the lock of sled.
pub(super) fn open_when_free(dir: &Path, cache_bytes: u64) -> Result<Db, TableError> {
    let options = sled::Config::new()
        .path(dir)
        .mode(sled::Mode::HighThroughput)
        .flush_every_ms(None)
        .cache_capacity(cache_bytes)
        .segment_size(SEGMENT_BYTES);
    let mut attempts_left = SLED_LOCK_ATTEMPTS;
    loop {
        match guarded(dir, || options.open()) {
            Err(TableError::Damaged { reason, .. }) if reason.contains("could not acquire lock") => {
                attempts_left -= 1;
                if attempts_left == 0 {
                    return Err(TableError::InUse { path: dir.to_owned() });
                }
                std::thread::sleep(SLED_LOCK_PAUSE);
            }
            other => return other,
        }
    }
}

/// Moves a table to the sibling with this suffix, so that the next one is empty.
pub(super) fn move_aside(dir: &Path, suffix: &str) -> io::Result<()> {
    // Keep the old table on a full disk: an empty one takes space, too.
    Space::of(dir.parent().unwrap_or(Path::new(".")))?.check_bulk(SEGMENT_BYTES as u64)?;
    let aside = sibling(dir, suffix);
    // What an interrupted `recreate` has left would otherwise take the place of the table.
    remove_dir_if_there(&sibling(dir, "new"))?;
    remove_dir_if_there(&aside)?;
    match fs::rename(dir, &aside) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

pub(super) fn remove_dir_if_there(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

pub(super) fn io_error(path: &Path, source: io::Error) -> TableError {
    TableError::Io {
        path: path.to_owned(),
        source,
    }
}

pub(super) fn damaged(path: &Path, reason: String) -> TableError {
    TableError::Damaged {
        path: path.to_owned(),
        reason,
    }
}

/// Runs a call of sled and turns a panic into an error.
pub(super) fn guarded<T>(dir: &Path, call: impl FnOnce() -> sled::Result<T>) -> Result<T, TableError> {
    match panics::catch(call) {
        Ok(Ok(answer)) => Ok(answer),
        // An error with a number comes from the operating system. One without comes from sled and means damage.
        Ok(Err(sled::Error::Io(source))) if source.raw_os_error().is_some() => Err(io_error(dir, source)),
        Ok(Err(error)) => Err(damaged(dir, error.to_string())),
        Err(panic) => Err(damaged(dir, panic)),
    }
}
