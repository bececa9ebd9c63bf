//! Encodes deliveries as datagrams.

use bytes::Bytes;
use muster_model::RenderKey;
use muster_push::Delivery;
use muster_wire::{Datagram, Library, ListFilter, service_list_for_datagram};

/// Identifies datagrams among the encoded forms of a snapshot. HTTP uses the numbers from `0x200`, and gRPC those from
/// `0x300`.
const DIALECT: u16 = 0x0100;

/// `cacheMillis` in a pushed list, as in Nacos.
const PUSH_CACHE_MS: u64 = 10_000;

/// Returns the datagram of a delivery, still without its token. It is encoded and compressed once for each snapshot, cluster
/// filter and kind of agent, and shared by all subscribers. `None` if the list does not fit into a datagram.
pub(super) fn packet(delivery: &Delivery) -> Option<Datagram> {
    let bare_names = !Library::of(&delivery.info.agent).needs_grouped_names;
    let clusters = &delivery.key.clusters;
    let key = RenderKey {
        dialect: DIALECT + u16::from(bare_names),
        filter: clusters.clone(),
    };
    let rendered = delivery.snapshot.renders.get_or_render(&key, || {
        let list = service_list_for_datagram(
            &delivery.snapshot,
            &ListFilter {
                clusters,
                healthy_only: false,
                cache_ms: PUSH_CACHE_MS,
                bare_names,
            },
        );
        Datagram::encode(&list).map_or_else(Bytes::new, Datagram::into_bytes)
    });
    Datagram::from_bytes(rendered)
}
