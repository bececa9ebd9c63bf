//! Adds, renews, replaces, removes and lists subscriptions.

use super::subscription::{CompactPush, Repeat, Subscription};
use super::{Engine, Service};
use crate::config::FIRST_PUSH_DELAY;
use crate::delivery::SnapshotId;
use crate::metrics::PollingOnly;
use crate::pace::Pace;
use crate::subscription::SubscriptionId;
use crate::target::Recipient;
use crate::{Obstacle, Reach, Right, SubscribeOutcome, SubscriptionInfo, SubscriptionKey, SubscriptionStatus};
use muster_model::{ConnectionId, ServiceKey};
use muster_runtime::Permit;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;

/// Limit on the subscriptions of one address or connection.
pub(super) const SERVICES_PER_RECIPIENT_MAX: usize = 10_000;

impl Engine {
    /// Renews a subscription, or returns `None` if there is none. On a connection the clusters may have changed.
    pub(crate) fn renew(
        &mut self,
        key: &SubscriptionKey,
        info: &SubscriptionInfo,
        seen: SnapshotId,
        now: Instant,
    ) -> Option<SubscribeOutcome> {
        let id = self.find(key)?;
        let subscription = self.subscriptions.get_mut(&id).expect("a found id exists");
        subscription.last_seen = now;
        // The caller has checked the right of this subscriber, which can be another one than before.
        subscription.right = Right::Held;
        if *subscription.info != *info {
            subscription.info = Arc::new(info.clone());
        }
        let failing = match key.target.recipient() {
            Recipient::Address(at) => {
                let address = self
                    .addresses
                    .get_mut(&at)
                    .expect("the address of a subscription exists");
                if let Some(due) = address.polled(key.target.address(), now) {
                    self.probes.insert((due, at));
                }
                subscription.asked = now;
                if let Some(answered) = subscription.answered.take() {
                    raise(&mut subscription.acked, answered);
                }
                let failing = subscription.is_failing() || address.is_failing();
                // Java ignores the answer to a poll if a push has changed its list since the last poll
                // (`HostReactor.UpdateTask`). The answer counts only if there was no such push.
                if failing || !subscription.sent_since_poll {
                    raise(&mut subscription.told, seen);
                    subscription.answered = Some(seen);
                }
                failing
            }
            // Listeners of the Rust SDK see only pushes, so an answer never counts.
            Recipient::Connection(_) => false,
        };
        subscription.shown.raise(seen);
        subscription.sent_since_poll = false;
        subscription.probe_granted = failing;
        let obstacle = subscription.obstacle(failing);
        let is_connected = subscription.is_connected();
        subscription.polling_only = obstacle.filter(|_| !is_connected).and_then(PollingOnly::count);
        if subscription.key.clusters != key.clusters {
            self.replace(id, key, now);
        } else {
            self.queue_dirty([id]);
        }
        self.note_answer(id, seen, now);
        Some(self.as_answer(obstacle))
    }

    /// Records that the first list of a subscription has too many instances for a datagram. Returns the answer to its poll.
    pub(crate) fn starts_too_large(&mut self, key: &SubscriptionKey, instances: usize) -> SubscribeOutcome {
        if let Some(subscription) = self.find(key).and_then(|id| self.subscriptions.get_mut(&id)) {
            subscription.note_too_large(instances);
        }
        self.as_answer(Some(Obstacle::TooLarge))
    }

    fn find(&self, key: &SubscriptionKey) -> Option<SubscriptionId> {
        match key.target.recipient() {
            Recipient::Address(_) => self.by_key.get(key).copied(),
            Recipient::Connection(id) => self.connections.get(&id)?.get(&key.service).copied(),
        }
    }

    /// Changes the clusters of a subscription on a connection. That is a different list, so the client needs a first push.
    fn replace(&mut self, id: SubscriptionId, key: &SubscriptionKey, now: Instant) {
        self.finish(id);
        let starts = now + FIRST_PUSH_DELAY;
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        for (token, _) in std::mem::take(&mut subscription.sent) {
            self.tokens.remove(&(token, subscription.recipient(), id));
        }
        if let Some(delayed_until) = subscription.delayed_until.replace(starts) {
            self.delayed.remove(&(delayed_until, id));
        }
        self.delayed.insert((starts, id));
        subscription.key = Arc::new(key.clone());
        subscription.told = None;
        subscription.acked = None;
        subscription.too_large = None;
        subscription.dirty = true;
    }

