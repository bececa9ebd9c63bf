//! Nacos's texts and codes for errors of the naming service.

use crate::code::Code;
use crate::failure::Failure;
use hyper::StatusCode;
use muster_model::ErrorMessage;
use muster_naming::{Error, ProposeError};
use muster_wire::naming_errors::{BAD_BEAT_TIMES, kind_mismatch, metadata_too_long, refused_name};
use muster_wire::{Refusal, grouped_name};
use std::time::Duration;

pub fn status_of(refusal: &Refusal) -> StatusCode {
    StatusCode::from_u16(refusal.status()).unwrap_or(StatusCode::BAD_REQUEST)
}

/// The form that Nacos 2 gives this kind of error. It ends with a space.
fn runtime_exception(text: &str) -> String {
    format!("errCode: 400, errMsg: {text} ")
}

/// Status, code and text of an error, as v1 answers it.
pub fn describe(error: &Error) -> (StatusCode, Code, String) {
    let bad = StatusCode::BAD_REQUEST;
    match error {
        Error::Denied { .. } => (StatusCode::FORBIDDEN, Code::AccessDenied, error.to_string()),
        Error::KindMismatch { service, found, asked } => {
            let text = kind_mismatch(service, *found, *asked);
            (bad, Code::Server, runtime_exception(&text))
        }
        Error::Name(refused) => (bad, Code::ParameterIllegal, refused_name(refused)),
        Error::Timings => (bad, Code::Instance, BAD_BEAT_TIMES.to_owned()),
        Error::MetadataTooLong { chars_max, .. } => {
            (bad, Code::ParameterIllegal, metadata_too_long(*chars_max).to_string())
        }
        Error::ServiceNotFound(service) => (
            bad,
            Code::ServiceNotFound,
            format!(
                "service not found, namespace: {}, service: {}",
                service.namespace(),
                grouped_name(service)
            ),
        ),
        Error::ServiceExists(service) => (
            bad,
            Code::ServiceExists,
            format!("specified service {} already exists!", grouped_name(service)),
        ),
        Error::ServiceNotEmpty(service) => (
            bad,
            Code::ServiceNotDeleted,
            format!(
                "Service {} is not empty, can't be delete. Please unregister instance first",
                grouped_name(service)
            ),
        ),
        Error::InstanceNotFound { key, .. } => (bad, Code::ResourceNotFound, format!("instance not exist: {key}")),
        Error::CheckerWorks { service, cluster } => (
            bad,
            Code::Server,
            format!(
                "health check is still working, service: {}, cluster: {cluster}",
                grouped_name(service)
            ),
        ),
        Error::BadSwitch { .. } | Error::Copy { .. } | Error::BadSiteRule => {
            (bad, Code::ParameterIllegal, error.to_string())
        }
        Error::NotEmpty { .. } => (StatusCode::CONFLICT, Code::Server, error.to_string()),
        Error::NamespaceExists(id) => (bad, Code::NamespaceExists, format!("namespaceId [{id}] already exist.")),
        Error::NamespaceNotFound(id) => (
            StatusCode::NOT_FOUND,
            Code::NamespaceNotFound,
            format!("namespaceId [ {id} ] not exist"),
        ),
        Error::BadNamespace(_) => (bad, Code::IllegalNamespace, error.to_string()),
        Error::Full(_) | Error::BeatNotShared => (StatusCode::SERVICE_UNAVAILABLE, Code::Server, error.to_string()),
        Error::Consensus(propose) => (propose_status(propose), Code::Server, propose.to_string()),
        Error::Internal(_) => {
            tracing::error!(%error, "a request failed");
            (StatusCode::INTERNAL_SERVER_ERROR, Code::Server, error.to_string())
        }
    }
}

/// Without a leader, Nacos answers 500. After 503 the client tries another node, which helps if this one is busy or stopping.
fn propose_status(error: &ProposeError) -> StatusCode {
    match error {
        ProposeError::NoLeader { .. } | ProposeError::OutcomeUnknown { .. } => StatusCode::INTERNAL_SERVER_ERROR,
        ProposeError::Overloaded { .. } | ProposeError::Stopped(_) => StatusCode::SERVICE_UNAVAILABLE,
        ProposeError::DiskFull { .. } => StatusCode::INSUFFICIENT_STORAGE,
        ProposeError::UpgradeNeeded { .. } => StatusCode::CONFLICT,
        ProposeError::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
    }
}

/// The text for a node that does not serve. `status` is Nacos's name of its state.
pub fn unavailable(status: &str, reasons: &[String]) -> String {
    // Nacos has no space before "now".
    if reasons.is_empty() {
        format!("server is {status}now, please try again later!")
    } else {
        format!(
            "server is {status}now, detailed error message: Optional[{}]",
            reasons.join("; ")
        )
    }
}

pub fn timed_out(limit: Duration) -> String {
    format!("outcome unknown: no answer within {limit:?}")
}

pub const PANICKED: &str = "the handling of this request failed";

/// Status and message of a failure, for people.
pub fn sentence(failure: &Failure) -> (StatusCode, ErrorMessage) {
    let (status, text) = status_and_text(failure);
    match failure {
        // It can have the line of a statement.
        Failure::Refused(Refusal::Rule(message)) => (status, message.clone()),
        _ => (status, failure.kind().with(text)),
    }
}

fn status_and_text(failure: &Failure) -> (StatusCode, String) {
    match failure {
        // Nacos's text names neither the character nor what is allowed.
        Failure::Refused(Refusal::IllegalName { why, .. }) => (StatusCode::BAD_REQUEST, why.to_string()),
        Failure::Refused(refusal) => (status_of(refusal), refusal.to_string()),
        Failure::Naming(error) => (describe(error).0, error.to_string()),
        Failure::Denied(reason) => (StatusCode::FORBIDDEN, reason.text.clone()),
        Failure::Detailed { status, text, .. } => (*status, text.clone()),
        Failure::Reply(reply) => (reply.status, String::from_utf8_lossy(&reply.body).into_owned()),
        Failure::Unavailable { status, reasons } if reasons.is_empty() => {
            (StatusCode::SERVICE_UNAVAILABLE, format!("its status is {status}"))
        }
        Failure::Unavailable { reasons, .. } => (StatusCode::SERVICE_UNAVAILABLE, reasons.join("; ")),
        Failure::NotOffered(why) => (StatusCode::NOT_IMPLEMENTED, (*why).to_owned()),
        Failure::TimedOut(limit) => (StatusCode::GATEWAY_TIMEOUT, timed_out(*limit)),
        Failure::Panicked => (StatusCode::INTERNAL_SERVER_ERROR, PANICKED.to_owned()),
    }
}
