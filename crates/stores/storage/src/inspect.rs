//! Looks at the files of a stopped member as its next start would, without changing them.

use crate::cipher::Keys;
use crate::disk::{Disk, DiskFile, Space};
use crate::log::{LogError, LogState, recover_state};
use crate::snapshots::damaged_snapshots;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A view of a disk for a trial run. It remembers created, renamed and removed files in memory, and drops all writes.
pub struct DryRunDisk {
    disk: Arc<dyn Disk>,
    /// `None` for a removed file.
    changed: Mutex<BTreeMap<PathBuf, Option<Arc<dyn DiskFile>>>>,
}

/// A file that drops all writes. `None` for a created file, which stays empty.
struct DryRunFile(Option<Arc<dyn DiskFile>>);

impl DryRunDisk {
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self {
            disk,
            changed: Mutex::default(),
        }
    }
}

impl DiskFile for DryRunFile {
    fn write_at(&self, _: u64, _: &[u8]) -> io::Result<()> {
        Ok(())
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let file = self.0.as_ref().ok_or(io::ErrorKind::UnexpectedEof)?;
        file.read_at(offset, buffer)
    }

    fn length(&self) -> io::Result<u64> {
        self.0.as_ref().map_or(Ok(0), |file| file.length())
    }

    fn set_length(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    /// It changes nothing that is stored, and a start would read the same.
    fn reload(&self) -> io::Result<()> {
        self.0.as_ref().map_or(Ok(()), |file| file.reload())
    }
}

impl Disk for DryRunDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file: Arc<dyn DiskFile> = Arc::new(DryRunFile(None));
        self.changed.lock().insert(path.to_owned(), Some(file.clone()));
        Ok(file)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        match self.changed.lock().get(path) {
            Some(changed) => changed.clone().ok_or_else(|| io::ErrorKind::NotFound.into()),
            None => Ok(Arc::new(DryRunFile(Some(self.disk.open(path)?)))),
        }
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        let mut names: BTreeSet<String> = self.disk.list(folder)?.into_iter().collect();
        let changed = self.changed.lock();
        for (path, file) in changed.iter().filter(|(path, _)| path.parent() == Some(folder)) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            match file {
                Some(_) => names.insert(name),
                None => names.remove(&name),
            };
        }
        Ok(names.into_iter().collect())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.changed.lock().insert(path.to_owned(), None);
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let file = self.open(from)?;
        self.changed.lock().insert(to.to_owned(), Some(file));
        self.remove(from)
    }

    fn create_folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_folder(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn keys(&self) -> Keys {
        self.disk.keys()
    }

    fn space(&self, folder: &Path) -> io::Result<Space> {
        self.disk.space(folder)
    }
}

/// Returns what a start would find in the log of `folder`.
///
/// # Errors
/// [`LogError::Damaged`] for any damage except an incomplete last write, and disk errors.
pub fn inspect_log(disk: Arc<dyn Disk>, folder: &Path) -> Result<LogState, LogError> {
    recover_state(&DryRunDisk::new(disk), folder)
}

/// Returns the snapshots in `folder` that a start would ignore because they are damaged.
///
/// # Errors
/// Disk errors.
pub fn inspect_snapshots(disk: Arc<dyn Disk>, folder: &Path) -> io::Result<Vec<PathBuf>> {
    damaged_snapshots(&DryRunDisk::new(disk), folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FaultyDisk;
    use crate::{LogConfig, LogEntry, Position, RaftLog};

    const FOLDER: &str = "/data/log";

    fn write_entries(disk: &FaultyDisk) {
        let config = LogConfig::new(FOLDER.into());
        let log = RaftLog::open(config, Arc::new(disk.clone()), Box::new(|_| {})).unwrap();
        let entry = |index| LogEntry {
            position: Position {
                term: 1,
                leader: 1,
                index,
            },
            tag: 0,
            payload: vec![7; 100].into(),
        };
        let (done, synced) = std::sync::mpsc::channel();
        log.append(
            (0..10).map(entry).collect(),
            Box::new(move |result| done.send(result).unwrap()),
        )
        .unwrap();
        synced.recv().unwrap().unwrap();
        log.close();
    }

    fn contents(disk: &FaultyDisk) -> Vec<(String, Vec<u8>)> {
        let names = disk.list(Path::new(FOLDER)).unwrap().into_iter();
        names
            .map(|name| (name.clone(), disk.read(&Path::new(FOLDER).join(name))))
            .collect()
    }

    #[test]
    fn an_inspection_finds_what_a_start_would_find_and_changes_nothing() {
        let disk = FaultyDisk::new(1);
        write_entries(&disk);
        let inspect = || inspect_log(Arc::new(disk.clone()), Path::new(FOLDER));
        let before = contents(&disk);
        assert_eq!(inspect().unwrap().last.map(|last| last.index), Some(9));
        let (name, _) = before.iter().max_by_key(|(_, bytes)| bytes.len()).unwrap();
        let segment = Path::new(FOLDER).join(name);
        // The header of the segment that contains the entries.
        disk.flip(&segment, 0, 1);
        assert!(matches!(inspect(), Err(LogError::Damaged { .. })));
        disk.flip(&segment, 0, 1);
        assert_eq!(contents(&disk), before);
    }
}
