//! Compares the store with those of the other members and repairs what differs.
//!
//! Every two seconds this node sends each living member one hash over its whole store. If the member's hash differs, it
//! sends the digest of each leaf. The member responds with the versions of all records in the leaves that differ. This
//! node then fetches what is newer there and sends what is newer here.
//!
//! A record that is missing on one side is sent to it. A missing record never means a removal, because removals are
//! tombstones. The digests contain no lease times, and only tombstones that both members certainly still keep.

use super::batch::{BATCH_BYTES, BatchBuilder};
use super::messages::{
    self, DecodeError, DigestRequest, DigestResponse, FetchRequest, FetchResponse, HASHES_MAX, LeafList,
};
use super::node::Node;
use super::peers::Peer;
use super::sender;
use crate::metrics;
use crate::store::digest::{LEAVES, minute_of};
use crate::store::record::{InstanceState, Version};
use bytes::Bytes;
use muster_model::MemberId;
use muster_transport::{HandlerError, Route};
use std::cmp;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(2);
/// Shortest pause before a comparison that [`Peer::compare_now`] asks for.
const COMPARE_NOW_PAUSE: Duration = Duration::from_millis(100);
/// A write that is younger than this is probably still being sent.
const IN_FLIGHT_MS: u64 = 500;
/// With more writes between two comparisons, most leaves differ only by writes that are being sent. Their lists would delay these.
const BURST_WRITES: u64 = 10_000;
/// A burst can postpone one comparison in a row for each of this many instances.
const INSTANCES_PER_POSTPONEMENT: usize = 100_000;
/// Size of an entry of a [`LeafList`] on the wire.
const ENTRY_BYTES: usize = 19;

/// Why two stores could not be compared.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Call(#[from] muster_transport::Error),
    #[error("invalid response: {0}")]
    Decode(#[from] DecodeError),
}

/// Whether a comparison repairs writes that are probably still being sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InFlight {
    /// It ignores them: they will arrive.
    Ignore,
    /// It repairs them, because this node is about to serve clients or to stop.
    Repair,
}

pub(crate) fn serve(node: &Arc<Node>) {
    node.serve(Route::EphemeralDigest, compare_digests);
    node.serve(Route::EphemeralFetch, send_records);
}

fn compare_digests(node: &Arc<Node>, _from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    let request: DigestRequest = messages::decode(body)?;
    if !(request.leaves.is_empty() || request.leaves.len() == LEAVES) || request.first_leaf as usize >= LEAVES {
        return Err(DecodeError::OutOfBounds { what: "leaf digests" }.into());
    }
    if !node.is_ready() {
        return Err(HandlerError::NotReady);
    }
    let own = node.store.leaf_digests(request.from_minute, request.with_details);
    let mut response = DigestResponse {
        equal: root(&own) == request.root,
        from_minute: node.store.complete_from_minute(),
        with_details: request.with_details,
        ..DigestResponse::default()
    };
    if !response.equal && !request.leaves.is_empty() {
        let mut bytes = 0;
        let pairs = own.iter().zip(&request.leaves).enumerate();
        for (leaf, _) in pairs
            .skip(request.first_leaf as usize)
            .filter(|(_, (own, theirs))| own != theirs)
        {
            if bytes >= BATCH_BYTES {
                response.next_leaf = leaf as u32;
                break;
            }
            let list = list_leaf(node, leaf, &request);
            bytes += 8 + list.hashes.len() * ENTRY_BYTES;
            response.lists.push(list);
        }
    }
    Ok(messages::encode(&response))
}

fn list_leaf(node: &Node, leaf: usize, request: &DigestRequest) -> LeafList {
    let mut list = LeafList {
        leaf: leaf as u32,
        ..LeafList::default()
    };
    node.store.for_each_of_leaf(leaf, |record| {
        let state = record.lock_state();
        if is_compared(&state, request.from_minute) {
            list.hashes.push(record.hash);
            list.stamps.push(state.version.stamp.0);
            list.origins.push(state.version.origin.0);
            list.details.extend(request.with_details.then(|| state.details()));
        }
    });
    list
}

fn is_compared(state: &InstanceState, from_minute: u64) -> bool {
    !state.is_tombstone() || minute_of(state.version.stamp) >= from_minute
}

