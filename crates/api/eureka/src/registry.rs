//! Keeps the newest snapshot of the registry up to date.

use crate::entry::Entry;
use crate::service_names::app_name;
use crate::snapshot::Snapshot;
use muster_model::ServiceKey;
use muster_naming::{ChangedServices, Naming};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A list is reused for `instances / INSTANCES_PER_SECOND` seconds, even if services change. A large registry changes all the time,
/// and writing a list for each request would keep a processor busy.
const INSTANCES_PER_SECOND: usize = 5_000;
const REUSE_SECONDS_MAX: usize = 5;

pub(crate) struct Registry {
    latest: Mutex<Latest>,
    listed: Mutex<ListSource>,
}

/// The snapshot from which lists are written.
struct ListSource {
    snapshot: Arc<Snapshot>,
    /// Until then it is used even if there is a newer one.
    reused_until: Option<Instant>,
}

impl ListSource {
    fn reused(&self, now: Instant) -> Option<Arc<Snapshot>> {
        self.reused_until
            .filter(|until| now < *until)
            .map(|_| self.snapshot.clone())
    }
}

struct Latest {
    snapshot: Arc<Snapshot>,
    /// What has changed since.
    changed: ChangedServices,
}

impl Registry {
    pub(crate) fn new(naming: &Naming) -> Self {
        let empty = Arc::new(Snapshot::empty(naming.membership().view().local.0));
        Self {
            latest: Mutex::new(Latest {
                snapshot: empty.clone(),
                changed: naming.changed_services(),
            }),
            listed: Mutex::new(ListSource {
                snapshot: empty,
                reused_until: None,
            }),
        }
    }

    /// Reads all services for the first time. `changed_ms` returns when an instance has changed, if that is known.
    pub(crate) fn load(&self, changed_ms: impl Fn(&Entry) -> Option<u64>) {
        let loaded = self.current().without_old_changes(changed_ms);
        self.latest.lock().snapshot = Arc::new(loaded);
    }

    /// Returns a snapshot with every change that was acknowledged before the call.
    pub(crate) fn current(&self) -> Arc<Snapshot> {
        let mut latest = self.latest.lock();
        if !latest.changed.is_empty() {
            let known = || latest.snapshot.entries().map(|entry| entry.service.clone()).collect();
            let lists = latest.changed.take(known);
            if let Some(next) = latest.snapshot.with(&lists) {
                latest.snapshot = Arc::new(next);
            }
        }
        latest.snapshot.clone()
    }

    /// Returns the snapshot whose lists a request gets if they are written already.
    pub(crate) fn for_lists(&self, now: Instant) -> Arc<Snapshot> {
        let reused = self.listed.lock().reused(now);
        reused.unwrap_or_else(|| self.current())
    }

    /// Returns a snapshot to write lists from: the one that is being reused, or one of this version or a newer one. It is the same one as
    /// for earlier calls if that is new enough, so that they share the lists.
    pub(crate) fn since(&self, version: u64, now: Instant) -> Arc<Snapshot> {
        let mut listed = self.listed.lock();
        if listed.snapshot.version < version && listed.reused(now).is_none() {
            listed.snapshot = self.current();
            let reuse = reuse_of(&listed.snapshot);
            listed.reused_until = (!reuse.is_zero()).then(|| now + reuse);
        }
        listed.snapshot.clone()
    }

    /// Makes all further lists show the changes that this service has had.
    pub(crate) fn show_changes_of(&self, service: &ServiceKey) {
        let (mut listed, name) = (self.listed.lock(), app_name(service.name()));
        if listed.reused_until.is_some() && !std::ptr::eq(listed.snapshot.app(&name), self.current().app(&name)) {
            listed.reused_until = None;
        }
    }
}

/// How long the lists of a snapshot are used, although services change.
pub(crate) fn reuse_of(snapshot: &Snapshot) -> Duration {
    Duration::from_secs((snapshot.counts.total() / INSTANCES_PER_SECOND).min(REUSE_SECONDS_MAX) as u64)
}
