//! Gathers the facts from which [`muster_standing`] derives the standing of this node. No rule is here.

use crate::config::Components;
use crate::read_model::ReadModel;
use crate::switches::SwitchCache;
use muster_consensus::Status;
use muster_ephemeral::Loading;
use muster_membership::Contact;
use muster_model::ServiceSnapshot;
use muster_standing::{Cache, Conduct, Defect, Facts, Progress, Standing, Warning};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Committed entries that may wait to be applied without a warning: one second of writes at full load.
const UNAPPLIED_MAX: u64 = 10_000;
/// How often a waiting stream checks whether it may push again.
const PUSH_CHECK_EVERY: Duration = Duration::from_millis(500);

/// Knows the standing of this node.
pub struct StandingTracker {
    model: Arc<ReadModel>,
    components: Components,
    switches: Arc<SwitchCache>,
    has_started: AtomicBool,
    is_stopping: AtomicBool,
    has_left_majority: AtomicBool,
    cache: Cache,
    published: Mutex<Option<Standing>>,
}

impl StandingTracker {
    pub(crate) fn new(model: Arc<ReadModel>, components: Components, switches: Arc<SwitchCache>) -> Self {
        Self {
            cache: Cache::new(model.hybrid.clock().now()),
            model,
            components,
            switches,
            has_started: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
            has_left_majority: AtomicBool::new(false),
            published: Mutex::new(None),
        }
    }

    /// Notes that the node has loaded its data and opened its APIs.
    pub fn note_started(&self) {
        self.model.isolation.note_started(self.now());
        self.has_started.store(true, Ordering::Release);
        self.publish();
    }

    /// Notes that the node has loaded only the data on its disk, because it reaches no majority.
    pub fn note_started_alone(&self) {
        self.model.isolation.note_started_alone(self.now());
    }

    /// Notes that a majority may have gone on after the last stop of this node. See [`Facts::awaits_majority`].
    pub fn note_left_majority(&self) {
        self.has_left_majority.store(true, Ordering::Release);
    }

    /// See [`Facts::awaits_majority`].
    pub fn awaits_majority(&self) -> bool {
        self.has_left_majority.load(Ordering::Acquire) && self.model.isolation.is_alone_since_start()
    }

    /// Whether `list` may be empty only because this node has started without a majority.
    pub fn may_be_unknown(&self, list: &ServiceSnapshot) -> bool {
        self.model.isolation.may_be_unknown(list)
    }

    /// Whether `list` may be empty only because its providers have not registered again since the start.
    pub fn may_refill(&self, list: &ServiceSnapshot) -> bool {
        self.model.isolation.may_refill(list, self.now())
    }

    /// Notes that the shutdown has begun.
    pub fn note_stopping(&self) {
        self.is_stopping.store(true, Ordering::Release);
        self.publish();
    }

    /// Passes a new standing to the parts that do not ask for it: `push`, the metrics and the log. Also runs twice a second.
    pub fn publish(&self) {
        // The lock is held to the end, so that an older standing never replaces a newer one.
        let mut published = self.published.lock();
        let has_quorum = self.components.membership.view().quorum;
        let caught_up_after = self.components.ephemeral.caught_up_after();
        if self.model.isolation.note(has_quorum, caught_up_after, self.now()) {
            for service in self.model.services_kept() {
                self.components.push.changed(&service);
            }
        }
        let standing = self.current();
        if published.replace(standing) == Some(standing) {
            return;
        }
        self.cache.clear();
        self.components.push.set_behind(!standing.conduct().pushes);
        muster_standing::metrics::record(standing);
        tracing::info!(standing = standing.word(), "this node has a new standing");
    }

    /// Derives the standing from fresh facts. Requests use [`Naming::conduct`](crate::Naming::conduct).
    pub fn current(&self) -> Standing {
        Standing::of(&self.facts())
    }

    pub(crate) fn conduct(&self) -> Conduct {
        let cached = self.cache.get(self.now(), || self.current()).conduct();
        // Old permissions must not stay in use for as long as the cache lasts.
        if cached.authorizes && self.components.consensus.is_behind() {
            self.cache.clear();
            return self.current().conduct();
        }
        cached
    }

