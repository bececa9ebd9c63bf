//! The error that stops a member.

use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;

/// The first error that stopped this member. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct FatalError {
    first: Arc<Mutex<Option<Cause>>>,
    changed: Arc<Notify>,
}

struct Cause {
    reason: String,
    reloads: bool,
}

impl FatalError {
    /// Stops this member until an operator starts it again.
    pub(crate) fn set(&self, reason: String) {
        self.stop(Cause { reason, reloads: false });
    }

    /// Stops this member because of something that the next start heals. The node then starts again by itself.
    pub(crate) fn reload(&self, reason: String) {
        self.stop(Cause { reason, reloads: true });
    }

    fn stop(&self, cause: Cause) {
        self.first.lock().get_or_insert(cause);
        self.changed.notify_one();
    }

    pub(crate) fn get(&self) -> Option<String> {
        self.first.lock().as_ref().map(|cause| cause.reason.clone())
    }

    pub(crate) fn reloads(&self) -> bool {
        self.first.lock().as_ref().is_some_and(|cause| cause.reloads)
    }

    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}
