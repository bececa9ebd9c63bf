//! muster's own endpoints about access control: events, import, and a new key.

use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{AccessEvent, Imported};
use muster_admin_model::audit::{Facts, Filter, Position};
use muster_admin_model::envelopes::{AccessEvents, DONE, Done};
use muster_auth::{AuditEntry, Grant, ImportedUser};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::AuditAction;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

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
    let local = admin.naming.membership().view().local.0;
    let position = |entry: &AuditEntry| Position {
        time_ms: entry.last_ms,
        member: entry.origin.map_or(local, |origin| origin.member),
        number: entry.origin.map_or(entry.number, |origin| origin.number),
    };
    let wanted = |entry: &AuditEntry| {
        filter.accepts(Facts {
            position: position(entry),
            outcome: entry.event.outcome.as_str(),
            action: &entry.event.action,
            resource: &entry.event.resource,
            principal: || entry.event.principal.with_name(),
        })
    };
    let mut entries = admin.auth.audit(filter.count, wanted);
    if filter.copies {
        entries.extend(admin.auth.audit_replica().copies(filter.count, wanted));
        entries.sort_by_key(|entry| std::cmp::Reverse(position(entry)));
        entries.truncate(filter.count);
    }
    let events = entries.iter().map(|entry| row(entry, position(entry))).collect();
    AccessEvents { events }
}

fn row(entry: &AuditEntry, Position { member, number, .. }: Position) -> AccessEvent {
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
        member,
        number,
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
pub(super) struct Grants {
    /// the name of the role
    role: String,
    /// a list of up to 1000 pairs of resource and action
    #[schemars(extend("contentMediaType" = "application/json"))]
    permissions: String,
}

pub(super) async fn add_permissions(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Grants { role, permissions }): Params<Grants>,
) -> Result<Json<Done>, Failure> {
    let pairs: Vec<(String, String)> = serde_json::from_str(&permissions)
        .map_err(|error| Refusal::Text(format!("permissions is not as expected: {error}")))?;
    let grant = |(resource, action)| Grant {
        role: role.clone(),
        resource,
        action,
    };
    let (grants, request) = (
        Vec::from_iter(pairs.into_iter().map(grant)),
        caller.account_request(&admin.auth).await?,
    );
    admin.auth.add_permissions(&request, &role, &grants).await?;
    Ok(Json(DONE))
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
