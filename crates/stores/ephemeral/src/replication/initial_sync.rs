//! Loads the store from the other members when this node starts, and decides when it may serve clients.
//!
//! A node that is not in the group gets no changes from the others, so its state is old. It loads when the group adds
//! it, and again after it was removed and added.
//!
//! This node becomes ready when it has heard from a majority of the members (including itself) and from every member
//! that it can reach. It copies the whole store of a member that is ready and compares itself with the others. If no
//! majority answers for 7 s, it serves what it has, because it may be the last node that runs.
//!
//! Changes go only to living members. So before this node takes the first one, it waits until the members that have answered count as alive.
//!
//! If no member is ready, the whole cluster is starting. Then members that are still loading count as heard. Each one
//! reads its snapshot file, copies what the others have read, and becomes ready. No lease ends before that, and every
//! loaded instance has its full delete timeout from then on.
//!
//! A member that has started alone knows only its own file, and the providers that have come to it. For 30 s it counts as loading. After
//! that, the others take from their files only the services without such a provider. The instances of the other services may have been
//! replaced long ago, and would take calls from the living ones.

use super::anti_entropy::{self, InFlight};
use super::messages::{self, DecodeError, SnapshotRequest, SnapshotResponse};
use super::node::{Loading, Node, Stage};
use super::peers::Peer;
use super::snapshot_file::{self, RestoreScope};
use crate::time::MonotonicMs;
use crate::timing::Timing;
use bytes::Bytes;
use muster_membership::View;
use muster_model::MemberId;
use muster_transport::{HandlerError, Route};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const STAGE_TIMEOUT: Duration = Duration::from_secs(1);
const BATCH_TIMEOUT: Duration = Duration::from_secs(5);
const ROUND_EVERY: Duration = Duration::from_millis(200);
/// After reading its snapshot file, a node waits this long until the others have read theirs.
const FILES_WAIT_MS: u64 = 3_000;

pub(crate) fn serve(node: &Arc<Node>) {
    node.serve(Route::EphemeralSnapshot, send_batch);
}

fn send_batch(node: &Arc<Node>, _from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    let request: SnapshotRequest = messages::decode(body)?;
    let stage = reported_stage(node);
    let mut response = SnapshotResponse {
        stage: stage as u32,
        is_alone_since_start: node.membership.isolation().is_alone_since_start(),
        ..SnapshotResponse::default()
    };
    if stage != Stage::Empty && request.after != Some(u64::MAX) {
        let (builder, last) = node.batch_after(request.after);
        response.batch = Some(builder.batch());
        response.last = last;
    }
    Ok(messages::encode(&response))
}

/// The stage that loading members are told. A node that has just started alone has only its file, which can be much older than theirs.
/// If it said `Ready`, they would not read all of their own.
fn reported_stage(node: &Node) -> Stage {
    let isolation = node.membership.isolation();
    let has_only_its_file = isolation.is_alone_since_start() && isolation.awaits_providers(node.clock.instant());
    match node.stage() {
        Stage::Ready if has_only_its_file => Stage::FromFile,
        stage => stage,
    }
}

/// The other members, as one round of requests has found them.
#[derive(Default)]
struct Round {
    /// Members that are ready. This node has their state now.
    ready: usize,
    /// Those of them that have started alone, and have not caught up with a majority.
    ready_alone: usize,
    /// Members that are loading their state themselves.
    loading: usize,
    /// Those of them that have read their snapshot file.
    from_file: usize,
    unreachable: Vec<MemberId>,
}

/// What a node that loads knows after a round.
struct Progress {
    round: Round,
    timing: Timing,
    /// The size of the group, including this node.
    members: usize,
    /// The operator lets this node serve without waiting for a majority.
    force_open: bool,
    /// Whether a majority answers pings. It can still fail a round, for example under overload.
    has_quorum: bool,
    since_start_ms: u64,
    /// `None` until this node has read its snapshot file.
    since_file_ms: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    /// Serve the state that was copied from a running cluster.
    JoinRunning,
    /// Read the snapshot file, and then copy what the others have read.
    ReadFile,
    ReadFileAndServe,
    Serve,
    Wait,
}

impl Progress {
    /// The members that have answered, and this node.
    fn heard(&self) -> usize {
        1 + self.round.ready + self.round.loading
    }

    fn has_majority(&self) -> bool {
        self.heard() * 2 > self.members
    }

    /// Invariants:
    /// - Without `force_open`, a node serves only after it has heard a majority, or has waited for one in vain (G8).
    /// - The whole file is read only if no member is ready. The file is older than the state of such a member, and would
    ///   bring removed instances back.
    fn next_step(&self) -> Step {
        let has_ready_member = self.round.ready > 0;
        let has_waited =
            !self.has_majority() && !self.has_quorum && self.since_start_ms >= self.timing.majority_wait_ms;
        match (has_ready_member, self.has_majority(), self.force_open || has_waited) {
            (true, true, _) => Step::JoinRunning,
            (true, false, true) => Step::Serve,
            (false, _, true) => Step::ReadFileAndServe,
            (false, true, false) => self.next_step_of_cold_start(),
            (_, false, false) => Step::Wait,
        }
    }

