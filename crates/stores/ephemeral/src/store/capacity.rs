//! Counts instances and tombstones, and limits the number of instances.

use muster_model::Instance;
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// This much metadata, with the id that a client has chosen, counts as one more instance, so that the limit on instances also limits the memory.
const BYTES_OF_AN_INSTANCE: usize = 2_048;

/// Returns as how many further instances one counts.
pub(super) fn bulk(instance: &Instance) -> usize {
    (instance.metadata.bytes() + instance.own_id().map_or(0, str::len)) / BYTES_OF_AN_INSTANCE
}

pub(super) fn bulk_of_all<'a>(instances: impl IntoIterator<Item = &'a Arc<Instance>>) -> usize {
    instances.into_iter().map(|instance| bulk(instance)).sum()
}

/// Returns for how many more instances there must be room if `after` replaces `before`.
pub(super) fn room_for(before: Option<&Arc<Instance>>, after: &Instance) -> usize {
    usize::from(before.is_none()) + bulk(after).saturating_sub(bulk_of_all(before))
}

pub(crate) struct Capacity {
    pub(crate) instances_max: usize,
    instances: AtomicUsize,
    /// The [`bulk`] of the instances.
    bulk: AtomicUsize,
    tombstones: AtomicUsize,
    /// Instances that unfinished [`Reservation`]s may still add.
    reserved: AtomicUsize,
}

/// Capacity for the instances that a list adds, so that the store cannot become full in the middle of the list. What is
/// not used is returned on drop.
pub(crate) struct Reservation<'a> {
    capacity: &'a Capacity,
    left: Cell<usize>,
}

impl Capacity {
    pub(crate) fn new(instances_max: usize) -> Self {
        Self {
            instances_max,
            instances: AtomicUsize::new(0),
            bulk: AtomicUsize::new(0),
            tombstones: AtomicUsize::new(0),
            reserved: AtomicUsize::new(0),
        }
    }

    pub(crate) fn instances(&self) -> usize {
        self.instances.load(Ordering::Relaxed)
    }

    pub(crate) fn tombstones(&self) -> usize {
        self.tombstones.load(Ordering::Relaxed)
    }

    /// Whether a client may add this many instances.
    pub(crate) fn has_room(&self, instances: usize) -> bool {
        instances == 0 || self.fits(self.reserved.load(Ordering::Acquire) + instances)
    }

    /// Whether another member may add an instance. The limit is twice as high, because during a partition each side may
    /// have accepted as many instances as are allowed.
    pub(crate) fn has_room_for_merge(&self) -> bool {
        self.instances() < self.instances_max.saturating_mul(2)
    }

    /// Reserves capacity for new instances. Returns `None` if there is not enough.
    pub(crate) fn reserve(&self, instances: usize) -> Option<Reservation<'_>> {
        let reserved = self.reserved.fetch_add(instances, Ordering::AcqRel) + instances;
        let reservation = Reservation {
            capacity: self,
            left: Cell::new(instances),
        };
        (instances == 0 || self.fits(reserved)).then_some(reservation)
    }

    fn fits(&self, instances: usize) -> bool {
        self.used() + instances <= self.instances_max
    }

    /// What counts against `instances_max`.
    pub(crate) fn used(&self) -> usize {
        self.instances() + self.bulk.load(Ordering::Relaxed)
    }

    // Called after each write.

    pub(super) fn metadata_replaced(&self, before: Option<&Arc<Instance>>, after: Option<&Arc<Instance>>) {
        let (before, after) = (bulk_of_all(before), bulk_of_all(after));
        if before != after {
            self.bulk.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        }
    }

    pub(crate) fn instance_added(&self) {
        self.instances.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn tombstone_added(&self) {
        self.tombstones.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn tombstone_replaced(&self) {
        self.instances.fetch_add(1, Ordering::Relaxed);
        self.tombstones.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn instance_removed(&self) {
        self.tombstones.fetch_add(1, Ordering::Relaxed);
        self.instances.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn tombstone_dropped(&self) {
        self.tombstones.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Reservation<'_> {
    /// Uses the capacity of instances that are counted as added by now.
    pub(crate) fn use_up(&self, instances: usize) {
        let used = instances.min(self.left.get());
        self.left.set(self.left.get() - used);
        self.capacity.reserved.fetch_sub(used, Ordering::AcqRel);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.capacity.reserved.fetch_sub(self.left.get(), Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_capacity_is_exclusive_and_the_unused_part_is_released() {
        let capacity = Capacity::new(3);
        let reservation = capacity.reserve(2).unwrap();
        assert!(capacity.has_room(1) && !capacity.has_room(2));
        assert!(capacity.reserve(2).is_none(), "and a refusal reserves nothing");
        capacity.instance_added();
        reservation.use_up(1);
        assert!(capacity.reserve(1).is_some());
        assert!(capacity.reserve(2).is_none());
        drop(reservation);
        assert!(capacity.reserve(2).is_some());
        capacity.instance_added();
        capacity.instance_added();
        assert!(!capacity.has_room(1) && capacity.reserve(1).is_none());
        assert!(
            capacity.reserve(0).is_some(),
            "a list that adds nothing needs no capacity"
        );
    }
}
