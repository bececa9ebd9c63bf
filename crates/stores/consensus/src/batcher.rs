//! Collects proposed commands into batches, and writes them to the log or forwards them to the leader.
//!
//! A batch is whatever arrives while the earlier batches are under way, so a busy member shares the cost of a call and
//! of a sync among many commands.

use crate::disk_space::{DiskSpace, Refusal};
use crate::leadership::tracker::LeaderTracker;
use crate::metrics;
use crate::raft::{Raft, current, current_term};
use crate::types::{ClientWriteError, Command, Fatal, WriteResult};
use crate::wire::{self, Commands, CommittedMessage, MembersMessage, Operation, Outcome, Request, Response};
use bytes::Bytes;
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::{FuturesUnordered, Stream, StreamExt};
use muster_model::MemberId;
use muster_runtime::Clock;
use muster_transport::{Route, Transport};
use openraft::errors::ChangeMembershipError;
use openraft::raft::WriteOption;
use std::iter::repeat;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep_until;

/// Largest number of commands in a batch.
const BATCH_COMMANDS_MAX: usize = 1024;
/// Largest size of a batch in bytes. One command may be larger.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// Batches under way while this member leads. openraft merges them further.
const LOCAL_BATCHES_MAX: usize = 64;
/// Batches under way to the leader. The limit is low, so that commands are collected meanwhile.
const REMOTE_BATCHES_MAX: usize = 8;
/// While a batch is under way to the leader, the next one waits for its answer, but at most this long. A call takes more CPU time than a
/// command, and the leader would mostly hold the commands until its current round of replication ends.
const FORWARD_LINGER: Duration = Duration::from_millis(10);

/// A command that waits to be proposed.
pub(crate) struct Proposal {
    pub(crate) command: Bytes,
    pub(crate) deadline: Instant,
    /// The command is written in this term or not at all.
    pub(crate) term: u64,
    pub(crate) answer: oneshot::Sender<Outcome>,
}

pub(crate) struct Batcher {
    pub(crate) raft: Raft,
    pub(crate) leader: Arc<LeaderTracker>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) space: Arc<DiskSpace>,
    pub(crate) clock: Clock,
}

impl Batcher {
    /// Runs until all senders are dropped.
    pub(crate) async fn run(self, mut waiting: mpsc::Receiver<Proposal>) {
        let mut under_way: FuturesUnordered<BoxFuture<'static, ()>> = FuturesUnordered::new();
        let mut batch = Vec::new();
        let mut linger_until: Option<Instant> = None;
        loop {
            let leads = self.leader.leader() == Some(self.transport.local());
            let batches_max = match (leads, linger_until) {
                (true, _) => LOCAL_BATCHES_MAX,
                (false, Some(_)) => 1,
                (false, None) => REMOTE_BATCHES_MAX,
            };
            tokio::select! {
                count = waiting.recv_many(&mut batch, BATCH_COMMANDS_MAX), if under_way.len() < batches_max => {
                    if count == 0 {
                        return;
                    }
                    for part in split(std::mem::take(&mut batch)) {
                        under_way.push(self.submit(part));
                    }
                    linger_until = (!leads).then(|| self.clock.now() + FORWARD_LINGER);
                }
                Some(()) = under_way.next() => {}
                Some(()) = OptionFuture::from(linger_until.map(|until| sleep_until(until.into()))) => linger_until = None,
            }
        }
    }

