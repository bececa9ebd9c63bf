//! The file system of [`FaultyDisk`].

use super::kept_table::KeptTable;
use super::random::Random;
use crate::disk::{Disk, DiskFile, Space};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Bytes that a disk writes at once.
const SECTOR_BYTES: usize = 512;

/// A disk in memory. After [`FaultyDisk::lose_power`] it certainly holds only what was synced. Clones share the disk.
///
/// A node under test gets a [`FaultyDisk::mount`]. After a power loss all calls on the mount fail, so that remaining
/// threads and tasks of the node cannot write.
#[derive(Clone)]
pub struct FaultyDisk(Arc<Mutex<DiskState>>, Option<u64>);

pub(super) struct DiskState {
    /// Names as the running system sees them.
    names: BTreeMap<PathBuf, Arc<Mutex<Content>>>,
    /// Names that survive a power loss.
    synced_names: BTreeMap<PathBuf, Arc<Mutex<Content>>>,
    pub(super) tables: BTreeMap<PathBuf, KeptTable>,
    pub(super) faults: Faults,
    pub(super) random: Random,
    syncs: u64,
    /// Number of power losses.
    losses: u64,
    /// Number of killed processes.
    kills: u64,
}

#[derive(Default)]
pub(super) struct Faults {
    write_fails_after_bytes: Option<u64>,
    pub(super) syncs_fail: bool,
    sync_delay: Duration,
    /// Number of operations until the power fails.
    operations_left: Option<u64>,
}

#[derive(Default, Clone)]
struct Content {
    now: Vec<u8>,
    synced: Vec<u8>,
    /// The sectors of failed syncs. As in Linux, they can still be read, but no sync writes them until they are changed again.
    unwritten: BTreeSet<usize>,
    /// The first of those sectors that the disk has never had.
    first_new: Option<usize>,
    /// That sector after its page was dropped. ext4 may fail to read it until the next mount.
    unreadable: Option<usize>,
    /// Whether the power failed after the file was opened.
    detached: bool,
}

struct FaultyFile {
    disk: FaultyDisk,
    content: Arc<Mutex<Content>>,
}

impl FaultyDisk {
    pub fn new(seed: u64) -> Self {
        Self(
            Arc::new(Mutex::new(DiskState {
                names: BTreeMap::new(),
                synced_names: BTreeMap::new(),
                tables: BTreeMap::new(),
                faults: Faults::default(),
                random: Random::new(seed),
                syncs: 0,
                losses: 0,
                kills: 0,
            })),
            None,
        )
    }

    /// Returns a handle that works until the next power loss or [`FaultyDisk::kill_process`].
    pub fn mount(&self) -> Self {
        Self(self.0.clone(), Some(self.0.lock().lives()))
    }

    /// Simulates a power loss. Names and bytes that were not synced survive at random: each sector by itself, or
    /// everything up to some byte. Open files can no longer be used.
    pub fn lose_power(&self) {
        self.0.lock().lose_power();
    }

    /// Simulates that the process is killed. All calls on earlier mounts fail. Nothing is lost, because the kernel has
    /// everything that was written.
    pub fn kill_process(&self) {
        let mut state = self.0.lock();
        state.kills += 1;
        state.tables.values_mut().for_each(|table| table.is_open = false);
    }

    /// Simulates a power loss during a later operation, after `operations` successful ones. Reads do not count. The
    /// interrupted operation fails. If it is a write, a part of it may reach the disk.
    pub fn lose_power_after(&self, operations: u64) {
        self.0.lock().faults.operations_left = Some(operations);
    }

    /// Returns the number of power losses.
    pub fn losses(&self) -> u64 {
        self.0.lock().losses
    }

    /// Whether both are clones or mounts of one disk.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Whether this mount ended, by a power loss or a killed process.
    pub fn is_gone(&self) -> bool {
        self.live().is_err()
    }

    /// Simulates a disk that is full after `bytes` more. The write that reaches the limit writes only a part.
    pub fn fill_up_after(&self, bytes: u64) {
        self.0.lock().faults.write_fails_after_bytes = Some(bytes);
    }

