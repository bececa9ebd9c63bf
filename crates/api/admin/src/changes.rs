//! The latest changes of instances: what, when, why, who has asked for it, and which subscribers know it.

use crate::extract::Scope;
use muster_admin_model::answers::{self, Changes, Told};
use muster_http::call::Call;
use muster_http::extract::{Authorized, Json, Params};
use muster_http::failure::Failure;
use muster_model::Resource;
use muster_operations::ask_members::asked;
use muster_operations::change_progress;
use muster_operations::recent_changes::{CHANGES_MAX, Change, Query, row};
use muster_wire::v1;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Filter {
    /// NAME, or GROUP@@NAME; all services if absent
    service_name: Option<String>,
    /// only changes from this time on, in milliseconds since the Unix epoch
    since: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Count {
    /// the most changes, 1000 at most
    #[serde(default = "usual_count")]
    count: usize,
}

fn usual_count() -> usize {
    100
}

/// Returns which changes a request asks for, and checks the permission.
pub(crate) fn query(call: &Call<'_>, scope: &Scope, filter: &Filter) -> Result<Query, Failure> {
    let since_ms = filter.since.unwrap_or(0);
    if filter.service_name.is_some() {
        let service = v1::service(&call.form, v1::ServiceParam::Required)?;
        call.naming.check_read(&call.context, Resource::Service(&service))?;
        return Ok(Query {
            since_ms,
            ..Query::of(&service)
        });
    }
    call.naming
        .check_read(&call.context, Resource::Namespace(&scope.namespace))?;
    Ok(Query {
        namespace: scope.namespace.to_string(),
        group: scope.group.as_ref().map(ToString::to_string).unwrap_or_default(),
        since_ms,
        ..Query::default()
    })
}

pub(crate) async fn list(
    call: Authorized,
    scope: Scope,
    Params(filter): Params<Filter>,
    Params(Count { count }): Params<Count>,
) -> Result<Json<Changes>, Failure> {
    let query = query(&call, &scope, &filter)?;
    let found = call.latest_changes(query, count.min(CHANGES_MAX)).await?;
    let progress = change_progress::of_newest(&call.operations, &call.naming, &found.changes).await?;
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
