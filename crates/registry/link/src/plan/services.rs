//! The part of the plan about services and instances.

use crate::admission::Admission;
use crate::nacos::instances::NacosInstance;
use crate::nacos::services::{Service, Summary};
use crate::nacos::{Catalog, Nacos};
use crate::node::Node;
use crate::queue::each;
use crate::{Error, stored};
use muster_admin_model::migration::NacosNamespace;
use muster_model::{Instance, Selector, ServiceKey};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The time for reading the settings of services and the kinds of instances, which the lists of Nacos do not show.
const DETAILS_WITHIN: Duration = Duration::from_secs(30);

/// Returns the addresses of the instances, as names of merge bases.
pub(super) async fn survey_services(
    node: &Node,
    nacos: &Nacos,
    namespaces: &mut BTreeMap<String, NacosNamespace>,
    refusals: &mut Vec<String>,
) -> Result<BTreeSet<String>, Error> {
    let (mut catalog, mut addresses) = (Catalog::default(), BTreeSet::new());
    let admission = Admission::of(node);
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
    for (id, info) in nacos.namespaces().await? {
        let refusal = admission.namespace(&id, &info).err();
        refusals.extend(refusal.map(|why| format!("namespace {id}: {why}")));
        catalog.namespaces.insert(id);
    }
    let mut listed = Vec::new();
    for namespace in catalog.namespaces {
        let services = nacos.services(&namespace, true).await?;
        let counts = namespaces.entry(namespace.clone()).or_default();
        for service in services {
            counts.services += 1;
            counts.instances += service.instances().count();
            let (group, name) = (&service.group_name, &service.service_name);
            match admission.service_key([&namespace, group, name]) {
                Ok(key) => listed.push((key, instances_of(&service))),
                Err(why) => refusals.push(format!("service {namespace}/{group}@@{name}: {why}")),
            }
        }
    }
    let details = read_details(node, nacos, &listed).await;
    refusals.splice(0..0, general_notes(&listed, &details));
    for ((key, summary), details) in listed.iter().zip(&details) {
        let instances = details.as_ref().map_or(summary, |details| &details.instances);
        for instance in instances.iter().filter_map(|listed| listed.parse().ok()) {
            addresses.insert(stored::base_name(key, &instance.key));
            refusals.extend(conflict(node, key, &instance));
        }
        let of_settings = details
            .as_ref()
            .and_then(|details| admission.settings(&details.settings).err());
        let of_instances = instances
            .iter()
            .try_for_each(|listed| admission.instance(key, &listed.parse()?));
        for why in of_settings.into_iter().chain(of_instances.err()) {
            refusals.push(format!("service {}: {why}", stored::name_of(key)));
        }
    }
    Ok(addresses)
}

/// A service with the instances that the list of its namespace shows.
type ListedService = (ServiceKey, Vec<NacosInstance>);

fn instances_of(service: &Summary) -> Vec<NacosInstance> {
    let in_cluster = |(cluster, listed): (&String, &NacosInstance)| {
        let mut listed = listed.clone();
        listed.cluster_name = Some(cluster.clone());
        listed
    };
    service.instances().map(in_cluster).collect()
}

/// Returns a note if muster has a persistent instance with other values at the address of one of Nacos.
fn conflict(node: &Node, service: &ServiceKey, listed: &Instance) -> Option<String> {
    let own = stored::digest(node.parts.persistent.service(service)?.instances.get(&listed.key)?);
    let (address, name) = (&listed.key, stored::name_of(service));
    (own != stored::digest(listed))
        .then(|| format!("persistent instance {address} of {name}: the sides differ, so it waits for a decision"))
}

/// Reads each service as the copy does. `None` for those that cannot be read in time.
async fn read_details(node: &Node, nacos: &Nacos, services: &[ListedService]) -> Vec<Option<Service>> {
    let deadline = node.now() + DETAILS_WITHIN;
    let mut asking = Vec::new();
    for (service, _) in services {
        asking.push(async move {
            match node.now() < deadline {
                true => nacos.service(service).await.ok().flatten(),
                false => None,
            }
        });
    }
    each(asking).await
}

/// Names the services that have a `label` selector, and counts those without details.
fn general_notes(services: &[ListedService], details: &[Option<Service>]) -> Vec<String> {
    let has_selector = |details: &Service| details.settings.as_ref().is_ok_and(|it| it.selector != Selector::None);
    let with_selector = services
        .iter()
        .zip(details)
        .filter(|(_, details)| details.as_ref().is_some_and(has_selector));
    let names: Vec<_> = with_selector
        .map(|((service, _), _)| stored::name_of(service))
        .collect();
    let unchecked = details.iter().filter(|details| details.is_none()).count();
    let mut notes = Vec::new();
    if !names.is_empty() {
        notes.push(format!(
            "these services have a label selector, and muster has no CMDB plugin that gives labels to hosts, so their callers can get other instances: {}",
            names.join(", ")
        ));
    }
    if unchecked > 0 {
        notes.push(format!(
            "{unchecked} services were not checked for their settings and persistent instances"
        ));
    }
    notes
}
