//! `/v1/ns/catalog`: lists for consoles.

use crate::pages::{self, PageRequest};
use crate::state::Call;
use crate::v1::service::{existing, pattern};
use hyper::StatusCode;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, ServiceSnapshot};
use muster_naming::ServiceFilter;
use muster_wire::{Pairs, Refusal, v1};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Rows of a page if the request does not say.
const PAGE_SIZE: i32 = 20;

fn page_request(call: &Call<'_>) -> Result<PageRequest, Refusal> {
    let number = call.form.int("pageNo")?.unwrap_or(1);
    let size = call.form.int("pageSize")?.unwrap_or(PAGE_SIZE);
    Ok(PageRequest::new(number, size.max(1)).limited(call))
}

/// If all rows fit into one page, every page holds all of them, as in Nacos.
fn rows_of<T>(page: &PageRequest, all: Vec<T>) -> Vec<T> {
    match page.size >= all.len() {
        true => all,
        false => page.of(all.into_iter()).collect(),
    }
}

pub(crate) fn services(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    let with_instances = form.strict_flag("withInstances")?.unwrap_or(false);
    let page = page_request(call)?;
    let hide_empty = form.strict_flag("hasIpCount")?.unwrap_or(false);
    let name = pattern(form.optional("serviceNameParam"))?;
    let group = pattern(form.optional("groupNameParam"))?;
    let address = form.optional("instance");
    let filter = ServiceFilter {
        namespace: v1::namespace(form)?,
        group: None,
    };
    let mut keys = call.naming.services(&call.context, &filter, 0, usize::MAX)?.services;
    keys.retain(|key| name.matches(key.name().as_str()) && group.matches(key.group().as_str()));
    if hide_empty || address.is_some() {
        let serves = |instance: &Arc<Instance>| address.is_none_or(|asked| instance.key.is_named_by(asked));
        let found = call.naming.snapshots(&call.context, &keys)?;
        keys = found
            .iter()
            .filter(|snapshot| snapshot.instances.iter().any(serves))
            .map(|snapshot| snapshot.key.clone())
            .collect();
    }
    let count = keys.len();
    pages::check(call, count)?;
    let shown = call.naming.snapshots(&call.context, &rows_of(&page, keys))?;
    if with_instances {
        let rows: Vec<_> = shown.iter().map(|snapshot| with_hosts(snapshot)).collect();
        return Ok(Reply::json(&rows));
    }
    let rows: Vec<_> = shown.iter().map(|snapshot| v1::CatalogRow::new(snapshot)).collect();
    Ok(Reply::json(&json!({ "serviceList": rows, "count": count })))
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "V1ServiceWithHosts")]
pub(crate) struct ServiceWithHosts {
    cluster_map: BTreeMap<String, Cluster>,
    group_name: String,
    metadata: Pairs,
    service_name: String,
}

#[derive(Default, Serialize, JsonSchema)]
#[schemars(inline)]
struct Cluster {
    hosts: Vec<Host>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Host {
    enabled: bool,
    healthy: bool,
    ip: String,
    metadata: Pairs,
    port: u16,
    valid: bool,
    weight: f64,
}

fn with_hosts(snapshot: &ServiceSnapshot) -> ServiceWithHosts {
    let names = snapshot.clusters().into_keys();
    let mut cluster_map: BTreeMap<_, _> = names.map(|name| (name.to_string(), Cluster::default())).collect();
    for instance in &snapshot.instances {
        if let Some(cluster) = cluster_map.get_mut(instance.cluster.as_str()) {
            cluster.hosts.push(Host {
                enabled: instance.enabled,
                healthy: instance.healthy,
                ip: instance.key.host.as_str().to_owned(),
                metadata: Pairs(instance.metadata.clone()),
                port: instance.key.port,
                valid: instance.healthy,
                weight: instance.weight.get(),
            });
        }
    }
    ServiceWithHosts {
        cluster_map,
        group_name: snapshot.key.group().to_string(),
        metadata: Pairs(snapshot.settings.metadata.clone()),
        service_name: snapshot.key.name().to_string(),
    }
}

pub(crate) fn service(call: &Call<'_>) -> Result<Reply, Failure> {
    let snapshot = existing(call)?;
    Ok(Reply::json(&v1::CatalogService::new(&snapshot)))
}

/// Lists the instances of one cluster of a service, including disabled and unhealthy ones.
pub(crate) fn instances(call: &Call<'_>) -> Result<Reply, Failure> {
    let cluster = call.form.declared("clusterName")?.to_owned();
    call.form.declared("pageNo")?;
    call.form.declared("pageSize")?;
    let page = page_request(call)?;
    let snapshot = existing(call)?;
    if !snapshot.clusters().contains_key(cluster.as_str()) {
        return Err(Failure::text(
            StatusCode::NOT_FOUND,
            format!("cluster {cluster} is not found!"),
        ));
    }
    let all: Vec<&Arc<Instance>> = snapshot
        .instances
        .iter()
        .filter(|instance| instance.cluster.as_str() == cluster)
        .collect();
    let count = all.len();
    pages::check(call, count)?;
    let list: Vec<_> = rows_of(&page, all)
        .into_iter()
        .map(|instance| v1::CatalogHost::new(&snapshot.key, instance))
        .collect();
    Ok(Reply::json(&json!({ "list": list, "count": count })))
}
