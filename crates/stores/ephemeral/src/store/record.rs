//! One instance in the store, listed or as a tombstone.

use super::lease::Lease;
use bytes::Bytes;
use muster_model::{ChangeCause, ChangeId, Instance, InstanceEvent, InstanceKey, MemberId, ServiceKey, Stamp};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Identifies a write: its hybrid time and the member that made it. No two writes to a key have the same version.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Version {
    pub(crate) stamp: Stamp,
    pub(crate) origin: MemberId,
}

impl Version {
    pub(crate) fn id(self) -> ChangeId {
        ChangeId::Ephemeral {
            stamp: self.stamp,
            origin: self.origin,
        }
    }
}

/// Why an instance was removed.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Removal {
    /// An operator, or a client that sends beats, deregistered its address.
    Deregistered,
    /// Its lease ended.
    Expired,
    /// The connection that published it ended, or [withdrew](InstanceState::is_withdrawal) it. Boxed because every record has space
    /// for it.
    Released(Box<Release>),
}

/// The end of a registration whose connection has ended.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Release {
    /// The version of the registration. Ends this one and all older ones, but no newer one: the client may have
    /// registered at another member in the meantime.
    pub(crate) registration: Version,
    /// The instance, if an operator had changed it. The changes stay if the client only reconnects, and for another
    /// [replica](super::replicas). After a withdrawal, they stay only for a replica.
    pub(crate) edited: Option<Arc<Instance>>,
}

impl Release {
    pub(crate) fn of(registration: &InstanceState) -> Self {
        Self {
            registration: registration.version,
            edited: registration.edited().cloned(),
        }
    }
}

/// The order of all writes to a key. Every member keeps the write with the highest rank.
///
/// A write ranks by its own version. A release is an exception: it ranks directly after the registration that it ends,
/// whenever it was made. So a late release never removes a newer registration that its writer did not know.
///
/// This is a total order over all writes, because no two writes have the same `made`. The highest rank of a set does
/// not depend on the order, grouping or repetition in which the writes arrive, so all members end with the same state.
///
/// A rule for pairs of writes is not always an order. With "a release loses against any registration by another member,
/// otherwise the later stamp wins", an old registration by B would lose against a newer one by A, this one against its
/// release by A, and the release against the registration by B.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Rank {
    pub(crate) at: Version,
    releases: bool,
    made: Version,
}

/// The member whose client connection is the lease of an instance. Member ids start at 1, so `Option<Holder>` takes 8
/// bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Holder(NonZeroU64);

impl Holder {
    pub(crate) fn new(member: MemberId) -> Option<Self> {
        NonZeroU64::new(member.0).map(Self)
    }

    pub(crate) fn member(self) -> MemberId {
        MemberId(self.0.get())
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Body {
    Listed(Arc<Instance>),
    Tombstone(Removal),
}

/// The replicated part of a record. Of two states, members keep the one with the higher rank.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct InstanceState {
    pub(crate) version: Version,
    pub(crate) body: Body,
    /// The member whose client connection is the lease, as set by the newest registration. `None` if beats renew the
    /// lease.
    pub(crate) held_by: Option<Holder>,
    /// This write marked the instance unhealthy because beats were missing, or because its client did not answer. A member
    /// that has seen a later beat refutes it.
    pub(crate) timed_out: bool,
    /// For a write that only continues an earlier one, such as an edit or the end of a lease: the [life](Self::life) that it
    /// belongs to. [`NO_STAMP`] for a registration and for a deregistration.
    pub(crate) continues: Stamp,
    /// The fields of later releases, which this one keeps and passes on without reading them.
    pub(crate) extension: Option<Arc<Bytes>>,
}

/// No write has this stamp. `Option<Stamp>` would make each record 8 bytes longer.
pub(crate) const NO_STAMP: Stamp = Stamp(0);

impl InstanceState {
    /// Returns a state that begins a life.
    pub(crate) fn new(version: Version, body: Body, held_by: Option<Holder>) -> Self {
        Self {
            version,
            body,
            held_by,
            timed_out: false,
            continues: NO_STAMP,
            extension: None,
        }
    }

    /// Returns the stamp of the registration or deregistration that this state goes back to.
    pub(crate) fn life(&self) -> Stamp {
        match self.continues {
            NO_STAMP => self.rank().at.stamp,
            life => life,
        }
    }

    /// Whether `other` continues a life that had ended or was replaced when this one began. Its writer did not know that.
    ///
    /// No instance supersedes an expiry: its client may have died, too, so its lease decides.
    pub(crate) fn supersedes(&self, other: &InstanceState) -> bool {
        if !self.is_tombstone() && other.body == Body::Tombstone(Removal::Expired) {
            return false;
        }
        other.continues != NO_STAMP && other.continues < self.life() && other.version != self.version
    }

