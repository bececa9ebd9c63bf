//! Why a call has no answer.

use bytes::Bytes;
use http::StatusCode;
use std::time::Duration;

/// Why a call failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say what the fields are")]
pub enum CallError {
    /// The registry lists no instance, or only instances with weight 0.
    #[error("service {service} has no instance to call in this namespace and group, or the registry has not answered")]
    NoInstance { service: String },
    /// No connection to the instance could be opened. The request has not been sent.
    #[error("cannot connect to {instance}: {reason}")]
    Connect { instance: String, reason: String },
    /// The connection failed after the request, or a part of it, had been sent.
    #[error("the connection to {instance} failed: {reason}")]
    Connection { instance: String, reason: String },
    /// The service did not answer within the timeout of the call.
    #[error("service {service} did not answer within {} ms", after.as_millis())]
    Timeout { service: String, after: Duration },
    /// The deadline of the incoming request, which the `RequestScope` carries, has passed.
    #[error("the deadline is over, service {service} has not answered")]
    DeadlineExceeded { service: String },
    /// The circuit breaker is open because too many calls failed recently. The request has not been sent.
    #[error("too many calls to service {service} have failed, so it gets none for a while (the circuit is open)")]
    CircuitOpen { service: String },
    /// The service already has as many calls in flight as `Settings::calls_max` allows.
    #[error("{limit} calls to service {service} are in flight already, the limit in `Settings::calls_max`")]
    TooManyCalls { service: String, limit: usize },
    /// The body is longer than the reader accepts.
    #[error("the body is longer than {limit} bytes")]
    BodyTooLarge { limit: usize },
    /// The stream that produces a body returned an error.
    #[error("cannot read the body: {reason}")]
    Body { reason: String },
    /// The request cannot be sent as it is. Nothing has been sent.
    #[error("invalid request: {reason}")]
    InvalidRequest { reason: String },
    /// The service answered with a status that the caller does not expect. `ServiceClient` itself returns every answer
    /// as a response; typed clients use this variant.
    #[error("the answer has status {status}")]
    Status { status: StatusCode, body: Bytes },
    /// The answer does not have the expected content. Only typed clients use this variant.
    #[error("cannot decode the answer: {reason}")]
    Decode { reason: String },
    /// The registry has refused to return the instance list, for example because the password is wrong.
    #[error("the registry does not give the instances of service {service}: {reason}")]
    NoList { service: String, reason: String },
}

impl From<http::Error> for CallError {
    /// For requests that cannot be built.
    fn from(error: http::Error) -> Self {
        Self::InvalidRequest {
            reason: error.to_string(),
        }
    }
}

impl CallError {
    /// Returns whether a fallback may replace this error.
    ///
    /// This is `false` if the caller must correct something: for an invalid request, a failed or oversized body, and a 4xx status.
    pub fn allows_fallback(&self) -> bool {
        match self {
            Self::InvalidRequest { .. } | Self::Body { .. } | Self::BodyTooLarge { .. } => false,
            Self::Status { status, .. } => !status.is_client_error(),
            _ => true,
        }
    }
}
