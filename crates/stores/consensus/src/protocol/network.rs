//! The calls that openraft makes to other members.

use crate::config::INSTALL_WITHIN;
use crate::disk_space::DiskSpace;
use crate::leadership::election::ElectionPacer;
use crate::level::Level;
use crate::level_guard::LevelGuard;
use crate::protocol::term_limit::TermLimit;
use crate::protocol::vote_relay::Relays;
use crate::types::{Types, Vote};
use crate::votes::VoteGuard;
use crate::wire::{
    self, AppendRequestMessage, AppendResponseMessage, SnapshotChunkMessage, SnapshotResponseMessage,
    TransferRequestMessage, TransferResponseMessage, VoteRequestMessage, VoteResponseMessage,
};
use bytes::Bytes;
use futures_util::future::{BoxFuture, Either, select};
use futures_util::stream::{BoxStream, Stream, StreamExt, unfold};
use muster_model::MemberId;
use muster_runtime::Shutdown;
use muster_storage::{SnapshotFile, Snapshots};
use muster_transport::{Error, Route, Transport};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use prost::Message;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

/// A snapshot is sent in chunks of this size. Each chunk is one call.
pub(crate) const CHUNK_BYTES: usize = 512 << 10;
/// Timeout for one chunk.
const CHUNK_WITHIN: Duration = Duration::from_secs(10);

/// Timeout for an append with entries. A member with a slow disk or link must get to the end of it, or it would never catch up. A
/// connection that is broken ends earlier.
const ENTRIES_WITHIN: Duration = Duration::from_secs(5);
/// Timeout for a vote or a transfer of the leadership. Their receiver syncs its disk first, and openraft also counts late answers.
const ELECTION_CALL_WITHIN: Duration = Duration::from_secs(60);
/// Timeout for a pre-vote, in longest election timeouts. It is short, because a member without a leader keeps sending new ones.
const PRE_VOTE_ELECTIONS: u32 = 2;
/// Lets Raft handle its overdue timers. If it needs longer, only one more heartbeat is old.
const AFTER_OVERDUE_TIMERS: Duration = Duration::from_millis(2);

/// Creates a [`Connection`] to each member.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) terms: TermLimit,
    pub(crate) votes: Arc<VoteGuard>,
    pub(crate) elections: Arc<ElectionPacer>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) levels: Arc<LevelGuard>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) relays: Arc<Relays>,
    pub(crate) ending: Shutdown,
    /// See [`Config::election_max`](crate::Config::election_max).
    pub(crate) election_max: Duration,
}

pub(crate) struct Connection {
    network: Network,
    to: MemberId,
    peer_address: String,
    /// See [`Peer::marker`](crate::types::Peer::marker).
    to_marker: u64,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, peer: &crate::types::Peer) -> Connection {
        // Nobody has watched the member since this one last called it.
        self.levels.distrust(MemberId(target));
        Connection {
            network: self.clone(),
            to: MemberId(target),
            peer_address: peer.peer_address.clone(),
            to_marker: peer.marker,
        }
    }
}

impl Connection {
    /// openraft lets most calls run on after its shutdown. They would keep the state machine and its files open.
    async fn until_stop<T>(&self, call: impl Future<Output = T>) -> Result<T, RPCError<Types>> {
        tokio::select! {
            biased;
            answer = call => Ok(answer),
            () = self.network.ending.begun() => Err(RPCError::Unreachable(Unreachable::from_string("this member is stopping"))),
        }
    }

    async fn call<A: Message + Default>(
        &self,
        route: Route,
        action: RPCTypes,
        body: Bytes,
        within: Duration,
    ) -> Result<A, RPCError<Types>> {
        let answer = self
            .until_stop(self.network.transport.call(self.to, route, body, within))
            .await?;
        let answer = match answer.inspect_err(|_| self.network.levels.distrust(self.to)) {
            Ok(answer) => answer,
            Err(Error::NoAnswer { .. }) => {
                return Err(RPCError::Timeout(Timeout {
                    action,
                    id: self.network.transport.local().0,
                    target: self.to.0,
                    timeout: within,
                }));
            }
            Err(error) => return Err(unreachable(error)),
        };
        wire::decode(answer).map_err(unreachable)
    }

    async fn append(
        &self,
        request: &AppendEntriesRequest<Types>,
        within: Duration,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let mut message = AppendRequestMessage::from(request);
        message.cluster_level = self.network.levels.cluster().0;
        message.to_marker = self.to_marker;
        let body = wire::encode(&message);
        let message: AppendResponseMessage = self
            .call(Route::RaftAppend, RPCTypes::AppendEntries, body, within)
            .await?;
        self.network.space.report(self.to, message.free_space());
        if let Some(level) = Level::reported(message.known_level) {
            self.network.levels.report(self.to, level);
        }
        let mut response = message.into_result(request).map_err(unreachable)?;
        if let Err(AppendError::HigherVote(vote)) = &mut response {
            *vote = self.adoptable(*vote)?;
        }
        Ok(response)
    }

    /// An answer extends the leader's lease from the time when openraft *queued* the heartbeat, and the next one waits for this answer.
    async fn heartbeat(&self, request: &AppendEntriesRequest<Types>) -> Result<AppendResult<Types>, RPCError<Types>> {
        let lease = self.network.election_max;
        let sent = tokio::time::Instant::now();
        // A later answer would not extend the lease.
        let answer = self.append(request, lease).await;
        // If this process has stood still, the queued heartbeat is as old as this one. Two such waits outlast the lease, so a process
        // that runs in bursts would never have one. So openraft gets a moment to queue a new heartbeat. After a quick answer, the
        // queued one is young enough.
        if sent.elapsed() >= lease / 4 {
            tokio::time::sleep(AFTER_OVERDUE_TIMERS).await;
        }
        answer
    }

