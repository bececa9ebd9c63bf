//! Snapshots of the replicated state. `muster snapshot` stores them in files.
//!
//! A snapshot can contain passwords and the keys that sign tokens. Anybody who can read or write these can gain all rights. So
//! this is only for administrators, in every mode of access control. The permission for `cluster` is not enough.

use crate::state::State;
use hyper::StatusCode;
use muster_http::accounts::admin_only;
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_naming::{Error, SavedState, Summary};
use muster_wire::{Parameter, Refusal};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

pub(crate) const OVERWRITE: Parameter = Parameter::flag(
    "overwrite",
    "also if the cluster has services; those of the same name are replaced",
)
.or("false");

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

pub(crate) async fn save(call: &Call<'_>) -> Result<Reply, Failure> {
    let (newest, mut context) = (super::services::is_strong(call)?, call.context.clone());
    let saved = call.naming.saved_state(&context, newest).await?;
    if saved.has_accounts() {
        context.caller = admin_only(call, "save snapshot").await?;
    }
    let turn = turn(call).await?;
    let mut change = call.naming.audit(&context, "save snapshot", "");
    let written = muster_runtime::background(move || saved.write()).await;
    let bytes = written
        .map_err(|error| Error::Internal(error.to_string()))?
        .map_err(|error| Error::Internal(format!("cannot write the snapshot: {error}")))?;
    change.done();
    Ok(Reply::binary(bytes::Bytes::from_owner(Sending { bytes, _turn: turn })))
}

async fn turn(call: &Call<'_>) -> Result<OwnedSemaphorePermit, Failure> {
    let turn = tokio::time::timeout(
        TURN_WAIT,
        call.api_state::<State>().snapshot_turn.clone().acquire_owned(),
    )
    .await;
    let text = "another snapshot is being saved or restored; try again later";
    let busy = || Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text);
    turn.map_err(|_| busy())?.map_err(|_| busy())
}

/// Writes the snapshot in the body into the cluster. Returns what it contains.
pub(crate) async fn restore(call: &Call<'_>) -> Result<Reply, Failure> {
    let overwrite = OVERWRITE.truth(&call.form)?.unwrap_or(false);
    let mut context = call.context.clone();
    // Before the body is read: a small one can need much memory.
    let has_accounts = call.naming.saved_state(&context, false).await?.has_accounts();
    if has_accounts {
        context.caller = admin_only(call, "restore snapshot").await?;
    }
    let _turn = turn(call).await?;
    let body = call.body.clone();
    let read = muster_runtime::background(move || SavedState::read(&body)).await;
    let saved = read
        .map_err(|error| Error::Internal(error.to_string()))?
        .map_err(|error| Refusal::Text(format!("the body is no usable snapshot: {error}")))?;
    if !has_accounts && saved.has_accounts() {
        context.caller = admin_only(call, "restore snapshot").await?;
    }
    let mut change = call.naming.audit(&context, "restore snapshot", "");
    call.naming.restore_state(&context, &saved, overwrite).await?;
    change.done();
    tracing::warn!(by = %context.caller.principal, "a snapshot was restored into the cluster");
    Ok(Reply::json(&summary(&saved.summary())))
}

fn summary(summary: &Summary) -> Value {
    json!({
        "last_change_ms": summary.stamp.millis(),
        "services": summary.services,
        "instances": summary.instances,
        "switches": summary.switches,
        "records": summary.records,
    })
}
