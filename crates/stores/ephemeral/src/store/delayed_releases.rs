//! Releases that wait, because the client may register at another node.

use super::record::Version;
use crate::time::MonotonicMs;
use parking_lot::Mutex;
use std::collections::HashMap;

/// The registrations that are released later, and when. By key hash, so an instance has one entry at most.
#[derive(Default)]
pub(super) struct DelayedReleases(Mutex<HashMap<u64, (Version, MonotonicMs)>>);

impl DelayedReleases {
    pub(super) fn add(&self, hash: u64, registration: Version, due: MonotonicMs) {
        self.0.lock().insert(hash, (registration, due));
    }

    pub(super) fn take_due(&self, now: MonotonicMs) -> Vec<(u64, (Version, MonotonicMs))> {
        let mut delayed = self.0.lock();
        let due = delayed.extract_if(|_, (_, due)| *due <= now).collect();
        if delayed.is_empty() {
            delayed.shrink_to_fit();
        }
        due
    }
}
