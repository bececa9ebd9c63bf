//! Changes of the membership, as the leader carries them out.

use crate::batcher::failed_write;
use crate::disk_io::blocking;
use crate::leadership::successor::Cause;
use crate::level::{Level, too_old};
use crate::node::Node;
use crate::raft::{CAUGHT_UP_ENTRIES, current, current_term, is_alone, is_voter, matched};
use crate::requests::hello::{HELLO_WITHIN, say_hello};
use crate::types::{Metrics, Peer};
use crate::wire::{self, Admission, NodeMessage, Operation, Outcome, Readmit};
use muster_model::MemberId;
use muster_storage::Identity;
use muster_transport::Error;
use openraft::ChangeMembers;
use openraft::errors::RaftError;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio::sync::MutexGuard;

/// How long a new member may take to start.
const PROBE_WITHIN: Duration = Duration::from_secs(10);
/// How long the leader tries to call a member that asks to be added.
const JOINING_WITHIN: Duration = Duration::from_secs(3);
/// How long a member that is added again waits for a snapshot to be written.
const PURGE_WITHIN: Duration = Duration::from_secs(5);
/// Pause between two attempts to reach a new member.
const PROBE_EVERY: Duration = Duration::from_millis(100);

fn voters(metrics: &Metrics) -> BTreeSet<u64> {
    metrics.membership_config.membership().voter_ids().collect()
}

/// Returns the voters without member `id`.
fn voters_without(metrics: &Metrics, id: u64) -> BTreeSet<u64> {
    let mut remaining = voters(metrics);
    remaining.remove(&id);
    remaining
}

fn has_addresses(recorded: &Peer, node: &NodeMessage) -> bool {
    recorded.client_address == node.client_address && recorded.peer_address == node.peer_address
}

impl Node {
    /// Adds `node`, or changes its addresses. Makes it a voter when it has caught up. Changes nothing if the node does
    /// not run at its address, or if the group does not know it and `may_be_new` is `false`.
    pub(crate) async fn add(&self, node: NodeMessage, may_be_new: bool, deadline: Instant) -> Outcome {
        if let Err(refused) = self.check_move(&node, deadline).await {
            return refused;
        }
        if let Err(refused) = self.probe(&node, deadline).await {
            return refused;
        }
        // It may have been upgraded since it was refused.
        self.levels.forget(MemberId(node.id));
        if let Err(failed) = self.record(&node, may_be_new, deadline).await {
            return failed;
        }
        let metrics = current(&self.raft);
        if is_voter(metrics.membership_config.membership(), node.id) {
            return match self.check_voter(&node).await {
                Ok(()) => done(node.id, self.await_commit(&metrics, deadline).await),
                Err(refused) => refused,
            };
        }
        // Do not hold the lock here: a member with an empty folder asks to be readmitted before it accepts entries.
        let caught_up = self.caught_up(node.id, deadline).await;
        if !self.leads() {
            // The member is recorded, and the caller goes on at the new leader.
            return Outcome::Unknown(());
        }
        if let Some(level) = self.levels.outdated(MemberId(node.id)) {
            // As a learner, it would keep the level from rising.
            if let Some(_lock) = self.lock_membership(deadline).await
                && let Err(failed) = self.take_out(node.id, deadline).await
            {
                return failed;
            }
            return self.refuse_outdated(MemberId(node.id), level);
        }
        if !caught_up {
            return Outcome::Refused(format!(
                "member {} cannot become a voter, because it has not caught up; is it running with that id at {}?",
                node.id, node.peer_address
            ));
        }
        let Some(_lock) = self.lock_membership(deadline).await else {
            return Outcome::NotDone(());
        };
        if let Err(failed) = self.record_marker(node.id, deadline).await {
            return failed;
        }
        if is_alone(&current(&self.raft), self.local()) {
            let (disk, folder) = (self.folder.disk.clone(), self.config.data_dir.clone());
            if let Err(error) = blocking(move || Identity::note_growth(&*disk, &folder)).await {
                return Outcome::Refused(format!("the leader cannot write to its data folder: {error}"));
            }
        }
        let change = ChangeMembers::AddVoterIds(BTreeSet::from([node.id]));
        done(node.id, self.change_membership(change, true, deadline).await)
    }

