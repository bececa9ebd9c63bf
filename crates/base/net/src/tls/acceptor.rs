//! Accepts connections in TLS and plaintext.

use super::config::{Config, Protocol};
use super::files::{Files, Flaws, LoadError};
use super::renewed::{Reloadable, Source, check};
use super::stragglers::NoTls;
use super::stragglers::{self, Refusal};
use crate::metrics::TLS_REFUSED;
use muster_runtime::Tasks;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

/// How long a handshake may take. It needs three round trips, and ten seconds also cover lost packets on a bad line.
pub(crate) const HANDSHAKE_WAIT: Duration = Duration::from_secs(10);
/// The first byte of a TLS handshake record.
pub(crate) const HANDSHAKE: u8 = 0x16;
/// How much of a request in plaintext is read before it is refused.
const PLAINTEXT_BYTES_MAX: usize = 8 * 1024;

/// An accepted connection, in plaintext or TLS.
pub type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// The TCP socket of a connection.
pub fn socket(stream: &Stream) -> &TcpStream {
    match stream {
        Stream::Left(stream) => stream,
        Stream::Right(stream) => stream.get_ref().0,
    }
}

/// Accepts connections in TLS. Cheap to clone.
#[derive(Clone)]
pub struct Tls {
    protocol: Protocol,
    plaintext_too: bool,
    acceptor: Reloadable<TlsAcceptor>,
}

impl Tls {
    pub fn allows_plaintext(&self) -> bool {
        self.plaintext_too
    }

    /// Reads the files.
    ///
    /// # Errors
    /// A file cannot be read or has the wrong content. The error names it.
    pub fn load(config: &Config, protocol: Protocol) -> Result<Self, LoadError> {
        Ok(Self {
            protocol,
            plaintext_too: config.plaintext_too,
            acceptor: Reloadable::load(ListenerFiles(config.clone(), protocol))?,
        })
    }

    /// Returns why [`Tls::load`] would fail now, or why clients would refuse the certificate. Blocks.
    pub fn check(config: &Config) -> Vec<LoadError> {
        check(&ListenerFiles(config.clone(), Protocol::Http))
    }

    /// Reads the files every minute until shutdown, and uses what has changed.
    pub fn follow_files(&self, tasks: &Tasks) {
        self.acceptor.follow_files(tasks);
    }

    #[cfg(test)]
    pub(crate) fn reload(&self) -> Result<bool, LoadError> {
        self.acceptor.reload()
    }

    #[cfg(test)]
    pub(crate) fn reload_at(&self, now_seconds: u64) -> Result<bool, LoadError> {
        self.acceptor.reload_at(now_seconds)
    }
}

struct ListenerFiles(Config, Protocol);

impl Source for ListenerFiles {
    type Value = TlsAcceptor;

    fn paths(&self) -> Vec<PathBuf> {
        self.0.files()
    }

    fn make(&self, files: &Files) -> Result<TlsAcceptor, LoadError> {
        Ok(TlsAcceptor::from(Arc::new(self.0.rustls(files, self.1)?)))
    }

    fn flaws(&self, files: &Files, now_seconds: u64) -> Flaws {
        let config = &self.0;
        let mut flaws = Flaws::new();
        flaws.extend(files.flaw_of_server(&config.certificate, &config.key, now_seconds));
        if let Some(authority) = &config.client_authority {
            flaws.extend(files.flaw_of_authorities(authority, now_seconds));
        }
        flaws
    }
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tls")
            .field("protocol", &self.protocol)
            .field("plaintext_too", &self.plaintext_too)
            .finish_non_exhaustive()
    }
}

/// Accepts a connection of the client at `address`. Without `tls` it is plaintext.
///
/// # Errors
/// The connection does not use TLS although it has to, or the handshake fails or takes more than 10 s.
pub async fn accept(tls: Option<&Tls>, stream: TcpStream, address: IpAddr) -> io::Result<Stream> {
    let Some(tls) = tls else {
        return Ok(Stream::Left(stream));
    };
    let accepted = accept_with(tls.acceptor.current(), tls.protocol, tls.plaintext_too, stream).await;
    accepted.inspect_err(|error| match error.get_ref() {
        Some(cause) if cause.is::<NoTls>() => stragglers::note(address, Refusal::Plaintext, cause),
        Some(cause) if cause.is::<tokio_rustls::rustls::Error>() => {
            stragglers::note(address, Refusal::Handshake, cause)
        }
        _ => {}
    })
}

/// Accepts a connection with `acceptor`, or in plaintext if that is allowed.
pub(super) async fn accept_with(
    acceptor: TlsAcceptor,
    protocol: Protocol,
    plaintext_too: bool,
    stream: TcpStream,
) -> io::Result<Stream> {
    let accepting = handshake(acceptor, protocol, plaintext_too, stream);
    match tokio::time::timeout(HANDSHAKE_WAIT, accepting).await {
        Ok(accepted) => accepted,
        Err(_) => {
            TLS_REFUSED.with_label_values(&["silent"]).inc();
            Err(io::Error::new(
                ErrorKind::TimedOut,
                format!("no TLS handshake within {HANDSHAKE_WAIT:?}"),
            ))
        }
    }
}

async fn handshake(
    acceptor: TlsAcceptor,
    protocol: Protocol,
    plaintext_too: bool,
    mut stream: TcpStream,
) -> io::Result<Stream> {
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    if first[0] != HANDSHAKE {
        if plaintext_too {
            return Ok(Stream::Left(stream));
        }
        TLS_REFUSED.with_label_values(&["plaintext"]).inc();
        if protocol == Protocol::Http {
            // The client may have left already.
            let _ = refuse_plaintext(&mut stream).await;
        }
        return Err(io::Error::new(ErrorKind::InvalidData, NoTls));
    }
    match acceptor.accept(stream).await {
        Ok(stream) => Ok(Stream::Right(Box::new(stream))),
        Err(error) => {
            TLS_REFUSED.with_label_values(&["handshake"]).inc();
            Err(error)
        }
    }
}

/// Tells an HTTP client to use TLS.
async fn refuse_plaintext(stream: &mut TcpStream) -> io::Result<()> {
    const WHY: &str = "this port speaks TLS: ask by https\n";
    // Unread data would reset the connection before the client reads the response.
    let _ = stream.try_read(&mut [0; PLAINTEXT_BYTES_MAX]);
    let answer = format!(
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{WHY}",
        WHY.len()
    );
    stream.write_all(answer.as_bytes()).await?;
    stream.shutdown().await
}
