//! The body of a request or of a response.

use crate::error::CallError;
use crate::flight::Flight;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, BodyStream, Limited, StreamBody};
use hyper::body::{Body as _, Frame, SizeHint};
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, timeout_at};

/// A request body of this many bytes that is there at once is kept, so that it can be sent again.
const KEPT_MAX: usize = 64 * 1024;

/// The body of a request or of a response: bytes, or a stream of them.
///
/// A request whose body is made of bytes can be sent again to another instance. One with a stream cannot.
#[derive(Default)]
pub struct Body {
    content: Content,
    until: Option<(Instant, CallError)>,
    /// The call is in flight until its answer is read.
    flight: Option<Flight>,
    permit: Option<OwnedSemaphorePermit>,
}

enum Content {
    Bytes(Bytes),
    Stream(UnsyncBoxBody<Bytes, CallError>),
}

impl Default for Content {
    fn default() -> Self {
        Self::Bytes(Bytes::new())
    }
}

impl Body {
    /// Returns a body without content.
    pub fn empty() -> Self {
        Self::default()
    }

    /// Sends what `stream` returns. An error of the stream ends the call with [`CallError::Body`].
    pub fn stream<S, E>(stream: S) -> Self
    where
        S: Stream<Item = Result<Bytes, E>> + Send + 'static,
        E: fmt::Display,
    {
        Self::wrap(StreamBody::new(stream.map(|chunk| chunk.map(Frame::data))))
    }

    /// Wraps an HTTP body of another library.
    pub fn wrap<B>(body: B) -> Self
    where
        B: hyper::body::Body<Data = Bytes> + Send + 'static,
        B::Error: fmt::Display,
    {
        let failed = |error: B::Error| CallError::Body {
            reason: error.to_string(),
        };
        Self::from_stream(body.map_err(failed).boxed_unsync())
    }

    pub(crate) fn from_stream(stream: UnsyncBoxBody<Bytes, CallError>) -> Self {
        Content::Stream(stream).into()
    }

    /// As [`Body::wrap`], but turns a body into bytes if all of it is there already. That is so for the single message of a
    /// gRPC call, which can then be sent again.
    pub(crate) fn settle<B>(body: B) -> Self
    where
        B: hyper::body::Body<Data = Bytes> + Send + 'static,
        B::Error: fmt::Display,
    {
        let mut body = Self::wrap(body);
        let mut ready: Vec<Bytes> = Vec::new();
        let mut size = 0;
        // A body that is not ready gets a real waker when it is polled again.
        let mut context = Context::from_waker(Waker::noop());
        while size <= KEPT_MAX {
            match Pin::new(&mut body).poll_frame(&mut context) {
                Poll::Ready(None) => {
                    return match ready.len() {
                        0 => Self::empty(),
                        1 => ready.swap_remove(0).into(),
                        _ => ready.concat().into(),
                    };
                }
                Poll::Ready(Some(Ok(frame))) if frame.is_data() => {
                    let data = frame.into_data().unwrap_or_default();
                    size += data.len();
                    ready.push(data);
                }
                Poll::Ready(Some(other)) => return Self::rest(ready, Some(other), body),
                Poll::Pending => break,
            }
        }
        Self::rest(ready, None, body)
    }

    /// Returns a body of the frames that were read already and of the rest.
    fn rest(read: Vec<Bytes>, last: Option<Result<Frame<Bytes>, CallError>>, rest: Self) -> Self {
        let read = read.into_iter().map(|data| Ok(Frame::data(data))).chain(last);
        let frames = stream::iter(read).chain(BodyStream::new(rest));
        Self::from_stream(StreamBody::new(frames).boxed_unsync())
    }

    /// Returns the content if it can be sent again.
    pub(crate) fn bytes(&self) -> Option<Bytes> {
        match &self.content {
            Content::Bytes(bytes) => Some(bytes.clone()),
            Content::Stream(_) => None,
        }
    }

    /// Lets [`Body::collect`] fail with `error` at the time `at`, and keeps `permit` until the body is read.
    pub(crate) fn limited(mut self, at: Instant, error: CallError, permit: OwnedSemaphorePermit) -> Self {
        self.until = Some((at, error));
        self.permit = Some(permit);
        self
    }

    /// Returns what is left of the call's timeout. `None` if the body does not belong to an answer.
    pub fn time_left(&self) -> Option<Duration> {
        let (at, _) = self.until.as_ref()?;
        Some(at.saturating_duration_since(Instant::now()))
    }

    pub(crate) fn of_flight(mut self, flight: Flight) -> Self {
        self.flight = Some(flight);
        self
    }

