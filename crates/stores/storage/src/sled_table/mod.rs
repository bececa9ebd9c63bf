//! The checkpoint of the replicated state, in sled 0.34.
//!
//! ```text
//! <dir>/            the files of sled
//! <dir>.lock        locked while the table is open
//! <dir>.new         the table that is about to replace it
//! <dir>.unfinished  a table that is about to be deleted
//! <dir>.damaged     the last damaged table
//! ```
//! A checkpoint is one atomic batch, which contains the changed records and the seal, and a sync. A large checkpoint is
//! written in many batches: the seal is removed before the first one, so a crash between them leaves a table without a
//! checkpoint.
//!
//! The `flush` of sled is not enough. Sled 0.34.7 calls `sync_file_range`, which syncs neither the size of the file nor
//! the cache of the drive. It lost every acknowledged record in 20 of 20 machine crashes. With an additional
//! `fdatasync` nothing was lost in 40 crashes (docs/adr/003-sled-state.md). Sled also panics on some damage, so all
//! calls catch panics. For these reasons a table never holds the only copy of anything.
//!
//! Sled does not keep its cache within the limit: it evicts pages only after 64 accesses to one of 256 shards, and keeps a page in
//! each. So the table counts what passes through sled, and closes and opens it when that exceeds the limit. Nothing reads the table
//! between two checkpoints, and an open sled has buffers and a page table besides its cache. So after much work, and when its
//! owner expects none, sled stays closed until the next checkpoint.

mod files;
mod panics;
mod records;
#[cfg(test)]
mod tests;

use crate::disk::{Disk, RealDisk, Space};
use crate::tables::{
    NO_CHECKPOINT, StateTable, TableChanges, TableConfig, TableError, TableRecord, Tables, VisitRecord,
};
use files::{damaged, guarded, io_error, lock, move_aside, open_when_free, remove_dir_if_there, sibling};
use muster_runtime::system;
use records::{Chunk, PartialValue, SEAL_KEY, Seal, chunk_key, generation_prefix};
use sled::{Batch, Db};
use std::fs::{self, File};
use std::io;
use std::ops::{Bound, Deref};
use std::path::{Path, PathBuf};

/// Largest chunk of a value. Sled splits a leaf above 16 records and an index above 256 keys, and it moves a page to a
/// blob file above a quarter of the segment (1 MiB). 17 chunks of 16 KiB and 257 keys of 3 KiB are both smaller.
const CHUNK_BYTES_MAX: usize = 16 * 1024;
/// Namespace, group, a service name of 512 characters, host and port are shorter, even with four bytes per character.
const KEY_BYTES_MAX: usize = 3 * 1024;
/// Chunks per batch of a large checkpoint. Sled keeps every page that a batch replaces until its end, about 5 KB per
/// record: one batch of 100,000 records took half a gigabyte and was not faster.
const BATCH_CHUNKS: usize = 1024;
/// Bytes of values per batch of a large checkpoint.
const BATCH_BYTES: u64 = 2 << 20;
/// Largest number of changes that are written as one batch.
const ATOMIC_CHANGES_MAX: usize = 8 * 1024;
/// Sled rewrites whole pages, so it writes more than the changed bytes.
const SLED_WRITE_FACTOR: u64 = 2;
/// Opening sled takes a few syncs, so it is never done for less.
const CACHE_BYTES_MIN: u64 = 1 << 20;
/// Opening sled also takes a time that grows with its file. So it stays open until this part of the file's size has passed through it.
const FILE_SHARE: u64 = 512;
/// The same for a small file. Each write also loads its page, so sled then holds about ten times as much.
const REST_BYTES_MIN: u64 = 256 << 10;
/// Each round frees up to 512 objects that sled has retired.
const COLLECTION_ROUNDS: usize = 64;
/// A write loads a whole page with about ten records. That is counted for values from this size on. With smaller ones, sled's own
/// eviction is enough.
const LARGE_VALUE_BYTES: usize = 512;
const LARGE_VALUE_FACTOR: usize = 4;

/// Tables in sled.
#[derive(Clone, Copy, Debug, Default)]
pub struct SledTables;

impl SledTables {
    /// Makes sled allocate its 20 MiB of counters, which nobody writes or reads. Call it early: only while the process has freed
    /// little do they get untouched pages, which take no memory (docs/adr/009-idle-memory.md).
    pub fn allocate_counters() {
        // sled is built without metrics, so this prints nothing.
        drop(sled::Config::new().print_profile_on_drop(true));
    }
}

