//! muster's own endpoints about access control: events, import, and a new key.

use super::parameters::{COUNT, ENDS_OTHER_KEYS, IMPORTED_USERS, OUTCOME};
use muster_auth::{AuditEntry, ImportedUser, Outcome};
use muster_http::accounts::{admin_only, request};
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_wire::Refusal;
use serde::Deserialize;
use serde_json::{Value, json};

/// The newest events of this node, newest first.
pub(super) async fn events(call: &Call<'_>) -> Result<Reply, Failure> {
    let count = COUNT.count(&call.form)?.unwrap_or_default();
    let outcome = OUTCOME.read(&call.form)?.map(parse_outcome).transpose()?;
    admin_only(call, "list events").await?;
    let wanted = |entry: &AuditEntry| outcome.is_none_or(|outcome| entry.event.outcome == outcome);
    let events: Vec<Value> = call.auth()?.audit(count, wanted).iter().map(row).collect();
    Ok(Reply::json(&json!({ "events": events })))
}

fn parse_outcome(text: &str) -> Result<Outcome, Refusal> {
    let all = [Outcome::Done, Outcome::Refused, Outcome::Observed, Outcome::Failed];
    let named = all.into_iter().find(|outcome| outcome.as_str() == text);
    named.ok_or_else(|| Refusal::Text(format!("outcome is done, refused, observed or failed, not {text:?}")))
}

fn row(entry: &AuditEntry) -> Value {
    let AuditEntry {
        first_ms,
        last_ms,
        count,
        event,
        ..
    } = entry;
    json!({
        "time_ms": last_ms,
        "first_time_ms": first_ms,
        "count": count,
        "principal": event.principal.to_string(),
        "source": event.source.map(|source| source.to_string()),
        "action": event.action,
        "resource": event.resource,
        "outcome": event.outcome.as_str(),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UserRow {
    username: String,
    password_hash: String,
    roles: Vec<String>,
}

/// Creates users whose passwords another system has hashed.
pub(super) async fn import_users(call: &Call<'_>) -> Result<Reply, Failure> {
    let users = IMPORTED_USERS.value(&call.form)?;
    let users: Vec<UserRow> =
        serde_json::from_str(users).map_err(|error| Refusal::Text(format!("users is not as expected: {error}")))?;
    let users: Vec<_> = users
        .into_iter()
        .map(|row| ImportedUser {
            name: row.username,
            password_hash: row.password_hash,
            roles: row.roles,
        })
        .collect();
    let existing = call.auth()?.import_users(&request(call).await?, &users).await?;
    Ok(Reply::json(
        &json!({ "created": users.len() - existing.len(), "existing": existing }),
    ))
}

pub(super) async fn rotate_key(call: &Call<'_>) -> Result<Reply, Failure> {
    let ends_others = ENDS_OTHER_KEYS.truth(&call.form)?.unwrap_or(false);
    call.auth()?.rotate_key(&request(call).await?, ends_others).await?;
    Ok(Reply::json(&json!({ "ok": true })))
}