    fn submit(&self, batch: Vec<Proposal>) -> BoxFuture<'static, ()> {
        // The leader may have changed while the batcher waited.
        let leader = self.leader.leader();
        let (now, term) = (self.clock.now(), current_term(&self.raft));
        // Drop expired commands. During a partition commands can wait here for hours. Their callers got "outcome
        // unknown", and carrying them out now could undo later changes.
        let (timely, expired): (Vec<_>, Vec<_>) = batch
            .into_iter()
            .partition(|proposal| proposal.deadline > now && proposal.term == term && !proposal.answer.is_closed());
        send(
            expired.into_iter().map(|proposal| proposal.answer),
            repeat(Outcome::NotDone(())),
        );
        let Some(deadline) = timely.iter().map(|proposal| proposal.deadline).max() else {
            return Box::pin(std::future::ready(()));
        };
        let (commands, answers): (Vec<_>, Vec<_>) = timely
            .into_iter()
            .map(|proposal| (proposal.command, proposal.answer))
            .unzip();
        let (raft, transport, space) = (self.raft.clone(), self.transport.clone(), self.space.clone());
        Box::pin(async move {
            match leader {
                None => send(answers, repeat(Outcome::NotDone(()))),
                Some(leader) if leader == transport.local() => write(&raft, &space, commands, answers).await,
                Some(leader) => {
                    let within = deadline.saturating_duration_since(now);
                    let outcomes = forward(&*transport, leader, Commands { commands, term }, within).await;
                    send(answers, outcomes);
                }
            }
        })
    }
}

/// Sends each outcome to its caller.
fn send(answers: impl IntoIterator<Item = oneshot::Sender<Outcome>>, outcomes: impl IntoIterator<Item = Outcome>) {
    for (answer, outcome) in answers.into_iter().zip(outcomes) {
        // The caller may have stopped waiting.
        let _ = answer.send(outcome);
    }
}

/// Splits a batch so that no part is larger than [`BATCH_BYTES_MAX`], unless it is a single command.
fn split(batch: Vec<Proposal>) -> Vec<Vec<Proposal>> {
    let mut parts = vec![Vec::new()];
    let mut bytes = 0;
    for proposal in batch {
        bytes += proposal.command.len();
        if bytes > BATCH_BYTES_MAX && parts.last().is_some_and(|part| !part.is_empty()) {
            bytes = proposal.command.len();
            parts.push(Vec::new());
        }
        if let Some(part) = parts.last_mut() {
            part.push(proposal);
        }
    }
    parts
}

/// Writes commands to the log of this member, unless a disk is almost full. Sends each outcome as soon as it is known.
async fn write(raft: &Raft, space: &DiskSpace, commands: Vec<Bytes>, answers: Vec<oneshot::Sender<Outcome>>) {
    match space.refusal(|| current(raft)) {
        None => {}
        // The callers retry at the next leader.
        Some(Refusal::HandOver) => return send(answers, repeat(Outcome::NotDone(()))),
        Some(Refusal::Full(ids)) => return send(answers, repeat(Outcome::DiskFull(MembersMessage { ids }))),
    }
    match raft
        .client_write_many(commands.into_iter().map(Command), WriteOption::default())
        .await
    {
        Ok(results) => send_results(results, answers).await,
        // openraft did not accept the commands.
        Err(fatal) => send(answers, repeat(Outcome::Refused(fatal.to_string()))),
    }
}

/// Sends the result of each command to its caller. If Raft stops, the results end early, and the remaining outcomes are
/// unknown.
async fn send_results(results: impl Stream<Item = Result<WriteResult, Fatal>>, answers: Vec<oneshot::Sender<Outcome>>) {
    let mut results = pin!(results.fuse());
    for answer in answers {
        let outcome = match results.next().await {
            Some(Ok(Ok(written))) => Outcome::Committed(CommittedMessage {
                index: written.log_id.index,
                response: written.response,
            }),
            Some(Ok(Err(error))) => failed_write(error),
            Some(Err(_)) | None => Outcome::Unknown(()),
        };
        let _ = answer.send(outcome);
    }
}

/// Returns the outcome of a write that failed.
pub(crate) fn failed_write(error: ClientWriteError) -> Outcome {
    match error {
        // This member does not lead. Returned before anything is appended.
        ClientWriteError::ForwardToLeader(_) => Outcome::NotDone(()),
        // Appended, but then another member became the leader. A majority may still have the entry.
        ClientWriteError::LogEntryDiscarded(_) => Outcome::Unknown(()),
        // An earlier change, or the first entry of this leader, is not committed yet.
        ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::InProgress(_) | ChangeMembershipError::UncommittedLeaderLog(_),
        ) => Outcome::NotDone(()),
        error @ (ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_)) => {
            Outcome::Refused(error.to_string())
        }
    }
}

