//! How records are stored in sled.
//!
//! ```text
//! key                                                        value
//! "s"                                                        generation[4] crc[4] seal
//! "d" generation[4] key_length[2] key chunk_number[2]        chunk; the first one starts with chunks[2] crc[4]
//! ```
//! All numbers are big-endian. A value is split into chunks, because sled moves large values to files that it never
//! syncs.

use crate::tables::TableRecord;

/// The key of the seal.
pub(super) const SEAL_KEY: &[u8] = b"s";
const RECORD_TAG: u8 = b'd';

/// The record that names the valid generation and holds the caller's seal.
pub(super) struct Seal<'a> {
    pub(super) generation: u32,
    pub(super) caller: &'a [u8],
}

impl<'a> Seal<'a> {
    pub(super) fn encode(generation: u32, caller: &[u8]) -> Vec<u8> {
        let mut bytes = generation.to_be_bytes().to_vec();
        bytes.extend_from_slice(&crc32fast::hash(caller).to_be_bytes());
        bytes.extend_from_slice(caller);
        bytes
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Result<Self, String> {
        let (generation, rest) = bytes.split_first_chunk::<4>().ok_or("the seal is incomplete")?;
        let (crc, caller) = rest.split_first_chunk::<4>().ok_or("the seal is incomplete")?;
        if u32::from_be_bytes(*crc) != crc32fast::hash(caller) {
            return Err("the seal's checksum is wrong".to_owned());
        }
        Ok(Self {
            generation: u32::from_be_bytes(*generation),
            caller,
        })
    }
}

/// A part of a value. The first chunk holds the number of chunks and the checksum of the whole value.
pub(super) struct Chunk<'a> {
    key: &'a [u8],
    number: u16,
    pub(super) chunks: u16,
    crc: u32,
    part: &'a [u8],
}

impl<'a> Chunk<'a> {
    pub(super) fn encode(number: u16, chunks: u16, crc: u32, part: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(part.len() + 6);
        if number == 0 {
            bytes.extend_from_slice(&chunks.to_be_bytes());
            bytes.extend_from_slice(&crc.to_be_bytes());
        }
        bytes.extend_from_slice(part);
        bytes
    }

    pub(super) fn decode(chunk_key: &'a [u8], bytes: &'a [u8]) -> Result<Self, String> {
        // Tag, generation and key length take 7 bytes, the chunk number takes 2.
        let key = chunk_key
            .get(7..chunk_key.len().saturating_sub(2))
            .ok_or("the key of a record is incomplete")?;
        let number = u16::from_be_bytes([chunk_key[chunk_key.len() - 2], chunk_key[chunk_key.len() - 1]]);
        if number > 0 {
            return Ok(Self {
                key,
                number,
                chunks: 0,
                crc: 0,
                part: bytes,
            });
        }
        let (chunks, rest) = bytes.split_first_chunk::<2>().ok_or("a record is incomplete")?;
        let (crc, part) = rest.split_first_chunk::<4>().ok_or("a record is incomplete")?;
        Ok(Self {
            key,
            number,
            chunks: u16::from_be_bytes(*chunks),
            crc: u32::from_be_bytes(*crc),
            part,
        })
    }
}

/// A value whose chunks are being read.
pub(super) struct PartialValue {
    key: Vec<u8>,
    next: u16,
    chunks: u16,
    crc: u32,
    bytes: Vec<u8>,
}

impl PartialValue {
    /// Adds a chunk to `pending`. Returns the record after its last chunk.
    pub(super) fn add(pending: &mut Option<Self>, chunk: Chunk<'_>) -> Result<Option<TableRecord>, String> {
        let value = match pending.take() {
            None if chunk.number == 0 => Self {
                key: chunk.key.to_vec(),
                next: 1,
                chunks: chunk.chunks,
                crc: chunk.crc,
                bytes: chunk.part.to_vec(),
            },
            Some(mut value) if value.key == chunk.key && value.next == chunk.number => {
                value.next += 1;
                value.bytes.extend_from_slice(chunk.part);
                value
            }
            _ => return Err("a chunk of a record is missing".to_owned()),
        };
        if value.next < value.chunks {
            *pending = Some(value);
            return Ok(None);
        }
        if crc32fast::hash(&value.bytes) != value.crc {
            return Err("a record's checksum is wrong".to_owned());
        }
        Ok(Some((value.key, value.bytes)))
    }
}

/// The start of the keys of all chunks of a generation.
pub(super) fn generation_prefix(generation: u32) -> Vec<u8> {
    let mut key = vec![RECORD_TAG];
    key.extend_from_slice(&generation.to_be_bytes());
    key
}

/// The sled key of a chunk. The length before the key keeps the chunks of one record together: without it, one key
/// could be the start of another.
pub(super) fn chunk_key(generation: u32, key: &[u8], chunk: u16) -> Vec<u8> {
    let mut bytes = generation_prefix(generation);
    bytes.extend_from_slice(&(key.len() as u16).to_be_bytes());
    bytes.extend_from_slice(key);
    bytes.extend_from_slice(&chunk.to_be_bytes());
    bytes
}
