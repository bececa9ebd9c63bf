//! The connections of the peer port, and how much memory their calls may use.
//!
//! A connection is unidentified until a call on it has named this cluster and this member. The first call of every
//! member does so. Unidentified and identified connections are two pools. Each pool limits the number of connections,
//! and the bytes of calls that have arrived and are not yet handled. At the limit of connections the pool closes the
//! oldest one. At the limit of bytes it closes the one that holds most.
//!
//! So a client that connects and sends nothing, or never finishes a message, cannot keep members out: a member is
//! unidentified only for one short call.

use super::handshake::Connection;
use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

/// Largest number of unidentified connections. Each is an open file, and the node keeps 256 files free for purposes
/// other than clients (`server::limits`). A member opens four connections.
pub(super) const UNIDENTIFIED_MAX: usize = 128;
/// Largest number of identified connections. Each member has four, and for a moment those that a network partition left
/// behind.
const IDENTIFIED_MAX: usize = 512;
/// Bytes of unidentified connections. The first call on a connection can be a chunk of a snapshot (512 KiB) or entries
/// of the log (a few MiB).
pub(super) const UNIDENTIFIED_BYTES_MAX: usize = 32 << 20;
/// Bytes of identified connections. Usual calls have at most 1 MiB.
const IDENTIFIED_BYTES_MAX: usize = 256 << 20;

/// All connections of the peer port. Cheap to clone; clones share the connections.
#[derive(Clone)]
pub(super) struct PeerConnections(Arc<Mutex<Connections>>);

struct Connections {
    last_id: u64,
    unidentified: Pool,
    identified: Pool,
    /// Whether the limit was logged. Reset once half of the places are free.
    is_crowded: bool,
}

/// Connections that share limits.
struct Pool {
    connections: BTreeMap<u64, Entry>,
    connections_max: usize,
    /// Sum over all connections.
    bytes: usize,
    bytes_max: usize,
}

struct Entry {
    signal: Arc<CloseSignal>,
    bytes: usize,
}

/// Tells a [`Socket`] to close.
#[derive(Default)]
struct CloseSignal {
    is_set: AtomicBool,
    waker: AtomicWaker,
}

impl Pool {
    fn new(connections_max: usize, bytes_max: usize) -> Self {
        Self {
            connections: BTreeMap::new(),
            connections_max,
            bytes: 0,
            bytes_max,
        }
    }

    /// Adds a connection, and closes the oldest one if there are too many. Returns whether it had to.
    fn add(&mut self, id: u64, entry: Entry) -> bool {
        self.bytes += entry.bytes;
        self.connections.insert(id, entry);
        let is_full = self.connections.len() > self.connections_max;
        if is_full && let Some(oldest) = self.connections.keys().next().copied() {
            self.close(oldest);
        }
        is_full
    }

    fn remove(&mut self, id: u64) -> Option<Entry> {
        let entry = self.connections.remove(&id)?;
        self.bytes -= entry.bytes;
        Some(entry)
    }

    fn close(&mut self, id: u64) {
        if let Some(entry) = self.remove(id) {
            entry.signal.is_set.store(true, Ordering::Release);
            entry.signal.waker.wake();
        }
    }

    /// Reserves bytes for a connection of this pool. To make room it closes the connections that hold most. Returns
    /// `false` if there is no room, because this connection itself holds most.
    fn reserve(&mut self, id: u64, bytes: usize) -> bool {
        while self.connections.contains_key(&id) && self.bytes + bytes > self.bytes_max {
            let largest = self.connections.iter().max_by_key(|(_, entry)| entry.bytes);
            match largest.map(|(id, _)| *id) {
                Some(largest) if largest != id => self.close(largest),
                _ => return false,
            }
        }
        // A closed connection has no entry.
        let Some(entry) = self.connections.get_mut(&id) else {
            return false;
        };
        entry.bytes += bytes;
        self.bytes += bytes;
        true
    }
}

