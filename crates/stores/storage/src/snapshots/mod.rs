//! Snapshots: the whole replicated state as files.
//!
//! A snapshot is written as a draft, synced and then renamed, and its folder is synced. So a file with its final name
//! is always complete. Only after that the snapshot is reported as written, and older ones may be deleted. Opening the
//! folder deletes the drafts that a crash has left.

mod file;

pub use file::{SnapshotFile, SnapshotMeta, SnapshotReader};

use crate::disk::{Disk, DiskFile, create_file};
use crate::random_id::random_id;
use file::{BUFFER_BYTES, END, encode_head, name, verify, verify_open};
use parking_lot::Mutex;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

/// The snapshots of one folder.
pub struct Snapshots {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    newest: Mutex<Option<SnapshotFile>>,
    /// The file that [`Snapshots::verify_newest`] has last found damaged.
    damaged: Mutex<Weak<dyn DiskFile>>,
}

/// Returns the damaged snapshots in `folder`.
pub(crate) fn damaged_snapshots(disk: &dyn Disk, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut damaged = Vec::new();
    for name in disk.list(folder)? {
        let path = folder.join(&name);
        if name.ends_with(".snap") {
            match verify(disk, &path) {
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::InvalidData => damaged.push(path),
                Err(error) => return Err(error),
            }
        }
    }
    Ok(damaged)
}

impl Snapshots {
    /// Opens a folder: deletes the drafts and finds the newest snapshot. Logs damaged ones and ignores them.
    ///
    /// # Errors
    /// Disk errors.
    pub fn open(disk: Arc<dyn Disk>, folder: PathBuf) -> io::Result<Self> {
        disk.create_folder(&folder)?;
        // The log is purged up to the newest snapshot, whose name a killed process may not have synced.
        disk.sync_folder(&folder)?;
        let mut newest: Option<SnapshotFile> = None;
        for name in disk.list(&folder)? {
            let path = folder.join(&name);
            if name.ends_with(".draft") {
                disk.remove(&path)?;
            } else if name.ends_with(".snap") {
                match verify(&*disk, &path) {
                    Ok(found) => {
                        if newest
                            .as_ref()
                            .is_none_or(|newest| newest.meta.position <= found.meta.position)
                        {
                            newest = Some(found);
                        }
                    }
                    Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                        tracing::error!(file = %path.display(), %error, "a snapshot is damaged and ignored");
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(Self {
            disk,
            folder,
            newest: Mutex::new(newest),
            damaged: Mutex::new(Weak::<std::fs::File>::new()),
        })
    }

    pub fn newest(&self) -> Option<SnapshotFile> {
        self.newest.lock().clone()
    }

    /// Reads the newest snapshot again, and verifies its checksum. Blocks.
    pub fn verify_newest(&self) {
        let Some(newest) = self.newest() else { return };
        if let Err(error) = verify_open(newest.file.clone(), &newest.path, newest.length) {
            tracing::error!(file = %newest.path.display(), %error, "a snapshot is damaged; this member writes a new one");
            *self.damaged.lock() = Arc::downgrade(&newest.file);
        }
    }

    /// Whether [`Snapshots::verify_newest`] has found damage, and no other snapshot has been written since.
    pub fn is_newest_damaged(&self) -> bool {
        let damaged = self.damaged.lock().upgrade();
        (self.newest().zip(damaged)).is_some_and(|(newest, damaged)| Arc::ptr_eq(&newest.file, &damaged))
    }

    /// Returns the names of all complete snapshots.
    ///
    /// # Errors
    /// Disk errors.
    pub fn list(&self) -> io::Result<Vec<String>> {
        let mut names = self.disk.list(&self.folder)?;
        names.retain(|name| name.ends_with(".snap"));
        Ok(names)
    }

    /// Starts a snapshot. The caller writes the state to the returned writer.
    ///
    /// # Errors
    /// Disk errors.
    pub fn create(&self, meta: SnapshotMeta) -> io::Result<SnapshotWriter<'_>> {
        let mut draft = self.draft()?;
        draft.push(&encode_head(&meta))?;
        let head_bytes = draft.length;
        Ok(SnapshotWriter {
            snapshots: self,
            draft,
            meta,
            head_bytes,
        })
    }

    /// Starts to receive a snapshot of `bytes` from another member.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`] if there is no space for it, and disk errors.
    pub fn receive(self: &Arc<Self>, bytes: u64) -> io::Result<SnapshotReceiver> {
        self.disk.space(&self.folder)?.check_bulk(bytes)?;
        Ok(SnapshotReceiver {
            draft: self.draft()?,
            snapshots: self.clone(),
        })
    }

    /// Makes `file` the newest snapshot of this folder. Copies it if it is in another folder.
    ///
    /// # Errors
    /// Disk errors.
    pub fn adopt(self: &Arc<Self>, file: SnapshotFile) -> io::Result<SnapshotFile> {
        if let Some(newest) = self.newest()
            && newest.meta == file.meta
        {
            return Ok(newest);
        }
        let mut receiver = self.receive(file.length())?;
        while receiver.length() < file.length() {
            receiver.push(&file.read_raw(receiver.length(), BUFFER_BYTES)?)?;
        }
        receiver.finish()
    }

    fn draft(&self) -> io::Result<Draft> {
        let name = format!("{:016x}.draft", random_id());
        Ok(Draft {
            file: create_file(&*self.disk, &self.folder, &name)?,
            disk: self.disk.clone(),
            path: self.folder.join(name),
            length: 0,
            buffer: Vec::with_capacity(BUFFER_BYTES),
            crc: crc32fast::Hasher::new(),
            kept: false,
        })
    }

    /// Syncs a draft and gives it its final name.
    fn keep(&self, mut draft: Draft, meta: SnapshotMeta) -> io::Result<SnapshotFile> {
        draft.write_out()?;
        draft.file.sync()?;
        let path = self.folder.join(name(&meta));
        self.disk.rename(&draft.path, &path)?;
        draft.kept = true;
        self.disk.sync_folder(&self.folder)?;
        let kept = SnapshotFile {
            meta,
            path,
            file: draft.file.clone(),
            length: draft.length,
        };
        let mut newest = self.newest.lock();
        if newest
            .as_ref()
            .is_none_or(|newest| newest.meta.position <= kept.meta.position)
        {
            *newest = Some(kept.clone());
        }
        Ok(kept)
    }

    /// Deletes all snapshots except the newest.
    ///
    /// # Errors
    /// Disk errors.
    pub fn remove_older(&self) -> io::Result<()> {
        let Some(newest) = self.newest() else { return Ok(()) };
        for name in self.list()? {
            let path = self.folder.join(name);
            if path != newest.path {
                self.disk.remove(&path)?;
            }
        }
        Ok(())
    }
}

/// A file that is being written. Dropping it deletes the file, unless it was kept.
struct Draft {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    length: u64,
    buffer: Vec<u8>,
    crc: crc32fast::Hasher,
    kept: bool,
}

impl Draft {
    fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.crc.update(bytes);
        self.buffer.extend_from_slice(bytes);
        self.length += bytes.len() as u64;
        if self.buffer.len() >= BUFFER_BYTES {
            self.write_out()?;
        }
        Ok(())
    }

    fn write_out(&mut self) -> io::Result<()> {
        self.disk.space(&self.path)?.check_bulk(self.buffer.len() as u64)?;
        self.file
            .write_at(self.length - self.buffer.len() as u64, &self.buffer)?;
        self.buffer.clear();
        Ok(())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if !self.kept
            && let Err(error) = self.disk.remove(&self.path)
        {
            tracing::warn!(file = %self.path.display(), %error, "cannot delete the draft of a snapshot");
        }
    }
}

/// Writes the state of a new snapshot.
pub struct SnapshotWriter<'a> {
    snapshots: &'a Snapshots,
    draft: Draft,
    meta: SnapshotMeta,
    head_bytes: u64,
}

