//! Snapshots of the replicated state. `muster snapshot` stores them in files.
//!
//! A snapshot can contain passwords and the keys that sign tokens. Anybody who can read or write these can gain all rights. So
//! this is only for administrators, in every mode of access control. The permission for `cluster` is not enough.

use crate::extract::Freshness;
use crate::state::AdminState;
use hyper::StatusCode;
use muster_admin_model::answers::Restored;
use muster_http::accounts::admin_only;
use muster_http::code::Code;
use muster_http::extract::{Authorized, Json, Params, State};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_naming::{Error, SavedState, Summary};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Restore {
    /// also if the cluster has services; those of the same name are replaced
    #[serde(default)]
    overwrite: bool,
}

/// Some 40,000 writes per second reach a majority. This is enough for ten million.
pub(crate) const RESTORE_WAIT: Duration = Duration::from_secs(300);

/// How long a request waits for the snapshot of another one.
const TURN_WAIT: Duration = Duration::from_secs(2);

/// A snapshot in memory. There is only one at a time, until its client has received it.
struct Sending {
    bytes: Vec<u8>,
    _turn: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Sending {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

pub(crate) async fn save(
    call: Authorized,
    State(admin): State<Arc<AdminState>>,
    Params(freshness): Params<Freshness>,
) -> Result<Reply, Failure> {
    let (newest, mut context) = (freshness.is_strong(), call.context.clone());
    let saved = call.naming.saved_state(&context, newest).await?;
    if saved.has_accounts() {
        context.caller = admin_only(&call, "save snapshot").await?;
    }
    let turn = turn(&admin).await?;
    let mut change = call.naming.audit(&context, "save snapshot", "");
    let written = muster_runtime::background(move || saved.write()).await;
    let bytes = written
        .map_err(|error| Error::Internal(error.to_string()))?
        .map_err(|error| Error::Internal(format!("cannot write the snapshot: {error}")))?;
    change.done();
    Ok(Reply::binary(bytes::Bytes::from_owner(Sending { bytes, _turn: turn })))
}

async fn turn(admin: &AdminState) -> Result<OwnedSemaphorePermit, Failure> {
    let turn = tokio::time::timeout(TURN_WAIT, admin.snapshot_turn.clone().acquire_owned()).await;
    let text = "another snapshot is being saved or restored; try again later";
    let busy = || Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text);
    turn.map_err(|_| busy())?.map_err(|_| busy())
}

/// Writes the snapshot in the body into the cluster. Returns what it contains.
pub(crate) async fn restore(
    call: Authorized,
    State(admin): State<Arc<AdminState>>,
    Params(Restore { overwrite }): Params<Restore>,
) -> Result<Json<Restored>, Failure> {
    let mut context = call.context.clone();
    // Before the body is read: a small one can need much memory.
    let has_accounts = call.naming.saved_state(&context, false).await?.has_accounts();
    if has_accounts {
        context.caller = admin_only(&call, "restore snapshot").await?;
    }
    let _turn = turn(&admin).await?;
    let body = bytes::Bytes::clone(&call.body);
    let read = muster_runtime::background(move || SavedState::read(&body)).await;
    let saved = read
        .map_err(|error| Error::Internal(error.to_string()))?
        .map_err(|error| Refusal::Text(format!("the body is no usable snapshot: {error}")))?;
    if !has_accounts && saved.has_accounts() {
        context.caller = admin_only(&call, "restore snapshot").await?;
    }
    let mut change = call.naming.audit(&context, "restore snapshot", "");
    call.naming.restore_state(&context, &saved, overwrite).await?;
    change.done();
    tracing::warn!(by = %context.caller.principal, "a snapshot was restored into the cluster");
    Ok(Json(summary(saved.summary())))
}

fn summary(summary: Summary) -> Restored {
    Restored {
        last_change_ms: summary.stamp.millis(),
        services: summary.services,
        instances: summary.instances,
        switches: summary.switches as u64,
        records: summary
            .records
            .into_iter()
            .map(|(kind, count)| (kind, count as u64))
            .collect(),
    }
}