    /// Makes all syncs fail until the next power loss or [`FaultyDisk::repair`]. What such a sync should have written stays readable, and
    /// is lost with the power, also after a later sync has succeeded.
    pub fn fail_syncs(&self) {
        self.0.lock().faults.syncs_fail = true;
    }

    /// Makes each sync of the Raft log take `delay` longer, if its flusher runs in simulated time.
    pub fn delay_syncs(&self, delay: Duration) {
        self.0.lock().faults.sync_delay = delay;
    }

    /// Ends all faults: the disk has space again, and its syncs work.
    pub fn repair(&self) {
        self.0.lock().faults = Faults::default();
    }

    /// Returns the number of sync calls.
    pub fn syncs(&self) -> u64 {
        self.0.lock().syncs
    }

    /// Inverts the bits of `mask` in one byte of a file.
    pub fn flip(&self, path: &Path, at: usize, mask: u8) {
        self.edit(path, |bytes| bytes[at] ^= mask);
    }

    /// Makes the reads of the sector with the byte `at` fail, until the file is edited.
    pub fn fail_reads(&self, path: &Path, at: usize) {
        let content = self.0.lock().names[path].clone();
        content.lock().unreadable = Some(at / SECTOR_BYTES);
    }

    /// Changes the content of a file. The change counts as synced.
    pub fn edit(&self, path: &Path, edit: impl FnOnce(&mut Vec<u8>)) {
        let content = self.0.lock().names[path].clone();
        let mut content = content.lock();
        edit(&mut content.now);
        *content = Content::all_synced(std::mem::take(&mut content.now));
    }

    pub fn read(&self, path: &Path) -> Vec<u8> {
        let content = self.0.lock().names[path].clone();
        let content = content.lock();
        content.now.clone()
    }

    /// Returns an independent disk with the same files, all of them synced. Tables are not copied.
    pub fn copy(&self) -> Self {
        let copy = Self::new(7);
        {
            let from = self.0.lock();
            let mut to = copy.0.lock();
            for (path, content) in &from.names {
                let content = Content::all_synced(content.lock().written_back());
                let content = Arc::new(Mutex::new(content));
                to.names.insert(path.clone(), content.clone());
                to.synced_names.insert(path.clone(), content);
            }
        }
        copy
    }

    /// Locks the state. Fails if this mount has ended.
    pub(super) fn live(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.0.lock();
        match self.1 {
            Some(mounted) if mounted != state.lives() => Err(gone()),
            _ => Ok(state),
        }
    }

    /// Runs an operation that changes the disk. If the power fails during it, `part` runs instead.
    pub(super) fn change<T>(
        &self,
        whole: impl FnOnce(&mut DiskState) -> io::Result<T>,
        part: impl FnOnce(&mut DiskState),
    ) -> io::Result<T> {
        let mut state = self.live()?;
        match &mut state.faults.operations_left {
            Some(0) => {
                part(&mut state);
                state.lose_power();
                Err(gone())
            }
            Some(left) => {
                *left -= 1;
                whole(&mut state)
            }
            None => whole(&mut state),
        }
    }

    /// [`FaultyDisk::change`] for an operation that a power loss cannot split.
    pub(super) fn change_at_once<T>(&self, change: impl Fn(&mut DiskState) -> io::Result<T>) -> io::Result<T> {
        self.change(&change, |state| {
            if state.random.coin() {
                // The caller gets an error in any case.
                let _ = change(state);
            }
        })
    }

    fn file(&self, content: Arc<Mutex<Content>>) -> Arc<dyn DiskFile> {
        Arc::new(FaultyFile {
            disk: self.clone(),
            content,
        })
    }
}

fn gone() -> io::Error {
    io::Error::other("the power failed")
}

