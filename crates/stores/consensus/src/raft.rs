//! openraft with the types of this crate, and functions that read its metrics.

use crate::state::applier::Applier;
use crate::types::{LogId, Membership, Metrics, Types};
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

/// Whether member `id` votes, and is neither halfway added nor halfway removed.
///
/// openraft changes one voter with one entry. But a stored log from before 0.6.0 has two, and can end with a joint configuration.
pub(crate) fn is_voter(membership: &Membership, id: u64) -> bool {
    membership.get_joint_config().iter().all(|voters| voters.contains(&id))
}

/// The last entry that member `id` is known to have. Only the leader knows it.
pub(crate) fn matched(metrics: &Metrics, id: u64) -> Option<LogId> {
    *metrics.replication.as_ref()?.get(&id)?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_of_one_half_of_a_joint_configuration_is_no_voter() {
        let joint = Membership::new_with_defaults(vec![[1, 2].into(), [2, 3].into()], []);
        assert_eq!([1, 2, 3].map(|id| is_voter(&joint, id)), [false, true, false]);
    }
}