    /// Refuses to report a voter as added while another node runs in its place. A voter that is down passes, so that the command can
    /// be repeated at any time.
    async fn check_voter(&self, node: &NodeMessage) -> Result<(), Outcome> {
        let member = MemberId(node.id);
        if member == self.local() {
            return Ok(());
        }
        let asked = [member];
        let probing = self.transport.probe(member, node.peer_address.clone(), HELLO_WITHIN);
        let (probed, mut answers) = tokio::join!(probing, say_hello(self, &asked, 0));
        // A node with an empty folder asks to be added again by itself.
        let folder = answers.pop().map(|(_, answer)| answer).filter(|it| !it.is_empty);
        let is_replaced = folder.is_some_and(|folder| self.successor_of(member, folder.marker).is_some());
        let reason = match probed {
            _ if is_replaced => "it runs on a data folder that was replaced".to_owned(),
            Err(Error::WrongPeer(reason)) => reason,
            _ => return Ok(()),
        };
        Err(Outcome::Refused(format!(
            "member {member} is a voter already, but the node at {} is not that member: {reason}. Start the node with the member's \
             data folder, or with an empty one",
            node.peer_address
        )))
    }

    /// Records the marker of a learner that an operator has added, who does not know it. The caller holds the lock of the membership.
    async fn record_marker(&self, id: u64, deadline: Instant) -> Result<(), Outcome> {
        let recorded = current(&self.raft)
            .membership_config
            .membership()
            .get_node(&id)
            .cloned();
        let Some(recorded) = recorded.filter(|recorded| recorded.marker == 0) else {
            return Ok(());
        };
        let marker = match say_hello(self, &[MemberId(id)], 0).await.pop() {
            Some((_, answer)) => answer.marker,
            None => return Err(Outcome::Unknown(())),
        };
        let change = ChangeMembers::SetNodes(BTreeMap::from([(id, Peer { marker, ..recorded })]));
        self.change_membership(change, true, deadline).await
    }

    /// Checks that `node` runs at its address, unless the group knows it there. Waits for a node that is starting.
    async fn probe(&self, node: &NodeMessage, deadline: Instant) -> Result<(), Outcome> {
        let metrics = current(&self.raft);
        let recorded = metrics.membership_config.membership().get_node(&node.id);
        if node.id == self.local().0 || recorded.is_some_and(|recorded| has_addresses(recorded, node)) {
            return Ok(());
        }
        let until = deadline.min(self.clock.now() + PROBE_WITHIN);
        loop {
            let left = until.saturating_duration_since(self.clock.now());
            let probing = self.transport.probe(MemberId(node.id), node.peer_address.clone(), left);
            let error = match probing.await {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };
            if matches!(error, Error::WrongPeer(_) | Error::Forbidden { .. }) || self.clock.now() >= until {
                return Err(Outcome::Refused(format!(
                    "nothing was changed, because member {} does not run at {}: {error}",
                    node.id, node.peer_address
                )));
            }
            tokio::time::sleep(PROBE_EVERY).await;
        }
    }

    /// Adds `node` as a learner, or changes its addresses.
    async fn record(&self, node: &NodeMessage, may_be_new: bool, deadline: Instant) -> Result<(), Outcome> {
        let Some(_lock) = self.lock_membership(deadline).await else {
            return Err(Outcome::NotDone(()));
        };
        let metrics = current(&self.raft);
        let peer = Peer::from(node);
        let change = match metrics.membership_config.membership().get_node(&node.id) {
            None if !may_be_new => return Err(Outcome::NotAMember(())),
            None => ChangeMembers::AddNodes(BTreeMap::from([(node.id, peer)])),
            // Another folder has replaced that of the caller.
            Some(recorded) if !recorded.has_folder(node.marker) => return Err(Outcome::NotAMember(())),
            Some(recorded) if has_addresses(recorded, node) => return Ok(()),
            Some(&Peer { marker, .. }) => ChangeMembers::SetNodes(BTreeMap::from([(node.id, Peer { marker, ..peer })])),
        };
        self.change_membership(change, true, deadline).await
    }

    /// Removes a member. If it is this one, hands over the leadership first.
    pub(crate) async fn remove(&self, id: u64, deadline: Instant) -> Outcome {
        let remaining = voters_without(&current(&self.raft), id);
        if remaining.is_empty() {
            return Outcome::Refused(format!("member {id} is the last voter"));
        }
        if id == self.local().0 {
            // A removal that the next leader would refuse must not move the leadership.
            if let Err(refused) = self.check_majority(&remaining, deadline).await {
                return refused;
            }
            // The caller retries at the new leader.
            return match self.hand_over(Cause::Removal, deadline).await {
                Outcome::Member(_) => Outcome::NotDone(()),
                other => other,
            };
        }
        let Some(_lock) = self.lock_membership(deadline).await else {
            return Outcome::NotDone(());
        };
        // While this member waited for the lock, others may have left, and member `id` may have been added.
        let metrics = current(&self.raft);
        if metrics.membership_config.membership().get_node(&id).is_none() {
            return done(id, self.await_commit(&metrics, deadline).await);
        }
        let remaining = voters_without(&metrics, id);
        if let Err(refused) = self.check_majority(&remaining, deadline).await {
            return refused;
        }
        done(id, self.take_out(id, deadline).await)
    }

