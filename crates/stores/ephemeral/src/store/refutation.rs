//! Refutes writes of other members that this node knows to be wrong.
//!
//! Of two states of a key the one with the higher [`Rank`](super::record::Rank) is kept, unless this node knows better
//! about the lease: it has seen a later beat, or a connection to it publishes the instance. Then it *refutes* the
//! incoming write. It does not just keep its own state, because members would then differ. It writes its state again
//! with a newer version, and that write reaches all members.
//!
//! A write that only continues a [life](InstanceState::life), such as an edit or an unhealthy mark, can have a newer version than a
//! registration or deregistration that its writer did not know. A node that sees both refutes it in the same way. The rank itself
//! does not depend on the life, so it stays a total order.
//!
//! Members do not refute each other forever: a refutation needs a living connection, a later beat, an ended lease or a newer life.
//! It belongs to the newer life of the two writes, so no other member refutes it for its life.

use super::digest::Leaf;
use super::lease::lease_timings;
use super::record::{Body, Holder, InstanceState, NO_STAMP, Record, Release, Removal};
use super::{Applied, Store};
use crate::time::{MonotonicMs, ms};
use muster_model::{ConnectionId, InstanceEdit};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// What this node knows, and the writer of an incoming state did not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Objection {
    /// The incoming state continues a life that a registration or deregistration has ended.
    LifeHasEnded,
    /// This connection publishes the instance, whose lease the incoming state ends or hands to this node.
    ConnectionLives(ConnectionId),
    /// The incoming state lists the instance for a connection that has ended.
    ConnectionHasEnded,
    /// The incoming state marks the instance unhealthy, but its beats arrive.
    StillHealthy,
    /// The incoming state lists a removed instance, without a sign of life from its client.
    StillRemoved,
    /// The incoming state removes an instance whose client was seen since.
    StillRegistered,
}

impl Store {
    /// Stores a write of this node that outranks `newer`, if this node has an [`Objection`]. With `None`, the caller stores `newer`.
    /// `seen` is when the sender of `newer` last saw the client.
    pub(super) fn refute(
        &self,
        leaf: &mut Leaf,
        record: &Arc<Record>,
        current: &InstanceState,
        newer: &InstanceState,
        seen: MonotonicMs,
        now: MonotonicMs,
    ) -> Option<Applied> {
        // First, because a connection that is in doubt must not count as living below.
        if newer.is_withdrawal() && !current.supersedes(newer) {
            self.park_withdrawn(record, current);
        }
        let state = match self.objection(record, current, newer, seen, now)? {
            Objection::LifeHasEnded => self.rewritten(with_later_edit(current.clone(), newer), newer),
            Objection::ConnectionLives(connection) => {
                // These two kinds of writes carry the last state of the previous holder, with edits that this node may have missed.
                let is_release_with_edits = newer.is_tombstone() && newer.edited().is_some();
                let has_last_state = self.is_handed_over(current, newer) || is_release_with_edits;
                return Some(self.reclaim(leaf, record, connection, has_last_state.then_some(newer), now));
            }
            Objection::ConnectionHasEnded => {
                let released = InstanceState {
                    body: Body::Tombstone(Removal::Released(Box::new(Release::of(newer)))),
                    ..current.clone()
                };
                self.rewritten(released, newer)
            }
            Objection::StillHealthy => self.rewritten(without_timeout_mark(newer), current),
            Objection::StillRemoved | Objection::StillRegistered => self.rewritten(current.clone(), newer),
        };
        Some(self.replace(leaf, record, state))
    }

    /// Takes an instance from the connections that are in doubt, after its client has deregistered it at another member. They may be
    /// old connections of that client, and would list the instance again. See [`replicas`](super::replicas).
    fn park_withdrawn(&self, record: &Record, current: &InstanceState) {
        // If this node is still the holder, it has missed the registration at the other member, which would have raised the doubt.
        if current.held_by == self.here()
            && let Some(connection) = record.lease.connection()
        {
            self.doubt(connection);
        }
        self.park_in_doubted(record);
        if record.lease.connection().is_none() {
            self.publications.take_client_beat(record.hash);
        }
    }

