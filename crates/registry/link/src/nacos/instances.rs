//! Instances as Nacos lists and accepts them.

use super::server::Nacos;
use super::session::Caller;
use crate::{Error, metrics};
use hyper::Method;
use muster_admin_model::migration::Side;
use muster_model::{ClusterName, Host, Instance, InstanceKey, Kind, Metadata, ServiceKey, Weight};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Shows people which instances are copies. An application can inherit it from an edit, so it proves nothing.
const MARK: (&str, &str) = ("registered-at", "muster");
/// The default limit of Nacos from 2.2.3 on.
const METADATA_CHARS_MAX: usize = 1_024;
/// The code with which Nacos answers a beat for an unknown instance.
const UNKNOWN_INSTANCE: u32 = 20_404;

/// An instance in Nacos's JSON.
#[derive(Clone, PartialEq, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NacosInstance {
    pub(crate) instance_id: Option<String>,
    pub(crate) ip: String,
    pub(crate) port: i64,
    pub(crate) weight: f64,
    #[serde(alias = "valid")]
    pub(crate) healthy: bool,
    pub(crate) enabled: bool,
    pub(crate) ephemeral: Option<bool>,
    pub(crate) cluster_name: Option<String>,
    pub(crate) metadata: Option<BTreeMap<String, Option<String>>>,
}

fn chars(metadata: &Metadata) -> usize {
    let texts = metadata.iter().flat_map(|(key, value)| [key, value]);
    texts.map(|text| text.encode_utf16().count()).sum()
}

/// Whether Nacos refuses the instance with its default settings.
pub(crate) fn is_oversized(instance: &Instance) -> bool {
    chars(&instance.metadata) > METADATA_CHARS_MAX
}

fn id_start(link: &str) -> String {
    format!("muster:{link}:")
}

impl NacosInstance {
    pub(crate) fn of(instance: &Instance) -> Self {
        let pairs = instance.metadata.iter();
        Self {
            instance_id: None,
            ip: instance.key.host.to_string(),
            port: instance.key.port.into(),
            weight: instance.weight.get(),
            healthy: instance.healthy,
            enabled: instance.enabled,
            ephemeral: Some(instance.kind == Kind::Ephemeral),
            cluster_name: Some(instance.cluster.to_string()),
            metadata: Some(
                pairs
                    .map(|(key, value)| (key.to_owned(), Some(value.to_owned())))
                    .collect(),
            ),
        }
    }

    /// Returns the copy that the link with this id registers.
    pub(crate) fn copy(instance: &Instance, link: &str) -> Self {
        let mut copy = Self::of(instance);
        copy.instance_id = Some(format!("{}{}", id_start(link), instance.key));
        if chars(&instance.metadata) + MARK.0.len() + MARK.1.len() <= METADATA_CHARS_MAX {
            let metadata = copy.metadata.get_or_insert_default();
            metadata.entry(MARK.0.to_owned()).or_insert(Some(MARK.1.to_owned()));
        }
        copy
    }

    /// Whether the link with this id has registered it over gRPC.
    pub(crate) fn is_copy_by(&self, link: &str) -> bool {
        self.instance_id
            .as_ref()
            .is_some_and(|id| id.starts_with(&id_start(link)))
    }

    /// Whether Nacos has made up its id. Before 2.2, it does so only for registrations over HTTP.
    pub(crate) fn has_generated_id(&self) -> bool {
        let start = format!("{}#{}#", self.ip, self.port);
        self.instance_id.as_ref().is_some_and(|id| id.starts_with(&start))
    }

    pub(crate) fn is_marked(&self) -> bool {
        self.pairs().any(|pair| pair == MARK)
    }

    fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.metadata.iter().flatten();
        pairs.filter_map(|(key, value)| Some((key.as_str(), value.as_deref()?)))
    }

    /// Returns the instance without the mark, or why muster cannot list it.
    pub(crate) fn parse(&self) -> Result<Instance, String> {
        let wrong = |why: &dyn ToString| format!("muster refuses {}:{}: {}", self.ip, self.port, why.to_string());
        let host = Host::parse(&self.ip).map_err(|error| wrong(&error))?;
        let port = u16::try_from(self.port).map_err(|_| wrong(&"there is no such port"))?;
        let kind = if self.ephemeral == Some(false) {
            Kind::Persistent
        } else {
            Kind::Ephemeral
        };
        let cluster = self.cluster_name.as_deref().filter(|name| !name.is_empty());
        let pairs = self.pairs().filter(|pair| *pair != MARK);
        Ok(Instance {
            cluster: ClusterName::parse(cluster.unwrap_or("DEFAULT")).map_err(|error| wrong(&error))?,
            weight: Weight::new(self.weight).map_err(|error| wrong(&error))?,
            enabled: self.enabled,
            healthy: self.healthy,
            metadata: pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            ..Instance::new(InstanceKey::new(host, port), kind)
        })
    }
}

