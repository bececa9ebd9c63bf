//! The hash of the replicated state, which members compare (G14).
//!
//! It is the sum of one hash for each record, so a write updates it without reading other records. It covers what clients
//! can read. It finds accidents, not attacks.
//!
//! Members of different versions compare it, so the hash of a state must never change. A new field may add to the hash only
//! if it does not have its default.

use muster_model::{
    ClusterName, ClusterSettings, Edited, Editor, HealthChecker, Instance, Metadata, Registered, Selector, ServiceKey,
    ServiceSettings,
};
use std::collections::BTreeMap;
use std::num::Wrapping;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The hash of a set of records. Add or subtract the hash of one record.
pub(crate) type Sum = Wrapping<u64>;

/// The hash of the fields so far.
#[derive(Clone, Copy)]
struct Fields(u64);

impl Fields {
    fn of(kind: &str) -> Self {
        Self(0).bytes(kind)
    }

    fn bytes(self, field: impl AsRef<[u8]>) -> Self {
        Self(xxh3_64_with_seed(field.as_ref(), self.0))
    }

    fn number(self, field: impl Into<u64>) -> Self {
        self.bytes(field.into().to_le_bytes())
    }

    /// Adding 0 turns -0 into 0, as the stored format does.
    fn float(self, field: f64) -> Self {
        self.number((field + 0.0).to_bits())
    }

    fn metadata(self, metadata: &Metadata) -> Self {
        let pairs = metadata.iter();
        let (all, count) = pairs.fold((self, 0_u64), |(all, count), (key, value)| {
            (all.bytes(key).bytes(value), count + 1)
        });
        all.number(count)
    }

    fn sum(self) -> Sum {
        Wrapping(self.0)
    }
}

pub(crate) fn of_instance(instance: &Instance) -> Sum {
    let Instance {
        key,
        // Not stored.
        kind: _,
        // Only an id is stored.
        attachment: _,
        cluster,
        weight,
        enabled,
        healthy,
        metadata,
        edited,
    } = instance;
    let address = Fields::of("instance").bytes(key.host.as_str()).number(key.port);
    let fields = address.bytes(cluster.as_str()).float(weight.get());
    let fields = fields.number(*enabled).number(*healthy).metadata(metadata);
    // Without an id, the hash must be that of the other fields alone, as stored checkpoints have it.
    let fields = instance.own_id().map_or(fields, |id| fields.bytes(id));
    edited.as_deref().map_or(fields, |edited| edit(fields, edited)).sum()
}

fn edit(fields: Fields, Edited { by, registered }: &Edited) -> Fields {
    let Editor { name, at_ms } = by;
    let Registered {
        weight,
        enabled,
        metadata,
    } = registered;
    let fields = fields.bytes(&**name).number(*at_ms);
    fields.float(weight.get()).number(*enabled).metadata(metadata)
}

/// `instances` is the sum of the hashes of its instances.
pub(crate) fn of_service(key: &ServiceKey, created: bool, settings: &ServiceSettings, instances: Sum) -> Sum {
    let ServiceSettings {
        protect_threshold,
        metadata,
        clusters,
        selector,
    } = settings;
    let names = [key.namespace().as_str(), key.group().as_str(), key.name().as_str()];
    let fields = names.into_iter().fold(Fields::of("service"), Fields::bytes);
    let fields = fields.number(created).number(instances.0);
    let fields = fields.float((*protect_threshold).into()).metadata(metadata);
    let fields = match selector {
        Selector::None => fields,
        Selector::Label { expression } => fields.bytes("label").bytes(expression),
    };
    let add = |fields: Fields, (name, settings): (&ClusterName, _)| cluster(fields.bytes(name.as_str()), settings);
    clusters.iter().fold(fields, add).sum()
}

fn cluster(fields: Fields, settings: &ClusterSettings) -> Fields {
    let ClusterSettings {
        checker,
        check_port,
        use_instance_port,
        metadata,
    } = settings;
    let fields = fields.number(*check_port).number(*use_instance_port).metadata(metadata);
    match checker {
        HealthChecker::Tcp => fields.bytes("tcp"),
        HealthChecker::Http {
            path,
            headers,
            expected_code,
        } => fields.bytes("http").bytes(path).bytes(headers).number(*expected_code),
        HealthChecker::None => fields.bytes("none"),
    }
}

pub(crate) fn of_key_value(key: &str, value: &[u8], revision: u64) -> Sum {
    Fields::of("key").bytes(key).bytes(value).number(revision).sum()
}

pub(crate) fn of_switches(switches: &BTreeMap<String, String>) -> Sum {
    let one = |(entry, value): (&String, &String)| Fields::of("switch").bytes(entry).bytes(value).sum();
    switches.iter().map(one).sum()
}
