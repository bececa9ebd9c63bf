//! The part of the log that is in memory: the place of every entry on the disk, and the payloads of the newest ones.

use super::entry::{LogEntry, LogState, Position, Vote};
use super::record::{self, Record};
use super::segment::{Place, Segment};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;

struct Slot {
    position: Position,
    tag: u8,
    payload_bytes: u32,
    /// `None` until the flusher has written the entry. Until then `payload` is set.
    place: Option<Place>,
    payload: Option<Bytes>,
}

/// Invariant: the indexes of the slots are consecutive, and the first one is at most one above `purged`.
#[derive(Default)]
pub(super) struct MemTable {
    slots: VecDeque<Slot>,
    pub(super) purged: Option<Position>,
    pub(super) vote: Option<Vote>,
    pub(super) committed: Option<Position>,
    pub(super) segments: BTreeMap<u64, Segment>,
    /// Number of purges and truncations since the log was opened. While the flusher has written fewer, a crash would
    /// bring back entries that this table no longer has.
    pub(super) removals: u64,
    /// Payload and record overhead of all entries. About as much as they use on the disk.
    pub(super) stored_bytes: u64,
    cached_bytes: usize,
    cache_bytes_max: usize,
    /// Entries below this index have no payload in memory.
    cached_from: u64,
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
            last: self.last(),
            vote: self.vote,
            committed: self.committed,
        }
    }

    fn last(&self) -> Option<Position> {
        self.slots.back().map(|slot| slot.position).or(self.purged)
    }

    pub(super) fn first_index(&self) -> Option<u64> {
        self.slots.front().map(|slot| slot.position.index)
    }

    /// The index that the next entry must have; `None` if any index is allowed.
    pub(super) fn next_index(&self) -> Option<u64> {
        self.slots.back().map(|slot| slot.position.index + 1)
    }

    pub(super) fn push(&mut self, entry: &LogEntry, place: Option<Place>, keep_payload: bool) {
        debug_assert!(self.next_index().is_none_or(|next| next == entry.position.index));
        self.stored_bytes += stored_bytes(entry.payload.len());
        if keep_payload {
            if self.cached_bytes == 0 {
                self.cached_from = entry.position.index;
            }
            self.cached_bytes += cost(entry.payload.len());
        }
        self.slots.push_back(Slot {
            position: entry.position,
            tag: entry.tag,
            payload_bytes: entry.payload.len() as u32,
            place,
            payload: keep_payload.then(|| entry.payload.clone()),
        });
    }

    /// Records where the flusher wrote an entry. Does nothing if the entry was removed meanwhile.
    pub(super) fn written(&mut self, position: Position, place: Place) {
        if let Some(slot) = self.slot_mut(position.index)
            && slot.position == position
        {
            slot.place = Some(place);
        }
    }

    pub(super) fn truncate_after(&mut self, after: Option<u64>) {
        while let Some(slot) = self.slots.back()
            && after.is_none_or(|after| slot.position.index > after)
        {
            let slot = self.slots.pop_back().expect("just seen");
            self.forget(&slot);
        }
    }

    pub(super) fn purge(&mut self, upto: Position) {
        while let Some(slot) = self.slots.front()
            && slot.position.index <= upto.index
        {
            let slot = self.slots.pop_front().expect("just seen");
            self.forget(&slot);
        }
        self.purged = self.purged.max(Some(upto));
    }

    fn forget(&mut self, slot: &Slot) {
        self.stored_bytes -= stored_bytes(slot.payload_bytes as usize);
        if slot.payload.is_some() {
            self.cached_bytes -= cost(slot.payload_bytes as usize);
        }
    }

    /// Returns the last entry that must be purged so that the rest uses at most `bytes_max` on the disk; `None` if it
    /// does so now.
    pub(super) fn excess(&self, bytes_max: u64) -> Option<u64> {
        let mut excess = self.stored_bytes.checked_sub(bytes_max).filter(|excess| *excess > 0)?;
        let last = self.slots.iter().find(|slot| {
            excess = excess.saturating_sub(stored_bytes(slot.payload_bytes as usize));
            excess == 0
        });
        last.map(|slot| slot.position.index)
    }

    /// Drops the oldest payloads that are on the disk until the cache is within its limit.
    pub(super) fn evict(&mut self) {
        while self.cached_bytes > self.cache_bytes_max {
            let Some(first) = self.first_index() else { return };
            let index = self.cached_from.max(first);
            let Some(slot) = self.slot_mut(index) else { return };
            if slot.place.is_none() {
                return;
            }
            let freed = slot.payload.take().map_or(0, |payload| cost(payload.len()));
            self.cached_bytes -= freed;
            self.cached_from = index + 1;
        }
    }

    /// The oldest segment that holds an entry of this table; `None` if there is no written entry.
    pub(super) fn oldest_segment_in_use(&self) -> Option<u64> {
        self.slots.front()?.place.map(|place| place.segment)
    }

    fn slot_mut(&mut self, index: u64) -> Option<&mut Slot> {
        let at = index.checked_sub(self.first_index()?)?;
        self.slots.get_mut(usize::try_from(at).ok()?)
    }

    /// Finds the entries in `range`: at least the first one, and as many more as fit into `bytes_max`.
    pub(super) fn look_up(&self, range: Range<u64>, bytes_max: usize) -> Vec<Lookup> {
        let Some(first) = self.first_index() else {
            return Vec::new();
        };
        let skip = range.start.saturating_sub(first) as usize;
        let mut bytes = 0;
        self.slots
            .iter()
            .skip(skip)
            .take_while(|slot| slot.position.index < range.end)
            .take_while(|slot| {
                let fits = bytes == 0 || bytes + slot.payload_bytes as usize <= bytes_max;
                bytes += slot.payload_bytes as usize + 1;
                fits
            })
            .map(|slot| match (&slot.payload, slot.place) {
                (Some(payload), _) => Lookup::Cached(LogEntry {
                    position: slot.position,
                    tag: slot.tag,
                    payload: payload.clone(),
                }),
                (None, Some(place)) => Lookup::Stored {
                    position: slot.position,
                    place,
                    segment: self.segments[&place.segment].clone(),
                },
                (None, None) => unreachable!("a payload is dropped only after its entry was written"),
            })
            .collect()
    }

    #[cfg(test)]
    pub(super) fn cached_bytes(&self) -> usize {
        self.cached_bytes
    }
}

/// Space that an entry uses on the disk.
fn stored_bytes(payload_bytes: usize) -> u64 {
    (payload_bytes + record::ENTRY_OVERHEAD_BYTES) as u64
}

/// Memory that an entry uses: its payload and its slot.
fn cost(payload_bytes: usize) -> usize {
    payload_bytes + size_of::<Slot>()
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
