//! The settings for drains.

use super::section::section;
use muster_operations::drain_times::CALLER_CACHE_MAX;
use std::time::Duration;

section! {
    /// What [drains](../operations/drains.md) assume about callers. Use the same on all nodes.
    DrainsSettings {
        /// How long the load balancers of callers in Java cache a list: the longest `spring.cloud.loadbalancer.cache.ttl` of your
        /// applications. A drain waits for this time after such a caller has the new list. 0: no caller has a cache.
        caller_cache_ms: u64 = 35_000,
    }
}

impl DrainsSettings {
    pub(super) fn check(&self) -> Option<(&'static str, String)> {
        let rule = || format!("must be at most {}", CALLER_CACHE_MAX.as_millis());
        (self.caller_cache() > CALLER_CACHE_MAX).then(|| ("drains.caller_cache_ms", rule()))
    }

    pub fn caller_cache(&self) -> Duration {
        Duration::from_millis(self.caller_cache_ms)
    }
}
