//! Limits the number of tombstones: when there are too many, the oldest are dropped.

use super::digest::minute_of;
use super::record::Version;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

/// The tombstones in the order in which they were written here.
pub(crate) struct Tombstones {
    max: usize,
    /// Key hash and version. Contains old entries, too: the key may have been registered again since.
    order: Mutex<VecDeque<(u64, Version)>>,
    /// The first minute from which on no tombstone was dropped early.
    complete_from_minute: AtomicU64,
}

impl Tombstones {
    pub(crate) fn new(max: usize) -> Self {
        Self {
            max,
            order: Mutex::default(),
            complete_from_minute: AtomicU64::new(0),
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.order.lock().len() >= self.max
    }

    pub(crate) fn push(&self, hash: u64, version: Version) {
        self.order.lock().push_back((hash, version));
    }

    /// Removes the oldest entry if there are too many, and returns it. The caller drops its tombstone.
    pub(crate) fn pop_excess(&self) -> Option<(u64, Version)> {
        let mut order = self.order.lock();
        if order.len() <= self.max {
            return None;
        }
        order.pop_front()
    }

    /// Records that a tombstone was dropped early. Tombstones of its minute can no longer be compared with other
    /// members.
    pub(crate) fn dropped_early(&self, version: Version) {
        self.complete_from_minute
            .fetch_max(minute_of(version.stamp) + 1, Ordering::AcqRel);
    }

    pub(crate) fn complete_from_minute(&self) -> u64 {
        self.complete_from_minute.load(Ordering::Acquire)
    }

    /// Removes the entries from before `minute`. Their tombstones are dropped because of their age.
    pub(crate) fn forget_before(&self, minute: u64) {
        let mut order = self.order.lock();
        while order
            .front()
            .is_some_and(|(_, version)| minute_of(version.stamp) < minute)
        {
            order.pop_front();
        }
        if order.len() < order.capacity() / 4 {
            order.shrink_to_fit();
        }
    }
}
