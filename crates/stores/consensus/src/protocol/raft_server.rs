//! Serves the calls of the Raft protocol that other members make.

use crate::batcher::ask;
use crate::disk_io::blocking;
use crate::disk_space::{DiskSpace, Free};
use crate::fatal::FatalError;
use crate::leadership::election::ElectionPacer;
use crate::leadership::tracker::LeaderTracker;
use crate::level::Level;
use crate::level_guard::LevelGuard;
use crate::node::Node;
use crate::protocol::network::CHUNK_BYTES;
use crate::protocol::term_limit::TermLimit;
use crate::raft::{Raft, current, is_alone};
use crate::state::applier::to_raft;
use crate::state::state_guard::StateGuard;
use crate::types::{Types, Vote};
use crate::votes::VoteGuard;
use crate::wire::{
    self, AppendRequestMessage, AppendResponseMessage, Operation, Outcome, SnapshotChunkMessage,
    SnapshotResponseMessage, StateHash, TransferRequestMessage, TransferResponseMessage, VoteRequestMessage,
    VoteResponseMessage,
};
use muster_model::MemberId;
use muster_runtime::Clock;
use muster_storage::{Position, RaftLog, SnapshotFile, SnapshotReceiver, Snapshots};
use muster_transport::{HandlerError, Route, Transport};
use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderError, TransferLeaderRequest, VoteRequest};
use parking_lot::Mutex;
use prost::Message;
use std::fmt::Display;
use std::future::Future;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Ends the wait of a successor whose disk hangs, after 20 s by default.
const TRANSFER_ATTEMPTS_MAX: u32 = 40;

/// Timeout for the hash of the leader's state before a snapshot is installed.
const HASH_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct RaftServer {
    /// Weak, because the transport holds the handlers.
    transport: Weak<dyn Transport>,
    clock: Clock,
    raft: Raft,
    leader: Arc<LeaderTracker>,
    elections: Arc<ElectionPacer>,
    terms: TermLimit,
    votes: Arc<VoteGuard>,
    space: Arc<DiskSpace>,
    snapshots: Arc<Snapshots>,
    log: Arc<RaftLog>,
    guard: Arc<StateGuard>,
    fatal: FatalError,
    /// See [`Node::catches_up`].
    catches_up: Arc<AtomicBool>,
    levels: Arc<LevelGuard>,
    /// See [`Node::fenced_term`].
    fenced_term: Arc<AtomicU64>,
    /// See [`Node::ignored`].
    ignored: Arc<Mutex<Vec<MemberId>>>,
    /// The snapshot that is being received, with the number of its transfer. `None` while a chunk is written.
    receiving: Mutex<Option<(u64, SnapshotReceiver)>>,
}

impl RaftServer {
    pub(crate) fn new(node: &Node, snapshots: Arc<Snapshots>) -> Self {
        Self {
            transport: Arc::downgrade(&node.transport),
            clock: node.clock.clone(),
            raft: node.raft.clone(),
            leader: node.leader.clone(),
            elections: node.elections.clone(),
            terms: TermLimit::new(node.log.clone()),
            votes: node.votes.clone(),
            space: node.folder.space.clone(),
            snapshots,
            log: node.log.clone(),
            guard: node.guard.clone(),
            fatal: node.fatal.clone(),
            catches_up: node.participation.catches_up.clone(),
            levels: node.levels.clone(),
            fenced_term: node.proposals.fenced_term.clone(),
            ignored: node.ignored.clone(),
            receiving: Mutex::default(),
        }
    }

    /// Registers the handlers. Until then this member does not take part in the group.
    pub(crate) fn serve(self, transport: &dyn Transport) {
        let server = Arc::new(self);
        server.route::<AppendRequestMessage, _, _, _>(transport, Route::RaftAppend, Self::append);
        server.route::<VoteRequestMessage, _, _, _>(transport, Route::RaftVote, Self::vote);
        server.route::<VoteRequestMessage, _, _, _>(transport, Route::RaftPreVote, Self::pre_vote);
        server.route::<TransferRequestMessage, _, _, _>(transport, Route::RaftTransferLeader, Self::transfer_leader);
        server.route::<SnapshotChunkMessage, _, _, _>(transport, Route::RaftSnapshot, Self::receive_snapshot);
    }

