//! Responses of handlers.

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream::StreamExt;
use http_body_util::{Either, Full};
use hyper::body::{Body as _, Frame, SizeHint};
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::{Response, StatusCode};
use muster_net::metrics::Outcome;
use serde::Serialize;
use std::convert::Infallible;
use std::fmt;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

const TEXT: HeaderValue = HeaderValue::from_static("text/plain;charset=UTF-8");
const JSON: HeaderValue = HeaderValue::from_static("application/json");
const BINARY: HeaderValue = HeaderValue::from_static("application/octet-stream");
const EVENT_STREAM: HeaderValue = HeaderValue::from_static("text/event-stream");
const PROMETHEUS: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
/// Nacos sends this header with every response. It keeps browsers from running scripts that a response may contain.
pub(crate) const CONTENT_SECURITY: HeaderValue = HeaderValue::from_static("script-src 'self'");

/// Room for the headers that every response gets, such as its type.
const COMMON_HEADERS: usize = 3;

/// The longest plain text. It can contain what the client sent.
const ECHO_BYTES_MAX: usize = 4_096;

/// The start of `text`, at most `bytes_max` bytes long, cut between characters.
pub fn start_of(text: &str, bytes_max: usize) -> &str {
    let mut end = text.len().min(bytes_max);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    &text[..end]
}

/// The body of a response. A complete one needs no box.
pub type ReplyBody = Either<Full<Bytes>, Body>;

/// Parts of a response that are produced after its head was sent. The lock is never taken: it makes a [`Reply`] `Sync`.
pub(crate) struct Events(Mutex<Body>);

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Events")
    }
}

/// A body of known length whose parts are sent without copying them together.
struct TwoParts([Bytes; 2]);

impl hyper::body::Body for TwoParts {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let next = self.get_mut().0.iter_mut().find(|part| !part.is_empty());
        Poll::Ready(next.map(|part| Ok(Frame::data(std::mem::take(part)))))
    }

    fn is_end_stream(&self) -> bool {
        self.0.iter().all(Bytes::is_empty)
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.0.iter().map(|part| part.len() as u64).sum())
    }
}

/// A response.
#[derive(Debug)]
pub struct Reply {
    pub status: StatusCode,
    content_type: Option<HeaderValue>,
    pub body: Bytes,
    /// Sent after `body`.
    end: Option<Bytes>,
    headers: Vec<(HeaderName, HeaderValue)>,
    /// Sent instead of `body`.
    events: Option<Events>,
}

impl Reply {
    fn new(status: StatusCode, content_type: HeaderValue, body: Bytes) -> Self {
        Self {
            content_type: Some(content_type),
            body,
            ..Self::empty(status)
        }
    }

    pub fn empty(status: StatusCode) -> Self {
        Self {
            status,
            content_type: None,
            body: Bytes::new(),
            end: None,
            headers: Vec::new(),
            events: None,
        }
    }

    /// Server-sent events. They are taken from the stream when the client has read the ones before.
    pub fn events(events: impl futures_util::Stream<Item = Bytes> + Send + 'static) -> Self {
        Self {
            events: Some(Events(Body::from_stream(events.map(Ok::<_, Infallible>)).into())),
            ..Self::new(StatusCode::OK, EVENT_STREAM, Bytes::new())
        }
        .not_cached()
        // Otherwise nginx collects them.
        .with_header(
            HeaderName::from_static("x-accel-buffering"),
            HeaderValue::from_static("no"),
        )
    }

    /// Whether the client keeps reading until the node ends the response.
    pub(crate) fn is_endless(&self) -> bool {
        self.events.is_some()
    }

    /// The text `ok`. Clients compare it byte by byte.
    pub fn ok() -> Self {
        Self::new(StatusCode::OK, TEXT, Bytes::from_static(b"ok"))
    }

    /// Plain text. The type is always `text/plain`, because the text can contain what the client sent.
    pub fn text(status: StatusCode, text: impl Into<String>) -> Self {
        let mut text: String = text.into();
        if text.len() > ECHO_BYTES_MAX {
            text.truncate(start_of(&text, ECHO_BYTES_MAX).len());
        }
        Self::new(status, TEXT, Bytes::from(text))
    }

    /// Text of any length that clients have stored. Its type is always `text/plain`, so that no browser runs it.
    pub fn plain(text: String) -> Self {
        Self::new(StatusCode::OK, TEXT, text.into())
    }

    pub fn json(value: &impl Serialize) -> Self {
        Self::json_with(StatusCode::OK, value)
    }

    pub fn json_with(status: StatusCode, value: &impl Serialize) -> Self {
        let body = serde_json::to_vec(value).expect("answers have text keys and finite shapes");
        Self::new(status, JSON, Bytes::from(body))
    }

    /// JSON that is already encoded.
    pub fn rendered_json(body: Bytes) -> Self {
        Self::new(StatusCode::OK, JSON, body)
    }

