//! Tokens: numbers that a delivery carries and its ack returns.

use crate::delivery::SnapshotId;
use muster_model::{ServiceKey, ServiceSnapshot};
use muster_runtime::Clock;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};

/// Shards per node. More than a small machine has cores, so a host that slows down its shard affects few others.
pub(crate) const SHARDS: usize = 8;

/// Cluster filters of one snapshot that have a shared token each. With further filters every delivery has its own token.
/// Equals the number of encoded lists that a snapshot keeps.
const SHARED_FILTERS_MAX: usize = 16;

/// Snapshots of a service whose tokens are remembered. Shards run in parallel, so while a service changes often they send
/// different snapshots at the same time.
const SNAPSHOTS_SHARED_MAX: usize = 3;

/// Issues strictly increasing tokens for connections: microseconds since the epoch, or the last token plus one. Below 2^53
/// until the year 2255.
#[derive(Debug, Default)]
pub(crate) struct TokenIssuer(AtomicU64);

impl TokenIssuer {
    pub(crate) fn issue(&self, clock: &Clock) -> u64 {
        let wall_us = clock.wall_ms().saturating_mul(1_000);
        let last = self
            .0
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(wall_us.max(last + 1)))
            .expect("the closure always returns a value");
        wall_us.max(last + 1)
    }
}

/// The smallest token for a datagram. All have sixteen digits, so that it can be written into an encoded datagram.
const SECRET_MIN: u64 = 1_000_000_000_000_000;
/// JavaScript clients round larger numbers.
const SECRET_END: u64 = 1 << 53;

/// Issues tokens for datagrams. Nobody can guess them, so an ack proves that the datagram has arrived. The source address of
/// an ack proves nothing: it can be forged, and NAT changes it.
#[derive(Debug, Default)]
pub(crate) struct SecretTokens {
    key: RandomState,
    issued: u64,
    shard: u64,
}

impl SecretTokens {
    pub(crate) fn of_shard(shard: usize) -> Self {
        Self {
            shard: shard as u64,
            ..Self::default()
        }
    }

    pub(crate) fn issue(&mut self) -> u64 {
        self.issued += 1;
        // SipHash with a random key.
        let random = self.key.hash_one(self.issued) % ((SECRET_END - SECRET_MIN) / SHARDS as u64);
        SECRET_MIN + random * SHARDS as u64 + self.shard
    }

    /// The shard that has issued a token.
    pub(crate) fn shard_of(token: u64) -> usize {
        (token % SHARDS as u64) as usize
    }
}

/// The services with subscribers on this node: which shards hold the subscribers, and the tokens of the newest snapshots.
/// Bounded by the number of subscriptions.
///
/// Lock order: a shard's engine first, then this.
#[derive(Debug, Default)]
pub(crate) struct Topics(RwLock<HashMap<ServiceKey, Topic>>);

#[derive(Debug, Default)]
struct Topic {
    /// Bit set of shards.
    shards: u64,
    /// Tokens of the newest snapshots, the newest last; at most [`SNAPSHOTS_SHARED_MAX`].
    recent: Mutex<Vec<SnapshotTokens>>,
}

#[derive(Debug)]
struct SnapshotTokens {
    snapshot_id: SnapshotId,
    by_clusters: Vec<(Box<str>, u64)>,
}

impl SnapshotTokens {
    fn of(snapshot_id: SnapshotId) -> Self {
        Self {
            snapshot_id,
            by_clusters: Vec::new(),
        }
    }

    fn token(&mut self, clusters: &str, issue: impl Fn() -> u64) -> u64 {
        if let Some((_, token)) = self.by_clusters.iter().find(|(named, _)| **named == *clusters) {
            return *token;
        }
        let token = issue();
        if self.by_clusters.len() < SHARED_FILTERS_MAX {
            self.by_clusters.push((clusters.into(), token));
        }
        token
    }
}

impl Topics {
    /// Returns the bit set of shards that hold subscribers of the service.
    pub(crate) fn shards_of(&self, service: &ServiceKey) -> u64 {
        self.0.read().get(service).map_or(0, |topic| topic.shards)
    }

    pub(crate) fn join(&self, service: &ServiceKey, shard: usize) {
        self.0.write().entry(service.clone()).or_default().shards |= 1 << shard;
    }