    /// Adds a new subscription, or returns `None` if its address or connection has reached its limit.
    pub(crate) fn add(
        &mut self,
        key: SubscriptionKey,
        info: SubscriptionInfo,
        permit: Permit,
        seen: SnapshotId,
        now: Instant,
    ) -> Option<SubscribeOutcome> {
        let (id, key) = (SubscriptionId(self.next_id), Arc::new(key));
        let (failing, connected) = match key.target.recipient() {
            Recipient::Address(at) => {
                let address = self.addresses.entry(at).or_default();
                if address.subscriptions.len() >= SERVICES_PER_RECIPIENT_MAX {
                    return None;
                }
                address.subscriptions.insert(id);
                if let Some(due) = address.polled(key.target.address(), now) {
                    self.probes.insert((due, at));
                }
                self.by_key.insert(key.clone(), id);
                self.expiries.insert((now + self.config.subscription_kept, id));
                (address.is_failing(), false)
            }
            Recipient::Connection(connection) => {
                let services = self.connections.entry(connection).or_default();
                if services.len() >= SERVICES_PER_RECIPIENT_MAX {
                    return None;
                }
                services.insert(key.service.clone(), id);
                (false, true)
            }
        };
        let unanswered = failing.then_some(Obstacle::Unanswered);
        self.next_id += 1;
        let service = self.services.entry(key.service.clone()).or_insert_with(|| Service {
            pace: Pace::new(&self.config),
            subscriptions: BTreeSet::new(),
        });
        service.subscriptions.insert(id);
        let starts = connected.then(|| now + FIRST_PUSH_DELAY);
        if let Some(starts) = starts {
            self.delayed.insert((starts, id));
        }
        self.subscriptions.insert(
            id,
            Subscription {
                key,
                info: Arc::new(info),
                last_seen: now,
                asked: now,
                told: (!connected).then_some(seen),
                acked: None,
                answered: (!connected).then_some(seen),
                poll_answer: None,
                shown: seen,
                // The service may have changed since the snapshot was taken. The first attempt finds out.
                dirty: true,
                queued: false,
                delayed_until: starts,
                paused_until: None,
                base: None,
                sent_since_poll: false,
                probe_granted: failing,
                polling_only: unanswered.and_then(PollingOnly::count),
                right: Right::Held,
                unacked_in_a_row: 0,
                may_be_fragmented: false,
                probe_arrived: false,
                too_large: None,
                in_flight: None,
                sent: Vec::new(),
                last_push: None,
                _permit: permit,
            },
        );
        self.queue(id);
        self.note_answer(id, seen, now);
        Some(self.as_answer(unanswered))
    }

    fn as_answer(&self, obstacle: Option<Obstacle>) -> SubscribeOutcome {
        match obstacle {
            _ if !self.allowed => SubscribeOutcome::PollOnly(Obstacle::Disabled),
            Some(obstacle) => SubscribeOutcome::PollOnly(obstacle),
            None => SubscribeOutcome::Pushed,
        }
    }

    // ---- ends

    /// Removes a connection's subscription to a service. Returns whether there was one.
    pub(crate) fn unsubscribe(&mut self, service: &ServiceKey, connection: ConnectionId) -> bool {
        let id = self
            .connections
            .get(&connection)
            .and_then(|services| services.get(service).copied());
        if let Some(id) = id {
            self.remove(id);
        }
        id.is_some()
    }

    /// Removes all subscriptions of a connection.
    pub(crate) fn end(&mut self, connection: ConnectionId) {
        self.budgets.remove(&Recipient::Connection(connection));
        for (_, id) in self.connections.remove(&connection).unwrap_or_default() {
            self.remove(id);
        }
    }

    pub(super) fn expire(&mut self, id: SubscriptionId, now: Instant) {
        let Some(subscription) = self.subscriptions.get(&id) else {
            return;
        };
        let lives_until = subscription.last_seen + self.config.subscription_kept;
        if lives_until > now {
            self.expiries.insert((lives_until, id));
        } else {
            self.remove(id);
        }
    }

