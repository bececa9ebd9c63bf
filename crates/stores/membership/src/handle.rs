//! The handle to membership: the current view of the members, and its changes.

use crate::config::Config;
use crate::failure_detector::FailureDetector;
use crate::isolation::Isolation;
use crate::metrics::PINGS_FAILED;
use crate::pinger::Pinger;
use crate::report::{MemberInfo, Refusal, Reporter};
use crate::view::{Contact, View};
use muster_model::{Member, MemberId};
use muster_runtime::{HybridClock, Tasks};
use muster_transport::Transport;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Instant;
use tokio::sync::{Notify, watch};

/// Where the view comes from.
#[derive(Clone)]
enum Source {
    Pings(Arc<Pinger>),
    /// The view never changes. Holding the sender keeps watchers waiting: without it they would see a closed channel.
    Fixed(#[allow(dead_code, reason = "held only to keep the channel open")] Arc<watch::Sender<Arc<View>>>),
}

/// The handle to membership. Cheap to clone.
#[derive(Clone)]
pub struct Membership {
    view: watch::Receiver<Arc<View>>,
    source: Source,
    isolation: Arc<Isolation>,
}

impl Membership {
    /// Starts to ping `members`, the configured list, which includes this node. This node belongs to no group until
    /// [`Membership::set_members`] is called.
    pub fn start(
        config: Config,
        local: Member,
        members: Vec<Member>,
        transport: Arc<dyn Transport>,
        hybrid: HybridClock,
        tasks: &Tasks,
    ) -> Self {
        LazyLock::force(&PINGS_FAILED);
        let now = hybrid.clock().now();
        let mut detector = FailureDetector::new(local.id, members, config.dead_after(), now);
        let first = Arc::new(detector.view(now));
        let (sender, view) = watch::channel(first.clone());
        let pinger = Arc::new(Pinger {
            config,
            transport,
            hybrid,
            detector: Mutex::new(detector),
            view: sender,
            epochs: Mutex::new([first].into()),
            ping_now: Notify::new(),
            called_back: Mutex::default(),
            tasks: tasks.clone(),
            skew_warned: Mutex::new(HashMap::new()),
            reporter: OnceLock::new(),
        });
        pinger.update_transport();
        pinger.start();
        Self {
            view,
            source: Source::Pings(pinger),
            isolation: Arc::default(),
        }
    }

    /// Returns a membership that never changes. For tests of the crates above.
    pub fn fixed(view: View) -> Self {
        let (sender, view) = watch::channel(Arc::new(view));
        Self {
            view,
            source: Source::Fixed(Arc::new(sender)),
            isolation: Arc::default(),
        }
    }

    pub fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// Returns the settings of the failure detector. A fixed membership has the defaults.
    pub fn config(&self) -> Config {
        match &self.source {
            Source::Pings(pinger) => pinger.config.clone(),
            Source::Fixed(_) => Config::default(),
        }
    }

    /// Returns whether this node reaches a majority, and for how long it has not.
    pub fn contact(&self, now: Instant) -> Contact {
        self.view().contact(self.config().fresh_within(), now)
    }

    pub fn isolation(&self) -> &Isolation {
        &self.isolation
    }

    /// Returns a view of each of the latest epochs, the oldest first. A caller that only reads [`Membership::view`] misses short epochs.
    pub fn epochs(&self) -> Vec<Arc<View>> {
        match &self.source {
            Source::Pings(pinger) => pinger.epochs.lock().iter().cloned().collect(),
            Source::Fixed(_) => vec![self.view()],
        }
    }

    /// Returns how far the clock of this node is ahead of a time that more members share (negative: behind), in
    /// milliseconds, if that is more than 5 minutes. Such a node must not serve clients: the others ignore its writes.
    pub fn clock_error_ms(&self) -> Option<i64> {
        match &self.source {
            Source::Pings(pinger) => pinger.clock_error_ms(),
            Source::Fixed(_) => None,
        }
    }

    /// Sets what this node reports about itself. Only the first call counts.
    pub fn report_with(&self, reporter: Reporter) {
        if let Source::Pings(pinger) = &self.source {
            let _ = pinger.reporter.set(reporter);
        }
    }

    /// Returns what this node reports about itself.
    pub fn own_report(&self) -> Option<crate::report::Report> {
        match &self.source {
            Source::Pings(pinger) => pinger.reporter.get().map(|report| report()),
            Source::Fixed(_) => None,
        }
    }

    /// Returns what this node knows about each other member, for operators.
    pub fn known(&self) -> BTreeMap<MemberId, MemberInfo> {
        match &self.source {
            Source::Pings(pinger) => pinger.detector.lock().known(),
            Source::Fixed(_) => BTreeMap::new(),
        }
    }

    /// Returns the members that have refused the pings of this node in the last seconds.
    pub fn refusals(&self) -> Vec<(Member, Refusal)> {
        match &self.source {
            Source::Pings(pinger) => pinger.detector.lock().refusals(pinger.hybrid.clock().now()),
            Source::Fixed(_) => Vec::new(),
        }
    }

    /// Returns a receiver that is notified when a member joins, leaves, dies, returns or changes its readiness. A
    /// change of `last_seen` alone does not notify.
    pub fn watch(&self) -> watch::Receiver<Arc<View>> {
        self.view.clone()
    }

    /// Replaces the list of members by the list that the group stores. Does nothing on a fixed membership.
    pub fn set_members(&self, members: Vec<Member>) {
        if let Source::Pings(pinger) = &self.source {
            pinger.set_members(members);
        }
    }

    /// Tells the other members whether this node serves clients. Does nothing on a fixed membership.
    pub fn set_ready(&self, ready: bool) {
        if let Source::Pings(pinger) = &self.source {
            pinger.set_ready(ready);
        }
    }

    /// While this node is behind, it does not count as ready. Does nothing on a fixed membership.
    pub fn set_behind(&self, is_behind: bool) {
        if let Source::Pings(pinger) = &self.source {
            pinger.detector.lock().set_behind(is_behind);
            pinger.publish_view();
        }
    }
}