    /// Returns the first objection to `newer` that applies. Changes nothing.
    fn objection(
        &self,
        record: &Record,
        current: &InstanceState,
        newer: &InstanceState,
        seen: MonotonicMs,
        now: MonotonicMs,
    ) -> Option<Objection> {
        if current.supersedes(newer) {
            return Some(Objection::LifeHasEnded);
        }
        let is_lease_vacant = newer.is_presumed() || self.is_handed_over(current, newer);
        if is_lease_vacant && let Some(connection) = record.lease.connection() {
            return Some(Objection::ConnectionLives(connection));
        }
        if self.is_released_here(record, current, newer) || continues_a_released_instance(current, newer) {
            return Some(Objection::ConnectionHasEnded);
        }
        // A restored lease is no sign of life.
        let has_seen_client = record.lease.last_seen().0 >= self.opened.load(Ordering::Acquire);
        if has_seen_client && refutes_timeout_mark(record, current, newer, seen, now) {
            return Some(Objection::StillHealthy);
        }
        if marks_a_removed_instance(record, current, newer, seen)
            || continues_an_expired_instance(current, newer, seen, now)
        {
            return Some(Objection::StillRemoved);
        }
        let is_expiry = newer.body == Body::Tombstone(Removal::Expired);
        if (has_seen_client || !is_expiry) && refutes_removal(record, current, newer, seen, now) {
            return Some(Objection::StillRegistered);
        }
        None
    }

    /// Returns `kept` as a new write that wins against `lost` at every member.
    pub(super) fn rewritten(&self, mut kept: InstanceState, lost: &InstanceState) -> InstanceState {
        kept.continues = kept.life().max(lost.life());
        let version = self.next_version();
        let ended = if kept.is_withdrawal() { version } else { lost.rank().at };
        if let Body::Tombstone(Removal::Released(release)) = &mut kept.body {
            release.registration = release.registration.max(ended);
        }
        kept.version = version;
        kept
    }

    /// Whether `newer` changes an instance that this node has released, by a member that did not know of the release
    /// (an edit, for example). Only this node knows that the connection has ended.
    fn is_released_here(&self, record: &Record, current: &InstanceState, newer: &InstanceState) -> bool {
        let released_here =
            matches!(current.body, Body::Tombstone(Removal::Released(_))) && current.version.origin == self.local;
        released_here && !newer.is_tombstone() && newer.held_by == self.here() && record.lease.connection().is_none()
    }
}

/// Whether `newer` marks the instance unhealthy because of missing beats, although its lease still holds here.
fn refutes_timeout_mark(
    record: &Record,
    current: &InstanceState,
    newer: &InstanceState,
    basis: MonotonicMs,
    now: MonotonicMs,
) -> bool {
    let Some(listed) = newer.listed() else { return false };
    if !newer.timed_out || current.is_tombstone() {
        return false;
    }
    // The member that has the connection knows best whether the client answers.
    if newer.held_by.map(Holder::member) == Some(newer.version.origin) {
        return false;
    }
    let limit = lease_timings(listed, newer.held_by.is_some()).timeout;
    record.lease.refutes(ms(limit), basis, now)
}

/// Returns `marked` as healthy. Everything else stays: it may contain a registration or an edit that this node has not seen.
fn without_timeout_mark(marked: &InstanceState) -> InstanceState {
    let mut healthy = marked.clone();
    healthy.timed_out = false;
    if let Body::Listed(instance) = &mut healthy.body {
        Arc::make_mut(instance).healthy = true;
    }
    healthy
}

/// Returns `kept` with an operator's edit in `lost`, if the edit was made later and the client has only repeated its registration,
/// or has changed other fields over a connection to the same member. This is the result if the edit had waited for the registration.
pub(super) fn with_later_edit(mut kept: InstanceState, lost: &InstanceState) -> InstanceState {
    let edited_ms = |state: &InstanceState| Some(state.edited()?.edited.as_ref()?.by.at_ms);
    let is_later = edited_ms(lost) >= Some(kept.life().millis()) && edited_ms(lost) > edited_ms(&kept);
    let has_same_holder = kept.held_by.is_some() && kept.held_by == lost.held_by;
    if let (true, Body::Listed(listed), Some(edited)) = (is_later, &mut kept.body, lost.edited()) {
        let reset = InstanceEdit {
            reset: true,
            ..InstanceEdit::default()
        };
        let registered = reset.apply(listed);
        let both = match has_same_holder {
            // A state does not name its connection, so the drain of a process could hit its successor.
            true => registered.with_untouched_edits_of(&edited.as_restarted(), edited),
            false => registered.with_edits_of(edited),
        };
        if let Some(both) = both {
            *listed = Arc::new(both);
        }
    }
    kept
}