    /// Removes a member that has lost its data, and adds it again as a learner. So its old votes and acknowledgements
    /// no longer count.
    pub(crate) async fn readmit(&self, request: Readmit, deadline: Instant) -> Outcome {
        let Some(node) = request.node else {
            return Outcome::Refused("the request names no member".into());
        };
        if !request.knows_admission {
            return Outcome::Refused(too_old(&format!("member {}", node.id)));
        }
        if let Err(refused) = self.check_joining(MemberId(node.id), Level(request.known_level)) {
            return refused;
        }
        // Only a leader that a majority confirms knows the current members.
        let confirmed_index = match self.read_index(deadline).await {
            Outcome::Index(index) => index,
            other => return other,
        };
        // A member that the leader cannot call would stay a learner.
        let is_known = current(&self.raft)
            .membership_config
            .membership()
            .get_node(&node.id)
            .is_some();
        if (is_known || request.again)
            && let Err(refused) = self.probe(&node, deadline.min(self.clock.now() + JOINING_WITHIN)).await
        {
            return refused;
        }
        let Some(_lock) = self.lock_membership(deadline).await else {
            return Outcome::NotDone(());
        };
        let metrics = current(&self.raft);
        if metrics.membership_config.membership().get_node(&node.id).is_none() && !request.again {
            return self.admission(false, confirmed_index, deadline).await;
        }
        let remaining = voters_without(&metrics, node.id);
        if let Err(refused) = self.check_majority(&remaining, deadline).await {
            return refused;
        }
        match self.remove_and_add(&node, confirmed_index, deadline).await {
            // An earlier step may have removed the member. If it heard that nothing was done, it would take that for an operator's removal.
            Err(Outcome::NotDone(())) => Outcome::Unknown(()),
            Ok(()) => match self.admission(true, confirmed_index, deadline).await {
                Outcome::NotDone(()) => Outcome::Unknown(()),
                admission => admission,
            },
            Err(failed) => failed,
        }
    }

    /// Names a committed entry for a node that is no voter now. Each log with that entry knows that the earlier votes and
    /// acknowledgements of the node do not count. For a node with an empty folder, the caller holds the lock of the membership.
    pub(crate) async fn admission(&self, is_member: bool, confirmed_index: u64, deadline: Instant) -> Outcome {
        let term = current_term(&self.raft);
        let membership_index = current(&self.raft).membership_config.log_id().map_or(0, |id| id.index);
        if !self.wait_applied(confirmed_index.max(membership_index), deadline).await {
            return Outcome::NotDone(());
        }
        match self.guard.applied() {
            // Another leader may have replaced the membership meanwhile.
            Some(applied) if (applied.term, applied.leader) == (term, self.local().0) => {
                Outcome::Admission(Admission {
                    is_member,
                    committed: Some((&wire::log_id(applied)).into()),
                    successor: String::new(),
                })
            }
            _ => Outcome::NotDone(()),
        }
    }

    async fn remove_and_add(&self, node: &NodeMessage, confirmed_index: u64, deadline: Instant) -> Result<(), Outcome> {
        self.take_out(node.id, deadline).await?;
        // The member may have diverged. Then it needs a snapshot instead of the log.
        self.dispute.allow_purge(confirmed_index);
        let until = deadline.min(self.clock.now() + PURGE_WITHIN);
        self.wait_until(until, |_| self.pending_purge().is_none()).await;
        let change = ChangeMembers::AddNodes(BTreeMap::from([(node.id, Peer::from(node))]));
        self.change_membership(change, true, deadline).await
    }

    /// Forwards the request of a member that knows only the founders to the leader.
    pub(crate) async fn forward_readmit(&self, request: Readmit, deadline: Instant) -> Outcome {
        match self.leader.leader() {
            Some(leader) if leader != self.local() => {
                let operation = Operation::Readmit(Readmit {
                    forwarded: true,
                    ..request
                });
                self.ask_member(leader, operation, deadline).await
            }
            _ => Outcome::NotDone(()),
        }
    }

    async fn take_out(&self, id: u64, deadline: Instant) -> Result<(), Outcome> {
        let metrics = current(&self.raft);
        let ids = BTreeSet::from([id]);
        let change = if voters(&metrics).contains(&id) {
            ChangeMembers::RemoveVoters(ids)
        } else if metrics.membership_config.membership().get_node(&id).is_some() {
            ChangeMembers::RemoveNodes(ids)
        } else {
            return Ok(());
        };
        self.change_membership(change, false, deadline).await
    }