    /// Returns one bit for each optional field that this state has. Members of the previous release compare these bits in anti-entropy.
    pub(crate) fn details(&self) -> u8 {
        let fields = [
            // `WireRecord::is_complete`.
            true,
            self.continues != NO_STAMP,
            self.extension.is_some(),
            self.edited().is_some(),
            self.listed().is_some_and(|listed| listed.attachment.is_some()),
        ];
        fields.into_iter().fold(0, |bits, has| (bits << 1) | u8::from(has))
    }

    pub(crate) fn listed(&self) -> Option<&Arc<Instance>> {
        match &self.body {
            Body::Listed(instance) => Some(instance),
            Body::Tombstone(_) => None,
        }
    }

    /// Returns the instance that was listed last, if an operator had changed it and the client may be reconnecting.
    pub(crate) fn edited(&self) -> Option<&Arc<Instance>> {
        match &self.body {
            Body::Listed(instance) => Some(instance).filter(|instance| instance.edited.is_some()),
            Body::Tombstone(Removal::Released(release)) => release.edited.as_ref(),
            Body::Tombstone(_) => None,
        }
    }

    pub(crate) fn is_tombstone(&self) -> bool {
        matches!(self.body, Body::Tombstone(_))
    }

    /// Whether a client has deregistered over its connection. That is a release of all registrations up to the write itself, so
    /// it ranks by its own version and begins a life.
    pub(crate) fn is_withdrawal(&self) -> bool {
        matches!(&self.body, Body::Tombstone(Removal::Released(release)) if release.registration == self.version)
    }

    pub(crate) fn rank(&self) -> Rank {
        let (at, releases) = match &self.body {
            Body::Tombstone(Removal::Released(release)) => (release.registration, true),
            _ => (self.version, false),
        };
        Rank {
            at,
            releases,
            made: self.version,
        }
    }

    /// Whether this write was made only because no beat or no connection was seen. A living connection refutes such a
    /// write. It does not refute the deregistration of an address, because somebody asked for that.
    pub(crate) fn is_presumed(&self) -> bool {
        match self.body {
            Body::Tombstone(Removal::Expired | Removal::Released(_)) => true,
            Body::Tombstone(Removal::Deregistered) => false,
            Body::Listed(_) => self.timed_out,
        }
    }

    /// Returns what this write has changed in the list of its service, and why. `before` is the state that it has replaced.
    ///
    /// A replicated write does not name its cause, so the cause is deduced from the two states.
    pub(crate) fn event_after(&self, before: Option<&InstanceState>) -> Option<(InstanceEvent, ChangeCause)> {
        let earlier = before.and_then(InstanceState::listed);
        match (earlier, &self.body) {
            (None, Body::Listed(_)) => Some((InstanceEvent::Joined, ChangeCause::Request)),
            (Some(earlier), Body::Listed(instance)) if earlier == instance => None,
            (Some(earlier), Body::Listed(instance)) => {
                let event = InstanceEvent::between(earlier, instance);
                let cause = match event {
                    InstanceEvent::Healthy | InstanceEvent::Unhealthy => self.cause_of_health(before),
                    _ if has_new_editor(earlier, instance) => ChangeCause::Edit,
                    _ => ChangeCause::Request,
                };
                Some((event, cause))
            }
            (None, Body::Tombstone(_)) => None,
            (Some(_), Body::Tombstone(removal)) => {
                let cause = match removal {
                    Removal::Deregistered => ChangeCause::Request,
                    Removal::Expired => ChangeCause::Lease,
                    Removal::Released(_) if self.is_withdrawal() => ChangeCause::Request,
                    Removal::Released(_) => ChangeCause::Connection,
                };
                Some((InstanceEvent::Left, cause))
            }
        }
    }

    /// The lease has changed the health if this write sets or clears a timeout mark. Otherwise the client has sent the new health.
    fn cause_of_health(&self, before: Option<&InstanceState>) -> ChangeCause {
        let was_timed_out = before.is_some_and(|before| before.timed_out);
        if self.timed_out || was_timed_out {
            ChangeCause::Lease
        } else {
            ChangeCause::Request
        }
    }

    fn phase(&self) -> Phase {
        match &self.body {
            Body::Listed(instance) if instance.healthy => Phase::Healthy,
            Body::Listed(_) => Phase::Unhealthy,
            Body::Tombstone(Removal::Deregistered) => Phase::Deregistered,
            Body::Tombstone(Removal::Expired) => Phase::Expired,
            Body::Tombstone(Removal::Released(_)) => Phase::Released,
        }
    }

    /// Returns what this state adds to the digest of its leaf.
    pub(crate) fn digest(&self, hash: u64) -> u64 {
        let mut bytes = [0; 25];
        bytes[..8].copy_from_slice(&hash.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.version.stamp.0.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.version.origin.0.to_le_bytes());
        bytes[24] = self.is_tombstone().into();
        xxh3_64(&bytes)
    }
}

/// Each edit by an operator names its author and time. A client that changes its values under an edit keeps both.
fn has_new_editor(before: &Instance, after: &Instance) -> bool {
    let earlier = before.edited.as_ref().map(|mark| &mark.by);
    after.edited.as_ref().is_some_and(|mark| Some(&mark.by) != earlier)
}

/// The kind of a state in one byte, so that a beat needs no lock to read it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum Phase {
    Healthy,
    Unhealthy,
    Deregistered,
    Expired,
    Released,
}

