//! Binds TCP listeners, and accepts their connections.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// Connections that the kernel holds until they are accepted. Its own limit (`somaxconn`, 4096) is usually smaller.
const BACKLOG: u32 = 4_096;

/// The pause after a failed accept, for example without free file descriptors, so that the loop does not spin.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Binds a listener.
///
/// # Errors
/// The address cannot be bound.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    // A restarted node can bind its port while old connections are in TIME_WAIT.
    socket.set_reuseaddr(muster_runtime::system::REUSES_ADDRESS)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Waits for the next connection. After a failure it calls `log`, pauses and tries again. Cancel safe.
pub async fn incoming(listener: &TcpListener, log: impl Fn(io::Error)) -> (TcpStream, SocketAddr) {
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) => log(error),
        }
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }
}
