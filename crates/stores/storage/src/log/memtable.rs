//! The part of the log that is in memory: the place of every entry on the disk, and the payloads of the newest ones.

use super::disk_index::{DiskIndex, StoredEntry};
use super::entry::{LogEntry, LogState, Position, Vote};
use super::record::{self, Record};
use super::segment::{Place, Segment};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;

struct CachedEntry {
    entry: LogEntry,
    /// `None` until the flusher has written the entry.
    place: Option<Place>,
}

/// Invariant: the log is `older` followed by `cached`. Its indexes are consecutive, and the first one is at most one above `purged`.
#[derive(Default)]
pub(super) struct MemTable {
    older: DiskIndex,
    cached: VecDeque<CachedEntry>,
    pub(super) purged: Option<Position>,
    pub(super) vote: Option<Vote>,
    pub(super) committed: Option<Position>,
    pub(super) segments: BTreeMap<u64, Segment>,
    /// Number of purges and truncations since the log was opened. While the flusher has written fewer, a crash would
    /// bring back entries that this table no longer has.
    pub(super) removals: u64,
    /// Payload and record overhead of all entries. About as much as they use on the disk.
    stored_bytes: u64,
    cached_bytes: usize,
    cache_bytes_max: usize,
}

impl MemTable {
    pub(super) fn new(cache_bytes_max: usize) -> Self {
        Self {
            cache_bytes_max,
            ..Self::default()
        }
    }

    pub(super) fn state(&self) -> LogState {
        LogState {
            purged: self.purged,
            last: self.last_entry().or(self.purged),
            vote: self.vote,
            committed: self.committed,
        }
    }

    fn last_entry(&self) -> Option<Position> {
        match self.cached.back() {
            Some(cached) => Some(cached.entry.position),
            None => self.older.last().map(|stored| stored.position),
        }
    }

    pub(super) fn first_index(&self) -> Option<u64> {
        match self.older.first() {
            Some(stored) => Some(stored.position.index),
            None => self.first_cached_index(),
        }
    }

    fn first_cached_index(&self) -> Option<u64> {
        self.cached.front().map(|cached| cached.entry.position.index)
    }

    /// The index that the next entry must have; `None` if any index is allowed.
    pub(super) fn next_index(&self) -> Option<u64> {
        self.last_entry().map(|last| last.index + 1)
    }

    /// Appends an entry that the flusher has yet to write.
    pub(super) fn push_new(&mut self, entry: LogEntry) {
        debug_assert!(self.next_index().is_none_or(|next| next == entry.position.index));
        self.stored_bytes += stored_bytes(entry.payload.len());
        self.cached_bytes += cost(entry.payload.len());
        self.cached.push_back(CachedEntry { entry, place: None });
    }

    /// Appends an entry that was found on the disk. All of these come before the first new one.
    pub(super) fn push_recovered(&mut self, entry: &LogEntry, place: Place) {
        debug_assert!(self.cached.is_empty());
        self.stored_bytes += stored_bytes(entry.payload.len());
        self.older.push(without_payload(entry, place));
    }

    /// Records where the flusher wrote an entry. Does nothing if the entry has left the cache meanwhile.
    pub(super) fn written(&mut self, position: Position, place: Place) {
        if let Some(first) = self.first_cached_index()
            && let Some(nth) = position.index.checked_sub(first)
            && let Some(cached) = self.cached.get_mut(nth as usize)
            && cached.entry.position == position
        {
            cached.place = Some(place);
        }
    }

    pub(super) fn truncate_after(&mut self, after: Option<u64>) {
        let is_cut = |position: Position| after.is_none_or(|after| position.index > after);
        while self.last_entry().is_some_and(is_cut) {
            self.remove_last();
        }
    }

    pub(super) fn purge(&mut self, upto: Position) {
        while self.first_index().is_some_and(|first| first <= upto.index) {
            self.remove_first();
        }
        self.purged = self.purged.max(Some(upto));
    }

    fn remove_last(&mut self) {
        if let Some(cached) = self.cached.pop_back() {
            self.discount(&cached);
        } else if let Some(stored) = self.older.last() {
            self.older.remove_last();
            self.stored_bytes -= stored_bytes(stored.payload_bytes as usize);
        }
    }

