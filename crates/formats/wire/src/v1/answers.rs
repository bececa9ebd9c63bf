//! The JSON answers of v1, except for the list of a service.

use crate::checker::Checker;
use crate::list::{InstanceId, grouped_name};
use crate::metadata::Pairs;
use crate::selector::SelectorJson;
use muster_model::{Instance, ServiceKey, ServiceSnapshot};

/// An instance in v1.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "V1Instance"))]
pub struct InstanceDetail {
    service: String,
    #[serde(flatten)]
    instance: InstanceFields,
}

impl InstanceDetail {
    pub fn new(service: &ServiceKey, instance: &Instance) -> Self {
        Self {
            service: grouped_name(service).to_string(),
            instance: InstanceFields::new(service, instance),
        }
    }
}

/// The fields of an instance that are the same in v1 and v2.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
pub(crate) struct InstanceFields {
    ip: String,
    port: u16,
    cluster_name: String,
    weight: f64,
    healthy: bool,
    instance_id: String,
    metadata: Pairs,
}

impl InstanceFields {
    pub(crate) fn new(service: &ServiceKey, instance: &Instance) -> Self {
        Self {
            ip: instance.key.host.to_string(),
            port: instance.key.port,
            cluster_name: instance.cluster.to_string(),
            weight: instance.weight.get(),
            healthy: instance.healthy,
            instance_id: InstanceId { service, instance }.to_string(),
            metadata: Pairs(instance.metadata.clone()),
        }
    }
}

/// An instance in `GET /catalog/instances`, which also lists disabled and unhealthy ones.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "V1CatalogHost"))]
#[serde(rename_all = "camelCase")]
pub struct CatalogHost {
    instance_id: String,
    ip: String,
    port: u16,
    weight: f64,
    healthy: bool,
    valid: bool,
    enabled: bool,
    ephemeral: bool,
    cluster_name: String,
    service_name: String,
    metadata: Pairs,
    instance_heart_beat_interval: u64,
    instance_heart_beat_time_out: u64,
    ip_delete_timeout: u64,
}

impl CatalogHost {
    pub fn new(service: &ServiceKey, instance: &Instance) -> Self {
        let timings = instance.timings();
        Self {
            instance_id: InstanceId { service, instance }.to_string(),
            ip: instance.key.host.to_string(),
            port: instance.key.port,
            weight: instance.weight.get(),
            healthy: instance.healthy,
            valid: instance.healthy,
            enabled: instance.enabled,
            ephemeral: instance.kind == muster_model::Kind::Ephemeral,
            cluster_name: instance.cluster.to_string(),
            service_name: grouped_name(service).to_string(),
            metadata: Pairs(instance.metadata.clone()),
            instance_heart_beat_interval: timings.interval.as_millis() as u64,
            instance_heart_beat_time_out: timings.timeout.as_millis() as u64,
            ip_delete_timeout: timings.delete.as_millis() as u64,
        }
    }
}

#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
struct ClusterDetail {
    name: String,
    health_checker: Checker,
    metadata: Pairs,
}

/// A service in v1.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "V1Service"))]
#[serde(rename_all = "camelCase")]
pub struct ServiceDetail {
    name: String,
    group_name: String,
    namespace_id: String,
    protect_threshold: f32,
    metadata: Pairs,
    selector: SelectorJson,
    clusters: Vec<ClusterDetail>,
}

impl ServiceDetail {
    pub fn new(snapshot: &ServiceSnapshot) -> Self {
        Self {
            name: snapshot.key.name().to_string(),
            group_name: snapshot.key.group().to_string(),
            namespace_id: snapshot.key.namespace().to_string(),
            protect_threshold: snapshot.settings.protect_threshold,
            metadata: Pairs(snapshot.settings.metadata.clone()),
            selector: SelectorJson(snapshot.settings.selector.clone()),
            clusters: snapshot
                .clusters()
                .into_iter()
                .map(|(name, settings)| ClusterDetail {
                    name: name.to_string(),
                    health_checker: Checker(settings.checker),
                    metadata: Pairs(settings.metadata),
                })
                .collect(),
        }
    }
}

/// A service in `GET /catalog/services`.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "ServiceRow"))]
#[serde(rename_all = "camelCase")]
pub struct CatalogRow {
    name: String,
    group_name: String,
    cluster_count: usize,
    ip_count: usize,
    healthy_instance_count: usize,
    #[cfg_attr(feature = "schema", schemars(extend("enum" = ["true", "false"])))]
    trigger_flag: &'static str,
}

impl CatalogRow {
    pub fn new(snapshot: &ServiceSnapshot) -> Self {
        let total = snapshot.instances.len();
        let healthy = snapshot.instances.iter().filter(|instance| instance.healthy).count();
        let triggered = snapshot
            .settings
            .protects_list(snapshot.instances.iter().map(|one| &**one));
        Self {
            name: snapshot.key.name().to_string(),
            group_name: snapshot.key.group().to_string(),
            cluster_count: snapshot.clusters().len(),
            ip_count: total,
            healthy_instance_count: healthy,
            trigger_flag: if triggered { "true" } else { "false" },
        }
    }
}

#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
struct CatalogServiceHead {
    name: String,
    group_name: String,
    protect_threshold: f32,
    selector: SelectorJson,
    metadata: Pairs,
}

#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
struct CatalogCluster {
    service_name: String,
    name: String,
    health_checker: Checker,
    default_port: u16,
    default_check_port: u16,
    #[serde(rename = "useIPPort4Check")]
    use_ip_port4_check: bool,
    metadata: Pairs,
}

/// A service in v1's catalog.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "V1CatalogService")
)]
pub struct CatalogService {
    service: CatalogServiceHead,
    clusters: Vec<CatalogCluster>,
}

impl CatalogService {
    pub fn new(snapshot: &ServiceSnapshot) -> Self {
        let service_name = grouped_name(&snapshot.key).to_string();
        Self {
            service: CatalogServiceHead {
                name: snapshot.key.name().to_string(),
                group_name: snapshot.key.group().to_string(),
                protect_threshold: snapshot.settings.protect_threshold,
                selector: SelectorJson(snapshot.settings.selector.clone()),
                metadata: Pairs(snapshot.settings.metadata.clone()),
            },
            clusters: snapshot
                .clusters()
                .into_iter()
                .map(|(name, settings)| CatalogCluster {
                    service_name: service_name.clone(),
                    name: name.to_string(),
                    health_checker: Checker(settings.checker),
                    default_port: 80,
                    default_check_port: settings.check_port,
                    use_ip_port4_check: settings.use_instance_port,
                    metadata: Pairs(settings.metadata),
                })
                .collect(),
        }
    }
}

/// The answer to a beat. The HTTP status is 200 for code 20404, too.
#[derive(Clone, Copy, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct BeatAnswer {
    /// In milliseconds.
    pub client_beat_interval: u64,
    /// 20404: the instance is unknown and has to be registered again.
    #[cfg_attr(feature = "schema", schemars(extend("enum" = [10_200, 20_404])))]
    pub code: u16,
    pub light_beat_enabled: bool,
}

#[cfg(test)]
mod tests {
    #[test]
    fn thresholds_print_as_32_bit_floats_and_weights_with_a_point() {
        assert_eq!(serde_json::to_string(&0.3_f32).unwrap(), "0.3");
        assert_eq!(serde_json::to_string(&1.0_f64).unwrap(), "1.0");
    }
}
