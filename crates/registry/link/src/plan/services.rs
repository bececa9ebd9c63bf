//! The part of the plan about services and instances.

use crate::nacos::{Catalog, Nacos};
use crate::node::Node;
use crate::queue::each;
use crate::{Error, stored};
use muster_admin_model::migration::NacosNamespace;
use muster_model::{Instance, ServiceKey};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time for reading the selectors, which the lists of Nacos do not show.
const SELECTORS_WITHIN: Duration = Duration::from_secs(30);

/// Returns the addresses of the instances, as names of merge bases.
pub(super) async fn survey_services(
    node: &Node,
    nacos: &Nacos,
    namespaces: &mut BTreeMap<String, NacosNamespace>,
    refusals: &mut Vec<String>,
) -> Result<BTreeSet<String>, Error> {
    let (mut catalog, mut addresses) = (Catalog::default(), BTreeSet::new());
    let names = nacos.names().await?;
    match &names {
        Some(names) => catalog
            .namespaces
            .extend(names.keys().filter(|id| !id.is_empty()).cloned()),
        None => catalog.search(nacos).await?,
    }
    for key in BTreeSet::from_iter(catalog.take_blank(names.as_ref())) {
        refusals.push(format!(
            "service {}: Nacos has it under the empty namespace id, which muster joins with public",
            stored::name_of(&key)
        ));
    }
    catalog
        .namespaces
        .extend(nacos.namespaces().await?.into_iter().map(|(id, _)| id));
    let mut keys = Vec::new();
    for namespace in catalog.namespaces {
        let services = nacos.services(&namespace, true).await?;
        let counts = namespaces.entry(namespace.clone()).or_default();
        for service in services {
            counts.services += 1;
            counts.instances += service.instances().count();
            let key = ServiceKey::parse(&namespace, &service.group_name, &service.service_name);
            keys.extend(key.as_ref().ok().cloned());
            let checked = key
                .map_err(|error| format!("muster refuses the name: {error}"))
                .and_then(|key| {
                    service.instances().try_for_each(|(cluster, listed)| {
                        let mut listed = listed.clone();
                        listed.cluster_name = Some(cluster.clone());
                        let instance = listed.parse()?;
                        addresses.insert(stored::base_name(&key, &instance.key));
                        refusals.extend(conflict(node, &key, &instance));
                        let checked = node.parts.naming.check_registration(&key, &instance);
                        checked.map_err(|error| match error {
                            muster_naming::Error::MetadataTooLong { .. } => {
                                format!(
                                    "{} cannot register: {error}; raise naming.metadata_chars_max",
                                    instance.key
                                )
                            }
                            error => format!("{} cannot register: {error}", instance.key),
                        })
                    })
                });
            let name = format!("{namespace}/{}@@{}", service.group_name, service.service_name);
            refusals.extend(checked.err().map(|why| format!("service {name}: {why}")));
        }
    }
    let selectors = label_selectors(node, nacos, &keys).await;
    refusals.splice(0..0, selectors);
    Ok(addresses)
}

/// Returns a note if muster has a persistent instance with other values at the address of one of Nacos.
fn conflict(node: &Node, service: &ServiceKey, listed: &Instance) -> Option<String> {
    let own = stored::digest(node.parts.persistent.service(service)?.instances.get(&listed.key)?);
    let (address, name) = (&listed.key, stored::name_of(service));
    (own != stored::digest(listed))
        .then(|| format!("persistent instance {address} of {name}: the sides differ, so it waits for a decision"))
}

/// Names the services that have a `label` selector.
async fn label_selectors(node: &Node, nacos: &Nacos, services: &[ServiceKey]) -> Vec<String> {
    let deadline = node.now() + SELECTORS_WITHIN;
    let mut asking = Vec::new();
    for service in services {
        asking.push(async move {
            match node.now() < deadline {
                true => nacos.has_label_selector(service).await.ok(),
                false => None,
            }
        });
    }
    let answers = each(asking).await;
    let with_selector = services
        .iter()
        .zip(&answers)
        .filter(|(_, answer)| **answer == Some(true));
    let names: Vec<_> = with_selector.map(|(service, _)| stored::name_of(service)).collect();
    let unchecked = answers.iter().filter(|answer| answer.is_none()).count();
    let mut notes = Vec::new();
    if !names.is_empty() {
        notes.push(format!(
            "these services have a label selector, and muster has no CMDB plugin that gives labels to hosts, so their callers can get other instances: {}",
            names.join(", ")
        ));
    }
    if unchecked > 0 {
        notes.push(format!("{unchecked} services were not checked for a label selector"));
    }
    notes
}
