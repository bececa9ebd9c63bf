//! Health, metrics and the OpenAPI document. They are answered whether or not the node serves.

use hyper::StatusCode;
use hyper::header::HeaderMap;
use muster_admin_model::answers::Readiness;
use muster_http::reply::Reply;
use muster_http::state::AppState;
use prometheus::TextEncoder;
use serde_json::json;

pub(crate) fn live(_: &AppState, _: &HeaderMap) -> Reply {
    Reply::json(&json!({ "status": "UP" }))
}

pub(crate) fn ready(state: &AppState, _: &HeaderMap) -> Reply {
    let readiness = state.readiness();
    let status = if readiness.ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    Reply::json_with(
        status,
        &Readiness {
            ready: readiness.ready,
            has_leader: readiness.has_leader,
            reasons: readiness.reasons,
        },
    )
}

/// The health of the node in the form of Spring Boot.
pub(crate) fn actuator_health(state: &AppState, _: &HeaderMap) -> Reply {
    let (status, text) = match state.readiness().ready {
        true => (StatusCode::OK, "UP"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "OUT_OF_SERVICE"),
    };
    Reply::json_with(status, &json!({ "status": text }))
}

pub(crate) fn metrics(_: &AppState, _: &HeaderMap) -> Reply {
    match TextEncoder::new().encode_to_string(&prometheus::gather()) {
        Ok(text) => Reply::prometheus(text),
        Err(error) => {
            tracing::error!(%error, "cannot encode the metrics");
            Reply::text(StatusCode::INTERNAL_SERVER_ERROR, "cannot encode the metrics")
        }
    }
}

pub(crate) fn document(state: &AppState, headers: &HeaderMap) -> Reply {
    state.document().reply(headers)
}
