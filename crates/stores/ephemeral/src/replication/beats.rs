//! Exchanges when clients were last seen: every second as a report, and on request before a lease is ended.

use super::messages::{self, HASHES_MAX, LastSeen};
use super::node::Node;
use crate::metrics;
use crate::store::digest::LEAVES;
use crate::store::record::Record;
use crate::time::MonotonicMs;
use crate::timing::REPORT_TIMEOUT;
use bytes::Bytes;
use muster_membership::View;
use muster_model::MemberId;
use muster_runtime::TaskKind;
use muster_transport::{HandlerError, Route};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Largest number of reports in flight to one member. Reports beyond it are dropped: the next beats are reported again,
/// and no lease is ended without a request.
const REPORTS_IN_FLIGHT_MAX: usize = 64;
/// A member whose requests all time out ends no lease. So this is twice the longest round trip that must work (G16).
const REQUEST_TIMEOUT: Duration = Duration::from_millis(600);

/// Which members have answered a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Responses {
    /// Less than a majority. No lease may be ended.
    Minority,
    /// A majority of all members, but not every living one. A member that did not answer may know of a later beat.
    Majority,
    /// Every living member, and they are a majority.
    All,
}

/// An instance that has sent a beat to this node since the last report.
#[derive(Clone, Copy)]
pub(crate) struct ReceivedBeat {
    hash: u64,
    age_ms: u32,
    /// The client sent it although a connection is the lease.
    is_client_beat: bool,
    /// This is no beat: this node is a standby for the instance.
    is_standby: bool,
}

impl ReceivedBeat {
    /// Returns the beat of a record if one has arrived since the last call.
    pub(crate) fn take(record: &Record, now: MonotonicMs) -> Option<Self> {
        record.lease.take_unreported_beat().then(|| Self {
            hash: record.hash,
            age_ms: now.age_ms(record.lease.last_seen()),
            is_client_beat: record.lease.take_unreported_client_beat(),
            is_standby: false,
        })
    }

    /// Returns the entry that reports this node as a standby. It renews no lease.
    pub(crate) fn standby(hash: u64) -> Self {
        Self {
            hash,
            age_ms: u32::MAX,
            is_client_beat: false,
            is_standby: true,
        }
    }
}

pub(crate) fn serve(node: &Arc<Node>) {
    node.serve(Route::EphemeralSeen, receive);
}

fn receive(node: &Arc<Node>, from: MemberId, body: Bytes) -> Result<Bytes, HandlerError> {
    let mut message = messages::decode::<LastSeen>(body)?.checked()?;
    let now = node.clock.now();
    if message.is_request {
        message.ages_ms.clear();
        message.held.clear();
        for (index, hash) in (0..).zip(&message.hashes) {
            let listed = node.store.record(*hash).filter(|record| record.is_listed());
            let lease = listed.as_ref().map(|record| &record.lease);
            message
                .ages_ms
                .push(lease.map_or(u32::MAX, |lease| now.age_ms(lease.last_seen())));
            if lease.is_some_and(|lease| lease.is_removal_held()) {
                message.held.push(index);
            }
        }
        message.hashes.clear();
        return Ok(messages::encode(&message));
    }
    renew(node, &message.hashes, &message.ages_ms, now);
    for index in &message.client_beats {
        let (hash, age_ms) = (message.hashes[*index as usize], message.ages_ms[*index as usize]);
        if let Some(record) = node.store.record(hash) {
            node.store.record_client_beat(&record, now.minus_ms(age_ms.into()));
        }
    }
    for hash in message
        .held
        .iter()
        .filter_map(|index| message.hashes.get(*index as usize))
    {
        let counts_until = MonotonicMs(now.0 + node.timing.standby_counts_ms);
        node.store.record_standby(*hash, from, counts_until);
    }
    Ok(Bytes::new())
}

/// The highest age stands for an unknown instance.
fn renew(node: &Node, hashes: &[u64], ages_ms: &[u32], now: MonotonicMs) {
    let known = hashes.iter().zip(ages_ms).filter(|(_, age_ms)| **age_ms != u32::MAX);
    node.store
        .renew_leases_to(known.map(|(hash, age_ms)| (*hash, now.minus_ms((*age_ms).into()))));
}

/// Returns the other members that are alive, or that calls may reach in one direction.
fn heard_peers(node: &Node, view: &View) -> Vec<MemberId> {
    let now = node.clock.instant();
    let heard_within = node.timing.heard_within;
    let heard = view.members.iter().filter(|seen| {
        seen.member.id != view.local && (seen.alive || seen.last_seen.is_some_and(|at| now < at + heard_within))
    });
    heard.map(|seen| seen.member.id).collect()
}