impl Tables for SledTables {
    fn open(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(Box::new(SledTable::open(config)?))
    }

    fn start_over(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(Box::new(SledTable::start_over(config)?))
    }

    fn discard(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        let lock = lock(&config.dir)?;
        move_aside(&config.dir, "unfinished").map_err(|source| io_error(&config.dir, source))?;
        Ok(Box::new(SledTable::open_locked(config, lock)?))
    }

    fn recreate(
        &self,
        config: &TableConfig,
        records: &mut dyn Iterator<Item = TableRecord>,
        seal: &[u8],
    ) -> Result<(), TableError> {
        let (dir, lock) = (&config.dir, lock(&config.dir)?);
        let new = TableConfig {
            dir: sibling(dir, "new"),
            ..*config
        };
        remove_dir_if_there(&new.dir).map_err(|source| io_error(&new.dir, source))?;
        let (mut table, _) = SledTable::open_any(&new, lock)?;
        let written = table.replace(records, seal).and_then(|()| table.sync());
        table.db = GuardedDb(None);
        // It may have filled the disk. If it stays, the next start removes it.
        written.inspect_err(|_| drop(remove_dir_if_there(&new.dir)))?;
        let (old, parent) = (sibling(dir, "unfinished"), dir.parent().unwrap_or(Path::new(".")));
        let swap = || {
            system::sync_folder(parent)?;
            fs::rename(dir, &old)?;
            fs::rename(&new.dir, dir)?;
            system::sync_folder(parent)?;
            fs::remove_dir_all(&old)?;
            system::sync_folder(parent)
        };
        swap().map_err(|source| io_error(dir, source))
    }
}

#[derive(Debug)]
struct SledTable {
    dir: PathBuf,
    db: GuardedDb,
    cache_bytes_max: u64,
    /// An estimate of what sled has read and written since it was opened.
    cached_bytes: u64,
    /// The same estimate for the time since the last rest, in which sled may have been opened several times.
    earlier_bytes: u64,
    /// The seal of the table while sled is closed between two checkpoints.
    resting_at: Option<Vec<u8>>,
    /// The records of other generations are not valid.
    generation: u32,
    _lock: File,
}

/// The handle of sled. Dropping it syncs once more, and sled panics if that fails, so the drop catches panics, too.
#[derive(Debug)]
struct GuardedDb(Option<Db>);

impl Deref for GuardedDb {
    type Target = Db;

    fn deref(&self) -> &Db {
        self.0.as_ref().expect("a table is not used after an error")
    }
}

impl Drop for GuardedDb {
    fn drop(&mut self) {
        if let Err(panic) = panics::catch(|| drop(self.0.take())) {
            // Every checkpoint was synced before, so nothing is lost.
            tracing::warn!(reason = panic, "sled failed while closing the table");
        }
    }
}

impl SledTable {
    fn open(config: &TableConfig) -> Result<Self, TableError> {
        let lock = lock(&config.dir)?;
        Self::open_locked(config, lock)
    }

    fn start_over(config: &TableConfig) -> Result<Self, TableError> {
        let lock = lock(&config.dir)?;
        move_aside(&config.dir, "damaged").map_err(|source| io_error(&config.dir, source))?;
        Self::open_locked(config, lock)
    }

    /// Opens the table. Replaces it by an empty one if its last checkpoint is incomplete.
    fn open_locked(config: &TableConfig, lock: File) -> Result<Self, TableError> {
        // A crash may have interrupted `recreate`.
        let new = sibling(&config.dir, "new");
        let finished = match new.exists() && !config.dir.exists() {
            true => fs::rename(&new, &config.dir),
            false => remove_dir_if_there(&new),
        };
        finished.map_err(|source| io_error(&new, source))?;
        let aside = sibling(&config.dir, "unfinished");
        let removed = || remove_dir_if_there(&aside).map_err(|source| io_error(&config.dir, source));
        removed()?;
        reload_files(&config.dir)?;
        let (table, is_incomplete) = Self::open_any(config, lock)?;
        if !is_incomplete {
            return Ok(table);
        }
        tracing::info!(path = %config.dir.display(), "the last checkpoint is incomplete; starting without one");
        let Self { db, _lock: lock, .. } = table;
        drop(db);
        fs::rename(&config.dir, &aside).map_err(|source| io_error(&config.dir, source))?;
        removed()?;
        Ok(Self::open_any(config, lock)?.0)
    }