impl Default for PeerConnections {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Connections {
            last_id: 0,
            unidentified: Pool::new(UNIDENTIFIED_MAX, UNIDENTIFIED_BYTES_MAX),
            identified: Pool::new(IDENTIFIED_MAX, IDENTIFIED_BYTES_MAX),
            is_crowded: false,
        })))
    }
}

impl PeerConnections {
    /// Adds an accepted connection, and closes the oldest unidentified one if there are too many.
    pub(super) fn add(&self) -> Arc<PeerConnection> {
        let signal = Arc::<CloseSignal>::default();
        let mut connections = self.0.lock();
        connections.last_id += 1;
        let id = connections.last_id;
        let entry = Entry {
            signal: signal.clone(),
            bytes: 0,
        };
        if connections.unidentified.add(id, entry) {
            if !std::mem::replace(&mut connections.is_crowded, true) {
                tracing::warn!(
                    connections = UNIDENTIFIED_MAX,
                    "too many connections at the peer port are not from members; check who can reach this port"
                );
            }
        } else if connections.unidentified.connections.len() <= UNIDENTIFIED_MAX / 2 {
            connections.is_crowded = false;
        }
        Arc::new(PeerConnection {
            id,
            connections: self.clone(),
            signal,
            is_identified: AtomicBool::new(false),
        })
    }

    #[cfg(test)]
    fn unidentified(&self) -> usize {
        self.0.lock().unidentified.connections.len()
    }
}

impl Connections {
    fn pool_of(&mut self, id: u64) -> &mut Pool {
        if self.identified.connections.contains_key(&id) {
            &mut self.identified
        } else {
            &mut self.unidentified
        }
    }
}

/// One connection of the peer port. Dropping it removes it.
pub(super) struct PeerConnection {
    id: u64,
    connections: PeerConnections,
    signal: Arc<CloseSignal>,
    is_identified: AtomicBool,
}

impl PeerConnection {
    /// Marks the connection as a member's. Called when a call on it has named this cluster and this member.
    pub(super) fn identify(&self) {
        if self.is_identified.swap(true, Ordering::Relaxed) {
            return;
        }
        let mut connections = self.connections.0.lock();
        // A connection that was closed meanwhile stays closed.
        if let Some(entry) = connections.unidentified.remove(self.id) {
            connections.identified.add(self.id, entry);
        }
    }

    /// Reserves room for `bytes` of a call, and returns whether there is room.
    pub(super) fn reserve(&self, bytes: usize) -> bool {
        self.connections.0.lock().pool_of(self.id).reserve(self.id, bytes)
    }

    /// Releases the bytes of a call that was handled.
    pub(super) fn release(&self, bytes: usize) {
        let mut connections = self.connections.0.lock();
        let pool = connections.pool_of(self.id);
        if let Some(entry) = pool.connections.get_mut(&self.id) {
            entry.bytes -= bytes;
            pool.bytes -= bytes;
        }
    }

    /// Waits until the connection is closed to make room for another one. Only one task can wait.
    pub(super) async fn closed(&self) {
        std::future::poll_fn(|context| match self.is_closed(context) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        })
        .await;
    }

    /// Whether the connection is closed. If not, the task is woken by the close.
    fn is_closed(&self, context: &Context<'_>) -> bool {
        self.signal.waker.register(context.waker());
        self.signal.is_set.load(Ordering::Acquire)
    }
}

impl Drop for PeerConnection {
    fn drop(&mut self) {
        self.connections.0.lock().pool_of(self.id).remove(self.id);
    }
}

/// A stream that ends when its [`PeerConnection`] is closed.
pub(super) struct Socket {
    stream: Connection,
    connection: Arc<PeerConnection>,
}

impl Socket {
    pub(super) fn new(stream: Connection, connection: Arc<PeerConnection>) -> Self {
        Self { stream, connection }
    }

