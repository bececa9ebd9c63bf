//! Addresses that several connections publish. Such an address is listed while any of them lives.
//!
//! A second connection belongs to another replica behind the address, or to the same client, whose first connection is broken
//! without anybody knowing it. So a connection is *in doubt* from the moment when it is [superseded](super::superseded) until its
//! client has answered. When the holder of the lease deregisters, the other connections get the instance:
//!
//! | the other connection | the instance |
//! | --- | --- |
//! | has answered, at this node | stays listed, as that connection publishes it |
//! | has answered, at another member | stays listed: that member reports itself as a *standby* each second, and gets the lease |
//! | is in doubt | is removed, and *parked* in that connection: it is listed again if the client answers |

use super::delayed_releases::{DelayedRelease, Departure};
use super::digest::Leaf;
use super::record::{Body, Holder, InstanceState, Phase, Record, key_hash};
use super::succession::published_over;
use super::{Applied, Store};
use crate::time::MonotonicMs;
use muster_model::{ConnectionId, InstanceKey, MemberId, ServiceKey};
use std::sync::Arc;

/// How long a standby has to take a lease. Its connection may have ended since its last report.
const HANDOVER_MS: u64 = 1_000;

impl Store {
    /// Notes that a connection to this node publishes a record whose lease is not here any more.
    pub(super) fn stand_by(&self, record: &Record, connection: ConnectionId) {
        self.standbys.own.lock().insert(record.hash);
        self.doubt(connection);
    }

    /// Doubts a connection until [`Store::confirm`] is called for it.
    pub(super) fn doubt(&self, connection: ConnectionId) {
        self.publications.set_doubted(connection, true);
        if !self.superseded.add(connection) {
            // Nobody will ask its client.
            self.publications.set_doubted(connection, false);
        }
    }

    /// Ends the doubt about a connection, and lists its parked instances again.
    pub(crate) fn confirm(&self, connection: ConnectionId, now: MonotonicMs) -> Vec<Applied> {
        let Some(publisher) = self.publications.existing_publisher_lock(connection) else {
            return Vec::new();
        };
        let _publisher = publisher.lock();
        self.publications.set_doubted(connection, false);
        let parked = self.publications.take_parked(connection).into_iter();
        parked
            .filter_map(|(service, key)| self.unpark(connection, &service, key, now))
            .collect()
    }

    /// Makes a parked instance count again. This is no registration: it replaces no newer one, and keeps the edits of operators.
    fn unpark(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        key: InstanceKey,
        now: MonotonicMs,
    ) -> Option<Applied> {
        let hash = key_hash(service, &key);
        let mut leaf = self.leaf(hash);
        let published = self.publications.instance(connection, service, &key)?;
        let known = self.record(hash);
        let mut listed = published.clone();
        if let Some(record) = &known {
            if !record.is(service, &key) || record.phase() == Phase::Deregistered {
                self.publications.remove(connection, service, &[key].into());
                return None;
            }
            let state = record.state();
            let is_abandoned = state.held_by == self.here() && record.lease.connection().is_none();
            if !state.is_tombstone() && !state.timed_out && !is_abandoned {
                self.wait_behind(record, connection);
                return None;
            }
            listed = published_over(listed, &state);
        }
        let state = self.next_state(Body::Listed(listed), self.here());
        let applied = self.put(&mut leaf, known, service, key, hash, state, now);
        if let Some(record) = self.record(hash) {
            record.lease.beat(now);
            self.hold(&record, connection, published);
        }
        Some(applied)
    }

    /// Notes that a connection publishes a record whose lease belongs to a newer registration. The caller holds the lock of the leaf.
    fn wait_behind(&self, record: &Record, connection: ConnectionId) {
        match record.lease.connection() {
            None => record.lease.set_connection(Some(connection)),
            Some(newest) if newest == connection => {}
            Some(_) => {
                self.publications.remove_earlier(record.hash, connection);
                self.publications.push_earlier(record.hash, connection);
            }
        }
        if record.held_by() != self.here() {
            self.standbys.own.lock().insert(record.hash);
        }
    }

    /// Parks a record in those of its connections that are in doubt. The caller holds the lock of the record's leaf.
    pub(super) fn park_in_doubted(&self, record: &Record) {
        let mut living = self.publications.take_earlier(record.hash);
        living.extend(record.lease.connection());
        living.retain(|connection| {
            !self
                .publications
                .park_if_doubted(*connection, &record.service, &record.key)
        });
        record.lease.set_connection(living.pop());
        for connection in living {
            self.publications.push_earlier(record.hash, connection);
        }
    }

    /// Returns the newest connection to this node that publishes a record and is not in doubt.
    pub(super) fn living_connection(&self, record: &Record) -> Option<ConnectionId> {
        self.publications
            .newest_undoubted(record.hash, record.lease.connection()?)
    }

    /// Returns the instances for which this node is a standby, and forgets old reports. Called once a second.
    pub(crate) fn own_standbys(&self, now: MonotonicMs) -> Vec<u64> {
        let mut reported = self.standbys.reported.lock();
        reported.retain(|_, (_, counts_until)| now <= *counts_until);
        reported.shrink_to_fit();
        drop(reported);
        let mut hashes = Vec::from_iter(self.standbys.own.lock().iter().copied());
        hashes.retain(|hash| {
            let _leaf = self.leaf(*hash);
            let is_waiting =
                |record: &Arc<Record>| record.lease.connection().is_some() && record.held_by() != self.here();
            let Some(record) = self.record(*hash).filter(is_waiting) else {
                self.standbys.own.lock().remove(hash);
                return false;
            };
            self.living_connection(&record).is_some()
        });
        hashes
    }

    pub(crate) fn record_standby(&self, hash: u64, member: MemberId, counts_until: MonotonicMs) {
        if self
            .record(hash)
            .is_some_and(|record| record.phase() != Phase::Deregistered)
        {
            self.standbys.reported.lock().insert(hash, (member, counts_until));
        }
    }

    /// Forgets the standby of an address that was deregistered, because that has ended the registrations of all connections.
    pub(super) fn forget_standby(&self, record: &Record) {
        if record.phase() == Phase::Deregistered {
            self.standbys.reported.lock().remove(&record.hash);
        }
    }

    /// Gives the lease of a record to a standby, if there is one. The record is released if that member does not take it.
    pub(super) fn hand_over(
        &self,
        leaf: &mut Leaf,
        record: &Arc<Record>,
        departure: Departure,
        now: MonotonicMs,
    ) -> Option<Applied> {
        let (member, counts_until) = self.standbys.reported.lock().remove(&record.hash)?;
        if now > counts_until {
            return None;
        }
        let state = self.continued(&record.state(), Body::Listed(record.listed()?), Holder::new(member));
        record.lease.beat(now);
        let release = DelayedRelease {
            registration: state.version,
            due: MonotonicMs(now.0 + HANDOVER_MS),
            departure,
        };
        self.delayed_releases.add(record.hash, release);
        Some(self.replace(leaf, record, state))
    }

    /// Whether `newer` gives this node a lease that it did not have.
    pub(super) fn is_handed_over(&self, current: &InstanceState, newer: &InstanceState) -> bool {
        newer.held_by == self.here() && current.held_by != self.here()
    }
}
