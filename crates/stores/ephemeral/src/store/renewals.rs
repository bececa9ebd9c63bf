//! Renews all leases that the connections of one member hold in a leaf, with one write.
//!
//! The holder sends a digest of these instances. A member that has the same ones lets their leases share a
//! [`Renewal`](super::lease::Renewal). While none of them is written, further renewals read no record.

use super::Store;
use super::digest::Leaf;
use super::record::{Holder, Record, prefetch};
use crate::time::MonotonicMs;

impl Store {
    /// Whether an open connection to this node is the lease.
    pub(super) fn is_held_here(&self, record: &Record) -> bool {
        record.lease.connection().is_some() && record.is_listed() && record.held_by() == self.here()
    }

    /// Renews the leases of the connections to this node in a leaf. Returns their digest, if there are any.
    pub(crate) fn renew_own(&self, index: usize, now: MonotonicMs) -> Option<u64> {
        let leaf = &mut *self.leaves[index].lock();
        let here = self.here().filter(|_| !leaf.records.is_empty())?;
        leaf.renew(here, None, now, |record| self.is_held_here(record))
            .filter(|digest| *digest != 0)
    }

    /// Renews the leases that `holder` holds in a leaf, if they have this digest. Returns whether they have.
    pub(crate) fn renew_held(&self, index: usize, holder: Holder, digest: u64, seen: MonotonicMs) -> bool {
        let is_meant =
            |record: &Record| record.is_listed() && record.lease.is_held() && record.held_by() == Some(holder);
        let leaf = &mut *self.leaves[index].lock();
        leaf.renew(holder, Some(digest), seen, is_meant).is_some()
    }

    /// Lets the next report of beats name each instance that a connection to this node holds in a leaf.
    pub(crate) fn renew_singly(&self, index: usize, now: MonotonicMs) {
        let leaf = &mut *self.leaves[index].lock();
        for place in 0..leaf.records.len() {
            if self.is_held_here(&leaf.records[place]) {
                leaf.records[place].lease.beat(now);
                leaf.quiet = leaf.quiet.min(place);
            }
        }
    }
}

impl Leaf {
    fn renew(
        &mut self,
        holder: Holder,
        expected: Option<u64>,
        seen: MonotonicMs,
        is_meant: impl Fn(&Record) -> bool,
    ) -> Option<u64> {
        let fits = |digest: &u64| expected.is_none_or(|expected| expected == *digest);
        if let Some(renewal) = self.renewal(holder)
            && let Some(digest) = renewal.digest()
        {
            return Some(digest).filter(fits).inspect(|digest| renewal.renew(*digest, seen));
        }
        prefetch(&self.records);
        let meant: Vec<_> = self.records.iter().filter(|record| is_meant(record)).collect();
        let digest = Some(meant.iter().fold(0, |sum, record| sum ^ record.hash)).filter(fits)?;
        let renewal = self.renewal(holder).cloned().unwrap_or_default();
        meant.iter().for_each(|record| record.lease.join_renewal(&renewal));
        renewal.renew(digest, seen);
        self.renewals.retain(|(known, _)| *known != holder);
        self.renewals.push((holder, renewal));
        // A quiet record may have left this renewal. The check would skip it for as long as the renewal stays current.
        self.check_all_soon(seen);
        Some(digest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::digest::leaf_of;
    use crate::store::record::key_hash;
    use crate::tests::cluster::{instance, key, service};
    use muster_model::{ConnectionId, MemberId};
    use muster_runtime::{Clock, HybridClock};
    use std::time::Duration;

    #[test]
    fn a_lease_follows_its_connection_also_if_its_record_is_not_written() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 10, Duration::from_secs(600));
        let (s, at) = (service("a"), |seconds: u64| MonotonicMs((1 << 40) + seconds * 1_000));
        store.publish(ConnectionId(1), &s, vec![instance(1)], at(0)).1.unwrap();
        let record = store.record(key_hash(&s, &key(1))).unwrap();
        // Renews and checks the leaf in these seconds. Returns whether the last check has read the record.
        let run = |seconds: std::ops::RangeInclusive<u64>| {
            let (leaf, mut read) = (leaf_of(record.hash), 0);
            for second in seconds {
                store.renew_own(leaf, at(second));
                read = store.check_leaf(leaf, at(second), |it| _ = it.lease.take_unreported_beat());
            }
            read > 0
        };
        assert!(!run(0..=20));
        record.lease.set_connection(None);
        assert!(run(21..=51), "the end of its lease is noticed");
        assert_eq!(record.lease.last_seen(), at(20));
        record.lease.set_connection(Some(ConnectionId(1)));
        run(52..=53);
        assert_eq!(record.lease.last_seen(), at(53));
    }
}
