//! The JSON answers of v2: the `data` of each result.

use crate::checker::Checker;
use crate::list::grouped_name;
use crate::metadata::Pairs;
use crate::selector::SelectorJson;
use crate::v1::answers::InstanceFields;
use muster_model::{Instance, Kind, ServiceKey, ServiceSnapshot};
use std::collections::BTreeMap;

/// An instance in v2.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "V2Instance"))]
#[serde(rename_all = "camelCase")]
pub struct InstanceDetail {
    service_name: String,
    #[serde(flatten)]
    instance: InstanceFields,
}

impl InstanceDetail {
    pub fn new(service: &ServiceKey, instance: &Instance) -> Self {
        Self {
            service_name: grouped_name(service).to_string(),
            instance: InstanceFields::new(service, instance),
        }
    }
}

#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "camelCase")]
struct Cluster {
    cluster_name: String,
    health_checker: Checker,
    metadata: Pairs,
    /// Always `null` in v2.
    hosts: (),
}

/// A service in v2.
#[derive(Clone, Debug, serde::Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "V2Service"))]
#[serde(rename_all = "camelCase")]
pub struct ServiceDetail {
    namespace: String,
    service_name: String,
    group_name: String,
    cluster_map: BTreeMap<String, Cluster>,
    metadata: Pairs,
    protect_threshold: f32,
    selector: SelectorJson,
    ephemeral: bool,
}

impl ServiceDetail {
    pub fn new(snapshot: &ServiceSnapshot) -> Self {
        Self {
            namespace: snapshot.key.namespace().to_string(),
            service_name: snapshot.key.name().to_string(),
            group_name: snapshot.key.group().to_string(),
            cluster_map: snapshot
                .clusters()
                .into_iter()
                .map(|(name, settings)| {
                    let cluster = Cluster {
                        cluster_name: name.to_string(),
                        health_checker: Checker(settings.checker),
                        metadata: Pairs(settings.metadata),
                        hosts: (),
                    };
                    (name.to_string(), cluster)
                })
                .collect(),
            metadata: Pairs(snapshot.settings.metadata.clone()),
            protect_threshold: snapshot.settings.protect_threshold,
            selector: SelectorJson(snapshot.settings.selector.clone()),
            ephemeral: is_ephemeral(snapshot),
        }
    }
}

/// The kind that Nacos would give the service. Our services have no kind: this is the kind of the instances, and
/// ephemeral if there are none.
pub(crate) fn is_ephemeral(snapshot: &ServiceSnapshot) -> bool {
    snapshot
        .instances
        .iter()
        .all(|instance| instance.kind == Kind::Ephemeral)
}