    /// Opens or creates the table. Also returns whether its last checkpoint is incomplete.
    fn open_any(config: &TableConfig, lock: File) -> Result<(Self, bool), TableError> {
        let cache_bytes_max = config.cache_bytes.max(CACHE_BYTES_MIN);
        let is_new = !config.dir.join("db").exists();
        let db = open_when_free(&config.dir, cache_bytes_max)?;
        let mut table = Self {
            dir: config.dir.clone(),
            db: GuardedDb(Some(db)),
            cache_bytes_max,
            cached_bytes: 0,
            earlier_bytes: 0,
            resting_at: None,
            generation: 0,
            _lock: lock,
        };
        if is_new {
            // Sled treats a file that is damaged at its start as empty. Every table of ours has a seal from the
            // beginning, so a missing seal means damage.
            table.checkpoint(&TableChanges::default(), NO_CHECKPOINT)?;
        }
        let (generation, is_sealed) = table.read_seal(|seal| (seal.generation, seal.caller != NO_CHECKPOINT))?;
        table.generation = generation;
        Ok((table, !is_new && !is_sealed))
    }

    fn is_cache_full(&self) -> bool {
        self.cached_bytes >= self.cache_bytes_max
    }

    /// Frees the memory of sled if it has more than it may.
    fn limit_cache(&mut self) -> Result<(), TableError> {
        if self.is_cache_full() {
            self.close()?;
            self.db = GuardedDb(Some(open_when_free(&self.dir, self.cache_bytes_max)?));
        }
        Ok(())
    }

    fn close(&mut self) -> Result<(), TableError> {
        // When sled is opened it writes an index of its file, which must not point to anything that a crash can lose.
        self.sync()?;
        self.db = GuardedDb(None);
        self.earlier_bytes += std::mem::take(&mut self.cached_bytes);
        // Sled frees replaced pages and buffers only while somebody uses it.
        (0..COLLECTION_ROUNDS).for_each(|_| sled::crossbeam_pin().flush());
        Ok(())
    }

    /// Closes sled after a complete checkpoint, if it has done enough work to be worth opening again. Otherwise it only limits the cache.
    fn rest_after_much_work(&mut self, seal: &[u8]) -> Result<(), TableError> {
        let worth_bytes = (self.disk_bytes() / FILE_SHARE).max(REST_BYTES_MIN);
        if seal != NO_CHECKPOINT && self.earlier_bytes + self.cached_bytes >= worth_bytes {
            return self.rest_at(seal.to_vec());
        }
        self.limit_cache()
    }

    /// Closes sled, which must have `seal` when it wakes.
    fn rest_at(&mut self, seal: Vec<u8>) -> Result<(), TableError> {
        self.close()?;
        self.earlier_bytes = 0;
        self.resting_at = Some(seal);
        Ok(())
    }

    /// Opens sled after a rest.
    fn wake(&mut self) -> Result<(), TableError> {
        let Some(seal) = self.resting_at.take() else {
            return Ok(());
        };
        self.db = GuardedDb(Some(open_when_free(&self.dir, self.cache_bytes_max)?));
        // After damage, sled silently goes back to an earlier batch. The next changes must not be added to that one.
        if self.read_seal(|found| found.caller != seal)? {
            return Err(damaged(&self.dir, "the last checkpoint is missing".to_owned()));
        }
        Ok(())
    }

