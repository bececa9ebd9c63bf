//! What the answer to a call says about the service.

use crate::error::CallError;
use http::{HeaderMap, Response};
use std::time::Duration;

/// A service that got less time than this for an answer is not to blame for a missed deadline. Otherwise, requests with tiny
/// deadlines could open the circuit for all callers.
pub(crate) const FAIR_TIME: Duration = Duration::from_millis(100);

/// What an answer says about the service or the instance that gave it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Success,
    /// The service answered that the request is wrong. That is no fault of the service.
    BadRequest,
    Failure,
    Timeout,
    /// The caller of this program gave the service hardly any time.
    Hurried,
    /// The caller did not wait for the answer.
    Cancelled,
    /// The request could not be sent: it is invalid, or there is no instance.
    Unsent,
}

impl Verdict {
    /// `took` is the time from the request to `answer`.
    pub(crate) fn of<B>(answer: &Result<Response<B>, CallError>, took: Duration) -> Self {
        match answer {
            Ok(response) if response.status().is_server_error() => Self::Failure,
            Ok(response) if response.status().is_client_error() => Self::BadRequest,
            Ok(response) => match grpc_status(response.headers()) {
                None | Some("0") => Self::Success,
                Some(status) if is_grpc_failure(status) => Self::Failure,
                Some(_) => Self::BadRequest,
            },
            Err(CallError::DeadlineExceeded { .. }) if took < FAIR_TIME => Self::Hurried,
            Err(CallError::Timeout { .. } | CallError::DeadlineExceeded { .. }) => Self::Timeout,
            Err(
                CallError::InvalidRequest { .. }
                | CallError::Body { .. }
                | CallError::NoInstance { .. }
                | CallError::NoList { .. },
            ) => Self::Unsent,
            Err(_) => Self::Failure,
        }
    }

    /// Says whether the service failed. A call that was cancelled, hurried or not sent says nothing about it.
    pub(crate) fn failed(self) -> Option<bool> {
        match self {
            Self::Success | Self::BadRequest => Some(false),
            Self::Failure | Self::Timeout => Some(true),
            Self::Hurried | Self::Cancelled | Self::Unsent => None,
        }
    }
}

/// A gRPC server that refuses a call sends the status as a header.
fn grpc_status(headers: &HeaderMap) -> Option<&str> {
    headers.get("grpc-status")?.to_str().ok()
}

/// `DEADLINE_EXCEEDED`, `RESOURCE_EXHAUSTED` and `UNAVAILABLE`.
fn is_grpc_failure(status: &str) -> bool {
    matches!(status, "4" | "8" | "14")
}
