//! Keeps a process from taking the place of a member that still answers.
//!
//! The process can run on a copy of the member's folder, or be an empty node with the wrong list of members. Either would vote under
//! the member's id. The other members decide: they call the member where they have called it so far, and see who answers. A process
//! that is refused withdraws until it is restarted. If it asked again, it would get the place at the member's next restart.

use crate::node::Node;
use crate::raft::current;
use crate::requests::hello::say_hello;
use crate::wire::{Claim, HelloResponse, NodeMessage, Operation, Outcome};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use muster_model::MemberId;
use muster_transport::Affiliation;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

/// Timeout for a claim. It takes a new connection, and a call of the asked member.
const ANSWER_WITHIN: Duration = Duration::from_millis(1_500);

impl Node {
    /// Claims the place of this member from the other founders. If the settings name none, it asks the members in its log.
    pub(crate) async fn claim_at_start(&self, cluster_id: Option<u64>) {
        let mut others = self.config.founders.clone();
        if others.len() == 1 {
            others = self
                .current_status()
                .members
                .into_iter()
                .map(|known| known.member)
                .collect();
            let addresses = others.iter().map(|other| (other.id, other.peer_address.clone()));
            self.transport.set_peers(addresses.collect());
        }
        self.claim(cluster_id, others.iter().map(|other| other.id)).await;
    }

    /// Withdraws if the first of `members` that answers knows another process as this member.
    pub(crate) async fn claim(&self, cluster_id: Option<u64>, members: impl IntoIterator<Item = MemberId>) {
        let claim = Operation::Claim(Claim {
            process: self.process,
            cluster_id,
            peer_address: self.config.local.peer_address.clone(),
        });
        let deadline = self.clock.now() + ANSWER_WITHIN;
        let ask = |other| self.ask_member(other, claim.clone(), deadline);
        let mut answers: FuturesUnordered<_> = members.into_iter().filter(|id| *id != self.local()).map(ask).collect();
        let mut is_unclaimed = true;
        while is_unclaimed && let Some(answer) = answers.next().await {
            is_unclaimed = !matches!(answer, Outcome::Taken(_) | Outcome::Member(_));
            if let Outcome::Taken(address) = answer {
                self.withdraw(address);
            }
        }
        self.monitor.lock().foreign.is_unclaimed = is_unclaimed;
    }

    /// Ends all calls of this node, because another process runs as this member at `address`.
    pub(crate) fn withdraw(&self, address: String) {
        tracing::error!(
            address,
            "a member with the id of this node already runs; this node takes part in no cluster"
        );
        self.transport.gate().set(Affiliation::Withdrawn);
        self.monitor.lock().foreign.original = Some(address);
        self.participation.is_behind.store(true, Ordering::Release);
    }

    pub(crate) async fn answer_claim(&self, from: MemberId, claim: Claim) -> Outcome {
        if claim.cluster_id != self.cluster_id().id() {
            return Outcome::NotDone(());
        }
        match self.check_place(from, claim.process, &claim.peer_address).await {
            // A member that restarts at its address answers no hello yet.
            Err(Outcome::NotDone(())) if self.recorded_address(from) == Some(claim.peer_address) => {
                Outcome::Member(from.0)
            }
            checked => checked.err().unwrap_or(Outcome::Member(from.0)),
        }
    }

    /// Refuses `process`, which runs at `second`, if another process answers as `member`.
    pub(crate) async fn check_place(&self, member: MemberId, process: u64, second: &str) -> Result<(), Outcome> {
        let Some((address, _)) = self.living(member).await?.filter(|(_, it)| it.process != process) else {
            return Ok(());
        };
        let now = self.clock.now();
        self.monitor
            .lock()
            .foreign
            .refused_duplicate(member, second, &address, now);
        Err(Outcome::Taken(address))
    }

    /// Refuses a new address for a member that still answers, unless the member itself has that address in its settings.
    pub(crate) async fn check_move(&self, node: &NodeMessage, deadline: Instant) -> Result<(), Outcome> {
        let member = MemberId(node.id);
        let Some(address) = self.recorded_address(member).filter(|old| *old != node.peer_address) else {
            return Ok(());
        };
        let runs_elsewhere = |it: &HelloResponse| it.peer_address != node.peer_address;
        match self.living(member).await {
            Ok(living) if living.as_ref().is_none_or(|(_, it)| !runs_elsewhere(it)) => Ok(()),
            // The caller asks again, and gets the reason before its time is up.
            Err(unknown) if self.clock.now() + ANSWER_WITHIN < deadline => Err(unknown),
            _ => Err(Outcome::Refused(format!(
                "nothing was changed, because member {member} still runs at {address}: stop it first"
            ))),
        }
    }

    fn recorded_address(&self, member: MemberId) -> Option<String> {
        let recorded = current(&self.raft).membership_config;
        Some(recorded.membership().get_node(&member.0)?.peer_address.clone())
    }

    /// Returns the recorded address and the answer of `member`, if it runs with a log of this cluster.
    ///
    /// # Errors
    /// [`Outcome::NotDone`] if it has not answered, but the probes do not show yet that it is gone. The caller asks again.
    async fn living(&self, member: MemberId) -> Result<Option<(String, HelloResponse)>, Outcome> {
        let Some(address) = self.recorded_address(member) else {
            return Ok(None);
        };
        let answer = match member == self.local() {
            true => Some(self.hello()),
            false => say_hello(self, &[member], 0).await.pop().map(|(_, answer)| answer),
        };
        match answer {
            Some(answer) => Ok((answer.has_history && !answer.is_empty).then_some((address, answer))),
            None if self.monitor.lock().cannot_call(member) => Ok(None),
            None => Err(Outcome::NotDone(())),
        }
    }
}
