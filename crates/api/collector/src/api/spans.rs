//! Receives spans and stores them in the collector.

use crate::collector::Collector;
use crate::formats::{Compression, Error, ExportResponse, Format, Sent};
use hyper::StatusCode;
use hyper::header::{self, HeaderMap};
use muster_http::call::Call;
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use prost::Message;
use serde::Serialize;

const PROTOBUF: &str = "application/x-protobuf";

/// Stores spans in Zipkin's formats. Zipkin answers 202 and no body.
pub(super) async fn receive(call: Authorized) -> Result<StatusCode, Failure> {
    store(&call, Format::Zipkin).await?;
    Ok(StatusCode::ACCEPTED)
}

pub(super) async fn receive_otlp(call: Authorized) -> Result<Reply, Failure> {
    let rejected = store(&call, Format::OpenTelemetry).await?;
    Ok(in_format_of(&call.headers, &ExportResponse::rejecting(rejected)))
}

pub(super) async fn receive_segment(call: Authorized) -> Result<Reply, Failure> {
    store(&call, Format::Segment).await?;
    Ok(no_commands(call).await)
}

pub(super) async fn receive_segments(call: Authorized) -> Result<Reply, Failure> {
    store(&call, Format::Segments).await?;
    Ok(no_commands(call).await)
}

/// The answer to each request of SkyWalking's agents.
pub(super) async fn no_commands(_: Authorized) -> Reply {
    Reply::rendered_json("{}".into())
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

fn compression(call: &Call<'_>) -> Result<Compression, Failure> {
    match &*call.header("content-encoding").unwrap_or_default().to_ascii_lowercase() {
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
async fn store(call: &Call<'_>, format: Format) -> Result<usize, Failure> {
    let sent = Sent {
        bytes: call.body.clone().into_owned(),
        compression: compression(call)?,
        format,
        is_protobuf: is_protobuf(&call.headers),
    };
    let collector: &Collector = call.api_state();
    let received = collector.receive(call.peer.ip(), sent, call.state.clock.now()).await?;
    received.map_err(|error| {
        let status = match error {
            Error::TooLong | Error::TooManyFields => StatusCode::PAYLOAD_TOO_LARGE,
            Error::Compression | Error::NoSpans(_) => StatusCode::BAD_REQUEST,
        };
        Failure::text(status, error.to_string())
    })
}
