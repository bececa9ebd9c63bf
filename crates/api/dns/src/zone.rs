//! Finds services by their names, and remembers what resolvers were told. Pure: the time is an argument.

use crate::config::Config;
use crate::names;
use crate::records::Records;
use muster_model::{Action, AddressSet, InstanceKey, Permissions, Resource, ServiceKey, ServiceSnapshot};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Resolvers count the TTL in whole seconds, and from the arrival of the answer.
const TTL_MARGIN: Duration = Duration::from_secs(1);

pub(crate) struct Zone {
    config: Arc<Config>,
    permissions: Arc<Permissions>,
    /// All services that exist, also hidden ones.
    services: HashMap<ServiceKey, Service>,
    /// The visible services that claim each name. A name with several leads to none of them.
    by_name: HashMap<String, HashSet<ServiceKey>>,
    /// The number of visible services below each name.
    below: HashMap<String, usize>,
    /// Until when resolvers may use instances from earlier lists.
    replaced: HashMap<ServiceKey, HashMap<InstanceKey, Instant>>,
    /// Until when resolvers may use answers of the process that ran before this one.
    inherited_until: Instant,
}

struct Service {
    snapshot: Arc<ServiceSnapshot>,
    /// The records of `snapshot` if somebody has asked for them, and until when resolvers may use them.
    told: Option<(Arc<Records>, Instant)>,
}

impl Zone {
    /// An empty zone, in which all services are hidden. `started` is when this process has begun to listen.
    pub(crate) fn new(config: Arc<Config>, started: Instant) -> Self {
        Self {
            inherited_until: expiry(&config, started),
            config,
            permissions: Arc::new(Permissions::none()),
            services: HashMap::new(),
            by_name: HashMap::new(),
            below: HashMap::new(),
            replaced: HashMap::new(),
        }
    }

    pub(crate) fn services(&self) -> HashSet<ServiceKey> {
        self.services.keys().cloned().collect()
    }

    /// Shows the services that these permissions allow to read.
    pub(crate) fn set_permissions(&mut self, permissions: Arc<Permissions>) {
        let changed = self
            .services
            .keys()
            .filter(|key| shows(&self.permissions, key) != shows(&permissions, key));
        for service in changed.cloned().collect::<Vec<_>>() {
            self.set_listed(&service, shows(&permissions, &service));
        }
        self.permissions = permissions;
    }

    /// Takes the newest list of a service.
    pub(crate) fn update(&mut self, snapshot: Arc<ServiceSnapshot>) {
        let (key, exists) = (snapshot.key.clone(), snapshot.exists);
        let old = match exists {
            true => self.services.insert(key.clone(), Service { snapshot, told: None }),
            false => self.services.remove(&key),
        };
        if exists != old.is_some() && shows(&self.permissions, &key) {
            self.set_listed(&key, exists);
        }
        if let Some((records, until)) = old.and_then(|old| old.told) {
            let instances = records.instances.iter().map(|instance| (instance.clone(), until));
            self.replaced.entry(key).or_default().extend(instances);
        }
    }

    fn set_listed(&mut self, service: &ServiceKey, is_listed: bool) {
        let names = names::of_service(service);
        for parent in names::parents(&names[0]) {
            let count = self.below.entry(parent.to_owned()).or_default();
            *count = if is_listed { *count + 1 } else { *count - 1 };
            if *count == 0 {
                self.below.remove(parent);
            }
        }
        for name in names {
            if is_listed {
                self.by_name.entry(name).or_default().insert(service.clone());
            } else if self
                .by_name
                .get_mut(&name)
                .is_some_and(|all| all.remove(service) && all.is_empty())
            {
                self.by_name.remove(&name);
            }
        }
    }

    /// Forgets the answers that have expired.
    pub(crate) fn expire(&mut self, now: Instant) {
        self.replaced.retain(|_, instances| {
            instances.retain(|_, until| now < *until);
            !instances.is_empty()
        });
    }

    /// Returns the records of the service with this complete name, for an answer that is sent now.
    pub(crate) fn tell(&mut self, name: &str, now: Instant) -> Option<Arc<Records>> {
        let service = self.services.get_mut(only(self.by_name.get(name)?)?)?;
        let records = match service.told.take() {
            Some((records, _)) => records,
            None => Arc::new(Records::of_service(&service.snapshot, &self.config)),
        };
        service.told = Some((records.clone(), expiry(&self.config, now)));
        Some(records)
    }

    /// Whether there are names below this one. Resolvers would not ask for them if it were unknown (RFC 8020).
    pub(crate) fn has_below(&self, name: &str) -> bool {
        self.below.contains_key(name)
    }

    /// The shortest name that leads to a service.
    pub(crate) fn name_of(&self, service: &ServiceKey) -> Option<String> {
        let is_its = |name: &String| self.by_name.get(name).and_then(only) == Some(service);
        let name = names::of_service(service).into_iter().find(is_its)?;
        Some(format!("{}.{}", names::shortened(&name), self.config.domain.0))
    }

    /// Returns when the last answer with one of these instances expires, or has expired.
    pub(crate) fn cached_until(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Option<Instant> {
        let addresses = AddressSet::from_iter(addresses);
        let inherited = shows(&self.permissions, service).then_some(self.inherited_until);
        let told = self.services.get(service).and_then(|service| service.told.as_ref());
        let told = told.filter(|(records, _)| records.instances.iter().any(|it| addresses.contains(it)));
        let replaced = self.replaced.get(service).into_iter().flatten();
        let replaced = replaced.filter(|(instance, _)| addresses.contains(instance));
        let ends = replaced.map(|(_, until)| *until).chain(told.map(|(_, until)| *until));
        ends.chain(inherited).max()
    }
}

fn shows(permissions: &Permissions, service: &ServiceKey) -> bool {
    permissions.allow(Action::Read, Resource::Service(service))
}

fn only(services: &HashSet<ServiceKey>) -> Option<&ServiceKey> {
    services.iter().next().filter(|_| services.len() == 1)
}

/// When an answer expires that is sent now.
fn expiry(config: &Config, now: Instant) -> Instant {
    now + Duration::from_secs(config.ttl_seconds.into()) + TTL_MARGIN
}
