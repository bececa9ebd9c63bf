//! Starts this member: starts openraft, and spawns the tasks.

use crate::batcher::{Batcher, Proposal};
use crate::cluster_id::ClusterId;
use crate::config::{Config, StartError};
use crate::disk_io::{blocking, flushed};
use crate::disk_space::DiskSpace;
use crate::files::{Files, refused};
use crate::handle::Consensus;
use crate::health::{Monitor, SyncTimer};
use crate::joining::bootstrap;
use crate::leadership::election::ElectionPacer;
use crate::leadership::tracker::LeaderTracker;
use crate::level_guard::LevelGuard;
use crate::log_store::LogStore;
use crate::metrics;
use crate::node::{DataFolder, Dispute, Founding, Node, Participation, Proposals};
use crate::protocol::network::Network;
use crate::protocol::term_limit::TermLimit;
use crate::raft::{Raft, current};
use crate::requests::dispatch::RequestHandler;
use crate::start_mode::{Found, StartMode};
use crate::state::applier::Applier;
use crate::state::state_guard::StateGuard;
use crate::state_machine::StateMachine;
use crate::status::Status;
use crate::tasks::{disk_task, health_task, state_check, status_task, votes_task};
use crate::votes::{self, VoteGuard};
use futures_util::future::BoxFuture;
use muster_runtime::{Clock, Pauses, Shutdown, TaskKind, Tasks};
use muster_storage::{Sync, random_id};
use muster_transport::{Affiliation, Route, Transport};
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tokio::sync::{Semaphore, mpsc, watch};

