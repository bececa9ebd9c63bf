//! Counts responses that clients have not read yet.
//!
//! HTTP/2 keeps a response until the client has room for it. A client could request a hundred lists on each of its connections and
//! read none.

use muster_runtime::{Full, Permit, Quota, SourceShare};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Unread bytes of one connection after which further calls are refused. One more response may exceed it.
const CONNECTION_BYTES_MAX: usize = 32 << 20;

/// Unread bytes of all connections. Beyond it, only connections with many unread bytes are refused. A source that has used its share
/// gets no more on any connection.
const BYTES_MAX: usize = 512 << 20;

/// Fewer unread bytes of a connection do not count in the total, so that the usual short responses cost next to nothing.
const COUNTED_BYTES_MIN: usize = 16 * 1_024;

/// The unread responses of one connection.
#[derive(Debug)]
pub(crate) struct UnreadResponses {
    /// A lock, because a response is dropped by whichever task has it last.
    own: Arc<Mutex<Own>>,
}

#[derive(Debug)]
struct Own {
    bytes: usize,
    /// What the connection has taken from the total of all connections.
    permit: Permit,
    /// Number and time of unread responses, oldest first. Responses that were sent while the bytes did not count in the total are not
    /// here. At most as many as a connection may have calls.
    unread: VecDeque<(u64, Instant)>,
    last: u64,
}

impl Own {
    /// The bytes that count in the total.
    fn counted(&self) -> usize {
        if self.bytes < COUNTED_BYTES_MIN { 0 } else { self.bytes }
    }
}

impl UnreadResponses {
    /// Creates the limit of all connections.
    pub(crate) fn total(share: &SourceShare) -> Arc<Quota> {
        Quota::new(BYTES_MAX, share).watched_as("unread_grpc_bytes")
    }

    /// Creates the counter of one connection.
    pub(crate) fn new(total: &Arc<Quota>, source: IpAddr) -> Self {
        let own = Own {
            bytes: 0,
            permit: total.permit(source),
            unread: VecDeque::new(),
            last: 0,
        };
        Self {
            own: Arc::new(Mutex::new(own)),
        }
    }

    /// Whether another call of this connection may be answered.
    pub(crate) fn has_room(&self) -> bool {
        let own = self.own.lock();
        match own.permit.reached() {
            None => own.bytes < CONNECTION_BYTES_MAX,
            Some(Full::Total) => own.counted() == 0,
            Some(Full::Source) => false,
        }
    }

    /// Returns how long the oldest response in `unread` has been unread.
    pub(crate) fn unread_for(&self, now: Instant) -> Duration {
        let own = self.own.lock();
        let oldest = own.unread.front();
        oldest.map_or(Duration::ZERO, |(_, since)| now.saturating_duration_since(*since))
    }

    /// Counts a response of this length as unread until the returned value is dropped.
    pub(crate) fn count(&self, bytes: usize, now: Instant) -> Unread {
        let mut own = self.own.lock();
        let before = own.counted();
        own.bytes += bytes;
        own.last += 1;
        let (number, counted) = (own.last, own.counted());
        if counted > 0 {
            own.permit.grow_anyway(counted - before);
            own.unread.push_back((number, now));
        }
        drop(own);
        Unread {
            bytes,
            number,
            own: self.own.clone(),
        }
    }

    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        self.own.lock().bytes
    }
}

/// A response that counts as unread until this value is dropped.
pub(crate) struct Unread {
    bytes: usize,
    number: u64,
    own: Arc<Mutex<Own>>,
}

impl Drop for Unread {
    fn drop(&mut self) {
        let mut own = self.own.lock();
        let before = own.counted();
        own.bytes -= self.bytes;
        let returned = before - own.counted();
        own.permit.shrink(returned);
        own.unread.retain(|(number, _)| *number != self.number);
        if own.unread.is_empty() {
            // Frees the capacity.
            own.unread = VecDeque::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    /// Creates the counter of a connection from this host of 10.0.0.0/24.
    fn connection(total: &Arc<Quota>, host: u8) -> UnreadResponses {
        UnreadResponses::new(total, [10, 0, 0, host].into())
    }

    fn total() -> Arc<Quota> {
        UnreadResponses::total(&SourceShare::default())
    }

    #[test]
    fn a_connection_with_too_many_unread_responses_is_refused_and_others_are_not() {
        let (total, now) = (total(), Clock::system().now());
        let (one, other) = (connection(&total, 1), connection(&total, 1));
        let mut held = Vec::new();
        while one.has_room() {
            held.push(one.count(8 << 20, now));
        }
        assert_eq!(held.len(), 4);
        assert!(other.has_room());
        held.pop();
        assert!(one.has_room());
    }

    #[test]
    fn the_total_limit_refuses_only_clients_with_unread_responses() {
        let (total, now) = (total(), Clock::system().now());
        let slow = connection(&total, 1);
        let slow_answer = slow.count(COUNTED_BYTES_MIN, now);
        let held: Vec<_> = (2..18)
            .map(|host| connection(&total, host).count(32 << 20, now))
            .collect();
        assert!(!slow.has_room());
        assert!(connection(&total, 1).has_room());
        drop(held);
        assert!(slow.has_room());
        drop(slow_answer);
        assert_eq!(total.used(), 0);
    }

    #[test]
    fn a_source_with_many_connections_cannot_use_the_whole_limit() {
        let (total, now) = (total(), Clock::system().now());
        let mut held = Vec::new();
        while connection(&total, 1).has_room() {
            held.push(connection(&total, 1).count(32 << 20, now));
        }
        assert_eq!(held.len(), 8);
        assert!(connection(&total, 2).has_room());
        held.pop();
        assert!(connection(&total, 1).has_room());
    }

    #[test]
    fn many_short_unread_responses_count_as_much_as_a_long_one() {
        let (total, now) = (total(), Clock::system().now());
        let client = connection(&total, 1);
        let first = client.count(COUNTED_BYTES_MIN / 2, now);
        assert_eq!(
            total.used(),
            0,
            "a client with one short response takes nothing from others"
        );
        let others: Vec<_> = (1..100).map(|_| client.count(COUNTED_BYTES_MIN / 2, now)).collect();
        assert_eq!(total.used(), 50 * COUNTED_BYTES_MIN);
        drop(others);
        assert_eq!((total.used(), client.bytes()), (0, COUNTED_BYTES_MIN / 2));
        drop(first);
        assert_eq!(client.bytes(), 0);
    }

    #[test]
    fn the_oldest_response_says_how_long_a_client_has_read_nothing() {
        let (client, start) = (connection(&total(), 1), Clock::system().now());
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(client.unread_for(at(9)), Duration::ZERO);
        let first = client.count(COUNTED_BYTES_MIN, at(10));
        let second = client.count(COUNTED_BYTES_MIN, at(20));
        assert_eq!(client.unread_for(at(30)), Duration::from_secs(20));
        drop(first);
        assert_eq!(client.unread_for(at(30)), Duration::from_secs(10));
        drop(second);
        assert_eq!(client.unread_for(at(30)), Duration::ZERO);
    }
}
