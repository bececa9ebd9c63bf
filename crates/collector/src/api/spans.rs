//! Receives spans and stores them in the collector.

use super::state::ApiState;
use crate::{Error, Sent};
use hyper::StatusCode;
use hyper::header::{self, HeaderName};
use muster_http::call::Call;
use muster_http::code::Code;
use muster_http::extract::{Authorized, State};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use prost::Message;
use serde::Serialize;
use std::sync::Arc;

const PROTOBUF: &str = "application/x-protobuf";
const BUSY: &str = "this node receives too many spans at the same time";
const NO_PLACE: &str = "these spans are too long, their trace is too large, or it has been deleted";

/// OpenTelemetry's answer, `ExportTraceServiceResponse`.
#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
struct Stored {
    /// Set only if some spans were not stored.
    #[prost(message, optional, tag = "1")]
    #[serde(skip_serializing_if = "Option::is_none")]
    partial_success: Option<PartialSuccess>,
}

#[derive(Clone, PartialEq, Message, Serialize)]
#[serde(rename_all = "camelCase")]
struct PartialSuccess {
    #[prost(int64, tag = "1")]
    rejected_spans: i64,
    #[prost(string, tag = "2")]
    error_message: String,
}

/// Stores spans in Zipkin's formats. Zipkin answers 202 and no body.
pub(super) async fn receive(call: Authorized, State(state): State<Arc<ApiState>>) -> Result<StatusCode, Failure> {
    store(&call, &state, false).await?;
    Ok(StatusCode::ACCEPTED)
}

/// Stores spans in OpenTelemetry's format. The answer has the content type of the request.
pub(super) async fn receive_otlp(call: Authorized, State(state): State<Arc<ApiState>>) -> Result<Reply, Failure> {
    let rejected = store(&call, &state, true).await?;
    let partial_success = (rejected > 0).then(|| PartialSuccess {
        rejected_spans: rejected as i64,
        error_message: NO_PLACE.to_owned(),
    });
    let answer = Stored { partial_success };
    Ok(match has(&call, header::CONTENT_TYPE, PROTOBUF) {
        true => Reply::of_type(PROTOBUF, answer.encode_to_vec().into()),
        false => Reply::json(&answer),
    })
}

/// Whether a header begins with this text, in any case.
fn has(call: &Call<'_>, name: HeaderName, start: &str) -> bool {
    let value = call.header(name.as_str()).unwrap_or_default();
    value
        .get(..start.len())
        .is_some_and(|found| found.eq_ignore_ascii_case(start))
}

/// Stores the spans in the body. Returns the number of those that were not stored.
async fn store(call: &Call<'_>, state: &ApiState, is_otlp: bool) -> Result<usize, Failure> {
    let sent = Sent {
        bytes: &call.body,
        is_gzip: has(call, header::CONTENT_ENCODING, "gzip"),
        is_otlp,
        is_protobuf: has(call, header::CONTENT_TYPE, PROTOBUF),
        bytes_max: call.state.config.body_bytes_max,
    };
    let source = call.peer.ip();
    // One request after the other, so that many spans leave the other threads to the registry.
    let received = state.turns.run(source, || state.collector.receive(source, &sent)).await;
    let received = received.map_err(|_| Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, BUSY))?;
    received.map_err(|error| {
        let status = match error {
            Error::TooLong { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Error::Gzip | Error::NoSpans(_) => StatusCode::BAD_REQUEST,
        };
        Failure::text(status, error.to_string())
    })
}
