//! Finds out where the datagrams of a UDP subscriber arrive, and whether large ones do.
//!
//! Invariant: a list goes only to an address at which a probe was answered. The token of a probe is sent to one address only, so
//! neither a forged hello nor the ack of another datagram can direct lists at a third party.

use super::Engine;
use crate::metrics::PollingOnly;
use crate::target::AddressKey;
use crate::{Obstacle, SubscriberId};
use std::net::SocketAddr;
use std::time::Instant;

/// A longer datagram may be split into IP fragments: the smallest MTU of IPv6, without the headers of IPv6 and UDP.
pub(super) const UNFRAGMENTED_BYTES_MAX: usize = 1_232;

impl Engine {
    /// Handles a hello. It causes one probe at most, and none if it only keeps a NAT open. Returns whether the subscriber is known.
    pub(crate) fn hello(&mut self, id: SubscriberId, from: SocketAddr, now: Instant) -> bool {
        let key = AddressKey::Id(id);
        let Some(address) = self.addresses.get(&key) else {
            return false;
        };
        if address.route() != Some(from) || address.is_failing() {
            self.plan_probe(key, from, now);
        }
        true
    }

    pub(super) fn plan_probe(&mut self, key: AddressKey, to: SocketAddr, now: Instant) {
        if self.address_mut(key).probe.to != Some(to) {
            self.end_probes(key);
        }
        if let Some(due) = self.address_mut(key).allow_probe(to, now) {
            self.probes.insert((due, key));
        }
    }

    /// Records a probe that is due. Returns its destination and its token.
    pub(super) fn probe(&mut self, key: AddressKey, now: Instant) -> (SocketAddr, u64) {
        let token = match self.address_mut(key).probe.token {
            Some(token) => token,
            None => self.datagram_tokens.issue(),
        };
        self.probed.insert(token, key);
        let address = self.address_mut(key);
        let to = address.probe.to.expect("a probe that is due has a destination");
        address.probe.token = Some(token);
        if let Some(due) = address.probed(now) {
            self.probes.insert((due, key));
        }
        (to, token)
    }

    /// Applies the ack of a probe. Returns where the probe was sent.
    pub(super) fn probe_acked(&mut self, key: AddressKey) -> Option<SocketAddr> {
        let route = self.address_mut(key).probe.to?;
        self.end_probes(key);
        let address = self.address_mut(key);
        let has_moved = address.verify(route);
        address.acked();
        let ids: Vec<_> = address.subscriptions.iter().copied().collect();
        for id in &ids {
            let subscription = self.subscriptions.get_mut(id)?;
            if has_moved {
                // What was sent to the old address is lost, so the repetition need not wait.
                subscription.unacked_in_a_row = 0;
                subscription.dirty = true;
                self.finish(*id);
                continue;
            }
            subscription.probe_arrived = true;
            if subscription.loses_fragments() {
                subscription.polling_only = PollingOnly::count(Obstacle::Fragments);
            }
        }
        self.queue_dirty(ids);
        Some(route)
    }

    /// Forgets the probes of an address.
    pub(super) fn end_probes(&mut self, key: AddressKey) {
        let probe = std::mem::take(&mut self.address_mut(key).probe);
        if let Some(due) = probe.due {
            self.probes.remove(&(due, key));
        }
        if let Some(token) = probe.token {
            self.probed.remove(&token);
        }
    }
}
