//! The endpoints of the collector, and the formats of their errors.

use super::{queries, spans};
use crate::collector::Collector;
use crate::formats::{BODY_BYTES_MAX, Refusal};
use crate::reader::READ_WITHIN;
use crate::worker::TURN_WAIT;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_http::api::{Api, Login};
use muster_http::dialect::{Asked, Dialect, FailureBody, Rejection};
use muster_http::endpoint::{ADMIN_READ, AUTHENTICATED, BodyKind, Endpoint, Handler, handler};
use muster_http::nacos_error::sentence;
use muster_http::reply::{Reply, start_of};
use std::sync::Arc;

/// OpenTelemetry's usual path for spans. Nacos has nothing there.
const OTLP: &str = "/v1/traces";
/// The longest reason of a failure. It can contain what the client sent.
const REASON_BYTES_MAX: usize = 4_096;

/// The APIs of Zipkin, SkyWalking and OpenTelemetry. Without a collector they have no endpoints, and their errors say why.
pub fn apis(collector: Option<&Arc<Collector>>) -> [Api; 3] {
    let api = |endpoints: &'static [Endpoint], dialect: Dialect, starts: &'static [&'static str]| {
        let api = |endpoints| Api::new(endpoints, dialect, Login::Basic).at_root().claims(starts);
        match collector {
            Some(collector) => api(endpoints).with_state(collector.clone()),
            None => api(&[]),
        }
    };
    [
        api(ZIPKIN, dialect::<false>(), &["/api/v2/", "/zipkin/api/v2/"]),
        api(SKYWALKING, dialect::<false>(), &["/v3/segment", "/v3/management/"]),
        api(OPENTELEMETRY, dialect::<true>(), &[OTLP]),
    ]
}

/// Every service may send spans, also one that only calls others.
const fn receiving(path: &'static str, handler: Handler) -> Endpoint {
    Endpoint::post(path, AUTHENTICATED, handler)
        .reads(BodyKind::Bytes)
        .body_up_to(BODY_BYTES_MAX)
        .within(TURN_WAIT)
        .takes_spans()
}

/// Spans tell about all services, so the right to read the cluster is needed to see them. Zipkin has each path twice, because its console
/// is below `/zipkin`.
macro_rules! reading {
    ($path:literal, $function:path) => {
        Endpoint::get(concat!("/api/v2/", $path), ADMIN_READ, handler!($function))
            .also_at(&[concat!("/zipkin/api/v2/", $path)])
            .within(READ_WITHIN)
    };
}

static ZIPKIN: &[Endpoint] = &[
    receiving("/api/v2/spans", handler!(spans::receive))
        .also_at(&["/zipkin/api/v2/spans"])
        .named("zipkin_spans_receive", "Stores spans"),
    reading!("services", queries::services).named("zipkin_services", "Lists the services that have sent spans"),
    reading!("remoteServices", queries::remote_services)
        .named("zipkin_remote_services", "Lists the services that a service calls"),
    reading!("spans", queries::span_names).named("zipkin_span_names", "Lists the names of the spans of a service"),
    reading!("autocompleteKeys", queries::tag_keys).named("zipkin_tag_keys", "Lists the tags whose values are listed"),
    reading!("autocompleteValues", queries::tag_values).named("zipkin_tag_values", "Lists the values of a tag"),
    reading!("traces", queries::traces).named("zipkin_traces", "Searches traces"),
    reading!("trace/{id}", queries::trace).named("zipkin_trace", "Shows a trace"),
    reading!("traceMany", queries::some_traces).named("zipkin_trace_many", "Shows several traces"),
    reading!("dependencies", queries::dependencies).named("zipkin_dependencies", "Counts the calls between services"),
];

static SKYWALKING: &[Endpoint] = &[
    receiving("/v3/segment", handler!(spans::receive_segment))
        .named("skywalking_segment_receive", "Stores a segment of SkyWalking"),
    receiving("/v3/segments", handler!(spans::receive_segments))
        .named("skywalking_segments_receive", "Stores a list of segments of SkyWalking"),
    receiving("/v3/management/keepAlive", handler!(spans::no_commands))
        .also_at(&["/v3/management/reportProperties", "/v3/logs", "/v3/events"])
        .named("skywalking_ignored", "Accepts what else SkyWalking's agents send"),
];

static OPENTELEMETRY: &[Endpoint] = &[receiving(OTLP, handler!(spans::receive_otlp))
    .named("otlp_spans_receive", "Stores spans in OpenTelemetry's format")];

const TEXT: FailureBody = FailureBody {
    name: "Zipkin",
    schema: None,
};

const fn dialect<const IS_OTLP: bool>() -> Dialect {
    Dialect {
        refuse: |failure, asked| {
            let (status, text) = sentence(&failure);
            failed::<IS_OTLP>(status, &text, asked)
        },
        reject: |rejection, asked| failed::<IS_OTLP>(rejection.status(), &reason(rejection, asked), asked),
        // Clients can have a user and a password in the address of the server.
        deny: |reason, asked| {
            let basic = HeaderValue::from_static("Basic realm=\"muster\"");
            failed::<IS_OTLP>(StatusCode::UNAUTHORIZED, reason, asked).with_header(header::WWW_AUTHENTICATE, basic)
        },
        refusal: TEXT,
        rejection: TEXT,
    }
}

/// Failures are plain text, except in OpenTelemetry's protocol.
fn failed<const IS_OTLP: bool>(status: StatusCode, text: &str, asked: &Asked<'_>) -> Reply {
    let message = start_of(text, REASON_BYTES_MAX).to_owned();
    match IS_OTLP {
        true => spans::in_format_of(asked.headers, &Refusal { message }).with_status(status),
        false => Reply::text(status, message),
    }
}

fn reason(rejection: Rejection, asked: &Asked<'_>) -> String {
    match rejection {
        Rejection::NoSuchPath => {
            "no such path, or the collector of traces is off: the setting collector.enabled turns it on".to_owned()
        }
        _ => rejection.text(asked.method),
    }
}
