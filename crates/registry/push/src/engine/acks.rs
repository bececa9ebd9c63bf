//! Assigns acks to subscriptions and applies them.

use super::Engine;
use super::subscribers::raise;
use crate::address::FinishedToken;
use crate::delivery::SnapshotId;
use crate::subscription::SubscriptionId;
use crate::target::{AddressKey, Recipient};
use muster_model::ConnectionId;
use std::net::SocketAddr;
use std::time::Instant;

impl Engine {
    /// Applies an ack by datagram. Returns the address that its token was sent to. `from` can be another one behind NAT.
    pub(crate) fn acked(&mut self, token: u64, from: SocketAddr, now: Instant) -> Option<SocketAddr> {
        if let Some(address) = self.probed.get(&token).copied() {
            return self.probe_acked(address);
        }
        let Some((address, id)) = self.sent_by_datagram(token) else {
            return self.repair_late_arrival(token, from, now).then_some(from);
        };
        self.accept(id, token, now);
        match address {
            AddressKey::Named(address) => Some(address),
            AddressKey::Id(_) => self.address_mut(address).route(),
        }
    }

    /// Applies an ack from a connection. Returns whether it matched a message sent there.
    pub(crate) fn acked_by(&mut self, token: u64, connection: ConnectionId, now: Instant) -> bool {
        let Some(id) = self.sent_to(token, Recipient::Connection(connection)) else {
            return false;
        };
        self.accept(id, token, now);
        true
    }

    /// Handles a connection's refusal of a push. After a delta the whole list is due. Other pushes are repeated as if there was no
    /// answer.
    pub(crate) fn refused_by(&mut self, token: u64, connection: ConnectionId) {
        if let Some(id) = self.sent_to(token, Recipient::Connection(connection))
            && let Some(subscription) = self.subscriptions.get_mut(&id)
            && subscription.in_flight.is_some_and(|in_flight| in_flight.has_base)
        {
            subscription.base = None;
            subscription.dirty = true;
            self.finish(id);
            self.queue(id);
        }
    }

    /// Handles an ack of a datagram that was already finished: the network delivered the datagram or its ack late or twice.
    ///
    /// Java 1.x applies every datagram, so the client may now hold an older list than the one it acknowledged last. The
    /// newest list is sent again, a few times per datagram. It is not sent again if the late datagram carried the newest list.
    fn repair_late_arrival(&mut self, token: u64, from: SocketAddr, now: Instant) -> bool {
        // A subscriber with an id ignores older lists.
        let from = AddressKey::Named(from);
        let Some(finished) = self.addresses.get(&from).and_then(|address| address.finished(token)) else {
            return false;
        };
        let id = finished.subscription;
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return false;
        };
        if !subscription.shown.is_newer_than(finished.snapshot_id) {
            return false;
        }
        subscription.last_seen = now;
        subscription.unacked_in_a_row = 0;
        subscription.told = None;
        subscription.acked = None;
        subscription.answered = None;
        subscription.dirty = true;
        self.address_mut(from).repaired(token);
        let mut waiting = self.acked_at(from);
        waiting.push(id);
        self.queue_dirty(waiting);
        true
    }

    fn sent_to(&self, token: u64, to: Recipient) -> Option<SubscriptionId> {
        let of_recipient = (token, to, SubscriptionId(0))..=(token, to, SubscriptionId(u64::MAX));
        self.tokens.range(of_recipient).next().map(|(_, _, id)| *id)
    }

    /// Returns the subscription that was sent a datagram with the token, and its address.
    fn sent_by_datagram(&self, token: u64) -> Option<(AddressKey, SubscriptionId)> {
        let lowest = Recipient::Address(AddressKey::Named(SocketAddr::from(([0, 0, 0, 0], 0))));
        match self.tokens.range((token, lowest, SubscriptionId(0))..).next()? {
            (sent, Recipient::Address(address), id) if *sent == token => Some((*address, *id)),
            _ => None,
        }
    }

    /// Applies an ack to a subscription.
    fn accept(&mut self, id: SubscriptionId, token: u64, now: Instant) {
        let Some(subscription) = self.subscriptions.get_mut(&id) else {
            return;
        };
        let Some(snapshot_id) = subscription
            .sent
            .iter()
            .find(|(sent, _)| *sent == token)
            .map(|(_, snapshot_id)| *snapshot_id)
        else {
            return;
        };
        self.tally.acked += 1;
        subscription.last_seen = now;
        subscription.unacked_in_a_row = 0;
        subscription.polling_only = None;
        subscription.note_ack(snapshot_id, now);
        let recipient = subscription.recipient();
        raise(&mut subscription.told, snapshot_id);
        let proven = subscription.proven_by_ack(snapshot_id);
        raise(&mut subscription.acked, proven);
        let is_answered = |sent: SnapshotId| !sent.is_newer_than(snapshot_id);
        let mut answered = std::mem::take(&mut subscription.sent);
        subscription.sent = answered.extract_if(.., |(_, sent)| !is_answered(*sent)).collect();
        let newest_answered = is_answered(subscription.shown) || subscription.sent.is_empty();
        let dirty = subscription.dirty;
        self.finish_tokens(id, recipient, &answered);
        let waiting = match recipient {
            Recipient::Address(address) => self.acked_at(address),
            Recipient::Connection(_) => Vec::new(),
        };
        if newest_answered {
            self.finish(id);
            if dirty {
                self.queue(id);
            }
        }
        self.queue_dirty(waiting);
    }

    /// Stops waiting for the acks of these tokens. An address remembers them, because the network can deliver a datagram late.
    pub(super) fn finish_tokens(&mut self, id: SubscriptionId, recipient: Recipient, sent: &[(u64, SnapshotId)]) {
        for (token, snapshot_id) in sent {
            self.tokens.remove(&(*token, recipient, id));
            if let Recipient::Address(address) = recipient {
                self.address_mut(address).remember_finished(FinishedToken {
                    token: *token,
                    subscription: id,
                    snapshot_id: *snapshot_id,
                    repairs: 0,
                });
            }
        }
    }

    /// Records that datagrams arrive at an address. Returns the subscriptions that may be sent to again.
    fn acked_at(&mut self, address: AddressKey) -> Vec<SubscriptionId> {
        let address = self.address_mut(address);
        if address.acked() {
            address.subscriptions.iter().copied().collect()
        } else {
            Vec::new()
        }
    }
}
