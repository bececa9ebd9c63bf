//! Reads namespaces and services from Nacos's catalog. Unlike pushes and queries of clients, it shows disabled instances, and the
//! true health under a protection threshold.

use super::instances::{NacosInstance, borrowed};
use super::server::{Nacos, ONE_PAGE, Page, found, text};
use super::session::Message;
use crate::Error;
use muster_model::{ClusterName, ClusterSettings, Metadata, NamespaceInfo, ServiceKey, ServiceSettings};
use muster_wire::{parse_checker, parse_selector};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

/// A service with everything that Nacos has of it.
pub(crate) struct Service {
    /// Or why muster refuses them.
    pub(crate) settings: Result<ServiceSettings, String>,
    pub(crate) instances: Vec<NacosInstance>,
}

/// A service in the list of a namespace. Its instances have neither an id nor a kind.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Summary {
    pub(crate) group_name: String,
    #[serde(alias = "name")]
    pub(crate) service_name: String,
    #[serde(default)]
    cluster_map: BTreeMap<String, Hosts>,
}

#[derive(Deserialize)]
struct Hosts {
    hosts: Vec<NacosInstance>,
}

#[derive(Deserialize)]
struct Instances {
    list: Vec<NacosInstance>,
}

impl Summary {
    /// Each instance with the name of its cluster.
    pub(crate) fn instances(&self) -> impl Iterator<Item = (&String, &NacosInstance)> {
        let clusters = self.cluster_map.iter();
        clusters.flat_map(|(name, cluster)| cluster.hosts.iter().map(move |instance| (name, instance)))
    }

    /// Changes with the instances, but not with their order.
    pub(crate) fn fingerprint(&self) -> u64 {
        let hash = |(cluster, it): (&String, &NacosInstance)| {
            let mut hasher = DefaultHasher::new();
            (
                cluster,
                &it.ip,
                it.port,
                it.weight.to_bits(),
                it.healthy,
                it.enabled,
                &it.metadata,
            )
                .hash(&mut hasher);
            hasher.finish()
        };
        self.instances().map(hash).fold(0, u64::wrapping_add)
    }
}

impl Message {
    /// The group and the name of the service that has changed. A push does not name the namespace.
    pub(crate) fn service(&self) -> Option<(&str, &str)> {
        let named = self.service_info.as_ref()?;
        Some((&named.group_name, named.name.rsplit("@@").next()?))
    }
}

impl Nacos {
    /// Returns the namespaces that were created, except the default one.
    pub(crate) async fn namespaces(&self) -> Result<Vec<(String, NamespaceInfo)>, Error> {
        let path = self.path("/v1/console/namespaces", "/v3/admin/core/namespace/list");
        let rows: Vec<Value> = match self.data(path, &[]).await {
            // A server without the console.
            Err(Error::Refused { status: 404, .. }) if !self.is_v3() => Vec::new(),
            answer => answer?,
        };
        let namespace = |row: &Value| {
            let info = NamespaceInfo {
                name: text(&row["namespaceShowName"]).to_owned(),
                description: text(&row["namespaceDesc"]).to_owned(),
            };
            (text(&row["namespace"]).to_owned(), info)
        };
        Ok(rows
            .iter()
            .map(namespace)
            .filter(|(id, _)| !["", "public"].contains(&&**id))
            .collect())
    }

    /// Returns the names of the services in each namespace: `group@@name`, or before Nacos 2 only the name. `None` from Nacos 3 on,
    /// which has no such list.
    pub(crate) async fn names(&self) -> Result<Option<BTreeMap<String, Vec<String>>>, Error> {
        #[derive(Deserialize)]
        struct Names {
            #[serde(alias = "META-INF/services")]
            services: BTreeMap<String, Vec<String>>,
        }
        if self.is_v3() {
            return Ok(None);
        }
        Ok(Some(self.plain::<Names>("/v1/ns/service/names", &[]).await?.services))
    }

    /// Counts the services of a namespace. Only for Nacos 3.
    pub(crate) async fn count_services(&self, namespace: &str) -> Result<usize, Error> {
        let form = [("namespaceId", namespace), ("pageNo", "1"), ("pageSize", "1")];
        let page: Page<Value> = self.data("/v3/admin/ns/service/list", &form).await?;
        Ok(page.total_count)
    }

