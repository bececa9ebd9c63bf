//! The JSON list of the instances of a service, for HTTP clients: the answer to `GET /v1/ns/instance/list` and the
//! content of a pushed datagram.
//!
//! The list has the fields of Nacos 2.4 and those that only 1.4 had (`dom`, `env`, `valid`, …). Clients ignore fields
//! that they do not know. Each field is written straight from the snapshot, without building the list in memory first.

use crate::hosts::{HostFormat, NO_HOSTS, with_hosts, write_hosts};
use crate::metadata::Pairs;
use muster_model::{Instance, Kind, ServiceKey, ServiceSettings, ServiceSnapshot};
use serde::Serialize;
use serde::ser::{SerializeStruct, Serializer};
use std::borrow::Cow;
use std::fmt;

/// The metadata key that chooses the form of the instance id.
pub(crate) const ID_GENERATOR: &str = "preserved.instance.id.generator";
pub(crate) const ID_GENERATOR_DEFAULT: &str = "simple";

/// Options of a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListFilter<'a> {
    /// The clusters to list, separated by commas, or empty for all. The list contains this text byte for byte, because
    /// it is part of the client's cache key.
    pub clusters: &'a str,
    pub healthy_only: bool,
    /// The time after which the client asks again.
    pub cache_ms: u64,
    /// Whether `dom` and `hosts[].serviceName` are without the group, as in Nacos 1.4 for all but Java clients. `name`
    /// always contains it.
    pub bare_names: bool,
}

/// Whose rule decides when a list shows unhealthy instances as healthy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProtectionRule {
    /// For v1 and datagrams.
    Nacos1,
    /// For v2 and v3. Only services with settings are protected, and `healthyOnly` comes first.
    Nacos2,
}

/// Renders the list. For a service that does not exist, `hosts` is empty.
pub fn service_list(snapshot: &ServiceSnapshot, filter: &ListFilter<'_>) -> Vec<u8> {
    service_list_by(ProtectionRule::Nacos1, snapshot, filter)
}

/// As [`service_list`], with a choice of the rule.
pub fn service_list_by(rule: ProtectionRule, snapshot: &ServiceSnapshot, filter: &ListFilter<'_>) -> Vec<u8> {
    render(&List::new(rule, snapshot, filter, true))
}

/// Renders the list for a datagram. As in Nacos, it has no `groupName`: only 1.x clients receive datagrams, and they
/// use `name`.
pub fn service_list_for_datagram(snapshot: &ServiceSnapshot, filter: &ListFilter<'_>) -> Vec<u8> {
    render(&List::new(ProtectionRule::Nacos1, snapshot, filter, false))
}

/// The name of a service as Nacos writes it: `GROUP@@NAME`.
pub fn grouped_name(service: &ServiceKey) -> impl fmt::Display + '_ {
    Grouped(service)
}

/// Renders only the `hosts` of the list, as a JSON array, for v3.
pub fn service_hosts(snapshot: &ServiceSnapshot, filter: &ListFilter<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    List::new(ProtectionRule::Nacos2, snapshot, filter, true).write_hosts(&mut bytes);
    bytes
}

/// Serializes one instance like an element of `hosts`, with its true health.
pub fn host<'a>(service: &'a ServiceKey, instance: &'a Instance) -> impl Serialize + 'a {
    Host {
        service,
        instance,
        healthy: instance.healthy,
        shown: grouped_name(service).to_string().into(),
    }
}

fn render(list: &List<'_>) -> Vec<u8> {
    with_hosts(list, |out| list.write_hosts(out))
}

/// A set of clusters, parsed from a comma-separated list. The empty set stands for all clusters.
pub(crate) struct Clusters<'a>(Vec<&'a str>);

impl<'a> Clusters<'a> {
    pub(crate) fn parse(text: &'a str) -> Self {
        let mut names: Vec<&str> = text.split(',').filter(|name| !name.is_empty()).collect();
        // Sorted for the binary search: a list may name thousands of clusters.
        names.sort_unstable();
        names.dedup();
        Self(names)
    }