    /// Whether the file of this node can be newer than all that it has copied from ready members.
    fn has_copied_only_lone_members(&self) -> bool {
        self.round.ready > 0 && self.round.ready_alone == self.round.ready
    }

    /// The step when a majority answers and none of it is ready.
    fn next_step_of_cold_start(&self) -> Step {
        let is_alone = self.members <= 1;
        let may_miss_ready_member =
            !self.round.unreachable.is_empty() && self.since_start_ms < self.timing.unreachable_wait_ms;
        let have_all_read = self.round.from_file == self.round.loading;
        match self.since_file_ms {
            // The group has shrunk since the file was read.
            Some(_) if is_alone => Step::Serve,
            _ if may_miss_ready_member => Step::Wait,
            None if is_alone => Step::ReadFileAndServe,
            None => Step::ReadFile,
            Some(waited_ms) if have_all_read || waited_ms >= FILES_WAIT_MS => Step::Serve,
            Some(_) => Step::Wait,
        }
    }

    fn reason_to_wait(&self) -> String {
        let mut reason = format!(
            "heard {} of {} members, {} of them ready",
            self.heard(),
            self.members,
            self.round.ready
        );
        if !self.round.unreachable.is_empty() {
            let silent: Vec<_> = self.round.unreachable.iter().map(MemberId::to_string).collect();
            reason += &format!("; no answer from {}", silent.join(", "));
        }
        reason
    }
}

