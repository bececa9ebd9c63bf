//! The handle through which the crates above use consensus.

use crate::batcher::Proposal;
use crate::disk_io::{blocking, flushed};
use crate::error::{FailedProposal, MemberChangeError, ProposeError};
use crate::files::discard_log_later;
use crate::leadership::successor::Cause;
use crate::level::{Level, MemberLevel};
use crate::metrics;
use crate::node::{BACKOFF, Node};
use crate::raft::current_term;
use crate::requests::dispatch::Retry;
use crate::status::{Role, Status};
use crate::wire::{MemberMessage, Operation, Outcome};
use bytes::Bytes;
use muster_model::{Member, MemberId};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::{oneshot, watch};
use tracing::Instrument;

/// A removal waits for a leader with a majority for this many of the longest election timeouts, 5 s by default.
const REMOVAL_ELECTIONS: u32 = 5;
/// Largest command. With the rest of its message it must fit into a call to another member, which has at most 16 MiB.
const COMMAND_BYTES_MAX: usize = 15 << 20;
/// Timeout for one attempt to leave the group. The leader waits up to two seconds for a majority.
const LEAVE_ATTEMPT_WITHIN: Duration = Duration::from_secs(3);
/// Pause between two attempts to leave the group.
const LEAVE_EVERY: Duration = Duration::from_millis(100);

/// A command that was committed and applied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Committed {
    pub index: u64,
    /// The response of the state machine.
    pub response: Bytes,
}

/// This member's access to the group. Cheap to clone. [`Consensus::start`] creates it.
#[derive(Clone)]
pub struct Consensus {
    pub(crate) node: Arc<Node>,
}

impl Consensus {
    /// Proposes a command, and waits until it is committed and the leader has applied it. Any member can do this: it
    /// forwards the command to the leader.
    ///
    /// This member has applied the command, too, when the call succeeds. So the caller can read its own write here.
    ///
    /// # Errors
    /// [`ProposeError`]. After `OutcomeUnknown` the command may still be carried out; after all others it is not.
    pub async fn propose(&self, command: Bytes, deadline: Instant) -> Result<Committed, ProposeError> {
        self.attempt(command, deadline).await.map_err(|failed| failed.error)
    }

    /// As [`Consensus::propose`], for a caller that wants to repeat a command whose outcome is unknown.
    ///
    /// # Errors
    /// [`FailedProposal`].
    pub async fn attempt(&self, command: Bytes, deadline: Instant) -> Result<Committed, FailedProposal> {
        let span = tracing::debug_span!("propose", bytes = command.len(), index = tracing::field::Empty);
        let mut term = None;
        let proposing = self.node.propose(command, deadline, &mut term);
        let result = proposing.instrument(span.clone()).await;
        if let Ok(committed) = &result {
            span.record("index", committed.index);
        }
        let label = result.as_ref().map_or_else(ProposeError::label, |_| "committed");
        metrics::PROPOSALS.with_label_values(&[label]).inc();
        result.map_err(|error| FailedProposal { error, term })
    }

    /// Asks every member, including learners and this one, for the highest level that it knows.
    ///
    /// # Errors
    /// As [`Consensus::read_barrier`].
    pub async fn member_levels(&self, deadline: Instant) -> Result<Vec<MemberLevel>, ProposeError> {
        self.node.member_levels(deadline).await
    }

    /// Returns the highest level that all founders know, if this process has bootstrapped the group.
    pub fn founding_level(&self) -> Option<Level> {
        self.node.founding.level.get().copied()
    }

    /// Returns the id of the cluster, if the data folder has one.
    pub fn cluster_id(&self) -> Option<u64> {
        self.node.cluster_id().id()
    }

    /// Waits until this member has applied everything that was committed before the call, and returns the index. A read
    /// after this call is linearizable.
    ///
    /// # Errors
    /// As [`Consensus::propose`], but never `OutcomeUnknown`.
    pub async fn read_barrier(&self, deadline: Instant) -> Result<u64, ProposeError> {
        self.node.read_barrier(deadline).await
    }

    /// Compares the state of this member with those of the others, and returns whether it may serve. It may if too few of
    /// them answer. Takes at most two seconds.
    pub async fn check_state(&self) -> bool {
        self.node.check_state().await;
        let status = self.status();
        !status.disputed && status.fatal.is_none()
    }

