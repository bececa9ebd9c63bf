//! What clients can watch: services and configurations.

use muster_config::{Barrier, KeyEvents, Store};
use muster_model::{ConfigKey, ServiceKey};
use muster_naming::{Context, Error, Lagged, Naming, ServiceEventStream, ServiceFilter};
use muster_runtime::long_work;
use muster_wire::grpc::{FuzzyKey, FuzzyPattern};

/// A key, and whether it exists now.
pub(crate) type Event<K> = Result<(K, bool), Lagged>;

/// A set of keys that changes.
pub(crate) trait Source: Clone + Send + Sync + 'static {
    type Key: FuzzyKey;
    type Events: Send + Sync;
    type Error;

    /// Knows the rights of callers.
    fn naming(&self) -> &Naming;

    fn events(&self) -> Self::Events;

    /// Waits for the next event. `None` when the node stops.
    fn next(events: &mut Self::Events) -> impl Future<Output = Option<Event<Self::Key>>> + Send;

    fn shows(&self, context: &Context, key: &Self::Key) -> bool;

    /// Whether a key that a client names has never existed here. The client is then not told of a deletion.
    fn has_never_had(&self, _context: &Context, _fuzzy_key: &str) -> bool {
        false
    }

    /// Requests a barrier after which this node has all changes that a client can know. `None` if the keys must work without a leader.
    fn barrier(&self) -> Option<Barrier>;

    /// Returns the keys that match and that the caller may read, in the order of listings. May search the whole namespace.
    ///
    /// # Errors
    /// The caller may read nothing in the namespace.
    fn matching(&self, context: &Context, pattern: &FuzzyPattern) -> Result<Vec<Self::Key>, Self::Error>;
}

impl Source for Naming {
    type Key = ServiceKey;
    type Events = ServiceEventStream;
    type Error = Error;

    fn naming(&self) -> &Naming {
        self
    }

    fn events(&self) -> ServiceEventStream {
        self.watch_services()
    }

    async fn next(events: &mut ServiceEventStream) -> Option<Event<ServiceKey>> {
        Some(events.next().await?.map(|event| (event.service, event.exists)))
    }

    fn shows(&self, context: &Context, service: &ServiceKey) -> bool {
        self.visible(context).contains(service)
    }

    fn barrier(&self) -> Option<Barrier> {
        None
    }

    fn matching(&self, context: &Context, pattern: &FuzzyPattern) -> Result<Vec<ServiceKey>, Error> {
        let filter = ServiceFilter {
            namespace: pattern.namespace().clone(),
            group: pattern.group(),
        };
        let services = long_work(|| self.services(context, &filter, 0, usize::MAX))?.services;
        Ok(services
            .into_iter()
            .filter(|service| pattern.matches(service))
            .collect())
    }
}

/// The names of configurations.
#[derive(Clone)]
pub(crate) struct ConfigSource {
    pub(crate) store: Store,
    pub(crate) naming: Naming,
}

impl Source for ConfigSource {
    type Key = ConfigKey;
    type Events = KeyEvents;
    type Error = muster_config::Error;

    fn naming(&self) -> &Naming {
        &self.naming
    }

    fn events(&self) -> KeyEvents {
        self.store.watch_keys()
    }

    async fn next(events: &mut KeyEvents) -> Option<Event<ConfigKey>> {
        events.next().await
    }

    fn shows(&self, context: &Context, key: &ConfigKey) -> bool {
        self.store.shows(context, key)
    }

    fn has_never_had(&self, context: &Context, fuzzy_key: &str) -> bool {
        let [id, group, namespace] = fuzzy_key.split('+').collect::<Vec<_>>()[..] else {
            return false;
        };
        // The answer must not show a caller which forbidden configurations exist.
        ConfigKey::from_name(&format!("{namespace}/{group}/{id}"))
            .is_some_and(|key| self.store.shows(context, &key) && self.store.has_never_had(&key))
    }

    fn barrier(&self) -> Option<Barrier> {
        Some(self.store.barrier())
    }

    fn matching(&self, context: &Context, pattern: &FuzzyPattern) -> Result<Vec<ConfigKey>, Self::Error> {
        let keys = long_work(|| self.store.keys(context, pattern.namespace()))?;
        Ok(keys.into_iter().filter(|key| pattern.matches(key)).collect())
    }
}
