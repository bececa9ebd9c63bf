//! The snapshot file: a copy of the store on disk, for a restart of the whole cluster. It is read if no other member
//! has any state, and for the fields that members of older releases do not keep.
//!
//! Format: a magic number; frames, each with its length, its checksum and a batch as members send it; an empty frame
//! with the number of frames. A damaged file is ignored completely. So it is read twice: first to check it, then to
//! merge it.

use super::messages::{self, Batch, DecodeError};
use super::node::Node;
use crate::metrics;
use crate::store::record::key_hash;
use bytes::Bytes;
use muster_storage::{Disk, DiskFile};
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

const WRITE_EVERY: Duration = Duration::from_secs(5);
pub(crate) const FILE: &str = "ephemeral.warm";
const TEMPORARY_FILE: &str = "ephemeral.warm.new";
/// Bytes that are collected before they are written.
const BUFFER_BYTES: usize = 256 << 10;
/// Identifies the format and its version.
const MAGIC: [u8; 8] = *b"MUSTERW1";
/// A batch can exceed [`super::batch::BATCH_BYTES`] by one record.
const FRAME_BYTES_MAX: usize = 16 << 20;

/// Why the file could not be written or read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("damaged snapshot file: {0}")]
    Damaged(&'static str),
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

/// What a node takes from its file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RestoreScope {
    /// All records. The instances count as seen now, so each gets a full lease.
    Everything,
    /// Only the copies of writes that it has loaded from other members. They renew no lease.
    Details,
}

pub(crate) async fn run(node: Arc<Node>) {
    loop {
        tokio::select! {
            () = node.tasks.shutdown().begun() => return,
            () = tokio::time::sleep(WRITE_EVERY) => {}
        }
        write(&node).await;
    }
}

/// Writes the file if the store has changed since the last time.
pub(crate) async fn write(node: &Arc<Node>) {
    let Some(dir) = node.config.snapshot_dir.clone() else {
        return;
    };
    let mut writes_in_file = node.writes_in_file.lock().await;
    let writes = node.store.writes();
    if !node.is_ready() || writes == *writes_in_file {
        return;
    }
    let writing = node.clone();
    let written = muster_runtime::blocking(move || write_file(&writing, &dir)).await;
    match written.unwrap_or_else(|panicked| Err(Error::Io(panicked.into()))) {
        Ok(()) => {
            *writes_in_file = writes;
            metrics::SNAPSHOTS_WRITTEN.inc();
        }
        Err(error) => warn("could not write the snapshot file of the ephemeral store", &error),
    }
}

/// Reads the file if there is a valid one.
pub(crate) async fn read(node: &Arc<Node>, wanted: RestoreScope) {
    let Some(dir) = node.config.snapshot_dir.clone() else {
        return;
    };
    let reading = node.clone();
    let read = muster_runtime::blocking(move || read_file(&reading, &dir.join(FILE), wanted)).await;
    match read.unwrap_or_else(|panicked| Err(Error::Io(panicked.into()))) {
        Ok(()) => {
            let instances = node.store.capacity.instances();
            tracing::info!(instances, "read the snapshot file of the ephemeral store");
        }
        Err(Error::Io(error)) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => warn("ignored the snapshot file of the ephemeral store", &error),
    }
}

fn warn(message: &'static str, error: &Error) {
    metrics::SNAPSHOTS_FAILED.inc();
    tracing::warn!(error = error.to_string(), "{message}");
}

pub(crate) fn write_file(node: &Node, dir: &Path) -> Result<(), Error> {
    let disk = &*node.disk;
    let temporary = dir.join(TEMPORARY_FILE);
    let files = disk.list(dir)?;
    if files.is_empty() {
        disk.create_folder(dir)?;
    }
    // Left behind by a write that was interrupted.
    if files.iter().any(|name| name == TEMPORARY_FILE) {
        disk.remove(&temporary)?;
    }
    let mut file = Writer::new(disk.create(&temporary)?);
    file.push(&MAGIC)?;
    let (mut after, mut frames) = (None, 0u64);
    loop {
        let (builder, last) = node.batch_after(after);
        if !builder.is_empty() {
            let body = messages::encode(&builder.batch());
            if body.len() > FRAME_BYTES_MAX {
                return Err(Error::Damaged("a record is too large for a frame"));
            }
            file.push(&(body.len() as u32).to_le_bytes())?;
            file.push(&xxh3_64(&body).to_le_bytes())?;
            file.push(&body)?;
            frames += 1;
        }
        match last {
            Some(last) => after = Some(last),
            None => break,
        }
    }
    file.push(&0u32.to_le_bytes())?;
    file.push(&frames.to_le_bytes())?;
    // Synced before the rename. Otherwise a power loss could leave neither the old file nor the new one.
    file.finish()?;
    disk.rename(&temporary, &dir.join(FILE))?;
    disk.sync_folder(dir)?;
    Ok(())
}

