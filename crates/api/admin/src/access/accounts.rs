//! muster's own endpoints about access control: events, import, and a new key.

use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{AccessEvent, Imported};
use muster_admin_model::envelopes::{AccessEvents, DONE, Done};
use muster_auth::{AuditEntry, ImportedUser};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::AuditAction;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Filter {
    /// the most events
    pub(crate) count: usize,
    /// only events with this end
    #[schemars(extend("enum" = ["done", "refused", "observed", "failed"]))]
    pub(crate) outcome: Option<String>,
}

impl Default for Filter {
    fn default() -> Self {
        Self {
            count: 100,
            outcome: None,
        }
    }
}

/// The newest events of this node, newest first.
pub(super) async fn events(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(filter): Params<Filter>,
) -> Result<Json<AccessEvents>, Failure> {
    caller.admin_only(&admin.auth, AuditAction::ListEvents).await?;
    Ok(Json(own_events(&admin, &filter)))
}

pub(crate) fn own_events(admin: &Admin, filter: &Filter) -> AccessEvents {
    let outcome = filter.outcome.as_deref();
    let wanted = |entry: &AuditEntry| outcome.is_none_or(|outcome| entry.event.outcome.as_str() == outcome);
    let events = admin.auth.audit(filter.count, wanted).iter().map(row).collect();
    AccessEvents { events }
}

fn row(entry: &AuditEntry) -> AccessEvent {
    let event = &entry.event;
    AccessEvent {
        time_ms: entry.last_ms,
        first_time_ms: entry.first_ms,
        count: entry.count,
        principal: event.principal.with_name(),
        source: event.source.map(|source| source.to_string()),
        action: event.action.clone(),
        resource: event.resource.clone(),
        outcome: event.outcome.as_str().to_owned(),
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Import {
    /// a list of objects with username, password_hash (bcrypt or argon2id) and roles
    #[schemars(extend("contentMediaType" = "application/json"))]
    users: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UserRow {
    username: String,
    password_hash: String,
    roles: Vec<String>,
}

/// Creates users whose passwords another system has hashed.
pub(super) async fn import_users(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(import): Params<Import>,
) -> Result<Json<Imported>, Failure> {
    let users: Vec<UserRow> = serde_json::from_str(&import.users)
        .map_err(|error| Refusal::Text(format!("users is not as expected: {error}")))?;
    let users: Vec<_> = users
        .into_iter()
        .map(|row| ImportedUser {
            name: row.username,
            password_hash: row.password_hash,
            roles: row.roles,
        })
        .collect();
    let existing = admin
        .auth
        .import_users(&caller.account_request(&admin.auth).await?, &users)
        .await?;
    let created = users.len() - existing.len();
    Ok(Json(Imported { created, existing }))
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Rotation {
    /// whether to revoke the earlier signing keys at once, which makes their tokens invalid
    #[serde(default)]
    ends_others: bool,
}

pub(super) async fn rotate_key(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(rotation): Params<Rotation>,
) -> Result<Json<Done>, Failure> {
    admin
        .auth
        .rotate_key(&caller.account_request(&admin.auth).await?, rotation.ends_others)
        .await?;
    Ok(Json(DONE))
}
