//! Requests to the leader: how a member sends them, and how the leader handles them.

use crate::batcher::write_forwarded;
use crate::cluster_id::ClusterId;
use crate::error::ProposeError;
use crate::leadership::successor::Cause;
use crate::node::{BACKOFF, Node};
use crate::proto::RelayVote;
use crate::protocol::vote_relay;
use crate::raft::{current, current_term};
use crate::wire::{self, Commands, Hello, HelloResponse, Operation, Outcome, Request, Response};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use muster_model::MemberId;
use muster_runtime::{TaskKind, Tasks};
use muster_transport::{Boxed, Handler, HandlerError};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Timeout for one attempt of an idempotent request. A leader that is cut off must not use up the whole deadline. A read index
/// takes up to three round trips.
const ATTEMPT_WITHIN: Duration = Duration::from_millis(1_200);
/// Longest timeout that a caller can ask for.
const WITHIN_MAX_MS: u64 = 3_600_000;

/// Whether a request may be sent again when its outcome is unknown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// The request is idempotent.
    Always,
    /// The request is a change that can be repeated, and one attempt may take all the time.
    AlwaysLong,
    IfNotDone,
}

impl Node {
    /// Sends a request to the leader and retries until it was carried out. Never returns `NotDone`, `Unknown` or
    /// `Overloaded`.
    ///
    /// # Errors
    /// [`ProposeError::NoLeader`] at the deadline, and the others.
    pub(crate) fn ask_leader(
        &self,
        operation: Operation,
        deadline: Instant,
        retry: Retry,
    ) -> BoxFuture<'_, Result<Outcome, ProposeError>> {
        // Boxed, so that it is not compiled again in each crate that reads or writes through Raft (ADR 037).
        Box::pin(self.ask_until_done(operation, deadline, retry))
    }

    async fn ask_until_done(
        &self,
        operation: Operation,
        deadline: Instant,
        retry: Retry,
    ) -> Result<Outcome, ProposeError> {
        let started = self.clock.now();
        let (mut pause, mut may_be_done) = (BACKOFF, false);
        let unknown = || ProposeError::OutcomeUnknown {
            waited: self.waited(started),
        };
        loop {
            self.check_running()
                .map_err(|error| if may_be_done { unknown() } else { error })?;
            let until = match retry {
                Retry::Always => deadline.min(self.clock.now() + ATTEMPT_WITHIN),
                Retry::AlwaysLong | Retry::IfNotDone => deadline,
            };
            let outcome = match self.leader.leader() {
                None => Outcome::NotDone(()),
                Some(leader) if leader == self.local() => {
                    let response = self.handle(leader, operation.clone(), until).await;
                    response.into_outcome()
                }
                Some(leader) => self.ask_member(leader, operation.clone(), until).await,
            };
            match outcome {
                Outcome::NotDone(()) => {}
                Outcome::Unknown(()) if retry == Retry::Always => {}
                Outcome::Unknown(()) if retry == Retry::AlwaysLong => may_be_done = true,
                Outcome::Unknown(()) => return Err(unknown()),
                Outcome::Overloaded(waiting) => {
                    return Err(ProposeError::Overloaded {
                        waiting: waiting as usize,
                    });
                }
                outcome => return Ok(outcome),
            }
            let paused = self.back_off(&mut pause, started, deadline).await;
            paused.map_err(|error| if may_be_done { unknown() } else { error })?;
        }
    }

    /// Relays only for a member that this one can also call. Any other would win, and could not hand over.
    async fn relay_vote(&self, candidate: MemberId, relay: RelayVote, deadline: Instant) -> Outcome {
        let vote = relay.request.and_then(|request| request.vote);
        if vote.is_none_or(|vote| vote.leader != candidate.0) {
            return Outcome::Refused(format!("member {candidate} is not the candidate"));
        }
        let now = self.clock.now();
        let membership = current(&self.raft).membership_config;
        let voter = membership.membership().get_node(&relay.to);
        let knows_voter = voter.is_some_and(|voter| voter.peer_address == relay.peer_address);
        if !knows_voter || !self.monitor.lock().talks_with(candidate, now) {
            return Outcome::NotDone(());
        }
        vote_relay::pass_on(&*self.transport, relay, deadline.saturating_duration_since(now)).await
    }

    /// Handles a request of member `from`. If this member does not lead, it says so and forwards nothing, except
    /// [`Readmit`]: the caller of that request cannot know the leader.
    ///
    /// [`Readmit`]: Operation::Readmit
    pub(crate) async fn handle(&self, from: MemberId, operation: Operation, deadline: Instant) -> Response {
        if let Err(refused) = self.check_admission(from, &operation).await {
            return Response::new([refused]);
        }
        let leads = match operation {
            // A node that asks to join is not a member yet, so it can look foreign.
            Operation::Readmit(_) => self.leads(),
            // This member is no leader for the members of another group.
            _ => self.leads() && !self.is_foreign(from),
        };
        let outcome = match operation {
            Operation::Propose(proposed) => return self.propose_forwarded(leads, proposed, deadline).await,
            // Every member answers these.
            _ if operation.asks_for_level() => Outcome::Level(self.levels.known().0),
            Operation::Hello(hello) => {
                self.founder_knows(from, hello.known_level);
                self.uninitialized_founder(from, &hello);
                Outcome::Hello(self.hello())
            }
            Operation::RelayVote(relay) => self.relay_vote(from, relay, deadline).await,
            Operation::Claim(claim) => self.answer_claim(from, claim).await,
            Operation::GiveUpWrites(up_to) => self.stop_requiring(wire::position(&up_to.into())),
            Operation::CheckMembership(check) if self.successor_of(from, check.marker).is_some() => {
                self.confirm_successor(from, check.marker, deadline).await
            }
            Operation::CompareState(_) if self.is_foreign(from) => Outcome::NotDone(()),
            Operation::CompareState(theirs) => self.compare_state(theirs, deadline).await,
            Operation::Readmit(readmit) if !leads && !readmit.forwarded => {
                self.forward_readmit(readmit, deadline).await
            }
            // Only the leader answers the rest.
            _ if !leads => Outcome::NotDone(()),
            Operation::ReadIndex(()) => self.read_index(deadline).await,
            Operation::AddMember(node) => self.add(node, true, deadline).await,
            Operation::MoveMember(node) => self.add(node, false, deadline).await,
            Operation::RemoveMember(member) => self.remove(member.id, deadline).await,
            Operation::TransferLeader(to) if to.id == 0 => self.hand_over(Cause::Command(None), deadline).await,
            Operation::TransferLeader(to) => self.hand_over(Cause::Command(Some(to.id)), deadline).await,
            Operation::Readmit(readmit) => self.readmit(readmit, deadline).await,
            Operation::CheckMembership(_) => self.is_member(from, deadline).await,
        };
        Response::new([outcome])
    }

    /// Refuses to add a member if that could replace a running member or join two groups (G18). Other requests pass.
    async fn check_admission(&self, from: MemberId, operation: &Operation) -> Result<(), Outcome> {
        match operation {
            Operation::Readmit(readmit) => {
                if let Some(node) = &readmit.node {
                    self.check_place(MemberId(node.id), readmit.process, &node.peer_address)
                        .await?;
                }
            }
            Operation::AddMember(_) => {}
            _ => return Ok(()),
        }
        // While two groups see each other, the new member could be one of the other group, which would then set its data aside.
        match self.monitor.lock().foreign.fault() {
            None => Ok(()),
            Some(fault) if from == self.local() => Err(Outcome::Refused(fault.to_string())),
            // The caller learns that nothing was changed, and can ask another member.
            Some(_) => Err(Outcome::NotDone(())),
        }
    }

    async fn propose_forwarded(&self, leads: bool, proposed: Commands, deadline: Instant) -> Response {
        let count = proposed.commands.len();
        let all = |outcome: Outcome| Response::new(vec![outcome; count]);
        if !leads {
            return all(Outcome::NotDone(()));
        }
        let Ok(_permits) = self.proposals.forward_permits.try_acquire_many(count as u32) else {
            return all(Outcome::Overloaded(self.config.proposals_waiting_max as u64));
        };
        let is_in_time = self.leader.wait_for_lease(deadline).await;
        // The caller may have concluded that a request of an earlier term was lost, and may have repeated it.
        let is_of_this_term = proposed.term == 0 || proposed.term == current_term(&self.raft);
        if !is_in_time || !is_of_this_term {
            return all(Outcome::NotDone(()));
        }
        let writing = write_forwarded(&self.raft, &self.folder.space, proposed.commands);
        match tokio::time::timeout_at(deadline.into(), writing).await {
            Ok(outcomes) => Response::new(outcomes),
            Err(_) => all(Outcome::Unknown(())),
        }
    }

    /// Records that `founder` knows of no group. Only such members send the hash of their founders.
    fn uninitialized_founder(&self, founder: MemberId, hello: &Hello) {
        let founders = &self.config.founders;
        if hello.founders_hash == self.config.founders_hash() && founders.iter().any(|member| member.id == founder) {
            self.founding.uninitialized.lock().insert(founder.0, hello.marker);
        }
    }

    pub(crate) fn hello(&self) -> HelloResponse {
        // The log is read first. A member records its cluster before it writes an entry, so an answer with a log has the id too.
        let log = self.log.state();
        let cluster = self.cluster_id();
        // Before its first entry arrives, too. Empty founders would otherwise take its id for a second group.
        let is_admitted = cluster.id().is_some() && self.votes.lacked_commit().is_some();
        // The bootstrap writes entry 0 in term 0. Only an elected leader writes more.
        let has_history = self.folder.lost_log
            || is_admitted
            || self
                .log
                .doubt()
                .and_then(|doubt| doubt.lost)
                .is_some_and(|lost| lost.index > 0)
            || log.last.is_some_and(|last| last.index > 0)
            || log.vote.is_some_and(|vote| vote.committed && vote.term > 0);
        HelloResponse {
            founders_hash: self.config.founders_hash(),
            has_history,
            log_end: self.votes.log_end(&current(&self.raft)),
            known_level: self.levels.known().0,
            cluster_id: cluster.id(),
            proposed_id: cluster.proposal(),
            is_proposal_repeated: matches!(cluster, ClusterId::Repeated(_)),
            is_strict: cluster.is_settled(),
            marker: self.folder.marker,
            process: self.process,
            peer_address: self.config.local.peer_address.clone(),
            is_empty: log.is_pristine(),
        }
    }
}

