//! Encodes deliveries as datagrams.

use bytes::Bytes;
use muster_model::{Renders, ServiceSnapshot};
use muster_push::{SendOutcome, SubscriptionInfo, SubscriptionKey, Target};
use muster_wire::{COMPRESSION_MAX, Datagram, Library, ListFilter, ListSummary, service_list_for_datagram};

/// Identifies datagrams among the encoded forms of a snapshot. HTTP uses the numbers from `0x200`, and gRPC those from
/// `0x300`.
const DIALECT: u16 = 0x0100;

/// `cacheMillis` in a pushed list, as in Nacos.
const PUSH_CACHE_MS: u64 = 10_000;

/// The datagram for a subscriber, still without its token.
pub(super) struct Packet {
    pub(super) datagram: Datagram,
    /// If the datagram is a notice, the length of the answer that the subscriber then fetches.
    announced_bytes: Option<usize>,
}

impl Packet {
    /// Returns the list if it fits, else a notice if the subscriber takes one.
    pub(super) fn of(key: &SubscriptionKey, info: &SubscriptionInfo, snapshot: &ServiceSnapshot) -> Option<Self> {
        let bare_names = !Library::of(&info.agent).needs_grouped_names;
        let fitting = |datagram: Option<Datagram>, announced_bytes| {
            let datagram = datagram.filter(|datagram| datagram.len() <= info.datagram_bytes_max)?;
            Some(Self {
                datagram,
                announced_bytes,
            })
        };
        let list = || fitting(list_datagram(snapshot, &key.clusters, bare_names), None);
        if !matches!(key.target, Target::UdpById { .. }) {
            return list();
        }
        let summary = ListSummary::of(snapshot, &key.clusters, bare_names);
        let fetched_bytes = if info.fetches_gzip {
            summary.gzip_bytes
        } else {
            summary.bytes
        };
        let notice = || fitting(Datagram::notice(snapshot, &key.clusters, summary), Some(fetched_bytes));
        // To compress a list that cannot fit would only delay its notice.
        let may_fit = summary.bytes <= COMPRESSION_MAX * info.datagram_bytes_max;
        may_fit.then(list).flatten().or_else(notice)
    }

    pub(super) fn outcome_when_sent(&self) -> SendOutcome {
        let (bytes, text_bytes) = (self.datagram.len(), self.datagram.text_len());
        match self.announced_bytes {
            Some(list_bytes) => SendOutcome::Announced { bytes, list_bytes },
            None => SendOutcome::Sent { bytes, text_bytes },
        }
    }
}

/// A list is encoded and compressed once for each snapshot, cluster filter and kind of agent, and shared by all subscribers. `None` if it
/// fits into no datagram.
fn list_datagram(snapshot: &ServiceSnapshot, clusters: &str, bare_names: bool) -> Option<Datagram> {
    let key = (DIALECT + u16::from(bare_names), 0, clusters);
    let rendered = snapshot.renders.get_or_render_push(key, Renders::KEPT_MAX, || {
        let filter = ListFilter {
            clusters,
            healthy_only: false,
            cache_ms: PUSH_CACHE_MS,
            bare_names,
        };
        Datagram::encode(&service_list_for_datagram(snapshot, &filter)).map_or_else(Bytes::new, Datagram::into_bytes)
    });
    Datagram::from_bytes(rendered)
}
