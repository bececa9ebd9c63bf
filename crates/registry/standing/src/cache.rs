//! The last standing, so that a request need not gather the facts.

use crate::standing::Standing;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

const CACHED_MS: u64 = 100;

/// Remembers a standing in which the node serves. No request is refused because of an old answer.
pub struct Cache {
    began: Instant,
    /// The lowest byte is the index in [`Standing::ALL`]. The rest is the end of the entry, in milliseconds since `began`.
    entry: AtomicU64,
}

impl Cache {
    pub fn new(now: Instant) -> Self {
        Self {
            began: now,
            entry: AtomicU64::new(0),
        }
    }

    /// Returns the remembered standing, or else that of `derive`.
    pub fn get(&self, now: Instant, derive: impl FnOnce() -> Standing) -> Standing {
        let now_ms = now.saturating_duration_since(self.began).as_millis() as u64;
        let entry = self.entry.load(Ordering::Relaxed);
        if now_ms < entry >> u8::BITS {
            return Standing::ALL[usize::from(entry as u8)];
        }
        let standing = derive();
        if standing.conduct().serves() {
            let entry = ((now_ms + CACHED_MS) << u8::BITS) | standing as u64;
            self.entry.store(entry, Ordering::Relaxed);
        }
        standing
    }

    pub fn clear(&self) {
        self.entry.store(0, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;
    use std::time::Duration;

    #[test]
    fn only_a_standing_that_serves_is_remembered_and_only_for_a_moment() {
        let start = Clock::system().now();
        for first in Standing::ALL {
            let cache = Cache::new(start);
            assert_eq!(cache.get(start, || first), first);
            let after = |ms| cache.get(start + Duration::from_millis(ms), || Standing::Unfit);
            let expected = if first.conduct().serves() {
                first
            } else {
                Standing::Unfit
            };
            assert_eq!(after(CACHED_MS - 1), expected);
            assert_eq!(after(CACHED_MS), Standing::Unfit);
        }
    }
}
