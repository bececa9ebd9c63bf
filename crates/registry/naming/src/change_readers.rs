//! Tells readers which services have changed.

use muster_model::ServiceKey;
use parking_lot::{Mutex, RwLock};
use std::collections::HashSet;
use std::sync::{Arc, Weak};

/// A reader that has missed more changes than this reads all services again. That takes less memory than a longer list.
const CHANGED_MAX: usize = 100_000;

/// The services that have changed since their reader took them.
#[derive(Debug)]
pub(crate) enum DirtyServices {
    /// Any service may have changed.
    All,
    Some(HashSet<ServiceKey>),
}

impl DirtyServices {
    pub(crate) fn is_empty(&self) -> bool {
        matches!(self, DirtyServices::Some(services) if services.is_empty())
    }

    /// Returns the services that have changed since the last call. `None` if any may have.
    pub(crate) fn take(&mut self) -> Option<HashSet<ServiceKey>> {
        match std::mem::replace(self, DirtyServices::Some(HashSet::new())) {
            DirtyServices::Some(services) => Some(services),
            DirtyServices::All => None,
        }
    }

    fn note(&mut self, service: &ServiceKey) {
        let DirtyServices::Some(services) = self else { return };
        if services.len() < CHANGED_MAX {
            services.insert(service.clone());
        } else if !services.contains(service) {
            *self = DirtyServices::All;
        }
    }
}

/// All readers. Without one, a change costs one look at an empty list.
#[derive(Default)]
pub(crate) struct ChangeReaders(RwLock<Vec<Weak<Mutex<DirtyServices>>>>);

impl ChangeReaders {
    /// Records a change. Call it after the slot of the service is marked, or a reader could get the old list.
    pub(crate) fn note(&self, service: &ServiceKey) {
        for changed in self.0.read().iter().filter_map(Weak::upgrade) {
            changed.lock().note(service);
        }
    }

    /// Adds a reader, for which any service may have changed. It ends when the returned value is dropped.
    pub(crate) fn follow(&self) -> Arc<Mutex<DirtyServices>> {
        let changed = Arc::new(Mutex::new(DirtyServices::All));
        let mut readers = self.0.write();
        readers.retain(|reader| reader.strong_count() > 0);
        readers.push(Arc::downgrade(&changed));
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::service;

    #[test]
    fn a_reader_that_does_not_read_costs_a_limited_amount_of_memory() {
        let mut changed = DirtyServices::Some(HashSet::new());
        for number in 0..CHANGED_MAX {
            changed.note(&service(&number.to_string()));
        }
        changed.note(&service("0"));
        assert!(matches!(&changed, DirtyServices::Some(services) if services.len() == CHANGED_MAX));
        changed.note(&service("another"));
        assert!(matches!(changed, DirtyServices::All));
    }
}
