//! What the answers of the API server say about the known pods of one watch. Pure.

use crate::table::Trust;
use std::time::{Duration, Instant};

/// Three probes. After this time without a confirmation, nothing is withheld.
const STALE_AFTER: Duration = Duration::from_secs(45);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Request {
    /// A page or a probe.
    List,
    Watch,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Phase {
    #[default]
    FirstList,
    /// The pods whose page has not come yet have their earlier states.
    NewList,
    Listed,
}

/// Invariant: `confirmed` advances only when an answer shows that etcd works, and while no watch has failed. An open watch or a
/// bookmark comes from the server's cache, and an account may list without being allowed to watch.
#[derive(Clone, Default)]
pub(crate) struct Contact {
    phase: Phase,
    confirmed: Option<Instant>,
    list_error: Option<String>,
    watch_error: Option<String>,
}

impl Contact {
    pub(crate) fn confirmed(&self) -> Option<Instant> {
        self.confirmed
    }

    pub(crate) fn awaits_first_list(&self) -> bool {
        self.phase == Phase::FirstList
    }

    pub(crate) fn error(&self) -> Option<&str> {
        self.watch_error.as_deref().or(self.list_error.as_deref())
    }

    pub(crate) fn trust(&self, now: Instant) -> Trust {
        let is_recent = |at| now.saturating_duration_since(at) < STALE_AFTER;
        match (self.confirmed.is_some_and(is_recent), self.error()) {
            (false, _) => Trust::Stale,
            (true, Some(_)) => Trust::Interrupted,
            (true, None) => Trust::Current,
        }
    }

    pub(crate) fn failed(&mut self, request: Request, text: String) {
        match request {
            Request::List => self.list_error = Some(text),
            Request::Watch => self.watch_error = Some(text),
        }
    }

    pub(crate) fn watch_answered(&mut self) {
        self.watch_error = None;
    }

    pub(crate) fn list_begun(&mut self) {
        if self.phase == Phase::Listed {
            self.phase = Phase::NewList;
        }
    }

    pub(crate) fn list_answered(&mut self, now: Instant) {
        self.list_error = None;
        // After an outage, the earlier states are too old. They must not count again before the list has replaced all of them.
        if self.phase == Phase::NewList && self.trust(now) == Trust::Stale {
            return;
        }
        self.confirm(now);
    }

    pub(crate) fn list_completed(&mut self, now: Instant) {
        self.phase = Phase::Listed;
        self.confirm(now);
    }

    pub(crate) fn pod_changed(&mut self, now: Instant) {
        // An event says nothing about the pods that a stalled list has not reached.
        if self.phase == Phase::Listed {
            self.confirm(now);
        }
    }

    fn confirm(&mut self, now: Instant) {
        if self.watch_error.is_none() {
            self.confirmed = Some(now);
        }
    }
}
