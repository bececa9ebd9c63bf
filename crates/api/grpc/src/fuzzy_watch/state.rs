//! The patterns that one connection watches, and the keys that its client knows. Pure.

use muster_wire::grpc::{FuzzyContext, FuzzyKey, FuzzyPattern, FuzzySync};
use std::collections::HashSet;

/// Limit on the keys that match a pattern, as in Nacos.
pub(crate) const MATCHES_MAX: usize = 500;

/// The watches of one connection. The caller limits their number.
pub(super) struct WatchState<K>(Vec<Watch<K>>);

struct Watch<K> {
    pattern: FuzzyPattern,
    /// Existing keys that the client knows.
    known: HashSet<K>,
}

/// One message of a sync.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Batch {
    pub(super) sync: FuzzySync,
    pub(super) contexts: Vec<FuzzyContext>,
    /// Number of the message, from one, and number of messages. Zeros for a message without keys.
    pub(super) number: (usize, usize),
}

/// The difference between the matching keys and those that the client knows.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Sync {
    pub(super) pattern: FuzzyPattern,
    pub(super) batches: Vec<Batch>,
}

impl<K: FuzzyKey> WatchState<K> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    /// Begins or renews a watch. `received` are the keys that the client says it knows, `matching` all keys that
    /// match now.
    ///
    /// Keys beyond [`MATCHES_MAX`] are not added. Existing keys that the client knows are never removed.
    pub(super) fn watch(
        &mut self,
        pattern: &FuzzyPattern,
        mut received: HashSet<String>,
        initializing: bool,
        matching: impl Iterator<Item = K>,
    ) -> Sync {
        let mut known = HashSet::new();
        let mut contexts = Vec::new();
        for found in matching {
            let key = found.fuzzy_key();
            if received.remove(&key) {
                known.insert(found);
            } else if known.len() < MATCHES_MAX {
                known.insert(found);
                contexts.push(FuzzyContext { key, exists: true });
            }
        }
        // The remaining keys do not exist any more.
        let mut removed: Vec<String> = received.into_iter().collect();
        removed.sort_unstable();
        contexts.extend(removed.into_iter().map(|key| FuzzyContext { key, exists: false }));
        match self.0.iter_mut().find(|watch| watch.pattern == *pattern) {
            Some(watch) => watch.known = known,
            None => self.0.push(Watch {
                pattern: pattern.clone(),
                known,
            }),
        }
        Sync {
            pattern: pattern.clone(),
            batches: batches(contexts, K::BATCH, initializing),
        }
    }

    pub(super) fn cancel(&mut self, pattern: &FuzzyPattern) {
        self.0.retain(|watch| watch.pattern != *pattern);
    }

    /// Whether the client was last told that `key` exists. `None` if it does not watch the key.
    pub(super) fn told(&self, key: &K) -> Option<bool> {
        let matching = self.0.iter().filter(|watch| watch.pattern.matches(key));
        matching.map(|watch| watch.known.contains(key)).max()
    }

    /// Applies an event. Returns whether the client has to be told. One message is enough for all
    /// patterns, because clients check themselves which of them match.
    pub(super) fn apply(&mut self, key: &K, exists: bool) -> bool {
        let mut is_new = false;
        for watch in &mut self.0 {
            if !watch.pattern.matches(key) {
                continue;
            }
            is_new |= if exists {
                watch.known.len() < MATCHES_MAX && watch.known.insert(key.clone())
            } else {
                watch.known.remove(key)
            };
        }
        is_new
    }

    /// Returns what has changed for each pattern, after events were lost. `matching` returns the keys that match now.
    pub(super) fn resync(&mut self, matching: impl Fn(&FuzzyPattern) -> Vec<K>) -> Vec<Sync> {
        let before: Vec<(FuzzyPattern, HashSet<String>)> = self
            .0
            .iter()
            .map(|watch| (watch.pattern.clone(), watch.known.iter().map(K::fuzzy_key).collect()))
            .collect();
        before
            .into_iter()
            .map(|(pattern, known)| self.watch(&pattern, known, false, matching(&pattern).into_iter()))
            .collect()
    }
}