impl Nacos {
    /// The parameters that name a service.
    pub(super) fn named(&self, service: &ServiceKey) -> Vec<(&'static str, String)> {
        let name = match self.is_v3() {
            true => service.name().to_string(),
            false => format!("{}@@{}", service.group(), service.name()),
        };
        vec![
            ("namespaceId", service.namespace().to_string()),
            ("groupName", service.group().to_string()),
            ("serviceName", name),
        ]
    }

    fn addressed(&self, service: &ServiceKey, instance: &NacosInstance) -> Vec<(&'static str, String)> {
        let mut form = self.named(service);
        form.extend([
            ("ip", instance.ip.clone()),
            ("port", instance.port.to_string()),
            ("clusterName", instance.cluster_name.clone().unwrap_or_default()),
            ("ephemeral", (instance.ephemeral != Some(false)).to_string()),
        ]);
        form
    }

    /// Registers an instance with `POST`, edits it as an operator with `PUT`, or deregisters it with `DELETE`.
    pub(crate) async fn write_instance(
        &self,
        method: Method,
        service: &ServiceKey,
        instance: &NacosInstance,
    ) -> Result<(), Error> {
        let mut form = self.addressed(service, instance);
        if method != Method::DELETE {
            form.extend([
                ("weight", instance.weight.to_string()),
                ("enabled", instance.enabled.to_string()),
                ("healthy", instance.healthy.to_string()),
                ("metadata", json!(instance.metadata).to_string()),
            ]);
        }
        let path = self.path("/v1/ns/instance", "/v3/admin/ns/instance");
        self.call(method, path, &borrowed(&form)).await?;
        metrics::written(Side::Nacos);
        Ok(())
    }

    /// Sends a beat. Returns whether Nacos knows the instance.
    pub(crate) async fn beat(&self, service: &ServiceKey, instance: &NacosInstance) -> Result<bool, Error> {
        let form = self.addressed(service, instance);
        let answer = self.call(Method::PUT, "/v1/ns/instance/beat", &borrowed(&form)).await?;
        let answer: Value = serde_json::from_slice(&answer).map_err(Error::failed)?;
        Ok(answer["code"] != UNKNOWN_INSTANCE)
    }
}

pub(super) fn borrowed<'a>(form: &'a [(&'static str, String)]) -> Vec<(&'a str, &'a str)> {
    form.iter().map(|(name, value)| (*name, value.as_str())).collect()
}

fn request(service: &ServiceKey) -> Value {
    json!({
        "module": "naming",
        "namespace": service.namespace().as_str(),
        "groupName": service.group().as_str(),
        "serviceName": service.name().as_str(),
    })
}

impl Caller {
    /// Replaces what this connection registers for a service, with `is_blank` also under the empty namespace id.
    pub(crate) async fn publish(
        &self,
        service: &ServiceKey,
        instances: &[NacosInstance],
        is_blank: bool,
    ) -> Result<(), Error> {
        let mut body = request(service);
        (body["type"], body["instances"]) = ("batchRegisterInstance".into(), json!(instances));
        self.call("BatchInstanceRequest", &body).await?;
        if is_blank {
            body["namespace"] = "".into();
            self.call("BatchInstanceRequest", &body).await?;
        }
        metrics::written(Side::Nacos);
        Ok(())
    }

    /// Subscribes to a service under the empty namespace id, and returns its instances there.
    pub(crate) async fn blank_instances(&self, service: &ServiceKey) -> Result<Vec<NacosInstance>, Error> {
        let mut body = request(service);
        (body["namespace"], body["subscribe"], body["clusters"]) = ("".into(), true.into(), "".into());
        let answer = self.call("SubscribeServiceRequest", &body).await?;
        let mut answer: Value = serde_json::from_slice(&answer).map_err(Error::failed)?;
        let hosts = answer.pointer_mut("/serviceInfo/hosts").map(Value::take);
        serde_json::from_value(hosts.unwrap_or_default()).map_err(Error::failed)
    }

    pub(crate) async fn subscribe(&self, service: &ServiceKey, is_on: bool) -> Result<(), Error> {
        let mut body = request(service);
        (body["subscribe"], body["clusters"]) = (is_on.into(), "".into());
        self.call("SubscribeServiceRequest", &body).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::instance;

    #[test]
    fn a_copy_is_known_by_its_id_and_not_by_a_mark_that_an_application_has_inherited() {
        let original = instance("10.0.0.1:80", Kind::Ephemeral);
        let mut copy = NacosInstance::copy(&original, "1f");
        assert!(copy.is_copy_by("1f") && copy.is_marked() && !copy.is_copy_by("2e"));
        copy.instance_id = Some("10.0.0.1#80#DEFAULT#G@@a".to_owned());
        assert!(!copy.is_copy_by("1f"));
        assert_eq!(copy.parse().unwrap(), original);
    }

    #[test]
    fn the_mark_never_makes_metadata_too_long_for_nacos() {
        let mut original = instance("10.0.0.1:80", Kind::Ephemeral);
        original.metadata = [("k".to_owned(), "v".repeat(1_023))].into_iter().collect();
        assert!(!is_oversized(&original) && !NacosInstance::copy(&original, "1f").is_marked());
    }
}
