//! Runs requests that read many services one after the other, so that they delay no other request.
//!
//! Also counts the long responses to all requests. A client that asks for many and reads none is refused.

use crate::code::Code;
use crate::failure::Failure;
use crate::metrics::HTTP_REFUSED;
use crate::reply::Reply;
use bytes::Bytes;
use hyper::StatusCode;
use muster_net::fair_queue::{FairQueue, QueueError, QueuePermit};
use muster_runtime::{Full, Permit, Quota, SourceShare};
use std::net::IpAddr;
use std::sync::Arc;

/// The bytes of long responses that clients have not read yet.
pub const UNREAD_BYTES_MAX: usize = 256 << 20;
/// The same for responses whose bytes are also in a cache. Only the share of each source is limited, and not the total.
pub const UNREAD_CACHED_BYTES_MAX: usize = 1 << 30;
/// Shorter responses are not counted.
const COUNTED_BYTES_MIN: usize = 64 * 1_024;

pub struct Listings {
    pub fair_queue: FairQueue,
    /// The requests for which all members collect long lists.
    asking: FairQueue,
    unread_bytes: Arc<Quota>,
    unread_cached_bytes: Arc<Quota>,
}

impl Listings {
    pub(crate) fn new(share: &SourceShare) -> Self {
        Self {
            fair_queue: FairQueue::new(share),
            asking: FairQueue::new(share),
            unread_bytes: Quota::new(UNREAD_BYTES_MAX, share).watched_as("unread_http_bytes"),
            unread_cached_bytes: Quota::new(UNREAD_CACHED_BYTES_MAX, share),
        }
    }

    /// Calls `handle` when it is the turn of this request.
    pub async fn run(&self, source: IpAddr, handle: impl FnOnce() -> Result<Reply, Failure>) -> Result<Reply, Failure> {
        self.in_turn(source, handle).await?
    }

    /// Does `work` when it is the turn of this request.
    pub async fn in_turn<T>(&self, source: IpAddr, work: impl FnOnce() -> T) -> Result<T, Failure> {
        self.fair_queue.run(source, work).await.map_err(refused)
    }

    /// Waits until this request may ask all members for long lists. The next request may ask when the returned value is dropped.
    pub async fn turn_to_ask(&self, source: IpAddr) -> Result<QueuePermit<'_>, Failure> {
        self.asking.take(source).await.map_err(refused)
    }

    /// Counts a long response until its last copy is dropped. Bytes that a cache or another response holds, too, are not counted, and
    /// nothing is counted twice.
    pub fn count(&self, source: IpAddr, body: Bytes) -> Result<Bytes, Failure> {
        // `is_unique` is false for `Counted` bytes, too.
        if body.len() < COUNTED_BYTES_MIN || !body.is_unique() {
            return Ok(body);
        }
        let permit = self.unread_bytes.take(source, body.len());
        let permit = permit.map_err(|_| refused(QueueError))?;
        Ok(metered(body, permit))
    }

    /// Counts a long list that the cache of its service holds, too. When the service changes, only the responses hold the list, so a
    /// client that reads slowly could keep any number of old ones in memory.
    ///
    /// The total does not matter, because all clients that ask between two changes share the bytes. [`Listings::count`] counts a list
    /// for which the cache had no room.
    pub fn count_cached(&self, source: IpAddr, body: Bytes) -> Result<Bytes, Failure> {
        if body.len() < COUNTED_BYTES_MIN || body.is_unique() {
            return Ok(body);
        }
        let mut permit = self.unread_cached_bytes.permit(source);
        if permit.reached() == Some(Full::Source) {
            return Err(refused(QueueError));
        }
        permit.grow_anyway(body.len());
        Ok(metered(body, permit))
    }
}

/// The failure of a request that has got no turn.
pub fn refused(error: QueueError) -> Failure {
    HTTP_REFUSED.with_label_values(&["listings"]).inc();
    Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, error.to_string())
}

/// Returns bytes that hold `permit` until their last copy is dropped.
pub(crate) fn metered(body: Bytes, permit: Permit) -> Bytes {
    Bytes::from_owner(MeteredBody { body, _permit: permit })
}

/// A response that counts until it is sent.
struct MeteredBody {
    body: Bytes,
    _permit: Permit,
}

impl AsRef<[u8]> for MeteredBody {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_responses_that_nobody_reads_are_limited() {
        let listings = Listings::new(&SourceShare::default());
        let count = |source: [u8; 4], body: Bytes| listings.count(source.into(), body);
        let ask = |source, length: usize| count(source, vec![0; length].into());
        let unread = ask([10, 0, 0, 1], UNREAD_BYTES_MAX / 2).unwrap();
        assert!(ask([10, 0, 0, 1], COUNTED_BYTES_MIN).is_err());
        assert!(ask([10, 0, 0, 1], COUNTED_BYTES_MIN - 1).is_ok());
        assert!(ask([10, 0, 0, 2], COUNTED_BYTES_MIN).is_ok());
        let cached = Bytes::from(vec![0; COUNTED_BYTES_MIN]);
        assert!(count([10, 0, 0, 1], cached.clone()).is_ok());
        let unread = count([10, 0, 0, 1], unread).expect("it is counted already");
        drop(unread);
        assert!(ask([10, 0, 0, 1], COUNTED_BYTES_MIN).is_ok());
    }

    #[test]
    fn a_source_that_reads_no_cached_lists_gets_no_more_and_others_do() {
        let listings = Listings::new(&SourceShare::default());
        let list = Bytes::from(vec![0; UNREAD_CACHED_BYTES_MAX / 8]);
        let ask = |source: [u8; 4]| listings.count_cached(source.into(), list.clone());
        let unread = [(); 4].map(|()| ask([10, 0, 0, 1]).unwrap());
        assert!(ask([10, 0, 0, 1]).is_err());
        let others: Vec<_> = (2..20).map(|host| ask([10, 0, 0, host]).unwrap()).collect();
        drop(unread);
        assert!(ask([10, 0, 0, 1]).is_ok());
        drop(others);
        assert_eq!(listings.unread_cached_bytes.used(), 0);
    }
}
