//! Errors of handlers, and the responses that report them.

use crate::call::{Call, ResponsePayload};
use bytes::Bytes;
use muster_auth::LoginError;
use muster_consensus::ProposeError;
use muster_naming::Error;
use muster_wire::Library;
use muster_wire::grpc::{
    BATCH_INSTANCE_RESPONSE, ERROR_RESPONSE, INSTANCE_RESPONSE, RequestError, coded_error_response, error_response,
    failed_response,
};
use muster_wire::naming_errors::{BAD_BEAT_TIMES, kind_mismatch, metadata_too_long, refused_name};

pub(super) const BAD_REQUEST: i32 = 400;
/// Java clients from 2.5 on log in again after this code.
const DENIED: i32 = 403;
pub(super) const NOT_FOUND: i32 = 404;
pub(super) const CONFLICT: i32 = 409;
const FAULT: i32 = 500;
/// Nacos's code for a request that cannot be read.
const BAD_GATEWAY: i32 = 502;
const OVER_THRESHOLD: i32 = 503;
/// Nacos's code for a connection without a naming client.
const CLIENT_DISCONNECTED: i32 = -401;

/// The JSON of a successful response, or an error.
pub(crate) type HandlerResult = Result<Bytes, Failure>;

#[derive(Debug)]
pub(crate) enum Failure {
    Request(RequestError),
    Naming(Error),
    /// No stream of the connection was set up for naming.
    NotNaming,
    /// An error with its own code and message, reported in the response type of the request.
    Typed(i32, String),
}

impl From<RequestError> for Failure {
    fn from(error: RequestError) -> Self {
        Failure::Request(error)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Failure::Naming(error)
    }
}

impl From<LoginError> for Failure {
    fn from(error: LoginError) -> Self {
        let code = match error {
            LoginError::Refused
            | LoginError::NoRole(_)
            | LoginError::TokenInvalid
            | LoginError::TokenExpired
            | LoginError::ExternalToken { .. } => DENIED,
            LoginError::TooManyAttempts { .. }
            | LoginError::Busy
            | LoginError::DirectoryUnavailable
            | LoginError::NoKey(_) => OVER_THRESHOLD,
        };
        Failure::Typed(code, error.to_string())
    }
}

/// Checks that a stream of the connection was set up for naming. Publishing and subscribing need one.
pub(super) fn require_naming(call: &Call<'_>) -> Result<(), Failure> {
    if call.connection.is_naming() {
        Ok(())
    } else {
        Err(Failure::NotNaming)
    }
}

impl Failure {
    pub(super) fn full(message: &str) -> Self {
        Failure::Typed(OVER_THRESHOLD, message.to_owned())
    }

    /// Not an `ErrorResponse`, because the next attempt would get the same answer.
    pub(super) fn unavailable(message: &str) -> Self {
        Failure::Typed(OVER_THRESHOLD, message.to_owned())
    }

    /// Returns the reason for an operator, unless the error is temporary.
    pub(super) fn lasting_reason(&self) -> Option<String> {
        match self {
            Failure::Request(RequestError::Refused(refusal)) => Some(refusal.to_string()),
            Failure::Request(error) => Some(error.to_string()),
            Failure::Naming(error) => error.lasting_reason(),
            Failure::Typed(_, message) => Some(message.clone()),
            Failure::NotNaming => None,
        }
    }

    /// Returns the response to a request whose responses have the type `response`.
    ///
    /// Temporary errors are reported as `ErrorResponse`, after which clients try again. All others have the type of the response,
    /// and clients pass them to their caller at once. After an `ErrorResponse`, Java, Python and Go also take their connection for
    /// unhealthy and fail their other calls. Java repeats a refused registration every 3 s, so that would never end.
    pub(super) fn into_response(self, response: &'static str, library: &Library) -> ResponsePayload {
        let typed = |code: i32, message: &str| ResponsePayload {
            name: response,
            json: failed_response(response, code, message),
        };
        let error = |json| ResponsePayload {
            name: ERROR_RESPONSE,
            json,
        };
        let is_registration = [INSTANCE_RESPONSE, BATCH_INSTANCE_RESPONSE].contains(&response);
        // With the type of the response, their applications would run unregistered without an error.
        let needs_error = library.needs_error_response || library.drops_typed_reasons && is_registration;
        match self.report(is_registration) {
            Report::Invalid(message) if needs_error && is_registration => {
                error(coded_error_response(BAD_REQUEST, &message))
            }
            Report::Invalid(message) => typed(BAD_REQUEST, &message),
            Report::Unreadable(message) if needs_error => error(error_response(BAD_GATEWAY, &message)),
            Report::Unreadable(message) => typed(BAD_REQUEST, &message),
            Report::Typed(code, message) => typed(code, &message),
            Report::Retry(code, message) => error(error_response(code, &message)),
            // As in Nacos. If several clients share a connection (Python 2.0.0), the stream of this one may be set up a moment later.
            Report::NotNaming => error(coded_error_response(
                CLIENT_DISCONNECTED,
                "no stream of this connection was set up with module=naming",
            )),
        }
    }

