//! Whether the node serves, cheap enough to check for every request.

use muster_runtime::Clock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// How long a positive result is cached. A negative one is not cached.
const CACHED_MS: u64 = 100;

/// Remembers that the node is ready, so that the check is usually one atomic load.
pub struct CachedReadiness {
    began: Instant,
    /// Milliseconds since `began`.
    until_ms: AtomicU64,
}

impl CachedReadiness {
    pub fn new(clock: &Clock) -> Self {
        Self {
            began: clock.now(),
            until_ms: AtomicU64::new(0),
        }
    }

    /// Calls `check_ready`, unless it has just succeeded.
    ///
    /// # Errors
    /// Those of `check_ready`.
    pub fn check<E>(&self, clock: &Clock, check_ready: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        let now_ms = clock.now().saturating_duration_since(self.began).as_millis() as u64;
        if now_ms < self.until_ms.load(Ordering::Relaxed) {
            return Ok(());
        }
        check_ready()?;
        self.until_ms.store(now_ms + CACHED_MS, Ordering::Relaxed);
        Ok(())
    }
}
