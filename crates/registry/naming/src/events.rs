//! Events about services that appear in the list of services or disappear from it.

use muster_model::ServiceKey;
use muster_persistent::Lagged;
use muster_runtime::Shutdown;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::{Notify, broadcast};

/// Events kept for the slowest stream. Enough for a rollout of a few thousand services at once.
const EVENTS_KEPT: usize = 4_096;

/// A service has appeared in the list of services, or has disappeared from it. See
/// [`Naming::services`](crate::Naming::services) for which services are listed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceEvent {
    pub service: ServiceKey,
    pub exists: bool,
}

/// Sends events to all streams. Without a stream it costs one load for each changed service.
pub(crate) struct ServiceEvents {
    streams: AtomicUsize,
    events: broadcast::Sender<ServiceEvent>,
    changed: Notify,
}

impl Default for ServiceEvents {
    fn default() -> Self {
        Self {
            streams: AtomicUsize::new(0),
            events: broadcast::Sender::new(EVENTS_KEPT),
            changed: Notify::new(),
        }
    }
}

impl ServiceEvents {
    /// Records that a service has changed and may have to be announced.
    pub(crate) fn service_changed(&self) {
        if self.streams.load(Ordering::Acquire) > 0 {
            self.changed.notify_one();
        }
    }

    /// Waits until a service has changed while there is a stream.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    pub(crate) fn send(&self, service: &ServiceKey, exists: bool) {
        if self.streams.load(Ordering::Acquire) > 0 {
            // Fails if the last stream has just been dropped.
            let _ = self.events.send(ServiceEvent {
                service: service.clone(),
                exists,
            });
        }
    }

    pub(crate) fn subscribe(self: &Arc<Self>, shutdown: Shutdown) -> ServiceEventStream {
        let events = self.events.subscribe();
        self.streams.fetch_add(1, Ordering::AcqRel);
        // Folds the services that changed before, so that their events come now and not in the middle of later ones.
        self.changed.notify_one();
        ServiceEventStream {
            events,
            shutdown,
            source: self.clone(),
        }
    }
}

/// Receives a [`ServiceEvent`] for each service that appears or disappears.
///
/// It holds a bounded number of events. A receiver that is too slow gets [`Lagged`].
pub struct ServiceEventStream {
    events: broadcast::Receiver<ServiceEvent>,
    shutdown: Shutdown,
    source: Arc<ServiceEvents>,
}

impl ServiceEventStream {
    /// Returns the next event, or `None` when the node shuts down. Dropping the future loses no event.
    ///
    /// # Errors
    /// [`Lagged`] if events were dropped. The next call returns the oldest event that was kept.
    pub async fn next(&mut self) -> Option<Result<ServiceEvent, Lagged>> {
        tokio::select! {
            biased;
            () = self.shutdown.begun() => None,
            event = self.events.recv() => match event {
                Ok(event) => Some(Ok(event)),
                Err(broadcast::error::RecvError::Lagged(_)) => Some(Err(Lagged)),
                Err(broadcast::error::RecvError::Closed) => None,
            },
        }
    }
}

impl Drop for ServiceEventStream {
    fn drop(&mut self) {
        self.source.streams.fetch_sub(1, Ordering::AcqRel);
    }
}