    pub(crate) fn leave(&self, service: &ServiceKey, shard: usize) {
        let mut topics = self.0.write();
        if let Some(topic) = topics.get_mut(service) {
            topic.shards &= !(1 << shard);
            if topic.shards == 0 {
                topics.remove(service);
            }
        }
    }

    /// Returns the token for deliveries of `snapshot` to the filter `clusters`.
    pub(crate) fn token(&self, snapshot: &ServiceSnapshot, clusters: &str, issue: impl Fn() -> u64) -> u64 {
        let topics = self.0.read();
        let Some(topic) = topics.get(&snapshot.key) else {
            return issue();
        };
        let snapshot_id = SnapshotId::of(snapshot);
        let mut recent = topic.recent.lock();
        if let Some(known) = recent.iter_mut().find(|known| known.snapshot_id == snapshot_id) {
            return known.token(clusters, issue);
        }
        // Another shard may have fetched a newer snapshot in the meantime.
        let place = recent
            .iter()
            .take_while(|kept| snapshot_id.is_newer_than(kept.snapshot_id))
            .count();
        if recent.len() < SNAPSHOTS_SHARED_MAX {
            recent.insert(place, SnapshotTokens::of(snapshot_id));
            return recent[place].token(clusters, issue);
        }
        let Some(place) = place.checked_sub(1) else {
            return issue();
        };
        recent[..=place].rotate_left(1);
        recent[place] = SnapshotTokens::of(snapshot_id);
        recent[place].token(clusters, issue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot(revision: u64) -> ServiceSnapshot {
        let key = ServiceKey::parse("public", "DEFAULT_GROUP", "a").unwrap();
        ServiceSnapshot::new(key, revision, [])
    }

    #[test]
    fn tokens_of_datagrams_have_sixteen_digits_and_contain_their_shard() {
        let issue = |shard| {
            let mut tokens = SecretTokens::of_shard(shard);
            (0..1_000).map(|_| tokens.issue()).collect::<Vec<_>>()
        };
        for shard in 0..SHARDS {
            let tokens = issue(shard);
            assert!(tokens.iter().all(|token| SecretTokens::shard_of(*token) == shard));
            assert!(
                tokens
                    .iter()
                    .all(|token| token.to_string().len() == 16 && *token < SECRET_END)
            );
            assert_ne!(tokens, issue(shard), "each generator has its own key");
        }
    }

    #[test]
    fn shards_that_send_different_snapshots_at_once_share_the_tokens_of_each() {
        let (topics, issuer, clock) = (Topics::default(), TokenIssuer::default(), Clock::system());
        topics.join(&snapshot(1).key, 0);
        let token =
            |revision: u64, clusters: &str| topics.token(&snapshot(revision), clusters, || issuer.issue(&clock));
        let (older, newer) = (token(1, ""), token(2, ""));
        assert_eq!((token(1, ""), token(2, "")), (older, newer));
        assert_ne!(token(2, "east"), newer);
        assert_eq!(token(2, "east"), token(2, "east"));
        let newest: Vec<_> = (3..100).map(|revision| token(revision, "")).collect();
        assert!(newest.is_sorted() && newest[0] > newer);
        assert_ne!(token(1, ""), older, "the old token was removed, so there is a new one");
        // A shard fetched revision 98 before revision 100 got its token, and requests the token for it afterwards.
        topics.leave(&snapshot(1).key, 0);
        topics.join(&snapshot(1).key, 0);
        let (first, last) = (token(97, ""), token(100, ""));
        let late = token(98, "");
        assert_eq!((token(97, ""), token(98, ""), token(100, "")), (first, late, last));
        let later = token(99, "");
        assert_eq!((token(98, ""), token(99, ""), token(100, "")), (late, later, last));
        assert_ne!(token(97, ""), first);
    }

    #[test]
    fn tokens_grow_within_one_millisecond_and_when_the_wall_clock_goes_back() {
        let clock = Clock::system();
        let issuer = TokenIssuer::default();
        let first = issuer.issue(&clock);
        let second = issuer.issue(&clock);
        clock.set_skew_ms(-3_600_000);
        let third = issuer.issue(&clock);
        assert!(first < second && second < third, "{first} {second} {third}");
        assert!(third < 1 << 53);
    }
}
