//! Copies of ephemeral instances whose clients use another registry (docs/adr/024-link-with-nacos.md).
//!
//! Copies are in neither store. Each node holds its own, and joins them with the stores when it makes the list of a service. So a
//! copy cannot replace a registration, no client can make one, and a beat for a copy finds nothing.

use muster_ephemeral::Ephemeral;
use muster_model::{Instance, Origin, ServiceKey, ServiceSnapshot};
use std::net::IpAddr;
use std::sync::Arc;

/// The copies of each service, sorted by key.
#[derive(Default)]
pub(crate) struct Copies(papaya::HashMap<ServiceKey, Arc<[Arc<Instance>]>>);

impl Copies {
    pub(crate) fn of(&self, service: &ServiceKey) -> Option<Arc<[Arc<Instance>]>> {
        self.0.pin().get(service).cloned()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn services(&self) -> Vec<ServiceKey> {
        self.0.pin().keys().cloned().collect()
    }

    pub(crate) fn set(&self, service: &ServiceKey, mut copies: Vec<Arc<Instance>>) {
        let all = self.0.pin();
        if copies.is_empty() {
            all.remove(service);
        } else {
            copies.sort_by(|a, b| a.key.cmp(&b.key));
            copies.dedup_by(|a, b| a.key == b.key);
            all.insert(service.clone(), copies.into());
        }
    }

    /// Adds the copies of a service to its `originals`, which are sorted by key. The result is not sorted.
    ///
    /// An original hides the copy at its address, unless only the copy is healthy: then its client has gone to the other side.
    pub(crate) fn join(&self, service: &ServiceKey, mut originals: Vec<Arc<Instance>>) -> Vec<Arc<Instance>> {
        let count = originals.len();
        for copy in self.of(service).iter().flat_map(|copies| copies.iter()) {
            match originals[..count].binary_search_by(|original| original.key.cmp(&copy.key)) {
                Ok(at) if copy.healthy && !originals[at].healthy => originals[at] = copy.clone(),
                Ok(_) => {}
                Err(_) => originals.push(copy.clone()),
            }
        }
        originals
    }
}

/// Whether an instance at `host` lives by beats here, or is a copy, which does not tell.
pub(crate) fn may_beat_from(store: &Ephemeral, list: &ServiceSnapshot, host: IpAddr) -> bool {
    at_host(&list.instances, host).any(|instance| match store.lease(&list.key, &instance.key) {
        Some(lease) => lease.connected_to.is_none(),
        None => instance.origin() == Origin::Nacos,
    })
}

/// Returns those of `instances`, which are sorted by key, that are at `host`.
fn at_host(mut instances: &[Arc<Instance>], host: IpAddr) -> impl Iterator<Item = &Arc<Instance>> {
    // An IPv6 address has many spellings.
    if host.is_ipv4() {
        let text = host.to_string();
        instances = &instances[instances.partition_point(|it| it.key.host.as_str() < text.as_str())..];
        instances = &instances[..instances.partition_point(|it| it.key.host.as_str() == text)];
    }
    instances.iter().filter(move |it| it.key.host.ip() == Some(host))
}