impl Consensus {
    /// Recovers from `files`, and joins the group. At the first start it bootstraps the group with `config.founders`. The state
    /// of `machine` must be empty if [`Files::lost_log`] returns `true`.
    ///
    /// Returns when the state on the disk is loaded. The bootstrap and the search for a leader continue in the
    /// background.
    ///
    /// # Errors
    /// There are no founders, `machine` has a state although the log is empty, or the disk fails.
    pub fn start(
        files: Files,
        config: Config,
        transport: Arc<dyn Transport>,
        machine: Arc<dyn StateMachine>,
        clock: Clock,
        tasks: &Tasks,
    ) -> BoxFuture<'_, Result<Self, StartError>> {
        // Boxed, so that Raft is compiled in this crate and with its optimisation (ADR 037).
        Box::pin(Self::recover_and_join(files, config, transport, machine, clock, tasks))
    }

    async fn recover_and_join(
        files: Files,
        config: Config,
        transport: Arc<dyn Transport>,
        machine: Arc<dyn StateMachine>,
        clock: Clock,
        tasks: &Tasks,
    ) -> Result<Self, StartError> {
        if config.sync == Sync::Never {
            tracing::error!("raft.sync is \"never\": a crash of the machine loses acknowledged writes");
        }
        metrics::UNSYNCED.set((config.sync == Sync::Never).into());
        if config.founders.is_empty() {
            return Err(StartError::Refused("the list of members is empty".into()));
        }
        // Raft makes no calls before `claim`: a copy of a member's folder must not vote under the member's id.
        transport.gate().set(Affiliation::Pending);
        let Files {
            disk,
            log,
            snapshots,
            identity,
            has_grown,
            fatal,
            ..
        } = files;
        let io_error = |source| StartError::Io {
            path: config.data_dir.clone(),
            source,
        };
        let is_empty = log.state().is_pristine();
        if is_empty && machine.applied().is_some() {
            return Err(StartError::Refused(
                "the data folder holds a state, but its raft log is empty: restore the log, or empty the folder so that \
                 the member joins the cluster again"
                    .into(),
            ));
        }
        let levels = LevelGuard::new(machine.clone(), transport.clone(), disk.clone(), &config, fatal.clone());
        let levels = Arc::new(levels);
        levels.start().await?;
        let in_snapshot = snapshots.newest().and_then(|file| file.meta.position);
        let applied = machine.applied().map(|applied| applied.position).max(in_snapshot);
        if applied > log.state().last {
            // The log did not reach the disk in time, or it was cut off.
            let log = log.clone();
            blocking(move || log.begin_doubt()).await.map_err(&io_error)?;
        }
        let votes = Arc::new(VoteGuard::new(log.clone(), config.local.id.0, identity.marker));
        let guard = StateGuard::open(machine.clone(), disk.clone(), config.data_dir.clone(), fatal.clone()).await;
        let mut applier = Applier::new(machine, snapshots.clone(), guard.clone()).map_err(&io_error)?;
        applier.levels = Some(levels.clone());
        Applier::remove_overtaken_entries(&log, applied).map_err(&io_error)?;
        let applied_index = applier.applied_index();
        let space = DiskSpace::new(disk.clone(), config.data_dir.clone(), config.disk_reserve_bytes);
        let space = Arc::new(space);
        let local = config.local.id;
        let saved_vote = log.state().vote;
        let last_leader = saved_vote.map(|vote| vote.leader);
        if let Some(vote) = saved_vote.map(|saved| votes::corrected(saved, local.0, applied))
            && Some(vote) != saved_vote
        {
            flushed(|done| log.save_vote(vote, done)).await.map_err(io_error)?;
        }
        let syncs = SyncTimer::new(clock.clone());
        let elections = Arc::new(ElectionPacer::new(clock.clone(), syncs.clone()));
        let store = LogStore {
            log: log.clone(),
            fatal: fatal.clone(),
            syncs: syncs.clone(),
            elections: elections.clone(),
        };
        let ending = Shutdown::new();
        let network = Network {
            transport: transport.clone(),
            terms: TermLimit::new(log.clone()),
            votes: votes.clone(),
            elections: elections.clone(),
            space: space.clone(),
            levels: levels.clone(),
            snapshots: snapshots.clone(),
            relays: Arc::default(),
            ending: ending.clone(),
            election_max: config.election_max,
        };
        let raft = Raft::new(local.0, Arc::new(config.raft()?), network, store, applier)
            .await
            .map_err(refused)?;
        // Until the task of openraft has started, the metrics name no voters.
        raft.metrics().changed().await.map_err(refused)?;
        let mode = StartMode::of(&Found {
            local: local.0,
            is_empty,
            voters: current(&raft).membership_config.voter_ids().collect(),
            last_leader,
            gets_data: identity.gets_data(),
            is_log_short: votes.is_short(),
            has_grown,
            has_peers: config.founders.len() > 1,
        });
        let catches_up = mode == StartMode::CatchUp;
        raft.runtime_config().elect(!catches_up);
        if mode == StartMode::Lead {
            // Do not wait for the election timeout: nobody else can lead.
            raft.trigger().elect(false).await.map_err(refused)?;
        }

        let waiting_max = config.proposals_waiting_max.clamp(1, Semaphore::MAX_PERMITS);
        let (proposals, waiting) = mpsc::channel(waiting_max);
        let (status, _) = watch::channel(Status::new(&current(&raft), None, None));
        let leader = LeaderTracker::new(raft.clone(), local, clock.clone(), config.election_max);
        let pauses = Pauses::watch(clock.clone(), tasks, health_task::WATCH_EVERY);
        let node = Arc::new(Node {
            transport,
            monitor: Mutex::new(Monitor::new(pauses, clock.now())),
            clock,
            raft,
            leader: Arc::new(leader),
            elections,
            log,
            votes,
            folder: DataFolder {
                disk,
                space,
                syncs,
                marker: identity.marker,
                lost_log: identity.lost_log,
            },
            proposals: Proposals {
                queue: proposals,
                permits: Semaphore::new(waiting_max),
                forward_permits: Semaphore::new(waiting_max),
                fenced_term: Arc::default(),
            },
            applied_index,
            membership_lock: tokio::sync::Mutex::new(()),
            status,
            founding: Founding::default(),
            cluster_id: Mutex::new(ClusterId::Unknown),
            process: random_id(),
            levels,
            ignored: Arc::default(),
            participation: Participation {
                catches_up: Arc::new(AtomicBool::new(catches_up)),
                is_removed: AtomicBool::new(identity.is_removed && !is_empty),
                is_behind: AtomicBool::new(false),
                lacks_writes: AtomicBool::new(false),
                leaving: Shutdown::new(),
                has_given_up: AtomicBool::new(false),
            },
            guard,
            dispute: Dispute::default(),
            fatal,
            ending,
            config,
        });
        node.monitor.lock().foreign.has_grown = has_grown;
        if catches_up || identity.is_removed {
            // The first status has the old membership.
            node.status.send_replace(node.current_status());
        }
        if mode != StartMode::Join {
            node.claim_at_start(identity.cluster).await;
        }
        node.set_cluster_id(ClusterId::at_start(mode, &identity));
        let handler = Arc::new(RequestHandler {
            node: Arc::downgrade(&node),
            tasks: tasks.clone(),
        });
        node.transport.serve(Route::RaftForward, handler);
        spawn_batcher(&node, waiting, tasks);
        tasks.spawn("raft-status", TaskKind::Critical, status_task::run(node.clone()));
        tasks.spawn(
            "raft-disk",
            TaskKind::Critical,
            disk_task::run(node.clone(), snapshots.clone()),
        );
        tasks.spawn("raft-state-check", TaskKind::Critical, state_check::run(node.clone()));
        tasks.spawn("raft-votes", TaskKind::Critical, votes_task::run(node.clone()));
        tasks.spawn("raft-health", TaskKind::Critical, health_task::run(node.clone()));
        let joining = bootstrap::run(node.clone(), snapshots, identity, mode);
        tasks.spawn("raft-bootstrap", TaskKind::Critical, joining);
        Ok(Self { node })
    }
}