impl SnapshotWriter<'_> {
    /// Completes the snapshot. It is on the disk when this returns.
    ///
    /// # Errors
    /// Disk errors.
    pub fn finish(mut self) -> io::Result<SnapshotFile> {
        let body = self.draft.length - self.head_bytes;
        self.draft.push(&body.to_le_bytes())?;
        let crc = self.draft.crc.clone().finalize();
        self.draft.push(&crc.to_le_bytes())?;
        self.draft.push(END)?;
        self.snapshots.keep(self.draft, self.meta)
    }
}

impl Write for SnapshotWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.draft.push(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Receives the file of another member.
pub struct SnapshotReceiver {
    snapshots: Arc<Snapshots>,
    draft: Draft,
}

impl SnapshotReceiver {
    /// The number of bytes that were received.
    pub fn length(&self) -> u64 {
        self.draft.length
    }

    /// Appends the next bytes.
    ///
    /// # Errors
    /// Disk errors.
    pub fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.draft.push(bytes)
    }

    /// Verifies the snapshot and keeps it.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] if it is damaged, and disk errors.
    pub fn finish(mut self) -> io::Result<SnapshotFile> {
        self.draft.write_out()?;
        // An encrypted file can be read only after that.
        self.draft.file.sync()?;
        let verified = verify(&*self.snapshots.disk, &self.draft.path)?;
        self.snapshots.keep(self.draft, verified.meta)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::Position;
    use crate::testing::FaultyDisk;
    use bytes::Bytes;
    use std::io::Read;
    use std::path::Path;

    fn store(disk: &FaultyDisk) -> Arc<Snapshots> {
        Arc::new(Snapshots::open(Arc::new(disk.mount()), "/s".into()).unwrap())
    }

    fn meta(index: u64) -> SnapshotMeta {
        let position = Position {
            term: 1,
            leader: 2,
            index,
        };
        SnapshotMeta {
            position: Some(position),
            note: Bytes::from_static(b"note"),
        }
    }

    fn write(store: &Snapshots, index: u64, body: &[u8]) -> SnapshotFile {
        let mut writer = store.create(meta(index)).unwrap();
        writer.write_all(body).unwrap();
        writer.finish().unwrap()
    }

    fn body(file: &SnapshotFile) -> Vec<u8> {
        let mut body = Vec::new();
        file.reader().read_to_end(&mut body).unwrap();
        body
    }

    #[test]
    fn a_length_that_overflows_is_damage() {
        let disk = FaultyDisk::new(1);
        let store = store(&disk);
        let mut file = encode_head(&meta(5));
        file.extend_from_slice(&u64::MAX.to_le_bytes());
        file.extend_from_slice(&crc32fast::hash(&file).to_le_bytes());
        file.extend_from_slice(END);
        let mut receiver = store.receive(file.len() as u64).unwrap();
        receiver.push(&file).unwrap();
        assert_eq!(receiver.finish().unwrap_err().kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn a_finished_snapshot_survives_power_loss_whole() {
        for seed in 0..50 {
            let disk = FaultyDisk::new(seed);
            let written = vec![seed as u8; 700_000];
            write(&store(&disk), 5, &written);
            disk.lose_power();
            let found = store(&disk).newest().expect("it was finished");
            assert_eq!((found.meta.clone(), body(&found)), (meta(5), written));
        }
    }

    #[test]
    fn an_incomplete_snapshot_leaves_the_older_one_and_no_draft() {
        for seed in 0..50 {
            let disk = FaultyDisk::new(seed);
            let store_before = store(&disk);
            write(&store_before, 5, b"old");
            let mut writer = store_before.create(meta(9)).unwrap();
            writer.write_all(&vec![1; 600_000]).unwrap();
            disk.lose_power();
            std::mem::forget(writer);
            let store = store(&disk);
            assert_eq!(body(&store.newest().unwrap()), b"old");
            assert!(
                disk.list(Path::new("/s"))
                    .unwrap()
                    .iter()
                    .all(|name| !name.ends_with(".draft"))
            );
        }
    }

    #[test]
    fn a_damaged_snapshot_is_detected_and_the_older_one_used() {
        let disk = FaultyDisk::new(1);
        let store_before = store(&disk);
        write(&store_before, 5, b"old");
        let newer = write(&store_before, 9, b"newer");
        for at in 0..newer.length() as usize {
            let disk = disk.copy();
            disk.flip(newer.path(), at, 0x10);
            assert_eq!(body(&store(&disk).newest().unwrap()), b"old", "byte {at}");
        }
    }

    #[test]
    fn a_received_copy_is_equal_and_a_damaged_one_is_refused() {
        let (here, there) = (FaultyDisk::new(1), FaultyDisk::new(2));
        let sent = write(&store(&here), 5, &vec![7; 300_000]);
        for damage in [false, true] {
            let store = store(&there);
            let mut receiver = store.receive(sent.length()).unwrap();
            while receiver.length() < sent.length() {
                let mut chunk = sent.read_raw(receiver.length(), 100_000).unwrap().to_vec();
                chunk[50] ^= u8::from(damage);
                receiver.push(&chunk).unwrap();
            }
            match receiver.finish() {
                Ok(got) => assert!(!damage && body(&got) == body(&sent) && got.meta == sent.meta),
                Err(error) => assert!(damage, "{error}"),
            }
        }
    }

    #[test]
    fn only_the_newest_snapshot_is_kept() {
        let disk = FaultyDisk::new(1);
        let store = store(&disk);
        for index in [5, 9, 7] {
            write(&store, index, b"x");
        }
        store.remove_older().unwrap();
        assert_eq!(store.list().unwrap().len(), 1);
        assert_eq!(store.newest().unwrap().meta, meta(9));
    }

    #[test]
    fn a_full_disk_is_an_error_and_keeps_the_older_snapshot() {
        let disk = FaultyDisk::new(1);
        let store = store(&disk);
        write(&store, 5, b"old");
        disk.fill_up_after(1_000);
        let mut writer = store.create(meta(9)).unwrap();
        let failed = writer
            .write_all(&vec![1; 600_000])
            .and_then(|()| writer.finish().map(drop));
        assert_eq!(failed.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(body(&store.newest().unwrap()), b"old");
    }
}
