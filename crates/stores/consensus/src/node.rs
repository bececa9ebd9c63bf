//! The state that all parts of this member share.

use crate::batcher::{Proposal, ask};
use crate::cluster_id::ClusterId;
use crate::config::Config;
use crate::disk_io::blocking;
use crate::disk_space::DiskSpace;
use crate::error::ProposeError;
use crate::fatal::FatalError;
use crate::fault::Fault;
use crate::health::{Monitor, SyncTimer};
use crate::leadership::election::ElectionPacer;
use crate::leadership::tracker::LeaderTracker;
use crate::level::Level;
use crate::level_guard::LevelGuard;
use crate::metrics::CLUSTER_INFO;
use crate::raft::{Raft, current};
use crate::state::applied_index::AppliedIndex;
use crate::state::state_guard::StateGuard;
use crate::status::{Role, Status};
use crate::types::Metrics;
use crate::votes::VoteGuard;
use crate::wire::{NodeMessage, Operation, Outcome};
use muster_model::MemberId;
use muster_runtime::{Backoff, Clock, Shutdown};
use muster_storage::{Disk, Position, RaftLog};
use muster_transport::Transport;
use openraft::ReadPolicy;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, mpsc, watch};

/// First pause before a retry.
pub(crate) const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(50));
/// Interval between two checks of a condition.
const CHECK_EVERY: Duration = Duration::from_millis(10);

pub(crate) struct Node {
    pub(crate) config: Config,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) clock: Clock,
    pub(crate) raft: Raft,
    pub(crate) leader: Arc<LeaderTracker>,
    pub(crate) elections: Arc<ElectionPacer>,
    pub(crate) log: Arc<RaftLog>,
    pub(crate) votes: Arc<VoteGuard>,
    pub(crate) folder: DataFolder,
    pub(crate) monitor: Mutex<Monitor>,
    pub(crate) proposals: Proposals,
    pub(crate) applied_index: AppliedIndex,
    /// Locked by the leader while it changes the membership.
    pub(crate) membership_lock: tokio::sync::Mutex<()>,
    pub(crate) status: watch::Sender<Status>,
    pub(crate) founding: Founding,
    /// Only [`Node::set_cluster_id`] changes it.
    pub(crate) cluster_id: Mutex<ClusterId>,
    /// A random number for each start. It tells two processes apart that run as the same member.
    pub(crate) process: u64,
    pub(crate) levels: Arc<LevelGuard>,
    /// See [`Monitor::ignored`].
    pub(crate) ignored: Arc<Mutex<Vec<MemberId>>>,
    pub(crate) participation: Participation,
    pub(crate) guard: Arc<StateGuard>,
    pub(crate) dispute: Dispute,
    pub(crate) fatal: FatalError,
    pub(crate) ending: Shutdown,
}

/// The data folder, and the disk that it is on.
pub(crate) struct DataFolder {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) syncs: SyncTimer,
    /// See [`Identity::marker`](muster_storage::Identity::marker).
    pub(crate) marker: u64,
    /// Whether this member has set its log aside. So it knows that a group exists.
    pub(crate) lost_log: bool,
}

/// The way of commands into the log, and its limits.
pub(crate) struct Proposals {
    /// The queue of the batcher. A sender must hold one of `permits`. Proposals whose callers have stopped waiting
    /// remain in the queue, so it can be full all the same.
    pub(crate) queue: mpsc::Sender<Proposal>,
    pub(crate) permits: Semaphore,
    /// Limits the number of commands that other members have forwarded.
    pub(crate) forward_permits: Semaphore,
    /// The last term whose leader is known to refuse commands that were sent for another term. The first two releases do not.
    pub(crate) fenced_term: Arc<AtomicU64>,
}

/// What this member learns while the group is founded.
#[derive(Default)]
pub(crate) struct Founding {
    /// Founders that knew of no group at some time since this member started, with the markers of their folders.
    pub(crate) uninitialized: Mutex<BTreeMap<u64, u64>>,
    /// The levels that the founders have reported before the bootstrap.
    pub(crate) founder_levels: Mutex<BTreeMap<MemberId, Level>>,
    /// See [`Consensus::founding_level`](crate::Consensus::founding_level). Set only if this process founds the group.
    pub(crate) level: OnceLock<Level>,
}

