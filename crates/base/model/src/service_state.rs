//! The state of a service, such as healthy or degraded.

use crate::{Origin, ServiceSettings, ServiceSnapshot};
use std::fmt;

/// The state of a service. The worst comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum ServiceState {
    /// Somebody subscribes to it, and it has no instance.
    Missing,
    /// It has instances, and none gets calls.
    Down,
    /// So few instances are healthy that clients see all as healthy.
    Protected,
    /// Some instances are unhealthy.
    Degraded,
    /// Some instances are disabled or have the weight 0, and all are healthy.
    Draining,
    Healthy,
    /// It has neither instances nor subscribers.
    Empty,
}

impl ServiceState {
    pub const ALL: [ServiceState; 7] = [
        ServiceState::Missing,
        ServiceState::Down,
        ServiceState::Protected,
        ServiceState::Degraded,
        ServiceState::Draining,
        ServiceState::Healthy,
        ServiceState::Empty,
    ];

    /// The state of a service with these instances, and this many subscribers.
    pub fn of(instances: InstanceCounts, settings: &ServiceSettings, subscribers: usize) -> Self {
        let InstanceCounts {
            total,
            healthy,
            serving,
            at_sites,
            ..
        } = instances;
        match () {
            () if total == 0 && subscribers > 0 => ServiceState::Missing,
            () if total == 0 => ServiceState::Empty,
            () if serving == 0 => ServiceState::Down,
            () if healthy < total && at_sites == 0 && settings.protects(healthy, total) => ServiceState::Protected,
            () if healthy < total => ServiceState::Degraded,
            () if serving < total => ServiceState::Draining,
            () => ServiceState::Healthy,
        }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            ServiceState::Missing => "missing",
            ServiceState::Down => "down",
            ServiceState::Protected => "protected",
            ServiceState::Degraded => "degraded",
            ServiceState::Draining => "draining",
            ServiceState::Healthy => "healthy",
            ServiceState::Empty => "empty",
        }
    }

    /// Parses what [`ServiceState::as_str`] returns.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.as_str() == text)
    }
}

impl fmt::Display for ServiceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How many instances a service has.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct InstanceCounts {
    pub total: usize,
    /// Without the copies from a silent site, whose health is unknown.
    pub healthy: usize,
    pub enabled: usize,
    /// Healthy, enabled, and with a weight above 0.
    pub serving: usize,
    /// Copies from other sites.
    pub at_sites: usize,
}

impl InstanceCounts {
    pub fn of(snapshot: &ServiceSnapshot) -> Self {
        let mut counts = Self::default();
        for entry in snapshot.entries() {
            let instance = entry.instance;
            let healthy = instance.healthy && !matches!(instance.origin(), Origin::SilentSite(_));
            let enabled = entry.is_offered();
            counts.at_sites += usize::from(instance.site().is_some());
            counts.total += 1;
            counts.healthy += usize::from(healthy);
            counts.enabled += usize::from(enabled);
            counts.serving += usize::from(healthy && entry.is_usable());
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Host, Instance, InstanceKey, Kind, ServiceKey};
    use std::sync::Arc;

    /// Returns the state of a service. Each instance is a pair of healthy and enabled.
    fn state(instances: &[(bool, bool)], threshold: f32, subscribers: usize) -> ServiceState {
        let instance = |(port, &(healthy, enabled)): (u16, &(bool, bool))| {
            let key = InstanceKey::new(Host::parse("10.0.0.1").unwrap(), port);
            Arc::new(Instance {
                healthy,
                enabled,
                ..Instance::new(key, Kind::Ephemeral)
            })
        };
        let key = ServiceKey::parse("public", "DEFAULT_GROUP", "orders").unwrap();
        let snapshot = ServiceSnapshot {
            settings: Arc::new(ServiceSettings {
                protect_threshold: threshold,
                ..ServiceSettings::default()
            }),
            ..ServiceSnapshot::new(key, 1, (1..).zip(instances).map(instance))
        };
        ServiceState::of(InstanceCounts::of(&snapshot), &snapshot.settings, subscribers)
    }

    #[test]
    fn a_service_has_the_worst_state_that_applies() {
        let (serves, sick, disabled) = ((true, true), (false, true), (true, false));
        assert_eq!(state(&[], 0.0, 1), ServiceState::Missing);
        assert_eq!(state(&[], 0.0, 0), ServiceState::Empty);
        assert_eq!(state(&[sick, disabled], 0.9, 1), ServiceState::Down);
        assert_eq!(state(&[serves, sick], 0.5, 0), ServiceState::Protected);
        assert_eq!(state(&[serves, sick, disabled], 0.0, 0), ServiceState::Degraded);
        assert_eq!(state(&[serves, disabled], 0.0, 0), ServiceState::Draining);
        assert_eq!(state(&[serves, serves], 1.0, 0), ServiceState::Healthy);
    }

    #[test]
    fn every_state_is_parsed_from_its_text() {
        for state in ServiceState::ALL {
            assert_eq!(ServiceState::parse(state.as_str()), Some(state));
        }
        assert!(ServiceState::ALL.is_sorted());
        assert_eq!(ServiceState::parse("fine"), None);
    }
}