/// Spawns the task that takes the proposals from `waiting`.
fn spawn_batcher(node: &Node, waiting: mpsc::Receiver<Proposal>, tasks: &Tasks) {
    let batcher = Batcher {
        raft: node.raft.clone(),
        leader: node.leader.clone(),
        transport: node.transport.clone(),
        space: node.folder.space.clone(),
        clock: node.clock.clone(),
    };
    let ending = node.ending.clone();
    tasks.spawn("raft-proposals", TaskKind::Critical, async move {
        tokio::select! {
            () = batcher.run(waiting) => {}
            () = ending.begun() => {}
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Journal;
    use crate::wire::Outcome;
    use muster_model::{Member, MemberId};
    use muster_storage::RealDisk;
    use muster_transport::memory::Network;
    use std::path::Path;
    use std::time::Duration;

    /// Starts the only member of a group.
    async fn only_member(folder: &Path) -> Consensus {
        let local = Member {
            id: MemberId(1),
            client_address: "10.0.0.1:8848".to_owned(),
            peer_address: "10.0.0.1:9849".to_owned(),
        };
        let config = Config::new(folder.to_owned(), local.clone(), vec![local.clone()]);
        let (tasks, transport) = (Tasks::new(Shutdown::new()), Network::new().join(local.id));
        let machine = Arc::new(Journal::new());
        let files = Files::open(Arc::new(RealDisk), &config).await.unwrap();
        let consensus = Consensus::start(files, config, transport, machine, Clock::system(), &tasks).await;
        consensus.unwrap()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_member_whose_raft_panics_reports_that_it_has_stopped() {
        let folder = tempfile::tempdir().unwrap();
        let consensus = only_member(folder.path()).await;
        // The bootstrap reports a panic too, so it must be over.
        let deadline = consensus.node.clock.now() + Duration::from_secs(30);
        consensus.read_barrier(deadline).await.unwrap();
        let mut status = consensus.watch();
        let asked = consensus.node.raft.external_request(|_| panic!("on purpose"));
        asked.await.unwrap();
        let told = status.wait_for(|status| status.fatal.is_some());
        let told = tokio::time::timeout(Duration::from_secs(15), told)
            .await
            .unwrap()
            .unwrap();
        assert!(told.fatal.as_ref().unwrap().contains("panicked"), "{told:?}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_leader_does_not_write_a_command_that_was_sent_for_another_term() {
        let folder = tempfile::tempdir().unwrap();
        let consensus = only_member(folder.path()).await;
        let deadline = consensus.node.clock.now() + Duration::from_secs(30);
        consensus.read_barrier(deadline).await.unwrap();
        let now = consensus.status().term;
        for (term, is_written) in [(now + 1, false), (now, true), (0, true)] {
            let commands = vec!["a".into()];
            let operation = crate::wire::Operation::Propose(crate::wire::Commands { commands, term });
            let response = consensus.node.handle(MemberId(1), operation, deadline).await;
            assert_eq!(
                matches!(response.into_outcome(), Outcome::Committed(_)),
                is_written,
                "{term}"
            );
        }
        consensus.stop().await;
    }

    /// The change can be the one that adds the member.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn during_a_change_of_the_membership_no_member_counts_as_removed() {
        let folder = tempfile::tempdir().unwrap();
        let consensus = only_member(folder.path()).await;
        let mut status = consensus.watch();
        let led = status.wait_for(|status| status.leader.is_some());
        tokio::time::timeout(Duration::from_secs(30), led)
            .await
            .unwrap()
            .unwrap();
        let node = &consensus.node;
        let change = node.membership_lock.lock().await;
        assert_eq!(node.remove(2, node.clock.now()).await, Outcome::NotDone(()));
        drop(change);
        assert_eq!(node.remove(2, node.clock.now()).await, Outcome::Member(2));
        consensus.stop().await;
    }
}
