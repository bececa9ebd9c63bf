//! openraft with the types of this crate, and functions that read its metrics.

use crate::state::applier::Applier;
use crate::types::{LogId, Metrics, Types};
use muster_model::MemberId;
use openraft::async_runtime::watch::WatchReceiver;

/// A member that is at most this many entries behind has caught up. It gets them within one heartbeat.
pub(crate) const CAUGHT_UP_ENTRIES: u64 = 1_000;

pub(crate) type Raft = openraft::Raft<Types, Applier>;

/// Returns the current metrics.
pub(crate) fn current(raft: &Raft) -> Metrics {
    raft.metrics().borrow_watched().clone()
}

pub(crate) fn current_term(raft: &Raft) -> u64 {
    raft.metrics().borrow_watched().current_term
}

/// Returns `true` if `member` is the only voter.
pub(crate) fn is_alone(metrics: &Metrics, member: MemberId) -> bool {
    metrics.membership_config.membership().voter_ids().eq([member.0])
}

/// The last entry that member `id` is known to have. Only the leader knows it.
pub(crate) fn matched(metrics: &Metrics, id: u64) -> Option<LogId> {
    *metrics.replication.as_ref()?.get(&id)?
}