    /// Registers a handler that decodes a request, passes it to `call`, and encodes the response.
    fn route<M, Q, A, F>(
        self: &Arc<Self>,
        transport: &dyn Transport,
        route: Route,
        call: impl Fn(Arc<Self>, MemberId, Q) -> F + Send + Sync + 'static,
    ) where
        M: Message + Default,
        Q: TryFrom<M, Error: Display>,
        A: Message,
        F: Future<Output = Result<A, HandlerError>> + Send + 'static,
    {
        let server = self.clone();
        let handler = move |from, body| {
            let message = match route != Route::RaftTransferLeader && server.ignored.lock().contains(&from) {
                true => Err(HandlerError::NotReady),
                false => wire::decode::<M>(body).map_err(failed),
            };
            let request = message.and_then(|message| Q::try_from(message).map_err(failed));
            let response = request.map(|request| call(server.clone(), from, request));
            async move { Ok(wire::encode(&response?.await?)) }
        };
        transport.serve(route, Arc::new(handler));
    }

    /// Checks the vote of a request. The member that sends it must be the leader or the candidate that the vote names.
    fn check(&self, from: MemberId, vote: &Vote) -> Result<(), HandlerError> {
        if self.fatal.reloads() {
            return Err(HandlerError::NotReady);
        }
        if vote.leader_id.node_id != from.0 {
            return Err(failed(format!(
                "member {from} sent a vote of member {}",
                vote.leader_id.node_id
            )));
        }
        self.check_group(from)?;
        self.votes.check_leader(vote).map_err(failed)?;
        self.terms.check(vote.leader_id.term).map_err(failed)
    }

    /// Refuses other leaders and candidates while this member is the only voter. They have the id of its cluster if its disk has gone
    /// back to the time before the cluster grew. It would follow them, but elect itself in the next term immediately, so that they would
    /// never keep a leader.
    fn check_group(&self, from: MemberId) -> Result<(), HandlerError> {
        let metrics = current(&self.raft);
        let is_own_leader = metrics.current_leader == Some(from.0);
        if is_own_leader || self.catches_up.load(Ordering::Acquire) || !is_alone(&metrics, MemberId(metrics.id)) {
            return Ok(());
        }
        Err(failed("this member is the only voter of its own cluster"))
    }

    /// Checks that the entries of a leader fit what this member has applied. Those of an old leader need not: openraft refuses it.
    fn check_history(
        &self,
        vote: &Vote,
        entries: impl Iterator<Item = Position>,
        committed: Option<Position>,
    ) -> Result<(), HandlerError> {
        // Read before the vote, which is then at least as new as the leader that has committed this entry.
        let Some(applied) = self.guard.applied() else {
            return Ok(());
        };
        let newest = self.log.state().vote.map(|own| (own.term, own.leader));
        let newest = newest.max(Some((applied.term, applied.leader)));
        let leader = (vote.leader_id.term, vote.leader_id.node_id);
        if Some(leader) < newest || self.guard.accepts(leader, applied, entries, committed) {
            return Ok(());
        }
        Err(HandlerError::NotReady)
    }

    /// Stops this member if it does not know the level that the leader of `term` reports.
    fn check_level(&self, cluster: Level, term: u64) -> Result<(), HandlerError> {
        self.fenced_term.fetch_max(term, Ordering::AcqRel);
        let known = self.levels.known();
        if cluster <= known {
            return Ok(());
        }
        let reason = format!("the cluster uses feature level {cluster}, and this program knows only level {known}");
        self.levels.halt(&reason);
        Err(failed(reason))
    }