    async fn ask_vote(
        &self,
        route: Route,
        request: &VoteRequest<Types>,
        within: Duration,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let last = request.last_log_id.as_ref();
        self.network.votes.check_candidate(last).map_err(unreachable)?;
        let message = VoteRequestMessage {
            to_marker: self.to_marker,
            ..VoteRequestMessage::from(request)
        };
        let body = wire::encode(&message);
        let direct = pin!(self.call::<VoteResponseMessage>(route, RPCTypes::Vote, body, within));
        let relayed = pin!(self.network.relays.ask(
            &*self.network.transport,
            (self.to, &self.peer_address),
            route,
            message,
            within
        ));
        let message = match select(direct, relayed).await {
            Either::Left((Ok(message), _)) | Either::Right((Some(message), _)) => message,
            Either::Left((Err(error), relayed)) => self.until_stop(relayed).await?.ok_or(error)?,
            Either::Right((None, direct)) => direct.await?,
        };
        let mut response = VoteResponse::try_from(message).map_err(unreachable)?;
        response.vote = self.adoptable(response.vote)?;
        self.network.relays.record(self.to, request, &response);
        Ok(response)
    }

    /// Checks the vote of a response. openraft adopts it if it is higher than that of this member.
    fn adoptable(&self, vote: Vote) -> Result<Vote, RPCError<Types>> {
        self.network.terms.check(vote.leader_id.term).map_err(unreachable)?;
        Ok(self.network.votes.adoptable(vote))
    }
}

/// After this error openraft waits before it retries. After `NetworkError` it would not.
fn unreachable(error: impl std::error::Error + 'static) -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::new(&error))
}

impl RaftNetworkV2<Types> for Connection {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // An outdated member still gets heartbeats. While it knows a leader that it cannot catch up with, it is not ready.
        if request.entries.is_empty() {
            return self.heartbeat(&request).await;
        }
        self.network.levels.admit(self.to).await.map_err(unreachable)?;
        self.append(&request, self.network.election_max.max(ENTRIES_WITHIN))
            .await
    }

    /// Sends one request at a time, as openraft does, but yields before each. So Raft first handles the previous response, and the
    /// request carries the commit index that results from it. Otherwise a follower learns of each commit one round trip later.
    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        let requests = unfold(requests, |mut requests| async move {
            tokio::task::yield_now().await;
            Some((requests.next().await?, requests))
        });
        stream_append_sequential(self, requests.boxed(), option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_vote(Route::RaftVote, &request, ELECTION_CALL_WITHIN).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.network.elections.check_own().map_err(unreachable)?;
        let within = self.network.election_max * PRE_VOTE_ELECTIONS;
        self.ask_vote(Route::RaftPreVote, &request, within).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: openraft::type_config::alias::SnapshotOf<Types, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let send = self.send_snapshot(vote, snapshot.snapshot);
        tokio::select! {
            sent = send => sent,
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let body = wire::encode(&TransferRequestMessage::from(&request));
        let answer: TransferResponseMessage = self
            .call(
                Route::RaftTransferLeader,
                RPCTypes::TransferLeader,
                body,
                ELECTION_CALL_WITHIN,
            )
            .await?;
        Ok(answer.into())
    }
}

impl Connection {
    /// Finds out whether a transfer has failed because of the own file. `disk_task` replaces a damaged one.
    async fn verify_snapshot(&self) {
        let snapshots = self.network.snapshots.clone();
        // After a panic, the next transfer fails too, and tries again.
        let _ = muster_runtime::blocking(move || snapshots.verify_newest()).await;
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        file: SnapshotFile,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        self.network.levels.admit(self.to).await.map_err(unreachable)?;
        if self.network.snapshots.is_newest_damaged() {
            let text = "the snapshot is damaged, and the next one is not written yet";
            return Err(StreamingError::Unreachable(Unreachable::from_string(text)));
        }
        let transfer = muster_storage::random_id();
        let mut offset = 0;
        loop {
            let reading = file.clone();
            let read = crate::disk_io::blocking(move || reading.read_raw(offset, CHUNK_BYTES)).await;
            if read.is_err() {
                self.verify_snapshot().await;
            }
            let bytes = read.map_err(|error| StreamingError::Network(NetworkError::new(&error)))?;
            let next = offset + bytes.len() as u64;
            let is_last = next == file.length();
            let chunk = SnapshotChunkMessage {
                vote: Some((&vote).into()),
                transfer,
                offset,
                total: file.length(),
                bytes,
                to_marker: self.to_marker,
            };
            let within = if is_last { INSTALL_WITHIN } else { CHUNK_WITHIN };
            let answer: Result<SnapshotResponseMessage, _> = self
                .call(
                    Route::RaftSnapshot,
                    RPCTypes::InstallSnapshot,
                    wire::encode(&chunk),
                    within,
                )
                .await;
            // The receiver verifies the checksum after the last chunk.
            if is_last && answer.is_err() {
                self.verify_snapshot().await;
            }
            if let Some(vote) = answer?.vote {
                return Ok(SnapshotResponse::new(self.adoptable(vote.into())?));
            }
            if is_last {
                let text = format!("member {} did not confirm the snapshot", self.to);
                return Err(StreamingError::Unreachable(Unreachable::from_string(text)));
            }
            offset = next;
        }
    }
}
