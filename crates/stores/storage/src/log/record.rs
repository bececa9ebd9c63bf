//! The format of a segment.
//!
//! ```text
//! segment  = magic[8] id[8] crc[4]  record*
//! record   = length[4] crc[4] kind[1] body        the length counts kind and body; all numbers are little-endian
//! crc      = crc32(id, length, kind, body)        the id is random, so that bytes of another segment are never valid
//! ```
//!
//! In an encrypted segment, the header of the key comes first, and the payloads of entries are encrypted. The checksums cover the
//! stored bytes, so that recovery decrypts nothing.
//!
//! Each write starts with a *batch* record. It says how much of the segment was synced when the write began. So
//! recovery can tell an incomplete last write from damage: bytes below the mark of any later batch were acknowledged,
//! and must be valid.

use super::entry::{LogEntry, Position, Vote};
use crate::cipher::Encryptor;
use bytes::Bytes;

pub(super) const MAGIC: &[u8; 8] = b"MUSTLOG1";
pub(super) const HEADER_BYTES: usize = 20;
const FRAME_BYTES: usize = 8;
/// Bytes of the record of an entry without its payload: frame, kind, position and tag.
pub(super) const ENTRY_OVERHEAD_BYTES: usize = FRAME_BYTES + 1 + 24 + 1;
/// Largest valid record. The crates above write smaller ones, so a larger length means damage.
pub(super) const RECORD_BYTES_MAX: usize = 64 << 20;

const BATCH: u8 = 1;
const ENTRY: u8 = 2;
const VOTE: u8 = 3;
const TRUNCATE: u8 = 4;
const PURGE: u8 = 5;
const COMMITTED: u8 = 6;
/// Kind and one number.
const BATCH_LENGTH: u32 = 9;
/// Kind and a position.
const COMMITTED_LENGTH: u32 = 25;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Record {
    Batch {
        synced_to: u64,
    },
    Entry(LogEntry),
    Vote(Vote),
    /// Removes the entries after this index; `None` removes all.
    Truncate {
        after: Option<u64>,
    },
    Purge(Position),
    Committed(Position),
}

/// Appends the records of one segment to a buffer.
pub(super) struct Encoder<'a> {
    pub(super) segment_id: u64,
    pub(super) buffer: &'a mut Vec<u8>,
}

impl Encoder<'_> {
    pub(super) fn header(&mut self) {
        let start = self.buffer.len();
        self.buffer.extend_from_slice(MAGIC);
        self.buffer.extend_from_slice(&self.segment_id.to_le_bytes());
        let crc = crc32fast::hash(&self.buffer[start..]);
        self.buffer.extend_from_slice(&crc.to_le_bytes());
    }

    pub(super) fn batch(&mut self, synced_to: u64) {
        self.frame(BATCH, |buffer| buffer.extend_from_slice(&synced_to.to_le_bytes()));
    }

    pub(super) fn entry(&mut self, entry: &LogEntry, encryptor: Option<&mut Encryptor>) {
        self.frame(ENTRY, |buffer| {
            let head = entry_head(entry);
            buffer.extend_from_slice(&head);
            match encryptor {
                Some(encryptor) => encryptor.record(&head, &entry.payload, buffer),
                None => buffer.extend_from_slice(&entry.payload),
            }
        });
    }

    pub(super) fn vote(&mut self, vote: Vote) {
        self.frame(VOTE, |buffer| {
            buffer.extend_from_slice(&vote.term.to_le_bytes());
            buffer.extend_from_slice(&vote.leader.to_le_bytes());
            buffer.push(vote.committed.into());
        });
    }

    pub(super) fn truncate(&mut self, after: Option<u64>) {
        self.frame(TRUNCATE, |buffer| {
            buffer.push(after.is_some().into());
            buffer.extend_from_slice(&after.unwrap_or(0).to_le_bytes());
        });
    }

    pub(super) fn purge(&mut self, upto: Position) {
        self.frame(PURGE, |buffer| put_position(buffer, upto));
    }

    pub(super) fn committed(&mut self, upto: Position) {
        self.frame(COMMITTED, |buffer| put_position(buffer, upto));
    }

    fn frame(&mut self, kind: u8, body: impl FnOnce(&mut Vec<u8>)) {
        let start = self.buffer.len();
        self.buffer.extend_from_slice(&[0; FRAME_BYTES]);
        self.buffer.push(kind);
        body(self.buffer);
        let length = (self.buffer.len() - start - FRAME_BYTES) as u32;
        let crc = checksum(self.segment_id, length, &self.buffer[start + FRAME_BYTES..]);
        self.buffer[start..start + 4].copy_from_slice(&length.to_le_bytes());
        self.buffer[start + 4..start + 8].copy_from_slice(&crc.to_le_bytes());
    }
}

