//! Refuses commands and sites whose release is too old. They would misread answers, and could report a success that is none.

use crate::code::Code;
use crate::endpoint::{Endpoint, Verb};
use crate::failure::Failure;
use hyper::StatusCode;
use hyper::header::{HeaderMap, USER_AGENT};
use muster_model::Release;
use muster_wire::releases::{is_operator_call, release_of_sdk, release_of_site};

/// Old commands have a fallback for each usual status: they take 404 and 501 for an old node, 403 for a login that has ended, 400 for
/// one bad row of an import, and 5xx for a reason to repeat the call. They print this status with its message, and fail.
const TOO_OLD: StatusCode = StatusCode::UPGRADE_REQUIRED;

/// `version` is that of this node.
pub(crate) fn check_sender(endpoint: &Endpoint, headers: &HeaderMap, version: &str) -> Result<(), Failure> {
    if !is_operator_call(endpoint.path, endpoint.verb == Verb::Get) {
        return Ok(());
    }
    let Some(agent) = headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok()) else {
        return Ok(());
    };
    let (sender, release, step) = match (release_of_sdk(agent), release_of_site(agent)) {
        (Some(release), _) => ("command line or SDK", release, "replace it"),
        (_, Some(release)) => ("calling site", release, "upgrade that site"),
        (None, None) => return Ok(()),
    };
    if !release.is_too_old() {
        return Ok(());
    }
    let text = format!(
        "the {sender} has release {release}, which is too old for this node of muster {version}: {step}, so that it has release {} or later",
        Release::PREVIOUS
    );
    Err(Failure::detailed(TOO_OLD, Code::IllegalState, text))
}
