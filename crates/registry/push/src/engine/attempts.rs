//! Starts attempts, records their outcome and handles missing acks.

use super::Engine;
use super::probes::UNFRAGMENTED_BYTES_MAX;
use super::subscription::{InFlight, Repeat, Subscription};
use crate::address::FAILURES_MAX;
use crate::delivery::SnapshotId;
use crate::subscription::SubscriptionId;
use crate::target::Recipient;
use crate::{Config, Delivery, Right, SendOutcome, Target};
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

impl Subscription {
    /// Whether the subscriber may read this list, has not been sent a newer one, and has a chance to receive it.
    fn may_get(&self, snapshot: &ServiceSnapshot) -> bool {
        let in_order = !self.shown.is_newer_than(SnapshotId::of(snapshot));
        let may_fit = match self.too_large {
            None => true,
            // A client on a connection gets nothing but pushes, and less metadata can be enough.
            Some(_) if self.is_connected() => true,
            // A client with an address polls, so it can wait until the list has fewer instances.
            Some(instances) => snapshot.instances.len() < instances,
        };
        self.right == Right::Held && in_order && may_fit
    }

    fn timing_of(&self, snapshot: &ServiceSnapshot) -> Timing {
        let is_news = SnapshotId::of(snapshot).is_newer_than(self.shown);
        if self.told.is_none() && !is_news {
            Timing::Initial
        } else if self.in_flight.is_some() || self.is_failing() {
            Timing::Late
        } else {
            Timing::Prompt
        }
    }

    /// Keeps `snapshot` as the base of the next delta. Returns the previous base, if the subscriber certainly has that list.
    fn replace_base(&mut self, snapshot: &Arc<ServiceSnapshot>) -> Option<Arc<ServiceSnapshot>> {
        let next = self.info.takes_deltas.then(|| snapshot.clone());
        let previous = std::mem::replace(&mut self.base, next)?;
        // After an attempt without an ack, it is unknown which list the subscriber has.
        let is_certain = self.in_flight.is_none() && self.acked == Some(SnapshotId::of(&previous));
        is_certain.then_some(previous)
    }

    /// Returns the counters and the deadline of the next attempt. A delivery keeps the retry limit of its first attempt.
    fn next_flight(&self, config: &Config, now: Instant) -> InFlight {
        let (attempts, attempts_max, busy_in_a_row) = match self.in_flight {
            None => (1, self.attempts_max(config), 0),
            Some(earlier) => (earlier.attempts + 1, earlier.attempts_max, earlier.busy_in_a_row),
        };
        InFlight {
            attempts,
            attempts_max,
            wait_ends: now + self.ack_wait(attempts, attempts_max, config),
            counts: true,
            new_token: false,
            has_base: false,
            busy_in_a_row,
        }
    }

    fn note_sent(&mut self, snapshot: &ServiceSnapshot, timing: Timing, now: Instant) {
        let age_of_change = match (timing, &snapshot.trace) {
            (Timing::Initial, _) | (_, None) => None,
            (Timing::Prompt | Timing::Late, Some(trace)) => Some(now.saturating_duration_since(trace.received)),
        };
        let snapshot_id = SnapshotId::of(snapshot);
        self.note_attempt(snapshot_id, age_of_change, now);
        self.shown = snapshot_id;
        self.too_large = None;
        self.probe_granted = false;
        self.sent_since_poll = true;
    }
}

