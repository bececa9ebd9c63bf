//! Notices that this member has founded a group of its own by mistake.
//!
//! This happens if a member starts with an empty folder and without the list of founders. The others still call it under its id,
//! and would take its answers for those of their own leader.

use crate::fault::Fault;
use crate::proto::Probe;
use muster_model::MemberId;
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
