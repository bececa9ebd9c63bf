//! Remembers the clients that ask for lists without subscribing. They learn of a change only when they ask again.

use muster_model::ServiceKey;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// How many requests of a client are remembered.
pub const POLLS_KEPT: usize = 16;
/// Every client that polls has asked after this time. Eureka's clients and APISIX ask every 30 s, and an answer takes a moment.
pub const POLL: Duration = Duration::from_secs(32);
/// A client is forgotten after this time without a request. By default, a drain waits as long, and then still names the client.
const KEPT: Duration = Duration::from_secs(120);
const SHARDS: usize = 16;
/// For each shard. An entry takes about 350 bytes, and at most 650.
const POLLERS_MAX: usize = 4_096;
/// What is kept of the texts that a client sends, in characters.
const TEXT_CHARS_MAX: usize = 64;

/// The requests for one service with the same source address, user agent and cluster filter. They can be those of several processes.
#[derive(Clone, Debug)]
pub struct Poller {
    pub source: IpAddr,
    pub agent: Box<str>,
    pub clusters: Box<str>,
    /// Since then, it has never paused for longer than [`POLL`].
    pub since: Instant,
    /// A long pause of the last [`POLL`]. With many processes, it can lie before the requests that are remembered.
    pub pause: Duration,
    paused_until: Instant,
    last: Instant,
    /// The milliseconds between the requests, the newest first. `u32::MAX` where there was none.
    gaps_ms: [u32; POLLS_KEPT - 1],
}

impl Poller {
    /// The times of the last requests, the newest first.
    pub fn times(&self) -> impl Iterator<Item = Instant> {
        let gaps = self.gaps_ms.iter().take_while(|ms| **ms < u32::MAX);
        let earlier = gaps.scan(self.last, |time, ms| {
            *time = time.checked_sub(Duration::from_millis((*ms).into()))?;
            Some(*time)
        });
        std::iter::once(self.last).chain(earlier)
    }

    fn asked(&mut self, now: Instant) {
        let gap = now.saturating_duration_since(self.last);
        if gap > POLL {
            (self.since, self.pause) = (now, Duration::ZERO);
        } else if gap >= self.pause / 2 || now > self.paused_until + POLL {
            (self.pause, self.paused_until) = (gap, now);
        }
        // Rounded up, because a request must never look later than it was.
        let gap_ms = gap.as_micros().div_ceil(1_000);
        self.gaps_ms.copy_within(..POLLS_KEPT - 2, 1);
        self.gaps_ms[0] = u32::try_from(gap_ms).unwrap_or(u32::MAX);
        self.last = self.last.max(now);
    }
}

/// The clients that have asked for a service lately.
#[derive(Default, Debug)]
pub struct Pollers {
    pub known: Vec<Poller>,
    /// When a client was last left out, because the record was full.
    pub missed_at: Option<Instant>,
}

#[derive(Default)]
pub(crate) struct Polls {
    hasher: RandomState,
    shards: [Mutex<Shard>; SHARDS],
}

#[derive(Default)]
struct Shard {
    /// By the hashes of the service and of the client.
    pollers: BTreeMap<(u64, u64), Poller>,
    missed_at: Option<Instant>,
}

impl Polls {
    /// Every request for a list takes this path, so it allocates only for a new client.
    pub(crate) fn note(&self, service: &ServiceKey, source: IpAddr, agent: &str, clusters: &str, now: Instant) {
        let key = (
            self.hasher.hash_one(service),
            self.hasher.hash_one((source, agent, clusters)),
        );
        let shard = &mut *self.shards[(key.0 ^ key.1) as usize % SHARDS].lock();
        let is_full = shard.pollers.len() >= POLLERS_MAX;
        let shortened = |text: &str| text.chars().take(TEXT_CHARS_MAX).collect();
        match shard.pollers.entry(key) {
            Entry::Occupied(known) => known.into_mut().asked(now),
            Entry::Vacant(_) if is_full => shard.missed_at = Some(now),
            Entry::Vacant(place) => {
                place.insert(Poller {
                    source,
                    agent: shortened(agent),
                    clusters: shortened(clusters),
                    since: now,
                    pause: Duration::ZERO,
                    paused_until: now,
                    last: now,
                    gaps_ms: [u32::MAX; POLLS_KEPT - 1],
                });
            }
        }
    }

    pub(crate) fn of(&self, service: &ServiceKey) -> Pollers {
        let (hash, mut all) = (self.hasher.hash_one(service), Pollers::default());
        for shard in &self.shards {
            let shard = shard.lock();
            let of_service = shard.pollers.range((hash, 0)..=(hash, u64::MAX));
            all.known.extend(of_service.map(|(_, poller)| poller.clone()));
            all.missed_at = all.missed_at.max(shard.missed_at);
        }
        all
    }

    pub(crate) fn drop_silent(&self, now: Instant) {
        for shard in &self.shards {
            shard.lock().pollers.retain(|_, poller| now < poller.last + KEPT);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::service;

    const SOURCE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    #[test]
    fn the_last_requests_of_each_client_are_remembered_for_their_service() {
        let (polls, begun) = (Polls::default(), muster_runtime::Clock::system().now());
        let at = |second| begun + Duration::from_secs(second);
        (0..20).for_each(|second| polls.note(&service("a"), SOURCE, "python", "", at(second)));
        polls.note(&service("b"), SOURCE, "python", "", begun);
        let times = |name| polls.of(&service(name)).known[0].times().collect::<Vec<_>>();
        assert_eq!(times("a"), (4..20).rev().map(at).collect::<Vec<_>>());
        assert_eq!(times("b"), [begun]);
    }

    #[test]
    fn the_pause_between_the_rounds_of_many_processes_is_remembered() {
        let (polls, begun) = (Polls::default(), muster_runtime::Clock::system().now());
        let ask = |ms| {
            polls.note(&service("a"), SOURCE, "python", "", begun + Duration::from_millis(ms));
            let poller = polls.of(&service("a")).known.remove(0);
            ((poller.since - begun).as_millis(), poller.pause.as_millis())
        };
        let rounds = (0..20).flat_map(|round| (0..21).map(move |process| round * 7_000 + process * 100));
        assert!(rounds.map(ask).skip(21).all(|record| record == (0, 5_000)));
        assert_eq!(ask(200_000), (200_000, 0));
    }

    #[test]
    fn a_full_record_says_so_and_has_room_again_when_clients_are_silent() {
        let (polls, now, orders) = (Polls::default(), muster_runtime::Clock::system().now(), service("a"));
        for number in 0..=SHARDS * POLLERS_MAX {
            polls.note(&orders, SOURCE, &number.to_string(), "", now);
        }
        let found = polls.of(&orders);
        assert!(found.known.len() <= SHARDS * POLLERS_MAX && found.missed_at == Some(now));
        polls.drop_silent(now + KEPT);
        assert!(polls.of(&orders).known.is_empty());
    }
}
