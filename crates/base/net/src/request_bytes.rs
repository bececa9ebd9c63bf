//! Limits the memory of requests that have not arrived completely or have no response yet.

use muster_runtime::{Full, Permit, Quota};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Requests up to this length take nothing from the quota. Almost all are shorter.
const UNCOUNTED_BYTES_MAX: usize = 8 * 1_024;

/// The bytes that a client has sent since its last response.
pub struct RequestBytes {
    quota: Arc<Quota>,
    source: IpAddr,
    received: AtomicUsize,
    counted: Mutex<Reservation>,
}

#[derive(Default)]
struct Reservation {
    permit: Option<Permit>,
    refused: Option<Full>,
}

impl RequestBytes {
    pub fn new(quota: Arc<Quota>, source: IpAddr) -> Self {
        Self {
            quota,
            source,
            received: AtomicUsize::new(0),
            counted: Mutex::default(),
        }
    }

    /// Why the rest of the request was not read.
    pub fn refused(&self) -> Option<Full> {
        self.counted.lock().refused
    }

    /// Records that the client has its response. Its next request begins.
    pub fn responded(&self) {
        if self.received.swap(0, Ordering::Relaxed) > UNCOUNTED_BYTES_MAX {
            *self.counted.lock() = Reservation::default();
        }
    }

    /// Counts more bytes of the current request, which can also be those of its decompressed body. Returns whether there is room.
    pub fn receive(&self, bytes: usize) -> bool {
        let received = self.received.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if received <= UNCOUNTED_BYTES_MAX {
            return true;
        }
        let counted = &mut *self.counted.lock();
        let taken = match &mut counted.permit {
            Some(permit) => permit.grow(bytes),
            none => self
                .quota
                .take(self.source, received)
                .map(|permit| *none = Some(permit)),
        };
        counted.refused = counted.refused.or(taken.err());
        counted.refused.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_stream::ClientStream;
    use muster_runtime::SourceShare;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn a_long_request_is_cut_when_the_quota_is_used_up_and_a_short_one_is_not() {
        let quota = Quota::new(100_000, &SourceShare::default());
        let of = |source: u8| RequestBytes::new(quota.clone(), IpAddr::from([10, 0, 0, source]));
        let (greedy, other, short) = (of(1), of(2), of(1));
        let read = async |bytes: &RequestBytes, length: usize| {
            let (mut client, server) = tokio::io::duplex(1 << 20);
            client.write_all(&vec![7; length]).await.unwrap();
            drop(client);
            let mut received = Vec::new();
            let mut server = ClientStream::new(server, bytes);
            server.read_to_end(&mut received).await.unwrap();
            received.len()
        };
        assert!(read(&greedy, 90_000).await <= 50_000, "half belongs to the others");
        assert_eq!(greedy.refused(), Some(Full::Source));
        assert_eq!(read(&other, 40_000).await, 40_000);
        assert_eq!(read(&short, UNCOUNTED_BYTES_MAX).await, UNCOUNTED_BYTES_MAX);
        greedy.responded();
        assert_eq!(greedy.refused(), None);
        assert_eq!(read(&greedy, 40_000).await, 40_000);
        drop((greedy, other));
        assert_eq!(quota.used(), 0);
    }
}