/// Loads each time the group adds this node. Ends with the membership.
pub(crate) async fn run(node: Arc<Node>) {
    let mut views = node.membership.watch();
    loop {
        if !node.is_ready() {
            let reason = "this node waits to join its cluster".to_owned();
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

/// Copies from the other members in rounds, until [`Progress::next_step`] lets this node serve. Then makes it ready.
async fn load(node: &Arc<Node>) {
    let started = node.clock.now();
    let mut file_read_at: Option<MonotonicMs> = None;
    let mut copied = HashSet::new();
    node.store.opened.store(u64::MAX, Ordering::Release);
    loop {
        let round = ask_all(node, &mut copied).await;
        let now = node.clock.now();
        let progress = Progress {
            round,
            timing: node.timing,
            members: node.membership.view().members.len(),
            force_open: node.config.force_open,
            has_quorum: node.membership.view().quorum,
            since_start_ms: now.since_ms(started),
            since_file_ms: file_read_at.map(|at| now.since_ms(at)),
        };
        let step = progress.next_step();
        if step != Step::Wait && file_read_at.is_none() && progress.has_copied_only_lone_members() {
            snapshot_file::read(node, RestoreScope::UnservedServices).await;
        }
        match step {
            Step::ReadFile => {
                read_file(node).await;
                file_read_at = Some(node.clock.now());
            }
            Step::ReadFileAndServe => {
                read_file(node).await;
                return become_ready(node, &progress).await;
            }
            Step::JoinRunning | Step::Serve => return become_ready(node, &progress).await,
            Step::Wait => {
                let reason = progress.reason_to_wait();
                tracing::debug!(reason, "loading the ephemeral store");
                node.loading.send_replace(Loading::Waiting { reason });
                tokio::time::sleep(ROUND_EVERY).await;
            }
        }
    }
}

async fn read_file(node: &Arc<Node>) {
    snapshot_file::read(node, RestoreScope::Everything).await;
    node.set_stage(Stage::FromFile);
}

/// Waits for the pings of the members that have answered. Over a link that works in one direction they never come, so the wait is short.
async fn await_pings(node: &Node, round: &Round) {
    let all_are_alive = |view: &Arc<View>| {
        view.peers()
            .all(|member| view.is_living_peer(member.id) || round.unreachable.contains(&member.id))
    };
    let (mut views, within) = (node.membership.watch(), node.membership.config().fresh_within());
    let _ = tokio::time::timeout(within, views.wait_for(all_are_alive)).await;
}

async fn become_ready(node: &Node, progress: &Progress) {
    await_pings(node, &progress.round).await;
    if !progress.has_majority() {
        tracing::warn!(
            heard = progress.heard(),
            members = progress.members,
            "the ephemeral store has loaded, although only a minority of the members was reached"
        );
        let (isolation, now) = (node.membership.isolation(), node.clock.instant());
        isolation.note_started_alone(now);
        isolation.note_opened(now);
    }
    node.set_stage(Stage::Ready);
}

async fn ask_all(node: &Node, copied: &mut HashSet<MemberId>) -> Round {
    let mut round = Round::default();
    for peer in node.peers.all().iter() {
        match copy_from(node, peer, copied).await {
            Ok(Source {
                stage: Stage::Ready,
                is_alone,
            }) => {
                round.ready += 1;
                round.ready_alone += usize::from(is_alone);
            }
            Ok(Source { stage, .. }) => {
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

/// What a member says about its store.
struct Source {
    stage: Stage,
    /// It has started alone, and has not caught up with a majority.
    is_alone: bool,
}

/// Asks a member for its stage and copies its state, unless that was done before. `copied` contains the members whose
/// state was copied.
async fn copy_from(node: &Node, peer: &Peer, copied: &mut HashSet<MemberId>) -> Result<Source, anti_entropy::Error> {
    // No record comes after this position, so the answer is short.
    let asked = request_batch(node, peer, Some(u64::MAX), STAGE_TIMEOUT).await?;
    let stage = Stage::from_number(asked.stage).ok_or(DecodeError::OutOfBounds { what: "stage" })?;
    let needs_whole_copy = match stage {
        Stage::Empty => false,
        // Each file can have instances that the others lack.
        Stage::FromFile => !copied.contains(&peer.id),
        // One whole copy is enough. The comparison below finds what further members have in addition.
        Stage::Ready => copied.is_empty(),
    };
    if needs_whole_copy {
        copy_all_batches(node, peer).await?;
        copied.insert(peer.id);
    }
    // Also finds what has changed while the batches were copied.
    if stage == Stage::Ready && !anti_entropy::compare(node, peer, InFlight::Repair).await {
        return Err(muster_transport::Error::NotReady(peer.id).into());
    }
    let is_alone = asked.is_alone_since_start;
    Ok(Source { stage, is_alone })
}

/// Merges the whole store of a member into that of this node.
async fn copy_all_batches(node: &Node, peer: &Peer) -> Result<(), anti_entropy::Error> {
    let mut after = None;
    let mut response = request_batch(node, peer, after, BATCH_TIMEOUT).await?;
    loop {
        // The member has lost its state meanwhile.
        let batch = response.batch.ok_or(muster_transport::Error::NotReady(peer.id))?;
        match response.last {
            Some(last) if after.is_none_or(|after| last > after) => after = Some(last),
            // A position that does not advance would keep this loop running forever.
            Some(_) => return Err(DecodeError::OutOfBounds { what: "last position" }.into()),
            None => return Ok(node.merge_batch(batch)?),
        }
        // The member builds the next batch while this node merges. The yield lets the request leave first.
        let merge = async {
            tokio::task::yield_now().await;
            node.merge_batch(batch)
        };
        let (next, merged) = tokio::join!(biased; request_batch(node, peer, after, BATCH_TIMEOUT), merge);
        merged?;
        response = next?;
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_serves_after_it_has_heard_or_awaited_a_majority_and_reads_its_file_only_if_nobody_is_ready() {
        // The other members: (r)eady, (e)mpty, with their (f)ile read, unreachable (-), or answering only (p)ings.
        for (others, force_open, since_start_ms, since_file_ms, expected) in [
            ("r-", false, 0, None, Step::JoinRunning),
            ("r---", false, 6_999, None, Step::Wait),
            ("r---", true, 0, None, Step::Serve),
            ("--", false, 6_999, None, Step::Wait),
            ("r---", false, 7_000, None, Step::Serve),
            ("--", false, 7_000, None, Step::ReadFileAndServe),
            ("pp", false, 60_000, None, Step::Wait),
            ("ee", false, 10_000, None, Step::ReadFile),
            ("--", true, 0, None, Step::ReadFileAndServe),
            ("", false, 0, None, Step::ReadFileAndServe),
            ("", false, 0, Some(0), Step::Serve),
            ("ee", false, 0, None, Step::ReadFile),
            ("e-", false, 2_999, None, Step::Wait),
            ("e-", false, 3_000, None, Step::ReadFile),
            ("ff", false, 0, Some(0), Step::Serve),
            ("fe", false, 9_000, Some(2_999), Step::Wait),
            ("fe", false, 9_000, Some(3_000), Step::Serve),
        ] {
            let count = |stage| others.matches(stage).count();
            let round = Round {
                ready: count('r'),
                ready_alone: 0,
                loading: count('e') + count('f'),
                from_file: count('f'),
                unreachable: vec![MemberId(2); count('-') + count('p')],
            };
            let progress = Progress {
                round,
                timing: Timing::new(&crate::Config::default(), &Default::default()),
                members: others.len() + 1,
                force_open,
                has_quorum: others.contains('p'),
                since_start_ms,
                since_file_ms,
            };
            assert_eq!(progress.next_step(), expected, "{others:?} after {since_start_ms} ms");
        }
    }
}
