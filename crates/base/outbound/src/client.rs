//! Sends requests over HTTP/1.1, and keeps the connections open.

use crate::connector::{Connector, Options};
use bytes::Bytes;
use http_body_util::Full;
use hyper::Request;
use hyper_util::client::legacy::{self, ResponseFuture};
use hyper_util::rt::TokioExecutor;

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
        let connector = Connector::new(options)?;
        let pool = legacy::Client::builder(TokioExecutor::new()).build(connector.clone());
        Ok(Self { connector, pool })
    }

    /// Sends a request, with those of [`Connector::headers`] that it does not have. The caller limits the time for the answer and its size.
    pub fn request(&self, mut request: Request<Full<Bytes>>) -> ResponseFuture {
        for (name, value) in &self.connector.headers(request.uri()) {
            request.headers_mut().entry(name).or_insert_with(|| value.clone());
        }
        self.pool.request(request)
    }
}
