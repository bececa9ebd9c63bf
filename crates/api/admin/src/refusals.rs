//! The registrations that the members have refused lately.

use crate::relay::{Query, ask_others, own_refusals};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::refusals::{RefusedRegistration, RefusedRegistrations};
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::Caller;
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{Resource, ServiceKey};
use muster_naming::{Context, Naming};
use muster_operations::ask_members::asked;
use muster_operations::selection::parse_address;
use std::collections::HashSet;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new().route(
        Endpoint::get("/v3/admin/muster/refusals", READ, list)
            .named(
                "admin_refusals",
                "Lists the registrations that were refused in the last hour",
            )
            .expensive(),
    )
}

async fn list(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<RefusedRegistrations>, Failure> {
    let admin = &*admin;
    admin.naming.check_read(&caller, Resource::Anything)?;
    let answers = ask_others::<Vec<RefusedRegistration>>(admin, &Query::Refusals).await;
    let mut all = RefusedRegistrations::default();
    all.members = asked(&answers);
    let mut rows = own_refusals(admin);
    rows.extend(answers.into_values().flatten().flatten());
    rows.retain(|row| is_shown(&admin.naming, &caller, row));
    rows.sort_by_key(|row| row.ago_ms);
    // A client tries several members.
    let mut seen = HashSet::new();
    rows.retain(|row| seen.insert([&row.namespace, &row.group, &row.name, &row.address].map(String::clone)));
    all.registrations = rows;
    Ok(Json(all))
}

/// Whether the caller may read the service, and the instance is still missing.
fn is_shown(naming: &Naming, caller: &Context, row: &RefusedRegistration) -> bool {
    let visible = naming.visible(caller);
    let Ok(service) = ServiceKey::parse(&row.namespace, &row.group, &row.name) else {
        return visible.is_everything();
    };
    if !visible.contains(&service) {
        return false;
    }
    match (naming.snapshot(caller, &service), parse_address(&row.address)) {
        (Ok(list), Ok(key)) => !list
            .instances
            .iter()
            .any(|it| it.key.is_same_address(&key) && !it.is_copy()),
        _ => true,
    }
}