/// Writes commands that another member has forwarded. Returns one outcome for each.
pub(crate) async fn write_forwarded(raft: &Raft, space: &DiskSpace, commands: Vec<Bytes>) -> Vec<Outcome> {
    let (answers, answered): (Vec<_>, Vec<_>) = commands.iter().map(|_| oneshot::channel()).unzip();
    write(raft, space, commands.iter().map(wire::own_copy).collect(), answers).await;
    let mut outcomes = Vec::with_capacity(answered.len());
    for outcome in answered {
        outcomes.push(outcome.await.unwrap_or(Outcome::Unknown(())));
    }
    outcomes
}

/// Forwards commands to the leader, which writes them or says that it does not lead. It does not forward them again.
async fn forward(transport: &dyn Transport, leader: MemberId, commands: Commands, within: Duration) -> Vec<Outcome> {
    let count = commands.commands.len();
    metrics::FORWARDED.inc_by(count as u64);
    ask(transport, leader, Operation::Propose(commands), count, within).await
}

/// Asks a member for an operation that has `count` outcomes.
pub(crate) async fn ask(
    transport: &dyn Transport,
    member: MemberId,
    operation: Operation,
    count: usize,
    within: Duration,
) -> Vec<Outcome> {
    let request = Request {
        within_ms: within.as_millis() as u64,
        operation: Some(operation),
    };
    let call = transport.call(member, Route::RaftForward, wire::encode(&request), within);
    match call.await {
        Ok(body) => match wire::decode::<Response>(body) {
            Ok(response) => response.into_outcomes(count),
            Err(_) => vec![Outcome::Unknown(()); count],
        },
        Err(error) if error.is_not_delivered() => vec![Outcome::NotDone(()); count],
        Err(_) => vec![Outcome::Unknown(()); count],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_transport::{Boxed, Error, Gate, Handler};

    /// A transport that loses every response.
    #[derive(Default)]
    struct LossyTransport(Gate);

    impl Transport for LossyTransport {
        fn local(&self) -> MemberId {
            MemberId(1)
        }

        fn gate(&self) -> &Gate {
            &self.0
        }

        fn call(&self, member: MemberId, _: Route, _: Bytes, _: Duration) -> Boxed<Result<Bytes, Error>> {
            let reason = "lost".to_owned();
            Box::pin(std::future::ready(Err(Error::NoAnswer { member, reason })))
        }

        fn serve(&self, _: Route, _: Arc<dyn Handler>) {}

        fn set_peers(&self, _: Vec<(MemberId, String)>) {}
    }

    #[tokio::test]
    async fn a_lost_response_leaves_the_outcome_of_each_command_unknown() {
        let commands = vec![Bytes::from("a"), Bytes::from("b")];
        let commands = Commands { commands, term: 1 };
        let outcomes = forward(
            &LossyTransport::default(),
            MemberId(2),
            commands,
            Duration::from_secs(1),
        )
        .await;
        assert_eq!(outcomes.len(), 2);
        for outcome in outcomes {
            assert!(
                matches!(outcome, Outcome::Unknown(_)),
                "with another outcome, the command would be sent again"
            );
        }
    }

    /// A disk can fail during a batch. The node must then stop without a panic.
    #[tokio::test]
    async fn when_raft_ends_the_outcome_of_each_command_in_the_batch_is_unknown() {
        let (answers, answered): (Vec<_>, Vec<_>) = (0..4).map(|_| oneshot::channel()).unzip();
        // openraft ends the stream after the first error, too.
        let results = futures_util::stream::unfold(Some(()), |more| async move {
            more.map(|()| (Err::<WriteResult, _>(Fatal::Stopped), None))
        });
        send_results(results, answers).await;
        for outcome in answered {
            assert!(matches!(outcome.await, Ok(Outcome::Unknown(_))));
        }
    }
}
