//! Why a request was not successful. A [`Dialect`](crate::dialect::Dialect) turns it into a response.

use crate::code::Code;
use crate::reply::Reply;
use hyper::StatusCode;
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
    Denied(String),
    /// Described by the handler. v1 does not show the code.
    Detailed {
        status: StatusCode,
        code: Code,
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
    pub fn denial(&self) -> Option<String> {
        match self {
            Failure::Denied(text) => Some(text.clone()),
            Failure::Naming(error @ Error::Denied { .. }) => Some(error.to_string()),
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

    pub fn detailed(status: StatusCode, code: Code, text: impl Into<String>) -> Self {
        Failure::Detailed {
            status,
            code,
            text: text.into(),
            retry_after: None,
        }
    }

    /// Too many requests of this kind came from the sender.
    pub fn limited(retry_after: Duration, text: impl Into<String>) -> Self {
        Failure::Detailed {
            status: StatusCode::TOO_MANY_REQUESTS,
            code: Code::AccessDenied,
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