/// The reasons for which this member may not be a full member of the group.
pub(crate) struct Participation {
    /// Whether this member gets its data from the others, and does not have all of it yet. Until then its membership can be an old one,
    /// in which it is the only voter. Then it does not stand for election, because it would elect itself at once.
    pub(crate) catches_up: Arc<AtomicBool>,
    /// Whether the group has removed this member. The membership check sets it.
    pub(crate) is_removed: AtomicBool,
    /// What [`Node::monitor`] has decided, for requests that must not wait for its lock. It changes only under that lock.
    pub(crate) is_behind: AtomicBool,
    /// See [`Consensus::lacks_writes`](crate::Consensus::lacks_writes).
    pub(crate) lacks_writes: AtomicBool,
    /// Begins when this member leaves the group. From then on, it does not add itself any more.
    pub(crate) leaving: Shutdown,
    /// See [`Consensus::give_up_waiting`](crate::Consensus::give_up_waiting).
    pub(crate) has_given_up: AtomicBool,
}

/// The result of comparing the state with that of the other members (G14).
#[derive(Default)]
pub(crate) struct Dispute {
    /// Whether other members have another state, and no majority has decided yet.
    pub(crate) is_open: AtomicBool,
    /// The last index at which another member has had another state. 0 if none has.
    pub(crate) differs_at: AtomicU64,
    /// The log is purged at least up to this index, so that such a member gets a snapshot.
    purge_through: AtomicU64,
}

impl Dispute {
    /// Call this only when others have confirmed this member, because it may be the one that differs. Its log would then show the
    /// others that they must not follow it, but its snapshot would replace their data unnoticed.
    pub(crate) fn allow_purge(&self, confirmed_index: u64) {
        let differs_at = self.differs_at.load(Ordering::Acquire);
        self.purge_through
            .fetch_max(differs_at.min(confirmed_index), Ordering::AcqRel);
    }
}

impl Node {
    pub(crate) fn local(&self) -> MemberId {
        self.config.local.id
    }

    /// Returns this member as the group should record it.
    pub(crate) fn as_message(&self) -> NodeMessage {
        NodeMessage {
            marker: self.folder.marker,
            ..NodeMessage::from(&self.config.local)
        }
    }

    pub(crate) fn cluster_id(&self) -> ClusterId {
        *self.cluster_id.lock()
    }

    /// Makes the transport and the answers of this member show `cluster`.
    pub(crate) fn set_cluster_id(&self, cluster: ClusterId) {
        *self.cluster_id.lock() = cluster;
        self.transport.gate().set(cluster.affiliation());
        if let Some(id) = cluster.id() {
            CLUSTER_INFO.with_label_values(&[&format!("{id:016x}")]).set(1);
        }
    }

    pub(crate) fn current_status(&self) -> Status {
        let metrics = current(&self.raft);
        let mut status = Status::new(&metrics, self.leader.leader_of(&metrics), self.fatal.get());
        let vote = (metrics.vote.leader_id.term, metrics.vote.leader_id.node_id);
        status.disputed = self.dispute.is_open.load(Ordering::Acquire) || self.guard.refused_leader() >= Some(vote);
        status.in_doubt = self.log.doubt().is_some();
        status.diverged_states = self.guard.kept();
        status.health = self.monitor.lock().health(self.clock.now());
        let followers = metrics.replication.iter().flat_map(BTreeMap::keys);
        status.levels = self.levels.status(followers.map(|id| MemberId(*id)));
        if self.participation.is_removed.load(Ordering::Acquire) {
            let local = self.local();
            status.members.retain(|known| known.member.id != local);
        }
        if self.participation.catches_up.load(Ordering::Acquire) {
            status.initialized = false;
            // In that old membership, this member would be a whole cluster, and would wait for no other one.
            if status.members.iter().all(|known| known.member.id == self.local()) {
                status.members.clear();
            }
        }
        status.health.faults.extend(self.group_faults(&status));
        status
    }

    /// Returns the faults that are not those of a link or a machine.
    pub(crate) fn group_faults(&self, status: &Status) -> Vec<Fault> {
        let of_writes = self.votes.faults(!status.initialized);
        of_writes.chain(self.cluster_of_one(status)).collect()
    }

    /// Returns the fault of a member that has first run alone, and has got the list of founders later.
    fn cluster_of_one(&self, status: &Status) -> Option<Fault> {
        let is_alone = status.initialized && matches!(&status.members[..], [only] if only.member.id == self.local());
        // If another cluster counts this node as its member, that fault has the right advice.
        if !is_alone
            || self.config.founders.len() == 1
            || status.health.is_behind
            || self.monitor.lock().foreign.has_grown
        {
            return None;
        }
        let mut others = self.config.founders.clone();
        others.retain(|founder| founder.id != self.local());
        Some(Fault::ClusterOfOne { others })
    }

