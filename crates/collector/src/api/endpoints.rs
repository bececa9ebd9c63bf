//! The endpoints of Zipkin's API, version 2, and the one for spans in OpenTelemetry's format. Also the format of their errors.

use super::state::ApiState;
use super::{queries, spans};
use crate::Collector;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_http::api::{Api, Login};
use muster_http::dialect::{Asked, Dialect, FailureBody, Rejection};
use muster_http::endpoint::{ADMIN_READ, AUTHENTICATED, BodyKind, Endpoint, handler};
use muster_http::failure::Failure;
use muster_http::nacos_error::sentence;
use muster_http::reply::Reply;
use muster_net::turns::Turns;
use muster_runtime::SourceShare;
use std::sync::Arc;

/// The start of all paths.
const ROOT: &str = "/api/v2/";
/// OpenTelemetry's usual path for spans. Nacos has nothing there.
const OTLP: &str = "/v1/traces";

/// Zipkin's API. Without a collector it has no endpoints, and its errors say why.
pub fn api(collector: Option<Arc<Collector>>, share: &SourceShare) -> Api {
    let api = |endpoints| {
        Api::new(endpoints, DIALECT, Login::Basic)
            .at_root()
            .claims(&[ROOT, OTLP])
    };
    let turns = Turns::new(share);
    match collector {
        Some(collector) => api(ENDPOINTS).with_state(Arc::new(ApiState { collector, turns })),
        None => api(&[]),
    }
}

/// Every service may send spans, also one that only calls others. Spans tell about all services, so the right to read the cluster is
/// needed to see them.
static ENDPOINTS: &[Endpoint] = &[
    Endpoint::post("/api/v2/spans", AUTHENTICATED, handler!(spans::receive))
        .named("zipkin_spans_receive", "Stores spans")
        .reads(BodyKind::Bytes)
        .takes_spans(),
    Endpoint::post(OTLP, AUTHENTICATED, handler!(spans::receive_otlp))
        .named("otlp_spans_receive", "Stores spans in OpenTelemetry's format")
        .reads(BodyKind::Bytes)
        .takes_spans(),
    Endpoint::get("/api/v2/services", ADMIN_READ, handler!(queries::services))
        .named("zipkin_services", "Lists the services that have sent spans")
        .lists_many(),
    Endpoint::get("/api/v2/remoteServices", ADMIN_READ, handler!(queries::remote_services))
        .named("zipkin_remote_services", "Lists the services that a service calls")
        .lists_many(),
    Endpoint::get("/api/v2/spans", ADMIN_READ, handler!(queries::span_names))
        .named("zipkin_span_names", "Lists the names of the spans of a service")
        .lists_many(),
    Endpoint::get("/api/v2/autocompleteKeys", ADMIN_READ, handler!(queries::tag_keys))
        .named("zipkin_tag_keys", "Lists the tags whose values are listed"),
    Endpoint::get("/api/v2/autocompleteValues", ADMIN_READ, handler!(queries::tag_values))
        .named("zipkin_tag_values", "Lists the values of a tag")
        .lists_many(),
    Endpoint::get("/api/v2/traces", ADMIN_READ, handler!(queries::traces))
        .named("zipkin_traces", "Searches traces")
        .lists_many(),
    Endpoint::get("/api/v2/trace/{id}", ADMIN_READ, handler!(queries::trace))
        .named("zipkin_trace", "Shows a trace")
        .lists_many(),
    Endpoint::get("/api/v2/traceMany", ADMIN_READ, handler!(queries::some_traces))
        .named("zipkin_trace_many", "Shows several traces")
        .lists_many(),
    Endpoint::get("/api/v2/dependencies", ADMIN_READ, handler!(queries::dependencies))
        .named("zipkin_dependencies", "Counts the calls between services")
        .lists_many(),
];

const TEXT: FailureBody = FailureBody {
    name: "Zipkin",
    schema: None,
};

/// Failures are plain text.
const DIALECT: Dialect = Dialect {
    refuse: |failure, _| refuse(failure),
    reject,
    deny,
    refusal: TEXT,
    rejection: TEXT,
};

fn refuse(failure: Failure) -> Reply {
    let (status, text) = sentence(&failure);
    Reply::text(status, text)
}

fn reject(rejection: Rejection, asked: &Asked<'_>) -> Reply {
    let text = match rejection {
        Rejection::NoSuchPath => {
            "no such path, or the collector of traces is off: the setting collector.enabled turns it on".to_owned()
        }
        _ => rejection.text(asked.method),
    };
    Reply::text(rejection.status(), text)
}

/// Clients can have a user and a password in the address of the server.
fn deny(reason: &str, _: &Asked<'_>) -> Reply {
    let basic = HeaderValue::from_static("Basic realm=\"muster\"");
    Reply::text(StatusCode::UNAUTHORIZED, reason).with_header(header::WWW_AUTHENTICATE, basic)
}