    fn read_seal<T>(&self, read: impl FnOnce(&Seal<'_>) -> T) -> Result<T, TableError> {
        let stored = guarded(&self.dir, || self.db.get(SEAL_KEY))?;
        let stored = stored.ok_or_else(|| damaged(&self.dir, "the seal is missing".to_owned()))?;
        let seal = Seal::decode(&stored).map_err(|reason| damaged(&self.dir, reason))?;
        Ok(read(&seal))
    }

    /// Returns the number of chunks of a stored value; 0 if there is none.
    fn chunks_of(&self, generation: u32, key: &[u8]) -> Result<u16, TableError> {
        let first_key = chunk_key(generation, key, 0);
        match guarded(&self.dir, || self.db.get(&first_key))? {
            None => Ok(0),
            Some(first) => Chunk::decode(&first_key, &first)
                .map(|chunk| chunk.chunks)
                .map_err(|reason| damaged(&self.dir, reason)),
        }
    }

    /// Removes all records of a generation that is not valid.
    fn clear(&mut self, generation: u32) -> Result<(), TableError> {
        loop {
            let mut batch = Batch::default();
            let mut found = false;
            for stored in self.db.scan_prefix(generation_prefix(generation)).take(BATCH_CHUNKS) {
                let (key, value) = guarded(&self.dir, || stored)?;
                self.cached_bytes += (key.len() + value.len()) as u64;
                batch.remove(key);
                found = true;
            }
            if !found {
                return Ok(());
            }
            guarded(&self.dir, || self.db.apply_batch(batch))?;
            self.limit_cache()?;
        }
    }

    /// Writes a batch, unless the rest of the disk is reserved for the log.
    fn write(&self, batch: Batch, bytes: u64) -> Result<(), TableError> {
        let space = Space::of(&self.dir).and_then(|space| space.check_bulk(bytes * SLED_WRITE_FACTOR));
        space.map_err(|source| io_error(&self.dir, source))?;
        guarded(&self.dir, || self.db.apply_batch(batch))
    }

    /// Syncs everything that was written.
    fn sync(&self) -> Result<(), TableError> {
        if self.resting_at.is_none() {
            guarded(&self.dir, || self.db.flush())?;
        }
        let synced = system::sync_file(&self.dir.join("db")).and_then(|()| system::sync_folder(&self.dir));
        synced.map_err(|source| io_error(&self.dir, source))
    }
}

/// Makes sled read what is on the disk. Otherwise it would build the next checkpoints on one whose sync has failed.
fn reload_files(dir: &Path) -> Result<(), TableError> {
    let failed = |source| io_error(dir, source);
    for name in RealDisk.list(dir).map_err(failed)? {
        let path = dir.join(&name);
        RealDisk.open(&path).and_then(|file| file.reload()).map_err(failed)?;
        // One sequential read fills the cache again. The reads of sled are random, and would take much longer on a network disk.
        let read = io::copy(&mut File::open(path).map_err(failed)?, &mut io::sink());
        read.map_err(|error| damaged(dir, format!("cannot read {name}: {error}")))?;
    }
    Ok(())
}

impl StateTable for SledTable {
    fn load(&mut self, visit: &mut VisitRecord<'_>) -> Result<Option<Vec<u8>>, TableError> {
        self.wake()?;
        let seal = self.read_seal(|seal| seal.caller.to_vec())?;
        let mut value: Option<PartialValue> = None;
        let prefix = generation_prefix(self.generation);
        let mut chunks = self.db.scan_prefix(&prefix);
        while let Some(stored) = guarded(&self.dir, || chunks.next().transpose())? {
            if !stored.0.starts_with(&prefix) {
                break;
            }
            let chunk = Chunk::decode(&stored.0, &stored.1);
            let record = chunk.and_then(|chunk| PartialValue::add(&mut value, chunk));
            if let Some((key, bytes)) = record.map_err(|reason| damaged(&self.dir, reason))? {
                visit(&key, bytes).map_err(|reason| damaged(&self.dir, reason))?;
            }
            self.cached_bytes += (stored.0.len() + stored.1.len()) as u64;
            if self.is_cache_full() {
                // The iterator keeps sled open.
                drop(chunks);
                self.limit_cache()?;
                chunks = self.db.range((Bound::Excluded(stored.0), Bound::Unbounded));
            }
        }
        if value.is_some() {
            return Err(damaged(&self.dir, "the last record is incomplete".to_owned()));
        }
        drop(chunks);
        self.rest_after_much_work(&seal)?;
        Ok((seal != NO_CHECKPOINT).then_some(seal))
    }

    fn checkpoint(&mut self, changes: &TableChanges, seal: &[u8]) -> Result<(), TableError> {
        self.wake()?;
        let is_atomic = changes.put.len() + changes.remove.len() <= ATOMIC_CHANGES_MAX;
        let generation = self.generation;
        if !is_atomic {
            // Until the new seal is written, an opened table has no checkpoint.
            Writer::new(self, generation, true).finish(NO_CHECKPOINT)?;
        }
        let mut writer = Writer::new(self, generation, is_atomic);
        for (key, value) in &changes.put {
            writer.put(key, value)?;
        }
        for key in &changes.remove {
            writer.remove(key)?;
        }
        writer.finish(seal)?;
        self.rest_after_much_work(seal)
    }

