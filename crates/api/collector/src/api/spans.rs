//! Receives spans and stores them in the collector.

use crate::formats::{Compression, Error, ExportResponse, Format, SpanPayload};
use crate::metrics::IGNORED_MESSAGES;
use crate::reader::Traces;
use axum::extract::State;
use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{self, HeaderMap};
use muster_http::extract::Caller;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use prost::Message;
use serde::Serialize;
use std::sync::Arc;

const PROTOBUF: &str = "application/x-protobuf";

/// Stores spans in Zipkin's formats. Zipkin answers 202 and no body.
pub(super) async fn receive(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    headers: HeaderMap,
    body: Bytes,
) -> Result<StatusCode, Failure> {
    store(&traces, &caller, &headers, body, Format::Zipkin).await?;
    Ok(StatusCode::ACCEPTED)
}

pub(super) async fn receive_otlp(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Reply, Failure> {
    let rejected = store(&traces, &caller, &headers, body, Format::OpenTelemetry).await?;
    Ok(in_format_of(&headers, &ExportResponse::rejecting(rejected)))
}

pub(super) async fn receive_segment(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Reply, Failure> {
    store(&traces, &caller, &headers, body, Format::Segment).await?;
    Ok(no_commands())
}

pub(super) async fn receive_segments(
    State(traces): State<Arc<Traces>>,
    caller: Caller,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Reply, Failure> {
    store(&traces, &caller, &headers, body, Format::Segments).await?;
    Ok(no_commands())
}

/// The answer to each request of SkyWalking's agents.
fn no_commands() -> Reply {
    Reply::rendered_json("{}".into())
}

/// Accepts what muster does not keep, because agents log each refusal. An empty answer means success in both protocols.
pub(super) async fn ignore(headers: HeaderMap) -> Reply {
    IGNORED_MESSAGES.inc();
    match is_protobuf(&headers) {
        true => Reply::of_type(PROTOBUF, Bytes::new()),
        false => no_commands(),
    }
}

/// An answer of OpenTelemetry's protocol, which has the content type of the request.
pub(super) fn in_format_of(request: &HeaderMap, answer: &(impl Message + Serialize)) -> Reply {
    match is_protobuf(request) {
        true => Reply::of_type(PROTOBUF, answer.encode_to_vec().into()),
        false => Reply::json(answer),
    }
}

fn is_protobuf(headers: &HeaderMap) -> bool {
    let start = headers
        .get(header::CONTENT_TYPE)
        .and_then(|kind| kind.as_bytes().get(..PROTOBUF.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(PROTOBUF.as_bytes()))
}

fn compression(headers: &HeaderMap) -> Result<Compression, Failure> {
    let encoding = headers
        .get(header::CONTENT_ENCODING)
        .and_then(|text| text.to_str().ok());
    match &*encoding.unwrap_or_default().to_ascii_lowercase() {
        "" | "identity" | "none" => Ok(Compression::None),
        "gzip" => Ok(Compression::Gzip),
        "deflate" => Ok(Compression::Deflate),
        _ => {
            let text = "the content encoding must be gzip or deflate";
            Err(Failure::text(StatusCode::UNSUPPORTED_MEDIA_TYPE, text))
        }
    }
}

/// Stores the spans in the body. Returns the number of those that were not stored.
async fn store(
    traces: &Traces,
    caller: &Caller,
    headers: &HeaderMap,
    body: Bytes,
    format: Format,
) -> Result<usize, Failure> {
    let sent = SpanPayload {
        bytes: body,
        compression: compression(headers)?,
        format,
        is_protobuf: is_protobuf(headers),
    };
    let now = traces.server.clock.now();
    let received = traces.collector.receive(caller.source, sent, now).await?;
    received.map_err(|error| {
        let status = match error {
            Error::TooLong | Error::TooManyFields => StatusCode::PAYLOAD_TOO_LARGE,
            Error::Compression | Error::NoSpans(_) => StatusCode::BAD_REQUEST,
        };
        Failure::text(status, error.to_string())
    })
}
