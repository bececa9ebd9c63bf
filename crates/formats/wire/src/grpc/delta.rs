//! Pushes that contain only what has changed. They are not part of Nacos's protocol: a client asks for them with a label.
//!
//! ```text
//! {"headers":{},"requestId":"7","module":"naming","delta":{"name":"s","groupName":"g","lastRefTime":1732000000000,
//!  "replaced":[["10.0.0.1",80]],"hosts":[…],"hash":"1234"}}
//! ```
//! The client removes the instances at the addresses in `replaced` from its list, and adds `hosts`. It acknowledges the push if the
//! sum of [`instance_hash`] over its list, modulo 2^64, equals `hash`. Otherwise it refuses it, and gets the whole list.

use super::payload::payload;
use super::service_info::{DIALECT_DELTA, Host};
use crate::hosts::HostFormat;
use crate::list::{Clusters, protected_in_nacos_2};
use bytes::Bytes;
use muster_model::{Instance, InstanceKey, Renders, ServiceSnapshot};
use prost::Message;
use serde_json::json;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The type of the push.
pub const NOTIFY_DELTA_REQUEST: &str = "NotifySubscriberDeltaRequest";

/// The name and the value of the label with which a client asks for deltas. The value is the version of the format.
pub const DELTAS_LABEL: (&str, &str) = ("deltas", "1");

/// Smaller lists are sent whole, so that all their subscribers share one message.
const INSTANCES_MIN: usize = 8;

/// Subscribers can have different lists. Their deltas must leave room for whole lists, which cost more to encode.
const KEPT_MAX: usize = Renders::KEPT_MAX / 2;

/// Returns the part of an instance in the hash of a list. It is the same in every version.
pub fn instance_hash<'a>(
    (host, port): (&str, u16),
    cluster: &str,
    weight: f64,
    healthy: bool,
    metadata: impl Iterator<Item = (&'a str, &'a str)>,
) -> u64 {
    let pair = |(key, value): (&str, &str)| xxh3_64_with_seed(value.as_bytes(), xxh3_64_with_seed(key.as_bytes(), 0));
    let metadata = metadata.map(pair).fold(0, u64::wrapping_add);
    // Parsers of JSON can differ in the last digit of a double.
    let weight = (weight as f32).to_le_bytes();
    let parts: [&[u8]; 5] = [
        host.as_bytes(),
        &port.to_le_bytes(),
        cluster.as_bytes(),
        &weight,
        &[healthy.into()],
    ];
    parts
        .into_iter()
        .fold(metadata, |hash, part| xxh3_64_with_seed(part, hash))
}

/// Encodes the push of `snapshot` to a subscriber that has the list `base`. Returns `None` if the whole list should be sent,
/// because it is small or most of it has changed.
pub fn delta_payload(base: &ServiceSnapshot, snapshot: &ServiceSnapshot, clusters: &str, token: u64) -> Option<Bytes> {
    if snapshot.instances.len() < INSTANCES_MIN {
        return None;
    }
    let filter = format!("{} {} {clusters}", base.revision, base.stamp_ms);
    let key = (DIALECT_DELTA, token, filter.as_str());
    let encoded = snapshot.renders.get_or_render_push(key, KEPT_MAX, || {
        let clusters = Clusters::parse(clusters);
        encode(&Listed::new(base, &clusters), &Listed::new(snapshot, &clusters), token).unwrap_or_default()
    });
    (!encoded.is_empty()).then_some(encoded)
}

fn encode(before: &Listed<'_>, after: &Listed<'_>, token: u64) -> Option<Bytes> {
    let (replaced, snapshot) = (differences(before, after), after.snapshot);
    if replaced.len() > snapshot.instances.len() / 2 {
        return None;
    }
    let changed = after.instances().filter(|instance| replaced.contains(&instance.key));
    let hosts = changed.map(|instance| Host {
        service: &snapshot.key,
        instance,
        healthy: after.is_healthy(instance),
        is_short: true,
    });
    let json = json!({
        "headers": {},
        "requestId": token.to_string(),
        "module": "naming",
        "delta": {
            "name": snapshot.key.name().as_str(),
            "groupName": snapshot.key.group().as_str(),
            "lastRefTime": snapshot.stamp_ms,
            "replaced": replaced.iter().map(|key| (key.host.as_str(), key.port)).collect::<Vec<_>>(),
            "hosts": hosts.collect::<Vec<_>>(),
            "hash": after.hash().to_string(),
        },
    });
    Some(
        payload(NOTIFY_DELTA_REQUEST, json.to_string().into())
            .encode_to_vec()
            .into(),
    )
}

/// Returns the addresses at which two lists differ.
fn differences<'a>(before: &'a Listed<'_>, after: &'a Listed<'_>) -> BTreeSet<&'a InstanceKey> {
    let (mut old, mut keys) = (before.instances().peekable(), BTreeSet::new());
    for new in after.instances() {
        let place = (&new.key, new.kind);
        while let Some(gone) = old.next_if(|old| (&old.key, old.kind) < place) {
            keys.insert(&gone.key);
        }
        let is_same =
            |old: &Instance| (std::ptr::eq(old, new) || old == new) && before.is_healthy(old) == after.is_healthy(new);
        if !old.next_if(|old| (&old.key, old.kind) == place).is_some_and(is_same) {
            keys.insert(&new.key);
        }
    }
    keys.extend(old.map(|gone| &gone.key));
    keys
}

/// A snapshot as one subscriber sees it.
struct Listed<'a> {
    snapshot: &'a ServiceSnapshot,
    clusters: &'a Clusters<'a>,
    protected: bool,
}

impl<'a> Listed<'a> {
    fn new(snapshot: &'a ServiceSnapshot, clusters: &'a Clusters<'a>) -> Self {
        Self {
            snapshot,
            clusters,
            protected: protected_in_nacos_2(snapshot, clusters),
        }
    }

    fn instances(&self) -> impl Iterator<Item = &Instance> {
        let offered = self.snapshot.offered().map(|instance| &**instance);
        offered.filter(|instance| self.clusters.admit(instance))
    }

    fn is_healthy(&self, instance: &Instance) -> bool {
        instance.healthy || self.protected
    }

    fn hash(&self) -> u64 {
        let (mut hashes, format) = (Vec::new(), HostFormat::Hash.number(self.protected));
        let is_listed = |instance: &Instance| self.clusters.admit(instance);
        self.snapshot
            .write_instances(format, &mut hashes, is_listed, |one, out| {
                let (address, healthy) = ((one.key.host.as_str(), one.key.port), self.is_healthy(one));
                let hash = instance_hash(
                    address,
                    one.cluster.as_str(),
                    one.weight.get(),
                    healthy,
                    one.metadata.iter(),
                );
                out.extend(hash.to_le_bytes());
            });
        let hashes = hashes.as_chunks().0.iter();
        hashes.map(|hash| u64::from_le_bytes(*hash)).fold(0, u64::wrapping_add)
    }
}
