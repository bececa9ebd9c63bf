//! The store of this node: a map from service and address to the newest write. Synchronous; the time is an argument.
//!
//! A key has one [`Record`]: its replicated [`InstanceState`] and its lease. The state is either an instance or a tombstone. Of
//! two states every member keeps the one with the higher [`Rank`](record::Rank), so all members end with the same one.
//!
//! - [`local_writes`]: registrations, beats, edits, deregistrations and ended leases.
//! - [`publishing`] and [`connection_leases`]: instances whose lease is a client connection.
//! - [`renewals`]: renews all leases that one member holds in a leaf at once.
//! - [`replicas`]: addresses that several connections publish.
//! - [`silent_clients`]: instances whose client does not answer on its connection.
//! - [`merge`]: writes of other members. [`order`] has the table that says which of two states wins.
//! - [`refutation`]: writes of other members that this node knows to be wrong.
//! - [`listing`]: the instances of a service, as queries return them.
//! - [`digest`]: hashes over parts of the store, by which members find out that they differ.

pub(crate) mod capacity;
pub(crate) mod connection_leases;
mod delayed_releases;
pub(crate) mod digest;
pub(crate) mod lease;
mod listing;
pub(crate) mod local_writes;
pub(crate) mod merge;
mod moves;
mod order;
mod publications;
pub(crate) mod publishing;
mod quiet_records;
pub(crate) mod record;
mod refutation;
mod renewals;
mod replicas;
mod silent_clients;
mod standbys;
mod succession;
mod superseded;
mod tombstones;
mod unsaved;

use crate::error::Error;
use crate::time::{MonotonicMs, ms};
use capacity::Capacity;
use delayed_releases::DelayedReleases;
use digest::{LEAVES, Leaf, leaf_of, minute_of};
use lease::{Lease, lease_timings};
use listing::Listings;
use muster_membership::View;
use muster_model::{
    BeatTimings, ChangeCause, ClientId, Instance, InstanceChange, InstanceKey, MemberId, Replaced, ServiceKey, Stamp,
};
use muster_runtime::HybridClock;
use parking_lot::{Mutex, MutexGuard};
use publications::Publications;
use record::{Body, Holder, InstanceState, NO_STAMP, Record, Removal, Version, key_hash};
use standbys::Standbys;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use superseded::Superseded;
use tombstones::Tombstones;

/// Tombstones are kept two minutes longer than members compare them, so that no member compares one that another has
/// dropped.
const TOMBSTONE_SPARE_MINUTES: u64 = 2;

/// A write that has changed the store.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Applied {
    pub(crate) service: ServiceKey,
    pub(crate) hash: u64,
    pub(crate) version: Version,
    /// What has changed in the list of the service. `None` if the write has changed only the version or the holder.
    pub(crate) change: Option<InstanceChange>,
}

impl Applied {
    fn new(record: &Record, state: &InstanceState, before: Option<&InstanceState>) -> Self {
        let change = state.event_after(before).map(|(event, cause)| InstanceChange {
            id: state.version.id(),
            stamp: state.version.stamp,
            service: record.service.clone(),
            instance: record.key.clone(),
            event,
            cause,
            editor: state
                .listed()
                .and_then(|listed| listed.edited.as_ref())
                .filter(|_| cause == ChangeCause::Edit)
                .map(|edited| edited.by.name.clone()),
            replaced: before
                .and_then(InstanceState::listed)
                .zip(state.listed())
                .and_then(|(before, after)| Replaced::between(before, after)),
        });
        Self {
            service: record.service.clone(),
            hash: record.hash,
            version: state.version,
            change,
        }
    }

    /// Whether the list of the service has changed.
    pub(crate) fn is_visible(&self) -> bool {
        self.change.is_some()
    }
}

