//! Finds the instances at an address that a request may spell differently than their clients did.

use crate::Naming;
use muster_model::{Instance, InstanceKey, Kind, ServiceKey};
use std::sync::Arc;

impl Naming {
    /// Returns the instances of this cluster at an address, of the given kind or of either. There are several if clients have
    /// registered several spellings. Reads all instances of the service, so frequent requests try the exact key first.
    pub(crate) fn find_at(
        &self,
        service: &ServiceKey,
        address: &InstanceKey,
        kind: Option<Kind>,
    ) -> Vec<Arc<Instance>> {
        let is_there = |instance: &Arc<Instance>| instance.key.is_same_address(address);
        let mut found = Vec::new();
        if kind != Some(Kind::Persistent) {
            found.extend(self.ephemeral().instances(service).into_iter().filter(is_there));
        }
        if kind != Some(Kind::Ephemeral)
            && found.is_empty()
            && let Some(record) = self.persistent().service(service)
        {
            found.extend(record.instances.values().filter(|it| is_there(it)).cloned());
        }
        found
    }
}