    async fn append(
        self: Arc<Self>,
        from: MemberId,
        message: AppendRequestMessage,
    ) -> Result<AppendResponseMessage, HandlerError> {
        self.votes.check_folder(message.to_marker).map_err(failed)?;
        let level = Level::reported(message.cluster_level);
        let request = AppendEntriesRequest::<Types>::try_from(message).map_err(failed)?;
        self.check(from, &request.vote)?;
        level.map_or(Ok(()), |level| self.check_level(level, request.vote.leader_id.term))?;
        let ids = request.entries.iter().map(|entry| &entry.log_id);
        let positions = request.prev_log_id.iter().chain(ids).map(wire::position);
        let committed = request.leader_commit.as_ref().map(wire::position);
        self.check_history(&request.vote, positions.clone(), committed)?;
        self.votes.follow(&request.vote, positions, committed);
        let free = self.space.free();
        // Without its first, blank entry, a new leader could not even confirm a read.
        let needs_space = request
            .entries
            .iter()
            .any(|entry| !matches!(entry.payload, EntryPayload::Blank));
        if free == Free::Critical && needs_space {
            return Err(failed("the disk is almost full"));
        }
        let response = self.raft.append_entries(request).await.map_err(failed)?;
        if !matches!(response, Err(AppendError::HigherVote(_))) {
            self.leader.heard();
        }
        let mut message = AppendResponseMessage::from(response);
        message.disk_is_low = free != Free::Enough;
        message.disk_is_critical = free == Free::Critical;
        message.known_level = self.levels.known().0;
        Ok(message)
    }

    fn check_candidate(&self, from: MemberId, message: VoteRequestMessage) -> Result<VoteRequest<Types>, HandlerError> {
        self.votes.check_folder(message.to_marker).map_err(failed)?;
        let request = message.into_request(current(&self.raft).vote).map_err(failed)?;
        // A relay has checked that the candidate has sent the request.
        let candidate = MemberId(request.vote.leader_id.node_id);
        let is_member = || {
            current(&self.raft)
                .membership_config
                .membership()
                .get_node(&from.0)
                .is_some()
        };
        self.check(
            if message.is_relayed && is_member() {
                candidate
            } else {
                from
            },
            &request.vote,
        )?;
        self.votes.note_asked();
        let last = request.last_log_id.as_ref();
        self.votes.check_candidate(last).map_err(failed)?;
        Ok(request)
    }

    async fn vote(
        self: Arc<Self>,
        from: MemberId,
        message: VoteRequestMessage,
    ) -> Result<VoteResponseMessage, HandlerError> {
        let request = self.check_candidate(from, message)?;
        Ok(self.raft.vote(request).await.map_err(failed)?.into())
    }

    async fn pre_vote(
        self: Arc<Self>,
        from: MemberId,
        message: VoteRequestMessage,
    ) -> Result<VoteResponseMessage, HandlerError> {
        let request = self.check_candidate(from, message)?;
        self.elections.check_other().map_err(failed)?;
        Ok(self.raft.pre_vote(request).await.map_err(failed)?.into())
    }

    async fn transfer_leader(
        self: Arc<Self>,
        from: MemberId,
        request: TransferLeaderRequest<Types>,
    ) -> Result<TransferResponseMessage, HandlerError> {
        self.check(from, request.from_leader())?;
        self.elections.transfer_begun();
        let mut attempts = 0;
        loop {
            attempts += 1;
            // openraft lets the successor wait one election timeout for the leader's last entries. A slow disk needs longer.
            let response = self
                .raft
                .handle_transfer_leader(request.clone())
                .await
                .map_err(failed)?;
            let lacks_entries = matches!(response, Err(TransferLeaderError::LogNotFlushed { .. }));
            let may_wait = self.elections.is_under_way() && attempts < TRANSFER_ATTEMPTS_MAX;
            if !(lacks_entries && may_wait) {
                return Ok(response.into());
            }
        }
    }

