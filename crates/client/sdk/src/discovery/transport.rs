//! gRPC over one HTTP/2 connection.
//!
//! The connection is the lease of everything that was registered over it, so a client must notice its end. tonic's own
//! connections reconnect unnoticed. Here tonic only encodes the messages, and hyper keeps the connection.

use crate::connect::Connector;
use crate::servers::Address;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::{Request, Response, Uri};
use hyper_util::client::legacy::connect::HttpInfo;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use muster_outbound::explain;
use std::task::{Context, Poll};
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::client::Grpc;
use tower::Service;

/// Room for a list that a server sends at once.
const WINDOW_BYTES: u32 = 4 << 20;
/// The longest message. Nacos's clients have the same limit for messages of 10 MiB; lists of muster can be longer.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// Sends requests over the connection.
#[derive(Clone)]
pub(super) struct Requests(SendRequest<Body>);

impl Service<Request<Body>> for Requests {
    type Response = Response<Incoming>;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, Result<Response<Incoming>, hyper::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), hyper::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(self.0.send_request(request))
    }
}

/// An open connection. Dropped, it closes.
pub(super) struct Connection {
    pub(super) grpc: Grpc<Requests>,
    /// The address that this machine uses for the connection to the server.
    pub(super) local_ip: String,
    _driver: JoinSet<()>,
}

impl Connection {
    pub(super) async fn open(connector: &Connector, address: &Address) -> Result<Self, String> {
        let url = address.grpc_url().ok_or("there is no port for gRPC above this one")?;
        let url = Uri::try_from(url).map_err(|error| error.to_string())?;
        let opening = connector.clone().call(url.clone());
        let stream = opening.await.map_err(|error| explain(error.as_ref()))?;
        let mut details = http::Extensions::new();
        stream.describe().get_extras(&mut details);
        let local_ip = details
            .get::<HttpInfo>()
            .ok_or("the connection has no address")?
            .local_addr()
            .ip();
        let mut http2 = Builder::new(TokioExecutor::new());
        http2
            .timer(TokioTimer::new())
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES);
        let handshake = http2.handshake(stream).await;
        let (requests, connection) = handshake.map_err(|error| explain(&error))?;
        let mut driver = JoinSet::new();
        driver.spawn(async move {
            // Its end also ends the stream of the session, which says why.
            let _ = connection.await;
        });
        Ok(Self {
            grpc: Grpc::with_origin(Requests(requests), url).max_decoding_message_size(MESSAGE_BYTES_MAX),
            local_ip: local_ip.to_string(),
            _driver: driver,
        })
    }
}
