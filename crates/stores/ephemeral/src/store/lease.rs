//! The lease of an instance: the right to stay listed until beats have been missing for too long.

use crate::time::{MonotonicMs, ms};
use crate::timing::CONNECTION_TIMEOUT;
use arc_swap::ArcSwapOption;
use muster_model::{BeatTimings, ConnectionId, Instance};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

/// The shortest timeout. Leases are checked twice a second, so a timeout of some milliseconds would end between two
/// beats.
const TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// What has to happen because beats are missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Due {
    /// The beat timeout has passed.
    MarkUnhealthy,
    /// The delete timeout has passed.
    Remove,
}

/// Returns the timeouts of an instance's lease. `held` says whether a connection is the lease.
pub(crate) fn lease_timings(instance: &Instance, held: bool) -> BeatTimings {
    let requested = instance.timings();
    if held {
        BeatTimings {
            interval: requested.interval,
            timeout: CONNECTION_TIMEOUT,
            delete: CONNECTION_TIMEOUT,
        }
    } else {
        BeatTimings {
            interval: requested.interval,
            timeout: requested.timeout.max(TIMEOUT_MIN),
            delete: requested.delete.max(TIMEOUT_MIN),
        }
    }
}

/// Whether the metadata of an instance asks for a timeout that is too short.
pub(crate) fn asks_for_short_lease(instance: &Instance) -> bool {
    let requested = instance.timings();
    requested.timeout.min(requested.delete) < TIMEOUT_MIN
}

/// The time that the leases of one holder in one leaf share, so that one write [renews](super::renewals) all of them.
#[derive(Default)]
pub(crate) struct Renewal {
    seen: AtomicU64,
    /// The XOR of the hashes of the records that share it, plus one. 0 if one has left, or if another one must join.
    digest: AtomicU64,
}

impl Renewal {
    pub(crate) fn seen(&self) -> MonotonicMs {
        MonotonicMs(self.seen.load(Ordering::Acquire))
    }

    pub(crate) fn digest(&self) -> Option<u64> {
        self.digest.load(Ordering::Acquire).checked_sub(1)
    }

    pub(crate) fn forget_digest(&self) {
        self.digest.store(0, Ordering::Release);
    }

    pub(crate) fn renew(&self, digest: u64, seen: MonotonicMs) {
        self.digest.store(digest.wrapping_add(1), Ordering::Release);
        self.seen.fetch_max(seen.0, Ordering::AcqRel);
    }
}

/// A lease that is renewed by beats or by an open connection. While the connection lives, its node renews the lease.
///
/// Consists of atomics, so that a beat takes no lock, and takes 40 bytes, because there may be millions.
#[derive(Default)]
pub(crate) struct Lease {
    /// When the client was last seen, here or at another member. For a tombstone: what the removal was based on, which
    /// is the last beat of an expired instance and the time of the call for a deregistered one.
    last_seen: AtomicU64,
    interval_ms: AtomicU32,
    timeout_ms: AtomicU32,
    delete_ms: AtomicU32,
    /// A beat has arrived here that was not yet reported to the other members.
    unreported_beat: AtomicBool,
    /// A connection is the lease, on this node or another one.
    held: AtomicBool,
    /// As `unreported_beat`, for a beat that a client sent although a connection is the lease.
    unreported_client_beat: AtomicBool,
    /// The lease has ended, but the instance stays, because many have fallen silent together.
    removal_held: AtomicBool,
    /// The newest connection to this node that publishes the instance, plus one; 0 if there is none. It stays when
    /// another registration takes the lease over: if that lease ends, this connection becomes the lease again.
    connection: AtomicU64,
    /// Counts like `last_seen`. Only a held lease has one, and it is set and removed under the lock of the record's leaf.
    renewal: ArcSwapOption<Renewal>,
}

impl Lease {
    pub(crate) fn new(timings: BeatTimings, last_seen: MonotonicMs) -> Self {
        let lease = Self {
            last_seen: AtomicU64::new(last_seen.0),
            ..Self::default()
        };
        lease.set_timings(timings);
        lease
    }

    pub(crate) fn set_timings(&self, timings: BeatTimings) {
        let clipped = |duration| u32::try_from(ms(duration)).unwrap_or(u32::MAX);
        self.interval_ms.store(clipped(timings.interval), Ordering::Relaxed);
        self.timeout_ms.store(clipped(timings.timeout), Ordering::Relaxed);
        self.delete_ms.store(clipped(timings.delete), Ordering::Relaxed);
    }

    pub(crate) fn is_held(&self) -> bool {
        self.held.load(Ordering::Acquire)
    }