    /// Fails once the connection is closed.
    fn check_open(&self, context: &Context<'_>) -> io::Result<()> {
        if self.connection.is_closed(context) {
            return Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "closed to make room for a newer connection",
            ));
        }
        Ok(())
    }
}

impl Connected for Socket {
    type ConnectInfo = Arc<PeerConnection>;

    fn connect_info(&self) -> Arc<PeerConnection> {
        self.connection.clone()
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_open(context)?;
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check_open(context)?;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check_open(context)?;
        Pin::new(&mut self.stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_closed(connection: &PeerConnection) -> bool {
        connection.signal.is_set.load(Ordering::Acquire)
    }

    #[test]
    fn a_new_connection_closes_the_oldest_unidentified_one_and_never_a_members() {
        let connections = PeerConnections::default();
        let member = connections.add();
        member.identify();
        let unidentified: Vec<_> = (0..UNIDENTIFIED_MAX).map(|_| connections.add()).collect();
        assert!(unidentified.iter().all(|connection| !is_closed(connection)));
        let newest = connections.add();
        assert!(is_closed(&unidentified[0]) && !is_closed(&unidentified[1]) && !is_closed(&newest));
        assert!(!is_closed(&member));
        assert_eq!(connections.unidentified(), UNIDENTIFIED_MAX);
        drop((unidentified, newest));
        assert_eq!(connections.unidentified(), 0);
    }

    #[test]
    fn a_closed_connection_cannot_identify_itself() {
        let connections = PeerConnections::default();
        let first = connections.add();
        let _others: Vec<_> = (0..UNIDENTIFIED_MAX).map(|_| connections.add()).collect();
        first.identify();
        assert!(is_closed(&first) && !first.reserve(1));
    }

    #[test]
    fn bytes_of_unidentified_connections_are_bounded_and_released() {
        let connections = PeerConnections::default();
        let (member, greedy, other) = (connections.add(), connections.add(), connections.add());
        member.identify();
        assert!(greedy.reserve(UNIDENTIFIED_BYTES_MAX));
        assert!(!greedy.reserve(1), "this connection holds the most bytes itself");
        assert!(
            member.reserve(2 * UNIDENTIFIED_BYTES_MAX),
            "members have a limit of their own"
        );
        assert!(other.reserve(1_000));
        assert!(is_closed(&greedy) && !is_closed(&other), "the largest one is closed");
        other.release(1_000);
        assert!(other.reserve(UNIDENTIFIED_BYTES_MAX));
        drop(other);
        assert_eq!(connections.0.lock().unidentified.bytes, 0);
    }

    #[test]
    fn identifying_a_connection_moves_its_bytes_to_the_other_limit() {
        let connections = PeerConnections::default();
        let connection = connections.add();
        assert!(connection.reserve(UNIDENTIFIED_BYTES_MAX));
        connection.identify();
        assert!(connections.add().reserve(UNIDENTIFIED_BYTES_MAX));
        connection.release(UNIDENTIFIED_BYTES_MAX);
        assert_eq!(connections.0.lock().identified.bytes, 0);
    }

    /// Found by a test attack: 25 connections that claimed to be a member held 1.5 GiB.
    #[test]
    fn bytes_of_identified_connections_are_bounded_too() {
        let connections = PeerConnections::default();
        let members: Vec<_> = (0..25).map(|_| connections.add()).collect();
        members.iter().for_each(|connection| connection.identify());
        for connection in &members {
            connection.reserve(64 << 20);
            assert!(connections.0.lock().identified.bytes <= IDENTIFIED_BYTES_MAX);
        }
        assert!(
            !is_closed(&members[24]),
            "the connections that hold most are closed first"
        );
    }

    #[test]
    fn connections_of_members_are_bounded() {
        let connections = PeerConnections::default();
        let members: Vec<_> = (0..=IDENTIFIED_MAX)
            .map(|_| {
                let connection = connections.add();
                connection.identify();
                connection
            })
            .collect();
        assert!(is_closed(&members[0]) && !is_closed(&members[1]));
    }
}
