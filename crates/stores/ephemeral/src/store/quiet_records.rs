//! Lets the check of the leases skip records to which nothing can happen for a while. Each record that it reads is a cache miss.

use super::Store;
use super::digest::Leaf;
use super::record::{Record, prefetch};
use crate::time::MonotonicMs;
use std::sync::Arc;

/// The longest time for which a record is skipped.
const QUIET_MS: u64 = 10_000;

impl Leaf {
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
    /// Calls `visit` under the lock of a leaf: for `all` its records, or for those that may need a check. Returns their number.
    pub(crate) fn check_leaf(
        &self,
        index: usize,
        all: bool,
        now: MonotonicMs,
        mut visit: impl FnMut(&Arc<Record>),
    ) -> usize {
        let leaf = &mut *self.leaves[index].lock();
        if all || now >= leaf.quiet_until {
            (leaf.quiet, leaf.quiet_until) = (0, MonotonicMs(now.0 + QUIET_MS));
        }
        let places = leaf.quiet..leaf.records.len();
        prefetch(&leaf.records[places.clone()]);
        for place in places.clone() {
            visit(&leaf.records[place]);
            if is_quiet(&leaf.records[place], leaf.quiet_until) {
                leaf.records.swap(leaf.quiet, place);
                leaf.quiet += 1;
            }
        }
        places.len()
    }
}

/// Beats take no lock, so an instance that lives by them is never quiet.
fn is_quiet(record: &Record, until: MonotonicMs) -> bool {
    let lease = &record.lease;
    !record.is_listed()
        || lease.is_held() && lease.due(until).is_none() && !lease.has_unreported_beat() && !record.is_timed_out()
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
                    .map(|leaf| store.check_leaf(leaf, false, at(seconds), report))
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
