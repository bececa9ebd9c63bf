//! How the connections between members are opened and accepted.

use crate::Boxed;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// What a node writes before it closes the connection of a caller that is no member, unless TLS has told the caller already. It is TLS's
/// alert `access_denied`. No answer of HTTP/2 begins with its first byte.
pub const ACCESS_DENIED: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 49];
/// The first bytes of a client of HTTP/2.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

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

    /// Begins a connection that this node has opened. Fails if the other node does not prove that it is a member.
    fn connect(&self, stream: TcpStream) -> Boxed<io::Result<Connection>>;
}

/// Plaintext without any proof, for members on one machine and for trusted networks.
pub struct Plaintext;

impl Handshake for Plaintext {
    fn accept(&self, stream: TcpStream) -> Boxed<io::Result<Connection>> {
        Box::pin(async move { Ok(Box::new(stream) as Connection) })
    }

    fn connect(&self, stream: TcpStream) -> Boxed<io::Result<Connection>> {
        self.accept(stream)
    }
}

/// Asks the other node whether it accepts this one, on a connection that carries no call.
///
/// In TLS 1.3, the caller's handshake ends before the other end has checked the caller. So a refusal only shows as a broken call.
///
/// # Errors
/// [`io::ErrorKind::PermissionDenied`] for a refusal.
pub(super) async fn check_accepted(mut connection: Connection) -> io::Result<()> {
    // A refusal can be read also if the connection is closed already.
    let _ = connection.write_all(PREFACE).await;
    let why = match connection.read_u8().await {
        Ok(first) if first == ACCESS_DENIED[0] => String::new(),
        Err(alert) if alert.kind() == io::ErrorKind::InvalidData => format!(" ({alert})"),
        // A proxy also closes the connection without a word while the member behind it is down.
        Ok(_) | Err(_) => return Ok(()),
    };
    Err(io::Error::new(
        io::ErrorKind::PermissionDenied,
        format!("it does not accept this node as a member{why}: check the cluster key or the certificate of this node"),
    ))
}
