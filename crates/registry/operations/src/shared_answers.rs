//! A cache of expensive answers: requests for the same within a moment get one answer.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

/// The most answers in the cache. Further ones are only for the request that has computed them.
const ANSWERS_MAX: usize = 256;

/// An answer, and when it was computed. Empty while a request computes it.
pub type Answer<V> = Arc<OnceCell<(Instant, V)>>;

/// Answers by what was asked for.
pub struct SharedAnswers<K, V> {
    /// How long an answer is used.
    kept: Duration,
    answers: Mutex<HashMap<K, Answer<V>>>,
}

impl<K: Clone + Eq + Hash, V> SharedAnswers<K, V> {
    pub fn new(kept: Duration) -> Self {
        Self {
            kept,
            answers: Mutex::default(),
        }
    }

    /// Returns the answer to a question. All who ask at the same time get the same one.
    pub fn about(&self, asked: &K, now: Instant) -> Answer<V> {
        let mut all = self.answers.lock();
        all.retain(|_, answer| match answer.get() {
            Some((at, _)) => now.saturating_duration_since(*at) < self.kept,
            // An empty answer is dropped if no request waits for it any more.
            None => Arc::strong_count(answer) > 1,
        });
        if all.len() >= ANSWERS_MAX && !all.contains_key(asked) {
            return Answer::default();
        }
        all.entry(asked.clone()).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_shared_until_they_are_old_and_unused_ones_are_dropped() {
        let kept = Duration::from_secs(1);
        let (told, now) = (SharedAnswers::new(kept), muster_runtime::Clock::system().now());
        let asked = told.about(&"public", now);
        assert!(Arc::ptr_eq(&asked, &told.about(&"public", now + kept)));
        assert!(asked.set((now, 7)).is_ok());
        assert!(Arc::ptr_eq(&asked, &told.about(&"public", now)));
        assert!(!Arc::ptr_eq(&asked, &told.about(&"public", now + kept)));
        let _waiting = told.about(&"dev", now);
        assert_eq!(told.answers.lock().len(), 1);
    }

    #[test]
    fn the_number_of_shared_answers_is_limited() {
        let (told, now) = (
            SharedAnswers::<_, ()>::new(Duration::from_secs(1)),
            muster_runtime::Clock::system().now(),
        );
        let waiting: Vec<_> = (0..=ANSWERS_MAX).map(|asked| told.about(&asked, now)).collect();
        assert_eq!(told.answers.lock().len(), ANSWERS_MAX);
        assert!(Arc::ptr_eq(&waiting[0], &told.about(&0, now)));
    }
}
