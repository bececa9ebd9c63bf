//! Services and their instances, with their real health, which the protection threshold hides from clients.

use crate::extract::{Freshness, Scope, Service};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use hyper::StatusCode;
use muster_admin_model::answers::{
    self, ClusterDetail, EditedDetail, InstanceDetail, RegisteredDetail, ServiceDetail, ServicePage, ServiceSummary,
};
use muster_admin_model::envelopes::Instances;
use muster_http::code::Code;
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{
    Edited, Instance, InstanceCounts, Kind, ListEntry, Metadata, NamespaceId, ServiceKey, ServiceSettings,
    ServiceSnapshot, Withheld,
};
use muster_naming::ServiceFilter;
use muster_wire::{Checker, Protection, Refusal};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/services", READ, list)
                .named("admin_services", "Lists services with counts")
                .fails_with(&[504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/service", READ, detail)
                .named("admin_service", "Shows a service with its clusters and instances")
                .fails_with(&[404, 504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/instances", READ, instances)
                .named("admin_instances", "Lists all instances of a service")
                .fails_with(&[504]),
        )
}

const PAGE_SIZE_MAX: i32 = 1_000;

#[derive(Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Page {
    /// number of the page, from 1
    page_no: i32,
    /// rows of a page, 1000 at most
    #[schemars(range(min = 1, max = PAGE_SIZE_MAX))]
    page_size: i32,
    /// GROUP@@NAME of a service: list those that follow it, instead of a page by number
    after: Option<String>,
}

impl Default for Page {
    fn default() -> Self {
        Self {
            page_no: 1,
            page_size: 100,
            after: None,
        }
    }
}

async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Scope { namespace, group }: Scope,
    Params(wanted): Params<Page>,
    _: Params<Freshness>,
) -> Result<Json<ServicePage>, Failure> {
    let after = wanted.after.map(|text| parse_after(&namespace, &text)).transpose()?;
    let filter = ServiceFilter { namespace, group };
    let page = wanted.page_no.max(1) as usize;
    let size = wanted.page_size.clamp(1, PAGE_SIZE_MAX) as usize;
    let read = || match &after {
        None => admin
            .naming
            .services(&caller, &filter, (page - 1).saturating_mul(size), size),
        Some(after) => admin.naming.services_after(&caller, &filter, after, size),
    };
    let found = admin.server.listings.in_turn(caller.source, read).await??;
    let snapshots = admin.naming.snapshots(&caller, &found.services)?;
    Ok(Json(ServicePage {
        namespace: filter.namespace.to_string(),
        total: found.total as u64,
        page: page as u64,
        page_size: size as u64,
        services: snapshots.iter().map(|snapshot| service_row(snapshot)).collect(),
    }))
}

fn parse_after(namespace: &NamespaceId, text: &str) -> Result<ServiceKey, Refusal> {
    let wrong = || Refusal::Text(format!("after is GROUP@@NAME, not {text:?}"));
    let (group, name) = text.split_once("@@").ok_or_else(wrong)?;
    Ok(ServiceKey::parse(namespace.as_str(), group, name)?)
}

fn service_row(snapshot: &ServiceSnapshot) -> ServiceSummary {
    let count = |is: fn(&Instance) -> bool| snapshot.instances.iter().filter(|instance| is(instance)).count() as u64;
    // As in `instance_row`, a gate must not count an unready pod.
    let withheld = snapshot
        .entries()
        .filter(|it| it.instance.healthy && it.withheld.is_some());
    ServiceSummary {
        namespace: snapshot.key.namespace().to_string(),
        group: snapshot.key.group().to_string(),
        name: snapshot.key.name().to_string(),
        instances: snapshot.instances.len() as u64,
        healthy: InstanceCounts::of(snapshot).healthy.saturating_sub(withheld.count()) as u64,
        enabled: snapshot.offered().count() as u64,
        ephemeral: count(|instance| instance.kind == Kind::Ephemeral),
        persistent: count(|instance| instance.kind == Kind::Persistent),
        protected: protection(snapshot).http,
        disabled_since_ms: disabled_since_ms(snapshot),
        has_settings: Some(*snapshot.settings != ServiceSettings::default()),
    }
}

