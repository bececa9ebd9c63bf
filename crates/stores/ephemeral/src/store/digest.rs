//! Leaves: parts of the key space, each with its records and a digest that is updated with every write.

use super::lease::Renewal;
use super::record::{Holder, InstanceState, Record};
use crate::time::MonotonicMs;
use muster_model::Stamp;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Number of leaves. When two members differ in a leaf, they exchange the list of its records. So the leaves are small:
/// of a million instances each has 244.
///
/// The unit tests of this crate have fewer leaves. They simulate hours, and a node locks every leaf several times a second.
pub(crate) const LEAVES: usize = if cfg!(test) { 64 } else { 4_096 };

/// Returns the leaf of a key: the upper bits of its hash.
pub(crate) fn leaf_of(hash: u64) -> usize {
    (hash >> (u64::BITS - LEAVES.ilog2())) as usize
}

/// Returns the minute of a write. Tombstones have one digest for each minute, and members compare only minutes that
/// both still keep. So a member that drops its old tombstones first does not differ from the others.
pub(crate) fn minute_of(stamp: Stamp) -> u64 {
    stamp.millis() / 60_000
}

/// The records of one leaf. Every write to one of them happens under the lock of the leaf.
#[derive(Default)]
pub(crate) struct Leaf {
    pub(crate) records: Vec<Arc<Record>>,
    /// The first records need no check of their leases until they are written, until `quiet_until`, or until a renewal is overdue.
    pub(super) quiet: usize,
    pub(super) quiet_until: Option<MonotonicMs>,
    /// One for each member that has lately renewed leases in this leaf.
    pub(super) renewals: Vec<(Holder, Arc<Renewal>)>,
    /// The epoch of a view, and the number of instances for which this node is responsible in it. `None` after a write.
    pub(super) responsible: Option<(u64, usize)>,
    /// The hashes of the records that were written since all were saved. `None` if they never were, or if there are too many.
    pub(super) unsaved: Option<Vec<u64>>,
    /// Digest of the listed instances.
    listed: u64,
    /// Digest of the [details](InstanceState::details) of the listed instances. Only members of the previous release ask for it.
    details: u64,
    /// Digests of the tombstones, by minute. There are few minutes, so a list is enough.
    tombstones: Vec<(u64, u64)>,
}

impl Leaf {
    pub(super) fn renewal(&self, holder: Holder) -> Option<&Arc<Renewal>> {
        let found = self.renewals.iter().find(|(known, _)| *known == holder);
        found.map(|(_, renewal)| renewal)
    }

    /// Adds a state to the digest, or removes it: with XOR both are the same operation.
    pub(crate) fn toggle(&mut self, hash: u64, state: &InstanceState) {
        self.responsible = None;
        if let Some(renewal) = state.held_by.and_then(|holder| self.renewal(holder)) {
            renewal.forget_digest();
        }
        let digest = state.digest(hash);
        if !state.is_tombstone() {
            self.listed ^= digest;
            self.details ^= xxh3_64_with_seed(&[state.details()], digest);
            return;
        }
        let minute = minute_of(state.version.stamp);
        match self.tombstones.iter().position(|(at, _)| *at == minute) {
            Some(index) => {
                self.tombstones[index].1 ^= digest;
                if self.tombstones[index].1 == 0 {
                    self.tombstones.swap_remove(index);
                }
            }
            None => self.tombstones.push((minute, digest)),
        }
    }

    /// Returns the digest of the listed instances.
    pub(crate) fn listed(&self) -> u64 {
        self.listed
    }

    /// Returns the digest of the listed instances and of the tombstones from `from_minute` on.
    pub(crate) fn digest(&self, from_minute: u64, with_details: bool) -> u64 {
        let details = if with_details { self.details } else { 0 };
        self.tombstones
            .iter()
            .filter(|(minute, _)| *minute >= from_minute)
            .fold(self.listed ^ details, |sum, (_, digest)| sum ^ digest)
    }

    /// Whether there are tombstones from before `minute`.
    pub(crate) fn has_tombstones_before(&self, minute: u64) -> bool {
        self.tombstones.iter().any(|(at, _)| *at < minute)
    }
}