    pub(crate) fn set_held(&self, held: bool) {
        self.held.store(held, Ordering::Release);
    }

    pub(crate) fn interval_ms(&self) -> u32 {
        self.interval_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn set_interval_ms(&self, interval_ms: u32) {
        self.interval_ms.store(interval_ms, Ordering::Relaxed);
    }

    pub(crate) fn timeout_ms(&self) -> u64 {
        self.timeout_ms.load(Ordering::Relaxed).into()
    }

    pub(crate) fn delete_ms(&self) -> u64 {
        self.delete_ms.load(Ordering::Relaxed).into()
    }

    /// Renews the lease because a beat or a registration has arrived at this node.
    pub(crate) fn beat(&self, now: MonotonicMs) {
        self.last_seen.store(now.0, Ordering::Release);
        self.unreported_beat.store(true, Ordering::Release);
    }

    pub(crate) fn has_unreported_beat(&self) -> bool {
        self.unreported_beat.load(Ordering::Acquire) || self.unreported_client_beat.load(Ordering::Acquire)
    }

    /// Returns whether a beat has arrived here since the last call.
    pub(crate) fn take_unreported_beat(&self) -> bool {
        // The load keeps the cache line shared in the common case.
        self.unreported_beat.load(Ordering::Acquire) && self.unreported_beat.swap(false, Ordering::AcqRel)
    }

    pub(crate) fn set_unreported_client_beat(&self) {
        self.unreported_client_beat.store(true, Ordering::Release);
    }

    /// Returns whether a client has sent a beat itself since the last call.
    pub(crate) fn take_unreported_client_beat(&self) -> bool {
        self.unreported_client_beat.load(Ordering::Acquire) && self.unreported_client_beat.swap(false, Ordering::AcqRel)
    }

    /// Whether the removal of the instance is held, as far as this node knows.
    pub(crate) fn is_removal_held(&self) -> bool {
        self.removal_held.load(Ordering::Relaxed)
    }

    pub(crate) fn set_removal_held(&self, held: bool) {
        // The load keeps the cache line shared in the common case.
        if self.is_removal_held() != held {
            self.removal_held.store(held, Ordering::Relaxed);
        }
    }

    /// Renews the lease because another member has seen the client at `seen`. Never shortens the lease, so reports may
    /// arrive in any order.
    pub(crate) fn renew_to(&self, seen: MonotonicMs) {
        self.last_seen.fetch_max(seen.0, Ordering::AcqRel);
    }

    /// Starts a new lease, or ends this one, whatever was seen before.
    pub(crate) fn reset_to(&self, seen: MonotonicMs) {
        self.leave_renewal();
        self.last_seen.store(seen.0, Ordering::Release);
    }

    pub(crate) fn last_seen(&self) -> MonotonicMs {
        // In this order, because a lease takes the time over before it leaves its renewal.
        let shared = self.renewed_together().unwrap_or_default();
        shared.max(self.seen_singly())
    }

    /// As [`Lease::last_seen`], without the shared renewal. It is a plain read.
    pub(crate) fn seen_singly(&self) -> MonotonicMs {
        MonotonicMs(self.last_seen.load(Ordering::Acquire))
    }

    /// Returns the time of the renewal that it shares with other leases.
    pub(crate) fn renewed_together(&self) -> Option<MonotonicMs> {
        self.is_held()
            .then(|| self.renewal.load().as_ref().map(|it| it.seen()))?
    }

    pub(crate) fn join_renewal(&self, renewal: &Arc<Renewal>) {
        if !self.renewal.load().as_ref().is_some_and(|it| Arc::ptr_eq(it, renewal)) {
            self.leave_renewal();
            self.renewal.store(Some(renewal.clone()));
        }
    }

    /// Keeps the time of its renewal, and gets no later one.
    pub(crate) fn leave_renewal(&self) {
        if let Some(renewal) = self.renewal.load_full() {
            self.renew_to(renewal.seen());
            renewal.forget_digest();
            self.renewal.store(None);
        }
    }

    pub(crate) fn connection(&self) -> Option<ConnectionId> {
        self.connection.load(Ordering::Acquire).checked_sub(1).map(ConnectionId)
    }

    /// Sets the connection. The caller holds the lock of the record's leaf.
    pub(crate) fn set_connection(&self, connection: Option<ConnectionId>) {
        if connection.is_none() {
            self.leave_renewal();
        }
        let number = connection.map_or(0, |connection| connection.0.saturating_add(1));
        self.connection.store(number, Ordering::Release);
    }

    /// Returns what has to happen at `now` because beats are missing.
    pub(crate) fn due(&self, now: MonotonicMs) -> Option<Due> {
        let idle_ms = now.since_ms(self.last_seen());
        if idle_ms > self.delete_ms() {
            Some(Due::Remove)
        } else if idle_ms > self.timeout_ms() {
            Some(Due::MarkUnhealthy)
        } else {
            None
        }
    }

    /// Returns how many milliseconds ago [`Lease::due`] became true, or 0 if nothing is due.
    pub(crate) fn overdue_ms(&self, now: MonotonicMs) -> u64 {
        let idle_ms = now.since_ms(self.last_seen());
        match self.due(now) {
            Some(Due::Remove) => idle_ms - self.delete_ms(),
            Some(Due::MarkUnhealthy) => idle_ms - self.timeout_ms(),
            None => 0,
        }
    }

    /// Whether this node refutes the end of this lease by another member. That member applied a timeout of `limit_ms`
    /// and knew of no beat after `basis`.
    ///
    /// This node refutes it if the lease still holds here, and not only because of a message delay: either this node
    /// has seen a beat that is later than `basis` by more than a second (a quarter of `limit_ms` if that is shorter),
    /// or the lease still has that much time left. The second condition matters when a third member passes the write
    /// on: it may have heard of the later beat since, and then sends that beat as the basis.
    pub(crate) fn refutes(&self, limit_ms: u64, basis: MonotonicMs, now: MonotonicMs) -> bool {
        let slack_ms = (limit_ms / 4).min(1_000);
        let idle_ms = now.since_ms(self.last_seen());
        idle_ms <= limit_ms && (self.last_seen().since_ms(basis) > slack_ms || limit_ms - idle_ms > slack_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(last_seen: u64) -> Lease {
        Lease::new(BeatTimings::default(), MonotonicMs(last_seen))
    }

    #[test]
    fn an_instance_without_beats_is_unhealthy_after_fifteen_seconds_and_removed_after_thirty() {
        let lease = lease(1_000);
        assert_eq!(lease.due(MonotonicMs(16_000)), None);
        assert_eq!(lease.due(MonotonicMs(16_001)), Some(Due::MarkUnhealthy));
        assert_eq!(lease.due(MonotonicMs(31_000)), Some(Due::MarkUnhealthy));
        assert_eq!(lease.due(MonotonicMs(31_001)), Some(Due::Remove));
    }

    #[test]
    fn an_instance_of_a_connection_is_removed_after_thirty_seconds_and_never_marked_unhealthy() {
        let mut instance = Instance::new(
            muster_model::InstanceKey::new(muster_model::Host::parse("h").unwrap(), 1),
            muster_model::Kind::Ephemeral,
        );
        instance.metadata = [("preserved.heart.beat.timeout".to_owned(), "6000".to_owned())]
            .into_iter()
            .collect();
        let lease = Lease::new(lease_timings(&instance, true), MonotonicMs(1_000));
        assert_eq!(lease.due(MonotonicMs(31_000)), None);
        assert_eq!(lease.due(MonotonicMs(31_001)), Some(Due::Remove));
        lease.set_timings(lease_timings(&instance, false));
        assert_eq!(lease.due(MonotonicMs(31_000)), Some(Due::MarkUnhealthy));
    }

    #[test]
    fn an_old_report_never_shortens_a_lease() {
        let lease = lease(10_000);
        lease.renew_to(MonotonicMs(4_000));
        assert_eq!(lease.last_seen(), MonotonicMs(10_000));
    }

    #[test]
    fn a_valid_lease_refutes_its_end_unless_a_message_delay_explains_it() {
        let lease = lease(50_000);
        assert!(lease.refutes(30_000, MonotonicMs(20_000), MonotonicMs(60_000)));
        assert!(
            lease.refutes(30_000, MonotonicMs(20_000), MonotonicMs(79_900)),
            "a later beat was seen"
        );
        assert!(
            !lease.refutes(30_000, MonotonicMs(49_500), MonotonicMs(79_900)),
            "the time left may be a message delay"
        );
        assert!(
            !lease.refutes(30_000, MonotonicMs(20_000), MonotonicMs(80_001)),
            "expired here, too"
        );
    }

    /// A member can accept an unhealthy mark and then receive the beat that refutes it. It passes the mark on with the age of that beat.
    #[test]
    fn a_valid_lease_refutes_its_end_although_the_sender_knows_the_same_beat() {
        assert!(lease(50_000).refutes(15_000, MonotonicMs(50_000), MonotonicMs(51_000)));
    }
}
