//! The latest changes of instances: what, when, why, who has asked for it, and which subscribers know it.

use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Resource;
use muster_operations::ask_members::asked;
use muster_operations::change_progress::{self, Progress};
use muster_operations::recent_changes::{CHANGES_MAX, Change, Query, row};
use muster_wire::{Parameter, Refusal, v1};
use serde_json::{Value, json};

pub(crate) const SERVICE: Parameter = Parameter::text("serviceName", "NAME, or GROUP@@NAME; all services if absent");
pub(crate) const COUNT: Parameter = Parameter::integer("count", "the most changes, 1000 at most").or("100");
pub(crate) const SINCE: Parameter = Parameter::integer(
    "since",
    "only changes from this time on, in milliseconds since the Unix epoch",
);

/// Reads which changes a request asks for, and checks the permission.
pub(crate) fn query(call: &Call<'_>) -> Result<Query, Failure> {
    let form = &call.form;
    let since_ms = SINCE.read(form)?.map_or(Ok(0), milliseconds)?;
    if form.optional(SERVICE.name).is_some() {
        let service = v1::service(form, v1::ServiceParam::Required)?;
        call.naming.check_read(&call.context, Resource::Service(&service))?;
        return Ok(Query {
            since_ms,
            ..Query::of(&service)
        });
    }
    let namespace = v1::namespace(form)?;
    let group = form.optional("groupName").map(|_| v1::group(form)).transpose()?;
    call.naming.check_read(&call.context, Resource::Namespace(&namespace))?;
    Ok(Query {
        namespace: namespace.to_string(),
        group: group.map(|group| group.to_string()).unwrap_or_default(),
        since_ms,
        ..Query::default()
    })
}

fn milliseconds(text: &str) -> Result<u64, Refusal> {
    text.trim().parse().map_err(|_| Refusal::NotANumber(text.to_owned()))
}

pub(crate) async fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let count = COUNT.count(&call.form)?.unwrap_or_default().min(CHANGES_MAX);
    let found = call.latest_changes(query(call)?, count).await?;
    let progress = change_progress::of_newest(call.operations, call.naming, &found.changes).await?;
    let changes = found.changes.iter();
    Ok(Reply::json(&json!({
        "members": asked(&found.members),
        "known_since_ms": found.known_since_ms(),
        "changes": changes.map(|change| told(change, progress.get(&change.id()))).collect::<Vec<Value>>(),
    })))
}

fn told(change: &Change, progress: Option<&Progress>) -> Value {
    let mut row = row(change);
    row["told"] = json!(progress.map(|progress| json!({
        "subscribers": progress.subscribers,
        "confirmed": progress.confirmed,
        "slowest_ms": progress.slowest_ms(),
    })));
    row
}