    /// Whether this member has founded its group alone, and knows of no change since. Then a `caller` that passes the gate is from a
    /// time that the disk of this member has lost, or from another cluster without an id.
    pub(crate) fn is_foreign(&self, caller: MemberId) -> bool {
        let stored = self.raft.metrics().borrow_watched().membership_config.clone();
        caller != self.local()
            && stored.log_id().is_some_and(|id| id.index == 0)
            && stored.voter_ids().eq([self.local().0])
            && !self.participation.catches_up.load(Ordering::Acquire)
    }

    pub(crate) fn leads(&self) -> bool {
        self.leader.leader() == Some(self.local())
    }

    /// # Errors
    /// [`ProposeError::Stopped`] if this member is stopping or has stopped.
    pub(crate) fn check_running(&self) -> Result<(), ProposeError> {
        if let Some(reason) = self.fatal.get() {
            return Err(ProposeError::Stopped(reason));
        }
        if self.ending.has_begun() {
            return Err(ProposeError::Stopped("it is stopping".into()));
        }
        Ok(())
    }

    /// Returns [`Node::purge_through`] if the log still contains that entry.
    pub(crate) fn pending_purge(&self) -> Option<u64> {
        let through = self.dispute.purge_through.load(Ordering::Acquire);
        (through > self.log.state().purged.map_or(0, |purged| purged.index)).then_some(through)
    }

    pub(crate) async fn store_lacked_commit(&self, entry: Option<Position>) -> std::io::Result<()> {
        let log = self.log.clone();
        blocking(move || log.store_lacked_commit(entry)).await
    }

    pub(crate) fn waited(&self, since: Instant) -> Duration {
        self.clock.now().saturating_duration_since(since)
    }

    pub(crate) fn no_leader(&self, since: Instant) -> ProposeError {
        ProposeError::NoLeader {
            waited: self.waited(since),
        }
    }

    /// Waits until this member stops, or leaves the group.
    pub(crate) async fn departing(&self) {
        tokio::select! {
            () = self.ending.begun() => {}
            () = self.participation.leaving.begun() => {}
        }
    }

    /// Sleeps until the next attempt.
    ///
    /// # Errors
    /// [`ProposeError::NoLeader`] at the deadline, or if this member has given up waiting for a leader.
    pub(crate) async fn back_off(
        &self,
        pause: &mut Backoff,
        started: Instant,
        deadline: Instant,
    ) -> Result<(), ProposeError> {
        let now = self.clock.now();
        tokio::time::sleep_until((now + pause.next_pause()).min(deadline).into()).await;
        if self.clock.now() >= deadline || self.participation.has_given_up.load(Ordering::Acquire) {
            return Err(self.no_leader(started));
        }
        Ok(())
    }

    /// Waits until this member has applied the entry at `index`. Returns `false` at the deadline, or if this member
    /// stops.
    pub(crate) async fn wait_applied(&self, index: u64, deadline: Instant) -> bool {
        let mut status = self.status.subscribe();
        tokio::select! {
            biased;
            () = self.applied_index.wait(index) => true,
            () = tokio::time::sleep_until(deadline.into()) => false,
            _ = status.wait_for(|status| status.role == Role::Stopped) => false,
        }
    }

    /// Waits until the metrics meet the condition. Returns `false` at the deadline.
    pub(crate) async fn wait_until(&self, deadline: Instant, is_met: impl Fn(&Metrics) -> bool) -> bool {
        loop {
            if is_met(&current(&self.raft)) {
                return true;
            }
            if self.clock.now() >= deadline {
                return false;
            }
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }

    /// Sends a request to one member, and returns the outcome.
    pub(crate) async fn ask_member(&self, member: MemberId, operation: Operation, deadline: Instant) -> Outcome {
        let within = deadline.saturating_duration_since(self.clock.now());
        let outcomes = ask(&*self.transport, member, operation, 1, within).await;
        outcomes.into_iter().next().unwrap_or(Outcome::Unknown(()))
    }

    /// As the leader: returns the index up to which a member must have applied the log for a linearizable read. A
    /// majority has to confirm that this member still leads.
    pub(crate) async fn read_index(&self, deadline: Instant) -> Outcome {
        let read = self.raft.get_read_log_id(ReadPolicy::ReadIndex);
        match tokio::time::timeout_at(deadline.into(), read).await {
            Ok(Ok((read, _))) => Outcome::Index(read.index()),
            Ok(Err(RaftError::APIError(
                LinearizableReadError::ForwardToLeader(_) | LinearizableReadError::QuorumNotEnough(_),
            )))
            | Err(_) => Outcome::NotDone(()),
            Ok(Err(RaftError::Fatal(error))) => Outcome::Refused(error.to_string()),
        }
    }
}
