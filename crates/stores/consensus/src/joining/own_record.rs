//! Keeps the two records of this member up to date: the file `identity` in its folder, and its entry in the membership of the group.

use crate::cluster_id::ClusterId;
use crate::node::Node;
use crate::raft::{current, is_voter};
use crate::requests::dispatch::Retry;
use crate::status::{RaftMember, Status};
use crate::wire::{Operation, Outcome};
use muster_storage::Identity;
use muster_transport::Affiliation;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Timeout for a request that changes the membership: two changes, and a learner that catches up.
pub(super) const CHANGE_WITHIN: Duration = Duration::from_secs(10);
/// Timeout for one check whether this member has caught up.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(1);
/// Interval between two checks of how the group records this member.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// This member takes no part in the group. The reason is in its status.
pub(super) struct Stopped;

/// Keeps the data folder and the group's record of this member up to date, for as long as the member runs.
pub(super) async fn keep_record(node: &Node, identity: &mut Identity) -> Result<(), Stopped> {
    loop {
        node.clock.tick(CHECK_EVERY).await;
        let catches_up = node.participation.catches_up.load(Ordering::Acquire) && !has_caught_up(node).await;
        allow_campaigns(node, catches_up);
        let status = node.current_status();
        node.check_membership(&status).await;
        update_identity(node, identity, &status, catches_up).await?;
        correct_own_record(node, identity, &status).await;
    }
}

/// A member that catches up may have an old membership, in which it could elect itself. It campaigns only if the others need it.
fn allow_campaigns(node: &Node, catches_up: bool) {
    node.raft.runtime_config().elect(!catches_up || is_needed(node));
}

/// Stores the id that an older cluster has got, whether this member was removed, and that it has all its data.
async fn update_identity(
    node: &Node,
    identity: &mut Identity,
    status: &Status,
    catches_up: bool,
) -> Result<(), Stopped> {
    if let Some(cluster) = node.next_naming_step(status).await {
        record_cluster(node, identity, cluster)?;
    }
    // Otherwise a removed member that restarts behind a partition would serve its old data.
    let is_removed = node.participation.is_removed.load(Ordering::Acquire);
    if identity.is_removed != is_removed {
        identity.is_removed = is_removed;
        try_to_save(node, identity);
    }
    if !catches_up {
        note_complete(node, identity);
    }
    Ok(())
}

/// Corrects the addresses of this member in the group, and makes it a voter again after it has rejoined.
///
/// A changed address does not need a removal: calls go by member id, the transport refuses answers of other members,
/// the data folder proves that this is the same member, and the leader checks that the old address is given up.
async fn correct_own_record(node: &Node, identity: &Identity, status: &Status) {
    if let Some(operation) = correction(node, identity, status) {
        ask_to_record(node, status, operation).await;
    }
}

/// Ends the marks of a member that gets its data, once it votes. It must have caught up.
fn note_complete(node: &Node, identity: &mut Identity) {
    if !identity.gets_data() {
        return;
    }
    let metrics = current(&node.raft);
    // A leader that is cut off can write a promotion that the next leader removes.
    let is_committed = *metrics.membership_config.log_id() <= metrics.last_applied;
    if !is_committed || !is_voter(metrics.membership_config.membership(), node.local().0) {
        return;
    }
    identity.rejoining = false;
    identity.lost_log = false;
    identity.incomplete = false;
    try_to_save(node, identity);
}

/// Writes a change of the identity that the next start can also find out again.
fn try_to_save(node: &Node, identity: &Identity) {
    if let Err(error) = identity.store(&*node.folder.disk, &node.config.data_dir) {
        tracing::error!(%error, "cannot write the identity file");
    }
}

fn own_record<'a>(node: &Node, status: &'a Status) -> Option<&'a RaftMember> {
    status.members.iter().find(|known| known.member.id == node.local())
}

/// Returns the request that corrects how the group records this member, if one is needed.
fn correction(node: &Node, identity: &Identity, status: &Status) -> Option<Operation> {
    if node.transport.gate().affiliation() == Affiliation::Withdrawn {
        return None;
    }
    let has_moved = own_record(node, status).is_some_and(|recorded| recorded.member != node.config.local);
    // An operator may have removed this member while it was down. A move makes a learner a voter, but adds nobody.
    (has_moved || identity.rejoining).then(|| Operation::MoveMember(node.as_message()))
}

async fn ask_to_record(node: &Node, status: &Status, operation: Operation) {
    let deadline = node.clock.now() + CHANGE_WITHIN;
    if node.leader.leader().is_none() {
        // The leader uses the old address of this member, so this member does not hear it.
        return ask_each_member(node, status, operation, deadline).await;
    }
    let refused = match node.ask_leader(operation, deadline, Retry::Always).await {
        Ok(Outcome::Refused(reason)) => reason,
        Ok(_) => return,
        Err(error) => error.to_string(),
    };
    tracing::warn!(reason = refused, "the cluster has not recorded this member yet");
}

/// Whether this member has everything that was committed before this call, and so the newest membership.
pub(crate) async fn has_caught_up(node: &Node) -> bool {
    // Do not wait for a leader: a removed member hears none.
    node.leader.leader().is_some() && node.read_barrier(node.clock.now() + CAUGHT_UP_WITHIN).await.is_ok()
}

/// Whether the other voters may need this member as their leader: no leader is known, and this member may have the longest log.
fn is_needed(node: &Node) -> bool {
    let voters = current(&node.raft).membership_config.membership().voter_ids().count();
    node.votes.may_campaign_early(voters) && node.leader.leader().is_none()
}

/// Sends a request to one member after the other until the leader has carried it out. The others refuse it at once.
async fn ask_each_member(node: &Node, status: &Status, operation: Operation, deadline: Instant) {
    let known: Vec<_> = match &status.members[..] {
        // The log has a vote, but no entry yet.
        [] => node.config.founders.iter().map(|founder| founder.id).collect(),
        members => members.iter().map(|known| known.member.id).collect(),
    };
    for other in known.into_iter().filter(|id| *id != node.local()) {
        if let Outcome::Member(_) = node.ask_member(other, operation.clone(), deadline).await {
            return;
        }
    }
}

/// Takes a step in the life of the id. The folder comes first, so that no call carries an id that a restart would forget.
pub(super) fn record_cluster(node: &Node, identity: &mut Identity, cluster: ClusterId) -> Result<(), Stopped> {
    identity.cluster = cluster.id();
    identity.is_strict = cluster.is_settled();
    save(node, identity)?;
    node.set_cluster_id(cluster);
    let id = cluster.id().map(|id| format!("{id:016x}"));
    tracing::info!(id, is_strict = cluster.is_settled(), "cluster of this node");
    Ok(())
}

/// Writes the identity file. A failure is fatal.
pub(super) fn save(node: &Node, identity: &Identity) -> Result<(), Stopped> {
    identity
        .store(&*node.folder.disk, &node.config.data_dir)
        .map_err(|error| {
            node.fatal.set(format!("cannot write the identity file: {error}"));
            Stopped
        })
}
