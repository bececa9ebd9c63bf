//! Tells the other members that the connections to this node are still open, with one digest for each leaf.
//!
//! A member that has other instances in a leaf renews none of them. The holder then reports each instance of that leaf as a beat.
//! It does the same if a member does not answer.
//!
//! A member that is loading the store differs in every leaf, so the holders would report all their instances. To spare them that, it
//! answers that no leaf differs, for a short time after its start.

use super::beats::send_to_all;
use super::messages::{self, DecodeError, RenewRequest, RenewResponse};
use super::node::{LARGE_STORE, Node};
use crate::store::digest::LEAVES;
use crate::store::record::Holder;
use crate::time::MonotonicMs;
use bytes::Bytes;
use muster_model::MemberId;
use muster_transport::{HandlerError, Route};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The renewals that were not sent yet.
#[derive(Default)]
pub(crate) struct Renewals {
    digests: BTreeMap<u32, u64>,
    /// The time of the oldest renewal in `digests`. The request has only this time for all leaves.
    since: Option<MonotonicMs>,
}

impl Renewals {
    pub(crate) fn add(&mut self, digests: Vec<(u32, u64)>, now: MonotonicMs) {
        self.since = self.since.or((!digests.is_empty()).then_some(now));
        self.digests.extend(digests);
    }

    /// Does not wait for the responses.
    pub(crate) fn send(self, node: &Arc<Node>) {
        let Some(since) = self.since else { return };
        let (leaves, digests) = self.digests.into_iter().unzip();
        let request = RenewRequest {
            leaves,
            digests,
            age_ms: node.clock.now().age_ms(since),
        };
        let (body, mut leaves) = (messages::encode(&request), request.leaves);
        send_to_all(node, Route::EphemeralRenew, &body, move |node, response| {
            let response = response.and_then(|body| messages::decode::<RenewResponse>(body).ok());
            let differing: Option<BTreeSet<u32>> = response.map(|it| it.differing.into_iter().collect());
            let now = node.clock.now();
            leaves.retain(|leaf| differing.as_ref().is_none_or(|it| it.contains(leaf)));
            let singly = || {
                leaves
                    .iter()
                    .for_each(|leaf| node.store.renew_singly(*leaf as usize, now))
            };
            match leaves.len() * node.store.capacity.instances() / LEAVES < LARGE_STORE {
                true => singly(),
                false => muster_runtime::long_work(singly),
            }
        });
    }
}

pub(crate) fn serve(node: &Arc<Node>) {
    node.serve(Route::EphemeralRenew, receive);
}

fn receive(node: &Arc<Node>, from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    let RenewRequest {
        leaves,
        digests,
        age_ms,
    } = messages::decode(body)?;
    if leaves.len() != digests.len() || leaves.len() > LEAVES || leaves.iter().any(|leaf| *leaf as usize >= LEAVES) {
        return Err(DecodeError::OutOfBounds { what: "list of leaves" }.into());
    }
    let now = node.clock.now();
    if !node.is_ready() && now.since_ms(node.started) < node.timing.renewals_ignored_ms {
        return Ok(messages::encode(&RenewResponse::default()));
    }
    let (holder, seen) = (Holder::new(from), now.minus_ms(age_ms.into()));
    let differing = leaves.into_iter().zip(digests).filter_map(|(leaf, digest)| {
        let is_renewed = holder.is_some_and(|holder| node.store.renew_held(leaf as usize, holder, digest, seen));
        (!is_renewed).then_some(leaf)
    });
    Ok(messages::encode(&RenewResponse {
        differing: differing.collect(),
    }))
}
