//! What this node keeps for each other member: mainly the keys of changes that were not sent to it yet.
//!
//! Only keys are kept, not states. The sender looks the newest state up when it sends.

use crate::metrics;
use crate::time::MonotonicMs;
use muster_model::{MemberId, ServiceKey};
use parking_lot::{Mutex, RwLock};
use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use tokio::sync::Notify;

/// Largest number of traces that wait for one member. Further traces do not contain the pushes of that member.
pub(crate) const TRACES_MAX: usize = 1_024;

/// A service, and the context of a recorded request that has changed it.
pub(crate) type TracedChange = (ServiceKey, Arc<str>);

#[derive(Default)]
struct Pending {
    keys: HashSet<u64>,
    /// The same keys, the oldest first. So the instances of one request stay together.
    order: VecDeque<u64>,
    /// They go with the next batch.
    traces: Vec<TracedChange>,
    /// There were too many keys. They were dropped, and anti-entropy must find what this member lacks.
    overflowed: bool,
}

#[derive(Default)]
pub(crate) struct Peer {
    pub(crate) id: MemberId,
    keys_max: usize,
    pending: Mutex<Pending>,
    /// Wakes the sender.
    pub(crate) send_now: Notify,
    /// Starts a comparison of the stores.
    pub(crate) compare_now: Notify,
    /// Held while a batch is in flight, so that a node that stops can wait for it.
    pub(crate) sending: tokio::sync::Mutex<()>,
    /// When the stores were last equal, or the member was last down. G4 counts the time for a repair from the end of a fault.
    diverged_since: AtomicU64,
    pub(crate) beat_reports_in_flight: AtomicUsize,
    /// This node has completed a comparison with it.
    pub(crate) was_compared: AtomicBool,
    /// It is no longer a member. Its tasks end.
    pub(crate) removed: AtomicBool,
}

impl Peer {
    fn new(id: MemberId, keys_max: usize, now: MonotonicMs) -> Self {
        Self {
            id,
            keys_max,
            diverged_since: AtomicU64::new(now.0),
            ..Self::default()
        }
    }

    /// Adds keys of changed records and wakes the sender.
    pub(crate) fn enqueue(&self, hashes: impl IntoIterator<Item = u64>) {
        self.requeue(hashes);
        self.send_now.notify_one();
    }

    /// Adds keys without waking the sender. If there are too many, drops all of them and starts a comparison instead.
    pub(crate) fn requeue(&self, hashes: impl IntoIterator<Item = u64>) {
        let mut pending = self.pending.lock();
        if !pending.overflowed {
            for hash in hashes {
                if pending.keys.insert(hash) {
                    pending.order.push_back(hash);
                }
            }
        }
        drop(pending);
        self.overflow_above(self.keys_max);
    }

    /// Drops all keys and starts a comparison, if more than `keys_max` wait.
    pub(crate) fn overflow_above(&self, keys_max: usize) {
        let mut pending = self.pending.lock();
        if pending.keys.len() > keys_max {
            (pending.keys, pending.order) = Default::default();
            pending.overflowed = true;
            metrics::COPIES_OVERFLOWED.inc();
            self.compare_now.notify_one();
        }
    }

    /// Removes up to `count` keys and returns them.
    pub(crate) fn take(&self, count: usize) -> Vec<u64> {
        let mut pending = self.pending.lock();
        if pending.keys.len() <= count {
            pending.keys = HashSet::new();
            return std::mem::take(&mut pending.order).into();
        }
        let taken: Vec<u64> = pending.order.drain(..count).collect();
        for hash in &taken {
            pending.keys.remove(hash);
        }
        taken
    }

    /// Adds the traces of changes whose keys follow.
    pub(crate) fn add_traces(&self, traces: &[TracedChange]) {
        let mut pending = self.pending.lock();
        let room = TRACES_MAX.saturating_sub(pending.traces.len());
        pending.traces.extend(traces.iter().take(room).cloned());
    }

    pub(crate) fn take_traces(&self) -> Vec<TracedChange> {
        std::mem::take(&mut self.pending.lock().traces)
    }

    pub(crate) fn pending(&self) -> usize {
        self.pending.lock().keys.len()
    }

    /// Returns whether keys were dropped since the last call. Called before a comparison, so that keys that are dropped
    /// during the comparison start another one.
    pub(crate) fn take_overflowed(&self) -> bool {
        std::mem::take(&mut self.pending.lock().overflowed)
    }

    pub(crate) fn has_overflowed(&self) -> bool {
        self.pending.lock().overflowed
    }

    pub(crate) fn set_overflowed(&self) {
        self.pending.lock().overflowed = true;
    }

    /// Called when the stores are equal, and while the member is down.
    pub(crate) fn reset_divergence(&self, now: MonotonicMs) {
        self.diverged_since.fetch_max(now.0, Ordering::AcqRel);
    }

    /// Returns how long the member has been alive without a comparison that found the stores equal.
    pub(crate) fn divergence_ms(&self, now: MonotonicMs) -> u64 {
        now.since_ms(MonotonicMs(self.diverged_since.load(Ordering::Acquire)))
    }
}

/// All other members.
#[derive(Default)]
pub(crate) struct Peers(RwLock<Arc<Vec<Arc<Peer>>>>);

impl Peers {
    pub(crate) fn all(&self) -> Arc<Vec<Arc<Peer>>> {
        self.0.read().clone()
    }

    /// Replaces the list of members. Returns those that are new.
    pub(crate) fn set(&self, ids: &[MemberId], keys_max: usize, now: MonotonicMs) -> Vec<Arc<Peer>> {
        let mut peers = self.0.write();
        for peer in peers.iter().filter(|peer| !ids.contains(&peer.id)) {
            peer.removed.store(true, Ordering::Release);
            peer.send_now.notify_one();
            peer.compare_now.notify_one();
        }
        let mut new = Vec::new();
        let next = ids
            .iter()
            .map(|id| match peers.iter().find(|peer| peer.id == *id) {
                Some(peer) => peer.clone(),
                None => {
                    let peer = Arc::new(Peer::new(*id, keys_max, now));
                    new.push(peer.clone());
                    peer
                }
            })
            .collect();
        *peers = Arc::new(next);
        new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_many_pending_keys_are_dropped_and_left_to_anti_entropy() {
        let peer = Peer::new(MemberId(2), 10, MonotonicMs(0));
        peer.enqueue(0..11);
        assert_eq!((peer.pending(), peer.has_overflowed()), (0, true));
        peer.enqueue([1]);
        assert_eq!(peer.pending(), 0, "no key is added before the next comparison");
        assert!(peer.take_overflowed());
        peer.enqueue([1]);
        assert_eq!(peer.take(5), [1]);
    }
}
