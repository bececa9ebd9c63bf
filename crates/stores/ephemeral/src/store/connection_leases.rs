//! The rules of leases that are client connections.
//!
//! - The newest registration of a key owns its lease, whether a connection or beats renew it.
//! - When the owning connection ends or deregisters, the instance is removed at once. There are three exceptions: another
//!   connection [publishes the instance, too](super::replicas), and becomes the owner; a client sends beats for it, which renew the
//!   lease from then on; or a newer registration has taken the lease over. The removal waits if the client
//!   [may be moving](super::moves).
//! - While a connection to this node publishes a key, neither a missed beat nor the end of another connection removes
//!   the instance: this node *reclaims* it with a newer write. A deregistration by address, such as an operator's, does remove
//!   it, whoever publishes it. Every client may publish it again afterwards.
//! - A connection publishes what its client says. What operators have changed is not part of that, and stays when the
//!   owner changes, the client reconnects, or it changes other fields. See [`succession`](super::succession).

use super::digest::Leaf;
use super::record::{Body, InstanceState, Record, Release, Removal};
use super::succession::published_over;
use super::{Applied, Store};
use crate::time::MonotonicMs;
use muster_model::{ConnectionId, Instance};
use std::sync::Arc;

/// How long after the end of a connection its client counts as reconnecting. Nacos's clients try again at once and then
/// every few seconds. An application that was stopped needs longer to start, and usually deregisters before.
const RECONNECT_MS: u64 = 10_000;

impl Store {
    /// Returns the instance whose changes by operators stay if the next registration repeats the one before.
    pub(super) fn edited_before<'s>(&self, known: &'s InstanceState) -> Option<&'s Arc<Instance>> {
        let age_ms = || self.hybrid.now_ms().saturating_sub(known.version.stamp.millis());
        let has_left = known.is_withdrawal() || known.is_tombstone() && age_ms() > RECONNECT_MS;
        known.edited().filter(|_| !has_left)
    }

    /// Records that `connection` publishes `instance` and is the newest connection that does. The caller holds the lock
    /// of the record's leaf.
    pub(super) fn hold(&self, record: &Record, connection: ConnectionId, instance: Arc<Instance>) {
        let newest = record.lease.connection();
        if newest != Some(connection) {
            self.publications.remove_earlier(record.hash, connection);
            if let Some(earlier) = newest {
                self.publications.push_earlier(record.hash, earlier);
                self.doubt(earlier);
            }
            record.lease.set_connection(Some(connection));
        }
        self.publications.put(connection, &record.service, instance);
    }

    /// Writes the record again as `connection` publishes it, because another member has removed it or marked it
    /// unhealthy.
    ///
    /// If this node was the holder until then, changes by others, such as an edit, are kept. The write begins a life, as a
    /// registration does: the client is there, whatever other members have written. `last` is the last state of the previous
    /// holder, if it has sent one: it may contain an edit that this node has not seen.
    pub(super) fn reclaim(
        &self,
        leaf: &mut Leaf,
        record: &Arc<Record>,
        connection: ConnectionId,
        last: Option<&InstanceState>,
        now: MonotonicMs,
    ) -> Applied {
        let current = record.state();
        let published = if current.held_by == self.here() {
            None
        } else {
            self.publications.instance(connection, &record.service, &record.key)
        };
        let body = match published {
            Some(published) => Body::Listed(published_over(published, last.unwrap_or(&current))),
            None => current.body,
        };
        record.lease.beat(now);
        let state = InstanceState {
            extension: current.extension,
            ..self.next_state(body, self.here())
        };
        self.replace(leaf, record, state)
    }

    /// Removes an instance because its connection has ended.
    pub(super) fn release(&self, leaf: &mut Leaf, record: Arc<Record>, release: Release, now: MonotonicMs) -> Applied {
        let (service, key, hash) = (record.service.clone(), record.key.clone(), record.hash);
        let state = self.continued(
            &record.state(),
            Body::Tombstone(Removal::Released(Box::new(release))),
            None,
        );
        self.put(leaf, Some(record), &service, key, hash, state, now)
    }

    /// Records that a client has sent a beat for an instance that a connection to this node publishes. The beat may
    /// have arrived at another member.
    pub(crate) fn record_client_beat(&self, record: &Record, at: MonotonicMs) {
        if record.lease.connection().is_none() {
            return;
        }
        let _leaf = self.leaf(record.hash);
        if record.lease.connection().is_some() {
            self.publications.record_client_beat(record.hash, at);
        }
    }
}
