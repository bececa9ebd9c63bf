//! The instances of each service, sorted and ready to be returned.

use muster_model::{Instance, InstanceKey, ServiceKey};
use parking_lot::Mutex;
use std::sync::Arc;

/// The instances of one service.
#[derive(Default)]
struct Listing {
    /// Sorted by key.
    instances: Vec<Arc<Instance>>,
    /// The last instance was removed and the listing is being removed from the map. Writers must create a new one.
    closed: bool,
}

/// All services that have instances. A service without instances takes no memory.
#[derive(Default)]
pub(crate) struct Listings {
    services: papaya::HashMap<ServiceKey, Mutex<Listing>>,
}

impl Listings {
    pub(crate) fn len(&self) -> usize {
        self.services.len()
    }

    pub(crate) fn services(&self) -> Vec<ServiceKey> {
        self.services.pin().keys().cloned().collect()
    }

    pub(crate) fn instances(&self, service: &ServiceKey) -> Vec<Arc<Instance>> {
        match self.services.pin().get(service) {
            Some(listing) => listing.lock().instances.clone(),
            None => Vec::new(),
        }
    }

    pub(crate) fn count(&self, service: &ServiceKey) -> usize {
        let pinned = self.services.pin();
        pinned.get(service).map_or(0, |listing| listing.lock().instances.len())
    }

    /// Returns the stored copy of a service key, so that all instances of the service share its memory.
    pub(crate) fn shared_key(&self, service: &ServiceKey) -> ServiceKey {
        let pinned = self.services.pin();
        let stored = pinned.get_key_value(service).map(|(stored, _)| stored);
        stored.unwrap_or(service).clone()
    }

    /// Lets an instance share the memory of its cluster name and metadata with the first instance of the service if
    /// they are equal. They usually are, and they are most of an instance's size.
    pub(crate) fn share_with_sibling(&self, service: &ServiceKey, instance: &mut Instance) {
        let pinned = self.services.pin();
        let Some(listing) = pinned.get(service) else {
            return;
        };
        let rows = listing.lock();
        let Some(sibling) = rows.instances.first() else {
            return;
        };
        if sibling.cluster == instance.cluster {
            instance.cluster = sibling.cluster.clone();
        }
        if sibling.metadata == instance.metadata {
            instance.metadata = sibling.metadata.clone();
        }
    }

    pub(crate) fn put(&self, service: &ServiceKey, instance: Arc<Instance>) {
        let pinned = self.services.pin();
        loop {
            let listing = pinned.get_or_insert_with(service.clone(), Mutex::default);
            let mut rows = listing.lock();
            if rows.closed {
                // Another thread has closed the listing and is about to remove it from the map.
                drop(rows);
                std::thread::yield_now();
                continue;
            }
            match rows.instances.binary_search_by(|row| row.key.cmp(&instance.key)) {
                Ok(index) => rows.instances[index] = instance,
                Err(index) => rows.instances.insert(index, instance),
            }
            return;
        }
    }

    pub(crate) fn remove(&self, service: &ServiceKey, key: &InstanceKey) {
        let pinned = self.services.pin();
        let Some(listing) = pinned.get(service) else {
            return;
        };
        let mut rows = listing.lock();
        if let Ok(index) = rows.instances.binary_search_by(|row| row.key.cmp(key)) {
            rows.instances.remove(index);
        }
        if rows.instances.is_empty() && !rows.closed {
            rows.closed = true;
            pinned.remove(service);
        }
    }
}
