//! [`Instance`] describes what a program registers.

use crate::service_info::HostInfo;
use muster_calls::Endpoint;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An instance of a service, as it is registered.
///
/// ```
/// use muster_sdk::Instance;
///
/// let instance = Instance::new("10.0.0.7", 8080).with_weight(2.0).with_metadata("version", "1.4");
/// ```
#[derive(Clone, PartialEq, Debug)]
pub struct Instance {
    /// `None`: the address that this machine uses for connections to the server.
    host: Option<String>,
    port: u16,
    cluster: String,
    weight: f64,
    pub(super) enabled: bool,
    metadata: BTreeMap<String, String>,
}

impl Instance {
    /// Returns an instance with weight 1 in the cluster `DEFAULT`. `host` is an IP address or a host name.
    pub fn new(host: impl Into<String>, port: u16) -> Self {
        Self {
            host: Some(host.into()),
            ..Self::local(port)
        }
    }

    /// Returns an instance on this machine. Its host is the address that this machine uses for connections to the server.
    pub fn local(port: u16) -> Self {
        Self {
            host: None,
            port,
            cluster: "DEFAULT".to_owned(),
            weight: 1.0,
            enabled: true,
            metadata: BTreeMap::new(),
        }
    }

    /// Sets the share of calls, relative to the other instances. 0 means no calls.
    #[must_use]
    pub fn with_weight(self, weight: f64) -> Self {
        Self { weight, ..self }
    }

    /// Sets the instance's cluster name, which Nacos uses for zones.
    #[must_use]
    pub fn with_cluster(self, cluster: impl Into<String>) -> Self {
        Self {
            cluster: cluster.into(),
            ..self
        }
    }

    /// Adds a key and its value to the metadata.
    #[must_use]
    pub fn with_metadata(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.metadata.insert(key.into(), value.into());
        self
    }

    /// Adds a pair of metadata, unless the key has a value.
    pub(super) fn add_default(&mut self, key: &str, value: &str) {
        self.metadata.entry(key.to_owned()).or_insert_with(|| value.to_owned());
    }

    /// The address that servers know. `local` is that of this machine.
    pub(super) fn address(&self, local: &str) -> (String, u16) {
        let host = self.host.as_deref().unwrap_or(local);
        (host.to_owned(), self.port)
    }

    pub(super) fn info(&self, local: &str) -> HostInfo {
        let (ip, port) = self.address(local);
        HostInfo {
            ip,
            port,
            weight: self.weight,
            healthy: true,
            enabled: self.enabled,
            ephemeral: true,
            cluster_name: Some(self.cluster.clone()),
            metadata: Some(self.metadata.clone()),
        }
    }
}

/// Converts a list of a server. Instances that are disabled are left out, because nobody may call them.
pub(super) fn endpoints(hosts: Vec<HostInfo>) -> Arc<[Endpoint]> {
    let endpoint = |host: HostInfo| {
        let mut endpoint = Endpoint::new(host.ip, host.port);
        endpoint.weight = host.weight;
        endpoint.healthy = host.healthy;
        endpoint.metadata = Arc::new(host.metadata.unwrap_or_default());
        if let Some(cluster) = host.cluster_name {
            endpoint.cluster = cluster;
        }
        endpoint
    };
    hosts.into_iter().filter(|host| host.enabled).map(endpoint).collect()
}

/// The inverse of [`endpoints`], for files.
pub(super) fn hosts(endpoints: &[Endpoint]) -> Vec<HostInfo> {
    let host = |endpoint: &Endpoint| HostInfo {
        ip: endpoint.host.clone(),
        port: endpoint.port,
        weight: endpoint.weight,
        healthy: endpoint.healthy,
        enabled: true,
        ephemeral: true,
        cluster_name: Some(endpoint.cluster.clone()),
        metadata: Some(endpoint.metadata.as_ref().clone()),
    };
    endpoints.iter().map(host).collect()
}
