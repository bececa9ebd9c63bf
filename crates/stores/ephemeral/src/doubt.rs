//! Listed instances whose clients may be dead. The store only reports them, and the lists that clients get decide what follows.

use crate::store::record::Record;
use crate::time::MonotonicMs;
use muster_model::ServiceKey;
use parking_lot::Mutex;
use std::collections::HashMap;

/// In the usual case, the responsible member has removed an instance this long after the end of its lease.
const REMOVED_WITHIN_MS: u64 = 1_500;

/// Why the client of a listed instance may be dead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Doubt {
    /// The client does not answer on its connection. The instance is marked unhealthy, although its lease still lasts.
    Unanswered,
    /// This node has got no beats, and cannot end the lease for lack of a quorum. The beats may go to other members.
    Overdue,
    /// The members agree that the lease has ended, but hold the removal.
    Held,
}

/// The facts that are the same for all leases of this node.
#[derive(Clone, Copy)]
pub(crate) struct Observer {
    pub(crate) now: MonotonicMs,
    /// Since when this node has run without a pause. `None` if leases do not end at all.
    pub(crate) listens_since: Option<MonotonicMs>,
    pub(crate) has_quorum: bool,
}

impl Observer {
    pub(crate) fn doubt(self, record: &Record) -> Option<Doubt> {
        let has_connection = record.lease.is_held();
        match self.is_lapsed(record) {
            true if record.lease.is_removal_held() => Some(Doubt::Held),
            true => Some(Doubt::Overdue),
            false => (record.is_timed_out() && has_connection).then_some(Doubt::Unanswered),
        }
    }

    /// Whether the instance would be gone or unhealthy by now if nothing kept it.
    ///
    /// Invariant: this node's own start or pause makes no lease lapse. For a held removal, other members have listened meanwhile.
    pub(crate) fn is_lapsed(self, record: &Record) -> bool {
        let lease = &record.lease;
        let Some(listens_since) = self.listens_since else {
            return false;
        };
        let silent_ms = self.now.since_ms(lease.last_seen());
        match self.has_quorum {
            // The members decide together. Over a broken link, this node alone can miss the beats of a living instance.
            true => lease.is_removal_held() && silent_ms > lease.delete_ms() + REMOVED_WITHIN_MS,
            // Nobody marks the instance unhealthy at its beat timeout.
            false => {
                silent_ms > lease.timeout_ms()
                    && (lease.is_removal_held() || self.now.since_ms(listens_since) > lease.timeout_ms())
            }
        }
    }
}

/// For each service with lapsed leases, a digest of which ones they are, and which of them are held.
pub(crate) type LapseDigests = HashMap<ServiceKey, u64>;

/// What the last check of the leases has found. A lease lapses without a write, so this is how subscribers learn of it.
#[derive(Default)]
pub(crate) struct Lapses(Mutex<LapseDigests>);

impl Lapses {
    pub(crate) fn includes(&self, service: &ServiceKey) -> bool {
        self.0.lock().contains_key(service)
    }

    /// Stores the result of a check. Returns the services in which other leases have lapsed than before.
    pub(crate) fn replace(&self, found: LapseDigests) -> Vec<ServiceKey> {
        let mut known = self.0.lock();
        let mut before = std::mem::replace(&mut *known, found);
        let differing = known
            .iter()
            .filter(|(service, digest)| before.remove(*service) != Some(**digest));
        let mut changed: Vec<_> = differing.map(|(service, _)| service.clone()).collect();
        changed.extend(before.into_keys());
        changed
    }
}
