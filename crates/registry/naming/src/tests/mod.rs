//! Tests of [`Naming`](crate::Naming) with the real stores.

mod access;
mod beats;
mod connections;
mod copies;
mod events;
mod first_instance;
mod operator;
mod protection;
mod read_model;
mod recent_changes;
mod sites;
mod writes;

use crate::testing::{Testbed, key};
use muster_model::{ConnectionId, Principal, ServiceKey};
use muster_push::{SubscriptionInfo, SubscriptionKey, Target};

fn listed(bed: &Testbed, service: &ServiceKey) -> Vec<String> {
    let snapshot = bed.snapshot(service);
    snapshot
        .instances
        .iter()
        .map(|instance| instance.key.to_string())
        .collect()
}

fn subscription(service: &ServiceKey) -> SubscriptionKey {
    SubscriptionKey {
        service: service.clone(),
        clusters: "".into(),
        target: Target::Udp("127.0.0.1:5000".parse().unwrap()),
    }
}

fn subscription_of(connection: ConnectionId, service: &ServiceKey) -> SubscriptionKey {
    SubscriptionKey {
        target: Target::Connection {
            id: connection,
            peer: "127.0.0.1:5000".parse().unwrap(),
        },
        ..subscription(service)
    }
}

fn info() -> SubscriptionInfo {
    SubscriptionInfo {
        agent: "Nacos-Java-Client:v1.4.6".into(),
        app: "unknown".into(),
        principal: Principal::Anonymous,
        datagram_bytes_max: 65_507,
        reads_answer_first: false,
        delays_beat_after_change: false,
        fetches_gzip: false,
        takes_deltas: false,
        keeps_own_list: false,
        earliest_ms: 0,
        reported_ip: None,
        source: std::net::Ipv4Addr::LOCALHOST.into(),
    }
}

fn metadata(pairs: &[(&str, &str)]) -> muster_model::Metadata {
    pairs.iter().map(|&(k, v)| (k.to_owned(), v.to_owned())).collect()
}

#[test]
fn the_testbed_reads_ipv6_addresses() {
    assert_eq!(key("[::1]:80").to_string(), "[::1]:80");
}
