//! Starts attempts, records their outcome and handles missing acks.

use super::Engine;
use super::subscribers::raise;
use super::subscription::{InFlight, Repeat};
use crate::address::FAILURES_MAX;
use crate::delivery::SnapshotId;
use crate::subscription::SubscriptionId;
use crate::target::Recipient;
use crate::{Delivery, Right, SendOutcome};
use muster_model::ServiceSnapshot;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Pause before an attempt is repeated because the network had no room.
const BUSY_WAIT: Duration = Duration::from_millis(20);

/// Longest such pause on a connection, where it doubles: the client may have stopped reading.
const BUSY_WAIT_MAX: Duration = Duration::from_secs(1);

/// One attempt to deliver a list.
#[derive(Debug)]
pub(crate) struct Attempt {
    pub(crate) id: SubscriptionId,
    pub(crate) delivery: Delivery,
    pub(crate) timing: Timing,
}

/// Whether the age of the sent list measures the speed of this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Timing {
    /// The first attempt after a change, to a subscriber that acknowledges: the delay is caused by this node.
    Prompt,
    /// A repeated attempt, or the subscriber had stopped acknowledging.
    Late,
    /// The first list of a new subscription. The service may have changed long ago.
    Initial,
}

impl Engine {
    /// Handles the end of a wait: the ack did not come in time, or an attempt that found a full queue is due again.
    pub(super) fn ack_timed_out(&mut self, id: SubscriptionId) {
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        let Some(in_flight) = subscription.in_flight else {
            return;
        };
        if in_flight.counts {
            subscription.unacked_in_a_row = subscription.unacked_in_a_row.saturating_add(1);
            if let Recipient::Address(address) = subscription.recipient() {
                self.address_mut(address).unacked();
            }
        }
        if !self.allowed {
            self.abandon(id);
        } else if in_flight.attempts < in_flight.attempts_max || !in_flight.counts {
            self.queue(id);
        } else {
            self.exhausted(id);
        }
    }

    /// Handles a delivery without an ack after the last attempt. A client with an address gets the list with its next
    /// poll. A client on a connection never polls: it gets the next change.
    fn exhausted(&mut self, id: SubscriptionId) {
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        if !subscription.is_connected() {
            return self.abandon(id);
        }
        // Not `shown`: the answer to a renewal may have contained a newer list than the last push.
        if let Some((_, newest)) = subscription.sent.last() {
            raise(&mut subscription.told, *newest);
        }
        let changed_meanwhile = subscription.dirty;
        self.tally.failed += 1;
        self.finish(id);
        if changed_meanwhile {
            self.queue(id);
        }
    }

    /// Ends the delivery without success. The subscription stays dirty: a change, a poll or an ack starts a new one.
    pub(super) fn abandon(&mut self, id: SubscriptionId) {
        if let Some(subscription) = self.subscriptions.get_mut(&id) {
            subscription.dirty = true;
            subscription.base = None;
            if let Some(in_flight) = subscription.in_flight.take() {
                self.ack_waits.remove(&(in_flight.wait_ends, id));
                self.tally.failed += 1;
            }
        }
    }

    /// Ends the delivery because nothing is left to send.
    pub(super) fn finish(&mut self, id: SubscriptionId) {
        if let Some(in_flight) = self.subscriptions.get_mut(&id).and_then(|s| s.in_flight.take()) {
            self.ack_waits.remove(&(in_flight.wait_ends, id));
        }
    }

    /// Drops a due push to a Java 1.x client that [can change sides](crate::Snapshots::can_change_sides). Returns whether it has.
    ///
    /// From 1.3.1 on, the client puts its next beat off by a whole interval whenever a list describes its own instance differently
    /// than the one before (`HostReactor.updateBeatInfo`). Two registries do that, so it sends no beats while both push in turn.
    pub(crate) fn leave_to_poll(&mut self, id: SubscriptionId, can_change_sides: impl FnOnce(IpAddr) -> bool) -> bool {
        let only_polls = self.subscriptions.get(&id).is_some_and(|it| {
            matches!(it.recipient(), Recipient::Address(address) if it.info.agent.starts_with("Nacos-Java-Client:") && can_change_sides(address.ip()))
        });
        if only_polls {
            self.abandon(id);
        }
        only_polls
    }

