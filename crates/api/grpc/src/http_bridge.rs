//! Passes the requests at the main port that are not gRPC to the HTTP server.
//!
//! Some HTTP clients, such as Zipkin's, begin with HTTP/2 and keep it if the server answers. Each of their requests becomes an HTTP/1.1
//! connection in memory, so that the HTTP server applies all its limits and checks (`docs/adr/026-one-port.md`).

use crate::connection::Connection;
use crate::frame::Message;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, Fuse, select};
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use hyper::client::conn::http1;
use hyper::header::{HOST, HeaderValue};
use hyper::{Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use muster_net::main_port::ConnectHttp;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Limit on the unanswered requests of one connection. Further ones are refused: if they waited, their unread bodies would fill the
/// flow-control window that the running requests need.
const REQUESTS_MAX: usize = 16;
/// Limit on the buffers of one request, and so on the head of its response.
const BUFFER_BYTES_MAX: usize = 16 * 1_024;

/// The way from one HTTP/2 connection to the HTTP server.
#[derive(Clone)]
pub(crate) struct HttpBridge {
    connect: ConnectHttp,
    turns: Arc<Semaphore>,
    connection: Arc<Connection>,
}

impl HttpBridge {
    pub(crate) fn new(connect: ConnectHttp, connection: Arc<Connection>) -> Self {
        Self {
            connect,
            turns: Arc::new(Semaphore::new(REQUESTS_MAX)),
            connection,
        }
    }

    /// Returns the HTTP server's response, or the status and the reason for a request that has got none.
    pub(crate) async fn respond(
        self,
        request: Request<Incoming>,
    ) -> Result<Response<HttpBody>, (StatusCode, &'static str)> {
        let unavailable = |reason| (StatusCode::SERVICE_UNAVAILABLE, reason);
        let request = to_http1(request).ok_or((StatusCode::BAD_REQUEST, "the request has no path"))?;
        let Ok(turn) = self.turns.clone().try_acquire_owned() else {
            return Err(unavailable("this HTTP/2 connection has too many unanswered requests"));
        };
        self.connection.serves_http();
        if !self.connection.limits.unread_responses.has_room() {
            return Err(unavailable("too many responses have not been read"));
        }
        // Not 503, which tells the client that nothing was changed.
        self.forward(request, turn).await.ok_or((
            StatusCode::INTERNAL_SERVER_ERROR,
            "outcome unknown: the request has ended without a response",
        ))
    }

    /// Returns `None` if the HTTP server closes without a response.
    async fn forward(self, request: Request<Incoming>, turn: OwnedSemaphorePermit) -> Option<Response<HttpBody>> {
        let stream = TokioIo::new((self.connect)());
        let handshake = http1::Builder::new().max_buf_size(BUFFER_BYTES_MAX).handshake(stream);
        let (mut sender, protocol) = handshake.await.ok()?;
        // An error of the protocol also ends the response or its body.
        let mut protocol = protocol.map(drop).boxed().fuse();
        let response = match select(pin!(sender.send_request(request.map(RequestBody))), &mut protocol).await {
            Either::Left((response, _)) => response,
            Either::Right(((), response)) => response.await,
        };
        Some(response.ok()?.map(|body| HttpBody {
            body,
            protocol,
            connection: self.connection,
            _turn: turn,
        }))
    }
}

/// Moves the authority of a request into its `Host` header (RFC 9113, section 8.3.1). Returns `None` for a request without a path.
fn to_http1(mut request: Request<Incoming>) -> Option<Request<Incoming>> {
    let uri = std::mem::take(request.uri_mut()).into_parts();
    if let Some(authority) = uri.authority {
        request
            .headers_mut()
            .insert(HOST, HeaderValue::from_bytes(authority.as_str().as_bytes()).ok()?);
    }
    *request.uri_mut() = uri.path_and_query?.into();
    *request.version_mut() = Version::HTTP_11;
    Some(request)
}

/// The body of a request, which fails unless the client has sent its end. hyper also ends a body without an error if the client resets
/// the stream with `NO_ERROR`, and the HTTP server would take the first part of a configuration for the whole.
struct RequestBody(Incoming);

impl Body for RequestBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        Poll::Ready(match ready!(Pin::new(&mut self.0).poll_frame(context)) {
            None if !self.0.is_end_stream() => Some(Err(io::ErrorKind::UnexpectedEof.into())),
            frame => frame.map(|frame| frame.map_err(io::Error::other)),
        })
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}

/// The body of the HTTP server's response. Dropping it closes the connection in memory.
pub(crate) struct HttpBody {
    body: Incoming,
    protocol: Fuse<BoxFuture<'static, ()>>,
    connection: Arc<Connection>,
    _turn: OwnedSemaphorePermit,
}

impl HttpBody {
    pub(crate) fn poll_frame(&mut self, context: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Message>>>> {
        let _ = self.protocol.poll_unpin(context);
        let connection = &self.connection;
        Pin::new(&mut self.body).poll_frame(context).map_ok(|frame| {
            frame.map_data(|bytes| {
                connection.serves_http();
                let unread = connection
                    .limits
                    .unread_responses
                    .count(bytes.len(), connection.clock.now());
                Message::unframed(bytes).counted(unread)
            })
        })
    }

    pub(crate) fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}