/// Reports beats to all members that this node hears. Does not wait for the responses.
pub(crate) fn report(node: &Arc<Node>, beats: &[ReceivedBeat]) {
    if node.peers.all().is_empty() {
        node.beats_unreported_since.store(0, Ordering::Release);
        return;
    }
    for part in beats.chunks(HASHES_MAX) {
        let indexes = |is_meant: fn(&ReceivedBeat) -> bool| {
            let meant = (0..).zip(part).filter(|(_, beat)| is_meant(beat));
            meant.map(|(index, _)| index).collect()
        };
        let body = messages::encode(&LastSeen {
            hashes: part.iter().map(|beat| beat.hash).collect(),
            ages_ms: part.iter().map(|beat| beat.age_ms).collect(),
            client_beats: indexes(|beat| beat.is_client_beat),
            held: indexes(|beat| beat.is_standby),
            ..LastSeen::default()
        });
        let sent = send_to_all(node, Route::EphemeralSeen, &body, |_, _| {});
        metrics::BEATS_REPORTED.inc_by((sent * part.len()) as u64);
    }
}

/// Sends a report to all members that this node hears, and returns their number. `answered` gets each response, or `None` for a failure.
pub(super) fn send_to_all(
    node: &Arc<Node>,
    route: Route,
    body: &Bytes,
    answered: impl FnOnce(&Node, Option<Bytes>) + Clone + Send + 'static,
) -> usize {
    let (heard, peers, mut sent) = (heard_peers(node, &node.membership.view()), node.peers.all(), 0);
    if !peers.is_empty() {
        let (since, now) = (&node.beats_unreported_since, node.clock.now().0.max(1));
        // Fails if an older report still waits.
        let _ = since.compare_exchange(0, now, Ordering::AcqRel, Ordering::Acquire);
    }
    for peer in peers.iter() {
        if !heard.contains(&peer.id) || peer.beat_reports_in_flight.load(Ordering::Acquire) >= REPORTS_IN_FLIGHT_MAX {
            continue;
        }
        sent += 1;
        peer.beat_reports_in_flight.fetch_add(1, Ordering::AcqRel);
        let call = node.transport.call(peer.id, route, body.clone(), REPORT_TIMEOUT);
        let (peer, sender, answered) = (peer.clone(), node.clone(), answered.clone());
        node.tasks.spawn("ephemeral-seen", TaskKind::Contained, async move {
            let response = call.await;
            match &response {
                Ok(_) => sender.beats_unreported_since.store(0, Ordering::Release),
                Err(error) => tracing::debug!(member = %peer.id, %error, "a report of beats was not acknowledged"),
            }
            answered(&sender, response.ok());
            peer.beat_reports_in_flight.fetch_sub(1, Ordering::AcqRel);
        });
    }
    sent
}

/// Whether this node has beats that no other member has acknowledged for seconds.
pub(crate) fn are_reports_failing(node: &Node) -> bool {
    let since = node.beats_unreported_since.load(Ordering::Acquire);
    since != 0 && node.clock.now().since_ms(MonotonicMs(since)) >= node.timing.reports_fail_after_ms
}

/// Reports all beats that were not reported yet. Called when the node stops.
pub(crate) fn report_all(node: &Arc<Node>) {
    let now = node.clock.now();
    let mut beats = Vec::new();
    for leaf in 0..LEAVES {
        node.store.for_each_of_leaf(leaf, |record| {
            if record.is_listed() {
                beats.extend(ReceivedBeat::take(record, now));
            }
        });
    }
    report(node, &beats);
}

/// Asks all members that this node hears when they have last seen these instances, and renews the leases of those that were seen
/// later than known here. Also notes whose removal they hold. The result counts this node, and the living members that have answered.
pub(crate) async fn request(node: &Arc<Node>, hashes: &[u64]) -> Responses {
    let view = node.membership.view();
    let body = messages::encode(&LastSeen {
        hashes: hashes.to_vec(),
        is_request: true,
        ..LastSeen::default()
    });
    let (heard, living) = (heard_peers(node, &view), 1 + view.living_peers().count());
    let (sender, mut responses) = tokio::sync::mpsc::channel(heard.len().max(1));
    for id in heard {
        let call = node
            .transport
            .call(id, Route::EphemeralSeen, body.clone(), REQUEST_TIMEOUT);
        let sender = sender.clone();
        node.tasks.spawn("ephemeral-ask", TaskKind::Contained, async move {
            // Fails only if the caller was cancelled.
            let _ = sender.send((id, call.await)).await;
        });
    }
    drop(sender);
    let mut answered = 1;
    while let Some((id, response)) = responses.recv().await {
        let message = match response.map(messages::decode::<LastSeen>) {
            Ok(Ok(message)) if message.ages_ms.len() == hashes.len() => message,
            Ok(_) => {
                metrics::MALFORMED.inc();
                continue;
            }
            Err(_) => continue,
        };
        answered += usize::from(view.is_living_peer(id));
        let now = node.clock.now();
        renew(node, hashes, &message.ages_ms, now);
        for index in message.held {
            if let Some(record) = hashes.get(index as usize).and_then(|hash| node.store.record(*hash)) {
                record.lease.set_removal_held(true);
            }
        }
    }
    if answered < view.majority() {
        Responses::Minority
    } else if answered < living {
        Responses::Majority
    } else {
        Responses::All
    }
}
