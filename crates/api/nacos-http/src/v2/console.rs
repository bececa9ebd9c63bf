//! Server state, liveness and readiness in v2 and v3. They are answered whether or not the node serves.

use crate::result;
use crate::v1::console::{NOT_READY, server_state};
use hyper::StatusCode;
use hyper::header::HeaderMap;
use muster_http::code::Code;
use muster_http::reply::Reply;
use muster_http::stage::Stage;

pub(crate) fn state(state: &Stage, _: &HeaderMap) -> Reply {
    result::success(&server_state(state))
}

pub(crate) fn liveness(_: &Stage, _: &HeaderMap) -> Reply {
    result::ok()
}

/// A node that is not ready answers 200 with another code.
pub(crate) fn readiness(state: &Stage, _: &HeaderMap) -> Reply {
    ready_or(state, StatusCode::OK)
}

/// Only the console of v3 answers 500 for a node that is not ready.
pub(crate) fn v3_readiness(state: &Stage, _: &HeaderMap) -> Reply {
    ready_or(state, StatusCode::INTERNAL_SERVER_ERROR)
}

fn ready_or(state: &Stage, not_ready: StatusCode) -> Reply {
    if state.readiness().ready {
        result::ok()
    } else {
        result::refused(not_ready, Code::Server, NOT_READY)
    }
}