pub(crate) struct Store {
    pub(crate) local: MemberId,
    pub(crate) hybrid: HybridClock,
    pub(crate) capacity: Capacity,
    tombstone_kept: Duration,
    tombstones: Tombstones,
    /// The records of all leaves, for reading without a lock.
    index: papaya::HashMap<u64, Arc<Record>>,
    /// Own the records. Every write to a key happens under the lock of its leaf, which is held for a few lines.
    leaves: Box<[Mutex<Leaf>]>,
    pub(crate) listings: Listings,
    pub(crate) publications: Publications,
    pub(crate) superseded: Superseded,
    standbys: Standbys,
    delayed_releases: DelayedReleases,
    /// Number of writes.
    writes: AtomicU64,
    /// The [`MonotonicMs`] at which the node has begun to serve. A lease from before that may only come from a snapshot file.
    pub(crate) opened: AtomicU64,
}

impl Store {
    pub(crate) fn new(local: MemberId, hybrid: HybridClock, instances_max: usize, tombstone_kept: Duration) -> Self {
        Self {
            local,
            hybrid,
            capacity: Capacity::new(instances_max),
            tombstone_kept,
            tombstones: Tombstones::new(instances_max),
            index: papaya::HashMap::new(),
            leaves: (0..LEAVES).map(|_| Mutex::default()).collect(),
            listings: Listings::default(),
            publications: Publications::new(instances_max),
            superseded: Superseded::default(),
            standbys: Standbys::default(),
            delayed_releases: DelayedReleases::default(),
            writes: AtomicU64::new(0),
            opened: AtomicU64::new(0),
        }
    }

    pub(crate) fn instance(&self, service: &ServiceKey, key: &InstanceKey) -> Option<Arc<Instance>> {
        self.record(key_hash(service, key))
            .filter(|record| record.is(service, key))?
            .listed()
    }

    pub(crate) fn instances(&self, service: &ServiceKey) -> Vec<Arc<Instance>> {
        self.listings.instances(service)
    }

    pub(crate) fn services(&self) -> Vec<ServiceKey> {
        self.listings.services()
    }

    /// Returns a number that grows with every write.
    pub(crate) fn writes(&self) -> u64 {
        self.writes.load(Ordering::Acquire)
    }

    /// Returns the digest of all listed instances.
    pub(crate) fn digest(&self) -> u64 {
        self.leaves.iter().fold(0, |sum, leaf| sum ^ leaf.lock().listed())
    }

    /// Returns the digest of each leaf, without tombstones from before `from_minute`.
    pub(crate) fn leaf_digests(&self, from_minute: u64, with_details: bool) -> Vec<u64> {
        let digest = |leaf: &Mutex<Leaf>| leaf.lock().digest(from_minute, with_details);
        self.leaves.iter().map(digest).collect()
    }

    /// Returns the first minute whose tombstones this node can compare with other members now.
    pub(crate) fn first_compared_minute(&self) -> u64 {
        self.first_young_minute().max(self.complete_from_minute())
    }

    /// Returns the first minute from which on this node has dropped no tombstone because there were too many.
    pub(crate) fn complete_from_minute(&self) -> u64 {
        self.tombstones.complete_from_minute()
    }

    /// Returns the first minute whose tombstones are not too old to be compared.
    fn first_young_minute(&self) -> u64 {
        let kept_ms = ms(self.tombstone_kept);
        minute_of(Stamp::from_millis(self.hybrid.now_ms().saturating_sub(kept_ms))) + 1
    }

    pub(crate) fn record(&self, hash: u64) -> Option<Arc<Record>> {
        self.index.pin().get(&hash).cloned()
    }

