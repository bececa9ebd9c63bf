//! Releases that wait, because the client may register at another node, or a standby may take the lease.

use super::record::Version;
use crate::time::MonotonicMs;
use parking_lot::Mutex;
use std::collections::HashMap;

/// Why the holder of a lease has given it up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Departure {
    /// The client may connect again, and then keeps the edits of operators.
    ConnectionEnded,
    /// The next registration begins without the edits of operators.
    Deregistered,
}

pub(super) struct DelayedRelease {
    pub(super) registration: Version,
    pub(super) due: MonotonicMs,
    pub(super) departure: Departure,
}

/// By key hash, so an instance has one entry at most.
#[derive(Default)]
pub(super) struct DelayedReleases(Mutex<HashMap<u64, DelayedRelease>>);

impl DelayedReleases {
    pub(super) fn add(&self, hash: u64, release: DelayedRelease) {
        self.0.lock().insert(hash, release);
    }

    pub(super) fn take_due(&self, now: MonotonicMs) -> Vec<(u64, DelayedRelease)> {
        let mut delayed = self.0.lock();
        let due = delayed.extract_if(|_, release| release.due <= now).collect();
        if delayed.is_empty() {
            delayed.shrink_to_fit();
        }
        due
    }
}
