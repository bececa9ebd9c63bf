//! Loads the store from the other members when this node starts, and decides when it may serve clients.
//!
//! A node that is not in the group gets no changes from the others, so its state is old. It loads when the group adds
//! it, and again after it was removed and added.
//!
//! This node becomes ready when it has heard from a majority of the members (including itself) and from every member
//! that it can reach. It copies the whole store of a member that is ready and compares itself with the others.
//!
//! If no member is ready, the whole cluster is starting. Then members that are still loading count as heard. Each one
//! reads its snapshot file, copies what the others have read, and becomes ready. No lease ends before that, and every
//! loaded instance has its full delete timeout from then on.

use super::anti_entropy::{self, InFlight};
use super::messages::{self, DecodeError, SnapshotRequest, SnapshotResponse};
use super::node::{Loading, Node, Stage};
use super::peers::Peer;
use super::snapshot_file::{self, RestoreScope};
use crate::time::MonotonicMs;
use bytes::Bytes;
use muster_model::MemberId;
use muster_transport::{HandlerError, Route};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const STAGE_TIMEOUT: Duration = Duration::from_secs(1);
const BATCH_TIMEOUT: Duration = Duration::from_secs(5);
const ROUND_EVERY: Duration = Duration::from_millis(200);
/// A member that cannot be reached may be the one that is ready. The others wait this long for it before they assume
/// that the whole cluster is starting.
const UNREACHABLE_WAIT_MS: u64 = 3_000;
/// After reading its snapshot file, a node waits this long until the others have read theirs.
const FILES_WAIT_MS: u64 = 3_000;

pub(crate) fn serve(node: &Arc<Node>) {
    node.serve(Route::EphemeralSnapshot, send_batch);
}

fn send_batch(node: &Arc<Node>, _from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    let request: SnapshotRequest = messages::decode(body)?;
    let stage = node.stage();
    let mut response = SnapshotResponse {
        stage: stage as u32,
        ..SnapshotResponse::default()
    };
    if stage != Stage::Empty && request.after != Some(u64::MAX) {
        let (builder, last) = node.batch_after(request.after);
        response.batch = Some(builder.batch());
        response.last = last;
    }
    Ok(messages::encode(&response))
}

/// The other members, as one round of requests has found them.
#[derive(Default)]
struct Round {
    /// Members that are ready. This node has their state now.
    ready: usize,
    /// Members that are loading their state themselves.
    loading: usize,
    /// Those of them that have read their snapshot file.
    from_file: usize,
    unreachable: Vec<MemberId>,
}

/// Loads each time the group adds this node. Ends with the membership.
pub(crate) async fn run(node: Arc<Node>) {
    let mut views = node.membership.watch();
    loop {
        if !node.is_ready() {
            let reason = "this node is not a member of a group yet".to_owned();
            node.loading.send_replace(Loading::Waiting { reason });
            if views.wait_for(|view| view.belongs).await.is_err() {
                return;
            }
            let mut removed = node.membership.watch();
            tokio::select! {
                () = load(&node) => {
                    let (instances, services) = (node.store.capacity.instances(), node.store.listings.len());
                    tracing::info!(instances, services, "the ephemeral store is ready");
                }
                removed = removed.wait_for(|view| !view.belongs) => if removed.is_err() { return },
            }
        }
        if views.wait_for(|view| !view.belongs).await.is_err() {
            return;
        }
        node.set_stage(Stage::Empty);
    }
}

