//! A service in the replicated state.

use crate::Instances;
use crate::state_hash::{self, Sum};
use muster_model::{ServiceKey, ServiceSettings};
use std::sync::Arc;

/// A service in the replicated state, with its persistent instances. Immutable: a change creates a new value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PersistentService {
    /// Whether the service was created explicitly. It then stays when its last instance is deregistered.
    pub created: bool,
    pub settings: Arc<ServiceSettings>,
    pub instances: Instances,
}

impl PersistentService {
    pub(crate) fn hash(&self, key: &ServiceKey) -> Sum {
        let Self {
            created,
            settings,
            instances,
        } = self;
        state_hash::of_service(key, *created, settings, instances.hash())
    }

    /// Whether the service can be removed: it was not created explicitly, has no settings and no instances.
    pub(crate) fn is_unused(&self) -> bool {
        !self.created && self.instances.is_empty() && *self.settings == ServiceSettings::default()
    }
}
