//! The socket of a connection, which sends small writes together.
//!
//! The HTTP/2 library flushes after each message of more than 256 bytes. The status of a call would then need a second system call and a
//! second packet, and the client would wake up twice.

use muster_net::client_stream::Discard;
use parking_lot::Mutex;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Limit on the bytes that are held back. Larger writes go to the stream without a copy.
const HELD_BYTES_MAX: usize = 8 * 1_024;
/// Room for the status that follows a message.
const STATUS_BYTES: usize = 64;

/// A stream that holds back small writes until [`Socket::poll_send`] or its shutdown. A flush does nothing.
pub(crate) struct Socket<S>(Arc<Mutex<Shared<S>>>);

struct Shared<S> {
    stream: S,
    /// Freed when it is sent, so that an idle connection has no buffer.
    held: Vec<u8>,
}

impl<S> Socket<S> {
    /// Returns two handles to the stream: one for the protocol, and one for the task that polls it.
    pub(crate) fn pair(stream: S) -> (Self, Self) {
        let held = Vec::new();
        let shared = Arc::new(Mutex::new(Shared { stream, held }));
        (Self(Arc::clone(&shared)), Self(shared))
    }
}

impl<S: AsyncWrite + Unpin> Socket<S> {
    /// Sends and flushes all that was written.
    pub(crate) fn poll_send(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut shared = self.0.lock();
        ready!(shared.poll_write_held(context))?;
        Pin::new(&mut shared.stream).poll_flush(context)
    }
}

impl<S: AsyncWrite + Unpin> Shared<S> {
    fn poll_write_held(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.held.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.held))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written if written == self.held.len() => self.held = Vec::new(),
                written => drop(self.held.drain(..written)),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: Discard> Discard for Socket<S> {
    fn discard_unread(&self) {
        self.0.lock().stream.discard_unread();
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Socket<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Socket<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let (mut shared, bytes) = (self.0.lock(), parts.iter().map(|part| part.len()).sum::<usize>());
        if shared.held.len() + bytes > HELD_BYTES_MAX {
            ready!(shared.poll_write_held(context))?;
            return Pin::new(&mut shared.stream).poll_write_vectored(context, parts);
        }
        if shared.held.is_empty() {
            shared.held.reserve(bytes + STATUS_BYTES);
        }
        parts.iter().for_each(|part| shared.held.extend_from_slice(part));
        Poll::Ready(Ok(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.0.lock().stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_send(context))?;
        Pin::new(&mut self.0.lock().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use std::future::poll_fn;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    #[tokio::test]
    async fn a_message_and_its_status_are_sent_together_even_if_the_protocol_flushes_between_them() {
        let (near, mut far) = duplex(HELD_BYTES_MAX);
        let (mut protocol, task) = Socket::pair(near);
        for part in ["message", " status"] {
            protocol.write_all(part.as_bytes()).await.unwrap();
            protocol.flush().await.unwrap();
        }
        let mut read = Vec::new();
        assert!(far.read_buf(&mut read).now_or_never().is_none());
        poll_fn(|context| task.poll_send(context)).await.unwrap();
        far.read_buf(&mut read).await.unwrap();
        assert_eq!(read, b"message status");
        assert_eq!(task.0.lock().held.capacity(), 0);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_small_and_large_writes_in_order_and_all_of_them_before_the_end() {
        let (near, mut far) = duplex(100);
        let (mut protocol, _task) = Socket::pair(near);
        let sizes = [300, HELD_BYTES_MAX + 1, 7, HELD_BYTES_MAX - 7, 1, 250];
        let parts: Vec<Vec<u8>> = sizes.map(|size| (0..size).map(|at| (at % 251) as u8).collect()).into();
        let writing = async {
            for part in &parts {
                protocol.write_all(part).await.unwrap();
            }
            protocol.shutdown().await.unwrap();
        };
        let mut read = Vec::new();
        tokio::join!(writing, far.read_to_end(&mut read)).1.unwrap();
        assert_eq!(read, parts.concat());
    }

    #[tokio::test]
    async fn writes_wait_at_the_limit_if_the_client_reads_nothing() {
        let (near, _far) = duplex(100);
        let (mut protocol, _task) = Socket::pair(near);
        let accepted = (0..1_000).take_while(|_| protocol.write_all(&[0; 100]).now_or_never().is_some());
        assert_eq!(accepted.count(), HELD_BYTES_MAX / 100);
    }
}