    /// Writes a chunk of a snapshot, and installs the snapshot after the last one. Receives one snapshot at a time: the
    /// first chunk of another transfer replaces the current one.
    async fn receive_snapshot(
        self: Arc<Self>,
        from: MemberId,
        chunk: SnapshotChunkMessage,
    ) -> Result<SnapshotResponseMessage, HandlerError> {
        self.votes.check_folder(chunk.to_marker).map_err(failed)?;
        let vote: Vote = chunk.vote.ok_or_else(|| failed("the vote is missing"))?.into();
        self.check(from, &vote)?;
        let own_vote = current(&self.raft).vote;
        if vote < own_vote {
            // An old leader. Refuse its snapshot before anything is written.
            return Ok(SnapshotResponseMessage {
                vote: Some((&own_vote).into()),
            });
        }
        // A leader that sends a snapshot may send no heartbeats.
        self.leader.heard();
        let Some(file) = self.write_chunk(chunk).await.map_err(failed)? else {
            return Ok(SnapshotResponseMessage { vote: None });
        };
        tracing::info!(bytes = file.length(), position = ?file.meta.position, "snapshot received");
        self.check_history(&vote, file.meta.position.into_iter(), file.meta.position)?;
        self.keep_diverged_state(from).await.map_err(failed)?;
        let snapshot = to_raft(file).map_err(failed)?;
        let response = self.raft.install_full_snapshot(vote, snapshot).await.map_err(failed)?;
        Ok(SnapshotResponseMessage {
            vote: Some((&response.vote).into()),
        })
    }

    /// Saves the state that a snapshot is about to replace, unless `leader` has had it too. The position of the snapshot cannot show
    /// that, and writes that only this member has would be gone without a word.
    ///
    /// This member keeps its log and its vote: the leader may need it for a majority.
    async fn keep_diverged_state(&self, leader: MemberId) -> io::Result<()> {
        let index = self.guard.applied().map_or(0, |applied| applied.index);
        let own = self.guard.hash_at(index).filter(|_| index > 0);
        let (Some(hash), Some(transport)) = (own, self.transport.upgrade()) else {
            return Ok(());
        };
        let question = Operation::CompareState(StateHash { index, hash });
        match ask(&*transport, leader, question, 1, HASH_WITHIN).await[..] {
            [Outcome::StateHash(theirs)] if theirs == hash => {}
            [Outcome::StateHash(_)] => self.guard.keep_copy(index, self.clock.wall_ms()).await?,
            _ => self.guard.keep_uncompared(self.clock.wall_ms()).await,
        }
        Ok(())
    }

    /// Returns the complete snapshot after the last chunk.
    async fn write_chunk(&self, chunk: SnapshotChunkMessage) -> io::Result<Option<SnapshotFile>> {
        let SnapshotChunkMessage {
            transfer,
            offset,
            total,
            bytes,
            ..
        } = chunk;
        let next = offset.saturating_add(bytes.len() as u64);
        if bytes.len() > CHUNK_BYTES || next > total {
            return Err(io::Error::other("the chunk is longer than announced"));
        }
        let before = self.receiving.lock().take();
        let snapshots = self.snapshots.clone();
        let (receiver, file) = blocking(move || {
            let mut receiver = match before {
                Some((number, receiver)) if number == transfer && receiver.length() == offset => receiver,
                _ if offset == 0 => snapshots.receive(total)?,
                _ => return Err(io::Error::other("the chunk does not follow the previous one")),
            };
            receiver.push(&bytes)?;
            if next < total {
                return Ok((Some(receiver), None));
            }
            Ok((None, Some(receiver.finish()?)))
        })
        .await?;
        *self.receiving.lock() = receiver.map(|receiver| (transfer, receiver));
        Ok(file)
    }
}

fn failed(error: impl Display) -> HandlerError {
    HandlerError::Failed(error.to_string())
}