impl Engine {
    /// Handles the end of a wait: the ack did not come in time, or an attempt that found a full queue is due again.
    pub(super) fn ack_timed_out(&mut self, id: SubscriptionId, now: Instant) {
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        let Some(in_flight) = subscription.in_flight else {
            return;
        };
        if in_flight.counts {
            subscription.unacked_in_a_row = subscription.unacked_in_a_row.saturating_add(1);
            subscription.probe_arrived = false;
            let may_be_fragmented = subscription.may_be_fragmented;
            if let Recipient::Address(key) = subscription.recipient() {
                let address = self.address_mut(key);
                address.unacked();
                if let Some(route) = address.route().filter(|_| may_be_fragmented) {
                    self.plan_probe(key, route, now);
                }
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
    /// poll. A client on a connection never polls, so its next delivery begins. Its wait for the ack grows.
    fn exhausted(&mut self, id: SubscriptionId) {
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        if !subscription.is_connected() {
            return self.abandon(id);
        }
        subscription.dirty = true;
        // Only the first delivery counts. Otherwise one client that hangs would look like a steady loss of pushes.
        let attempts = subscription.in_flight.map_or(0, |in_flight| in_flight.attempts);
        self.tally.failed += u64::from(subscription.unacked_in_a_row as usize <= attempts);
        self.finish(id);
        self.queue(id);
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

    /// Drops a due push to a client that delays beats and [can change sides](crate::Snapshots::can_change_sides). Returns whether it has.
    ///
    /// From 1.3.1 on, Java's client puts its next beat off by a whole interval whenever a list describes its own instance differently
    /// than the one before (`HostReactor.updateBeatInfo`). Two registries do that, so it sends no beats while both push in turn.
    pub(crate) fn leave_to_poll(&mut self, id: SubscriptionId, can_change_sides: impl FnOnce(IpAddr) -> bool) -> bool {
        let only_polls = self.subscriptions.get(&id).is_some_and(|it| {
            matches!(it.key.target, Target::Udp(address) if it.info.delays_beat_after_change && can_change_sides(address.ip()))
        });
        if only_polls {
            self.abandon(id);
        }
        only_polls
    }

    /// Drops a due push that [may mislead](crate::Snapshots::may_mislead) its subscriber. Returns whether it has.
    pub(crate) fn hold_back(
        &mut self,
        id: SubscriptionId,
        may_mislead: impl FnOnce(Option<Instant>, bool) -> bool,
    ) -> bool {
        let Some(subscription) = self.subscriptions.get(&id) else {
            return false;
        };
        let polled = (!subscription.is_connected()).then_some(subscription.asked);
        let has_own_list = subscription.info.keeps_own_list && subscription.last_push.is_none();
        let is_held = may_mislead(polled, has_own_list);
        if is_held {
            self.abandon(id);
        }
        is_held
    }

    /// Starts an attempt with the newest list. Returns `None` if the subscriber has that list or cannot be sent to now.
    /// `token` makes the token for a connection from the list and the subscribed clusters.
    ///
    /// Invariant: no list is sent after a newer one (G7), and each attempt has a token and a deadline for its ack.
    pub(crate) fn begin(
        &mut self,
        id: SubscriptionId,
        snapshot: &Arc<ServiceSnapshot>,
        token: impl FnOnce(&ServiceSnapshot, &str) -> u64,
        now: Instant,
    ) -> Option<Attempt> {
        self.start_repeat(id);
        let subscription = self.subscriptions.get_mut(&id)?;
        let is_repeat_next = subscription.repeat() == Some(Repeat::Due);
        if !subscription.needs(SnapshotId::of(snapshot)) && !is_repeat_next {
            subscription.dirty = false;
            self.finish(id);
            return None;
        }
        let may_send = self.allowed && subscription.may_get(snapshot) && self.may_send_to(id, now);
        if !may_send {
            self.abandon(id);
            return None;
        }

        let token = self.take_token(id, snapshot, token)?;
        let subscription = self.subscriptions.get_mut(&id)?;
        let recipient = subscription.recipient();
        let is_new_token = self.tokens.insert((token, recipient, id));
        if is_new_token {
            subscription.sent.push((token, SnapshotId::of(snapshot)));
        }
        // These two ask whether an earlier attempt is in flight, so they come before this attempt is recorded.
        let mut timing = subscription.timing_of(snapshot);
        let base = subscription.replace_base(snapshot);
        let in_flight = InFlight {
            new_token: is_new_token,
            has_base: base.is_some(),
            ..subscription.next_flight(&self.config, now)
        };
        subscription.in_flight = Some(in_flight);
        self.ack_waits.insert((in_flight.wait_ends, id));
        subscription.note_sent(snapshot, timing, now);
        subscription.dirty = is_repeat_next;
        let mut delivery = Delivery {
            key: subscription.key.clone(),
            info: subscription.info.clone(),
            snapshot: snapshot.clone(),
            base,
            token,
            route: None,
        };

        if let Recipient::Address(address) = recipient {
            let address = self.address_mut(address);
            if address.is_failing() {
                timing = Timing::Late;
            }
            address.sent(now);
            delivery.route = address.route();
        }
        self.repeat_if_overtaken(id, now);
        Some(Attempt { id, delivery, timing })
    }

    /// Returns the token for an attempt. The first attempt of a delivery also ends the wait for the tokens of the previous delivery.
    fn take_token(
        &mut self,
        id: SubscriptionId,
        snapshot: &Arc<ServiceSnapshot>,
        for_connection: impl FnOnce(&ServiceSnapshot, &str) -> u64,
    ) -> Option<u64> {
        let subscription = self.subscriptions.get_mut(&id)?;
        let recipient = subscription.recipient();
        let token = match (recipient, subscription.sent.last()) {
            (Recipient::Connection(_), _) => for_connection(snapshot, &subscription.key.clusters),
            // The same list keeps its token, so that a late ack of the earlier datagram counts.
            (Recipient::Address(_), Some((token, sent))) if *sent == SnapshotId::of(snapshot) => *token,
            (Recipient::Address(_), _) => self.datagram_tokens.issue(),
        };
        if subscription.in_flight.is_none() {
            let replaced = std::mem::take(&mut subscription.sent);
            self.finish_tokens(id, recipient, &replaced);
        }
        Some(token)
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
        if let Some((bytes, text_bytes)) = outcome.charged_bytes()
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
        if outcome.is_sent() {
            let is_large = matches!(outcome, SendOutcome::Sent { bytes, .. } if bytes > UNFRAGMENTED_BYTES_MAX);
            subscription.may_be_fragmented = is_large;
        }
        let Some(in_flight) = &mut subscription.in_flight else {
            return;
        };
        let new_token = in_flight.new_token;
        match outcome {
            SendOutcome::Sent { .. } | SendOutcome::Announced { .. } => in_flight.busy_in_a_row = 0,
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
                subscription.note_too_large(attempt.delivery.snapshot.instances.len());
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