fn send_records(node: &Arc<Node>, _from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    let request: FetchRequest = messages::decode(body)?;
    if request.hashes.len() > HASHES_MAX {
        return Err(DecodeError::OutOfBounds { what: "list of hashes" }.into());
    }
    let now = node.clock.now();
    let mut builder = BatchBuilder::default();
    let mut served = 0;
    for hash in request.hashes {
        if builder.is_full() {
            break;
        }
        if let Some(record) = node.store.record(hash) {
            builder.add(&record, now);
        }
        served += 1;
    }
    Ok(messages::encode(&FetchResponse {
        batch: Some(builder.batch()),
        served,
    }))
}

fn root(leaves: &[u64]) -> u64 {
    leaves.iter().fold(0, |sum, leaf| sum ^ leaf)
}

pub(crate) async fn run(node: Arc<Node>, peer: Arc<Peer>) {
    let (mut writes, mut postponed) = (0, 0);
    loop {
        let pause = node.config.digest_every.mul_f64(rand::random_range(0.75..1.0));
        tokio::select! {
            () = node.tasks.shutdown().begun() => return,
            () = async {
                peer.compare_now.notified().await;
                tokio::time::sleep(COMPARE_NOW_PAUSE).await;
            } => {}
            () = tokio::time::sleep(pause) => {}
        }
        if peer.removed.load(Ordering::Acquire) {
            return;
        }
        let is_burst = node.store.writes() - writes > BURST_WRITES;
        if is_burst
            && postponed < node.store.capacity.instances() / INSTANCES_PER_POSTPONEMENT
            && !peer.has_overflowed()
        {
            postponed += 1;
        } else if node.is_ready() && node.is_alive(peer.id) {
            postponed = 0;
            compare(&node, &peer, InFlight::Ignore).await;
        }
        writes = node.store.writes();
    }
}

/// Compares the store with that of a member and repairs both. Returns whether the comparison was completed.
pub(crate) async fn compare(node: &Node, peer: &Peer, in_flight: InFlight) -> bool {
    metrics::COMPARED.inc();
    let overflowed = peer.take_overflowed();
    let repaired = repair(node, peer, in_flight).await;
    peer.was_compared.fetch_or(repaired.is_ok(), Ordering::AcqRel);
    match repaired {
        Ok(0) => {
            peer.reset_divergence(node.clock.now());
            true
        }
        Ok(records) => {
            metrics::MISMATCHED.inc();
            tracing::info!(member = %peer.id, records, "repaired differences between the ephemeral stores of two members");
            true
        }
        Err(error) => {
            if overflowed {
                peer.set_overflowed();
            }
            tracing::debug!(member = %peer.id, %error, "the comparison with another member failed");
            false
        }
    }
}

/// Compares the two hashes over all records. If they differ, returns the request for the records that do.
async fn compare_roots(node: &Node, peer: &Peer) -> Result<Option<DigestRequest>, Error> {
    let mut from_minute = node.store.first_compared_minute();
    loop {
        let leaves = node.store.leaf_digests(from_minute, false);
        let mut request = DigestRequest {
            from_minute,
            root: root(&leaves),
            ..DigestRequest::default()
        };
        let response = request_digests(node, peer, &request).await?;
        if response.equal {
            return Ok(None);
        }
        if response.from_minute <= from_minute {
            request.leaves = leaves;
            return Ok(Some(request));
        }
        from_minute = response.from_minute;
    }
}

/// Returns the hashes of records that differ, and changes nothing. If many differ, only the first ones are returned.
pub(crate) async fn differing(node: &Node, peer: &Peer) -> Result<Vec<u64>, Error> {
    let Some(request) = compare_roots(node, peer).await? else {
        return Ok(Vec::new());
    };
    let response = request_digests(node, peer, &request).await?;
    let difference = Difference::of(node, &response, request.from_minute, InFlight::Ignore)?;
    Ok([difference.to_fetch, difference.to_send].concat())
}

