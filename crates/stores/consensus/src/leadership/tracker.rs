//! Which member leads, as far as this member can know.
//!
//! openraft keeps the last leader that it followed until another one appears. With pre-votes a member that is cut off
//! never raises its term, so openraft would report the old leader for ever. [`LeaderTracker`] reports no leader when
//! the last one is silent.

use crate::raft::{Raft, is_alone};
use crate::types::Metrics;
use muster_model::MemberId;
use muster_runtime::Clock;
use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use tokio::time::timeout_at;

pub(crate) struct LeaderTracker {
    raft: Raft,
    local: MemberId,
    clock: Clock,
    /// How long an answered heartbeat lets a leader accept writes. openraft takes the longest election timeout.
    lease: Duration,
    /// After this time without a message the leader counts as lost.
    timeout: Duration,
    /// When this member last accepted entries or a heartbeat.
    heard: Mutex<Option<Instant>>,
    /// Since when this member leads without any answer of a majority, as after a restart.
    unanswered_since: Mutex<Option<Instant>>,
}

impl LeaderTracker {
    /// The timeout is twice the longest election timeout. By then a healthy group has a new leader.
    pub(crate) fn new(raft: Raft, local: MemberId, clock: Clock, election_max: Duration) -> Self {
        Self {
            raft,
            local,
            clock,
            lease: election_max,
            timeout: election_max * 2,
            heard: Mutex::default(),
            unanswered_since: Mutex::default(),
        }
    }

    /// A member that has sent no message for this time counts as lost.
    pub(crate) fn silence_max(&self) -> Duration {
        self.timeout
    }

    /// As the leader: the age of the last heartbeat that `follower` has answered, unless the follower counts as lost.
    pub(crate) fn answered_ago(&self, metrics: &Metrics, follower: u64) -> Option<Duration> {
        let sent = (*metrics.heartbeat.as_ref()?.get(&follower)?)?;
        Some(sent.elapsed()).filter(|age| *age < self.timeout)
    }

    /// Records that this member has accepted a message of its leader.
    pub(crate) fn heard(&self) {
        *self.heard.lock() = Some(self.clock.now());
    }

    /// Returns the current leader, which can be this member.
    pub(crate) fn leader(&self) -> Option<MemberId> {
        self.leader_of(&self.raft.metrics().borrow_watched())
    }

    /// Returns the leader in `metrics`, unless it is silent. This member counts as silent if it leads and no majority
    /// answers it.
    pub(crate) fn leader_of(&self, metrics: &Metrics) -> Option<MemberId> {
        let unanswered_for = self.unanswered_for(metrics);
        let leader = metrics.current_leader.map(MemberId)?;
        let is_heard = if leader == self.local {
            let silence = metrics
                .last_quorum_acked
                .map_or(unanswered_for, |acked| acked.elapsed());
            // In a group of one nobody answers. openraft keeps the time of the election then.
            is_alone(metrics, leader) || silence < self.timeout
        } else {
            let heard = *self.heard.lock();
            heard.is_some_and(|heard| self.clock.now().saturating_duration_since(heard) < self.timeout)
        };
        is_heard.then_some(leader)
    }

    fn unanswered_for(&self, metrics: &Metrics) -> Duration {
        let mut since = self.unanswered_since.lock();
        if metrics.current_leader != Some(self.local.0) || metrics.last_quorum_acked.is_some() {
            *since = None;
            return Duration::ZERO;
        }
        let now = self.clock.now();
        now.saturating_duration_since(*since.get_or_insert(now))
    }

    /// Waits while this member leads, but its lease has run out. Ends when a majority answers, or when the leader counts as lost.
    /// Returns `false` if the deadline has passed: the write must not be made any more.
    ///
    /// openraft refuses writes without a lease. A process that runs in short bursts wakes without one, and finds the writes beside the
    /// answers that renew it. If it refused these writes, their retries would arrive at the same moment of the next burst, for ever.
    #[must_use]
    pub(crate) async fn wait_for_lease(&self, deadline: Instant) -> bool {
        let mut metrics = self.raft.metrics();
        loop {
            let Some(patience) = self.time_to_regain_lease(&metrics.borrow_and_update()) else {
                break;
            };
            let until = deadline.min(self.clock.now() + patience);
            if !matches!(timeout_at(until.into(), metrics.changed()).await, Ok(Ok(()))) {
                break;
            }
        }
        self.clock.now() < deadline
    }

    /// If this member leads without a lease, returns the time until it counts as lost.
    fn time_to_regain_lease(&self, metrics: &Metrics) -> Option<Duration> {
        let silence = metrics.last_quorum_acked?.elapsed();
        let needs_lease = metrics.current_leader == Some(self.local.0) && !is_alone(metrics, self.local);
        if !needs_lease || silence < self.lease {
            return None;
        }
        self.timeout.checked_sub(silence)
    }
}
