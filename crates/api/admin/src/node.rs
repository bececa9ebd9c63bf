//! Health, metrics and the OpenAPI document. They are answered whether or not the node serves.

use hyper::header::{ACCEPT, HeaderMap, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use muster_admin_model::answers::Readiness;
use muster_http::reply::Reply;
use muster_http::stage::{Node, Stage};
use muster_standing::Probes;
use prometheus::TextEncoder;
use serde_json::json;

pub(crate) fn live(_: &Stage, _: &HeaderMap) -> Reply {
    Reply::json(&json!({ "status": "UP" }))
}

pub(crate) fn ready(state: &Stage, _: &HeaderMap) -> Reply {
    let readiness = state.readiness();
    let has_leader = match &state.node {
        Node::Serving { naming, .. } | Node::Starting(Some(naming)) => naming.raft_status().leader.is_some(),
        Node::Starting(None) => false,
    };
    let status = if readiness.ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    Reply::json_with(
        status,
        &Readiness {
            ready: readiness.ready,
            has_leader,
            reasons: readiness.reasons,
        },
    )
}

/// The health of the node in the form of Spring Boot.
pub(crate) fn actuator_health(state: &Stage, _: &HeaderMap) -> Reply {
    status_reply(state.readiness().ready)
}

/// Lets a load balancer prefer the nodes that reach a majority.
pub(crate) fn majority(state: &Stage, _: &HeaderMap) -> Reply {
    status_reply(state.readiness().standing.conduct().probes == Probes::Preferred)
}

fn status_reply(is_up: bool) -> Reply {
    let (status, text) = match is_up {
        true => (StatusCode::OK, "UP"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "OUT_OF_SERVICE"),
    };
    Reply::json_with(status, &json!({ "status": text }))
}

/// Answers the paths at which wait scripts and probes ask Eureka's and Nacos's servers. The console leads browsers on from the start page.
pub(crate) fn replaced_paths(head: &Parts, state: &Stage) -> Option<Reply> {
    if head.method != Method::GET && head.method != Method::HEAD {
        return None;
    }
    let is_html = |kind: &HeaderValue| kind.to_str().is_ok_and(|kind| kind.contains("text/html"));
    let is_browser = head.method == Method::GET && head.headers.get_all(ACCEPT).iter().any(is_html);
    let path = head.uri.path().trim_end_matches('/');
    let is_start_page = path.is_empty() || path == state.config.prefix.trim_end_matches('/');
    match path {
        "/actuator/health/liveness" => Some(live(state, &head.headers)),
        "/actuator/info" | "/info" => Some(Reply::json(&json!({}))),
        "/actuator/health" | "/actuator/health/readiness" | "/health" => Some(actuator_health(state, &head.headers)),
        _ => (is_start_page && !is_browser).then(|| actuator_health(state, &head.headers)),
    }
}

pub(crate) fn metrics_text() -> prometheus::Result<String> {
    TextEncoder::new().encode_to_string(&prometheus::gather())
}

pub(crate) fn metrics(_: &Stage, _: &HeaderMap) -> Reply {
    match metrics_text() {
        Ok(text) => Reply::prometheus(text),
        Err(error) => {
            tracing::error!(%error, "cannot encode the metrics");
            Reply::text(StatusCode::INTERNAL_SERVER_ERROR, "cannot encode the metrics")
        }
    }
}

pub(crate) fn document(state: &Stage, headers: &HeaderMap) -> Reply {
    state.document().reply(headers)
}