impl DiskState {
    fn lose_power(&mut self) {
        let random = &mut self.random;
        let mut names = self.synced_names.clone();
        for (path, content) in &self.names {
            let is_new = names.get(path).is_none_or(|synced| !Arc::ptr_eq(synced, content));
            if is_new && random.coin() {
                names.insert(path.clone(), content.clone());
            }
        }
        for path in self.synced_names.keys() {
            if !self.names.contains_key(path) && random.coin() {
                names.remove(path);
            }
        }
        let survived = names
            .into_iter()
            .map(|(path, content)| {
                let content = Content::all_synced(content.lock().survivor(random));
                (path, Arc::new(Mutex::new(content)))
            })
            .collect::<BTreeMap<_, _>>();
        for content in self.names.values().chain(self.synced_names.values()) {
            content.lock().detached = true;
        }
        self.tables.values_mut().for_each(|table| table.lose_power(random));
        self.names.clone_from(&survived);
        self.synced_names = survived;
        self.losses += 1;
        self.faults = Faults::default();
    }

    /// Number of ended mounts.
    fn lives(&self) -> u64 {
        self.losses + self.kills
    }

    /// Counts a sync.
    ///
    /// # Errors
    /// After [`FaultyDisk::fail_syncs`].
    pub(super) fn note_sync(&mut self) -> io::Result<()> {
        self.syncs += 1;
        if self.faults.syncs_fail {
            return Err(io::Error::other("input/output error"));
        }
        Ok(())
    }
}

impl Content {
    fn all_synced(bytes: Vec<u8>) -> Self {
        Self {
            synced: bytes.clone(),
            now: bytes,
            unwritten: BTreeSet::new(),
            first_new: None,
            unreadable: None,
            detached: false,
        }
    }

    /// Returns what the disk holds when the kernel has written all that it is going to write.
    fn written_back(&self) -> Vec<u8> {
        let mut bytes = self.now.clone();
        for sector in &self.unwritten {
            for at in sector * SECTOR_BYTES..bytes.len().min((sector + 1) * SECTOR_BYTES) {
                bytes[at] = self.synced.get(at).copied().unwrap_or(0);
            }
        }
        bytes
    }

    fn fail_sync(&mut self) {
        self.first_new.get_or_insert(self.synced.len().div_ceil(SECTOR_BYTES));
        let mut synced = self.synced.chunks(SECTOR_BYTES);
        for (sector, now) in self.now.chunks(SECTOR_BYTES).enumerate() {
            if synced.next() != Some(now) {
                self.unwritten.insert(sector);
            }
        }
    }

    /// Returns the content after a power loss: the synced bytes, and a random part of the others.
    fn survivor(&self, random: &mut Random) -> Vec<u8> {
        let now = self.written_back();
        let mut bytes = self.synced.clone();
        if now == self.synced {
            return bytes;
        }
        // The length is separate metadata, so it may survive or not.
        if now.len() > bytes.len() && random.coin() {
            bytes.resize(now.len(), 0);
        } else if now.len() < bytes.len() && random.coin() {
            bytes.truncate(now.len());
        }
        if random.below(4) == 0 {
            // Everything up to some byte, as on a journaling file system.
            let common = now.iter().zip(&self.synced).take_while(|(now, synced)| now == synced);
            let common = common.count();
            let end = common + random.below((now.len() - common) as u64 + 1) as usize;
            bytes.resize(bytes.len().max(end), 0);
            bytes[..end].copy_from_slice(&now[..end]);
            return bytes;
        }
        let end = bytes.len().min(now.len());
        for start in (0..end).step_by(SECTOR_BYTES) {
            let sector = start..(start + SECTOR_BYTES).min(end);
            if random.coin() {
                bytes[sector.clone()].copy_from_slice(&now[sector]);
            }
        }
        bytes
    }

    fn write_at(&mut self, offset: u64, bytes: &[u8]) {
        let (start, end) = (offset as usize, offset as usize + bytes.len());
        if self.now.len() < end {
            self.now.resize(end, 0);
        }
        self.now[start..end].copy_from_slice(bytes);
        let changed = start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES);
        self.unwritten.retain(|sector| !changed.contains(sector));
    }
}

impl FaultyFile {
    /// # Errors
    /// The power failed after the file was opened.
    fn content(&self) -> io::Result<MutexGuard<'_, Content>> {
        let content = self.content.lock();
        if content.detached { Err(gone()) } else { Ok(content) }
    }
}

