//! The instance inside gRPC requests.

use crate::Refusal;
use crate::json::{Members, Scalar, deserialize_list, deserialize_members};
use crate::names::{parse_cluster, parse_host};
use muster_model::{ClusterName, Host, Instance, InstanceKey, Kind, Metadata, Weight};
use serde::Deserialize;
use serde::de::Deserializer;

/// The most pairs of metadata that are read. Dubbo sends about thirty.
const PAIRS_MAX: usize = 1_024;

/// The longest id of an instance. Each generated id fits, because clients also register instances that they have taken from a list.
const ID_CHARS_MAX: usize = 2_048;

/// The most instances in one batch: twice the number that one service should have on one node. Without this limit, a
/// message of 10 MiB could take a gigabyte of memory.
pub const BATCH_INSTANCES_MAX: usize = 20_000;

/// The address that a deregistration without an address gets. No instance is registered there.
const NOWHERE: &str = "0.0.0.0";

/// The fields of an instance that are read. Clients leave the name of the service empty or write anything
/// there, and `instanceHeartBeatInterval` and similar fields follow from the metadata.
#[derive(Debug, Deserialize, Default)]
#[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
pub(super) struct InstanceJson<'a> {
    instance_id: Scalar<'a>,
    pub(super) ip: Scalar<'a>,
    pub(super) port: Scalar<'a>,
    weight: Scalar<'a>,
    healthy: Scalar<'a>,
    enabled: Scalar<'a>,
    pub(super) ephemeral: Scalar<'a>,
    cluster_name: Scalar<'a>,
    metadata: Pairs,
}

impl InstanceJson<'_> {
    pub(super) fn instance(self, kind: Kind) -> Result<Instance, Refusal> {
        let host = parse_host(&self.ip.nonblank().ok_or(Refusal::Required("ip"))?)?;
        let mut instance = Instance::new(InstanceKey::new(host, self.port()?), kind);
        if let Some(name) = self.cluster_name.nonblank() {
            instance.cluster = parse_cluster(&name)?;
        } else {
            instance.cluster = ClusterName::default_cluster();
        }
        if let Some(weight) = self.weight.number()? {
            // Nacos checks the range only over HTTP. An application must not fail to start for its weight.
            instance.weight = Weight::clamped(weight).map_err(|_| Refusal::Weight)?;
        }
        instance.healthy = self.healthy.flag()?.unwrap_or(true);
        instance.enabled = self.enabled.flag()?.unwrap_or(true);
        instance.metadata = self.metadata.metadata()?;
        let id = self.instance_id.text().unwrap_or_default();
        if id.chars().count() > ID_CHARS_MAX {
            return Err(Refusal::TooLong {
                name: "instanceId",
                chars_max: ID_CHARS_MAX,
            });
        }
        Ok(instance.with_own_id(&id))
    }

    /// The address, which is all that a deregistration needs. Go sends it with weight 0 and false flags.
    pub(super) fn key(&self) -> Result<InstanceKey, Refusal> {
        let host = parse_host(self.ip.nonblank().as_deref().unwrap_or(NOWHERE))?;
        Ok(InstanceKey::new(host, self.port()?))
    }

    fn port(&self) -> Result<u16, Refusal> {
        u16::try_from(self.port.int()?.unwrap_or(0)).map_err(|_| Refusal::Port)
    }
}

/// The address of a deregistration that names none.
pub(super) fn nowhere() -> InstanceKey {
    InstanceKey::new(Host::parse(NOWHERE).expect("an address is a host"), 0)
}

/// Metadata without the `null` values, as in HTTP requests.
#[derive(Debug, Default)]
struct Pairs {
    kept: Vec<(String, String)>,
    /// Whether there were more than [`PAIRS_MAX`].
    too_many: bool,
}

impl Pairs {
    fn metadata(self) -> Result<Metadata, Refusal> {
        if self.too_many {
            let text = format!("Param 'Metadata' is illegal, it has more than {PAIRS_MAX} pairs.");
            return Err(Refusal::Text(text));
        }
        Ok(self.kept.into_iter().collect())
    }
}

impl Members for Pairs {
    fn add(&mut self, key: String, value: Option<String>) {
        let Some(value) = value else { return };
        self.too_many |= self.kept.len() == PAIRS_MAX;
        if !self.too_many {
            self.kept.push((key, value));
        }
    }
}

impl<'de> Deserialize<'de> for Pairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_members(deserializer)
    }
}

/// The instances of a batch. `None` if the field is absent or `null`.
#[derive(Debug, Default)]
pub(super) struct Batch<'a>(pub(super) Option<Vec<InstanceJson<'a>>>);

impl<'de: 'a, 'a> Deserialize<'de> for Batch<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_list::<_, BATCH_INSTANCES_MAX, _>(deserializer).map(Self)
    }
}
