//! Decides which subscribers of one shard are sent a list, and when. Pure and synchronous: the time is an argument.
//!
//! ```text
//!            changed            merge over             begin            ack of the newest
//!   quiet ───────────▶ merging ────────────▶ ready ────────────▶ in flight ────────────▶ quiet
//!                                              ▲                    │ no ack in time, attempts left
//!                                              ├────────────────────┘
//!                                              └── ack while dirty; a poll; an ack after failures
//! ```
//!
//! A change of a subscription in flight only marks it dirty. Every attempt fetches the newest list and is dropped if the
//! subscriber already has it. The engine queues ids, never lists.

mod acks;
mod attempts;
mod departures;
mod overtaking;
mod probes;
mod rights;
mod subscribers;
mod subscription;

pub(crate) use attempts::{Attempt, Timing};
pub(crate) use rights::RightCheck;

use crate::address::Address;
use crate::budget::Budget;
use crate::pace::Pace;
use crate::subscription::SubscriptionId;
use crate::target::{AddressKey, Recipient};
use crate::token::SecretTokens;
use crate::{Config, SubscriptionKey, SubscriptionStatus};
use foldhash::fast::RandomState as FastHash;
use muster_model::{ConnectionId, ServiceKey};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;
use subscription::Subscription;

#[derive(Debug)]
struct Service {
    pace: Pace,
    subscriptions: BTreeSet<SubscriptionId>,
}

/// Attempts that are due now.
#[derive(Debug, Default)]
pub(crate) struct DueAttempts {
    /// To be started, each with the newest list of its service.
    pub(crate) attempts: Vec<(SubscriptionId, ServiceKey)>,
    /// Addresses that are asked to prove that datagrams arrive there, each with the token of its probe.
    pub(crate) probes: Vec<(SocketAddr, u64)>,
    /// Further attempts are due.
    pub(crate) more: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    pub(crate) deliveries: u64,
    pub(crate) acked: u64,
    pub(crate) failed: u64,
    /// Deliveries that were delayed by a budget.
    pub(crate) paced: u64,
}

/// The state of one shard.
#[derive(Debug, Default)]
pub(crate) struct Engine {
    config: Config,
    /// The node is open and pushing is switched on.
    allowed: bool,
    next_id: u64,
    /// Each attempt and ack looks its subscription up about ten times. The node chooses the ids, so a cheap hash is safe.
    subscriptions: HashMap<SubscriptionId, Subscription, FastHash>,
    /// Subscriptions of addresses.
    by_key: HashMap<Arc<SubscriptionKey>, SubscriptionId>,
    /// Subscriptions of connections: one per service, whatever its clusters.
    connections: HashMap<ConnectionId, HashMap<ServiceKey, SubscriptionId>>,
    services: HashMap<ServiceKey, Service>,
    addresses: HashMap<AddressKey, Address>,
    /// The budget of each client that was pushed a change.
    budgets: HashMap<Recipient, Budget>,
    /// Shared by all shards.
    node_budget: Arc<Mutex<Budget>>,
    /// When each address gets its next probe.
    probes: BTreeSet<(Instant, AddressKey)>,
    /// Addresses that were sent a probe and have not answered, by its token.
    probed: HashMap<u64, AddressKey>,
    datagram_tokens: SecretTokens,
    /// Every token in a subscription's `sent`, with the expected sender of its ack.
    tokens: BTreeSet<(u64, Recipient, SubscriptionId)>,
    /// Each subscription at most once (`queued`). Removed ones are dropped by the next round.
    ready: VecDeque<SubscriptionId>,
    /// Every `delayed_until` of a subscription.
    delayed: BTreeSet<(Instant, SubscriptionId)>,
    merges: BTreeSet<(Instant, ServiceKey)>,
    /// Subscriptions whose push may have overtaken the answer to a poll, each at most once.
    repeats: BTreeSet<(Instant, SubscriptionId)>,
    /// Timeouts: one per subscription in flight.
    ack_waits: BTreeSet<(Instant, SubscriptionId)>,
    /// One per subscription of an address. When an entry is due and the subscriber was seen since, it is moved on.
    expiries: BTreeSet<(Instant, SubscriptionId)>,
    /// Services that have lost their last subscriber since [`Engine::take_unsubscribed`] was last called.
    unsubscribed: HashSet<ServiceKey>,
    /// The last subscriptions whose connections have ended, the oldest first.
    departures: VecDeque<SubscriptionStatus>,
    departures_forgotten_until: Option<Instant>,
    tally: Tally,
}

