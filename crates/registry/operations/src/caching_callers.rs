//! Finds the callers that use a list for longer than their Nacos client has it (G13).
//!
//! Spring Cloud's load balancer copies the list of the client into a cache. The client confirms a new list at once, and the application
//! goes on calling the old instances until the cache expires. No request shows that a cache exists, so this module goes by what a
//! caller says about itself. If that leaves a doubt, the caller has a cache.

use crate::drain_times::ANSWER;
use muster_model::{Instance, InstanceKey, ServiceKey, ServiceSnapshot};
use muster_wire::Library;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

/// The metadata with which Spring Cloud Alibaba registers an instance.
const SPRING_CLOUD: (&str, &str) = ("preserved.register.source", "SPRING_CLOUD");
/// After its first ten changes, Dubbo applies at most one change of a list in this time (`delay-notification`).
const DUBBO_PAUSE: Duration = Duration::from_secs(5);
/// The most drains that [`ConfirmationTimes`] remembers. Further drains can take longer, and stay safe.
const DRAINS_MAX: usize = 10_000;
/// A drain is forgotten when nobody has asked about it for this time.
const DRAIN_KEPT: Duration = Duration::from_secs(120);

/// Who reads the list of a service.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Audience {
    /// The service stands for a Dubbo interface, which only Dubbo can call.
    DubboInterface,
    /// All instances are Dubbo's. Spring can still call them over HTTP.
    DubboApplication,
    Anybody,
}

impl Audience {
    pub(crate) fn of(list: &ServiceSnapshot) -> Self {
        if list.key.name().as_str().starts_with("providers:") {
            return Self::DubboInterface;
        }
        // An application with both frameworks can register one instance for both.
        let is_only_dubbo = |instance: &Instance| is_dubbo(instance) && !is_spring_cloud(instance);
        if !list.instances.is_empty() && list.instances.iter().all(|it| is_only_dubbo(it)) {
            return Self::DubboApplication;
        }
        Self::Anybody
    }

    /// Whether a caller with this library may have the cache of a load balancer. `may_register_as_spring` looks at what the caller
    /// has registered.
    pub(crate) fn may_cache(self, library: &Library, may_register_as_spring: impl FnOnce() -> bool) -> bool {
        if !library.may_cache_lists {
            return false;
        }
        match self {
            Self::DubboInterface => false,
            Self::DubboApplication => may_register_as_spring(),
            // A Spring application need not register, so no Java client is known to have no cache.
            Self::Anybody => true,
        }
    }

    /// How long Dubbo's callers can hold back a change that follows the one before after `quiet`.
    pub(crate) fn dubbo_delay(self, quiet: Duration) -> Duration {
        // The change before can have been held back, too.
        let is_pausing = quiet < 2 * DUBBO_PAUSE;
        match self {
            Self::DubboInterface | Self::DubboApplication if is_pausing => DUBBO_PAUSE + ANSWER,
            _ => Duration::ZERO,
        }
    }
}

fn is_dubbo(instance: &Instance) -> bool {
    instance.metadata.iter().any(|(key, _)| key.starts_with("dubbo."))
}

pub(crate) fn is_spring_cloud(instance: &Instance) -> bool {
    instance.metadata.get(SPRING_CLOUD.0) == Some(SPRING_CLOUD.1)
}

/// For each drain, the time when this node has first seen that its connected subscribers had all confirmed.
///
/// A subscription only knows the time of its last ack, and each later change of the service moves that time. Without this record, the
/// caches of a service that changes every few seconds would never seem to expire. Losing the record only makes a drain wait longer.
#[derive(Default)]
pub(crate) struct ConfirmationTimes {
    hasher: RandomState,
    /// By the hash of service and addresses.
    drains: Mutex<HashMap<u64, Confirmation>>,
}

struct Confirmation {
    at: Instant,
    last_asked: Instant,
}