    /// Reads the whole body.
    ///
    /// Reading must finish within the remaining timeout of the call.
    ///
    /// # Errors
    /// [`CallError::BodyTooLarge`] if the body has more than `limit` bytes. The same errors as for a call if the connection fails or the
    /// timeout expires.
    pub async fn collect(mut self, limit: usize) -> Result<Bytes, CallError> {
        match self.until.take() {
            None => self.read(limit).await,
            Some((at, error)) => timeout_at(at, self.read(limit)).await.unwrap_or(Err(error)),
        }
    }

    async fn read(self, limit: usize) -> Result<Bytes, CallError> {
        match Limited::new(self, limit).collect().await {
            Ok(whole) => Ok(whole.to_bytes()),
            Err(error) => Err(match error.downcast::<CallError>() {
                Ok(error) => *error,
                Err(_) => CallError::BodyTooLarge { limit },
            }),
        }
    }

    /// Waits for the next part of the body. Returns `None` at its end.
    ///
    /// This method has no timeout, so a service can stream events for as long as it likes.
    pub async fn chunk(&mut self) -> Option<Result<Bytes, CallError>> {
        loop {
            match self.frame().await? {
                Ok(frame) => {
                    // Frames without data are trailers.
                    if let Ok(data) = frame.into_data() {
                        return Some(Ok(data));
                    }
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}

impl From<Content> for Body {
    fn from(content: Content) -> Self {
        Self {
            content,
            ..Self::default()
        }
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Content::Bytes(bytes).into()
    }
}

impl From<Vec<u8>> for Body {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl From<String> for Body {
    fn from(text: String) -> Self {
        Bytes::from(text).into()
    }
}

impl From<&'static str> for Body {
    fn from(text: &'static str) -> Self {
        Bytes::from_static(text.as_bytes()).into()
    }
}

impl fmt::Debug for Body {
    /// Shows the length only: bodies can contain secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.content {
            Content::Bytes(bytes) => write!(f, "Body({} bytes)", bytes.len()),
            Content::Stream(_) => f.write_str("Body(stream)"),
        }
    }
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = CallError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, CallError>>> {
        let polled = match &mut self.content {
            Content::Bytes(bytes) if bytes.is_empty() => Poll::Ready(None),
            Content::Bytes(bytes) => Poll::Ready(Some(Ok(Frame::data(std::mem::take(bytes))))),
            Content::Stream(stream) => Pin::new(stream).poll_frame(context),
        };
        if let Poll::Ready(None | Some(Err(_))) = &polled {
            self.permit = None;
            if let Some(flight) = self.flight.take()
                && !matches!(polled, Poll::Ready(None))
            {
                flight.broke();
            }
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        match &self.content {
            Content::Bytes(bytes) => bytes.is_empty(),
            Content::Stream(stream) => stream.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.content {
            Content::Bytes(bytes) => SizeHint::with_exact(bytes.len() as u64),
            Content::Stream(stream) => stream.size_hint(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;

    fn chunks(count: usize) -> impl Stream<Item = Result<Bytes, Infallible>> + Send + 'static {
        stream::iter((0..count).map(|_| Ok(Bytes::from_static(&[7; 1_000]))))
    }

    #[tokio::test]
    async fn a_short_body_that_is_there_at_once_can_be_sent_again() {
        assert_eq!(Body::settle(Body::stream(chunks(3))).bytes().unwrap().len(), 3_000);
        assert_eq!(Body::settle(Body::from("text")).bytes().unwrap(), "text");
        assert_eq!(Body::settle(Body::empty()).bytes().unwrap(), "");
    }

    #[tokio::test]
    async fn a_long_or_slow_body_stays_a_stream_and_loses_nothing() {
        let long = Body::settle(Body::stream(chunks(100)));
        assert!(long.bytes().is_none());
        assert_eq!(long.collect(100_000).await.unwrap().len(), 100_000);

        let pause = stream::once(async {
            tokio::task::yield_now().await;
            Ok(Bytes::from_static(b"end"))
        });
        let slow = Body::settle(Body::stream(chunks(1).chain(pause)));
        assert!(slow.bytes().is_none());
        assert_eq!(slow.collect(10_000).await.unwrap().len(), 1_003);
    }

    #[tokio::test]
    async fn a_body_above_the_limit_is_an_error() {
        let error = Body::stream(chunks(2)).collect(1_999).await.unwrap_err();
        assert!(matches!(error, CallError::BodyTooLarge { limit: 1_999 }), "{error:?}");
        let failing = stream::iter([Err::<Bytes, _>("the disk is full")]);
        let error = Body::stream(failing).collect(10).await.unwrap_err();
        assert_eq!(error.to_string(), "cannot read the body: the disk is full");
    }
}