    fn report(self, is_registration: bool) -> Report {
        match self {
            Failure::Request(RequestError::Decode(reason)) => {
                Report::Unreadable(format!("the request cannot be read: {reason}"))
            }
            // Nacos has no prefix before these reasons.
            Failure::Request(RequestError::Refused(wrong)) if is_registration => Report::Invalid(wrong.to_string()),
            Failure::Request(wrong) => Report::Invalid(wrong.to_string()),
            Failure::NotNaming => Report::NotNaming,
            Failure::Typed(code, message) => Report::Typed(code, message),
            Failure::Naming(failed) => naming_failure(&failed),
        }
    }
}

enum Report {
    Typed(i32, String),
    /// The request has a wrong name or value.
    Invalid(String),
    /// The request is not JSON, or has a value of a wrong type.
    Unreadable(String),
    /// Java clients try up to four times within 3 s, then check the connection and use another server if that fails too.
    Retry(i32, String),
    NotNaming,
}

fn naming_failure(error: &Error) -> Report {
    let typed = Report::Typed;
    let retry = |code| Report::Retry(code, error.to_string());
    match error {
        // In the type of the response: after an `ErrorResponse`, Java clients would try again.
        Error::Denied { .. } => typed(DENIED, error.to_string()),
        Error::KindMismatch { service, found, asked } => Report::Invalid(kind_mismatch(service, *found, *asked)),
        Error::Name(refused) => Report::Invalid(refused_name(refused)),
        Error::Timings => Report::Invalid(BAD_BEAT_TIMES.to_owned()),
        Error::MetadataTooLong { chars_max, .. } => {
            let refusal = metadata_too_long(*chars_max);
            Report::Invalid(RequestError::Refused(refusal).to_string())
        }
        Error::ServiceNotFound(_) | Error::InstanceNotFound { .. } | Error::NamespaceNotFound(_) => {
            typed(NOT_FOUND, error.to_string())
        }
        Error::ServiceExists(_) | Error::ServiceNotEmpty(_) | Error::NamespaceExists(_) => {
            typed(CONFLICT, error.to_string())
        }
        Error::CheckerWorks { .. }
        | Error::Copy { .. }
        | Error::BadSiteRule
        | Error::BadSwitch { .. }
        | Error::BadNamespace(_)
        | Error::NotEmpty { .. } => typed(BAD_REQUEST, error.to_string()),
        // It is still full after a retry.
        Error::Full(_) => typed(OVER_THRESHOLD, error.to_string()),
        // A leader is elected within two seconds, and a write with an unknown outcome can be repeated.
        Error::Consensus(ProposeError::NoLeader { .. } | ProposeError::OutcomeUnknown { .. }) => retry(FAULT),
        Error::BeatNotShared | Error::Consensus(ProposeError::Overloaded { .. } | ProposeError::Stopped(_)) => {
            retry(OVER_THRESHOLD)
        }
        Error::Consensus(ProposeError::DiskFull { .. }) => typed(OVER_THRESHOLD, error.to_string()),
        Error::Consensus(ProposeError::UpgradeNeeded { .. }) => typed(CONFLICT, error.to_string()),
        Error::Consensus(ProposeError::TooLarge { .. }) => typed(BAD_REQUEST, error.to_string()),
        Error::Internal(_) => {
            tracing::error!(%error, "gRPC request failed");
            retry(FAULT)
        }
    }
}
