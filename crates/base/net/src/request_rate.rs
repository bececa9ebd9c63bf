//! Limits how many requests the clients of one address send in a second.

use muster_model::Networks;
use muster_runtime::{Clock, Source, SourceShare};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Requests are counted from zero again after this time.
const PERIOD: Duration = Duration::from_secs(1);

/// Largest number of sources that are counted in one period. They take some 2 MiB. Requests of further sources are not
/// limited.
const SOURCES_MAX: usize = 65_536;

/// The requests of one listener, counted for each source.
pub struct RequestRate {
    clock: Clock,
    /// The most requests of a source in one period. 0: no limit.
    max: u32,
    exempt: Networks,
    counted: Mutex<Window>,
}

#[derive(Default)]
struct Window {
    since: Option<Instant>,
    by_source: HashMap<Source, u32>,
}

impl RequestRate {
    pub fn new(share: &SourceShare, clock: Clock) -> Self {
        Self {
            clock,
            max: share.requests_per_second_max,
            exempt: share.exempt.clone(),
            counted: Mutex::default(),
        }
    }

    /// Counts a request. Returns whether its source may send it now. Without a limit it costs one comparison.
    pub fn allows(&self, source: IpAddr) -> bool {
        if self.max == 0 || self.exempt.contain(source) {
            return true;
        }
        let (source, now) = (Source::from(source), self.clock.now());
        let counted = &mut *self.counted.lock();
        let is_new_period = |since: Instant| now.saturating_duration_since(since) >= PERIOD;
        if counted.since.is_none_or(is_new_period) {
            counted.since = Some(now);
            counted.by_source.clear();
        }
        if counted.by_source.len() >= SOURCES_MAX && !counted.by_source.contains_key(&source) {
            return true;
        }
        let requests = counted.by_source.entry(source).or_default();
        let is_allowed = *requests < self.max;
        *requests += u32::from(is_allowed);
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rate(requests_per_second_max: u32) -> RequestRate {
        let share = SourceShare {
            requests_per_second_max,
            ..SourceShare::default()
        };
        RequestRate::new(&share, Clock::manual(0))
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_that_sends_too_much_waits_for_the_next_second_and_others_do_not() {
        let rate = rate(2);
        let ask = |last: u8| rate.allows([10, 0, 0, last].into());
        assert_eq!([ask(1), ask(1), ask(1), ask(2)], [true, true, false, true]);
        tokio::time::advance(PERIOD / 2).await;
        assert!(!ask(1));
        tokio::time::advance(PERIOD / 2).await;
        assert_eq!([ask(1), ask(1), ask(1)], [true, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn exempt_networks_and_nodes_without_a_limit_count_nothing() {
        let (limited, unlimited) = (rate(1), rate(0));
        for _ in 0..3 {
            assert!(limited.allows([127, 0, 0, 1].into()));
            assert!(unlimited.allows([10, 0, 0, 1].into()));
        }
        assert!(limited.counted.lock().by_source.is_empty() && unlimited.counted.lock().by_source.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn the_memory_for_counts_is_limited() {
        let rate = rate(1);
        for source in 0..=SOURCES_MAX as u32 {
            assert!(rate.allows(std::net::Ipv4Addr::from(0x0a00_0000 + source).into()));
        }
        assert_eq!(rate.counted.lock().by_source.len(), SOURCES_MAX);
    }
}