    pub(crate) fn admit(&self, instance: &Instance) -> bool {
        self.0.is_empty() || self.0.binary_search(&instance.cluster.as_str()).is_ok()
    }
}

/// Whether so few instances are healthy that the list shows all as healthy. This is the rule of Nacos 1.4, which
/// clients depend on: disabled instances count, and a service without any healthy instance is protected at the default
/// threshold 0.
pub(crate) fn protected(snapshot: &ServiceSnapshot, clusters: &Clusters<'_>) -> bool {
    let all = snapshot.instances.iter().map(|one| &**one);
    snapshot.settings.protects_list(all.filter(|one| clusters.admit(one)))
}

/// The rule of Nacos 2: it applies only to services with settings of their own, and disabled instances do not count. A service without
/// any healthy instance is then protected even at the threshold 0.
pub(crate) fn protected_in_nacos_2(snapshot: &ServiceSnapshot, clusters: &Clusters<'_>) -> bool {
    if *snapshot.settings == ServiceSettings::default() {
        return false;
    }
    let offered = snapshot.offered().map(|one| &**one);
    snapshot
        .settings
        .protects_list(offered.filter(|one| clusters.admit(one)))
}

struct List<'a> {
    snapshot: &'a ServiceSnapshot,
    filter: &'a ListFilter<'a>,
    clusters: Clusters<'a>,
    protected: bool,
    with_group: bool,
    /// The name of the service in the form that the client expects.
    shown: Cow<'a, str>,
}

impl<'a> List<'a> {
    fn new(rule: ProtectionRule, snapshot: &'a ServiceSnapshot, filter: &'a ListFilter<'a>, with_group: bool) -> Self {
        let clusters = Clusters::parse(filter.clusters);
        let protected = match rule {
            ProtectionRule::Nacos1 => protected(snapshot, &clusters),
            ProtectionRule::Nacos2 => !filter.healthy_only && protected_in_nacos_2(snapshot, &clusters),
        };
        let shown = match filter.bare_names {
            true => snapshot.key.name().as_str().into(),
            false => grouped_name(&snapshot.key).to_string().into(),
        };
        Self {
            snapshot,
            filter,
            clusters,
            protected,
            with_group,
            shown,
        }
    }

    fn write_hosts(&self, out: &mut Vec<u8>) {
        let format = match self.filter.bare_names {
            true => HostFormat::HttpBare,
            false => HostFormat::Http,
        };
        let is_healthy = |instance: &Instance| instance.healthy || self.protected;
        // As in Nacos 1.4, protection comes first, so a protected list is complete.
        let is_listed =
            |instance: &Instance| self.clusters.admit(instance) && (is_healthy(instance) || !self.filter.healthy_only);
        write_hosts(
            out,
            self.snapshot,
            format.number(self.protected),
            is_listed,
            |instance| Host {
                service: &self.snapshot.key,
                instance,
                healthy: is_healthy(instance),
                shown: Cow::Borrowed(&self.shown),
            },
        );
    }
}

impl Serialize for List<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let key = &self.snapshot.key;
        let mut list = serializer.serialize_struct("List", 16)?;
        list.serialize_field("name", &Text(grouped_name(key)))?;
        if self.with_group {
            list.serialize_field("groupName", key.group().as_str())?;
        }
        list.serialize_field("clusters", self.filter.clusters)?;
        list.serialize_field("cacheMillis", &self.filter.cache_ms)?;
        list.serialize_field("hosts", &NO_HOSTS)?;
        list.serialize_field("lastRefTime", &self.snapshot.stamp_ms)?;
        list.serialize_field("checksum", "")?;
        list.serialize_field("allIPs", &false)?;
        list.serialize_field("reachProtectionThreshold", &self.protected)?;
        list.serialize_field("valid", &true)?;
        list.serialize_field("dom", &self.shown)?;
        list.serialize_field("useSpecifiedURL", &false)?;
        list.serialize_field("env", "")?;
        list.serialize_field("metadata", &Pairs(&self.snapshot.settings.metadata))?;
        list.end()
    }
}

struct Host<'a> {
    service: &'a ServiceKey,
    instance: &'a Instance,
    healthy: bool,
    shown: Cow<'a, str>,
}