async fn load(node: &Arc<Node>) {
    let started = node.clock.now();
    let mut file_read_at: Option<MonotonicMs> = None;
    let mut copied = HashSet::new();
    loop {
        let round = ask_all(node, &mut copied).await;
        let now = node.clock.now();
        let members = node.membership.view().members.len();
        let heard = 1 + round.ready + round.loading;
        let majority = heard * 2 > members;
        if round.ready > 0 && majority {
            // This node may be the only one that has kept the details.
            if node
                .peers
                .all()
                .iter()
                .any(|peer| peer.is_older.load(Ordering::Acquire))
            {
                snapshot_file::read(node, RestoreScope::Details).await;
            }
            return node.set_stage(Stage::Ready);
        }
        let waited_for_unreachable = round.unreachable.is_empty() || now.since_ms(started) >= UNREACHABLE_WAIT_MS;
        let whole_cluster_starts = round.ready == 0 && majority && waited_for_unreachable;
        if (whole_cluster_starts || node.config.force_open) && file_read_at.is_none() {
            if round.ready == 0 {
                snapshot_file::read(node, RestoreScope::Everything).await;
                node.set_stage(Stage::FromFile);
            }
            file_read_at = Some(node.clock.now());
            if !node.config.force_open && members > 1 {
                continue;
            }
        }
        if let Some(file_read_at) = file_read_at {
            let others_have_read = round.from_file == round.loading || now.since_ms(file_read_at) >= FILES_WAIT_MS;
            if node.config.force_open || members == 1 || (whole_cluster_starts && others_have_read) {
                if heard * 2 <= members {
                    tracing::warn!(
                        heard,
                        members,
                        "force_open: serving clients although only a minority of the members was reached"
                    );
                }
                return node.set_stage(Stage::Ready);
            }
        }
        let mut reason = format!("heard {heard} of {members} members, {} of them ready", round.ready);
        if !round.unreachable.is_empty() {
            let silent: Vec<_> = round.unreachable.iter().map(MemberId::to_string).collect();
            reason += &format!("; no answer from {}", silent.join(", "));
        }
        tracing::debug!(reason, "loading the ephemeral store");
        node.loading.send_replace(Loading::Waiting { reason });
        tokio::time::sleep(ROUND_EVERY).await;
    }
}

async fn ask_all(node: &Node, copied: &mut HashSet<MemberId>) -> Round {
    let mut round = Round::default();
    for peer in node.peers.all().iter() {
        match copy_from(node, peer, copied).await {
            Ok(Stage::Ready) => round.ready += 1,
            Ok(stage) => {
                round.loading += 1;
                round.from_file += usize::from(stage == Stage::FromFile);
            }
            Err(error) => {
                tracing::debug!(member = %peer.id, %error, "could not load from another member");
                round.unreachable.push(peer.id);
            }
        }
    }
    round
}

/// Asks a member for its stage and copies its state, unless that was done before. `copied` contains the members whose
/// state was copied.
async fn copy_from(node: &Node, peer: &Peer, copied: &mut HashSet<MemberId>) -> Result<Stage, anti_entropy::Error> {
    // No record comes after this position, so the answer is short.
    let asked = request_batch(node, peer, Some(u64::MAX), STAGE_TIMEOUT).await?;
    let stage = Stage::from_number(asked.stage).ok_or(DecodeError::OutOfBounds { what: "stage" })?;
    // One whole copy of a ready member is enough. The comparison below finds what the others have in addition.
    if stage != Stage::Empty && (stage == Stage::FromFile || copied.is_empty()) && !copied.contains(&peer.id) {
        let mut after = None;
        loop {
            let response = request_batch(node, peer, after, BATCH_TIMEOUT).await?;
            // The member has lost its state meanwhile.
            let batch = response.batch.ok_or(muster_transport::Error::NotReady(peer.id))?;
            node.merge_batch(batch)?;
            match response.last {
                Some(last) if after.is_none_or(|after| last > after) => after = Some(last),
                Some(_) => return Err(DecodeError::OutOfBounds { what: "last position" }.into()),
                None => break,
            }
        }
        copied.insert(peer.id);
    }
    // Also finds what has changed while the batches were copied.
    if stage == Stage::Ready && !anti_entropy::compare(node, peer, InFlight::Repair).await {
        return Err(muster_transport::Error::NotReady(peer.id).into());
    }
    Ok(stage)
}

async fn request_batch(
    node: &Node,
    peer: &Peer,
    after: Option<u64>,
    timeout: Duration,
) -> Result<SnapshotResponse, anti_entropy::Error> {
    let body = messages::encode(&SnapshotRequest { after });
    let response = node
        .transport
        .call(peer.id, Route::EphemeralSnapshot, body, timeout)
        .await?;
    Ok(messages::decode(response)?)
}
