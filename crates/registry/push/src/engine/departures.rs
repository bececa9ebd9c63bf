//! Remembers the subscribers whose connections have ended. Such a client may still run, and use its last list until it is back.

use super::Engine;
use crate::subscription::SubscriptionId;
use crate::{Departures, SubscriptionStatus};
use muster_model::{ConnectionId, ServiceKey};
use std::time::Instant;

/// For each shard. A further one replaces the oldest.
const DEPARTURES_MAX: usize = 512;

impl Engine {
    /// Call it before the subscriptions of the connection are removed.
    pub(crate) fn note_end(&mut self, connection: ConnectionId, now: Instant) {
        let subscribed = self.connections.get(&connection).into_iter().flatten();
        for id in subscribed.map(|(_, id)| *id).collect::<Vec<_>>() {
            self.note_departure(id, now);
        }
    }

    pub(super) fn note_departure(&mut self, id: SubscriptionId, now: Instant) {
        if self.departures.len() == DEPARTURES_MAX {
            self.departures_forgotten_until = self.departures.pop_front().map(|oldest| oldest.last_seen);
        }
        self.departures.push_back(SubscriptionStatus {
            last_seen: now,
            ..self.as_listed(id)
        });
    }

    pub(crate) fn departures_into(&self, service: &ServiceKey, all: &mut Departures) {
        let of_service = self.departures.iter().filter(|it| it.key.service == *service);
        all.subscribers.extend(of_service.cloned());
        all.forgotten_until = all.forgotten_until.max(self.departures_forgotten_until);
    }
}