impl Engine {
    pub(crate) fn new(config: Config, shard: usize, node_budget: Arc<Mutex<Budget>>) -> Self {
        Self {
            config,
            node_budget,
            datagram_tokens: SecretTokens::of_shard(shard),
            ..Self::default()
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.subscriptions.len()
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.ack_waits.len()
    }

    /// Whether an attempt can start now. After an ack nothing else can have become due.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    pub(crate) fn tally(&self) -> Tally {
        self.tally
    }

    pub(crate) fn has_answered(&self, recipient: Recipient) -> bool {
        matches!(recipient, Recipient::Address(at) if self.addresses.get(&at).is_some_and(Address::is_verified))
    }

    /// Allows or forbids pushing. Changes that happen while it is forbidden are due once it is allowed again.
    pub(crate) fn set_allowed(&mut self, allowed: bool) {
        self.allowed = allowed;
        if allowed {
            let all: Vec<_> = self.subscriptions.keys().copied().collect();
            self.queue_dirty(all);
        } else {
            for id in std::mem::take(&mut self.ready) {
                if let Some(subscription) = self.subscriptions.get_mut(&id) {
                    subscription.queued = false;
                }
                self.abandon(id);
            }
        }
    }

    // ---- changes

    /// Records that a service has changed `changes` times.
    pub(crate) fn changed(&mut self, service: &ServiceKey, changes: u32, now: Instant) {
        if let Some(entry) = self.services.get_mut(service)
            && let Some(due) = entry.pace.changed(changes, now, &self.config)
        {
            self.merges.insert((due, service.clone()));
        }
    }

    /// Makes all delayed pushes due now.
    pub(crate) fn flush(&mut self, now: Instant) {
        for subscription in self.subscriptions.values_mut() {
            subscription.paused_until = None;
        }
        while let Some((_, id)) = self.delayed.pop_first() {
            self.release(id);
        }
        for (_, service) in std::mem::take(&mut self.merges) {
            if let Some(entry) = self.services.get_mut(&service) {
                entry.pace.flush(now);
                self.merges.insert((now, service));
            }
        }
    }

    // ---- time

    /// Returns when [`Engine::due`] has something to do next.
    pub(crate) fn next_wake(&self) -> Option<Instant> {
        let firsts = [
            self.merges.first().map(|(at, _)| *at),
            self.ack_waits.first().map(|(at, _)| *at),
            self.delayed.first().map(|(at, _)| *at),
            self.repeats.first().map(|(at, _)| *at),
            self.expiries.first().map(|(at, _)| *at),
            self.probes.first().map(|(at, _)| *at).filter(|_| self.allowed),
        ];
        firsts.into_iter().flatten().min()
    }

    /// Handles all timeouts up to `now`. Returns at most `attempts_max` attempts and as many probes, and none while pushing is forbidden.
    pub(crate) fn due(&mut self, attempts_max: usize, now: Instant) -> DueAttempts {
        self.handle_timeouts(now);
        let mut due = DueAttempts::default();
        if !self.allowed {
            return due;
        }
        while due.attempts.len() < attempts_max
            && let Some(id) = self.ready.pop_front()
        {
            if let Some(service) = self.dequeue(id, now) {
                due.attempts.push((id, service));
            }
        }
        due.more = !self.ready.is_empty();
        while due.probes.len() < attempts_max
            && let Some((_, address)) = take_first_due(&mut self.probes, now)
        {
            due.probes.push(self.probe(address, now));
        }
        due
    }

