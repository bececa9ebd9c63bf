//! Requests of Nacos's HTTP API v1: instances and services.

use crate::client::Client;
use crate::error::Error;
use crate::servers::{Answer, Call, Repeat};
use crate::service_info::{Hello, HostInfo, ServiceInfo};
use hyper::Method;
use hyper::header::HeaderValue;
use muster_model::{ClusterName, Host, Instance, InstanceKey, Kind, Metadata, ServiceKey, Weight};
use std::collections::BTreeMap;
use std::time::Duration;

pub(crate) const INSTANCE: &str = "/v1/ns/instance";
const INSTANCE_LIST: &str = "/v1/ns/instance/list";
const SERVICE: &str = "/v1/ns/service";

/// The longest list that is decompressed: about half a million instances.
const UNPACKED_BYTES_MAX: u64 = 256 << 20;

/// The enabled instances of a service, healthy or not.
#[derive(Clone, Debug, PartialEq)]
pub struct Listed {
    /// The instances, in the order in which the server has listed them.
    pub instances: Vec<Instance>,
    /// Whether the service's protect threshold is reached: so few instances are healthy that the server lists all as healthy.
    pub protected: bool,
    /// The polling interval that the server asks for.
    pub cache: Duration,
    /// The time of the list in milliseconds since the Unix epoch. Later lists of the same server are never older.
    pub stamp_ms: u64,
}

/// The answer to a subscription.
pub(crate) struct Subscribed {
    pub(crate) listed: Listed,
    pub(crate) server: String,
    /// Why the server sends no pushes.
    pub(crate) poll_only: Option<String>,
    pub(crate) checksum: Option<String>,
    pub(crate) hello: Option<Hello>,
}

/// The settings of a service.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServiceRecord {
    /// If the share of healthy instances is not above this number, clients see all instances as healthy.
    pub protect_threshold: f32,
    /// The metadata of the service.
    pub metadata: Metadata,
}

impl HostInfo {
    fn into_instance(self) -> Result<Instance, String> {
        let host = Host::parse(&self.ip).map_err(|error| error.to_string())?;
        let kind = if self.ephemeral {
            Kind::Ephemeral
        } else {
            Kind::Persistent
        };
        let mut instance = Instance::new(InstanceKey::new(host, self.port), kind);
        if let Some(cluster) = self.cluster_name {
            instance.cluster = ClusterName::parse(&cluster).map_err(|error| error.to_string())?;
        }
        instance.weight = Weight::new(self.weight).map_err(|error| error.to_string())?;
        instance.healthy = self.healthy;
        instance.enabled = self.enabled;
        instance.metadata = self.metadata.unwrap_or_default().into_iter().collect();
        Ok(instance)
    }
}

impl ServiceInfo {
    pub(crate) fn into_listed(self) -> Result<Listed, String> {
        Ok(Listed {
            instances: self
                .hosts
                .into_iter()
                .map(HostInfo::into_instance)
                .collect::<Result<_, _>>()?,
            protected: self.reach_protection_threshold,
            cache: Duration::from_millis(self.cache_millis),
            stamp_ms: self.last_ref_time,
        })
    }
}

/// The name of a service as Nacos writes it: `group@@name`.
pub(crate) fn grouped_name(service: &ServiceKey) -> String {
    format!("{}@@{}", service.group(), service.name())
}

pub(crate) fn service_parameters(service: &ServiceKey) -> Vec<(&'static str, String)> {
    vec![
        ("namespaceId", service.namespace().to_string()),
        ("groupName", service.group().to_string()),
        ("serviceName", grouped_name(service)),
    ]
}

pub(crate) fn metadata_json(metadata: &Metadata) -> String {
    let pairs: BTreeMap<_, _> = metadata.iter().collect();
    serde_json::to_string(&pairs).expect("the keys are strings")
}

pub(crate) fn instance_parameters(service: &ServiceKey, key: &InstanceKey, kind: Kind) -> Vec<(&'static str, String)> {
    let mut parameters = service_parameters(service);
    parameters.extend(key_parameters(key, kind));
    parameters
}

