//! Tells which part of a task was woken.

use futures_util::task::AtomicWaker;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};

/// The waker of one part of a task. The task polls only the parts that were woken, and it is not scheduled again when one part
/// wakes another.
pub(crate) struct Wakeup {
    flag: Arc<Flag>,
    waker: Waker,
}

struct Flag {
    is_set: AtomicBool,
    /// Empty while the task runs.
    task: AtomicWaker,
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_set.store(true, Ordering::SeqCst);
        self.task.wake();
    }
}

impl Wakeup {
    /// Creates the waker of a part that has to be polled.
    pub(crate) fn new() -> Self {
        let flag = Arc::new(Flag {
            is_set: AtomicBool::new(true),
            task: AtomicWaker::new(),
        });
        Self {
            waker: flag.clone().into(),
            flag,
        }
    }

    pub(crate) fn wake(&self) {
        self.waker.wake_by_ref();
    }

    pub(crate) fn is_woken(&self) -> bool {
        self.flag.is_set.load(Ordering::SeqCst)
    }

    /// Returns the context to poll the part with, if it was woken since the last call.
    pub(crate) fn take(&self) -> Option<Context<'_>> {
        let is_woken = self.flag.is_set.swap(false, Ordering::SeqCst);
        is_woken.then(|| Context::from_waker(&self.waker))
    }

    /// Stops waking the task, because it runs.
    pub(crate) fn detach(&self) {
        self.flag.task.take();
    }

    /// Wakes the task when the part is woken, or at once if it has been.
    pub(crate) fn attach(&self, task: &Waker) {
        self.flag.task.register(task);
        if self.is_woken() {
            self.flag.task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_task_is_woken_only_for_what_it_has_not_handled() {
        let (task, part) = (Wakeup::new(), Wakeup::new());
        assert!(task.take().is_some() && part.take().is_some());
        part.attach(&task.waker);
        part.detach();
        part.wake();
        assert!(part.take().is_some() && part.take().is_none());
        part.attach(&task.waker);
        assert!(!task.is_woken());
        part.wake();
        assert!(task.take().is_some());
        part.attach(&task.waker);
        assert!(task.is_woken(), "the part has not been polled since");
    }
}