    /// Returns all records with their [positions](Record::position), in that order.
    pub(crate) fn in_order(&self) -> Vec<(u64, Arc<Record>)> {
        let mut all = Vec::new();
        for leaf in 0..LEAVES {
            self.for_each_of_leaf(leaf, |record| all.push((record.position(), record.clone())));
        }
        all.sort_unstable_by_key(|(position, _)| *position);
        all
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn records_of_leaf(&self, index: usize) -> Vec<Arc<Record>> {
        self.leaves
            .get(index)
            .map_or_else(Vec::new, |leaf| leaf.lock().records.clone())
    }

    /// Calls `visit` for each record of a leaf, under the lock of the leaf. `visit` must be short.
    pub(crate) fn for_each_of_leaf(&self, index: usize, mut visit: impl FnMut(&Arc<Record>)) {
        let leaf = self.leaves[index].lock();
        record::prefetch(&leaf.records);
        for record in &leaf.records {
            visit(record);
        }
    }

    /// Renews leases, because another member has seen their clients at these times.
    pub(crate) fn renew_leases_to(&self, seen: impl Iterator<Item = (u64, MonotonicMs)>) {
        let index = self.index.pin();
        // In two passes, so that the processor waits for several records at a time.
        let found: Vec<_> = seen
            .filter_map(|(hash, seen)| Some((&**index.get(&hash)?, seen)))
            .collect();
        for (record, seen) in found.into_iter().filter(|(record, _)| record.is_listed()) {
            record.lease.renew_to(seen);
        }
    }

    /// Drops the tombstones of a leaf that are too old to be compared by any member.
    pub(crate) fn drop_old_tombstones(&self, index: usize) {
        let before = self.first_young_minute().saturating_sub(TOMBSTONE_SPARE_MINUTES);
        let mut leaf = self.leaves[index].lock();
        if !leaf.has_tombstones_before(before) {
            return;
        }
        let mut dropped = Vec::new();
        leaf.records.retain(|record| {
            let state = record.state();
            let old = state.is_tombstone() && minute_of(state.version.stamp) < before;
            if old {
                dropped.push((record.hash, state));
            }
            !old
        });
        leaf.records.shrink_to_fit();
        for (hash, state) in &dropped {
            self.forget(&mut leaf, *hash, state);
        }
        drop(leaf);
        self.tombstones.forget_before(before);
    }

    /// Drops the oldest tombstones if there are more than allowed. Called after writes, when no leaf is locked.
    ///
    /// If another member has missed the removal, its copy may list the instance again until its lease ends.
    pub(crate) fn drop_excess_tombstones(&self) {
        while let Some((hash, version)) = self.tombstones.pop_excess() {
            let mut leaf = self.leaf(hash);
            // The key may have been written again since.
            let Some(index) = leaf
                .records
                .iter()
                .position(|record| record.hash == hash && record.version() == version)
            else {
                continue;
            };
            let state = leaf.records.swap_remove(index).state();
            self.forget(&mut leaf, hash, &state);
            self.tombstones.dropped_early(version);
        }
    }

    /// Removes a tombstone from everything but the records of its leaf.
    fn forget(&self, leaf: &mut Leaf, hash: u64, state: &InstanceState) {
        leaf.quiet = 0;
        leaf.toggle(hash, state);
        self.index.pin().remove(&hash);
        self.capacity.tombstone_dropped();
    }

    /// Gives the records of a leaf whose versions lie in the future a new version.
    pub(crate) fn correct_versions(&self, index: usize) -> Vec<Applied> {
        let mut leaf = self.leaves[index].lock();
        let records = leaf.records.iter();
        let wrong: Vec<_> = records
            .filter(|record| !self.hybrid.is_plausible(record.version().stamp))
            .cloned()
            .collect();
        wrong
            .iter()
            .map(|record| self.replace(&mut leaf, record, self.with_new_version(record.state())))
            .collect()
    }

    // The parts of every write.

    fn leaf(&self, hash: u64) -> MutexGuard<'_, Leaf> {
        self.leaves[leaf_of(hash)].lock()
    }

    fn next_version(&self) -> Version {
        Version {
            stamp: self.hybrid.tick(),
            origin: self.local,
        }
    }

    /// Returns a write that begins a life: a registration or a deregistration.
    fn next_state(&self, body: Body, held_by: Option<Holder>) -> InstanceState {
        InstanceState::new(self.next_version(), body, held_by)
    }

    /// Returns a write that continues the life of `before`. It cannot undo a registration or deregistration that this node has not
    /// heard of yet.
    fn continued(&self, before: &InstanceState, body: Body, held_by: Option<Holder>) -> InstanceState {
        InstanceState {
            continues: before.life(),
            extension: before.extension.clone(),
            ..self.next_state(body, held_by)
        }
    }

    fn with_new_version(&self, state: InstanceState) -> InstanceState {
        let version = self.next_version();
        let body = match state.body {
            Body::Tombstone(Removal::Released(mut release)) => {
                release.registration = version;
                Body::Tombstone(Removal::Released(release))
            }
            body => body,
        };
        let continues = Some(state.continues).filter(|life| self.hybrid.is_plausible(*life));
        InstanceState {
            version,
            body,
            continues: continues.unwrap_or(NO_STAMP),
            ..state
        }
    }

