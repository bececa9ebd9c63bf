//! Sends every change to every other member.
//!
//! There is one task per member. It takes the keys that wait, sends their newest states in one batch and waits for the
//! response. If the batch fails, its keys wait again. Sending a state twice is harmless.

use super::batch::{BATCH_RECORDS, BatchBuilder};
use super::messages;
use super::node::Node;
use super::peers::Peer;
use crate::metrics;
use bytes::Bytes;
use muster_membership::View;
use muster_model::MemberId;
use muster_runtime::Backoff;
use muster_transport::{HandlerError, Route};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::watch;
use tracing::Instrument as _;

/// Enough for a batch of one megabyte over a slow link.
const TIMEOUT: Duration = Duration::from_secs(2);
/// A dead member has usually restarted, and copies the whole store anyway.
const KEYS_FOR_DEAD_MAX: usize = 100_000;
const RETRIES: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));

pub(crate) fn serve(node: &Arc<Node>) {
    node.serve(Route::EphemeralDelta, receive);
}

fn receive(node: &Arc<Node>, _from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    node.merge_batch(messages::decode(body)?)?;
    Ok(Bytes::new())
}

pub(crate) async fn run(node: Arc<Node>, peer: Arc<Peer>) {
    let mut backoff = RETRIES;
    let mut views = node.membership.watch();
    loop {
        tokio::select! {
            () = node.tasks.shutdown().begun() => return,
            () = peer.send_now.notified() => {}
        }
        let mut has_sent = false;
        loop {
            if peer.removed.load(Ordering::Acquire) || node.tasks.shutdown().has_begun() {
                return;
            }
            // A dead member is not called. Its keys wait, or overflow.
            let sent = if node.is_alive(peer.id) {
                send_next(&node, &peer).await
            } else {
                // What is pushed after its return does not belong to these requests.
                drop(peer.take_traces());
                peer.overflow_above(KEYS_FOR_DEAD_MAX);
                SendOutcome::Failed
            };
            match sent {
                SendOutcome::Nothing => break,
                SendOutcome::Batch => (backoff, has_sent) = (RETRIES, true),
                SendOutcome::Failed => {
                    tokio::select! {
                        () = node.tasks.shutdown().begun() => return,
                        () = tokio::time::sleep(backoff.next_pause().mul_f64(rand::random_range(0.75..1.25))) => {}
                        () = returns(&mut views, peer.id) => {}
                    }
                    if peer.pending() == 0 {
                        break;
                    }
                }
            }
        }
        if !has_sent {
            continue;
        }
        // The first change after a pause is sent at once. Changes that follow closely are sent together.
        tokio::select! {
            () = node.tasks.shutdown().begun() => return,
            () = tokio::time::sleep(node.config.copy_delay) => {}
        }
    }
}

/// Waits until a dead member is alive again, so that it gets at once what it has missed. Never resolves if it is alive
/// now.
async fn returns(views: &mut watch::Receiver<Arc<View>>, id: MemberId) {
    let is_alive = |view: &Arc<View>| view.is_living_peer(id);
    let is_alive_now = is_alive(&views.borrow());
    if is_alive_now || views.wait_for(is_alive).await.is_err() {
        std::future::pending().await
    }
}

/// The result of [`send_next`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SendOutcome {
    /// There was nothing to send.
    Nothing,
    Batch,
    /// The batch was not acknowledged. Its keys wait again.
    Failed,
}

/// Sends one batch of the changes that wait for a member.
pub(crate) async fn send_next(node: &Node, peer: &Peer) -> SendOutcome {
    let _one_at_a_time = peer.sending.lock().await;
    let mut keys = peer.take(BATCH_RECORDS);
    if keys.is_empty() {
        return SendOutcome::Nothing;
    }
    match send(node, peer, &keys).await {
        Ok(sent) => {
            peer.requeue(keys.split_off(sent));
            SendOutcome::Batch
        }
        Err(error) => {
            metrics::COPIES_FAILED.inc();
            tracing::debug!(member = %peer.id, %error, keys = keys.len(), "a batch was not acknowledged");
            peer.requeue(keys);
            SendOutcome::Failed
        }
    }
}

/// Sends the newest states of as many of these keys as fit into one batch. Returns how many keys that were.
pub(crate) async fn send(node: &Node, peer: &Peer, keys: &[u64]) -> Result<usize, muster_transport::Error> {
    let now = node.clock.now();
    let mut builder = BatchBuilder::default();
    let mut sent = 0;
    for hash in keys {
        if builder.is_full() {
            break;
        }
        if let Some(record) = node.store.record(*hash) {
            builder.add(&record, now);
        }
        sent += 1;
    }
    let records = builder.records();
    let traces = peer.take_traces();
    for (service, context) in &traces {
        builder.add_trace(service, context);
    }
    let body = messages::encode(&builder.batch());
    node.transport
        .call(peer.id, Route::EphemeralDelta, body, TIMEOUT)
        .instrument(tracing::debug_span!("replicate", member = %peer.id, records))
        .await
        .inspect_err(|_| peer.add_traces(&traces))?;
    metrics::COPIES_SENT.inc_by(records as u64);
    Ok(sent)
}