    /// Starts an attempt with the newest list. Returns `None` if the subscriber has that list or cannot be sent to now.
    pub(crate) fn begin(
        &mut self,
        id: SubscriptionId,
        snapshot: &Arc<ServiceSnapshot>,
        token: impl FnOnce(&ServiceSnapshot, &str) -> u64,
        now: Instant,
    ) -> Option<Attempt> {
        self.start_repeat(id);
        let subscription = self.subscriptions.get_mut(&id)?;
        let snapshot_id = SnapshotId::of(snapshot);
        let is_repeat_next = subscription.repeat() == Some(Repeat::Due);
        if !subscription.needs(snapshot_id) && !is_repeat_next {
            subscription.dirty = false;
            self.finish(id);
            return None;
        }
        // A client with an address polls, so it can wait until the list has fewer instances. A client on a connection gets
        // nothing but pushes, and less metadata can be enough.
        let fits = subscription.is_connected()
            || subscription
                .too_large
                .is_none_or(|instances| snapshot.instances.len() < instances);
        let in_order = !subscription.shown.is_newer_than(snapshot_id);
        let is_allowed = self.allowed && subscription.right == Right::Held;
        if !(is_allowed && fits && in_order && self.may_send_to(id, now)) {
            self.abandon(id);
            return None;
        }
        let subscription = self.subscriptions.get_mut(&id)?;
        let (recipient, failing) = (subscription.recipient(), subscription.is_failing());
        let token = match (recipient, subscription.sent.last()) {
            (Recipient::Connection(_), _) => token(snapshot, &subscription.key.clusters),
            (Recipient::Address(_), Some((token, sent))) if *sent == snapshot_id => *token,
            (Recipient::Address(_), _) => self.datagram_tokens.issue(),
        };
        let earlier = subscription.in_flight;
        if earlier.is_none() {
            let replaced = std::mem::take(&mut subscription.sent);
            self.finish_tokens(id, recipient, &replaced);
        }
        let subscription = self.subscriptions.get_mut(&id)?;
        let new_token = self.tokens.insert((token, recipient, id));
        if new_token {
            subscription.sent.push((token, snapshot_id));
        }
        let base = subscription.base.take();
        let base = base.filter(|base| earlier.is_none() && subscription.acked == Some(SnapshotId::of(base)));
        subscription.base = subscription.info.takes_deltas.then(|| snapshot.clone());
        let attempts = earlier.map_or(0, |earlier| earlier.attempts) + 1;
        let attempts_max = earlier.map_or_else(
            || subscription.attempts_max(&self.config),
            |earlier| earlier.attempts_max,
        );
        let wait_ends = now + subscription.ack_wait(attempts, attempts_max, &self.config);
        subscription.in_flight = Some(InFlight {
            attempts,
            attempts_max,
            wait_ends,
            counts: true,
            new_token,
            has_base: base.is_some(),
            busy_in_a_row: earlier.map_or(0, |earlier| earlier.busy_in_a_row),
        });
        self.ack_waits.insert((wait_ends, id));
        let mut timing = match subscription.told {
            None if !snapshot_id.is_newer_than(subscription.shown) => Timing::Initial,
            _ if earlier.is_none() && !failing => Timing::Prompt,
            _ => Timing::Late,
        };
        let changed_at = snapshot.trace.as_ref().map(|trace| trace.received);
        let age = changed_at.filter(|_| timing != Timing::Initial);
        subscription.note_attempt(snapshot_id, age.map(|at| now.saturating_duration_since(at)), now);
        subscription.shown = snapshot_id;
        subscription.too_large = None;
        subscription.dirty = is_repeat_next;
        subscription.probe_granted = false;
        subscription.sent_since_poll = true;
        let delivery = Delivery {
            key: subscription.key.clone(),
            info: subscription.info.clone(),
            snapshot: snapshot.clone(),
            base,
            token,
        };
        if let Recipient::Address(address) = recipient {
            let address = self.address_mut(address);
            if address.is_failing() {
                timing = Timing::Late;
            }
            address.sent(now);
            self.repeat_if_overtaken(id, now);
        }
        Some(Attempt { id, delivery, timing })
    }