    /// Returns this node as the holder of a lease.
    pub(crate) fn here(&self) -> Option<Holder> {
        Holder::new(self.local)
    }

    fn full(&self) -> Error {
        Error::Full {
            instances_max: self.capacity.instances_max,
        }
    }

    /// Writes a state to a key. `known` is the record of the key, if it has one. `seen` is when the client was last
    /// seen; for a tombstone it is what the removal is based on.
    #[allow(clippy::too_many_arguments, reason = "the parts of one record")]
    fn put(
        &self,
        leaf: &mut Leaf,
        known: Option<Arc<Record>>,
        service: &ServiceKey,
        key: InstanceKey,
        hash: u64,
        state: InstanceState,
        seen: MonotonicMs,
    ) -> Applied {
        if let Some(record) = known {
            if record.is_listed() && !state.is_tombstone() {
                record.lease.renew_to(seen);
            } else {
                record.lease.reset_to(seen);
            }
            return self.replace(leaf, &record, state);
        }
        let service = self.listings.shared_key(service);
        let timings = state.listed().map_or_else(BeatTimings::default, |listed| {
            lease_timings(listed, state.held_by.is_some())
        });
        let client_hash = View::hash_of(ClientId::of_address(&key).as_str());
        let lease = Lease::new(timings, seen);
        lease.set_held(state.held_by.is_some());
        let record = Arc::new(Record::new(
            service.clone(),
            key,
            hash,
            client_hash,
            lease,
            state.clone(),
        ));
        leaf.toggle(hash, &state);
        leaf.note_unsaved(hash);
        leaf.records.push(record.clone());
        let applied = Applied::new(&record, &state, None);
        self.index.pin().insert(hash, record);
        self.writes.fetch_add(1, Ordering::AcqRel);
        match &state.body {
            Body::Listed(instance) => {
                self.capacity.instance_added();
                self.capacity.metadata_replaced(None, Some(instance));
                self.listings.put(&service, instance.clone());
            }
            Body::Tombstone(_) => {
                self.capacity.tombstone_added();
                self.tombstones.push(hash, state.version);
            }
        }
        applied
    }

    /// Replaces the state of a record. `leaf` is the record's leaf.
    fn replace(&self, leaf: &mut Leaf, record: &Arc<Record>, state: InstanceState) -> Applied {
        let (hash, version) = (record.hash, state.version);
        leaf.toggle(hash, &state);
        let before = record.replace(state.clone());
        leaf.toggle(hash, &before);
        leaf.watch(record);
        leaf.note_unsaved(hash);
        self.writes.fetch_add(1, Ordering::AcqRel);
        let applied = Applied::new(record, &state, Some(&before));
        self.capacity.metadata_replaced(before.listed(), state.listed());
        match (before.listed(), &state.body) {
            (earlier, Body::Listed(instance)) => {
                record
                    .lease
                    .set_timings(lease_timings(instance, state.held_by.is_some()));
                record.lease.set_held(state.held_by.is_some());
                let here = self.here();
                if let Some(connection) = record.lease.connection()
                    && before.held_by == here
                    && state.held_by != here
                {
                    self.stand_by(record, connection);
                }
                if earlier.is_none() {
                    self.capacity.tombstone_replaced();
                }
                if applied.is_visible() {
                    self.listings.put(&record.service, instance.clone());
                }
            }
            (earlier, Body::Tombstone(_)) => {
                self.unpublish_everywhere(record);
                self.forget_standby(record);
                self.tombstones.push(hash, version);
                if earlier.is_some() {
                    self.capacity.instance_removed();
                    self.listings.remove(&record.service, &record.key);
                }
            }
        }
        applied
    }

    /// Removes an instance from the publications of all connections. The caller holds the lock of the record's leaf.
    fn unpublish_everywhere(&self, record: &Record) {
        if let Some(newest) = record.lease.connection() {
            record.lease.set_connection(None);
            self.publications
                .remove_key(record.hash, newest, &record.service, &record.key);
        }
    }
}