    /// Removes a subscription from all collections except `ready`, which skips it, and `expiries`, whose entry is gone when
    /// a subscription of an address ends.
    pub(super) fn remove(&mut self, id: SubscriptionId) {
        let Some(subscription) = self.subscriptions.remove(&id) else {
            return;
        };
        if let Some(Repeat::At(at)) = subscription.repeat() {
            self.repeats.remove(&(at, id));
        }
        let (recipient, key) = (subscription.recipient(), subscription.key);
        if let Some(in_flight) = subscription.in_flight {
            self.ack_waits.remove(&(in_flight.wait_ends, id));
        }
        if let Some(delayed_until) = subscription.delayed_until {
            self.delayed.remove(&(delayed_until, id));
        }
        for (token, _) in subscription.sent {
            self.tokens.remove(&(token, recipient, id));
        }
        match recipient {
            Recipient::Address(at) => {
                self.by_key.remove(&key);
                if let Some(address) = self.addresses.get_mut(&at) {
                    address.subscriptions.remove(&id);
                    if address.subscriptions.is_empty() {
                        self.end_probes(at);
                        self.addresses.remove(&at);
                        self.budgets.remove(&recipient);
                    }
                }
            }
            Recipient::Connection(connection) => {
                if let Some(services) = self.connections.get_mut(&connection) {
                    services.remove(&key.service);
                    if services.is_empty() {
                        self.connections.remove(&connection);
                        self.budgets.remove(&recipient);
                    }
                }
            }
        }
        if let Some(service) = self.services.get_mut(&key.service) {
            service.subscriptions.remove(&id);
            if service.subscriptions.is_empty() {
                if let Some(due) = service.pace.due() {
                    self.merges.remove(&(due, key.service.clone()));
                }
                self.services.remove(&key.service);
                self.unsubscribed.insert(key.service.clone());
            }
        }
    }

    /// Returns the services that have lost their last subscriber since the last call.
    pub(crate) fn take_unsubscribed(&mut self) -> Vec<ServiceKey> {
        let unsubscribed = std::mem::take(&mut self.unsubscribed).into_iter();
        unsubscribed
            .filter(|service| !self.services.contains_key(service))
            .collect()
    }

    // ---- listing

    pub(crate) fn listed(&self, of: &dyn Fn(&ServiceKey) -> bool) -> Vec<SubscriptionStatus> {
        let wanted = self.services.iter().filter(|(key, _)| of(key));
        wanted
            .flat_map(|(_, service)| &service.subscriptions)
            .map(|id| self.as_listed(*id))
            .collect()
    }

    pub(crate) fn listed_to(&self, service: &ServiceKey) -> Vec<SubscriptionStatus> {
        let ids = self.services.get(service).into_iter().flat_map(|it| &it.subscriptions);
        ids.map(|id| self.as_listed(*id)).collect()
    }

    /// Adds the number of subscriptions of each service.
    pub(crate) fn count_into(&self, of: &dyn Fn(&ServiceKey) -> bool, counts: &mut HashMap<ServiceKey, usize>) {
        for (key, service) in &self.services {
            if !service.subscriptions.is_empty() && of(key) {
                *counts.entry(key.clone()).or_default() += service.subscriptions.len();
            }
        }
    }

    /// Adds the subscribers of a service, and those that have the list with the time `list_ms`.
    pub(crate) fn reach_into(&self, service: &ServiceKey, list_ms: u64, reach: &mut Reach) {
        let ids = self.services.get(service).into_iter().flat_map(|it| &it.subscriptions);
        for subscription in ids.map(|id| &self.subscriptions[id]) {
            reach.subscribers += 1;
            if subscription.acked.is_some_and(|acked| acked.stamp_ms() >= list_ms) {
                reach.confirmed += 1;
                reach.slowest = reach.slowest.max(subscription.taken(list_ms));
            }
        }
    }

    pub(crate) fn listed_of(&self, connection: ConnectionId) -> Vec<SubscriptionStatus> {
        let services = self.connections.get(&connection).into_iter().flatten();
        services.map(|(_, id)| self.as_listed(*id)).collect()
    }

    pub(super) fn as_listed(&self, id: SubscriptionId) -> SubscriptionStatus {
        let subscription = &self.subscriptions[&id];
        let of_address = match subscription.recipient() {
            Recipient::Address(address) => self.addresses[&address].unacked_in_a_row(),
            Recipient::Connection(_) => 0,
        };
        SubscriptionStatus {
            key: subscription.key.clone(),
            info: subscription.info.clone(),
            last_seen: subscription.last_seen,
            asked: subscription.asked,
            answered_ms: subscription.answered.map(SnapshotId::stamp_ms),
            acked_ms: subscription.acked.map(SnapshotId::stamp_ms),
            failures_in_a_row: subscription.unacked_in_a_row.max(of_address),
            is_too_large: subscription.too_large.is_some(),
            loses_fragments: subscription.loses_fragments(),
            last_push: subscription.last_push.map(CompactPush::status),
        }
    }
}

pub(super) fn raise(told: &mut Option<SnapshotId>, to: SnapshotId) {
    match told {
        Some(told) => told.raise(to),
        None => *told = Some(to),
    }
}