pub(crate) fn key_parameters(key: &InstanceKey, kind: Kind) -> [(&'static str, String); 3] {
    [
        ("ip", key.host.to_string()),
        ("port", key.port.to_string()),
        ("ephemeral", (kind == Kind::Ephemeral).to_string()),
    ]
}

/// What an instance is registered with, in addition to its address and kind.
pub(crate) fn content_parameters(instance: &Instance) -> [(&'static str, String); 5] {
    [
        ("clusterName", instance.cluster.to_string()),
        ("weight", instance.weight.get().to_string()),
        ("enabled", instance.enabled.to_string()),
        ("healthy", instance.healthy.to_string()),
        ("metadata", metadata_json(&instance.metadata)),
    ]
}

fn expect_ok(answer: &Answer) -> Result<(), Error> {
    if answer.body.as_ref() == b"ok" {
        return Ok(());
    }
    Err(answer.bad(
        String::from_utf8_lossy(&answer.body)
            .chars()
            .take(200)
            .collect::<String>(),
    ))
}

impl Client {
    /// Registers an instance, or replaces it. An ephemeral instance also needs beats: see [`Client::keep_registered`].
    ///
    /// # Errors
    /// [`Error`]. It is safe to repeat the call.
    pub async fn register(&self, service: &ServiceKey, instance: &Instance) -> Result<(), Error> {
        let mut parameters = instance_parameters(service, &instance.key, instance.kind);
        parameters.extend(content_parameters(instance));
        let answer = self.call(Method::POST, INSTANCE, &parameters, Repeat::Harmless).await?;
        expect_ok(&answer)
    }

    /// Deregisters an instance. This succeeds if it does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn deregister(&self, service: &ServiceKey, key: &InstanceKey, kind: Kind) -> Result<(), Error> {
        let parameters = instance_parameters(service, key, kind);
        let answer = self
            .call(Method::DELETE, INSTANCE, &parameters, Repeat::Harmless)
            .await?;
        expect_ok(&answer)
    }

    /// Returns the enabled instances of a service in the given clusters, or in all if `clusters` is empty. The list is
    /// empty if the service does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn list(
        &self,
        service: &ServiceKey,
        clusters: &[ClusterName],
        healthy_only: bool,
    ) -> Result<Listed, Error> {
        let mut parameters = service_parameters(service);
        parameters.push(("clusters", comma_separated(clusters)));
        parameters.push(("healthyOnly", healthy_only.to_string()));
        let answer = self.get(INSTANCE_LIST, &parameters).await?;
        let listed: ServiceInfo = answer.json()?;
        listed.into_listed().map_err(|reason| answer.bad(reason))
    }

    /// Returns the list and the server that answered. That server then pushes changes to `push_to`, which is the address
    /// and the id of a socket. Lists of subscribers show the
    /// name `application`, if it is not empty. A server that lags waits briefly for the list of the `notice`.
    pub(crate) async fn subscribe(
        &self,
        service: &ServiceKey,
        clusters: &str,
        application: &str,
        push_to: Option<(std::net::SocketAddr, &str)>,
        notice: Option<String>,
    ) -> Result<Subscribed, Error> {
        let mut parameters = service_parameters(service);
        parameters.push(("clusters", clusters.to_owned()));
        parameters.push(("healthyOnly", "false".to_owned()));
        parameters.push(("app", application.to_owned()));
        if let Some((address, id)) = push_to {
            parameters.push(("clientIP", address.ip().to_string()));
            parameters.push(("udpPort", address.port().to_string()));
            parameters.push(("udpId", id.to_owned()));
        }
        parameters.extend(notice.map(|data| ("udpNotice", data)));
        let call = Call {
            method: Method::GET,
            path: INSTANCE_LIST,
            parameters: &parameters,
            secrets: &[],
            content: bytes::Bytes::new(),
            repeat: Repeat::Harmless,
            timeout: self.timeout,
        };
        let headers = [("accept-encoding", HeaderValue::from_static("gzip"))];
        let mut answer = self.servers.call_with(call, &headers).await?;
        if let Some(unpacked) = crate::gzip::unpack(&answer.body, UNPACKED_BYTES_MAX) {
            answer.body = unpacked.map_err(|error| answer.bad(error.to_string()))?.into();
        }
        let mut info: ServiceInfo = answer.json()?;
        let poll_only = info.poll_only.take().map(|it| it.message);
        let (checksum, hello) = (info.checksum.take(), info.udp.take());
        let listed = info.into_listed().map_err(|reason| answer.bad(reason))?;
        Ok(Subscribed {
            listed,
            server: answer.server,
            poll_only,
            checksum,
            hello,
        })
    }

    /// Creates a service without instances.
    ///
    /// # Errors
    /// [`Error::Refused`] if the service already exists.
    pub async fn create_service(&self, service: &ServiceKey, record: &ServiceRecord) -> Result<(), Error> {
        self.write_service(Method::POST, service, record, None).await
    }

    /// Replaces the settings of a service.
    ///
    /// # Errors
    /// [`Error::Refused`] if the service does not exist.
    pub async fn update_service(&self, service: &ServiceKey, record: &ServiceRecord) -> Result<(), Error> {
        self.write_service(Method::PUT, service, record, None).await
    }

    /// Creates a service or replaces its settings, with the expression of its label selector.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn save_service(
        &self,
        service: &ServiceKey,
        record: &ServiceRecord,
        selector: Option<&str>,
    ) -> Result<(), Error> {
        match self.write_service(Method::POST, service, record, selector).await {
            // If it exists, it is refused.
            Err(Error::Refused { message: first, .. }) => {
                let mut updated = self.write_service(Method::PUT, service, record, selector).await;
                if let Err(Error::Refused { message, .. }) = &mut updated {
                    *message = format!("{first}: {message}");
                }
                updated
            }
            created => created,
        }
    }

    /// Returns the expression of the label selector of a service, if it has one.
    ///
    /// # Errors
    /// [`Error::Refused`]: the service does not exist.
    pub async fn service_selector(&self, service: &ServiceKey) -> Result<Option<String>, Error> {
        let detail: serde_json::Value = self.get(SERVICE, &service_parameters(service)).await?.json()?;
        Ok(detail["selector"]["expression"].as_str().map(str::to_owned))
    }

    async fn write_service(
        &self,
        method: Method,
        service: &ServiceKey,
        record: &ServiceRecord,
        selector: Option<&str>,
    ) -> Result<(), Error> {
        let mut parameters = service_parameters(service);
        let selector = selector.map(|expression| serde_json::json!({"type": "label", "expression": expression}));
        parameters.extend(selector.map(|selector| ("selector", selector.to_string())));
        parameters.push(("protectThreshold", record.protect_threshold.to_string()));
        parameters.push(("metadata", metadata_json(&record.metadata)));
        let answer = self.call(method, SERVICE, &parameters, Repeat::IfNotDone).await?;
        expect_ok(&answer)
    }

    /// Deletes a service.
    ///
    /// # Errors
    /// [`Error::Refused`] if the service has instances, or does not exist.
    pub async fn delete_service(&self, service: &ServiceKey) -> Result<(), Error> {
        let answer = self
            .call(Method::DELETE, SERVICE, &service_parameters(service), Repeat::IfNotDone)
            .await?;
        expect_ok(&answer)
    }
}