impl Serialize for Host<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut host = serializer.serialize_struct("Host", 16)?;
        host_fields::<S>(&mut host, self.service, self.instance, self.healthy, &self.shown)?;
        derived_fields::<S>(&mut host, self.instance)?;
        host.serialize_field("valid", &self.healthy)?;
        host.serialize_field("marked", &false)?;
        host.end()
    }
}

/// Writes the fields of an instance that all clients read. `shown` is the name of the service in the form that this
/// client expects.
///
/// All values must be the same on every node, because Java compares them to detect changes.
pub(crate) fn host_fields<S: Serializer>(
    host: &mut S::SerializeStruct,
    service: &ServiceKey,
    instance: &Instance,
    healthy: bool,
    shown: &impl Serialize,
) -> Result<(), S::Error> {
    let Instance {
        key,
        kind,
        cluster,
        weight,
        enabled,
        metadata,
        ..
    } = instance;
    host.serialize_field("instanceId", &Text(InstanceId { service, instance }))?;
    host.serialize_field("ip", key.host.as_str())?;
    host.serialize_field("port", &key.port)?;
    host.serialize_field("weight", &weight.get())?;
    host.serialize_field("healthy", &healthy)?;
    host.serialize_field("enabled", enabled)?;
    host.serialize_field("ephemeral", &(*kind == Kind::Ephemeral))?;
    host.serialize_field("clusterName", cluster.as_str())?;
    host.serialize_field("serviceName", shown)?;
    host.serialize_field("metadata", &Pairs(metadata))
}

/// Writes the fields of an instance that follow from its metadata.
pub(crate) fn derived_fields<S: Serializer>(
    host: &mut S::SerializeStruct,
    instance: &Instance,
) -> Result<(), S::Error> {
    let (timings, metadata) = (instance.timings(), &instance.metadata);
    let millis = |duration: std::time::Duration| duration.as_millis() as u64;
    host.serialize_field("instanceHeartBeatInterval", &millis(timings.interval))?;
    host.serialize_field("instanceHeartBeatTimeOut", &millis(timings.timeout))?;
    host.serialize_field("ipDeleteTimeout", &millis(timings.delete))?;
    // Nacos 2.4 omits this field if there is metadata without the key, so we do the same.
    let generator = metadata.get(ID_GENERATOR);
    if let Some(generator) = generator.or(metadata.is_empty().then_some(ID_GENERATOR_DEFAULT)) {
        host.serialize_field("instanceIdGenerator", generator)?;
    }
    Ok(())
}

pub(crate) struct Text<T>(pub(crate) T);

impl<T: fmt::Display> Serialize for Text<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

struct Grouped<'a>(&'a ServiceKey);

impl fmt::Display for Grouped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.group().as_str())?;
        f.write_str("@@")?;
        f.write_str(self.0.name().as_str())
    }
}

/// The id of an instance: the one that its client has chosen, or `IP#PORT#CLUSTER#GROUP@@NAME`.
///
/// The `snowflake` generator of Nacos 2.4 replaces the address by a number. Here the number is a hash of the address,
/// so that all nodes give the same id without storing it.
pub(crate) struct InstanceId<'a> {
    pub(crate) service: &'a ServiceKey,
    pub(crate) instance: &'a Instance,
}

impl fmt::Display for InstanceId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(id) = self.instance.own_id() {
            return f.write_str(id);
        }
        let Instance {
            key, cluster, metadata, ..
        } = self.instance;
        if metadata.get(ID_GENERATOR) == Some("snowflake") {
            write!(f, "{}", address_number(key.host.as_str(), key.port))?;
        } else {
            write!(f, "{}#{}", key.host, key.port)?;
        }
        write!(f, "#{}#{}", cluster, Grouped(self.service))
    }
}

/// FNV-1a hash of the address, a positive number in a Java `long`. The hasher of `std` is not used, because its output
/// may change with the toolchain and then differ between two nodes.
fn address_number(host: &str, port: u16) -> u64 {
    let bytes = host.bytes().chain(port.to_be_bytes());
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    hash >> 1
}

#[cfg(test)]
mod tests;
