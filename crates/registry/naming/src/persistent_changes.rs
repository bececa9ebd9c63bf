//! The services of which persistent instances or settings have changed. The prober reads them.

use muster_model::{ChangeId, ServiceKey, Trace};
use parking_lot::Mutex;
use std::collections::HashSet;

/// Collects changed services, but only while the prober needs them.
#[derive(Default)]
pub(crate) struct PersistentChanges(Mutex<Option<HashSet<ServiceKey>>>);

impl PersistentChanges {
    /// Starts or stops collecting. Forgets what was collected before.
    pub(crate) fn collect(&self, wanted: bool) {
        *self.0.lock() = wanted.then(HashSet::new);
    }

    pub(crate) fn note(&self, service: &ServiceKey, trace: &Trace) {
        if let (ChangeId::Raft { .. }, Some(services)) = (trace.id, &mut *self.0.lock())
            && !services.contains(service)
        {
            services.insert(service.clone());
        }
    }

    /// Returns the services that have changed since the last call.
    pub(crate) fn take(&self) -> HashSet<ServiceKey> {
        self.0.lock().as_mut().map(std::mem::take).unwrap_or_default()
    }
}