    fn remove_first(&mut self) {
        if let Some(stored) = self.older.first() {
            self.older.remove_first();
            self.stored_bytes -= stored_bytes(stored.payload_bytes as usize);
        } else if let Some(cached) = self.cached.pop_front() {
            self.discount(&cached);
        }
    }

    fn discount(&mut self, removed: &CachedEntry) {
        self.stored_bytes -= stored_bytes(removed.entry.payload.len());
        self.cached_bytes -= cost(removed.entry.payload.len());
    }

    /// Returns the entries with this index or a higher one, in order.
    fn starting_at(&self, index: u64) -> impl Iterator<Item = Held<'_>> {
        let skipped = self.first_cached_index().map_or(0, |first| index.saturating_sub(first));
        let cached = self.cached.iter().skip(skipped as usize);
        let older = self.older.starting_at(index).map(Held::OnDisk);
        older.chain(cached.map(|cached| Held::InMemory(&cached.entry)))
    }

    /// Returns the last entry that must be purged so that the rest uses at most `bytes_max` on the disk; `None` if it
    /// does so now.
    pub(super) fn excess(&self, bytes_max: u64) -> Option<u64> {
        let mut excess = self.stored_bytes.checked_sub(bytes_max).filter(|excess| *excess > 0)?;
        let last = self.starting_at(0).find(|held| {
            excess = excess.saturating_sub(stored_bytes(held.payload_bytes()));
            excess == 0
        });
        last.map(|held| held.index())
    }

    /// Drops the oldest payloads that are on the disk until the cache is within its limit.
    pub(super) fn evict(&mut self) {
        while self.cached_bytes > self.cache_bytes_max
            && let Some(oldest) = self.cached.front()
            && let Some(place) = oldest.place
        {
            self.cached_bytes -= cost(oldest.entry.payload.len());
            self.older.push(without_payload(&oldest.entry, place));
            self.cached.pop_front();
        }
    }

    /// The oldest segment that holds an entry of this table; `None` if there is no written entry.
    ///
    /// That need not be the segment of the first entry. An entry that was truncated and appended again is written twice, and the table
    /// may know it by its first copy.
    pub(super) fn oldest_segment_in_use(&self) -> Option<u64> {
        let of_cached = self.cached.iter().filter_map(|cached| Some(cached.place?.segment));
        self.older.segments().chain(of_cached).min()
    }

    /// Finds the entries in `range`: at least the first one, and as many more as fit into `bytes_max`.
    pub(super) fn look_up(&self, range: Range<u64>, bytes_max: usize) -> Vec<Lookup> {
        let mut bytes = 0;
        self.starting_at(range.start)
            .take_while(|held| held.index() < range.end)
            .take_while(|held| {
                let fits = bytes == 0 || bytes + held.payload_bytes() <= bytes_max;
                bytes += held.payload_bytes() + 1;
                fits
            })
            .map(|held| match held {
                Held::InMemory(entry) => Lookup::Cached(entry.clone()),
                Held::OnDisk(stored) => Lookup::Stored {
                    position: stored.position,
                    place: stored.place,
                    segment: self.segments[&stored.place.segment].clone(),
                },
            })
            .collect()
    }

    #[cfg(test)]
    pub(super) fn cached_bytes(&self) -> usize {
        self.cached_bytes
    }
}

/// An entry in either part of the table.
enum Held<'a> {
    OnDisk(StoredEntry),
    InMemory(&'a LogEntry),
}

impl Held<'_> {
    fn index(&self) -> u64 {
        match self {
            Self::OnDisk(stored) => stored.position.index,
            Self::InMemory(entry) => entry.position.index,
        }
    }

    fn payload_bytes(&self) -> usize {
        match self {
            Self::OnDisk(stored) => stored.payload_bytes as usize,
            Self::InMemory(entry) => entry.payload.len(),
        }
    }
}

fn without_payload(entry: &LogEntry, place: Place) -> StoredEntry {
    StoredEntry {
        position: entry.position,
        place,
        payload_bytes: entry.payload.len() as u32,
    }
}

/// Space that an entry uses on the disk.
fn stored_bytes(payload_bytes: usize) -> u64 {
    (payload_bytes + record::ENTRY_OVERHEAD_BYTES) as u64
}

/// Memory that an entry uses in the cache.
fn cost(payload_bytes: usize) -> usize {
    payload_bytes + size_of::<CachedEntry>()
}

