//! Nacos's HTTP API v3: its JSON answers, the `data` of each result. The parameters are those of v2.

use crate::checker::Checker;
use crate::list::host;
use crate::metadata::Pairs;
use crate::selector::SelectorJson;
use crate::v2::answers::is_ephemeral;
use muster_model::{Instance, ServiceKey, ServiceSnapshot};
use serde::ser::{Serialize, Serializer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// One page of a list. The first page has the number 1.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
pub struct Page<T> {
    total_count: usize,
    page_number: usize,
    pages_available: usize,
    page_items: Vec<T>,
}

impl<T> Page<T> {
    /// Page `number` with `items`, of `total` items in pages of `size`.
    pub fn new(total: usize, number: usize, size: usize, items: Vec<T>) -> Self {
        Self {
            total_count: total,
            page_number: number,
            pages_available: total.div_ceil(size.max(1)),
            page_items: items,
        }
    }
}

/// An instance with all fields that it has in a list.
#[derive(Clone, Debug)]
pub struct Host {
    service: ServiceKey,
    instance: Arc<Instance>,
}

impl Host {
    pub fn new(service: &ServiceKey, instance: &Arc<Instance>) -> Self {
        Self {
            service: service.clone(),
            instance: instance.clone(),
        }
    }
}

impl Serialize for Host {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        host(&self.service, &self.instance).serialize(serializer)
    }
}

#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
struct Cluster {
    cluster_name: String,
    health_checker: Checker,
    healthy_check_port: u16,
    use_instance_port_for_check: bool,
    metadata: Pairs,
    hosts: Option<Vec<Host>>,
}

/// A service in v3.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "V3Service"))]
#[serde(rename_all = "camelCase")]
pub struct ServiceDetail {
    namespace_id: String,
    service_name: String,
    group_name: String,
    cluster_map: BTreeMap<String, Cluster>,
    metadata: Pairs,
    protect_threshold: f32,
    selector: SelectorJson,
    ephemeral: bool,
}

impl ServiceDetail {
    /// Creates the answer. If `with_hosts`, each cluster contains its instances, including disabled and unhealthy ones.
    pub fn new(snapshot: &ServiceSnapshot, with_hosts: bool) -> Self {
        let mut cluster_map: BTreeMap<String, Cluster> = snapshot
            .clusters()
            .into_iter()
            .map(|(name, settings)| {
                let cluster = Cluster {
                    cluster_name: name.to_string(),
                    health_checker: Checker(settings.checker),
                    healthy_check_port: settings.check_port,
                    use_instance_port_for_check: settings.use_instance_port,
                    metadata: Pairs(settings.metadata),
                    hosts: with_hosts.then(Vec::new),
                };
                (name.to_string(), cluster)
            })
            .collect();
        for instance in &snapshot.instances {
            let cluster = cluster_map.get_mut(instance.cluster.as_str());
            if let Some(hosts) = cluster.and_then(|cluster| cluster.hosts.as_mut()) {
                hosts.push(Host::new(&snapshot.key, instance));
            }
        }
        Self {
            namespace_id: snapshot.key.namespace().to_string(),
            service_name: snapshot.key.name().to_string(),
            group_name: snapshot.key.group().to_string(),
            cluster_map,
            metadata: Pairs(snapshot.settings.metadata.clone()),
            protect_threshold: snapshot.settings.protect_threshold,
            selector: SelectorJson(snapshot.settings.selector.clone()),
            ephemeral: is_ephemeral(snapshot),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_last_page_counts_as_a_page() {
        for (total, size, pages) in [(0, 10, 0), (1, 10, 1), (10, 10, 1), (11, 10, 2)] {
            let page = Page::new(total, 1, size, Vec::<u8>::new());
            assert_eq!(page.pages_available, pages, "{total} by {size}");
        }
    }
}
