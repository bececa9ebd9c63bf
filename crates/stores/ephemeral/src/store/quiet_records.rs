//! Lets the check of the leases skip records to which nothing can happen for a while. Each record that it reads is a cache miss.

use super::Store;
use super::digest::Leaf;
use super::record::{Record, prefetch};
use crate::time::MonotonicMs;
use crate::timing::CONNECTION_TIMEOUT;
use muster_membership::{Responsibility, View};
use std::sync::Arc;

/// The longest time for which a record without a shared renewal is skipped.
const QUIET_MS: u64 = 10_000;
/// After this time without a renewal, the records that share it are checked.
const OVERDUE_MS: u64 = CONNECTION_TIMEOUT.as_millis() as u64 - QUIET_MS;

/// When a record needs its next check, unless it is written or gets a beat before.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum NextCheck {
    Immediately,
    /// Its lease lasts at least until the end of the leaf's quiet time.
    AfterQuietTime,
    /// Its lease lasts as long as the renewal that it shares.
    WhenRenewalIsOverdue,
    /// A tombstone has no lease.
    Never,
}

impl NextCheck {
    fn of(record: &Record, shares_renewal: bool, quiet_until: MonotonicMs) -> Self {
        let lease = &record.lease;
        if !record.is_listed() {
            return Self::Never;
        }
        // Beats take no lock, so they could not wake an instance that lives by them.
        if !lease.is_held() {
            return Self::Immediately;
        }
        // The check reports beats, and counts silent instances for the brake.
        if lease.has_unreported_beat() || record.is_timed_out() {
            return Self::Immediately;
        }
        if shares_renewal {
            return Self::WhenRenewalIsOverdue;
        }
        match lease.due(quiet_until) {
            None => Self::AfterQuietTime,
            Some(_) => Self::Immediately,
        }
    }
}

fn is_current(renewed: MonotonicMs, now: MonotonicMs) -> bool {
    now.since_ms(renewed) < OVERDUE_MS
}

impl Leaf {
    /// Lets a check look at all records within [`QUIET_MS`].
    pub(super) fn check_all_soon(&mut self, now: MonotonicMs) {
        self.quiet_until.get_or_insert(MonotonicMs(now.0 + QUIET_MS));
    }

    /// Drops overdue renewals. If there was one, or if the quiet time is over, no record is quiet any more.
    fn wake_if_due(&mut self, now: MonotonicMs) {
        let renewals = self.renewals.len();
        self.renewals.retain(|(_, renewal)| is_current(renewal.seen(), now));
        let was_renewal_overdue = self.renewals.len() < renewals;
        let is_quiet_time_over = self.quiet_until.is_some_and(|until| now >= until);
        if was_renewal_overdue || is_quiet_time_over {
            self.quiet = 0;
            self.quiet_until = None;
        }
    }

    /// Moves a record to the quiet ones at the front. Records after `place` keep their places.
    fn make_quiet(&mut self, place: usize) {
        self.records.swap(self.quiet, place);
        self.quiet += 1;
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
    ///
    /// Invariant: a record is skipped only while its lease cannot end and it has no beat to report.
    pub(crate) fn check_leaf(&self, index: usize, now: MonotonicMs, mut visit: impl FnMut(&Arc<Record>)) -> usize {
        let leaf = &mut *self.leaves[index].lock();
        leaf.wake_if_due(now);
        let places = leaf.quiet..leaf.records.len();
        prefetch(&leaf.records[places.clone()]);
        let quiet_until = leaf.quiet_until.unwrap_or(MonotonicMs(now.0 + QUIET_MS));
        for place in places.clone() {
            let record = &leaf.records[place];
            visit(record);
            let shares_renewal = record.lease.renewed_together().is_some_and(|at| is_current(at, now));
            // A connection can take a lease without a write. Without its digest, the next renewal reads the leaf and finds the lease.
            if !shares_renewal
                && self.is_held_here(record)
                && let Some(own) = self.here().and_then(|here| leaf.renewal(here))
            {
                own.forget_digest();
            }
            match NextCheck::of(record, shares_renewal, quiet_until) {
                NextCheck::Immediately => {}
                NextCheck::AfterQuietTime => {
                    leaf.make_quiet(place);
                    leaf.quiet_until = Some(quiet_until);
                }
                NextCheck::WhenRenewalIsOverdue | NextCheck::Never => leaf.make_quiet(place),
            }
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
            prefetch(&leaf.records);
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
