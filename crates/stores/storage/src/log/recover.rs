//! Reads the segments when the log is opened.

use super::entry::{LogEntry, Position};
use super::marks::{COMMITTED, Doubt, Mark, load_committed};
use super::memtable::MemTable;
use super::record::{self, Record};
use super::segment::{Place, Segment, decode_headers, segment_name, segment_numbers};
use crate::disk::{Disk, DiskFile};
use bytes::Bytes;
use std::io;
use std::path::{Path, PathBuf};

/// Upper limit for the length of the first write of a segment, which contains the header and the copied vote and purge.
/// It is synced before anything else is written.
const HEAD_BYTES_MAX: u64 = 512;

/// The smallest unit that a disk can fail to read.
const SECTOR_BYTES: usize = 512;

/// Why a log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error("the raft log is damaged in {path} at byte {offset}: {reason}")]
    Damaged { path: PathBuf, offset: u64, reason: String },
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// What [`recover`] has found.
pub(super) struct Recovery {
    pub(super) memtable: MemTable,
    pub(super) doubt: Option<Doubt>,
    /// See [`RaftLog::lacked_commit`](super::RaftLog::lacked_commit).
    pub(super) lacked_commit: Option<Position>,
    pub(super) next_segment: u64,
}

/// The result of reading the segments.
struct Replay {
    memtable: MemTable,
    /// The highest position in any entry or purge, even if a truncation follows.
    reached: Option<Position>,
    /// The last segment with the length of its valid records, if other bytes follow them.
    torn: Option<(Segment, u64)>,
}

/// Reads segments, and remembers whether a part was unreadable.
///
/// After a failed sync, ext4 can refuse to read the blocks that it has not written, until it is mounted again. They read as zeros here,
/// as they do then. But a read can also fail for a moment, so the start goes on only if the zeros pass for an incomplete last write.
#[derive(Default)]
struct Reader {
    error: Option<io::Error>,
}

impl Reader {
    /// Also returns how many bytes come before the first unreadable one.
    fn read(&mut self, file: &dyn DiskFile, length: u64) -> (Vec<u8>, usize) {
        let mut bytes = vec![0; length as usize];
        let mut readable = bytes.len();
        if file.read_at(0, &mut bytes).is_ok() {
            return (bytes, readable);
        }
        for (number, sector) in bytes.chunks_mut(SECTOR_BYTES).enumerate() {
            if let Err(error) = file.read_at((number * SECTOR_BYTES) as u64, sector) {
                sector.fill(0);
                readable = readable.min(number * SECTOR_BYTES);
                self.error = Some(error);
            }
        }
        (bytes, readable)
    }
}

/// Reads all segments in `folder`. Cuts an incomplete last write off the last one, after the doubt about it is on the disk.
pub(super) fn recover(disk: &dyn Disk, folder: &Path, cache_bytes_max: usize) -> Result<Recovery, LogError> {
    let mut reader = Reader::default();
    let recovered = recover_with(disk, folder, cache_bytes_max, &mut reader);
    match (recovered, reader.error) {
        (Err(LogError::Damaged { .. }), Some(unreadable)) => Err(unreadable.into()),
        (recovered, _) => recovered,
    }
}

fn recover_with(
    disk: &dyn Disk,
    folder: &Path,
    cache_bytes_max: usize,
    reader: &mut Reader,
) -> Result<Recovery, LogError> {
    let path = |number| folder.join(segment_name(number));
    let mut numbers = segment_numbers(disk, folder)?;
    // A segment is synced before the next one is created, so only the last one can have bytes that are not on the disk.
    if let Some(last) = numbers.last() {
        disk.open(&path(*last))?.reload()?;
    }
    let unfinished = match numbers.last() {
        Some(last) if is_unfinished(disk, &path(*last), reader)? => numbers.pop(),
        _ => None,
    };
    if let Some(gap) = numbers.windows(2).find(|pair| pair[0] + 1 != pair[1]) {
        return Err(damaged(path(gap[0] + 1), 0, "the file is missing"));
    }
    let mut replayed = Replay {
        memtable: MemTable::new(cache_bytes_max),
        reached: None,
        torn: None,
    };
    for number in &numbers {
        let is_last = Some(number) == numbers.last();
        replay(disk, path(*number), *number, is_last, reader, &mut replayed)?;
    }
    let Replay {
        mut memtable,
        reached,
        torn,
    } = replayed;
    check_start(folder, &memtable)?;
    let lacked_commit = match load_committed(disk, folder)? {
        // The member no longer knows which candidates it must refuse, as if it had lost its votes.
        Some(None) => return Err(damaged(folder.join(COMMITTED), 0, "the checksum is wrong")),
        stored => stored.flatten(),
    };

    let synced = Mark::load_synced(disk, folder)?;
    let lost = synced.last.max(memtable.committed).filter(|it| Some(*it) > reached);
    if lost.is_some()
        && let Some(unreadable) = reader.error.take()
    {
        return Err(unreadable.into());
    }
    memtable.vote = memtable.vote.max(synced.vote);
    memtable.committed = memtable.committed.min(memtable.state().last);
    let is_cut = (torn.is_some() || unfinished.is_some()) && !memtable.state().is_pristine();
    let mut doubt = Doubt::load(disk, folder)?;
    if is_cut || lost.is_some() {
        let doubt = doubt.get_or_insert_default();
        doubt.lost = doubt.lost.max(lost);
        doubt.store(disk, folder)?;
    }

    if let Some(number) = unfinished {
        disk.remove(&path(number))?;
    }
    if let Some((segment, valid)) = torn {
        let bytes = segment.file.length()? - valid;
        tracing::warn!(segment = %segment.path.display(), offset = valid, bytes, "removed an incomplete last write");
        segment.file.set_length(valid)?;
        segment.file.sync()?;
    }
    Ok(Recovery {
        memtable,
        doubt,
        lacked_commit,
        next_segment: numbers.last().map_or(1, |last| last + 1),
    })
}