    fn replace(&mut self, records: &mut dyn Iterator<Item = TableRecord>, seal: &[u8]) -> Result<(), TableError> {
        self.wake()?;
        let next = self.generation.wrapping_add(1);
        self.clear(next)?;
        let mut writer = Writer::new(self, next, false);
        for (key, value) in records {
            writer.put(&key, &value)?;
        }
        writer.finish(seal)?;
        let previous = std::mem::replace(&mut self.generation, next);
        self.clear(previous)?;
        self.rest_after_much_work(seal)
    }

    fn rest(&mut self) -> Result<(), TableError> {
        if self.resting_at.is_some() {
            return Ok(());
        }
        let seal = self.read_seal(|seal| seal.caller.to_vec())?;
        self.rest_at(seal)
    }

    fn disk_bytes(&self) -> u64 {
        fs::metadata(self.dir.join("db")).map_or(0, |file| file.len())
    }
}

/// Writes records, and the seal at the end.
struct Writer<'a> {
    table: &'a mut SledTable,
    generation: u32,
    /// Whether everything is written as one batch.
    is_atomic: bool,
    batch: Batch,
    /// Number of chunks in `batch`.
    chunks: usize,
    /// Size of the values in `batch`.
    bytes: u64,
}

impl<'a> Writer<'a> {
    fn new(table: &'a mut SledTable, generation: u32, is_atomic: bool) -> Self {
        Self {
            table,
            generation,
            is_atomic,
            batch: Batch::default(),
            chunks: 0,
            bytes: 0,
        }
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), TableError> {
        let chunks = value.len().div_ceil(CHUNK_BYTES_MAX).max(1);
        if key.len() > KEY_BYTES_MAX || chunks > usize::from(u16::MAX) {
            let reason = format!("a record of {} + {} bytes is too large", key.len(), value.len());
            let refused = io::Error::new(io::ErrorKind::InvalidInput, reason);
            return Err(io_error(&self.table.dir, refused));
        }
        self.bytes += value.len() as u64;
        let factor = if value.len() >= LARGE_VALUE_BYTES {
            LARGE_VALUE_FACTOR
        } else {
            1
        };
        self.table.cached_bytes += (key.len() + factor * value.len()) as u64;
        let chunks = chunks as u16;
        let crc = crc32fast::hash(value);
        for number in 0..chunks {
            let start = usize::from(number) * CHUNK_BYTES_MAX;
            let part = &value[start..value.len().min(start + CHUNK_BYTES_MAX)];
            self.batch.insert(
                chunk_key(self.generation, key, number),
                Chunk::encode(number, chunks, crc, part),
            );
        }
        let stored = self.table.chunks_of(self.generation, key)?;
        for surplus in chunks..stored {
            self.batch.remove(chunk_key(self.generation, key, surplus));
        }
        self.added(chunks.max(stored))
    }

    fn remove(&mut self, key: &[u8]) -> Result<(), TableError> {
        let stored = self.table.chunks_of(self.generation, key)?;
        self.table.cached_bytes += (key.len() + usize::from(stored.saturating_sub(1)) * CHUNK_BYTES_MAX) as u64;
        for chunk in 0..stored {
            self.batch.remove(chunk_key(self.generation, key, chunk));
        }
        self.added(stored)
    }

    /// Writes the batch if it is full.
    fn added(&mut self, chunks: u16) -> Result<(), TableError> {
        self.chunks += usize::from(chunks);
        if !self.is_atomic && (self.chunks >= BATCH_CHUNKS || self.bytes >= BATCH_BYTES) {
            self.chunks = 0;
            self.table
                .write(std::mem::take(&mut self.batch), std::mem::take(&mut self.bytes))?;
            self.table.limit_cache()?;
        }
        Ok(())
    }

    /// Writes the rest together with the seal, and syncs.
    fn finish(mut self, seal: &[u8]) -> Result<(), TableError> {
        self.batch.insert(SEAL_KEY, Seal::encode(self.generation, seal));
        self.table.write(self.batch, self.bytes)?;
        self.table.sync()
    }
}
