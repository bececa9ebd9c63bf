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

    /// Returns the keys that a deregistration of this address means.
    ///
    /// A client that changes its spelling registers the new one, and then deregisters the old one, maybe twice. So other spellings count
    /// only if this one is neither listed nor remembered as removed.
    pub(crate) fn keys_to_remove(&self, service: &ServiceKey, address: &InstanceKey, kind: Kind) -> Vec<InstanceKey> {
        let is_known = match kind {
            Kind::Ephemeral => self.ephemeral().knows_key(service, address),
            Kind::Persistent => self.find(service, address, Some(kind)).is_some(),
        };
        let others = match is_known {
            true => Vec::new(),
            false => self.find_at(service, address, Some(kind)),
        };
        // With other spellings, this one gets no tombstone, which would keep the same request from finding them after a restart.
        match others.is_empty() {
            true => vec![address.clone()],
            false => others.iter().map(|it| it.key.clone()).collect(),
        }
    }
}
