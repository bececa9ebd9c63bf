//! Why a request was not successful. A [`Dialect`](crate::dialect::Dialect) turns it into a response.

use crate::code::Code;
use crate::reply::Reply;
use hyper::StatusCode;
use muster_model::{ErrorKind, ErrorMessage, HasKind};
use muster_naming::Error;
use muster_wire::Refusal;
use std::time::Duration;

/// A node that is full or starting may have room soon.
const RETRY_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub enum Failure {
    /// A parameter is missing or wrong.
    Refused(Refusal),
    Naming(Error),
    /// The sender may not do this, for this reason.
    Denied(ErrorMessage),
    /// Described by the handler. v1 does not show the code.
    Detailed {
        status: StatusCode,
        code: Code,
        kind: ErrorKind,
        text: String,
        /// When the sender may try again, if that is known.
        retry_after: Option<Duration>,
    },
    /// A complete response of the handler.
    Reply(Box<Reply>),
    /// The node does not serve requests for services.
    Unavailable {
        /// Nacos's name of the state, such as `STARTING` or `DOWN`.
        status: String,
        reasons: Vec<String>,
    },
    /// Nacos has this endpoint and muster does not, for this reason.
    NotOffered(&'static str),
    TimedOut(Duration),
    Panicked,
}

impl Failure {
    /// The reason, if the sender has no permission.
    pub fn denial(&self) -> Option<ErrorMessage> {
        match self {
            Failure::Denied(reason) => Some(reason.clone()),
            Failure::Naming(error @ Error::Denied { .. }) => Some(error.to_message()),
            _ => None,
        }
    }

    /// A failure with a plain text, as only v1 answers it.
    pub fn text(status: StatusCode, text: impl Into<String>) -> Self {
        Failure::Reply(Box::new(Reply::text(status, text)))
    }

    /// The node is in this state of Nacos's, for no particular reason.
    pub fn unavailable(status: &str) -> Self {
        Failure::Unavailable {
            status: status.to_owned(),
            reasons: Vec::new(),
        }
    }

    /// The node has started, and is not ready for these reasons.
    pub(crate) fn down(reasons: Vec<String>) -> Self {
        Failure::Unavailable {
            status: "DOWN".to_owned(),
            reasons,
        }
    }

    /// The node has begun to stop, so the sender should go to another one.
    pub fn stopping(text: &str) -> Self {
        let message = ErrorKind::NotReady.with(text);
        Failure::of_kind(StatusCode::SERVICE_UNAVAILABLE, Code::Server, message)
    }

    /// A failure with the general kind of its status.
    pub fn detailed(status: StatusCode, code: Code, text: impl Into<String>) -> Self {
        Failure::of_kind(status, code, general_kind(status).with(text))
    }

    pub fn of_kind(status: StatusCode, code: Code, message: ErrorMessage) -> Self {
        Failure::Detailed {
            status,
            code,
            kind: message.kind,
            text: message.text,
            retry_after: None,
        }
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            Failure::Refused(refusal) => refusal.kind(),
            Failure::Naming(error) => error.kind(),
            Failure::Denied(reason) => reason.kind,
            Failure::Detailed { kind, .. } => *kind,
            Failure::Reply(reply) => general_kind(reply.status),
            Failure::Unavailable { .. } => ErrorKind::NotReady,
            Failure::NotOffered(_) => ErrorKind::NotOffered,
            Failure::TimedOut(_) => ErrorKind::OutcomeUnknown,
            Failure::Panicked => ErrorKind::Internal,
        }
    }

    /// Too many logins of the sender have failed.
    pub fn limited(retry_after: Duration, text: impl Into<String>) -> Self {
        Failure::Detailed {
            status: StatusCode::TOO_MANY_REQUESTS,
            code: Code::AccessDenied,
            kind: ErrorKind::TooManyLogins,
            text: text.into(),
            retry_after: Some(retry_after),
        }
    }

    /// When the sender may try again, if waiting can help. The answer is then 429 or 503.
    pub fn retry_after(&self) -> Duration {
        match self {
            Failure::Detailed {
                retry_after: Some(wait),
                ..
            } => *wait,
            _ => RETRY_AFTER,
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Failure::Refused(refusal)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Failure::Naming(error)
    }
}

/// The kind of a failure of which only the status is known.
pub fn general_kind(status: StatusCode) -> ErrorKind {
    match status {
        StatusCode::FORBIDDEN => ErrorKind::NoPermission,
        StatusCode::NOT_FOUND => ErrorKind::NotFound,
        StatusCode::METHOD_NOT_ALLOWED => ErrorKind::NotOffered,
        StatusCode::CONFLICT => ErrorKind::Conflict,
        StatusCode::PAYLOAD_TOO_LARGE => ErrorKind::TooLarge,
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => ErrorKind::Busy,
        _ if status.is_client_error() => ErrorKind::Invalid,
        _ => ErrorKind::Internal,
    }
}
