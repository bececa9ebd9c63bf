//! Sends requests over HTTP/1.1, and keeps the connections open.

use crate::connector::{Connector, Options};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, Response};
use hyper_util::client::legacy::{self, ResponseFuture};
use hyper_util::rt::TokioExecutor;
use muster_certificates::explain;
use std::time::Duration;

/// An HTTP client. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    connector: Connector,
    pool: legacy::Client<Connector, Full<Bytes>>,
}

impl Client {
    /// Reads the files of `options`. It connects when it sends the first request.
    ///
    /// # Errors
    /// A file cannot be read or has the wrong content.
    pub fn new(options: Options<'_>) -> Result<Self, muster_certificates::Error> {
        Connector::new(options).map(Self::with_connector)
    }

    /// Returns a client that opens its connections with `connector`.
    pub fn with_connector(connector: Connector) -> Self {
        let pool = legacy::Client::builder(TokioExecutor::new()).build(connector.clone());
        Self { connector, pool }
    }

    /// Sends a request, with those of [`Connector::headers`] that it does not have. The caller limits the time for the answer and its size.
    pub fn request(&self, mut request: Request<Full<Bytes>>) -> ResponseFuture {
        for (name, value) in &self.connector.headers(request.uri()) {
            request.headers_mut().entry(name).or_insert_with(|| value.clone());
        }
        self.pool.request(request)
    }

    /// Sends a request and reads the answer. Its body is an error if it breaks off or has more than `bytes_max` bytes.
    ///
    /// # Errors
    /// A text for operators: there is no answer, or it has not ended within `timeout`.
    pub async fn fetch(
        &self,
        request: Request<Full<Bytes>>,
        bytes_max: usize,
        timeout: Duration,
    ) -> Result<Response<Result<Bytes, String>>, String> {
        let exchange = async {
            let response = self.request(request).await.map_err(|error| explain(&error))?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, bytes_max).collect().await;
            let body = body.map(|body| body.to_bytes()).map_err(|error| error.to_string());
            Ok(Response::from_parts(head, body))
        };
        let answer = tokio::time::timeout(timeout, exchange).await;
        answer.unwrap_or_else(|_| Err(format!("no answer within {timeout:.1?}")))
    }
}
