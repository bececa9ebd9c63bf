//! How the connections between members are opened and accepted.

use super::limits::CONNECT_TIMEOUT;
use crate::Boxed;
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use std::io;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tower::Service;

/// A connection between two members.
pub type Connection = Box<dyn Stream>;

/// What a [`Connection`] can do.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

/// Opens and accepts the connections between members.
///
/// An implementation can let both ends prove that they are members. It does so before any byte of a call is read or
/// sent.
pub trait Handshake: Send + Sync + 'static {
    /// Accepts a connection. Fails if the caller does not prove that it is a member.
    fn accept(&self, stream: TcpStream) -> Boxed<io::Result<Connection>>;

    /// Connects to `address`, which is `host:port`. Fails if the node there does not prove that it is a member.
    fn connect(&self, address: String) -> Boxed<io::Result<Connection>>;
}

/// Plaintext without any proof, for members on one machine and for trusted networks.
pub struct Plaintext;

impl Handshake for Plaintext {
    fn accept(&self, stream: TcpStream) -> Boxed<io::Result<Connection>> {
        Box::pin(async move { Ok(Box::new(stream) as Connection) })
    }

    fn connect(&self, address: String) -> Boxed<io::Result<Connection>> {
        Box::pin(async move { Ok(Box::new(connect_tcp(&address).await?) as Connection) })
    }
}

/// Opens a TCP connection to `address`, which is `host:port`. If the host has several addresses, it tries all of them.
///
/// # Errors
/// The address is wrong or not in the egress allowlist, or nobody accepts the connection.
pub async fn connect_tcp(address: &str) -> io::Result<TcpStream> {
    let uri: Uri = format!("http://{address}").parse().map_err(io::Error::other)?;
    muster_egress::check(uri.host().unwrap_or_default())?;
    let mut connector = HttpConnector::new();
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let connected = connector.call(uri).await;
    Ok(connected.map_err(io::Error::other)?.into_inner())
}
