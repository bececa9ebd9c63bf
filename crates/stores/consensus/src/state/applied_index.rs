//! The last entry that this member has applied, and the callers that wait for a later one.
//!
//! openraft can wait for an index, too, but it watches its metrics. They change thousands of times per second, and each
//! change would wake all waiting callers.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::oneshot;

/// The index of the last applied entry. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct AppliedIndex {
    progress: Arc<Mutex<Progress>>,
}

#[derive(Default)]
struct Progress {
    applied: u64,
    /// Waiting callers by index, with a number to distinguish those that wait for the same one.
    waiting: BTreeMap<(u64, u64), oneshot::Sender<()>>,
    numbers: u64,
}

impl AppliedIndex {
    pub(crate) fn at(applied: u64) -> Self {
        let index = Self::default();
        index.advance(applied);
        index
    }

    /// Records that everything up to `index` was applied.
    pub(crate) fn advance(&self, index: u64) {
        let arrived = {
            let mut progress = self.progress.lock();
            progress.applied = progress.applied.max(index);
            let next = (progress.applied.saturating_add(1), 0);
            let later = progress.waiting.split_off(&next);
            std::mem::replace(&mut progress.waiting, later)
        };
        for caller in arrived.into_values() {
            // The caller may have stopped waiting.
            let _ = caller.send(());
        }
    }

    /// Waits until the entry at `index` was applied. Cancel safe.
    pub(crate) async fn wait(&self, index: u64) {
        let (arrived, key) = {
            let mut progress = self.progress.lock();
            if progress.applied >= index {
                return;
            }
            let (caller, arrived) = oneshot::channel();
            progress.numbers += 1;
            let key = (index, progress.numbers);
            progress.waiting.insert(key, caller);
            (arrived, key)
        };
        let _removed_on_drop = Waiter { index: self, key };
        // The sender is dropped only when the member ends.
        let _ = arrived.await;
    }
}

struct Waiter<'a> {
    index: &'a AppliedIndex,
    key: (u64, u64),
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.index.progress.lock().waiting.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn a_caller_waits_until_its_entry_is_applied() {
        let applied = AppliedIndex::at(3);
        assert!(applied.wait(3).now_or_never().is_some());
        let (mut fifth, mut sixth) = (Box::pin(applied.wait(5)), Box::pin(applied.wait(6)));
        assert!((&mut fifth).now_or_never().is_none() && (&mut sixth).now_or_never().is_none());
        applied.advance(4);
        assert!((&mut fifth).now_or_never().is_none());
        applied.advance(5);
        assert!((&mut fifth).now_or_never().is_some() && (&mut sixth).now_or_never().is_none());
    }

    #[test]
    fn a_cancelled_wait_is_removed() {
        let applied = AppliedIndex::default();
        let mut waits = Box::pin(applied.wait(1));
        assert!((&mut waits).now_or_never().is_none());
        drop(waits);
        assert!(applied.progress.lock().waiting.is_empty());
    }
}
