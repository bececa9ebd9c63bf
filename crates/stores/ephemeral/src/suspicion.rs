//! Listed instances whose clients may be dead. The store only reports them, and the lists that clients get decide what follows.

use crate::store::record::{Holder, Record, key_hash};
use crate::time::MonotonicMs;
use muster_membership::Contact;
use muster_model::{InstanceKey, ServiceKey};
use parking_lot::RwLock;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};

/// In the usual case, the responsible member has removed an instance this long after the end of its lease.
const REMOVED_WITHIN_MS: u64 = 1_500;

/// Nacos keeps the instances of another server's connections for this time after it has last heard from that server.
const FOREIGN_CONNECTION_KEPT_MS: u64 = 180_000;

/// Why the client of a listed instance may be dead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Suspicion {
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
    pub(crate) here: Option<Holder>,
    /// `None` if this node has a majority, or has never had one.
    pub(crate) majority_lost: Option<MonotonicMs>,
    /// Since when this node has run without a pause. `None` if leases do not end at all.
    pub(crate) listens_since: Option<MonotonicMs>,
    pub(crate) contact: Contact,
    /// Whether the recent pauses of this process add up to several seconds, for example because it gets too little CPU time.
    pub(crate) has_missed_beats: bool,
}

impl Observer {
    /// Whether the instance would be gone or unhealthy by now if nothing kept it. `known` has the result of the last check.
    ///
    /// Invariant: this node's own start or pause makes no lease lapse. For a held removal, other members have listened meanwhile.
    pub(crate) fn is_lapsed(self, record: &Record, known: &Lapses) -> bool {
        let lease = &record.lease;
        let Some(listens_since) = self.listens_since else {
            return false;
        };
        let silent_ms = self.now.since_ms(lease.last_seen());
        let was_lapsed = || known.find(&record.service, &record.key).is_some();
        match self.contact {
            // The members decide together. Over a broken link, this node alone can miss the beats of a living instance.
            Contact::Fresh | Contact::Fading => {
                lease.is_removal_held() && silent_ms > lease.delete_ms() + REMOVED_WITHIN_MS
            }
            // Nobody marks the instance unhealthy at its beat timeout.
            Contact::CutOff if !self.has_missed_beats => {
                let has_waited =
                    self.now.since_ms(listens_since) > lease.timeout_ms() && self.has_waited_since_cut(record);
                silent_ms > lease.timeout_ms() && (has_waited || lease.is_removal_held() || was_lapsed())
            }
            // This node may have missed beats that were sent: it has only just lost its quorum, or its process was paused.
            // So no further lease lapses. A lease that had lapsed stays so, or a dead instance would return to the lists.
            Contact::Lost | Contact::CutOff => was_lapsed(),
        }
    }

    /// Whether the cut is old enough to suspect this instance, whose client most likely lives on the other side.
    ///
    /// Invariant: callers lose no instance earlier than at a Nacos server that is cut off (G21). That server takes over all leases
    /// when it has noticed the cut, and gives them their full time. A server that starts alone lists only the instances that have come
    /// to it, and judges them at their beat timeout. So a node that has never had a majority need not wait.
    fn has_waited_since_cut(self, record: &Record) -> bool {
        let Some(lost) = self.majority_lost else {
            return true;
        };
        let is_connected_elsewhere = record.held_by().is_some() && record.held_by() != self.here;
        let kept_ms = match is_connected_elsewhere {
            true => FOREIGN_CONNECTION_KEPT_MS,
            false => record.lease.delete_ms(),
        };
        self.now.since_ms(lost) > kept_ms
    }
}

/// The lapsed leases of each service, as the hash of the record and its suspicion.
pub(crate) type LapsedLeases = HashMap<ServiceKey, Vec<(u64, Suspicion)>>;

/// What the last check of the leases has found.
///
/// Invariant: a list shows only the lapses that are stored here, and the service is reported as changed whenever they change. A lease
/// lapses and recovers without a write, so a list that judged the leases itself would keep its verdict until some other change.
#[derive(Default)]
pub(crate) struct Lapses {
    /// Each list is sorted by hash.
    leases: RwLock<LapsedLeases>,
    /// Every beat asks for lapses, and there are hardly ever any.
    has_any: AtomicBool,
}

impl Lapses {
    pub(crate) fn has_any_in(&self, service: &ServiceKey) -> bool {
        self.has_any.load(Ordering::Acquire) && self.leases.read().contains_key(service)
    }

    pub(crate) fn find(&self, service: &ServiceKey, key: &InstanceKey) -> Option<Suspicion> {
        if !self.has_any.load(Ordering::Acquire) {
            return None;
        }
        let leases = self.leases.read();
        let lapsed = leases.get(service)?;
        let at = lapsed.binary_search_by_key(&key_hash(service, key), |(hash, _)| *hash);
        Some(lapsed[at.ok()?].1)
    }

    /// Returns why the client of a listed record may be dead. A beat since the last check has ended its lapse.
    pub(crate) fn suspicion(&self, record: &Record, now: MonotonicMs) -> Option<Suspicion> {
        let lapse = record
            .lease
            .due(now)
            .and_then(|_| self.find(&record.service, &record.key));
        let is_unanswered = record.is_timed_out() && record.lease.is_held();
        lapse.or(is_unanswered.then_some(Suspicion::Unanswered))
    }

    /// Stores the result of a check. Returns the services in which other leases have lapsed than before.
    pub(crate) fn replace(&self, mut found: LapsedLeases) -> Vec<ServiceKey> {
        for lapsed in found.values_mut() {
            lapsed.sort_unstable_by_key(|(hash, _)| *hash);
        }
        let mut known = self.leases.write();
        self.has_any.store(!found.is_empty(), Ordering::Release);
        let mut before = std::mem::replace(&mut *known, found);
        let differing = known
            .iter()
            .filter(|(service, lapsed)| before.remove(*service).as_ref() != Some(*lapsed));
        let mut changed: Vec<_> = differing.map(|(service, _)| service.clone()).collect();
        changed.extend(before.into_keys());
        changed
    }
}