    /// Returns the services of a namespace. Before Nacos 3, they always have their instances.
    pub(crate) async fn services(&self, namespace: &str, with_instances: bool) -> Result<Vec<Summary>, Error> {
        let with_instances = if with_instances || !self.is_v3() {
            "true"
        } else {
            "false"
        };
        let form = [
            ("namespaceId", namespace),
            ("withInstances", with_instances),
            ONE_PAGE[0],
            ONE_PAGE[1],
        ];
        match self.is_v3() {
            true => Ok(self
                .data::<Page<_>>("/v3/admin/ns/service/list", &form)
                .await?
                .page_items),
            false => self.plain("/v1/ns/catalog/services", &form).await,
        }
    }

    async fn detail(&self, service: &ServiceKey) -> Result<Option<Value>, Error> {
        let path = self.path("/v1/ns/catalog/service", "/v3/admin/ns/service");
        found(self.get(path, &borrowed(&self.named(service))).await)
    }

    /// Returns `None` if the service does not exist.
    pub(crate) async fn service(&self, service: &ServiceKey) -> Result<Option<Service>, Error> {
        let named = self.named(service);
        let Some(detail) = self.detail(service).await? else {
            return Ok(None);
        };
        let clusters: Vec<(&str, &Value)> = match (&detail["clusterMap"], &detail["clusters"]) {
            (Value::Object(clusters), _) => clusters.iter().map(|(name, cluster)| (&**name, cluster)).collect(),
            (_, Value::Array(clusters)) => clusters
                .iter()
                .map(|cluster| (text(&cluster["name"]), cluster))
                .collect(),
            _ => {
                return Err(Error::unreachable(format!(
                    "{} does not name the clusters of a service",
                    self.url
                )));
            }
        };
        let mut instances = Vec::new();
        for (cluster, _) in &clusters {
            let mut form = borrowed(&named);
            form.extend([("clusterName", *cluster), ONE_PAGE[0], ONE_PAGE[1]]);
            let listed = match self.is_v3() {
                true => self.data("/v3/admin/ns/instance/list", &form).await,
                false => self
                    .plain("/v1/ns/catalog/instances", &form)
                    .await
                    .map(|it: Instances| it.list),
            };
            instances.extend(found(listed)?.into_iter().flatten());
        }
        let settings = settings(detail.get("service").unwrap_or(&detail), &clusters);
        Ok(Some(Service { settings, instances }))
    }
}

fn metadata(object: &Value) -> Metadata {
    let pairs = object.as_object().into_iter().flatten();
    pairs
        .map(|(key, value)| (key.clone(), text(value).to_owned()))
        .collect()
}

/// Reads the settings of a service. Clusters with the default settings are left out.
fn settings(service: &Value, clusters: &[(&str, &Value)]) -> Result<ServiceSettings, String> {
    let wrong = |why: &dyn ToString| format!("muster refuses the settings: {}", why.to_string());
    let selector = service
        .get("selector")
        .filter(|json| json.is_object())
        .map(Value::to_string);
    let mut settings = ServiceSettings {
        protect_threshold: service["protectThreshold"].as_f64().unwrap_or(0.0).clamp(0.0, 1.0) as f32,
        metadata: metadata(&service["metadata"]),
        selector: parse_selector(selector.as_deref()).map_err(|error| wrong(&error))?,
        clusters: BTreeMap::new(),
    };
    for (name, cluster) in clusters {
        let either = |old: &str, new: &str| cluster.get(old).unwrap_or(&cluster[new]);
        let port = either("defaultCheckPort", "healthyCheckPort").as_u64();
        let read = ClusterSettings {
            checker: parse_checker(&cluster["healthChecker"].to_string()).map_err(|error| wrong(&error))?,
            check_port: port.and_then(|port| port.try_into().ok()).unwrap_or(80),
            use_instance_port: either("useIPPort4Check", "useInstancePortForCheck") != false,
            metadata: metadata(&cluster["metadata"]),
        };
        if read != ClusterSettings::default() {
            settings
                .clusters
                .insert(ClusterName::parse(name).map_err(|error| wrong(&error))?, read);
        }
    }
    Ok(settings)
}
