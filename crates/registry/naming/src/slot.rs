//! One service in the read model.

use arc_swap::ArcSwap;
use muster_model::{Renders, ServiceKey, ServiceSnapshot, Stamp, Trace, Withheld};
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The newest snapshot of a service, and whether the stores have changed the service since.
///
/// `folded <= marked`. If they are equal, `published` is up to date.
///
/// Lock order: `folding`, then `marks`. `folding` is held while the stores are read. `marks` is held for a few lines and
/// never while another function is called, because the stores call [`Slot::mark`] while they apply a change.
pub(crate) struct Slot {
    pub(crate) key: ServiceKey,
    published: ArcSwap<ServiceSnapshot>,
    /// Number of changes that the stores have reported. Written under `marks`.
    marked: AtomicU64,
    /// Number of changes that `published` contains. Written under `folding`.
    folded: AtomicU64,
    marks: Mutex<Marks>,
    folding: Mutex<()>,
}

#[derive(Default)]
struct Marks {
    /// The latest change since the last fold.
    trace: Option<Trace>,
    /// The latest change of all.
    newest: Stamp,
    /// Whether the slot is in the list of slots to fold.
    queued: bool,
    /// The slot is removed from the map. A new change needs a new slot.
    retired: bool,
}

/// The result of [`Slot::mark`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum MarkOutcome {
    Noted,
    /// The caller must add the slot to the list of slots to fold.
    Enqueue,
    /// The slot is retired. The caller must mark a new one.
    Retired,
}

/// The exclusive right to fold a slot, with the changes that were reported before.
pub(crate) struct FoldGuard<'a> {
    slot: &'a Slot,
    marked: u64,
    pub(crate) trace: Option<Trace>,
    pub(crate) newest: Stamp,
    _guard: MutexGuard<'a, ()>,
}

impl Slot {
    /// Creates a slot that needs a fold. Its first snapshot has revision 0 and is never returned to a reader.
    pub(crate) fn new(key: ServiceKey) -> Self {
        let blank = ServiceSnapshot {
            key: key.clone(),
            revision: 0,
            stamp_ms: 0,
            exists: false,
            instances: Box::default(),
            withheld: Withheld::default(),
            settings: crate::fold::no_settings(),
            trace: None,
            renders: Renders::default(),
        };
        Self {
            key,
            published: ArcSwap::from_pointee(blank),
            marked: AtomicU64::new(1),
            folded: AtomicU64::new(0),
            marks: Mutex::default(),
            folding: Mutex::default(),
        }
    }

    /// Records that a store has changed the service.
    pub(crate) fn mark(&self, trace: Option<Trace>) -> MarkOutcome {
        let mut marks = self.marks.lock();
        if marks.retired {
            return MarkOutcome::Retired;
        }
        if let Some(trace) = trace {
            marks.newest = marks.newest.max(trace.stamp);
            if marks.trace.is_none_or(|earlier| earlier.stamp <= trace.stamp) {
                marks.trace = Some(trace);
            }
        }
        self.marked.fetch_add(1, Ordering::AcqRel);
        if std::mem::replace(&mut marks.queued, true) {
            MarkOutcome::Noted
        } else {
            MarkOutcome::Enqueue
        }
    }

    /// Records that the slot was taken from the list of slots to fold.
    pub(crate) fn dequeued(&self) {
        self.marks.lock().queued = false;
    }

    /// Returns the snapshot if it contains every change that was reported before this call.
    pub(crate) fn fresh(&self) -> Option<Arc<ServiceSnapshot>> {
        let marked = self.marked.load(Ordering::Acquire);
        (self.folded.load(Ordering::Acquire) >= marked).then(|| self.published.load_full())
    }

    pub(crate) fn published(&self) -> Arc<ServiceSnapshot> {
        self.published.load_full()
    }

    /// Starts a fold. Returns `None` if another thread has just folded the slot and `published` is up to date.
    pub(crate) fn begin_fold(&self) -> Option<FoldGuard<'_>> {
        let guard = self.folding.lock();
        let mut marks = self.marks.lock();
        let marked = self.marked.load(Ordering::Acquire);
        if self.folded.load(Ordering::Acquire) >= marked {
            return None;
        }
        Some(FoldGuard {
            slot: self,
            marked,
            trace: marks.trace.take(),
            newest: marks.newest,
            _guard: guard,
        })
    }

    /// Retires the slot if its snapshot is up to date and `vacant` returns true for it. Returns whether it is retired.
    pub(crate) fn retire(&self, vacant: impl FnOnce(&ServiceSnapshot) -> bool) -> bool {
        let _guard = self.folding.lock();
        let mut marks = self.marks.lock();
        let fresh = self.folded.load(Ordering::Acquire) >= self.marked.load(Ordering::Acquire);
        marks.retired = marks.retired || (fresh && vacant(&self.published.load()));
        marks.retired
    }
}

impl FoldGuard<'_> {
    /// Ends the fold. `next` is `None` if the published snapshot has the same content.
    pub(crate) fn finish(self, next: Option<ServiceSnapshot>) -> Arc<ServiceSnapshot> {
        if let Some(next) = next {
            debug_assert!(next.revision > self.slot.published.load().revision);
            self.slot.published.store(Arc::new(next));
        }
        self.slot.folded.store(self.marked, Ordering::Release);
        self.slot.published.load_full()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{service, trace};

    fn fold(slot: &Slot) {
        if let Some(folding) = slot.begin_fold() {
            folding.finish(None);
        }
    }

    #[test]
    fn a_change_during_a_fold_needs_another_fold() {
        let slot = Slot::new(service("s"));
        let folding = slot.begin_fold().unwrap();
        slot.mark(None);
        folding.finish(None);
        assert!(slot.fresh().is_none());
        fold(&slot);
        assert!(slot.fresh().is_some());
    }

    #[test]
    fn a_slot_is_not_up_to_date_while_it_is_folded() {
        let slot = Slot::new(service("s"));
        let folding = slot.begin_fold().unwrap();
        assert!(slot.fresh().is_none());
        folding.finish(None);
        assert!(slot.fresh().is_some());
    }

    #[test]
    fn the_latest_trace_is_kept_whatever_the_order() {
        let slot = Slot::new(service("s"));
        for stamp in [3, 9, 5] {
            slot.mark(Some(trace(stamp)));
        }
        let folding = slot.begin_fold().unwrap();
        assert_eq!(folding.trace.unwrap().stamp, trace(9).stamp);
        assert_eq!(folding.newest, trace(9).stamp);
    }

    #[test]
    fn a_slot_is_queued_once_until_it_is_taken_out() {
        let slot = Slot::new(service("s"));
        assert_eq!(slot.mark(None), MarkOutcome::Enqueue);
        assert_eq!(slot.mark(None), MarkOutcome::Noted);
        slot.dequeued();
        assert_eq!(slot.mark(None), MarkOutcome::Enqueue);
    }

    #[test]
    fn a_changed_slot_does_not_retire_and_a_retired_one_accepts_no_change() {
        let slot = Slot::new(service("s"));
        assert!(!slot.retire(|_| true));
        fold(&slot);
        assert!(!slot.retire(|_| false));
        assert!(slot.retire(|_| true));
        assert_eq!(slot.mark(None), MarkOutcome::Retired);
    }
}
