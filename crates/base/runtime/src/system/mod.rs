//! Everything that differs between operating systems. `unix.rs` and `windows.rs` have the same functions.
//!
//! Rust's `sync_data` and `sync_all` reach the disk on each system: they call `fdatasync` or `fsync` on Linux, `F_FULLFSYNC` on macOS, and
//! `FlushFileBuffers` on Windows.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub use unix::*;
#[cfg(windows)]
pub use windows::*;

/// Only on Linux can a socket that listens at all addresses choose the source of a datagram.
#[cfg(not(target_os = "linux"))]
#[allow(clippy::unnecessary_wraps, reason = "the same signatures as on Linux")]
pub mod datagrams {
    use std::io;
    use std::net::{IpAddr, SocketAddr, UdpSocket};

    /// Makes [`receive`] return the local address.
    ///
    /// # Errors
    /// Those of the socket.
    pub fn report_destinations(_: &UdpSocket) -> io::Result<()> {
        Ok(())
    }

    /// Returns the length, the sender, and the local address if it is known.
    ///
    /// # Errors
    /// Those of the socket.
    pub fn receive(socket: &UdpSocket, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr, Option<IpAddr>)> {
        let (bytes, sender) = socket.recv_from(buffer)?;
        Ok((bytes, sender, None))
    }

    /// Sends from the local address `source`.
    ///
    /// # Errors
    /// Those of the socket.
    pub fn send(socket: &UdpSocket, datagram: &[u8], _: IpAddr, target: SocketAddr) -> io::Result<usize> {
        socket.send_to(datagram, target)
    }
}
