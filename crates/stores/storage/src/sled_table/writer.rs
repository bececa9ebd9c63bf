//! Writes a checkpoint to sled, in one batch or in many.

use super::records::{Chunk, SEAL_KEY, Seal, chunk_key};
use super::{
    BATCH_BYTES, BATCH_CHUNKS, CHUNK_BYTES_MAX, KEY_BYTES_MAX, LARGE_VALUE_BYTES, LARGE_VALUE_FACTOR, SledTable,
    io_error,
};
use crate::tables::TableError;
use sled::Batch;
use std::io;

/// Writes records, and the seal at the end.
pub(super) struct Writer<'a> {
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
    pub(super) fn new(table: &'a mut SledTable, generation: u32, is_atomic: bool) -> Self {
        Self {
            table,
            generation,
            is_atomic,
            batch: Batch::default(),
            chunks: 0,
            bytes: 0,
        }
    }

    pub(super) fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), TableError> {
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

    pub(super) fn remove(&mut self, key: &[u8]) -> Result<(), TableError> {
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
    pub(super) fn finish(mut self, seal: &[u8]) -> Result<(), TableError> {
        self.batch.insert(SEAL_KEY, Seal::encode(self.generation, seal));
        self.table.write(self.batch, self.bytes)?;
        self.table.sync()
    }
}