    /// Whether an attempt to the subscriber is allowed now. On a connection it always is.
    fn may_send_to(&self, id: SubscriptionId, now: Instant) -> bool {
        let subscription = &self.subscriptions[&id];
        let Recipient::Address(address) = subscription.recipient() else {
            return true;
        };
        let address = &self.addresses[&address];
        let failing = subscription.is_failing() || address.is_failing();
        // After a failure a delivery in flight may continue, but a new one needs a poll.
        (!failing || subscription.in_flight.is_some() || subscription.probe_granted) && address.may_send(now)
    }

    /// Records the outcome of an attempt.
    pub(crate) fn record_outcome(&mut self, attempt: &Attempt, outcome: SendOutcome, now: Instant) {
        let (id, token) = (attempt.id, attempt.delivery.token);
        if outcome.is_sent() {
            self.tally.deliveries += 1;
        }
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        let recipient = subscription.recipient();
        if let (SendOutcome::Unreachable, Recipient::Connection(_)) = (outcome, recipient) {
            self.note_departure(id, now);
            self.remove(id);
            return;
        }
        // Before the look at `in_flight`, because the ack can be here already. The first list is free, like the answer that it
        // repeats: a client that has just subscribed gets the next change at once.
        if let SendOutcome::Sent { bytes, text_bytes } = outcome
            && attempt.timing != Timing::Initial
        {
            let of_client = self.budgets.entry(recipient).or_default();
            let client_paid = of_client.charge(text_bytes, self.config.client_bytes_per_second, now);
            let node_paid = self
                .node_budget
                .lock()
                .charge(bytes, self.config.node_bytes_per_second, now);
            subscription.paused_until = Some(client_paid.max(node_paid));
        }
        let Some(in_flight) = &mut subscription.in_flight else {
            return;
        };
        let new_token = in_flight.new_token;
        match outcome {
            SendOutcome::Sent { .. } => in_flight.busy_in_a_row = 0,
            SendOutcome::Busy => {
                let wait = match recipient {
                    Recipient::Address(_) => BUSY_WAIT,
                    Recipient::Connection(_) => (BUSY_WAIT * (1 << in_flight.busy_in_a_row.min(6))).min(BUSY_WAIT_MAX),
                };
                self.ack_waits.remove(&(in_flight.wait_ends, id));
                *in_flight = InFlight {
                    attempts: in_flight.attempts - 1,
                    wait_ends: now + wait,
                    counts: false,
                    busy_in_a_row: in_flight.busy_in_a_row.saturating_add(1),
                    ..*in_flight
                };
                self.ack_waits.insert((now + wait, id));
                // The ack of an earlier attempt must not end the delivery.
                subscription.dirty = true;
                subscription.take_attempt_back();
                if new_token {
                    self.forget(id, token);
                }
            }
            SendOutcome::TooLarge => {
                subscription.too_large = Some(attempt.delivery.snapshot.instances.len());
                self.forget(id, token);
                self.abandon(id);
            }
            SendOutcome::Unreachable => {
                subscription.unacked_in_a_row = subscription.unacked_in_a_row.max(FAILURES_MAX);
                if let Recipient::Address(address) = recipient {
                    self.address_mut(address).unreachable(now);
                }
                self.forget(id, token);
                self.abandon(id);
            }
        }
    }

    fn forget(&mut self, id: SubscriptionId, token: u64) {
        if let Some(subscription) = self.subscriptions.get_mut(&id) {
            subscription.sent.retain(|(sent, _)| *sent != token);
            self.tokens.remove(&(token, subscription.recipient(), id));
        }
    }
}