    /// Expiries come first, so that the other timers queue no subscription that has ended.
    fn handle_timeouts(&mut self, now: Instant) {
        while let Some((_, id)) = take_first_due(&mut self.expiries, now) {
            self.expire(id, now);
        }
        while let Some((_, id)) = take_first_due(&mut self.ack_waits, now) {
            self.ack_timed_out(id, now);
        }
        while let Some((_, id)) = take_first_due(&mut self.delayed, now) {
            self.release(id);
        }
        while let Some((_, id)) = take_first_due(&mut self.repeats, now) {
            self.make_repeat_due(id);
        }
        while let Some((_, service)) = take_first_due(&mut self.merges, now) {
            self.fire(&service, now);
        }
    }

    /// Notes that a subscription has left `ready`. Returns its service if it gets an attempt now. If it must wait, the end of its
    /// delay queues it again.
    fn dequeue(&mut self, id: SubscriptionId, now: Instant) -> Option<ServiceKey> {
        let subscription = self.subscriptions.get_mut(&id)?;
        subscription.queued = false;
        if subscription.delayed_until.is_some() {
            // The subscription was replaced while it was queued.
            return None;
        }
        if let Some(until) = subscription.take_pause(now) {
            subscription.delayed_until = Some(until);
            self.delayed.insert((until, id));
            self.tally.paced += 1;
            return None;
        }
        Some(subscription.key.service.clone())
    }

    fn fire(&mut self, service: &ServiceKey, now: Instant) {
        let Some(entry) = self.services.get_mut(service) else {
            return;
        };
        entry.pace.fire(now, &self.config);
        for id in &entry.subscriptions {
            let subscription = self
                .subscriptions
                .get_mut(id)
                .expect("a service refers to existing subscriptions");
            subscription.dirty = true;
            let free = !subscription.queued && subscription.in_flight.is_none() && subscription.delayed_until.is_none();
            if self.allowed && free {
                subscription.queued = true;
                self.ready.push_back(*id);
            }
        }
    }

    /// Adds a subscription to `ready`. Does nothing while pushing is forbidden, because ids of removed subscriptions
    /// would pile up.
    fn queue(&mut self, id: SubscriptionId) {
        if self.allowed
            && let Some(subscription) = self.subscriptions.get_mut(&id)
            && !subscription.queued
            && subscription.delayed_until.is_none()
        {
            subscription.queued = true;
            self.ready.push_back(id);
        }
    }

    /// Queues those subscriptions that may lack the newest list. One with a delivery in flight is queued when that ends.
    fn queue_dirty(&mut self, ids: impl IntoIterator<Item = SubscriptionId>) {
        for id in ids {
            let subscription = self.subscriptions.get(&id);
            if subscription.is_some_and(|it| it.dirty && it.in_flight.is_none()) {
                self.queue(id);
            }
        }
    }

    /// Ends the delay of the first push, or a pause.
    fn release(&mut self, id: SubscriptionId) {
        if let Some(subscription) = self.subscriptions.get_mut(&id) {
            subscription.delayed_until = None;
            if subscription.dirty {
                self.queue(id);
            }
        }
    }

    fn address_mut(&mut self, address: AddressKey) -> &mut Address {
        self.addresses
            .get_mut(&address)
            .expect("the address of a subscription exists")
    }
}

/// Removes the first entry if it is due.
fn take_first_due<T: Ord>(entries: &mut BTreeSet<(Instant, T)>, now: Instant) -> Option<(Instant, T)> {
    if entries.first().is_some_and(|(at, _)| *at <= now) {
        entries.pop_first()
    } else {
        None
    }
}

#[cfg(test)]
mod tests;
