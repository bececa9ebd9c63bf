//! Merges records of other members into the store.
//!
//! [`order`](super::order) says which of two states of a key wins. Before an incoming state is stored, this node
//! [refutes](super::refutation) the state if it knows better.

use super::digest::{Leaf, minute_of};
use super::order::Order;
use super::record::{Body, InstanceState, Record, key_hash};
use super::refutation::with_later_edit;
use super::{Applied, Store};
use crate::time::MonotonicMs;
use muster_model::{InstanceKey, ServiceKey};
use std::sync::Arc;

/// A record of another member.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Incoming {
    pub(crate) service: ServiceKey,
    pub(crate) key: InstanceKey,
    pub(crate) state: InstanceState,
    /// When the client was last seen. For a tombstone: what the removal is based on.
    pub(crate) seen: MonotonicMs,
    /// The beat interval. Only tombstones have it; for an instance it follows from the metadata.
    pub(crate) interval_ms: Option<u32>,
}

/// The result of merging one record.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum MergeOutcome {
    /// The record is known already, or ranks lower than the local one.
    Ignored,
    /// The record is a release that is newer than the local state, but ends only an older registration. The sender does
    /// not know the local state yet. It must be sent, because anti-entropy compares versions and would take the release
    /// for the newer state.
    Outranked {
        hash: u64,
    },
    Accepted(Applied),
    /// This node has written a state of its own, because it knows better, or the time of the record lies
    /// in the future. The write must be sent to the other members.
    Refuted(Applied),
    /// The store is full, or another instance has the same hash.
    Refused,
}

/// What is left to do with an incoming state.
enum Resolution {
    /// Store it as the sender has it.
    Accept(InstanceState),
    /// Store this state, which has a new version of this node.
    Rewrite(InstanceState),
    Finished(MergeOutcome),
}

impl Store {
    /// Merges a record. The hybrid clock has observed the record's stamp already.
    pub(crate) fn merge(&self, incoming: Incoming, now: MonotonicMs) -> MergeOutcome {
        let Incoming {
            service,
            key,
            state,
            seen,
            interval_ms,
        } = incoming;
        let hash = key_hash(&service, &key);
        let mut leaf = self.leaf(hash);
        let known = self.record(hash);
        let resolution = match &known {
            None => self.resolve_unknown(state),
            // Written while a clock was far ahead. This write would win against all later ones.
            Some(_) if !self.hybrid.is_plausible(state.version.stamp) => return MergeOutcome::Ignored,
            Some(record) if !record.is(&service, &key) => return MergeOutcome::Refused,
            Some(record) => self.resolve_known(&mut leaf, record, state, seen, now),
        };
        let store = |mut state: InstanceState| {
            if let Body::Listed(instance) = &mut state.body
                && let Some(own) = Arc::get_mut(instance)
            {
                self.listings.share_with_sibling(&service, own);
            }
            let applied = self.put(&mut leaf, known, &service, key, hash, state, seen);
            if let (Some(interval_ms), Some(record)) = (interval_ms, self.record(hash)) {
                record.lease.set_interval_ms(interval_ms);
            }
            applied
        };
        match resolution {
            Resolution::Accept(state) => MergeOutcome::Accepted(store(state)),
            Resolution::Rewrite(state) => MergeOutcome::Refuted(store(state)),
            Resolution::Finished(outcome) => outcome,
        }
    }

    /// Decides about the state of a key for which this node has no record.
    fn resolve_unknown(&self, incoming: InstanceState) -> Resolution {
        // A stamp from the future would win against all later writes. Nothing else is known of the key, so only the stamp is replaced.
        let is_plausible = self.hybrid.is_plausible(incoming.version.stamp);
        let state = if is_plausible {
            incoming
        } else {
            self.with_new_version(incoming)
        };
        match state.body {
            // Members would hand an old tombstone back to each other after they have dropped it.
            Body::Tombstone(_) if minute_of(state.version.stamp) < self.first_young_minute() => {
                Resolution::Finished(MergeOutcome::Ignored)
            }
            Body::Listed(_) if !self.capacity.has_room_for_merge() => Resolution::Finished(MergeOutcome::Refused),
            _ if is_plausible => Resolution::Accept(state),
            _ => Resolution::Rewrite(state),
        }
    }

    /// Carries out the table in [`order`](super::order) for a key that this node knows. A refutation is stored at once.
    fn resolve_known(
        &self,
        leaf: &mut Leaf,
        record: &Arc<Record>,
        incoming: InstanceState,
        seen: MonotonicMs,
        now: MonotonicMs,
    ) -> Resolution {
        let current = record.state();
        let keep_current = |outcome| {
            // The write is old, but its sender may have seen a later beat.
            if !incoming.is_tombstone() && !current.is_tombstone() {
                record.lease.renew_to(seen);
            }
            Resolution::Finished(outcome)
        };
        let order = Order::of(&incoming, &current);
        match order {
            Order::Stale => return keep_current(MergeOutcome::Ignored),
            Order::LateRelease => return keep_current(MergeOutcome::Outranked { hash: record.hash }),
            Order::HigherRank | Order::NewerLife => {}
        }

        if let Some(applied) = self.refute(leaf, record, &current, &incoming, seen, now) {
            return Resolution::Finished(MergeOutcome::Refuted(applied));
        }
        if order == Order::NewerLife {
            // With its own version, this state would lose against the current one at the other members.
            Resolution::Rewrite(self.rewritten(with_later_edit(incoming, &current), &current))
        } else {
            Resolution::Accept(incoming)
        }
    }
}