/// An entry, or where to read it.
pub(super) enum Lookup {
    Cached(LogEntry),
    Stored {
        position: Position,
        place: Place,
        segment: Segment,
    },
}

impl Lookup {
    /// Returns the entry. Blocks if it is on the disk.
    pub(super) fn read(self) -> io::Result<LogEntry> {
        let (position, place, segment) = match self {
            Lookup::Cached(entry) => return Ok(entry),
            Lookup::Stored {
                position,
                place,
                segment,
            } => (position, place, segment),
        };
        let mut bytes = vec![0; place.length as usize];
        segment.file.read_at(place.offset, &mut bytes)?;
        match record::decode(segment.id, &Bytes::from(bytes)) {
            Some((Record::Entry(entry), _)) if entry.position == position => segment.decrypt(entry),
            _ => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "entry {} is damaged in {} at byte {}",
                    position.index,
                    segment.path.display(),
                    place.offset
                ),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::testing::Random;

    /// The same log as a plain list, with a flusher that lags behind.
    #[derive(Default)]
    struct Model {
        log: Vec<LogEntry>,
        first_index: u64,
        term: u64,
        queued: VecDeque<Position>,
        disk: Vec<(Position, Place)>,
    }

    impl Model {
        fn append(&mut self, table: &mut MemTable) {
            let index = self.first_index + self.log.len() as u64;
            let position = Position {
                term: self.term,
                leader: self.term % 3,
                index,
            };
            let entry = LogEntry {
                position,
                tag: 1,
                payload: vec![0; index as usize % 50].into(),
            };
            table.push_new(entry.clone());
            self.log.push(entry);
            self.queued.push_back(position);
        }

        fn flush_one(&mut self, table: &mut MemTable) {
            let Some(position) = self.queued.pop_front() else {
                return;
            };
            let count = self.disk.len() as u64;
            let place = Place {
                segment: count / 4,
                offset: count % 4,
                length: count as u32,
            };
            self.disk.push((position, place));
            table.written(position, place);
            table.evict();
        }

        fn step(&mut self, table: &mut MemTable, random: &mut Random) {
            let count = random.below(5).min(self.log.len() as u64) as usize;
            match random.below(20) {
                0 => self.term += 1,
                1 | 2 => {
                    self.log.truncate(self.log.len() - count);
                    table.truncate_after(self.log.last().map(|entry| entry.position.index));
                }
                3 if count > 0 => {
                    table.purge(self.log[count - 1].position);
                    self.log.drain(..count);
                    self.first_index += count as u64;
                }
                4..12 => self.append(table),
                _ => self.flush_one(table),
            }
        }

        fn check(&self, table: &MemTable, start: u64, seed: u64) {
            let expected: Vec<_> = self.log.iter().filter(|entry| entry.position.index >= start).collect();
            assert_eq!(table.starting_at(start).count(), expected.len(), "seed {seed}");
            for (held, entry) in table.starting_at(start).zip(expected) {
                assert_eq!(held.payload_bytes(), entry.payload.len(), "seed {seed}");
                match held {
                    Held::InMemory(held) => assert_eq!(held, entry, "seed {seed}"),
                    Held::OnDisk(held) => {
                        assert_eq!(held.position, entry.position, "seed {seed}");
                        assert!(self.disk.contains(&(held.position, held.place)), "seed {seed}");
                        assert!(
                            table.oldest_segment_in_use().unwrap() <= held.place.segment,
                            "seed {seed}"
                        );
                    }
                }
            }
            let bytes: u64 = self.log.iter().map(|entry| stored_bytes(entry.payload.len())).sum();
            let last = self.log.last().map(|entry| entry.position);
            assert_eq!((table.stored_bytes, table.last_entry()), (bytes, last), "seed {seed}");
            assert!(
                !self.queued.is_empty() || table.cached_bytes <= table.cache_bytes_max,
                "seed {seed}"
            );
        }
    }

    #[test]
    fn each_entry_is_in_memory_or_at_a_known_place_in_a_segment_that_is_kept() {
        for seed in 0..300 {
            let mut random = Random::new(seed);
            let (mut model, mut table) = (Model::default(), MemTable::new(random.below(600) as usize));
            for _ in 0..200 {
                model.step(&mut table, &mut random);
                model.check(&table, random.below(model.first_index + 10), seed);
            }
        }
    }
}