/// When operators disabled the first of the instances that are still disabled. A later edit of that instance counts instead.
pub fn disabled_since_ms(snapshot: &ServiceSnapshot) -> Option<u64> {
    let disabled = snapshot.instances.iter().filter(|instance| !instance.enabled);
    let edits = disabled.filter_map(|instance| instance.edited.as_deref());
    let by_operators = edits.filter(|edited| edited.registered.enabled);
    by_operators.map(|edited| edited.by.at_ms).min()
}

/// Whether clients see all instances as healthy because of the protection threshold, and why.
fn protection(snapshot: &ServiceSnapshot) -> answers::Protection {
    let Protection { http, grpc } = Protection::of(snapshot);
    let healthy = snapshot.instances.iter().filter(|instance| instance.healthy).count();
    let reason = (http || grpc).then(|| {
        format!(
            "{healthy} of {} instances are healthy, which is not above the threshold {}",
            snapshot.instances.len(),
            snapshot.settings.protect_threshold
        )
    });
    answers::Protection { http, grpc, reason }
}

/// Converts through the shortest decimal text, so that 0.3 stays 0.3.
fn widened(value: f32) -> f64 {
    value.to_string().parse().unwrap_or_else(|_| f64::from(value))
}

async fn detail(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Service(key): Service,
    _: Params<Freshness>,
) -> Result<Json<ServiceDetail>, Failure> {
    let snapshot = admin.naming.snapshot(&caller, &key)?;
    if !snapshot.exists {
        let text = format!("service {key} not found");
        return Err(Failure::detailed(StatusCode::NOT_FOUND, Code::ServiceNotFound, text));
    }
    let clusters = snapshot.clusters().into_iter().map(|(name, settings)| ClusterDetail {
        name: name.to_string(),
        checker: json!(Checker(settings.checker)),
        check_port: settings.check_port,
        use_instance_port: settings.use_instance_port,
        metadata: pairs(&settings.metadata),
    });
    Ok(Json(ServiceDetail {
        namespace: key.namespace().to_string(),
        group: key.group().to_string(),
        name: key.name().to_string(),
        revision: snapshot.revision,
        stamp_ms: snapshot.stamp_ms,
        protect_threshold: widened(snapshot.settings.protect_threshold),
        protection: protection(&snapshot),
        metadata: pairs(&snapshot.settings.metadata),
        clusters: clusters.collect(),
        instances: snapshot.entries().map(exported_row).collect(),
        subscribers: admin.naming.push().reach(&key, 0).subscribers as u64,
    }))
}

async fn instances(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Service(key): Service,
    _: Params<Freshness>,
) -> Result<Json<Instances>, Failure> {
    let instances = instance_rows(&*admin.naming.snapshot(&caller, &key)?);
    Ok(Json(Instances { instances }))
}

/// `muster export` saves the persistent instances of a service's details, so these must not depend on pods.
fn exported_row(entry: ListEntry<'_>) -> InstanceDetail {
    match entry.instance.kind {
        Kind::Persistent => instance_row(ListEntry {
            withheld: None,
            ..entry
        }),
        Kind::Ephemeral => instance_row(entry),
    }
}

fn instance_rows(snapshot: &ServiceSnapshot) -> Vec<InstanceDetail> {
    snapshot.entries().map(instance_row).collect()
}

pub(crate) fn instance_row(ListEntry { instance, withheld }: ListEntry<'_>) -> InstanceDetail {
    let mut metadata = pairs(&instance.metadata);
    if let Some(reason) = withheld {
        metadata.insert(Withheld::NOTE.to_owned(), reason.to_owned());
    }
    InstanceDetail {
        ip: instance.key.host.as_str().to_owned(),
        port: instance.key.port,
        cluster: instance.cluster.to_string(),
        kind: instance.kind.to_string(),
        weight: instance.weight.get(),
        enabled: instance.enabled,
        // A deployment's gate must not count an unready pod. `enabled` cannot say that, because scripts write it back.
        healthy: instance.healthy && withheld.is_none(),
        metadata,
        edited: instance.edited.as_deref().map(edited),
    }
}

/// Who has changed an instance, and what its client had registered.
fn edited(Edited { by, registered }: &Edited) -> EditedDetail {
    EditedDetail {
        by: by.name.to_string(),
        at_ms: by.at_ms,
        registered: RegisteredDetail {
            weight: registered.weight.get(),
            enabled: registered.enabled,
            metadata: pairs(&registered.metadata),
        },
    }
}

fn pairs(metadata: &Metadata) -> BTreeMap<String, String> {
    metadata.iter().map(|(key, value)| (key.into(), value.into())).collect()
}
