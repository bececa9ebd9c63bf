//! The latest changes of instances: what, when, why, who has asked for it, and which subscribers know it.

use crate::extract::Scope;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{self, Changes, Told};
use muster_http::endpoint::{Endpoint, READ};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_http::listings;
use muster_http::routes::Routes;
use muster_model::Resource;
use muster_naming::Naming;
use muster_operations::ask_members::asked;
use muster_operations::change_progress;
use muster_operations::recent_changes::{CHANGES_MAX, Change, Query, latest, row};
use muster_wire::v1;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new().route(
        Endpoint::get("/v3/admin/muster/changes", READ, list)
            .named("admin_changes", "Lists the latest changes of instances on all members"),
    )
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Filter {
    /// NAME, or GROUP@@NAME; all services if absent
    service_name: Option<String>,
    /// only changes from this time on, in milliseconds since the Unix epoch
    since: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
struct Count {
    /// the most changes, 1000 at most
    #[serde(default = "usual_count")]
    count: usize,
}

fn usual_count() -> usize {
    100
}

/// Returns which changes a request asks for, and checks the permission.
pub(crate) fn query(
    naming: &Naming,
    caller: &Caller,
    form: &RawParams,
    scope: &Scope,
    filter: &Filter,
) -> Result<Query, Failure> {
    let since_ms = filter.since.unwrap_or(0);
    if filter.service_name.is_some() {
        let service = v1::service(form, v1::ServiceParam::Required)?;
        naming.check_read(caller, Resource::Service(&service))?;
        return Ok(Query {
            since_ms,
            ..Query::of(&service)
        });
    }
    naming.check_read(caller, Resource::Namespace(&scope.namespace))?;
    Ok(Query {
        namespace: scope.namespace.to_string(),
        group: scope.group.as_ref().map(ToString::to_string).unwrap_or_default(),
        since_ms,
        ..Query::default()
    })
}

async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    scope: Scope,
    Params(filter): Params<Filter>,
    Params(Count { count }): Params<Count>,
) -> Result<Json<Changes>, Failure> {
    let query = query(&admin.naming, &caller, &form, &scope, &filter)?;
    let (turns, count) = (&admin.server.listings.fair_queue, count.min(CHANGES_MAX));
    let found = latest(&admin.operations, &admin.naming, &caller, turns, query, count);
    let found = found.await.map_err(listings::refused)?;
    let progress = change_progress::of_newest(&admin.operations, &admin.naming, &found.changes).await?;
    let with_progress = |change: &Change| answers::Change {
        told: progress.get(&change.id()).map(|progress| Told {
            subscribers: progress.subscribers,
            confirmed: progress.confirmed,
            slowest_ms: progress.slowest_ms(),
        }),
        ..row(change)
    };
    Ok(Json(Changes {
        members: asked(&found.members),
        known_since_ms: found.known_since_ms(),
        changes: found.changes.iter().map(with_progress).collect(),
    }))
}
