//! The files of the log. Their names are numbers and not first indexes, because a truncation lets an index occur again.

use super::entry::LogEntry;
use super::record;
use crate::cipher::{self, Decryptor, Header};
use crate::disk::{Disk, DiskFile};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// One file of the log.
#[derive(Clone)]
pub(super) struct Segment {
    pub(super) id: u64,
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) decryptor: Option<Decryptor>,
}

impl Segment {
    /// Returns a stored entry with its plain payload.
    pub(super) fn decrypt(&self, mut entry: LogEntry) -> io::Result<LogEntry> {
        if let Some(decryptor) = &self.decryptor {
            entry.payload = decryptor.record(&record::entry_head(&entry), &entry.payload)?.into();
        }
        Ok(entry)
    }
}

/// Returns the key of a segment if it has one, its id, and the offset of its first record.
pub(super) fn decode_headers(bytes: &[u8]) -> Option<(Option<Header>, u64, usize)> {
    let key = Header::decode(bytes);
    let start = key.map_or(0, |_| cipher::HEADER_BYTES);
    Some((
        key,
        record::decode_header(&bytes[start..])?,
        start + record::HEADER_BYTES,
    ))
}

/// Where a record is stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Place {
    pub(super) segment: u64,
    pub(super) offset: u64,
    pub(super) length: u32,
}

pub(super) fn segment_name(number: u64) -> String {
    format!("{number:020}.log")
}

/// Returns the numbers of the segments in `folder`, in order.
pub(super) fn segment_numbers(disk: &dyn Disk, folder: &Path) -> io::Result<Vec<u64>> {
    let names = disk.list(folder)?;
    let mut numbers: Vec<u64> = names
        .iter()
        .filter_map(|name| name.strip_suffix(".log")?.parse().ok())
        .collect();
    numbers.sort_unstable();
    Ok(numbers)
}
