//! The format of a snapshot file.
//!
//! ```text
//! file = magic[8] has_position[1] term[8] leader[8] index[8] note_length[4] note  body  body_length[8] crc[4] "END1"
//! ```

use crate::disk::{Disk, DiskFile};
use crate::log::Position;
use bytes::Bytes;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const MAGIC: &[u8; 8] = b"MUSTSNP1";
/// The last bytes of a complete file.
pub(super) const END: &[u8; 4] = b"END1";
const FIXED_BYTES: usize = 8 + 1 + 24 + 4;
const FOOTER_BYTES: u64 = 8 + 4 + 4;
/// Bytes that are read or written at once.
pub(super) const BUFFER_BYTES: usize = 256 << 10;
/// The note holds the membership of the group, which is much shorter. A longer note means damage.
const NOTE_BYTES_MAX: usize = 1 << 20;

/// Describes the content of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SnapshotMeta {
    /// The last entry of the log that the snapshot contains; `None` for the empty state.
    pub position: Option<Position>,
    /// Data of the writer. This crate does not interpret it.
    pub note: Bytes,
}

/// A complete snapshot. It can be read as long as a clone exists, even after its file was deleted.
#[derive(Clone)]
pub struct SnapshotFile {
    pub meta: SnapshotMeta,
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) length: u64,
}

impl std::fmt::Debug for SnapshotFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotFile")
            .field("path", &self.path)
            .field("length", &self.length)
            .finish_non_exhaustive()
    }
}

impl SnapshotFile {
    /// The size of the file in bytes.
    pub fn length(&self) -> u64 {
        self.length
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads up to `bytes_max` bytes of the file, to send them to another member. Returns fewer at the end of the file.
    ///
    /// # Errors
    /// Disk errors.
    pub fn read_raw(&self, offset: u64, bytes_max: usize) -> io::Result<Bytes> {
        let count = (self.length.saturating_sub(offset)).min(bytes_max as u64);
        let mut bytes = vec![0; count as usize];
        self.file.read_at(offset, &mut bytes)?;
        Ok(bytes.into())
    }

    /// Returns a reader of the stored state. The checksum was verified when the file was written or found.
    pub fn reader(&self) -> SnapshotReader {
        let head = FIXED_BYTES as u64 + self.meta.note.len() as u64;
        SnapshotReader {
            file: self.file.clone(),
            at: head,
            end: self.length - FOOTER_BYTES,
            buffer: Vec::new(),
            used: 0,
        }
    }
}

/// Reads the state in a snapshot.
pub struct SnapshotReader {
    file: Arc<dyn DiskFile>,
    at: u64,
    end: u64,
    buffer: Vec<u8>,
    used: usize,
}

impl Read for SnapshotReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.used == self.buffer.len() {
            let count = (self.end - self.at).min(BUFFER_BYTES as u64) as usize;
            self.buffer.resize(count, 0);
            self.file.read_at(self.at, &mut self.buffer)?;
            self.at += count as u64;
            self.used = 0;
        }
        let count = out.len().min(self.buffer.len() - self.used);
        out[..count].copy_from_slice(&self.buffer[self.used..self.used + count]);
        self.used += count;
        Ok(count)
    }
}

/// The file name of a snapshot.
pub(super) fn name(meta: &SnapshotMeta) -> String {
    let Position { term, leader, index } = meta.position.unwrap_or_default();
    format!("{index:020}-{term}-{leader}.snap")
}

/// Everything before the body.
pub(super) fn encode_head(meta: &SnapshotMeta) -> Vec<u8> {
    let mut head = Vec::with_capacity(FIXED_BYTES + meta.note.len());
    head.extend_from_slice(MAGIC);
    head.push(meta.position.is_some().into());
    let position = meta.position.unwrap_or_default();
    for number in [position.term, position.leader, position.index] {
        head.extend_from_slice(&number.to_le_bytes());
    }
    head.extend_from_slice(&(meta.note.len() as u32).to_le_bytes());
    head.extend_from_slice(&meta.note);
    head
}

/// Opens a snapshot and verifies its checksum.
pub(super) fn verify(disk: &dyn Disk, path: &Path) -> io::Result<SnapshotFile> {
    let file = disk.open(path)?;
    let length = file.length()?;
    verify_open(file, path, length)
}

/// Verifies the first `length` bytes of an open file.
pub(super) fn verify_open(file: Arc<dyn DiskFile>, path: &Path, length: u64) -> io::Result<SnapshotFile> {
    let damaged = |what: &str| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {what}", path.display()));
    if length < FIXED_BYTES as u64 + FOOTER_BYTES {
        return Err(damaged("too short"));
    }
    let mut head = [0; FIXED_BYTES];
    file.read_at(0, &mut head)?;
    if &head[..8] != MAGIC {
        return Err(damaged("not a snapshot, or written by a newer version"));
    }
    let number = |from: usize| u64::from_le_bytes(head[from..from + 8].try_into().expect("eight bytes"));
    let note_bytes = u32::from_le_bytes(head[33..37].try_into().expect("four bytes")) as usize;
    let head_bytes = FIXED_BYTES as u64 + note_bytes as u64;
    if note_bytes > NOTE_BYTES_MAX || head_bytes + FOOTER_BYTES > length {
        return Err(damaged("the head is damaged"));
    }
    let mut note = vec![0; note_bytes];
    file.read_at(FIXED_BYTES as u64, &mut note)?;

    let mut crc = crc32fast::Hasher::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut at = 0;
    let checked = length - 8;
    while at < checked {
        let count = (checked - at).min(BUFFER_BYTES as u64) as usize;
        file.read_at(at, &mut buffer[..count])?;
        crc.update(&buffer[..count]);
        at += count as u64;
    }
    let mut footer = [0; FOOTER_BYTES as usize];
    file.read_at(length - FOOTER_BYTES, &mut footer)?;
    let body = u64::from_le_bytes(footer[..8].try_into().expect("eight bytes"));
    if &footer[12..] != END
        || footer[8..12] != crc.finalize().to_le_bytes()
        || head_bytes
            .checked_add(body)
            .and_then(|end| end.checked_add(FOOTER_BYTES))
            != Some(length)
    {
        return Err(damaged("the checksum is wrong"));
    }
    Ok(SnapshotFile {
        meta: SnapshotMeta {
            position: (head[8] != 0).then(|| Position {
                term: number(9),
                leader: number(17),
                index: number(25),
            }),
            note: note.into(),
        },
        path: path.to_owned(),
        file,
        length,
    })
}
