//! The writes that this node makes: registrations, beats, edits, deregistrations, and the end of leases.

use super::capacity::{Reservation, room_for};
use super::lease::Due;
use super::record::{Body, InstanceState, Phase, Record, Removal, key_hash};
use super::{Applied, Store};
use crate::error::Error;
use crate::time::MonotonicMs;
use muster_model::{ConnectionId, Instance, InstanceEdit, InstanceKey, ServiceKey};
use std::sync::Arc;
use std::time::Duration;

/// After a deregistration, beats are ignored for one beat interval and this time: they were in flight.
const IN_FLIGHT_BEAT_MS: u64 = 1_000;

/// The result of a beat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Beat {
    /// The lease is renewed.
    Renewed { interval: Duration },
    /// There is no such instance. A light beat is answered with code 20404; a full one registers the instance.
    Unknown,
    /// The instance was deregistered a moment ago and the beat was in flight. It is answered like a normal beat and
    /// changes nothing.
    JustDeregistered,
}

/// What happened to an instance whose lease ended.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Expiry {
    Ended(Due, Applied),
    /// A connection to this node publishes the instance and is its lease again.
    Reclaimed(Applied),
}

/// What a registration changes in the current state of its key.
#[derive(PartialEq, Debug)]
enum Change<'a> {
    /// The client repeats its registration of this instance.
    Nothing(&'a Arc<Instance>),
    /// This instance stays as it is, and gets another lease: another connection, or beats in place of a connection, or the reverse.
    Lease(&'a Arc<Instance>),
    /// The instance is not listed, or has other values.
    Content,
}

impl<'a> Change<'a> {
    fn of(listed: Option<&'a Arc<Instance>>, registered: &Instance, has_same_lease: bool) -> Self {
        match listed {
            None => Self::Content,
            Some(listed) if **listed != *registered => Self::Content,
            Some(listed) if has_same_lease => Self::Nothing(listed),
            Some(listed) => Self::Lease(listed),
        }
    }
}

impl Store {
    pub(crate) fn register(
        &self,
        service: &ServiceKey,
        instance: Instance,
        now: MonotonicMs,
    ) -> Result<Option<Applied>, Error> {
        self.write(service, instance, None, None, now)
    }

    /// Registers an instance. `by` is the connection that publishes it, or `None` if beats will renew its lease.
    ///
    /// Invariant: after `Ok`, the instance is listed, and its lease is fresh and belongs to this registration. What operators have
    /// changed stays as [`succession`](super::succession) says. Returns the write for the other members, or `None` if nothing changed.
    pub(super) fn write(
        &self,
        service: &ServiceKey,
        mut instance: Instance,
        by: Option<ConnectionId>,
        reserved: Option<&Reservation<'_>>,
        now: MonotonicMs,
    ) -> Result<Option<Applied>, Error> {
        let held_by = by.and_then(|_| self.here());
        let hash = key_hash(service, &instance.key);
        let mut leaf = self.leaf(hash);
        let known = self.record(hash);
        if known.as_ref().is_some_and(|record| !record.is(service, &instance.key)) {
            tracing::error!(%service, key = %instance.key, "registration refused: another instance has the same hash");
            return Err(self.full());
        }
        let current = known.as_ref().map(|record| record.state());
        let before = current.as_ref().and_then(InstanceState::listed);
        let edited = (known.as_ref().zip(current.as_ref()))
            .and_then(|(record, current)| self.with_kept_edits(&instance, by, record, current));
        let unedited = edited.map(|edited| Arc::new(std::mem::replace(&mut instance, edited)));
        let take_lease = |record: &Record, listed: Arc<Instance>| {
            record.lease.beat(now);
            if let Some(connection) = by {
                // A connection remembers what its client has sent, without the edits.
                self.hold(record, connection, unedited.unwrap_or(listed));
            }
        };

        let change = match known.as_ref().zip(current.as_ref()) {
            None => Change::Content,
            Some((record, current)) => {
                self.note_move(by, record, current);
                let has_same_lease = current.held_by == held_by && (by.is_none() || by == record.lease.connection());
                Change::of(before, &instance, has_same_lease)
            }
        };
        if let (Change::Nothing(listed), Some(record)) = (&change, &known) {
            take_lease(record, Arc::clone(listed));
            // No version is written, so only this stamp can refute an earlier deregistration that is still on its way.
            record.set_reregistered(self.hybrid.tick());
            return Ok(None);
        }

        let needed = room_for(before, &instance);
        // A batch has reserved its room, because it must not fail in the middle.
        if reserved.is_none() && !self.capacity.has_room(needed) {
            return Err(self.full());
        }
        let key = instance.key.clone();
        let (listed, extension) = if let (Change::Lease(listed), Some(current)) = (change, &current) {
            // The other members get a new version. The list stays the same, so subscribers are not notified.
            (listed.clone(), current.extension.clone())
        } else {
            self.listings.share_with_sibling(service, &mut instance);
            (Arc::new(instance), None)
        };
        let state = InstanceState {
            extension,
            ..self.next_state(Body::Listed(listed.clone()), held_by)
        };
        let applied = self.put(&mut leaf, known, service, key, hash, state, now);
        if let Some(reserved) = reserved {
            reserved.use_up(needed);
        }
        if let Some(record) = self.record(hash) {
            take_lease(&record, listed);
        }
        Ok(Some(applied))
    }

    /// Marks a connection whose client has [moved](super::moves) here. The client may move again, and its instances must outlast that.
    fn note_move(&self, by: Option<ConnectionId>, record: &Record, current: &InstanceState) {
        let Some(connection) = by else { return };
        if self.is_left_behind(record, current) {
            self.publications.set_moved(connection);
        }
    }

    /// Removes an instance. Also writes a tombstone for an unknown instance, because its registration may be on the way
    /// from another member. Such a tombstone never displaces that of a real instance. Returns `None` if nothing was
    /// written.
    pub(crate) fn deregister(&self, service: &ServiceKey, key: &InstanceKey, now: MonotonicMs) -> Option<Applied> {
        let hash = key_hash(service, key);
        let mut leaf = self.leaf(hash);
        let known = self.record(hash);
        match &known {
            Some(record) if !record.is(service, key) => return None,
            // A withdrawn instance may be parked in the connection of another replica, at any member.
            Some(record) if !record.is_listed() && !record.state().is_withdrawal() => return None,
            None if self.tombstones.is_full() => return None,
            _ => {}
        }
        let state = self.next_state(Body::Tombstone(Removal::Deregistered), None);
        Some(self.put(&mut leaf, known, service, key.clone(), hash, state, now))
    }

    /// Renews a lease. The hot path: for a healthy instance, one look-up and two atomic stores.
    pub(crate) fn beat(&self, service: &ServiceKey, key: &InstanceKey, now: MonotonicMs) -> (Beat, Option<Applied>) {
        let hash = key_hash(service, key);
        let pinned = self.index.pin();
        let Some(record) = pinned.get(&hash).filter(|record| record.is(service, key)) else {
            return (Beat::Unknown, None);
        };
        let renewed = || Beat::Renewed {
            interval: Duration::from_millis(record.lease.interval_ms().into()),
        };
        if record.lease.is_held() {
            record.lease.set_unreported_client_beat();
            self.leaf(record.hash).watch(record);
            self.record_client_beat(record, now);
        }
        if record.phase() == Phase::Healthy {
            record.lease.beat(now);
            // Checked again: the lease may have been ended in the meantime.
            if record.phase() == Phase::Healthy {
                return (renewed(), None);
            }
        }
        match record.phase() {
            Phase::Healthy => (renewed(), None),
            Phase::Unhealthy => match self.revive(record, now) {
                Some(applied) => (renewed(), applied),
                None => (Beat::Unknown, None),
            },
            Phase::Deregistered => {
                let ignored_ms = u64::from(record.lease.interval_ms()) + IN_FLIGHT_BEAT_MS;
                if now.since_ms(record.lease.last_seen()) <= ignored_ms {
                    (Beat::JustDeregistered, None)
                } else {
                    (Beat::Unknown, None)
                }
            }
            Phase::Expired | Phase::Released => (Beat::Unknown, None),
        }
    }

    /// Makes an unhealthy instance healthy. Returns `None` if it was removed in the meantime.
    fn revive(&self, record: &Arc<Record>, now: MonotonicMs) -> Option<Option<Applied>> {
        let mut leaf = self.leaf(record.hash);
        let listed = record.listed()?;
        record.lease.beat(now);
        // A client that publishes over a connection decides itself whether its instance is healthy.
        if listed.healthy || record.held_by().is_some() {
            return Some(None);
        }
        let mut instance = (*listed).clone();
        instance.healthy = true;
        let state = self.continued(&record.state(), Body::Listed(Arc::new(instance)), None);
        Some(Some(self.replace(&mut leaf, record, state)))
    }

    pub(crate) fn edit(
        &self,
        service: &ServiceKey,
        key: &InstanceKey,
        edit: &InstanceEdit,
        is_meant: impl FnOnce(&Instance) -> bool,
    ) -> Result<Option<Applied>, Error> {
        let hash = key_hash(service, key);
        let mut leaf = self.leaf(hash);
        let found = self
            .record(hash)
            .filter(|record| record.is(service, key))
            .and_then(|record| record.listed().map(|listed| (record, listed)))
            .filter(|(_, listed)| is_meant(listed));
        let Some((record, listed)) = found else {
            return Err(Error::InstanceNotFound {
                service: service.clone(),
                key: key.clone(),
            });
        };
        let mut edited = edit.apply(&listed);
        if edited == *listed {
            return Ok(None);
        }
        if !self.capacity.has_room(room_for(Some(&listed), &edited)) {
            return Err(self.full());
        }
        self.listings.share_with_sibling(service, &mut edited);
        let state = self.continued(&record.state(), Body::Listed(Arc::new(edited)), record.held_by());
        Ok(Some(self.replace(&mut leaf, &record, state)))
    }

    /// Marks an instance unhealthy or removes it, if that is still due. The caller is responsible for the instance and
    /// has asked the other members for later beats. If the removal `is_held`, the instance is marked instead.
    pub(crate) fn expire(&self, record: &Arc<Record>, is_held: bool, now: MonotonicMs) -> Option<Expiry> {
        let mut leaf = self.leaf(record.hash);
        let listed = record.listed()?;
        let due = match record.lease.due(now)? {
            Due::Remove if is_held => Due::MarkUnhealthy,
            due => due,
        };
        if let Some(connection) = record.lease.connection() {
            return Some(Expiry::Reclaimed(
                self.reclaim(&mut leaf, record, connection, None, now),
            ));
        }
        let mut state = match due {
            Due::Remove => self.continued(&record.state(), Body::Tombstone(Removal::Expired), None),
            Due::MarkUnhealthy if !listed.healthy => return None,
            Due::MarkUnhealthy => {
                let mut instance = (*listed).clone();
                instance.healthy = false;
                self.continued(&record.state(), Body::Listed(Arc::new(instance)), record.held_by())
            }
        };
        state.timed_out = due == Due::MarkUnhealthy;
        Some(Expiry::Ended(due, self.replace(&mut leaf, record, state)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster::instance;

    #[test]
    fn a_registration_changes_nothing_only_with_the_same_values_and_the_same_lease() {
        let same = Arc::new(instance(1));
        let mut disabled = instance(1);
        disabled.enabled = false;
        let disabled = Arc::new(disabled);
        for (listed, has_same_lease, expected) in [
            (None, true, Change::Content),
            (Some(&disabled), true, Change::Content),
            (Some(&disabled), false, Change::Content),
            (Some(&same), false, Change::Lease(&same)),
            (Some(&same), true, Change::Nothing(&same)),
        ] {
            assert_eq!(Change::of(listed, &instance(1), has_same_lease), expected);
        }
    }
}