/// Repairs what differs. Returns the number of records that differed.
async fn repair(node: &Node, peer: &Peer, in_flight: InFlight) -> Result<usize, Error> {
    let Some(mut request) = compare_roots(node, peer).await? else {
        return Ok(0);
    };
    let mut repaired = 0;
    loop {
        let response = request_digests(node, peer, &request).await?;
        let difference = Difference::of(node, &response, request.from_minute, in_flight)?;
        repaired += difference.to_fetch.len() + difference.to_send.len();
        fetch(node, peer, difference.to_fetch).await?;
        // Sent from here instead of being added to the pending keys: if those overflowed, they would start the next
        // comparison, and so on forever.
        let mut to_send = difference.to_send.as_slice();
        while !to_send.is_empty() {
            to_send = &to_send[sender::send(node, peer, to_send).await?..];
        }
        if response.next_leaf <= request.first_leaf || response.next_leaf as usize >= LEAVES {
            return Ok(repaired);
        }
        request.first_leaf = response.next_leaf;
        request.leaves = node.store.leaf_digests(request.from_minute, request.with_details);
    }
}

async fn request_digests(node: &Node, peer: &Peer, request: &DigestRequest) -> Result<DigestResponse, Error> {
    let body = messages::encode(request);
    let response = node
        .transport
        .call(peer.id, Route::EphemeralDigest, body, TIMEOUT)
        .await?;
    Ok(messages::decode(response)?)
}

/// The hashes of records that differ between two members.
#[derive(Default)]
struct Difference {
    /// Newer at the other member.
    to_fetch: Vec<u64>,
    /// Newer here.
    to_send: Vec<u64>,
}

impl Difference {
    /// Compares the records in the leaves of a response.
    fn of(node: &Node, response: &DigestResponse, from_minute: u64, in_flight: InFlight) -> Result<Self, DecodeError> {
        let mut difference = Self::default();
        for list in &response.lists {
            if list.leaf as usize >= LEAVES {
                return Err(DecodeError::OutOfBounds { what: "leaf" });
            }
            difference.add_leaf(node, list, from_minute, in_flight)?;
        }
        Ok(difference)
    }

    /// Adds the records of one leaf that only one member has, or that one member has in a newer version.
    /// Unless `in_flight` asks for their repair, very young writes are left out: normal replication is about to deliver them.
    fn add_leaf(
        &mut self,
        node: &Node,
        list: &LeafList,
        from_minute: u64,
        in_flight: InFlight,
    ) -> Result<(), DecodeError> {
        let now_ms = node.store.hybrid.now_ms();
        let has_arrived =
            |version: Version| in_flight == InFlight::Repair || version.stamp.millis() + IN_FLIGHT_MS <= now_ms;
        let mut theirs: HashMap<u64, Version> = list.entries()?.collect();
        node.store.for_each_of_leaf(list.leaf as usize, |record| {
            let state = record.lock_state();
            let Some(their_version) = theirs.remove(&record.hash) else {
                // The other member does not list old tombstones, so their absence means nothing.
                if is_compared(&state, from_minute) && has_arrived(state.version) {
                    self.to_send.push(record.hash);
                }
                return;
            };
            match state.version.cmp(&their_version) {
                cmp::Ordering::Greater if has_arrived(state.version) => self.to_send.push(record.hash),
                cmp::Ordering::Less if has_arrived(their_version) => self.to_fetch.push(record.hash),
                _ => {}
            }
        });
        // The walk has removed every record that this node has.
        let missing = theirs.into_iter().filter(|(_, version)| has_arrived(*version));
        self.to_fetch.extend(missing.map(|(hash, _)| hash));
        Ok(())
    }
}

/// Requests records. The response can cover only the first hashes.
pub(crate) async fn request_records(node: &Node, peer: &Peer, request: &FetchRequest) -> Result<FetchResponse, Error> {
    let body = messages::encode(request);
    let response = node
        .transport
        .call(peer.id, Route::EphemeralFetch, body, TIMEOUT)
        .await?;
    let response: FetchResponse = messages::decode(response)?;
    let served = response.served as usize;
    if served == 0 || served > request.hashes.len() {
        return Err(DecodeError::OutOfBounds { what: "served hashes" }.into());
    }
    Ok(response)
}

async fn fetch(node: &Node, peer: &Peer, mut hashes: Vec<u64>) -> Result<(), Error> {
    while !hashes.is_empty() {
        let rest = hashes.split_off(hashes.len().min(HASHES_MAX));
        let request = FetchRequest { hashes };
        let response = request_records(node, peer, &request).await?;
        node.merge_batch(response.batch.unwrap_or_default())?;
        hashes = request.hashes;
        hashes.drain(..response.served as usize);
        hashes.extend(rest);
    }
    Ok(())
}
