//! Limits the memory of requests that have not arrived completely or have no response yet.

use muster_runtime::{Full, Permit, Quota};
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::OwnedSemaphorePermit;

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
    exemption: Option<OwnedSemaphorePermit>,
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

    /// Stops counting the current request, and holds `turn` until its response. The caller limits its length.
    pub fn exempt(&self, turn: OwnedSemaphorePermit) {
        // So that `responded` ends the exemption, however little arrives.
        self.received.fetch_add(UNCOUNTED_BYTES_MAX + 1, Ordering::Relaxed);
        self.counted.lock().exemption = Some(turn);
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
        if counted.exemption.is_some() {
            return counted.refused.is_none();
        }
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

    #[test]
    fn an_exemption_ends_with_its_request() {
        let bytes = RequestBytes::new(Quota::new(100_000, &SourceShare::default()), [10, 0, 0, 1].into());
        let turn = Arc::new(tokio::sync::Semaphore::new(1));
        for length in [0, 200_000] {
            bytes.exempt(turn.clone().try_acquire_owned().unwrap());
            assert!(bytes.receive(length));
            bytes.responded();
        }
        assert!(!bytes.receive(200_000));
    }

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
