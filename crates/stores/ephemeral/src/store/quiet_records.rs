//! Lets the check of the leases skip records to which nothing can happen for a while. Each record that it reads is a cache miss.

use super::Store;
use super::digest::Leaf;
use super::record::{Record, prefetch};
use crate::time::MonotonicMs;
use muster_membership::{Responsibility, View};
use std::sync::Arc;

/// The longest time for which a record without a shared renewal is skipped.
const QUIET_MS: u64 = 10_000;
/// After this time without a renewal, the records that share it are checked. Their leases last 30 s.
const OVERDUE_MS: u64 = 20_000;

impl Leaf {
    /// Lets a check look at all records within [`QUIET_MS`].
    pub(super) fn check_all_soon(&mut self, now: MonotonicMs) {
        self.quiet_until.get_or_insert(MonotonicMs(now.0 + QUIET_MS));
    }

    /// Lets the next check look at a record.
    pub(super) fn watch(&mut self, record: &Arc<Record>) {
        if let Some(place) = self.records[..self.quiet]
            .iter()
            .position(|quiet| Arc::ptr_eq(quiet, record))
        {
            self.quiet -= 1;
            self.records.swap(place, self.quiet);
        }
    }
}

impl Store {
    /// Calls `visit` under the lock of a leaf, for the records that may need a check. Returns their number.
    pub(crate) fn check_leaf(&self, index: usize, now: MonotonicMs, mut visit: impl FnMut(&Arc<Record>)) -> usize {
        let leaf = &mut *self.leaves[index].lock();
        let is_current = |seen: MonotonicMs| now.since_ms(seen) < OVERDUE_MS;
        let renewals = leaf.renewals.len();
        leaf.renewals.retain(|(_, renewal)| is_current(renewal.seen()));
        if leaf.renewals.len() < renewals || leaf.quiet_until.is_some_and(|until| now >= until) {
            (leaf.quiet, leaf.quiet_until) = (0, None);
        }
        let places = leaf.quiet..leaf.records.len();
        prefetch(&leaf.records[places.clone()]);
        let (until, mut is_limited) = (leaf.quiet_until.unwrap_or(MonotonicMs(now.0 + QUIET_MS)), false);
        for place in places.clone() {
            let record = &leaf.records[place];
            visit(record);
            let lease = &record.lease;
            let is_shared = lease.renewed_together().is_some_and(is_current);
            // A connection can take a lease without a write.
            if !is_shared
                && self.is_held_here(record)
                && let Some(own) = self.here().and_then(|here| leaf.renewal(here))
            {
                own.forget_digest();
            }
            // Beats take no lock, so an instance that lives by them is never quiet.
            let is_calm = lease.is_held() && !lease.has_unreported_beat() && !record.is_timed_out();
            if !record.is_listed() || is_calm && (is_shared || lease.due(until).is_none()) {
                is_limited |= record.is_listed() && !is_shared;
                leaf.records.swap(leaf.quiet, place);
                leaf.quiet += 1;
            }
        }
        if is_limited {
            leaf.check_all_soon(now);
        }
        places.len()
    }

    /// Returns the number of instances in a leaf for which this node is responsible.
    pub(crate) fn count_responsible(&self, index: usize, view: &View) -> usize {
        if !view.quorum {
            return 0;
        }
        let leaf = &mut *self.leaves[index].lock();
        let known = leaf.responsible.filter(|(epoch, _)| *epoch == view.epoch);
        let count = known.map(|(_, count)| count).unwrap_or_else(|| {
            let listed = leaf.records.iter().filter(|record| record.is_listed());
            let own = listed.filter(|record| view.responsible_for_hash(record.client_hash) == Responsibility::Here);
            own.count()
        });
        leaf.responsible = Some((view.epoch, count));
        count
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::digest::LEAVES;
    use crate::tests::cluster::{instance, key, service};
    use muster_model::{ConnectionId, MemberId};
    use muster_runtime::{Clock, HybridClock};
    use std::time::Duration;

    #[test]
    fn an_instance_of_a_connection_is_skipped_until_it_beats_changes_or_may_expire() {
        let store = Store::new(
            MemberId(1),
            HybridClock::new(Clock::system()),
            10,
            Duration::from_secs(600),
        );
        let (s, at) = (service("a"), |seconds: u64| MonotonicMs((1 << 40) + seconds * 1_000));
        let report = |record: &Arc<Record>| {
            _ = (
                record.lease.take_unreported_beat(),
                record.lease.take_unreported_client_beat(),
            )
        };
        let twice = |seconds| {
            [(); 2].map(|()| {
                (0..LEAVES)
                    .map(|leaf| store.check_leaf(leaf, at(seconds), report))
                    .sum::<usize>()
            })
        };
        store.publish(ConnectionId(1), &s, vec![instance(1)], at(0)).1.unwrap();
        assert_eq!(twice(0), [1, 0]);
        store.beat(&s, &key(1), at(1));
        assert_eq!(twice(1), [1, 0]);
        assert_eq!(twice(25), [1, 1]);
        store.deregister(&s, &key(1), at(25));
        assert_eq!(twice(25), [1, 0]);
        store.register(&s, instance(1), at(25)).unwrap();
        assert_eq!(twice(25), [1, 1]);
    }
}
