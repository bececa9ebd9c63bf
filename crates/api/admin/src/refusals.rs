//! The registrations that the members have refused lately.

use crate::relay::{Query, ask_member, own_refusals};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use futures_util::future::join_all;
use muster_admin_model::refusals::{RefusedRegistration, RefusedRegistrations};
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::Caller;
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{Resource, ServiceKey};
use muster_naming::{Context, Naming};
use muster_operations::ask_members::{answering, asked};
use muster_operations::selection::parse_address;
use std::collections::{BTreeMap, HashSet};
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
    let ask = |(id, answers): (_, Result<(), String>)| async move {
        let answer = match answers {
            Ok(()) => ask_member::<Vec<RefusedRegistration>>(admin, id, &Query::Refusals).await,
            Err(reason) => Err(reason),
        };
        let too_old = || "a member before version 0.6.0 remembers no refusals".to_owned();
        (id, answer.and_then(|rows| rows.ok_or_else(too_old)))
    };
    let answers = BTreeMap::from_iter(join_all(answering(&admin.naming).into_iter().map(ask)).await);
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
        (Ok(list), Ok(key)) => !list.instances.iter().any(|it| it.key == key && !it.is_copy()),
        _ => true,
    }
}