    /// Waits until this node has lost its majority and invites its HTTP clients to move, and at least 7 s.
    pub async fn until_cut_off(&self) {
        let mut views = self.components.membership.watch();
        while views.wait_for(|view| !view.quorum).await.is_ok() {
            // Boxed, because it is rare. The extra time outlasts the cache.
            Box::pin(tokio::time::sleep(Contact::CUT_OFF_AFTER + Duration::from_millis(200))).await;
            if self.conduct().invites_http_clients {
                return;
            }
        }
        // The node stops.
        std::future::pending().await
    }

    /// Waits until this node pushes. A stream calls it before it checks permissions, and sends something.
    pub async fn until_pushing(&self) {
        while !self.conduct().pushes {
            // Boxed, because it is rare.
            Box::pin(tokio::time::sleep(PUSH_CHECK_EVERY)).await;
        }
    }

    pub fn facts(&self) -> Facts {
        let status = self.components.consensus.status();
        Facts {
            has_started: self.has_started.load(Ordering::Acquire),
            is_stopping: self.is_stopping.load(Ordering::Acquire),
            awaits_majority: self.awaits_majority(),
            contact: self.components.membership.contact(self.now()),
            progress: self.progress(&status),
            defects: self.defects(&status),
            warnings: warnings(&status),
        }
    }

    fn progress(&self, status: &Status) -> Progress {
        let is_behind = status.health.is_behind || self.components.consensus.is_behind();
        let is_alone = status.members.len() == 1;
        match is_behind {
            true if status.health.is_returning => Progress::Returning,
            true => Progress::Behind,
            false if status.health.is_out_of_step && !is_alone => Progress::OutOfStep,
            false => Progress::InStep,
        }
    }

    fn defects(&self, status: &Status) -> Vec<Defect> {
        let mut defects = Vec::new();
        if let Loading::Waiting { reason } = &*self.components.ephemeral.loading().borrow() {
            defects.push(Defect::EphemeralNotLoaded { reason: reason.clone() });
        }
        if let Some(ahead_ms) = self.components.membership.clock_error_ms() {
            defects.push(Defect::WrongClock { ahead_ms });
        }
        defects.extend(self.model.has_wrong_times().then_some(Defect::WrongListTimes));
        defects.extend(self.group_defect(status));
        defects.extend(status.disputed.then_some(Defect::Disputed));
        defects.extend(status.fatal.clone().map(|error| Defect::RaftStopped { error }));
        if let Some(set) = self
            .switches
            .current()
            .server_status
            .as_deref()
            .filter(|set| *set != "UP")
        {
            defects.push(Defect::Overridden { status: set.to_owned() });
        }
        defects
    }

    /// Says why this node is not a full member of a Raft group.
    fn group_defect(&self, status: &Status) -> Option<Defect> {
        let membership = &self.components.membership;
        if status.initialized {
            let local = membership.view().local;
            let was_removed = status.members.iter().all(|seen| seen.member.id != local);
            return was_removed.then_some(Defect::Removed);
        }
        if !status.members.is_empty() {
            return Some(Defect::PersistentNotLoaded);
        }
        let known = membership.known().into_values();
        let ping_errors = known.filter_map(|known| known.ping_error).collect();
        Some(Defect::NoGroup { ping_errors })
    }

    fn now(&self) -> Instant {
        self.model.hybrid.clock().now()
    }
}

fn warnings(status: &Status) -> Vec<Warning> {
    let faults = status.health.faults.iter();
    let mut warnings: Vec<_> = faults.map(|fault| Warning::Fault(fault.to_string())).collect();
    if status.leader.is_none() {
        warnings.push(Warning::NoLeader);
        warnings.extend(status.in_doubt.then_some(Warning::LogInDoubt));
    }
    let writes = status.committed_index.saturating_sub(status.applied_index);
    warnings.extend((writes > UNAPPLIED_MAX).then_some(Warning::Unapplied { writes }));
    warnings.extend((status.diverged_states > 0).then_some(Warning::Diverged));
    warnings
}
