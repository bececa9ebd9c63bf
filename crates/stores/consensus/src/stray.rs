//! Keeps a member that has founded a group of its own by mistake from harming the group that it should belong to.
//!
//! This happens if a member starts with an empty folder and without the list of founders. The others still call it under its id,
//! and would take its answers for those of their own leader.

use crate::fault::Fault;
use crate::node::Node;
use crate::proto::Probe;
use muster_model::MemberId;
use openraft::async_runtime::watch::WatchReceiver;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Members probe each other at least every 2 s. This also outlasts a quick restart of the caller.
const PROBE_KEPT: Duration = Duration::from_secs(10);

/// The last probe from another group that counts this member as a voter. While there is one, this member must not serve.
#[derive(Default)]
pub(crate) struct ForeignProbes(Option<(MemberId, Instant)>);

impl ForeignProbes {
    pub(crate) fn record(&mut self, from: MemberId, probe: &Probe, now: Instant) {
        // An operator can add any node as a learner by mistake. That must not stop it.
        if probe.is_for_voter {
            self.0 = Some((from, now));
        }
    }

    pub(crate) fn forget_old(&mut self, now: Instant) {
        self.0.take_if(|(_, at)| now >= *at + PROBE_KEPT);
    }

    pub(crate) fn fault(&self) -> Option<Fault> {
        self.0.map(|(member, _)| Fault::SecondCluster { member })
    }
}

impl Node {
    /// Whether `caller` has certainly never been in this group, because this member has always been alone in it.
    pub(crate) fn is_foreign(&self, caller: MemberId) -> bool {
        let stored = self.raft.metrics().borrow_watched().membership_config.clone();
        caller != self.local()
            && stored.log_id().is_some_and(|id| id.index == 0)
            && stored.voter_ids().eq([self.local().0])
            && !self.catches_up.load(Ordering::Acquire)
    }
}