impl ConfirmationTimes {
    /// Notes that all subscribers have a list without the addresses, which were withdrawn at `withdrawn`. Returns the earliest time at
    /// which that was known.
    pub(crate) fn note(
        &self,
        service: &ServiceKey,
        addresses: &[InstanceKey],
        withdrawn: Instant,
        now: Instant,
    ) -> Instant {
        let key = self.hasher.hash_one((service, addresses));
        let mut drains = self.drains.lock();
        // A confirmation from before the withdrawal belongs to an earlier drain of the same addresses.
        if let Some(known) = drains.get_mut(&key).filter(|known| known.at > withdrawn) {
            known.last_asked = now;
            return known.at;
        }
        drains.retain(|_, known| now < known.last_asked + DRAIN_KEPT);
        if drains.len() < DRAINS_MAX {
            let first = Confirmation {
                at: now,
                last_asked: now,
            };
            drains.insert(key, first);
        }
        now
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::Kind;
    use muster_naming::testing::{instance, key, service};
    use std::sync::Arc;

    const JAVA: &str = "Nacos-Java-Client:v3.0.3";
    const DUBBO: (&str, &str) = ("dubbo.metadata.storage-type", "local");

    fn audience(name: &str, instances: &[&[(&str, &str)]]) -> Audience {
        let with = |(port, pairs): (u16, &&[(&str, &str)])| Instance {
            metadata: pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
            ..instance(&format!("h:{port}"), Kind::Ephemeral)
        };
        let instances = (1..).zip(instances).map(with).map(Arc::new);
        Audience::of(&ServiceSnapshot::new(service(name), 1, instances))
    }

    #[test]
    fn a_service_belongs_to_dubbo_only_if_its_name_or_all_its_instances_say_so() {
        assert_eq!(audience("providers:shop.Orders::", &[]), Audience::DubboInterface);
        assert_eq!(audience("orders", &[&[DUBBO], &[DUBBO]]), Audience::DubboApplication);
        for instances in [&[][..], &[&[DUBBO][..], &[]], &[&[DUBBO, SPRING_CLOUD][..]]] {
            assert_eq!(audience("orders", instances), Audience::Anybody, "{instances:?}");
        }
    }

    #[test]
    fn a_caller_has_a_cache_unless_it_is_known_not_to_be_spring() {
        for (audience, agent, registers_as_spring, may_cache) in [
            (Audience::Anybody, JAVA, true, true),
            (Audience::Anybody, JAVA, false, true),
            (Audience::Anybody, "", false, true),
            (Audience::Anybody, "Eureka", false, true),
            (Audience::Anybody, "Nacos-Go-Client:v2.3.2", false, false),
            (Audience::Anybody, "muster-sdk:v0.4.0", false, false),
            (Audience::DubboApplication, JAVA, true, true),
            (Audience::DubboApplication, JAVA, false, false),
            (Audience::DubboInterface, JAVA, true, false),
        ] {
            let found = audience.may_cache(Library::of(agent), || registers_as_spring);
            assert_eq!(found, may_cache, "{audience:?} {agent:?} {registers_as_spring}");
        }
    }

    #[test]
    fn dubbo_delays_a_drain_only_shortly_after_another_change() {
        let delay = |audience: Audience, quiet_ms| audience.dubbo_delay(Duration::from_millis(quiet_ms)).as_millis();
        assert_eq!(
            [9_999, 10_000].map(|ms| delay(Audience::DubboInterface, ms)),
            [5_500, 0]
        );
        assert_eq!(delay(Audience::Anybody, 0), 0);
    }

    #[test]
    fn the_first_confirmation_counts_until_the_addresses_are_withdrawn_again() {
        let (times, begun) = (ConfirmationTimes::default(), muster_runtime::Clock::system().now());
        let at = |second| begun + Duration::from_secs(second);
        let note = |address, withdrawn, now| times.note(&service("a"), &[key(address)], at(withdrawn), at(now));
        assert_eq!([note("h:1", 0, 1), note("h:1", 0, 30)], [at(1); 2]);
        assert_eq!(note("h:2", 0, 31), at(31));
        assert_eq!([note("h:1", 40, 41), note("h:1", 40, 50)], [at(41); 2]);
    }

    #[test]
    fn a_drain_that_finds_no_room_counts_from_now_until_others_are_forgotten() {
        let (times, begun) = (ConfirmationTimes::default(), muster_runtime::Clock::system().now());
        let full = (0..DRAINS_MAX as u64).map(|hash| {
            let (at, last_asked) = (begun, begun);
            (hash, Confirmation { at, last_asked })
        });
        times.drains.lock().extend(full);
        let at = |second| begun + Duration::from_secs(second);
        let noted = [1, 2, 120, 121].map(|second| times.note(&service("a"), &[key("h:1")], begun, at(second)));
        assert_eq!(noted, [1, 2, 120, 120].map(at));
    }
}