/// Whether `newer` lists an instance for a connection that has ended. If the connection lives, its member reclaims the instance.
fn continues_a_released_instance(current: &InstanceState, newer: &InstanceState) -> bool {
    let is_released = matches!(current.body, Body::Tombstone(Removal::Released(_)));
    is_released && newer.held_by.is_some() && newer.continues != NO_STAMP && newer.continues <= current.life()
}

/// Whether `newer` lists an instance that has expired, although its sender has not seen the client in time either.
fn continues_an_expired_instance(
    current: &InstanceState,
    newer: &InstanceState,
    seen: MonotonicMs,
    now: MonotonicMs,
) -> bool {
    let has_ended = |listed: &Arc<_>| now.since_ms(seen) > ms(lease_timings(listed, newer.held_by.is_some()).delete);
    current.body == Body::Tombstone(Removal::Expired)
        && newer.continues != NO_STAMP
        && newer.listed().is_some_and(has_ended)
}

/// Whether `newer` removes an instance that must stay: this node has seen a later beat, or a registration that is newer
/// than the removal and changed nothing else.
fn refutes_removal(
    record: &Record,
    current: &InstanceState,
    newer: &InstanceState,
    basis: MonotonicMs,
    now: MonotonicMs,
) -> bool {
    if current.is_tombstone() {
        return false;
    }
    match newer.body {
        Body::Tombstone(Removal::Expired) => record.lease.refutes(record.lease.delete_ms(), basis, now),
        Body::Tombstone(Removal::Deregistered) => record.reregistered() > newer.life(),
        // The release ends the registration that is listed here, or it would rank lower. If a connection to this node
        // published the instance, the caller has reclaimed it already.
        Body::Tombstone(Removal::Released(_)) | Body::Listed(_) => false,
    }
}

/// Whether `newer` only marks the instance unhealthy, written by a member that had not seen its removal. The instance
/// stays removed.
fn marks_a_removed_instance(
    record: &Record,
    current: &InstanceState,
    newer: &InstanceState,
    basis: MonotonicMs,
) -> bool {
    let removed = matches!(current.body, Body::Tombstone(Removal::Deregistered | Removal::Expired));
    removed && newer.timed_out && record.lease.last_seen().since_ms(basis) > 0
}

#[cfg(test)]
mod tests {
    use super::Objection::*;
    use super::*;
    use crate::store::lease::Lease;
    use crate::tests::cluster::{key, service};
    use crate::tests::states::{deregistration, edit, expiry, registration, release};
    use muster_model::{BeatTimings, MemberId};
    use muster_runtime::{Clock, HybridClock};
    use std::time::Duration;

    #[test]
    fn a_node_objects_only_if_it_knows_more_than_the_writer() {
        let hybrid = HybridClock::new(Clock::system());
        let store = Store::new(MemberId(1), hybrid, 10, Duration::from_secs(600));
        let now = MonotonicMs(1 << 40);
        let long_ago = now.minus_ms(100_000);
        let mark = |at, life| InstanceState {
            timed_out: true,
            ..edit(at, life)
        };
        let held = |member, state| InstanceState {
            held_by: Holder::new(MemberId(member)),
            ..state
        };
        // What this node knows of the client: its last beat, and its connection.
        let silent = (long_ago, None);
        let beating = (now, None);
        let connected = (now, Some(ConnectionId(7)));
        let lives = Some(ConnectionLives(ConnectionId(7)));
        for (current, newer, (last_seen, connection), expected) in [
            (deregistration(2), edit(3, 1), silent, Some(LifeHasEnded)),
            (registration(1), edit(3, 1), beating, None),
            (registration(1), release(2, 1), connected, lives),
            (registration(1), held(1, edit(2, 1)), connected, lives),
            (registration(1), deregistration(2), connected, None),
            (release(2, 1), held(2, edit(3, 1)), silent, Some(ConnectionHasEnded)),
            (registration(1), mark(2, 1), beating, Some(StillHealthy)),
            (registration(1), held(2, mark(2, 1)), beating, None),
            (registration(1), mark(2, 1), silent, None),
            (expiry(2, 1), edit(3, 1), silent, Some(StillRemoved)),
            (expiry(2, 1), registration(3), silent, None),
            (registration(1), expiry(2, 1), beating, Some(StillRegistered)),
            (registration(1), expiry(2, 1), silent, None),
        ] {
            let lease = Lease::new(BeatTimings::default(), last_seen);
            lease.set_connection(connection);
            let record = Record::new(service("a"), key(1), 0, 0, lease, current.clone());
            let objection = store.objection(&record, &current, &newer, long_ago, now);
            assert_eq!(objection, expected, "{current:?} {newer:?}");
        }
    }
}
