//! What a client has learnt about one instance.

use crate::endpoint::Endpoint;
use crate::health::Health;
use crate::latency::Latency;
use crate::statistics::Counters;
use http::Uri;
use http::uri::{Authority, InvalidUri, InvalidUriParts, Scheme};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;

/// The longest time for which one unanswered call keeps others away from an instance that was slow. A stream can stay without an
/// answer for hours.
pub(crate) const TRIAL_MAX: Duration = Duration::from_secs(10);
/// How often to find out whether an instance without answers can still be reached.
pub(crate) const CHECK_EVERY: Duration = Duration::from_secs(1);

/// One instance of a service, with everything that was measured at it.
#[derive(Debug)]
pub(crate) struct Instance {
    pub(crate) address: Authority,
    pub(crate) latency: Latency,
    /// The calls whose answers are not completely read.
    pub(crate) in_flight: AtomicU32,
    /// The calls whose answers have not begun.
    pub(crate) unanswered: AtomicU32,
    /// When the newest call began, in milliseconds.
    begun: AtomicU64,
    /// The number of answers, whatever they said. It starts again after 2^32.
    pub(crate) answers: AtomicU32,
    pub(crate) counters: Counters,
    pub(crate) health: Mutex<Health>,
    /// In milliseconds. A copy of what `health` decided, which can be read without a lock.
    ejected_until: AtomicU64,
    /// When the next check is allowed, in milliseconds.
    next_check: AtomicU64,
    /// When a check has last found that the instance cannot be reached.
    pub(crate) lost_at: watch::Sender<Option<Duration>>,
}

impl Instance {
    /// # Errors
    /// Fails if the host is neither an address nor a host name.
    pub(crate) fn new(endpoint: &Endpoint, latency: Latency) -> Result<Self, InvalidUri> {
        let Endpoint { host, port, .. } = endpoint;
        let is_ipv6 = host.contains(':') && !host.starts_with('[');
        let address = if is_ipv6 {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        };
        Ok(Self {
            address: address.parse()?,
            latency,
            in_flight: AtomicU32::new(0),
            unanswered: AtomicU32::new(0),
            begun: AtomicU64::new(0),
            answers: AtomicU32::new(0),
            counters: Counters::default(),
            health: Mutex::default(),
            ejected_until: AtomicU64::new(0),
            next_check: AtomicU64::new(0),
            lost_at: watch::Sender::new(None),
        })
    }

    /// Adds the address of this instance to `path`.
    pub(crate) fn uri(&self, path: &Uri) -> Result<Uri, InvalidUriParts> {
        let mut parts = path.clone().into_parts();
        parts.scheme = Some(Scheme::HTTP);
        parts.authority = Some(self.address.clone());
        Uri::from_parts(parts)
    }

    /// Notes that a call begins.
    pub(crate) fn begin(&self, now: Duration) {
        self.begun.store(now.as_millis() as u64, Ordering::Relaxed);
        self.unanswered.fetch_add(1, Ordering::Relaxed);
    }

    /// Says whether a call will soon tell how quick the instance is.
    pub(crate) fn is_tried(&self, now: Duration) -> bool {
        let begun = Duration::from_millis(self.begun.load(Ordering::Relaxed));
        self.unanswered.load(Ordering::Relaxed) > 0 && now.saturating_sub(begun) < TRIAL_MAX
    }

    /// Says whether the caller should find out if the instance can still be reached. Others need not do that for a while then.
    pub(crate) fn begin_check(&self, now: Duration) -> bool {
        let (now_ms, due_ms) = (now.as_millis() as u64, self.next_check.load(Ordering::Relaxed));
        let next_ms = now_ms + CHECK_EVERY.as_millis() as u64;
        let relaxed = Ordering::Relaxed;
        now_ms >= due_ms
            && self
                .next_check
                .compare_exchange(due_ms, next_ms, relaxed, relaxed)
                .is_ok()
    }

    /// The time until which the instance gets no calls. It can be over.
    pub(crate) fn ejected_until(&self) -> Duration {
        Duration::from_millis(self.ejected_until.load(Ordering::Relaxed))
    }

    pub(crate) fn eject_until(&self, until: Duration) {
        self.ejected_until.store(until.as_millis() as u64, Ordering::Relaxed);
    }

    pub(crate) fn is_ejected(&self, now: Duration) -> bool {
        now < self.ejected_until()
    }
}
