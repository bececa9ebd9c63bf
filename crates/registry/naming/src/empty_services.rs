//! Services whose last instance has left. They stay listed for a while, so that a service with one instance does not disappear
//! while that instance restarts.

use muster_model::ServiceKey;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// How long an empty service stays listed. Nacos's default (`nacos.naming.clean.empty-service.expired-time`).
const KEPT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct EmptyServices(Mutex<HashMap<ServiceKey, Vacancy>>);

#[derive(Clone, Copy)]
enum Vacancy {
    Since(Instant),
    /// An operator has deleted the service.
    Deleted,
}

impl Vacancy {
    fn is_kept(self, now: Instant) -> bool {
        matches!(self, Vacancy::Since(since) if now.saturating_duration_since(since) < KEPT)
    }
}

impl EmptyServices {
    pub(crate) fn contains(&self, service: &ServiceKey) -> bool {
        self.0.lock().contains_key(service)
    }

    /// Records that a service has an instance or was created explicitly.
    pub(crate) fn remove(&self, service: &ServiceKey) {
        self.0.lock().remove(service);
    }

    /// Returns whether a service without instances stays listed. `was_used` is whether it had any until now.
    pub(crate) fn keeps(&self, service: &ServiceKey, was_used: bool, now: Instant) -> bool {
        let mut services = self.0.lock();
        match services.get(service) {
            Some(empty) if empty.is_kept(now) => true,
            Some(_) => {
                services.remove(service);
                false
            }
            None if was_used => {
                services.insert(service.clone(), Vacancy::Since(now));
                true
            }
            None => false,
        }
    }

    /// Ends the time that the service stays listed.
    pub(crate) fn delete(&self, service: &ServiceKey) {
        self.0.lock().insert(service.clone(), Vacancy::Deleted);
    }

    /// Returns the services whose time is over.
    pub(crate) fn expired(&self, now: Instant) -> Vec<ServiceKey> {
        let services = self.0.lock();
        let expired = services.iter().filter(|(_, empty)| !empty.is_kept(now));
        expired.map(|(service, _)| service.clone()).collect()
    }
}
