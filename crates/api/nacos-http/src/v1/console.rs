//! Server state, liveness and readiness. They are answered whether or not the node serves.

use hyper::StatusCode;
use hyper::header::HeaderMap;
use muster_auth::Mode;
use muster_http::reply::Reply;
use muster_http::stage::Stage;
use serde_json::{Value, json};

pub(crate) const NOT_READY: &str = "Naming is not in readiness";

pub(crate) fn state(state: &Stage, _: &HeaderMap) -> Reply {
    Reply::json(&server_state(state))
}

/// The answer has the mode under two names: 1.4 reads one, 2.4's server writes the other, and its console still reads the first.
pub(crate) fn server_state(state: &Stage) -> Value {
    let mode = if state.config.standalone {
        "standalone"
    } else {
        "cluster"
    };
    json!({
        "standalone_mode": mode,
        "startup_mode": mode,
        "function_mode": "naming",
        "version": state.config.version,
        "server_port": state.config.listen.port().to_string(),
        "auth_enabled": (state.config.access == Mode::Enforced).to_string(),
        "login_page_enabled": "false",
    })
}

pub(crate) fn liveness(_: &Stage, _: &HeaderMap) -> Reply {
    Reply::text(StatusCode::OK, "OK")
}

pub(crate) fn readiness(state: &Stage, _: &HeaderMap) -> Reply {
    if state.readiness().ready {
        Reply::text(StatusCode::OK, "OK")
    } else {
        Reply::text(StatusCode::INTERNAL_SERVER_ERROR, NOT_READY)
    }
}
