//! What a node does when it stops. [`crate::shutdown`] has the order of the steps.

use super::start::{LOOK_EVERY, Node};
use crate::addresses::ready_peers;
use crate::shutdown::{Parts, run_steps, steps};
use crate::systemd;
use anyhow::Context;
use muster_consensus::Status;
use muster_model::MemberId;
use std::time::{Duration, Instant};

/// How long a node tries to leave the cluster, in addition to the time that the earlier steps of its stop have not used.
const LEAVE_WITHIN: Duration = Duration::from_secs(10);
/// How long a leader waits for a successor if no other member is ready. They may be starting, but more often the whole cluster stops.
const UNREADY_SUCCESSOR_WAIT: Duration = Duration::from_secs(1);
/// A node stops waiting for its clients to move after this many looks in a row without a ready member.
/// A busy node can miss the others for a moment.
const LOOKS_WITHOUT_PEER: u32 = 20;

/// What the process does after its node has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AfterStop {
    Exit,
    /// The node has found a fault that the next start heals.
    Restart,
}

/// Stops `node` gracefully. `ended` is an error if it stops because a required part has failed.
pub(super) async fn stop(mut node: Node, ended: anyhow::Result<()>) -> anyhow::Result<AfterStop> {
    let mut deadlines = node.deadlines;
    if node.leave_file.exists() {
        let within = deadlines.before_leadership() + LEAVE_WITHIN;
        node.leave_by = Some(node.until(within));
        deadlines.leadership += within;
    }
    if let Err(failed) = &ended
        && node.core.consensus.reloads()
    {
        tracing::error!(
            error = format!("{failed:#}"),
            "this node stops serving, and reloads its data"
        );
        run_steps(steps(&node, deadlines)).await;
        let prepared = node.core.consensus.prepare_reload().await;
        prepared.context("cannot keep the data of this node aside")?;
        return Ok(AfterStop::Restart);
    }
    systemd::notify("STOPPING=1");
    if let Err(failed) = &ended {
        tracing::error!(error = format!("{failed:#}"), "a required part has failed");
    }
    let late = run_steps(steps(&node, deadlines)).await;
    tracing::info!(late = late.len(), "stopped");
    ended.map(|()| AfterStop::Exit)
}

impl Node {
    async fn record_stop(&self) {
        self.last_stop.note_stopping(&self.core.membership.view()).await;
    }

    async fn send_grpc_clients_to_peers(&self) {
        let until = self.until(self.deadlines.grpc);
        let servers = ready_peers(&self.core.membership.view()).await;
        if servers.is_empty() {
            tracing::info!("no other member is ready, gRPC clients are not moved");
            return;
        }
        let left = until.saturating_duration_since(self.clock.now());
        // The last tenth of the time is for closing the connections that are left.
        tokio::select! {
            () = self.listeners.connections.drain(servers, left * 9 / 10) => {}
            () = self.until_no_peer_is_ready() => tracing::info!("no other member is ready any more, gRPC clients cannot move"),
        }
    }

    /// If all nodes stop together, each one learns that only after it has asked its clients to move.
    async fn until_no_peer_is_ready(&self) {
        let mut looks = 0;
        while looks < LOOKS_WITHOUT_PEER {
            let view = self.core.membership.view();
            let mut others = view.members.iter().filter(|seen| seen.member.id != view.local);
            let has_peer = others.any(|seen| seen.alive && seen.ready);
            looks = if has_peer { 0 } else { looks + 1 };
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Takes this node out of the Raft group. A failure does not stop the shutdown, so the log says what an operator must do.
    async fn leave_cluster(&self, deadline: Instant) {
        let Err(error) = self.core.consensus.leave(deadline).await else {
            tracing::info!("this node has left the cluster");
            return;
        };
        match self.core.consensus.status().members.len() {
            0 => tracing::warn!(
                %error,
                "this node has not joined a cluster yet; if the nodes of the cluster list it, run `muster cluster remove`"
            ),
            1 => tracing::warn!("this node does not leave, because it is the only member of its cluster"),
            _ => tracing::error!(
                %error,
                "this node cannot leave the cluster and still counts for the majority; run `muster cluster remove`"
            ),
        }
    }

    /// Returns how long a leader tries to hand over. `None` if no other voter runs: the wait would only prolong the outage of the clients.
    fn successor_wait(&self, status: &Status) -> Option<Duration> {
        let view = self.core.membership.view();
        let is_voter = |id: MemberId| status.members.iter().any(|it| it.voter && it.member.id == id);
        let others = view.members.iter().filter(|seen| seen.member.id != view.local);
        let running = Vec::from_iter(others.filter(|seen| seen.alive && is_voter(seen.member.id)));
        if running.iter().any(|seen| seen.ready) {
            Some(self.deadlines.leadership)
        } else if running.is_empty() {
            None
        } else {
            Some(self.deadlines.leadership.min(UNREADY_SUCCESSOR_WAIT))
        }
    }

    fn until(&self, deadline: Duration) -> Instant {
        self.clock.now() + deadline
    }
}

impl Parts for Node {
    async fn stop_being_ready(&self) {
        self.core.naming.standing().note_stopping();
        self.listeners.http.drain();
        self.core.membership.set_ready(false);
        self.core.ephemeral.begin_drain();
        // Already now, because the process may be killed before its last step.
        self.record_stop().await;
    }

    async fn move_grpc_clients(&self) {
        if self.listeners.connections.is_empty() {
            return;
        }
        self.send_grpc_clients_to_peers().await;
        // A single node sends nobody away, so no client has just come back to it.
        if self.core.membership.view().members.len() > 1 {
            self.listeners.connections.finish_arrivals().await;
        }
    }

    async fn stop_accepting(&self) {
        // Without a majority, writes wait in vain, and meanwhile the clients may have no other node. A node that leaves the cluster
        // needs a leader later on.
        if !self.core.membership.view().quorum && self.leave_by.is_none() {
            self.core.consensus.give_up_waiting();
        }
        self.listeners.close().await;
    }

    async fn drain_pushes(&self) {
        self.core.push.drain(self.deadlines.push).await;
    }

    async fn drain_copies(&self) {
        self.core.ephemeral.drain(self.deadlines.ephemeral).await;
    }

    async fn transfer_leadership(&self) {
        if let Some(deadline) = self.leave_by {
            self.leave_cluster(deadline).await;
        }
        if let Some(within) = self.successor_wait(&self.core.consensus.status()) {
            self.core.consensus.step_down(self.until(within)).await;
        }
    }

    async fn close_log(&self) {
        // If all nodes stop together, this one knows it by now.
        tokio::join!(self.core.consensus.stop(), self.record_stop());
    }

    async fn end_tasks(&self) {
        self.tasks.shutdown().begin();
        if !self.tasks.ended_within(self.deadlines.tasks).await {
            tracing::warn!("some tasks did not end in time");
        }
    }
}
