//! Server state, liveness and readiness. They are answered whether or not the node serves.

use hyper::StatusCode;
use hyper::header::HeaderMap;
use muster_auth::Mode;
use muster_http::reply::Reply;
use muster_http::stage::Stage;
use schemars::JsonSchema;
use serde::Serialize;

pub(crate) const NOT_READY: &str = "Naming is not in readiness";

pub(crate) fn state(state: &Stage, _: &HeaderMap) -> Reply {
    Reply::json(&server_state(state))
}

/// Version and mode of the node. The mode has two names, because Nacos's versions and their consoles differ in which they read.
#[derive(Serialize, JsonSchema)]
pub(crate) struct State {
    #[schemars(extend("enum" = ["true", "false"]))]
    auth_enabled: String,
    /// Always `null`: the node has both services and configurations.
    function_mode: Option<&'static str>,
    #[schemars(extend("const" = "false"))]
    login_page_enabled: &'static str,
    server_port: String,
    #[schemars(extend("enum" = ["standalone", "cluster"]))]
    standalone_mode: &'static str,
    #[schemars(extend("enum" = ["standalone", "cluster"]))]
    startup_mode: &'static str,
    version: String,
}

pub(crate) fn server_state(state: &Stage) -> State {
    let mode = if state.config.standalone {
        "standalone"
    } else {
        "cluster"
    };
    State {
        auth_enabled: (state.config.access == Mode::Enforced).to_string(),
        function_mode: None,
        login_page_enabled: "false",
        server_port: state.config.listen.port().to_string(),
        standalone_mode: mode,
        startup_mode: mode,
        version: state.config.version.clone(),
    }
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

/// The status is always 200, as in Nacos.
pub(crate) fn config_health(state: &Stage, _: &HeaderMap) -> Reply {
    Reply::text(StatusCode::OK, if state.readiness().ready { "UP" } else { "DOWN" })
}
