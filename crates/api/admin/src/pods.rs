//! How the lists of this node follow the pods of Kubernetes.

use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::pods::{PodInstance, PodsStatus};
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::Caller;
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{Resource, ServiceKey};
use muster_naming::PodEffect;
use muster_operations::selection::FOUND_MAX;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new().route(
        Endpoint::get("/v3/admin/muster/pods", READ, status)
            .named("admin_pods", "Lists the instances whose pods take no calls")
            .expensive(),
    )
}

async fn status(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<PodsStatus>, Failure> {
    admin.naming.check_read(&caller, Resource::Anything)?;
    let visible = admin.naming.visible(&caller);
    Ok(Json(own_status(&admin, |service| visible.contains(service))))
}

/// Names only the instances of the services for which `is_shown` holds.
pub(crate) fn own_status(admin: &Admin, is_shown: impl Fn(&ServiceKey) -> bool) -> PodsStatus {
    let mut status = PodsStatus::default();
    let Some(watches) = admin.naming.pod_watches() else {
        status.mode = "off".to_owned();
        return status;
    };
    status.mode = if watches.only_observes { "observe" } else { "on" }.to_owned();
    (status.pods, status.problems) = (watches.pods as u64, watches.problems);
    status.namespaces = watches
        .namespaces
        .into_iter()
        .map(|(name, pods)| (name, pods as u64))
        .collect();
    status.service_namespaces = watches.service_namespaces.iter().map(ToString::to_string).collect();
    status.sample = watches.sample.iter().map(|id| format!("{id:016x}")).collect();
    // With the setting, an operator has said which namespaces run in the watched Kubernetes.
    if status.service_namespaces.is_empty()
        && let Some((pod, address)) = admin.naming.pod_in_several_namespaces()
    {
        status.notes.push(format!(
            "{address}, the address of the pod {pod}, has instances in several namespaces: if some run in another Kubernetes with the \
             same pod network, name the namespaces that run in the watched one in pods.service_namespaces"
        ));
    }
    let mut found = Vec::new();
    admin.naming.visit_pod_verdicts(|service, key, verdict| {
        found.extend(is_shown(service).then(|| (service.clone(), key.clone(), verdict.clone())));
    });
    // Those that are kept need attention, so they are cut last.
    found.sort_by_cached_key(|(service, key, it)| (it.effect != PodEffect::Kept, service.to_string(), key.clone()));
    status.cut = found.len() > FOUND_MAX;
    for (service, key, verdict) in found.into_iter().take(FOUND_MAX) {
        let mut row = PodInstance::default();
        row.namespace = service.namespace().to_string();
        row.group = service.group().to_string();
        row.name = service.name().to_string();
        row.address = key.to_string();
        row.pod = verdict.pod.to_string();
        row.state = verdict.state.as_str().to_owned();
        row.effect = verdict.effect.as_str().to_owned();
        status.instances.push(row);
    }
    status
}
