//! Lets the member with the longest log win an election, also if it reaches a majority only through another member.
//!
//! With broken links, the only member that talks with a majority can lack entries that one of its neighbours has. Then Raft elects
//! neither of them. So a candidate also sends its requests through each member that supports it and has a shorter log. It wins,
//! replicates its log to that member, and hands over to it (`health/hand_over.rs`).
//!
//! Only the path of a request changes: it reaches the address that the candidate knows, and each voter still decides by itself.

use crate::batcher::ask;
use crate::proto::RelayVote;
use crate::types::{LogId, Types};
use crate::wire::{self, Operation, Outcome, VoteRequestMessage, VoteResponseMessage};
use futures_util::stream::{FuturesUnordered, StreamExt};
use muster_model::MemberId;
use muster_transport::{Route, Transport};
use openraft::raft::{VoteRequest, VoteResponse};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;

/// The members with a shorter log that have supported this candidate, and the end of the candidate's log at that time.
#[derive(Default)]
pub(crate) struct Relays(Mutex<BTreeMap<MemberId, Option<LogId>>>);

impl Relays {
    pub(crate) fn record(&self, voter: MemberId, request: &VoteRequest<Types>, response: &VoteResponse<Types>) {
        let mut relays = self.0.lock();
        relays.retain(|id, last| *id != voter && *last == request.last_log_id);
        if response.vote_granted && response.last_log_id < request.last_log_id {
            relays.insert(voter, request.last_log_id);
        }
    }

    /// Asks `to` through all relays at once. Returns the first answer.
    pub(crate) async fn ask(
        &self,
        transport: &dyn Transport,
        (to, peer_address): (MemberId, &str),
        route: Route,
        request: VoteRequestMessage,
        within: Duration,
    ) -> Option<VoteResponseMessage> {
        let operation = Operation::RelayVote(RelayVote {
            to: to.0,
            peer_address: peer_address.to_owned(),
            is_pre_vote: route == Route::RaftPreVote,
            request: Some(request),
        });
        let mut calls: FuturesUnordered<_> = (self.0.lock().iter())
            .filter(|(relay, last)| **relay != to && **last == request.last.map(LogId::from))
            .map(|(relay, _)| ask(transport, *relay, operation.clone(), 1, within))
            .collect();
        while let Some(outcomes) = calls.next().await {
            if let [Outcome::Vote(answer)] = outcomes[..] {
                return Some(answer);
            }
        }
        None
    }
}

/// Passes on the request of a candidate, and returns the answer of the voter.
pub(crate) async fn pass_on(transport: &dyn Transport, relay: RelayVote, within: Duration) -> Outcome {
    let request = VoteRequestMessage {
        is_relayed: true,
        ..relay.request.unwrap_or_default()
    };
    let route = if relay.is_pre_vote {
        Route::RaftPreVote
    } else {
        Route::RaftVote
    };
    let answer = transport.call(MemberId(relay.to), route, wire::encode(&request), within);
    match answer.await.map(wire::decode) {
        Ok(Ok(answer)) => Outcome::Vote(answer),
        _ => Outcome::Unknown(()),
    }
}