/// Appends to a file through a buffer.
struct Writer {
    file: Arc<dyn DiskFile>,
    written: u64,
    buffer: Vec<u8>,
}

impl Writer {
    fn new(file: Arc<dyn DiskFile>) -> Self {
        Self {
            file,
            written: 0,
            buffer: Vec::new(),
        }
    }

    fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.write_at(self.written, &self.buffer)?;
        self.written += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }

    fn finish(mut self) -> io::Result<()> {
        self.flush()?;
        self.file.sync()
    }
}

/// Reads a file from its start to its end.
struct Reader {
    file: Arc<dyn DiskFile>,
    at: u64,
    end: u64,
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = buffer
            .len()
            .min(usize::try_from(self.end - self.at).unwrap_or(usize::MAX));
        self.file.read_at(self.at, &mut buffer[..count])?;
        self.at += count as u64;
        Ok(count)
    }
}

pub(crate) fn read_file(node: &Node, path: &Path, wanted: RestoreScope) -> Result<(), Error> {
    let disk = &*node.disk;
    for_each_batch(disk, path, |batch| Ok(batch.parse(node.clock.now()).map(drop)?))?;
    for_each_batch(disk, path, |batch| {
        let now = node.clock.now();
        let mut incoming = batch.parse(now)?;
        incoming.retain_mut(|record| match wanted {
            RestoreScope::Everything => {
                if !record.state.is_tombstone() {
                    record.seen = now;
                }
                true
            }
            RestoreScope::Details => {
                let loaded = node.store.record(key_hash(&record.service, &record.key));
                let loaded = loaded.filter(|loaded| loaded.version() == record.state.version);
                loaded.map(|loaded| record.seen = loaded.lease.last_seen()).is_some()
            }
        });
        node.merge_all(incoming, node.clock.instant());
        Ok(())
    })
}

/// Calls `visit` with the batch of each frame. Checks lengths and checksums.
fn for_each_batch(
    disk: &dyn Disk,
    path: &Path,
    mut visit: impl FnMut(Batch) -> Result<(), Error>,
) -> Result<(), Error> {
    let file = disk.open(path)?;
    let end = file.length()?;
    let mut file = BufReader::new(Reader { file, at: 0, end });
    if read_array::<8>(&mut file)? != MAGIC {
        return Err(Error::Damaged("unknown format"));
    }
    let mut frames = 0;
    loop {
        let length = u32::from_le_bytes(read_array(&mut file)?) as usize;
        let checksum = u64::from_le_bytes(read_array(&mut file)?);
        if length == 0 {
            // The last frame has the number of frames in place of the checksum.
            return if checksum == frames {
                Ok(())
            } else {
                Err(Error::Damaged("frames are missing"))
            };
        }
        if length > FRAME_BYTES_MAX {
            return Err(Error::Damaged("a frame is too long"));
        }
        let mut body = vec![0; length];
        file.read_exact(&mut body).map_err(unexpected_end)?;
        if xxh3_64(&body) != checksum {
            return Err(Error::Damaged("the checksum of a frame does not match"));
        }
        frames += 1;
        visit(messages::decode(Bytes::from(body))?)?;
    }
}

fn read_array<const N: usize>(file: &mut impl Read) -> Result<[u8; N], Error> {
    let mut bytes = [0; N];
    file.read_exact(&mut bytes).map_err(unexpected_end)?;
    Ok(bytes)
}

fn unexpected_end(error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => Error::Damaged("unexpected end of file"),
        _ => Error::Io(error),
    }
}