/// Serves [`Route::RaftForward`](muster_transport::Route::RaftForward).
pub(crate) struct RequestHandler {
    pub(crate) node: Weak<Node>,
    pub(crate) tasks: Tasks,
}

impl Handler for RequestHandler {
    fn handle(&self, from: MemberId, body: Bytes) -> Boxed<Result<Bytes, HandlerError>> {
        let (node, tasks) = (self.node.upgrade(), self.tasks.clone());
        Box::pin(async move {
            let node: Arc<Node> = node.ok_or(HandlerError::NotReady)?;
            let request: Request = wire::decode(body).map_err(|error| HandlerError::Failed(error.to_string()))?;
            let operation = request
                .operation
                .ok_or_else(|| HandlerError::Failed("unknown operation".into()))?;
            // A member that has stopped for its level still says which one it knows.
            if node.check_running().is_err() && !operation.asks_for_level() {
                return Err(HandlerError::NotReady);
            }
            let within = Duration::from_millis(request.within_ms.min(WITHIN_MAX_MS));
            let is_readmission = matches!(operation, Operation::Readmit(_));
            let handling = async move { wire::encode(&node.handle(from, operation, node.clock.now() + within).await) };
            if !is_readmission {
                return Ok(handling.await);
            }
            // It removes the member before it adds it, and so must go on if the caller crashes in between.
            let (sender, response) = oneshot::channel();
            tasks.spawn_until_shutdown("raft-readmission", TaskKind::Contained, async move {
                let _ = sender.send(handling.await);
            });
            response
                .await
                .map_err(|_| HandlerError::Failed("this member has stopped".into()))
        })
    }
}