    pub fn binary(body: Bytes) -> Self {
        Self::new(StatusCode::OK, BINARY, body)
    }

    pub fn prometheus(body: String) -> Self {
        Self::new(StatusCode::OK, PROMETHEUS, Bytes::from(body))
    }

    /// A successful response of any type.
    pub fn of_type(content_type: &'static str, body: Bytes) -> Self {
        Self::new(StatusCode::OK, HeaderValue::from_static(content_type), body)
    }

    /// Appends a few bytes to a body that other responses share.
    pub fn with_end(mut self, end: Bytes) -> Self {
        self.end = Some(end);
        self
    }

    pub fn with_status(mut self, status: StatusCode) -> Self {
        self.status = status;
        self
    }

    pub fn with_header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Adds a note for the operator to a successful answer, in the form that Kubernetes uses too.
    pub fn with_warning(self, note: &'static str) -> Self {
        let value = HeaderValue::from_bytes(format!("299 - \"{note}\"").as_bytes()).expect("notes are plain text");
        self.with_header(header::WARNING, value)
    }

    /// Says when the sender may try again, in whole seconds.
    pub fn retry_after(self, wait: Duration) -> Self {
        let seconds = wait.as_millis().div_ceil(1_000) as u64;
        self.with_header(header::RETRY_AFTER, HeaderValue::from(seconds))
    }

    /// Adds the headers of Nacos's parameter filter.
    pub fn not_cached(self) -> Self {
        self.with_header(header::PRAGMA, HeaderValue::from_static("no-cache"))
            .with_header(header::CACHE_CONTROL, HeaderValue::from_static("no-cache,no-store"))
            .with_header(header::EXPIRES, HeaderValue::from_static("0"))
    }

    /// The reverse of [`Reply::into_http`].
    pub(crate) async fn from_http(response: Response<Body>) -> Self {
        let (mut head, body) = response.into_parts();
        // The body can still change, and hyper adds its length.
        head.headers.remove(header::CONTENT_LENGTH);
        let headers = head.headers.iter().map(|(name, value)| (name.clone(), value.clone()));
        let mut reply = Self {
            headers: headers.filter(|(name, _)| name != header::CONTENT_TYPE).collect(),
            content_type: head.headers.get(header::CONTENT_TYPE).cloned(),
            ..Self::empty(head.status)
        };
        if body.size_hint().exact().is_none() {
            reply.events = Some(Events(body.into()));
            return reply;
        }
        match axum::body::to_bytes(body, usize::MAX).await {
            Ok(body) => Self { body, ..reply },
            Err(error) => Self::text(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()),
        }
    }

    /// Whether the body is a page for a browser.
    pub fn is_html(&self) -> bool {
        self.has_type("text/html")
    }

    pub(crate) fn has_type(&self, start: &str) -> bool {
        let content_type = self.content_type.as_ref();
        content_type.is_some_and(|value| value.as_bytes().starts_with(start.as_bytes()))
    }

    pub fn into_http(self) -> Response<ReplyBody> {
        let body = match (self.events, self.end) {
            (None, None) => Either::Left(Full::new(self.body)),
            (None, Some(end)) => Either::Right(Body::new(TwoParts([self.body, end]))),
            (Some(Events(events)), _) => Either::Right(events.into_inner().unwrap_or_else(PoisonError::into_inner)),
        };
        let mut response = Response::new(body);
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        headers.reserve(self.headers.len() + COMMON_HEADERS);
        if let Some(content_type) = self.content_type {
            headers.insert(header::CONTENT_TYPE, content_type);
        }
        for (name, value) in self.headers {
            headers.append(name, value);
        }
        response
    }
}

pub(crate) fn outcome_of(status: StatusCode) -> Outcome {
    match status.as_u16() {
        501 | 400..500 => Outcome::Refused,
        500.. => Outcome::Failed,
        _ => Outcome::Ok,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_shared_body_with_an_own_end_has_a_known_length_and_is_not_copied() {
        use http_body_util::BodyExt;
        let shared = Bytes::from_static(b"[1,");
        let reply = Reply::rendered_json(shared.clone()).with_end(Bytes::from_static(b"2]"));
        let mut body = reply.into_http().into_body();
        assert_eq!(body.size_hint().exact(), Some(5));
        let start = body.frame().await.unwrap().unwrap().into_data().unwrap();
        assert_eq!(start.as_ptr(), shared.as_ptr());
        assert_eq!(body.collect().await.unwrap().to_bytes(), "2]");
    }

    #[test]
    fn long_values_in_errors_are_truncated_between_characters() {
        let reply = Reply::text(StatusCode::BAD_REQUEST, "é".repeat(10_000));
        assert!(reply.body.len() <= ECHO_BYTES_MAX);
        assert!(std::str::from_utf8(&reply.body).is_ok());
    }
}
