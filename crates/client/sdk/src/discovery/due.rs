//! A queue of services about which the server must be told something, now or later.

use super::service::Service;
use std::collections::BTreeSet;
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(super) struct Due {
    now: BTreeSet<Service>,
    later: BTreeSet<(Instant, Service)>,
}

impl Due {
    pub(super) fn add(&mut self, service: Service) {
        self.now.insert(service);
    }

    pub(super) fn add_at(&mut self, time: Instant, service: Service) {
        self.later.insert((time, service));
    }

    /// Takes the next service whose time has come.
    pub(super) fn next(&mut self, now: Instant) -> Option<Service> {
        while self.later.first().is_some_and(|(time, _)| *time <= now) {
            let due = self.later.pop_first();
            self.now.extend(due.map(|(_, service)| service));
        }
        self.now.pop_first()
    }
}
