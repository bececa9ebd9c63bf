//! HTTP responses of gRPC calls: one message, an error status, or a stream.

use crate::frame::{Code, Message, Status};
use crate::http_bridge::HttpBody;
use crate::stream::StreamSender;
use hyper::body::{Body, Frame};
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{Response, StatusCode};
use std::pin::Pin;
use std::task::{Context, Poll};

const GRPC: HeaderValue = HeaderValue::from_static("application/grpc");
const GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");
const GRPC_MESSAGE: HeaderName = HeaderName::from_static("grpc-message");

/// The body of a response. gRPC's status follows it as a trailer.
pub(crate) enum ResponseBody {
    Unary(Option<Message>),
    Stream(StreamSender),
    /// Not gRPC, so no status follows.
    Http(Box<HttpBody>),
    /// The reason why a request that is not gRPC was refused.
    Text(&'static str),
    /// The status has been sent.
    Done,
}

impl ResponseBody {
    pub(crate) fn unary(message: Message) -> Response<Self> {
        respond(ResponseBody::Unary(Some(message)))
    }

    pub(crate) fn stream(sender: StreamSender) -> Response<Self> {
        respond(ResponseBody::Stream(sender))
    }

    /// A response without a message.
    pub(crate) fn error(status: Status) -> Response<Self> {
        let mut response = respond(ResponseBody::Done);
        put_status(response.headers_mut(), status);
        response
    }

    /// An empty response to a request that is not gRPC.
    pub(crate) fn http_status(status: StatusCode) -> Response<Self> {
        let mut response = Response::new(ResponseBody::Done);
        *response.status_mut() = status;
        if status == StatusCode::SERVICE_UNAVAILABLE {
            response
                .headers_mut()
                .insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }

    /// A refusal of a request that is not gRPC, with its reason.
    pub(crate) fn text(status: StatusCode, reason: &'static str) -> Response<Self> {
        let mut response = Self::http_status(status).map(|_| ResponseBody::Text(reason));
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        response
    }
}

fn respond(body: ResponseBody) -> Response<ResponseBody> {
    let mut response = Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, GRPC);
    response
}

fn put_status(headers: &mut HeaderMap, status: Status) {
    headers.insert(GRPC_STATUS, HeaderValue::from(status.code as u16));
    if !status.message.is_empty() {
        headers.insert(GRPC_MESSAGE, HeaderValue::from_static(status.message));
    }
}

fn trailers(status: Status) -> Frame<Message> {
    const OK: HeaderValue = HeaderValue::from_static("0");
    let mut headers = HeaderMap::with_capacity(2);
    match status.code {
        Code::Ok => drop(headers.insert(GRPC_STATUS, OK)),
        _ => put_status(&mut headers, status),
    }
    Frame::trailers(headers)
}

impl Body for ResponseBody {
    type Data = Message;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Message>, hyper::Error>>> {
        let status = match &mut *self {
            ResponseBody::Done => return Poll::Ready(None),
            ResponseBody::Http(body) => return body.poll_frame(context),
            ResponseBody::Text(text) => {
                let message = Message::unframed((*text).into());
                *self = ResponseBody::Done;
                return Poll::Ready(Some(Ok(Frame::data(message))));
            }
            ResponseBody::Unary(message) => match message.take() {
                Some(message) => return Poll::Ready(Some(Ok(Frame::data(message)))),
                None => Status::OK,
            },
            ResponseBody::Stream(sender) => match std::task::ready!(sender.poll_next(context)) {
                Ok(message) => return Poll::Ready(Some(Ok(Frame::data(message)))),
                Err(status) => status,
            },
        };
        *self = ResponseBody::Done;
        Poll::Ready(Some(Ok(trailers(status))))
    }

    fn is_end_stream(&self) -> bool {
        match self {
            ResponseBody::Done => true,
            ResponseBody::Http(body) => body.is_end_stream(),
            ResponseBody::Unary(_) | ResponseBody::Stream(_) | ResponseBody::Text(_) => false,
        }
    }
}