/// Everything the store knows about one key. At most 176 bytes, not counting the instance itself.
pub(crate) struct Record {
    pub(crate) service: ServiceKey,
    pub(crate) key: InstanceKey,
    /// [`key_hash`] of `service` and `key`.
    pub(crate) hash: u64,
    /// Decides which member is responsible.
    pub(crate) client_hash: u64,
    pub(crate) lease: Lease,
    /// Written only while the lock of the record's leaf is held. The lock in here serves readers.
    state: Mutex<MutableState>,
    phase: AtomicU8,
    /// A hash of the name of the service.
    service_tag: u32,
}

struct MutableState {
    state: InstanceState,
    /// When an identical registration last arrived here. It refutes a removal that is older.
    reregistered: Stamp,
}

impl Record {
    pub(crate) fn new(
        service: ServiceKey,
        key: InstanceKey,
        hash: u64,
        client_hash: u64,
        lease: Lease,
        state: InstanceState,
    ) -> Self {
        Self {
            service_tag: service_hash(&service) as u32,
            service,
            key,
            hash,
            client_hash,
            lease,
            phase: AtomicU8::new(state.phase() as u8),
            state: Mutex::new(MutableState {
                state,
                reregistered: Stamp(0),
            }),
        }
    }

    /// The place in a copy of the whole store. The records of a service are neighbours there, which saves most of the work at both ends.
    pub(crate) fn position(&self) -> u64 {
        u64::from(self.service_tag) << 32 | self.hash >> 32
    }

    pub(crate) fn is(&self, service: &ServiceKey, key: &InstanceKey) -> bool {
        self.key == *key && self.service == *service
    }

    pub(crate) fn state(&self) -> InstanceState {
        self.state.lock().state.clone()
    }

    /// As [`Record::state`] without a copy, which would touch the memory of the instance.
    pub(crate) fn lock_state(&self) -> MappedMutexGuard<'_, InstanceState> {
        MutexGuard::map(self.state.lock(), |locked| &mut locked.state)
    }

    pub(crate) fn version(&self) -> Version {
        self.state.lock().state.version
    }

    pub(crate) fn held_by(&self) -> Option<Holder> {
        self.state.lock().state.held_by
    }

    pub(crate) fn listed(&self) -> Option<Arc<Instance>> {
        self.state.lock().state.listed().cloned()
    }

    /// Whether the instance is marked unhealthy because it was silent.
    pub(crate) fn is_timed_out(&self) -> bool {
        self.phase() == Phase::Unhealthy && self.state.lock().state.timed_out
    }

    /// Replaces the state and returns the previous one.
    pub(crate) fn replace(&self, state: InstanceState) -> InstanceState {
        self.lease.leave_renewal();
        let mut locked = self.state.lock();
        self.phase.store(state.phase() as u8, Ordering::Release);
        std::mem::replace(&mut locked.state, state)
    }

    pub(crate) fn reregistered(&self) -> Stamp {
        self.state.lock().reregistered
    }

    pub(crate) fn set_reregistered(&self, stamp: Stamp) {
        self.state.lock().reregistered = stamp;
    }

    pub(crate) fn phase(&self) -> Phase {
        match self.phase.load(Ordering::Acquire) {
            0 => Phase::Healthy,
            1 => Phase::Unhealthy,
            2 => Phase::Deregistered,
            3 => Phase::Expired,
            _ => Phase::Released,
        }
    }

    pub(crate) fn is_listed(&self) -> bool {
        matches!(self.phase(), Phase::Healthy | Phase::Unhealthy)
    }
}

/// Returns the hash that identifies a key between members. Part of the wire format: never change it.
pub(crate) fn key_hash(service: &ServiceKey, key: &InstanceKey) -> u64 {
    let names = xxh3_64_with_seed(key.host.as_str().as_bytes(), service_hash(service));
    xxh3_64_with_seed(&key.port.to_le_bytes(), names)
}

fn service_hash(service: &ServiceKey) -> u64 {
    let parts = [
        service.namespace().as_str(),
        service.group().as_str(),
        service.name().as_str(),
    ];
    parts
        .iter()
        .fold(0, |seed, part| xxh3_64_with_seed(part.as_bytes(), seed))
}

/// Brings records into the cache of the processor. A loop that takes their locks would wait for one after the other.
pub(crate) fn prefetch<'a>(records: impl IntoIterator<Item = &'a Arc<Record>>) {
    let read =
        |record: &Arc<Record>| record.position() ^ record.lease.seen_singly().0 ^ u64::from(record.state.is_locked());
    std::hint::black_box(records.into_iter().fold(0, |sum, record| sum ^ read(record)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_million_records_take_at_most_192_megabytes() {
        let counters_of_arc = 2 * size_of::<usize>();
        assert!(size_of::<Record>() + counters_of_arc <= 192, "{}", size_of::<Record>());
    }
}
