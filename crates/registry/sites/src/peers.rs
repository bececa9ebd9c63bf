//! Requests between the members of one site.

use crate::protocol::Drain;
use crate::{Error, Parts};
use bytes::Bytes;
use muster_model::MemberId;
use muster_naming::journal::Cursor;
use muster_transport::{Route, Rpc};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(3);

/// Both messages are JSON. The response stays encoded here, because its type depends on the request.
pub(crate) const RPC: Rpc<PeerRequest, Bytes> = Rpc {
    route: Route::Sites,
    encode_request: |request| serde_json::to_vec(request).expect("a request contains no map").into(),
    decode_request: |body| serde_json::from_slice(&body).map_err(|error| error.to_string()),
    encode_response: |json| Ok(json.clone()),
    decode_response: |json, _| Ok(json),
};

#[derive(Deserialize, Serialize)]
pub(crate) enum PeerRequest {
    /// The copies of the site with this key, for a caller whose own have this age. Waits a moment if nothing has changed.
    Copies(u64, Cursor, Option<Duration>),
    /// Waits a moment until the member has taken up the command with this revision.
    Status(Option<u64>),
    /// What the sites that read from the member say about a drain.
    Drain(Drain),
    /// The keys of the sites that have read from the member lately. Members up to version 0.3.0 refuse it.
    Reading,
}

pub(crate) async fn ask<T: DeserializeOwned>(
    parts: &Parts,
    member: MemberId,
    request: &PeerRequest,
) -> Result<T, Error> {
    let answer = RPC.call(&*parts.transport, member, request, TIMEOUT).await;
    let answer = answer.map_err(|error| Error::Failed(format!("member {member} does not answer: {error}")))?;
    serde_json::from_slice(&answer).map_err(Error::failed)
}
