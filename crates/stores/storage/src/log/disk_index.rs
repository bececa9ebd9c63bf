//! Where the older entries of the log are on the disk.
//!
//! A log grows to 250,000 entries before it is purged, however little data a cluster has. So neighbours share what they have in
//! common, and an entry takes 16 bytes.

use super::entry::Position;
use super::segment::Place;
use std::collections::VecDeque;

/// An entry whose payload is only on the disk.
#[derive(Clone, Copy)]
pub(super) struct StoredEntry {
    pub(super) position: Position,
    pub(super) place: Place,
    pub(super) payload_bytes: u32,
}

/// A queue of entries with consecutive indexes. Invariant: no run is empty.
#[derive(Default)]
pub(super) struct DiskIndex(VecDeque<Run>);

/// Consecutive entries with the same term, leader and segment.
struct Run {
    first: Position,
    segment: u64,
    extents: VecDeque<Extent>,
}

struct Extent {
    offset: u64,
    length: u32,
    payload_bytes: u32,
}

impl Run {
    fn position(&self, nth: usize) -> Position {
        Position {
            index: self.first.index + nth as u64,
            ..self.first
        }
    }

    fn entry(&self, nth: usize) -> StoredEntry {
        let extent = &self.extents[nth];
        StoredEntry {
            position: self.position(nth),
            place: Place {
                segment: self.segment,
                offset: extent.offset,
                length: extent.length,
            },
            payload_bytes: extent.payload_bytes,
        }
    }

    fn continues_with(&self, entry: &StoredEntry) -> bool {
        entry.place.segment == self.segment && entry.position == self.position(self.extents.len())
    }
}

impl DiskIndex {
    pub(super) fn first(&self) -> Option<StoredEntry> {
        self.0.front().map(|run| run.entry(0))
    }

    pub(super) fn last(&self) -> Option<StoredEntry> {
        self.0.back().map(|run| run.entry(run.extents.len() - 1))
    }

    /// Returns the entries with this index or a higher one, in order.
    pub(super) fn starting_at(&self, index: u64) -> impl Iterator<Item = StoredEntry> {
        self.0.iter().flat_map(move |run| {
            let skipped = index.saturating_sub(run.first.index) as usize;
            (skipped..run.extents.len()).map(|nth| run.entry(nth))
        })
    }

    pub(super) fn segments(&self) -> impl Iterator<Item = u64> {
        self.0.iter().map(|run| run.segment)
    }

    pub(super) fn push(&mut self, entry: StoredEntry) {
        let extent = Extent {
            offset: entry.place.offset,
            length: entry.place.length,
            payload_bytes: entry.payload_bytes,
        };
        match self.0.back_mut() {
            Some(run) if run.continues_with(&entry) => run.extents.push_back(extent),
            _ => self.0.push_back(Run {
                first: entry.position,
                segment: entry.place.segment,
                extents: VecDeque::from([extent]),
            }),
        }
    }

    pub(super) fn remove_first(&mut self) {
        let Some(run) = self.0.front_mut() else { return };
        run.extents.pop_front();
        run.first.index += 1;
        if run.extents.is_empty() {
            self.0.pop_front();
        }
    }

    pub(super) fn remove_last(&mut self) {
        let Some(run) = self.0.back_mut() else { return };
        run.extents.pop_back();
        if run.extents.is_empty() {
            self.0.pop_back();
        }
    }
}
