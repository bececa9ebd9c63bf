//! Counts the bytes of a request while they arrive.

use super::peer_connections::PeerConnection;
use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tonic::Status;

/// A request body that reserves room for its bytes at its connection, and ends with an error if there is none. Dropping
/// it, after the message has been read, releases the room.
struct CountedBody {
    body: tonic::body::Body,
    connection: Arc<PeerConnection>,
    reserved: usize,
}

/// Counts the body of a request that arrived at the peer port.
pub(super) fn count_body(request: http::Request<tonic::body::Body>) -> http::Request<tonic::body::Body> {
    let Some(connection) = request.extensions().get::<Arc<PeerConnection>>().cloned() else {
        return request;
    };
    request.map(|body| {
        tonic::body::Body::new(CountedBody {
            body,
            connection,
            reserved: 0,
        })
    })
}

impl Body for CountedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            if !self.connection.reserve(data.len()) {
                let full = Status::resource_exhausted("the callers of this port send too much at once");
                return Poll::Ready(Some(Err(full)));
            }
            self.reserved += data.len();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for CountedBody {
    fn drop(&mut self) {
        self.connection.release(self.reserved);
    }
}
