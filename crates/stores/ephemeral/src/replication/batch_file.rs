//! A file of batches.
//!
//! Format: a magic number; frames, each with its length, its checksum and a batch as members send it; an empty frame
//! with the number of frames. The checksum of the file is the XOR of those of its batches.

use super::batch::BatchBuilder;
use super::messages::{self, Batch, DecodeError};
use bytes::Bytes;
use muster_storage::{Disk, DiskFile};
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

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

/// Replaces a file atomically, and returns its checksum.
pub(super) fn write(
    disk: &dyn Disk,
    dir: &Path,
    name: &str,
    batches: impl Iterator<Item = BatchBuilder>,
) -> Result<u64, Error> {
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
    let (mut frames, mut sum) = (0u64, 0);
    for builder in batches {
        let body = messages::encode(&builder.batch());
        if body.len() > FRAME_BYTES_MAX {
            return Err(Error::Damaged("a record is too large for a frame"));
        }
        file.push(&(body.len() as u32).to_le_bytes())?;
        let checksum = xxh3_64(&body);
        sum ^= checksum;
        file.push(&checksum.to_le_bytes())?;
        file.push(&body)?;
        frames += 1;
    }
    file.push(&0u32.to_le_bytes())?;
    file.push(&frames.to_le_bytes())?;
    // Synced before the rename. Otherwise a power loss could leave neither the old file nor the new one.
    file.finish()?;
    disk.rename(&temporary, &dir.join(name))?;
    disk.sync_folder(dir)?;
    Ok(sum)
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

/// Calls `visit` with the batch of each frame. Checks lengths and checksums, and returns the checksum of the file.
pub(super) fn read(
    disk: &dyn Disk,
    path: &Path,
    mut visit: impl FnMut(Batch) -> Result<(), Error>,
) -> Result<u64, Error> {
    let file = disk.open(path)?;
    let end = file.length()?;
    let mut file = BufReader::new(Reader { file, at: 0, end });
    if read_array::<8>(&mut file)? != MAGIC {
        return Err(Error::Damaged("unknown format"));
    }
    let (mut frames, mut sum) = (0, 0);
    loop {
        let length = u32::from_le_bytes(read_array(&mut file)?) as usize;
        let checksum = u64::from_le_bytes(read_array(&mut file)?);
        if length == 0 {
            // The last frame has the number of frames in place of the checksum.
            return if checksum == frames {
                Ok(sum)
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
        sum ^= checksum;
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