    /// Returns [`Health::is_behind`](crate::Health::is_behind). Much cheaper than [`Consensus::status`].
    pub fn is_behind(&self) -> bool {
        self.node.participation.is_behind.load(Ordering::Acquire)
    }

    /// Whether this member has not applied a write of whose commit it has known for half a second.
    pub fn lacks_writes(&self) -> bool {
        self.node.participation.lacks_writes.load(Ordering::Acquire)
    }

    /// Syncs the log, so that [`Status::health`] names a slow disk also while nothing is written.
    pub async fn check_disk(&self, deadline: Instant) {
        self.node.check_disk(deadline).await;
    }

    /// Whether this member has stopped because of something that the next start heals.
    pub fn reloads(&self) -> bool {
        self.node.fatal.reloads()
    }

    /// Call this between the stop and the next start of a member that [`reloads`](Consensus::reloads). If its state has diverged,
    /// keeps the state in a file, and makes the next start get all data from the others. Also completes [`Consensus::give_up_writes`].
    ///
    /// # Errors
    /// The disk fails or is full. The member has kept its log.
    pub async fn prepare_reload(&self) -> std::io::Result<()> {
        self.node.forget_given_up_writes().await?;
        self.node.guard.keep_aside(self.node.clock.wall_ms()).await
    }

    /// Adds a member. It starts as a learner and becomes a voter when it has caught up. If the member exists with other
    /// addresses, changes them.
    ///
    /// # Errors
    /// [`MemberChangeError`]. It is not an error if the member exists with these addresses.
    pub async fn add_member(&self, member: Member, deadline: Instant) -> Result<(), MemberChangeError> {
        let operation = Operation::AddMember((&member).into());
        self.change(operation, deadline).await.map(drop)
    }

    /// Removes a member. A leader that is removed hands over the leadership first.
    ///
    /// # Errors
    /// [`MemberChangeError`], for example for the last voter. It is not an error if `member` does not exist.
    pub async fn remove_member(&self, member: MemberId, deadline: Instant) -> Result<(), MemberChangeError> {
        // A removal must not wait long for a majority: the member whose return restores it may be the one to remove.
        let until = deadline.min(self.node.clock.now() + self.node.config.election_max * REMOVAL_ELECTIONS);
        self.node
            .ask_leader(Operation::ReadIndex(()), until, Retry::Always)
            .await?;
        let operation = Operation::RemoveMember(MemberMessage { id: member.0 });
        self.change(operation, deadline).await.map(drop)
    }

    /// Removes this member from the group, because it is about to stop for good. If it starts again nevertheless, it sets its log
    /// aside and joins like a new member. Several members can leave at the same time.
    ///
    /// # Errors
    /// [`MemberChangeError`], for example if the others are no majority. Then this member still belongs to the group.
    pub async fn leave(&self, deadline: Instant) -> Result<(), MemberChangeError> {
        let node = &self.node;
        node.participation.leaving.begin();
        loop {
            let until = deadline.min(node.clock.now() + LEAVE_ATTEMPT_WITHIN);
            let Err(error) = self.remove_itself(until).await else {
                break;
            };
            // The response may be lost. After the removal, this member hears no leader any more.
            let status = node.current_status();
            node.check_membership(&status).await;
            if node.participation.is_removed.load(Ordering::Acquire) {
                break;
            }
            // The only member can never leave, so a retry does not help.
            let is_only_member = status.role == Role::Leader && status.members.len() == 1;
            if is_only_member || node.clock.now() >= deadline {
                return Err(error);
            }
            tokio::time::sleep(LEAVE_EVERY).await;
        }
        let (disk, folder) = (node.folder.disk.clone(), node.config.data_dir.clone());
        if let Err(error) = blocking(move || discard_log_later(&*disk, &folder)).await {
            tracing::error!(%error, "empty the data folder before this member starts again");
        }
        Ok(())
    }

