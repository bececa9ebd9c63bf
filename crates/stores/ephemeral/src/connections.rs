//! Calls of the handle for clients whose open connection is the lease.

use crate::error::Error;
use crate::handle::Ephemeral;
use crate::store::Applied;
use crate::store::publishing::{Remaining, Unpublish};
use crate::time::{MonotonicMs, ms};
use crate::timing::{CHECK_EVERY, CLIENT_TIMEOUT};
use muster_model::{ChangeId, ConnectionId, Instance, InstanceKey, Kind, ServiceKey};
use muster_runtime::TaskKind;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Number of instances that are unpublished before other tasks may run. They take about a millisecond.
const SLICE: usize = 256;
/// A pause after which clients move. It is measured up to one check too short.
const CLIENTS_MOVE_AFTER: Duration = CLIENT_TIMEOUT.saturating_sub(CHECK_EVERY);
/// Shorter pauses also make clients move if they add up to [`CLIENTS_MOVE_AFTER`] within this time.
const OVERLOAD_WINDOW: Duration = Duration::from_secs(4);

/// Why a connection ended. This decides whether its instances are removed at once or stay listed for up to 30 s, so
/// that their clients can publish them at another node.
///
/// They always stay when this node is stopping, or when its process was suspended a moment ago.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// The client or the network closed it. The instances are removed.
    Closed,
    /// As `Closed`, soon after it was opened. If the client had come from another connection, it may be moving again, and its
    /// instances stay for this time.
    ClosedEarly(Duration),
    /// It did not answer. The instances are removed, but stay if the client is probably alive: if this node has lost the
    /// majority and is cut off, or if many other instances of the service are silent, too.
    Silent,
    /// It did not answer, and neither did many other connections to this node. Probably the network is the cause, and not the
    /// clients. So the instances become unhealthy and stay, unless a member has died.
    SilentTogether,
    /// This node told the client to connect to another node, and one of them closed it. The instances stay.
    Evicted,
}

impl Ephemeral {
    /// Replaces everything that this connection publishes under the service. The instances stay listed until
    /// [`Ephemeral::end`] is called for the connection.
    ///
    /// An instance that the previous list contained and this one does not is deregistered, as by
    /// [`Ephemeral::withdraw`]. An empty list is stored, too.
    ///
    /// The newest registration owns the lease: this call takes over instances of other connections, other nodes, and
    /// clients that send beats. Subscribers are notified only if the instance has changed.
    ///
    /// Returns the ids of the changes of the list.
    ///
    /// # Errors
    /// [`Error::Full`] and [`Error::ConnectionEnded`]. The connection then publishes what it published before.
    pub fn publish(
        &self,
        connection: ConnectionId,
        service: &ServiceKey,
        mut instances: Vec<Instance>,
    ) -> Result<Vec<ChangeId>, Error> {
        for instance in &mut instances {
            instance.kind = Kind::Ephemeral;
        }
        let received = self.node.clock.instant();
        let now = self.node.clock.at(received);
        let is_lapsed = |instance: &Instance| self.node.lapses.find(service, &instance.key).is_some();
        let was_lapsed = instances.iter().any(is_lapsed);
        let (applied, result) = self.node.store.publish(connection, service, instances, now);
        self.report_renewal(service, was_lapsed);
        self.node.replicate(&applied, received);
        result.map(|()| ids(&applied))
    }

    /// Deregisters everything that this connection publishes under the service. An instance stays if a newer registration has
    /// taken it over, or if another connection publishes it and [lives](Ephemeral::confirm).
    ///
    /// If the connection publishes nothing there, removes the instance `named`, provided that its lease is a connection
    /// to another node or an ended one.
    ///
    /// Returns the ids of the changes of the list.
    pub fn withdraw(&self, connection: ConnectionId, service: &ServiceKey, named: &InstanceKey) -> Vec<ChangeId> {
        let received = self.node.clock.instant();
        let now = self.node.clock.at(received);
        let applied = self.node.store.withdraw(connection, service, named, now);
        self.node.replicate(&applied, received);
        ids(&applied)
    }

    /// Ends the publishing of a connection that has ended. Later calls for it fail.
    ///
    /// Long lists are processed in slices. Only the first one is processed before this returns.
    pub fn end(&self, connection: ConnectionId, ending: Ending) {
        self.unpublish(self.node.store.end(connection), ending);
    }

    /// As [`Ephemeral::end`], for a connection that stays open and may publish again.
    pub fn leave(&self, connection: ConnectionId) {
        self.unpublish(self.node.store.leave(connection), Ending::Closed);
    }

