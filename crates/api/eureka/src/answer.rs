//! The response to a request, and the format that the client asks for.

use bytes::Bytes;
use muster_naming::Error;
use std::fmt;

/// A successful answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Answer {
    pub status: u16,
    pub content_type: Option<&'static str>,
    /// Whether the body is compressed with gzip.
    pub is_gzip: bool,
    pub body: Bytes,
}

impl Answer {
    pub(crate) fn page(html: String) -> Self {
        Self {
            status: 200,
            content_type: Some("text/html;charset=UTF-8"),
            is_gzip: false,
            body: html.into(),
        }
    }

    /// An answer without a body. Java's client reads any body of a heartbeat's answer as an instance.
    pub(crate) fn empty(status: u16) -> Self {
        Self {
            status,
            content_type: None,
            is_gzip: false,
            body: Bytes::new(),
        }
    }
}

/// Why a request failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// 400, with this text for whoever reads the log of the client.
    Invalid(String),
    /// 404. A client that gets it for a heartbeat registers again.
    NotFound,
    /// 415: the body is neither JSON nor XML.
    UnknownType,
    /// 503: this node has started alone, and the client may know more.
    NotKnownYet,
    Naming(Error),
}

impl Refusal {
    /// Says why an instance cannot be registered or changed, if that is the client's fault.
    pub(crate) fn of_content(error: Error) -> Self {
        match error {
            Error::KindMismatch { .. } | Error::MetadataTooLong { .. } | Error::Timings | Error::Copy { .. } => {
                Refusal::Invalid(error.to_string())
            }
            other => Refusal::Naming(other),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::Invalid(why) => f.write_str(why),
            Refusal::NotFound => f.write_str("not found"),
            Refusal::UnknownType => f.write_str("neither JSON nor XML"),
            Refusal::NotKnownYet => f.write_str("this node has started without a majority"),
            Refusal::Naming(error) => error.fmt(f),
        }
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Refusal::Naming(error)
    }
}

/// How an answer is written.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Format {
    pub(crate) is_json: bool,
    /// Without metadata, addresses of pages and the lease.
    pub(crate) is_compact: bool,
    pub(crate) is_gzip: bool,
}

impl Format {
    pub(crate) const JSON: Self = Self {
        is_json: true,
        is_compact: false,
        is_gzip: false,
    };

    /// Reads the headers `Accept`, `X-Eureka-Accept` and `Accept-Encoding`. Whoever does not ask for JSON gets XML: Python's
    /// client sends no `Accept`.
    pub fn of(accept: Option<&str>, eureka_accept: Option<&str>, encoding: Option<&str>) -> Self {
        Self {
            is_json: accept.is_some_and(|accept| accept.contains("json")),
            is_compact: eureka_accept.is_some_and(|accept| accept.eq_ignore_ascii_case("compact")),
            is_gzip: encoding.is_some_and(muster_wire::names_gzip),
        }
    }

    pub(crate) fn answer(self, body: Bytes) -> Answer {
        Answer {
            status: 200,
            content_type: Some(if self.is_json {
                "application/json"
            } else {
                "application/xml"
            }),
            is_gzip: self.is_gzip,
            body,
        }
    }
}