    /// Removes this member from the group. A member that has not joined yet knows no leader, so it asks all founders: the group may know
    /// it from before it lost its disk, or may have just added it.
    async fn remove_itself(&self, until: Instant) -> Result<(), MemberChangeError> {
        let (node, status) = (&self.node, self.status());
        if status.leader.is_some() || !status.members.is_empty() {
            return self.remove_member(node.local(), until).await;
        }
        let remove = Operation::RemoveMember(MemberMessage { id: node.local().0 });
        let others = node.config.founders.iter().map(|founder| founder.id);
        let asked = others
            .filter(|id| *id != node.local())
            .map(|id| node.ask_member(id, remove.clone(), until));
        let outcomes = futures_util::future::join_all(asked).await;
        if outcomes.iter().any(|outcome| matches!(outcome, Outcome::Member(_))) {
            return Ok(());
        }
        Err(MemberChangeError::Refused(
            "this member has not joined a group, and finds no leader".into(),
        ))
    }

    /// Hands the leadership to voter `to`, or to the best other voter. Returns the new leader.
    pub async fn transfer_leader(
        &self,
        to: Option<MemberId>,
        deadline: Instant,
    ) -> Result<MemberId, MemberChangeError> {
        let operation = Operation::TransferLeader(MemberMessage {
            id: to.map_or(0, |to| to.0),
        });
        self.change(operation, deadline).await
    }

    /// Gives up the writes of [`Fault::MissingWrites`](crate::Fault::MissingWrites), so that the members that run can elect a leader. The
    /// members that have required these writes [reload](Consensus::reloads).
    ///
    /// # Errors
    /// [`MemberChangeError::Refused`] if this member does not have that fault, or if another one does not agree.
    pub async fn give_up_writes(&self, deadline: Instant) -> Result<(), MemberChangeError> {
        self.node.give_up_writes(deadline).await
    }

    async fn change(&self, operation: Operation, deadline: Instant) -> Result<MemberId, MemberChangeError> {
        let retry = match operation {
            // A second transfer would move the leadership again.
            Operation::TransferLeader(_) => Retry::IfNotDone,
            _ => Retry::AlwaysLong,
        };
        match self.node.ask_leader(operation, deadline, retry).await? {
            Outcome::Member(id) => Ok(MemberId(id)),
            Outcome::Refused(reason) => Err(MemberChangeError::Refused(reason)),
            _ => Err(MemberChangeError::Refused("unexpected response of the leader".into())),
        }
    }

    pub fn status(&self) -> Status {
        self.node.current_status()
    }

    /// Returns a receiver of status changes. While only indexes change, it gets a few updates per second. The process
    /// must end when [`Status::fatal`] is set.
    pub fn watch(&self) -> watch::Receiver<Status> {
        self.node.status.subscribe()
    }

    /// From now on, requests that find no leader fail without waiting for their deadline. For a member that is about to stop.
    pub fn give_up_waiting(&self) {
        self.node.participation.has_given_up.store(true, Ordering::Release);
    }

    /// Hands over the leadership before a stop, if this member leads. The result is logged.
    pub async fn step_down(&self, deadline: Instant) {
        let status = self.status();
        let voters = status.members.iter().filter(|member| member.voter).count();
        if status.role == Role::Leader && voters > 1 {
            self.node.hand_over(Cause::Shutdown, deadline).await;
        }
    }

    /// Leaves consensus, and syncs the log. Unless a leader has [stepped down](Self::step_down), the others wait for an election.
    pub async fn stop(&self) {
        let node = &self.node;
        node.ending.begin();
        if let Err(error) = node.raft.shutdown().await {
            tracing::warn!(%error, "raft failed while stopping");
        }
        if let Err(error) = flushed(|done| node.log.flush(done)).await {
            tracing::warn!(%error, "cannot sync the raft log at the end");
        }
        let log = node.log.clone();
        let closed = blocking(move || {
            log.close();
            Ok(())
        });
        if let Err(error) = closed.await {
            tracing::warn!(%error, "cannot close the raft log");
        }
        node.status.send_replace(node.current_status());
    }
}