    fn unpublish(&self, mut remaining: Remaining, ending: Ending) {
        self.unpublish_slice(&mut remaining, ending);
        // Without a runtime there are no other tasks that would have to wait.
        let has_runtime = tokio::runtime::Handle::try_current().is_ok();
        if has_runtime && !remaining.is_empty() {
            let handle = self.clone();
            let rest = async move {
                while !remaining.is_empty() {
                    tokio::task::yield_now().await;
                    handle.unpublish_slice(&mut remaining, ending);
                }
            };
            self.node.tasks.spawn("ephemeral-depart", TaskKind::Contained, rest);
            return;
        }
        while !remaining.is_empty() {
            self.unpublish_slice(&mut remaining, ending);
        }
    }

    fn unpublish_slice(&self, remaining: &mut Remaining, ending: Ending) {
        let received = self.node.clock.instant();
        let now = self.node.clock.at(received);
        let how = self.how_to_unpublish(remaining, ending, now);
        let applied = self.node.store.unpublish_some(remaining, &how, SLICE, now);
        self.node.replicate(&applied, received);
    }

    /// A process that continues after a pause hears that connections have ended before it hears where their clients are now.
    fn was_just_suspended(&self, now: MonotonicMs) -> bool {
        let resumed = self.node.pauses.last_of(CLIENTS_MOVE_AFTER);
        let caught_up_ms = self.node.timing.caught_up_after_pause_ms;
        let had_long_pause = resumed.is_some_and(|resumed| now.since_ms(self.node.clock.at(resumed)) < caught_up_ms);
        let window_start = self.node.clock.instant().checked_sub(OVERLOAD_WINDOW);
        let is_overloaded = window_start.is_some_and(|start| self.node.pauses.away_since(start) >= CLIENTS_MOVE_AFTER);
        had_long_pause || is_overloaded
    }

    fn how_to_unpublish(&self, remaining: &Remaining, ending: Ending, now: MonotonicMs) -> Unpublish {
        let (is_silent, is_held) = match ending {
            Ending::Silent => (true, self.node.brake.holds_any(remaining.services())),
            Ending::SilentTogether => (true, self.node.brake.holds_connections()),
            Ending::Closed | Ending::ClosedEarly(_) | Ending::Evicted => (false, false),
        };
        let clients_move = ending == Ending::Evicted
            || self.node.draining.load(Ordering::Acquire)
            || self.was_just_suspended(now)
            || is_silent && !self.node.judges_silence();
        if clients_move {
            Unpublish::LetExpire
        } else if is_held {
            Unpublish::Suspect
        } else if let (Ending::ClosedEarly(wait), true) = (ending, remaining.has_moved) {
            Unpublish::ReleaseAt(MonotonicMs(now.0.saturating_add(ms(wait))))
        } else {
            Unpublish::Release
        }
    }

    /// Marks what the connection publishes as unhealthy because its client does not answer, or with `answers` as its client has
    /// published it. The instances stay listed as long as the connection is open. Returns how many have changed.
    pub async fn set_answering(&self, connection: ConnectionId, answers: bool) -> usize {
        if answers {
            self.confirm(connection);
        }
        let mut changed = 0;
        for (service, instances) in self.published_by(connection) {
            for some in instances.chunks(SLICE) {
                let received = self.node.clock.instant();
                let now = self.node.clock.at(received);
                let set = |instance: &Arc<Instance>| {
                    let store = &self.node.store;
                    store.set_answering(connection, &service, &instance.key, answers, now)
                };
                let applied: Vec<_> = some.iter().filter_map(set).collect();
                changed += applied.len();
                self.node.replicate(&applied, received);
                tokio::task::yield_now().await;
            }
        }
        changed
    }

    /// Waits until connections to this node are superseded, and returns them. A connection is superseded when an
    /// instance that it publishes is registered again: over another connection, at another node or by a client that
    /// sends beats. Supports one caller.
    ///
    /// The client has probably replaced the connection, which may be broken without anybody knowing it. The caller
    /// asks the client, and then ends the connection or [confirms](Ephemeral::confirm) it.
    pub async fn superseded(&self) -> HashSet<ConnectionId> {
        self.node.store.superseded.next().await
    }

    /// Records that the client of a [superseded](Ephemeral::superseded) connection has answered. So the newer registration is that of
    /// another replica, whose deregistration does not remove this connection's instances. If it has done so already, they are listed
    /// again.
    pub fn confirm(&self, connection: ConnectionId) {
        let received = self.node.clock.instant();
        let applied = self.node.store.confirm(connection, self.node.clock.at(received));
        self.node.replicate(&applied, received);
    }

    /// Returns what the connection publishes, by service, in no particular order.
    pub fn published_by(&self, connection: ConnectionId) -> Vec<(ServiceKey, Vec<Arc<Instance>>)> {
        self.node.store.publications.published_by(connection)
    }
}

fn ids(applied: &[Applied]) -> Vec<ChangeId> {
    let changes = applied.iter().filter_map(|applied| applied.change.as_ref());
    changes.map(|change| change.id).collect()
}
