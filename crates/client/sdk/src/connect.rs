//! Connections to servers, with TLS for `https` addresses.

use crate::error::Error;
use hyper::Uri;
use muster_outbound::Options;
use std::path::PathBuf;
use std::task::{Context, Poll};
use tower::Service;

/// Certificates for connections to `https` servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// A PEM file with the certificates that sign those of the servers.
    pub authority: PathBuf,
    /// PEM files with the client's certificate and its private key, for servers that require one.
    pub identity: Option<(PathBuf, PathBuf)>,
}

/// Opens connections for hyper's HTTP client.
#[derive(Clone)]
pub struct Connector(muster_outbound::Connector);

impl Connector {
    /// Creates a connector. Without `tls`, it trusts the certificate authorities of this machine.
    ///
    /// # Errors
    /// [`Error::BadFile`].
    pub fn new(tls: Option<&Tls>) -> Result<Self, Error> {
        let identity = tls.and_then(|tls| tls.identity.as_ref());
        Self::with(Options {
            identity: identity.map(|(certificate, key)| (&**certificate, &**key)),
            ..Options::direct(tls.map(|tls| &*tls.authority))
        })
    }

    pub(crate) fn with(options: Options<'_>) -> Result<Self, Error> {
        let connector = muster_outbound::Connector::new(options);
        connector.map(Self).map_err(|error| Error::BadFile {
            path: error.path,
            reason: error.reason,
        })
    }

    /// Opens connections for HTTP/2. It must be named in the TLS handshake.
    pub(crate) fn for_http2(tls: Option<&Tls>) -> Result<Self, Error> {
        Ok(Self(Self::new(tls)?.0.for_http2()))
    }
}

impl Service<Uri> for Connector {
    type Response = muster_outbound::Stream;
    type Error = <muster_outbound::Connector as Service<Uri>>::Error;
    type Future = <muster_outbound::Connector as Service<Uri>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        self.0.call(uri)
    }
}