    /// Refuses a change that cannot be committed. Such a change would block all later ones, and could take effect long after its command
    /// has failed. A new leader has not heard of every member yet, so this waits for a moment.
    async fn check_majority(&self, remaining: &BTreeSet<u64>, deadline: Instant) -> Result<(), Outcome> {
        let until = deadline.min(self.clock.now() + self.leader.silence_max());
        self.wait_until(until, |metrics| self.obstacle(metrics, remaining).is_none())
            .await;
        match self.obstacle(&current(&self.raft), remaining) {
            Some(reason) => Err(Outcome::Refused(reason)),
            None => Ok(()),
        }
    }

    /// Returns why no majority can store a change to the `remaining` voters.
    fn obstacle(&self, metrics: &Metrics, remaining: &BTreeSet<u64>) -> Option<String> {
        // Before the disks, because free space does not help then.
        let (answering, all) = (self.answering(metrics, remaining).len(), remaining.len());
        if answering * 2 <= all {
            return Some(format!(
                "only {answering} of the {all} remaining voters answer, which is no majority"
            ));
        }
        // Raft commits the first step of a change with a majority of the present voters too.
        let full = [remaining, &voters(metrics)].map(|voters| self.needed_full_member(metrics, voters));
        let id = full.into_iter().flatten().next()?;
        Some(format!(
            "no majority of the voters can store the change: free some space on the disk of member {id}"
        ))
    }

    /// Returns one of `voters` that answers but accepts no entries, if the others that answer are no majority.
    fn needed_full_member(&self, metrics: &Metrics, voters: &BTreeSet<u64>) -> Option<u64> {
        let answering = self.answering(metrics, voters).into_iter();
        let (full, storing): (Vec<u64>, Vec<u64>) = answering.partition(|id| self.folder.space.refuses_entries(*id));
        full.first().copied().filter(|_| storing.len() * 2 <= voters.len())
    }

    /// Returns those of `members` that answer this leader, and the leader itself.
    fn answering(&self, metrics: &Metrics, members: &BTreeSet<u64>) -> Vec<u64> {
        let answers = |id: &u64| *id == metrics.id || self.leader.answered_ago(metrics, *id).is_some();
        members.iter().copied().filter(answers).collect()
    }

    /// Waits until member `id` has caught up, or cannot, because it does not know the level of the cluster or another member leads.
    async fn caught_up(&self, id: u64, deadline: Instant) -> bool {
        self.wait_until(deadline, |metrics| {
            let last = metrics.last_log_index.unwrap_or(0);
            matched(metrics, id).is_some_and(|matched| matched.index + CAUGHT_UP_ENTRIES >= last)
                || self.levels.outdated(MemberId(id)).is_some()
                || !self.leads()
        })
        .await
    }

    /// Allows one change of the membership at a time. Returns `None` at the deadline.
    async fn lock_membership(&self, deadline: Instant) -> Option<MutexGuard<'_, ()>> {
        let lock = self.membership_lock.lock();
        tokio::time::timeout_at(deadline.into(), lock).await.ok()
    }

    /// For a change that the membership in `seen` shows already. Raft uses a membership before it is committed, and the next leader may
    /// lack it.
    async fn await_commit(&self, seen: &Metrics, deadline: Instant) -> Result<(), Outcome> {
        let entry = *seen.membership_config.log_id();
        let is_applied = self.wait_applied(entry.map_or(0, |id| id.index), deadline).await;
        match is_applied && *current(&self.raft).membership_config.log_id() == entry {
            true => Ok(()),
            false => Err(Outcome::Unknown(())),
        }
    }

    /// Commits a change. With `retain`, removed voters stay as learners.
    async fn change_membership(
        &self,
        change: ChangeMembers<u64, Peer>,
        retain: bool,
        deadline: Instant,
    ) -> Result<(), Outcome> {
        let text = change.to_string();
        let changing = self.raft.change_membership(change, retain);
        match tokio::time::timeout_at(deadline.into(), changing).await {
            Ok(Ok(_)) => {
                tracing::info!(change = text, "raft membership changed");
                Ok(())
            }
            Ok(Err(RaftError::APIError(error))) => Err(failed_write(error)),
            Ok(Err(RaftError::Fatal(error))) => Err(Outcome::Refused(error.to_string())),
            Err(_) => Err(Outcome::Unknown(())),
        }
    }
}

/// The outcome of a change of `member`.
fn done(member: u64, changed: Result<(), Outcome>) -> Outcome {
    changed.map_or_else(|failed| failed, |()| Outcome::Member(member))
}
