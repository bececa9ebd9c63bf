//! Work that is done for a few keys at a time.

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::Hash;
use std::time::Instant;
use tokio::sync::Notify;

/// The requests of one kind that Nacos gets at the same time.
const AT_ONCE: usize = 8;

/// Runs futures, a few at a time. Returns their results in the same order.
pub(crate) async fn each<F: Future>(futures: Vec<F>) -> Vec<F::Output> {
    stream::iter(futures).buffered(AT_ONCE).collect().await
}

/// The keys in their order, and as a set.
type DueKeys<K> = (VecDeque<(K, Instant)>, HashSet<K>);

/// Keys that wait, each at most once, with the time at which they were added.
pub(crate) struct Queue<K> {
    waiting: Mutex<DueKeys<K>>,
    /// The keys that are worked on, with the time at which they were added.
    running: Mutex<HashMap<K, Instant>>,
    added: Notify,
}

impl<K> Default for Queue<K> {
    fn default() -> Self {
        Self {
            waiting: Mutex::default(),
            running: Mutex::default(),
            added: Notify::new(),
        }
    }
}

impl<K: Clone + Eq + Hash> Queue<K> {
    pub(crate) fn add(&self, key: K, now: Instant) {
        let (order, keys) = &mut *self.waiting.lock();
        if keys.insert(key.clone()) {
            order.push_back((key, now));
            self.added.notify_one();
        }
    }

    pub(crate) fn oldest(&self) -> Option<Instant> {
        self.waiting.lock().0.front().map(|(_, since)| *since)
    }

    /// Whether the work has ended for all keys that were added until `then`.
    pub(crate) fn is_done(&self, then: Instant) -> bool {
        self.oldest().is_none_or(|since| since > then) && self.running.lock().values().all(|since| *since > then)
    }

    fn take(&self) -> Option<K> {
        let ((order, keys), mut running) = (&mut *self.waiting.lock(), self.running.lock());
        let at = order.iter().position(|(key, _)| !running.contains_key(key))?;
        let (key, since) = order.remove(at)?;
        keys.remove(&key);
        running.insert(key.clone(), since);
        Some(key)
    }

    /// Calls `work` for each key, but never twice at the same time for the same one. Does not return.
    pub(crate) async fn work<F: Future<Output = ()>, T>(&self, work: impl Fn(K) -> F) -> T {
        // Those of an earlier call, which was dropped.
        self.running.lock().clear();
        let mut futures = FuturesUnordered::new();
        loop {
            while futures.len() < AT_ONCE
                && let Some(key) = self.take()
            {
                let future = work(key.clone());
                futures.push(async move {
                    future.await;
                    key
                });
            }
            tokio::select! {
                Some(key) = futures.next() => drop(self.running.lock().remove(&key)),
                () = self.added.notified() => {}
            }
        }
    }
}