fn batches(contexts: Vec<FuzzyContext>, size: usize, initializing: bool) -> Vec<Batch> {
    let sync = if initializing { FuzzySync::Init } else { FuzzySync::Diff };
    let total = contexts.len().div_ceil(size);
    let chunks = contexts.chunks(size).enumerate();
    let mut batches: Vec<Batch> = chunks
        .map(|(index, chunk)| Batch {
            sync,
            contexts: chunk.to_vec(),
            number: (index + 1, total),
        })
        .collect();
    if initializing {
        // Also without any service, because the client waits for it.
        batches.push(Batch {
            sync: FuzzySync::Finish,
            contexts: Vec::new(),
            number: (0, 0),
        });
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::ServiceKey;
    use muster_naming::testing::service;
    use std::collections::BTreeSet;

    fn pattern(text: &str) -> FuzzyPattern {
        FuzzyPattern::parse(text).unwrap()
    }

    fn all() -> FuzzyPattern {
        pattern("public>>DEFAULT_GROUP>>*")
    }

    fn services(names: std::ops::Range<usize>) -> impl Iterator<Item = ServiceKey> {
        names.map(|n| service(&format!("s{n:04}")))
    }

    fn keys(sync: &Sync, exists: bool) -> BTreeSet<String> {
        let contexts = sync.batches.iter().flat_map(|batch| &batch.contexts);
        let of_change = contexts.filter(|context| context.exists == exists);
        of_change.map(|context| context.key.clone()).collect()
    }

    #[test]
    fn a_new_watch_gets_all_services_in_batches_of_ten_and_then_the_end() {
        let sync = WatchState::new().watch(&all(), HashSet::new(), true, services(0..25));
        let shapes: Vec<_> = sync
            .batches
            .iter()
            .map(|batch| (batch.sync, batch.contexts.len(), batch.number))
            .collect();
        assert_eq!(
            shapes,
            [
                (FuzzySync::Init, 10, (1, 3)),
                (FuzzySync::Init, 10, (2, 3)),
                (FuzzySync::Init, 5, (3, 3)),
                (FuzzySync::Finish, 0, (0, 0)),
            ]
        );
        assert_eq!(keys(&sync, true).len(), 25);
        let nothing = WatchState::new().watch(&all(), HashSet::new(), true, services(0..0));
        assert_eq!(nothing.batches.len(), 1);
        assert_eq!(nothing.batches[0].sync, FuzzySync::Finish);
    }

    #[test]
    fn a_renewed_watch_gets_the_difference_to_what_the_client_knows() {
        let mut state = WatchState::new();
        state.watch(&all(), HashSet::new(), true, services(0..3));
        let has = ["public@@DEFAULT_GROUP@@s0000", "public@@DEFAULT_GROUP@@gone"];
        let has = has.map(str::to_owned).into_iter().collect();
        let sync = state.watch(&all(), has, false, services(0..2));
        assert_eq!(sync.batches.len(), 1);
        assert_eq!(sync.batches[0].sync, FuzzySync::Diff);
        assert_eq!(
            keys(&sync, true).into_iter().collect::<Vec<_>>(),
            ["public@@DEFAULT_GROUP@@s0001"]
        );
        assert_eq!(
            keys(&sync, false).into_iter().collect::<Vec<_>>(),
            ["public@@DEFAULT_GROUP@@gone"]
        );
        let same = ["s0000", "s0001"].map(|name| format!("public@@DEFAULT_GROUP@@{name}"));
        let same = state.watch(&all(), same.into_iter().collect(), false, services(0..2));
        assert_eq!(same.batches, [], "no difference, nothing is sent");
    }

    #[test]
    fn each_new_or_removed_service_is_reported_once_and_only_if_it_matches() {
        let mut state = WatchState::new();
        state.watch(&all(), HashSet::new(), true, services(0..1));
        state.watch(
            &pattern("public>>DEFAULT_GROUP>>a*"),
            HashSet::new(),
            true,
            services(0..0),
        );
        assert!(!state.apply(&service("s0000"), true), "already known");
        assert!(state.apply(&service("abc"), true));
        assert!(!state.apply(&service("abc"), true));
        state.cancel(&all());
        assert!(!state.apply(&service("s0000"), false), "no pattern matches any more");
        assert!(state.apply(&service("abc"), false));
        assert!(!state.apply(&service("abc"), false));
    }

    #[test]
    fn changes_of_lost_events_are_found_by_comparing() {
        let mut state = WatchState::new();
        state.watch(&all(), HashSet::new(), true, services(0..3));
        let syncs = state.resync(|_| services(1..5).collect());
        assert_eq!(syncs.len(), 1);
        assert_eq!(keys(&syncs[0], true).len(), 2);
        assert_eq!(keys(&syncs[0], false).len(), 1);
        assert_eq!(state.resync(|_| services(1..5).collect())[0].batches, []);
    }

    #[test]
    fn at_most_five_hundred_services_are_reported_and_existing_ones_are_never_removed() {
        let mut state = WatchState::new();
        let sync = state.watch(&all(), HashSet::new(), true, services(0..700));
        assert_eq!(keys(&sync, true).len(), MATCHES_MAX);
        assert!(
            !state.apply(&service("zzz"), true),
            "the number of reported services has reached its limit"
        );
        let last = services(600..700).map(|service| service.fuzzy_key()).collect();
        let sync = state.watch(&all(), last, false, services(0..700));
        assert_eq!(keys(&sync, false).len(), 0);
    }
}
