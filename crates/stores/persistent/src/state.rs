//! The replicated state at one position of the log, as a value that is cheap to clone.

use crate::PersistentService;
use crate::key_values::KeyValues;
use crate::state_hash::{self, Sum};
use crate::window::Window;
use muster_model::{ServiceKey, Stamp};
use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// Number of tables that the services are divided into. A clone of the state shares them, and the first change to a shared
/// table copies its pointers: 4,000 of them with a million services.
const SHARDS: usize = 256;

type Shard = HashMap<ServiceKey, Arc<PersistentService>>;

/// Services, switches, the key-value table and the answers to recent commands. Clones share all of it until one of them changes.
#[derive(Clone, Debug)]
pub(crate) struct ReplicatedState {
    shards: Vec<Arc<Shard>>,
    /// The switches that are not at their default.
    pub(crate) switches: Arc<BTreeMap<String, String>>,
    pub(crate) key_values: KeyValues,
    pub(crate) window: Arc<Window>,
    /// The latest time of any command.
    pub(crate) stamp: Stamp,
    services: u64,
    instances: u64,
    services_hash: Sum,
}

impl Default for ReplicatedState {
    fn default() -> Self {
        Self {
            shards: vec![Arc::default(); SHARDS],
            switches: Arc::default(),
            key_values: KeyValues::default(),
            window: Arc::default(),
            stamp: Stamp::default(),
            services: 0,
            instances: 0,
            services_hash: Sum::default(),
        }
    }
}

impl ReplicatedState {
    pub(crate) fn service(&self, key: &ServiceKey) -> Option<&Arc<PersistentService>> {
        self.shards[shard_of(key)].get(key)
    }

    /// Returns the state's own copy of `key`, if it has one. Tables that share this copy find it by its address, without reading three
    /// names from memory.
    pub(crate) fn held_key(&self, key: &ServiceKey) -> ServiceKey {
        let held = self.shards[shard_of(key)].get_key_value(key);
        held.map_or(key, |(held, _)| held).clone()
    }

    pub(crate) fn services_count(&self) -> u64 {
        self.services
    }

    pub(crate) fn instances_count(&self) -> u64 {
        self.instances
    }

    /// Returns the hash that members compare.
    pub(crate) fn hash(&self) -> u64 {
        (self.services_hash + self.key_values.hash() + state_hash::of_switches(&self.switches)).0
    }

    /// Returns all services, in no particular order.
    pub(crate) fn services(&self) -> impl Iterator<Item = (&ServiceKey, &Arc<PersistentService>)> {
        self.shards.iter().flat_map(|shard| shard.iter())
    }

    /// Returns all services, sorted by key.
    pub(crate) fn sorted(&self) -> Vec<(&ServiceKey, &Arc<PersistentService>)> {
        let mut services: Vec<_> = self.services().collect();
        services.sort_unstable_by_key(|(key, _)| *key);
        services
    }

    /// Changes a service. Creates it before if it does not exist, and removes it afterwards if it holds nothing.
    pub(crate) fn change<T>(&mut self, key: &ServiceKey, change: impl FnOnce(&mut PersistentService) -> T) -> T {
        let shard = Arc::make_mut(&mut self.shards[shard_of(key)]);
        let services_before = shard.len();
        let held = shard
            .entry(key.clone())
            .and_modify(|held| self.services_hash -= held.hash(key));
        let service = Arc::make_mut(held.or_default());
        let instances_before = service.instances.len();
        let answer = change(service);
        self.instances = self.instances + service.instances.len() as u64 - instances_before as u64;
        if service.is_unused() {
            shard.remove(key);
        } else {
            self.services_hash += service.hash(key);
        }
        self.services = self.services + shard.len() as u64 - services_before as u64;
        answer
    }

    pub(crate) fn remove(&mut self, key: &ServiceKey) {
        let shard = Arc::make_mut(&mut self.shards[shard_of(key)]);
        if let Some(service) = shard.remove(key) {
            self.services -= 1;
            self.services_hash -= service.hash(key);
            self.instances -= service.instances.len() as u64;
        }
    }

    /// Inserts a service that was read from disk or from a snapshot.
    pub(crate) fn insert(&mut self, key: ServiceKey, service: PersistentService) {
        self.remove(&key);
        self.services += 1;
        self.services_hash += service.hash(&key);
        self.instances += service.instances.len() as u64;
        let shard = Arc::make_mut(&mut self.shards[shard_of(&key)]);
        shard.insert(key, Arc::new(service));
    }
}

impl PartialEq for ReplicatedState {
    fn eq(&self, other: &Self) -> bool {
        self.switches == other.switches
            && self.key_values == other.key_values
            && self.window == other.window
            && self.stamp == other.stamp
            && self.services_hash == other.services_hash
            && self.sorted() == other.sorted()
    }
}

fn shard_of(key: &ServiceKey) -> usize {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish() as usize % SHARDS
}