impl DiskFile for FaultyFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let whole = |state: &mut DiskState| {
            let mut allowed = bytes.len();
            if let Some(left) = &mut state.faults.write_fails_after_bytes {
                allowed = allowed.min(*left as usize);
                *left -= allowed as u64;
            }
            self.content()?.write_at(offset, &bytes[..allowed]);
            if allowed < bytes.len() {
                return Err(io::Error::new(io::ErrorKind::StorageFull, "no space left on device"));
            }
            Ok(())
        };
        self.disk.change(whole, |state| {
            let end = state.random.below(bytes.len() as u64 + 1) as usize;
            self.content.lock().write_at(offset, &bytes[..end]);
        })
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let content = self.content()?;
        let start = offset as usize;
        let sectors = start / SECTOR_BYTES..(start + buffer.len()).div_ceil(SECTOR_BYTES);
        if content.unreadable.is_some_and(|sector| sectors.contains(&sector)) {
            return Err(io::Error::other("input/output error"));
        }
        let found = content
            .now
            .get(start..start + buffer.len())
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(found);
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.content()?.now.len() as u64)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.disk.change_at_once(|_| {
            let mut content = self.content()?;
            content.now.resize(length as usize, 0);
            content
                .unreadable
                .take_if(|sector| *sector * SECTOR_BYTES >= length as usize);
            Ok(())
        })
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.change_at_once(|state| {
            let mut content = self.content()?;
            state.note_sync().inspect_err(|_| content.fail_sync())?;
            content.synced = content.written_back();
            Ok(())
        })
    }

    fn reload(&self) -> io::Result<()> {
        self.sync()?;
        let mut content = self.content()?;
        let on_disk = content.written_back();
        let first_new = content.first_new.filter(|sector| content.unwritten.contains(sector));
        let unreadable = content.unreadable.or(first_new);
        *content = Content {
            unreadable,
            ..Content::all_synced(on_disk)
        };
        Ok(())
    }
}

impl Disk for FaultyDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let content = Arc::new(Mutex::new(Content::default()));
        self.change_at_once(|state| {
            if state.names.contains_key(path) {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            state.names.insert(path.to_owned(), content.clone());
            Ok(())
        })?;
        Ok(self.file(content))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let content = self.live()?.names.get(path).cloned();
        let content = content.ok_or(io::ErrorKind::NotFound)?;
        Ok(self.file(content))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        let state = self.live()?;
        Ok(state
            .names
            .keys()
            .filter(|path| path.parent() == Some(folder))
            .filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()))
            .collect())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.change_at_once(|state| {
            state.names.remove(path).ok_or(io::ErrorKind::NotFound)?;
            Ok(())
        })
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change_at_once(|state| {
            let content = state.names.remove(from).ok_or(io::ErrorKind::NotFound)?;
            state.names.insert(to.to_owned(), content);
            Ok(())
        })
    }

    fn create_folder(&self, _path: &Path) -> io::Result<()> {
        self.live().map(drop)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        self.change_at_once(|state| {
            state.note_sync()?;
            state.synced_names.retain(|path, _| path.parent() != Some(folder));
            let here = state.names.iter().filter(|(path, _)| path.parent() == Some(folder));
            state
                .synced_names
                .extend(here.map(|(path, content)| (path.clone(), content.clone())));
            Ok(())
        })
    }

    /// The disk is large until [`FaultyDisk::fill_up_after`] is called.
    fn space(&self, _folder: &Path) -> io::Result<Space> {
        let total = 1 << 40;
        let free = self.live()?.faults.write_fails_after_bytes.unwrap_or(total);
        Ok(Space { free, total })
    }

    /// The delays of a drive with a cache: 0.2 to 5 ms, and 50 ms for one call in 50.
    fn pause(&self) -> Duration {
        let random = &mut self.0.lock().random;
        if random.below(50) == 0 {
            return Duration::from_millis(50);
        }
        Duration::from_micros(200 + random.below(4_800))
    }

    fn sync_delay(&self) -> Duration {
        self.0.lock().faults.sync_delay
    }
}
