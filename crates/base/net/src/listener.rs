//! Binds TCP listeners, and accepts their connections.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// Connections that the kernel holds until they are accepted. Its own limit (`somaxconn`, 4096) is usually smaller.
const BACKLOG: u32 = 4_096;

/// The most that the kernel keeps for a client that does not read. With its default of 4 MiB, some hundred such clients use up the memory
/// of all TCP connections of the machine. Bytes on their way do not count, so a distant client is not slowed down.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 256 * 1_024;

/// The pause after a failed accept, for example without free file descriptors, so that the loop does not spin.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Failed accepts in a row after which a [`Port`] closes. With [`ACCEPT_PAUSE`], a shortage of up to half a second refuses nobody.
const FAILURES_MAX: u32 = 10;
/// A lasting failure is logged every 10 s.
const FAILURES_PER_LINE: u32 = 200;

fn socket_for(address: SocketAddr) -> io::Result<TcpSocket> {
    match address {
        SocketAddr::V4(_) => TcpSocket::new_v4(),
        SocketAddr::V6(_) => TcpSocket::new_v6(),
    }
}

/// Binds a listener.
///
/// # Errors
/// The address cannot be bound.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = socket_for(address)?;
    // A restarted node can bind its port while old connections are in TIME_WAIT.
    socket.set_reuseaddr(muster_runtime::system::REUSES_ADDRESS)?;
    // The connections inherit it. Some emulators and sandboxes lack the option.
    #[cfg(target_os = "linux")]
    let _ = socket2::SockRef::from(&socket).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// A listener that is closed while it cannot accept connections.
///
/// The kernel completes connections for a process that has no file left for them, and their clients wait until their timeouts. A client
/// or proxy whose connection is refused goes on to another node at once.
pub struct Port {
    state: State,
    /// Failed accepts since the last connection.
    failures: u32,
}

enum State {
    Open(TcpListener),
    Closed(SocketAddr),
}

impl Port {
    pub fn new(listener: TcpListener) -> Self {
        let state = State::Open(listener);
        Self { state, failures: 0 }
    }

    /// Waits for the next connection. After a failure it pauses and tries again, and tells `log` from time to time. Cancel safe.
    ///
    /// A listener on `[::]` also accepts IPv4. Such a peer is returned with its IPv4 address, so that it has one name on every listener.
    pub async fn incoming(&mut self, log: impl Fn(io::Error)) -> (TcpStream, SocketAddr) {
        loop {
            match self.accept().await {
                Ok((stream, mut peer)) => {
                    self.failures = 0;
                    peer.set_ip(peer.ip().to_canonical());
                    return (stream, peer);
                }
                // That client has left, and nothing is wrong with the port.
                Err(error) if matches!(error.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset) => {
                    continue;
                }
                Err(error) if self.failures.is_multiple_of(FAILURES_PER_LINE) => log(error),
                Err(_) => {}
            }
            self.failures = self.failures.wrapping_add(1);
            if self.failures >= FAILURES_MAX {
                self.close();
            }
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }

    async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        loop {
            match &self.state {
                State::Open(listener) => return listener.accept().await,
                State::Closed(address) => self.reopen(*address)?,
            }
        }
    }

    fn close(&mut self) {
        if let State::Open(listener) = &self.state
            && let Ok(address) = listener.local_addr()
        {
            tracing::warn!(%address, "the port refuses connections until the node can accept them again");
            self.state = State::Closed(address);
        }
    }

    fn reopen(&mut self, address: SocketAddr) -> io::Result<()> {
        // The file that the listener has freed is not enough: a connection needs another one.
        let _spare = socket_for(address)?;
        *self = Self::new(listen(address)?);
        tracing::info!(%address, "the port is open again");
        Ok(())
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_kernel_keeps_little_for_a_client_that_does_not_read() {
        let listener = listen(([127, 0, 0, 1], 0).into()).unwrap();
        let client = TcpSocket::new_v4().unwrap();
        client.set_recv_buffer_size(64 * 1_024).unwrap();
        let _client = client.connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        stream.writable().await.unwrap();
        let taken: usize = std::iter::from_fn(|| stream.try_write(&[0; 8_192]).ok()).sum();
        assert!((1..512 * 1_024).contains(&taken), "{taken}");
    }
}