/// Whether a segment lacks a complete header, as after a crash during its creation.
fn is_unfinished(disk: &dyn Disk, path: &Path, reader: &mut Reader) -> Result<bool, LogError> {
    let file = disk.open(path)?;
    let length = file.length()?;
    let (head, _) = reader.read(&*file, length.min(HEAD_BYTES_MAX));
    if decode_headers(&head).is_some() {
        return Ok(false);
    }
    if length > HEAD_BYTES_MAX {
        return Err(damaged(path.to_owned(), 0, "the header is damaged"));
    }
    Ok(true)
}

fn replay(
    disk: &dyn Disk,
    path: PathBuf,
    number: u64,
    is_last: bool,
    reader: &mut Reader,
    replayed: &mut Replay,
) -> Result<(), LogError> {
    let memtable = &mut replayed.memtable;
    let file = disk.open(&path)?;
    let (bytes, readable) = reader.read(&*file, file.length()?);
    let bytes = Bytes::from(bytes);
    let Some((key, id, mut at)) = decode_headers(&bytes) else {
        return Err(damaged(path, 0, "the header is damaged"));
    };
    let decryptor = key.map(|key| disk.keys().decryptor(&key)).transpose()?;
    // A record that ends with zeros would pass its checksum, and fail at its next read.
    while at < readable {
        let Some((found, length)) = record::decode(id, &bytes.slice(at..readable)) else {
            break;
        };
        let place = Place {
            segment: number,
            offset: at as u64,
            length: length as u32,
        };
        apply(found, place, memtable).map_err(|reason| damaged(path.clone(), at as u64, reason))?;
        replayed.reached = replayed.reached.max(memtable.state().last);
        at += length;
    }
    let (rest, valid) = (bytes.slice(at..), at as u64);
    if !rest.is_empty() && !is_last {
        return Err(damaged(path, valid, "a record is damaged, and later segments exist"));
    }
    for mark in record::find_marks(id, &rest) {
        match mark {
            Record::Batch { synced_to } if synced_to > valid => {
                let reason = "a record is damaged that was synced before later records";
                return Err(damaged(path, valid, reason));
            }
            Record::Committed(upto) => memtable.committed = memtable.committed.max(Some(upto)),
            _ => {}
        }
    }
    let segment = Segment {
        id,
        path,
        file,
        decryptor,
    };
    replayed.torn = (!rest.is_empty()).then(|| (segment.clone(), valid));
    memtable.segments.insert(number, segment);
    Ok(())
}

fn apply(found: Record, place: Place, memtable: &mut MemTable) -> Result<(), &'static str> {
    if let Record::Entry(LogEntry { position, .. }) | Record::Purge(position) = &found
        && position.index == u64::MAX
    {
        return Err("no entry can follow index 2^64-1");
    }
    match found {
        Record::Batch { .. } => {}
        Record::Entry(entry) => {
            if memtable.next_index().is_some_and(|next| next != entry.position.index) {
                return Err("an entry does not follow the one before it");
            }
            memtable.push_recovered(&entry, place);
        }
        Record::Vote(vote) => memtable.vote = Some(vote),
        Record::Truncate { after } => memtable.truncate_after(after),
        Record::Purge(upto) => memtable.purge(upto),
        Record::Committed(upto) => memtable.committed = Some(upto),
    }
    Ok(())
}

/// Checks that the first entry follows the last purged one.
fn check_start(folder: &Path, memtable: &MemTable) -> Result<(), LogError> {
    let expected = memtable.purged.map_or(0, |purged| purged.index + 1);
    if let Some(first) = memtable.first_index()
        && first != expected
    {
        let reason = format!("the log starts at entry {first} instead of {expected}: older files are missing");
        return Err(LogError::Damaged {
            path: folder.to_owned(),
            offset: 0,
            reason,
        });
    }
    Ok(())
}

fn damaged(path: PathBuf, offset: u64, reason: &str) -> LogError {
    LogError::Damaged {
        path,
        offset,
        reason: reason.to_owned(),
    }
}
