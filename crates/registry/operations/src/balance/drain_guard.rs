//! Keeps drains and moves apart (G13). No member knows the subscriptions of a client that is on its way, although it uses old lists.

use crate::drain_times::RECONNECT;
use muster_model::{ConnectionId, ServiceKey};
use muster_net::connections::ASK_AGAIN_AFTER;
use std::collections::HashMap;
use std::time::Instant;

/// The subscribers of further services can move. Their drains then take longer, but stay safe.
const DRAINS_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct DrainGuard {
    /// When somebody last asked about a drain of each service.
    drains: HashMap<ServiceKey, Instant>,
    /// The subscribers that were asked to move and were still here at the last sweep, and since when.
    leaving: Vec<(ConnectionId, Vec<ServiceKey>, Instant)>,
    /// When a subscriber of each service was last asked, or found to have left.
    moves: HashMap<ServiceKey, Instant>,
}

impl DrainGuard {
    pub(super) fn is_drained(&self, services: &[ServiceKey]) -> bool {
        services.iter().any(|service| self.drains.contains_key(service))
    }

    pub(super) fn asked(&mut self, id: ConnectionId, services: Vec<ServiceKey>, now: Instant) {
        self.moves.extend(services.iter().map(|service| (service.clone(), now)));
        self.leaving.push((id, services, now));
    }

    /// Notes a drain. Returns whether subscribers of its service may be on their way.
    pub(super) fn drain(&mut self, service: &ServiceKey, is_here: impl Fn(ConnectionId) -> bool, now: Instant) -> bool {
        if self.drains.len() < DRAINS_MAX {
            self.drains.insert(service.clone(), now);
        }
        self.moves.contains_key(service)
            || self
                .leaving
                .iter()
                .any(|(id, services, _)| services.contains(service) && !is_here(*id))
    }

    /// Forgets what is over. Call it every second.
    pub(super) fn sweep(&mut self, is_here: impl Fn(ConnectionId) -> bool, now: Instant) {
        for (_, services, _) in self
            .leaving
            .extract_if(.., |(id, _, asked)| now > *asked + ASK_AGAIN_AFTER || !is_here(*id))
        {
            self.moves.extend(services.into_iter().map(|service| (service, now)));
        }
        self.moves.retain(|_, then| now < *then + RECONNECT);
        self.drains.retain(|_, then| now < *then + RECONNECT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::service;
    use std::time::Duration;

    #[test]
    fn a_subscriber_that_moves_late_delays_only_the_drains_of_its_services_for_ten_seconds() {
        let (mut guard, begun) = (DrainGuard::default(), muster_runtime::Clock::system().now());
        guard.asked(ConnectionId(1), vec![service("a")], begun);
        for second in 0..60 {
            let (now, is_here) = (begun + Duration::from_secs(second), |_| second < 30);
            assert_eq!(
                guard.drain(&service("a"), is_here, now),
                matches!(second, 0..=10 | 30..=40),
                "{second}"
            );
            assert!(!guard.drain(&service("b"), is_here, now));
            guard.sweep(is_here, now);
        }
        assert!(guard.is_drained(&[service("c"), service("b")]) && !guard.is_drained(&[service("c")]));
    }
}