impl Node {
    /// See [`Consensus::read_barrier`]. After a success, this member has all its data, and no longer counts as catching up.
    pub(crate) async fn read_barrier(&self, deadline: Instant) -> Result<u64, ProposeError> {
        let started = self.clock.now();
        let applied = self.guard.applied().map_or(0, |applied| applied.index);
        let mut pause = BACKOFF;
        let index = loop {
            match self.ask_leader(Operation::ReadIndex(()), deadline, Retry::Always).await {
                Ok(Outcome::Index(index)) if index >= applied => break index,
                // This member has applied more than the leader has committed. If it has diverged, the next entries show that.
                Ok(Outcome::Index(_)) => self.back_off(&mut pause, started, deadline).await?,
                Ok(Outcome::Refused(reason)) => return Err(ProposeError::Stopped(reason)),
                Err(error @ (ProposeError::Overloaded { .. } | ProposeError::Stopped(_))) => return Err(error),
                Ok(_) | Err(_) => return Err(self.no_leader(started)),
            }
        };
        if self.wait_applied(index, deadline).await {
            self.participation.catches_up.store(false, Ordering::Release);
            let mut monitor = self.monitor.lock();
            monitor.has_loaded(self.clock.now());
            self.participation
                .is_behind
                .store(monitor.is_behind(), Ordering::Release);
            Ok(index)
        } else {
            Err(self.no_leader(started))
        }
    }

    /// Sets `only_term` to [`FailedProposal::term`].
    async fn propose(
        &self,
        command: Bytes,
        deadline: Instant,
        only_term: &mut Option<u64>,
    ) -> Result<Committed, ProposeError> {
        let started = self.clock.now();
        if command.len() > COMMAND_BYTES_MAX {
            return Err(ProposeError::TooLarge { bytes: command.len() });
        }
        let _permit = self.proposals.permits.try_acquire().map_err(|_| self.overloaded())?;
        let mut pause = BACKOFF;
        loop {
            self.check_running()?;
            // Nothing is queued without a leader: a command that is in the queue at the deadline has an unknown outcome.
            if self.leader.leader().is_some()
                && let Some(committed) = self.propose_once(&command, started, deadline, only_term).await?
            {
                return Ok(committed);
            }
            self.back_off(&mut pause, started, deadline).await?;
            if !self.leader.wait_for_lease(deadline).await {
                return Err(self.no_leader(started));
            }
        }
    }

    /// Returns `None` if the command has certainly not been written, so that it can be proposed again.
    async fn propose_once(
        &self,
        command: &Bytes,
        started: Instant,
        deadline: Instant,
        only_term: &mut Option<u64>,
    ) -> Result<Option<Committed>, ProposeError> {
        let (answer, answered) = oneshot::channel();
        let term = current_term(&self.raft);
        let is_fenced =
            self.proposals.fenced_term.load(Ordering::Acquire) == term || self.leader.leader() == Some(self.local());
        let proposal = Proposal {
            term,
            command: command.clone(),
            deadline,
            answer,
        };
        self.proposals.queue.try_send(proposal).map_err(|_| self.overloaded())?;
        match tokio::time::timeout_at(deadline.into(), answered).await {
            Ok(Ok(Outcome::Committed(committed))) => {
                tracing::debug!(
                    stage = "committed",
                    index = committed.index,
                    "the leader has applied it"
                );
                if !self.wait_applied(committed.index, deadline).await {
                    metrics::NOT_SHOWN_HERE.inc();
                    let waited = self.waited(started);
                    return Err(ProposeError::OutcomeUnknown { waited });
                }
                tracing::debug!(stage = "applied", "this member has applied it");
                Ok(Some(Committed {
                    index: committed.index,
                    response: committed.response,
                }))
            }
            Ok(Ok(Outcome::NotDone(()))) => Ok(None),
            Ok(Ok(Outcome::Overloaded(waiting))) => Err(ProposeError::Overloaded {
                waiting: waiting as usize,
            }),
            Ok(Ok(Outcome::DiskFull(full))) => Err(ProposeError::DiskFull {
                members: full.ids.into_iter().map(MemberId).collect(),
            }),
            Ok(Ok(Outcome::Refused(reason))) => Err(ProposeError::Stopped(reason)),
            // No answer in time, or the batcher has ended, or the answer has an unknown kind.
            Ok(_) | Err(_) => {
                *only_term = is_fenced.then_some(term);
                Err(ProposeError::OutcomeUnknown {
                    waited: self.waited(started),
                })
            }
        }
    }

    fn overloaded(&self) -> ProposeError {
        ProposeError::Overloaded {
            waiting: self.config.proposals_waiting_max,
        }
    }
}
