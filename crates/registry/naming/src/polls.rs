//! Remembers the clients that ask for lists without subscribing. They learn of a change only when they ask again.

use muster_model::ServiceKey;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Every client that polls has asked after this time. Eureka's clients and APISIX ask every 30 s, and an answer takes a moment.
pub const POLL: Duration = Duration::from_secs(32);
/// A client is forgotten after this time without a request. By default, a drain waits as long, and then still names the client.
const KEPT: Duration = Duration::from_secs(120);
const SHARDS: usize = 16;
/// For each shard. An entry has two texts of at most 256 bytes.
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
    pub last: Instant,
}

impl Poller {
    fn asked(&mut self, now: Instant) {
        if now > self.last + POLL {
            self.since = now;
        }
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
                    last: now,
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
    fn a_client_is_remembered_for_its_service_with_its_requests_since_the_last_long_pause() {
        let (polls, begun) = (Polls::default(), muster_runtime::Clock::system().now());
        let ask = |name, second| {
            polls.note(
                &service(name),
                SOURCE,
                "python",
                "",
                begun + Duration::from_secs(second),
            );
            let poller = polls.of(&service(name)).known.remove(0);
            ((poller.since - begun).as_secs(), (poller.last - begun).as_secs())
        };
        assert_eq!([ask("a", 0), ask("a", 30), ask("a", 62)], [(0, 0), (0, 30), (0, 62)]);
        assert_eq!(ask("b", 63), (63, 63));
        assert_eq!(ask("a", 95), (95, 95));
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
