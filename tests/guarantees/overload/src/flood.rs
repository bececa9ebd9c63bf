//! Opens many connections that do nothing useful.

use crate::http;
use bytes::Bytes;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// Connections that are being opened at the same time.
const OPENING_MAX: usize = 200;
const OPEN_WITHIN: Duration = Duration::from_secs(3);
/// The pause of connections that send one byte after the other.
const BYTE_EVERY: Duration = Duration::from_secs(1);

/// What a connection does after it was opened. Each kind is a third of a flood.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Manner {
    Silent,
    /// Sends the beginning of what the listener expects, and no more.
    Half,
    /// Sends it byte by byte, and never completes it.
    Slow,
}

#[derive(Default)]
struct Counts {
    opened: AtomicUsize,
    /// Connections that were not accepted in time.
    refused: AtomicUsize,
    /// Connections that the node has closed.
    closed: AtomicUsize,
}

/// What happened to the connections of a flood.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Flooded {
    pub(crate) opened: usize,
    pub(crate) refused: usize,
    pub(crate) closed: usize,
}

/// Open connections that do nothing useful. They are closed when this value is dropped.
pub(crate) struct Flood {
    counts: Arc<Counts>,
    _tasks: JoinSet<()>,
}

impl Flood {
    /// Starts to open `connections` connections to an address whose clients begin with `greeting`.
    pub(crate) fn begin(listener: SocketAddr, connections: usize, greeting: &'static [u8]) -> Self {
        let (counts, opening) = (Arc::new(Counts::default()), Arc::new(Semaphore::new(OPENING_MAX)));
        let mut tasks = JoinSet::new();
        for number in 0..connections {
            let (counts, opening) = (counts.clone(), opening.clone());
            let manner = [Manner::Silent, Manner::Half, Manner::Slow][number % 3];
            tasks.spawn(async move {
                let stream = {
                    let _turn = opening.acquire().await;
                    http::open(listener, OPEN_WITHIN).await
                };
                let Ok(mut stream) = stream else {
                    counts.refused.fetch_add(1, Ordering::Relaxed);
                    return;
                };
                counts.opened.fetch_add(1, Ordering::Relaxed);
                stay(&mut stream, manner, greeting).await;
                counts.closed.fetch_add(1, Ordering::Relaxed);
            });
        }
        Self { counts, _tasks: tasks }
    }

    pub(crate) fn so_far(&self) -> Flooded {
        let read = |count: &AtomicUsize| count.load(Ordering::Relaxed);
        Flooded {
            opened: read(&self.counts.opened),
            refused: read(&self.counts.refused),
            closed: read(&self.counts.closed),
        }
    }
}

/// Returns when the node closes the connection.
async fn stay(stream: &mut TcpStream, manner: Manner, greeting: &[u8]) {
    let half = &greeting[..greeting.len() / 2];
    let mut answer = [0; 1_024];
    match manner {
        Manner::Silent => {}
        Manner::Half => drop(stream.write_all(half).await),
        Manner::Slow => {
            let (mut read, mut write) = stream.split();
            let send = async {
                // After the greeting, the bytes are a header that never ends.
                for byte in greeting.iter().copied().chain(std::iter::repeat(b'a')) {
                    if write.write_all(&[byte]).await.is_err() {
                        return;
                    }
                    tokio::time::sleep(BYTE_EVERY).await;
                }
            };
            let receive = async { while matches!(read.read(&mut answer).await, Ok(1..)) {} };
            tokio::select! {
                () = send => {}
                () = receive => {}
            }
            return;
        }
    }
    while matches!(stream.read(&mut answer).await, Ok(1..)) {}
}

/// The beginning of an HTTP request whose last header is not complete.
pub(crate) const HTTP_GREETING: &[u8] =
    b"GET /nacos/v1/ns/instance/list?serviceName=live HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Slow: ";

/// The beginning of an HTTP/2 connection with incomplete settings.
pub(crate) const HTTP2_GREETING: &[u8] =
    b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x06\x04\x00\x00\x00\x00\x00\x00\x04";

/// The complete beginning of an HTTP/2 connection: preface and empty settings.
pub(crate) fn http2_begin() -> Bytes {
    Bytes::from_static(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")
}