/// Decodes the record at the start of `bytes`. Returns it with its length on the disk, or `None` if there is no valid
/// record.
pub(super) fn decode(segment_id: u64, bytes: &Bytes) -> Option<(Record, usize)> {
    let length = u32::from_le_bytes(bytes.get(..4)?.try_into().ok()?);
    let crc = u32::from_le_bytes(bytes.get(4..8)?.try_into().ok()?);
    if length == 0 || length as usize > RECORD_BYTES_MAX {
        return None;
    }
    let end = FRAME_BYTES + length as usize;
    let content = bytes.get(FRAME_BYTES..end)?;
    if checksum(segment_id, length, content) != crc {
        return None;
    }
    let (kind, body) = (content[0], &content[1..]);
    let record = match kind {
        BATCH => Record::Batch {
            synced_to: number(body, 0)?,
        },
        ENTRY => Record::Entry(LogEntry {
            position: position(body)?,
            tag: *body.get(24)?,
            payload: bytes.slice(ENTRY_OVERHEAD_BYTES..end),
        }),
        VOTE => Record::Vote(Vote {
            term: number(body, 0)?,
            leader: number(body, 8)?,
            committed: *body.get(16)? != 0,
        }),
        TRUNCATE => Record::Truncate {
            after: (*body.first()? != 0).then_some(number(body, 1)?),
        },
        PURGE => Record::Purge(position(body)?),
        COMMITTED => Record::Committed(position(body)?),
        _ => return None,
    };
    Some((record, end))
}

/// Decodes the header of a segment and returns its id; `None` if the header is not valid.
pub(super) fn decode_header(bytes: &[u8]) -> Option<u64> {
    let header = bytes.get(..HEADER_BYTES)?;
    let (body, crc) = header.split_at(16);
    (&body[..8] == MAGIC && crc == crc32fast::hash(body).to_le_bytes()).then(|| number(body, 8))?
}

/// Searches `bytes` at every offset for batch records and committed positions. They can follow a damaged record.
pub(super) fn find_marks(segment_id: u64, bytes: &Bytes) -> impl Iterator<Item = Record> {
    let starts = move |at: usize, length: u32, kind| {
        bytes[at..].starts_with(&length.to_le_bytes()) && bytes[at + FRAME_BYTES] == kind
    };
    (0..bytes.len().saturating_sub(FRAME_BYTES))
        .filter(move |at| starts(*at, BATCH_LENGTH, BATCH) || starts(*at, COMMITTED_LENGTH, COMMITTED))
        .filter_map(move |at| Some(decode(segment_id, &bytes.slice(at..))?.0))
}

fn checksum(segment_id: u64, length: u32, content: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&segment_id.to_le_bytes());
    hasher.update(&length.to_le_bytes());
    hasher.update(content);
    hasher.finalize()
}

/// Encodes position and tag. An encrypted payload belongs to them.
pub(super) fn entry_head(LogEntry { position, tag, .. }: &LogEntry) -> [u8; 25] {
    let mut head = [*tag; 25];
    head[..24].copy_from_slice(
        [position.term, position.leader, position.index]
            .map(u64::to_le_bytes)
            .as_flattened(),
    );
    head
}

fn put_position(buffer: &mut Vec<u8>, position: Position) {
    for number in [position.term, position.leader, position.index] {
        buffer.extend_from_slice(&number.to_le_bytes());
    }
}

fn position(body: &[u8]) -> Option<Position> {
    Some(Position {
        term: number(body, 0)?,
        leader: number(body, 8)?,
        index: number(body, 16)?,
    })
}

fn number(body: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(body.get(at..at + 8)?.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn an_encoded_entry_decodes_to_the_same_entry(term: u64, leader: u64, index: u64, tag: u8, payload: Vec<u8>, segment_id: u64) {
            let entry = LogEntry { position: Position { term, leader, index }, tag, payload: payload.into() };
            let mut buffer = Vec::new();
            Encoder { segment_id, buffer: &mut buffer }.entry(&entry, None);
            let bytes = Bytes::from(buffer);
            prop_assert_eq!(decode(segment_id, &bytes), Some((Record::Entry(entry), bytes.len())));
            prop_assert_eq!(decode(segment_id ^ 1, &bytes), None);
        }

        #[test]
        fn no_bytes_make_the_decoder_panic(bytes: Vec<u8>) {
            let bytes = Bytes::from(bytes);
            let _ = decode(1, &bytes);
            let _ = decode_header(&bytes);
            let _ = find_marks(1, &bytes).count();
        }
    }
}
