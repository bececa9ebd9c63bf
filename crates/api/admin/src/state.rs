//! What the handlers of the admin API share.

use muster_runtime::{Quota, SourceShare};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The most streams of events. Each has a connection of its own.
const EVENT_STREAMS_MAX: usize = 64;

pub(crate) struct AdminState {
    /// Limits the streams of events.
    pub(crate) event_streams: Arc<Quota>,
    /// Held while a snapshot of the replicated state is in memory.
    pub(crate) snapshot_turn: Arc<Semaphore>,
}

impl AdminState {
    pub(crate) fn new(share: &SourceShare) -> Self {
        Self {
            event_streams: Quota::new(EVENT_STREAMS_MAX, share),
            snapshot_turn: Arc::new(Semaphore::new(1)),
        }
    }
}