pub(crate) fn comma_separated(clusters: &[ClusterName]) -> String {
    clusters.iter().map(ClusterName::as_str).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_fields_of_a_list_are_ignored() {
        let json = r#"{"name":"G@@s","groupName":"G","clusters":"a,b","cacheMillis":10000,"lastRefTime":1700000000000,
            "checksum":"","allIPs":false,"hosts":[{"instanceId":"x","ip":"10.0.0.1","port":80,"weight":2.5,"healthy":false,
            "enabled":true,"ephemeral":true,"clusterName":"a","serviceName":"G@@s","metadata":{"k":"v"},"marked":false}]}"#;
        let listed: ServiceInfo = serde_json::from_str(json).unwrap();
        assert_eq!((listed.name.as_str(), listed.clusters.as_str()), ("G@@s", "a,b"));
        let listed = listed.into_listed().unwrap();
        let instance = &listed.instances[0];
        assert_eq!(instance.key.to_string(), "10.0.0.1:80");
        assert_eq!((instance.weight.get(), instance.healthy), (2.5, false));
        assert_eq!(instance.metadata.get("k"), Some("v"));
        assert_eq!(
            (listed.stamp_ms, listed.cache),
            (1_700_000_000_000, Duration::from_secs(10))
        );
    }

    #[test]
    fn an_unknown_service_without_a_stamp_is_an_empty_list() {
        let listed: ServiceInfo =
            serde_json::from_str(r#"{"name":"G@@s","clusters":"","cacheMillis":3000,"hosts":[]}"#).unwrap();
        assert_eq!(listed.into_listed().unwrap().instances, vec![]);
    }

    #[test]
    fn a_list_with_an_impossible_instance_is_an_error_not_a_shorter_list() {
        let json = r#"{"name":"G@@s","hosts":[{"ip":"a b","port":80,"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true}]}"#;
        let listed: ServiceInfo = serde_json::from_str(json).unwrap();
        assert!(listed.into_listed().is_err());
    }
}
