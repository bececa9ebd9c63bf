//! The calls of Nacos 1.x clients.

use crate::http::{Answer, Http};
use anyhow::Context;
use hyper::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const INSTANCE: &str = "/nacos/v1/ns/instance";

/// An instance as a client registers it.
#[derive(Clone, Debug)]
pub struct Spec {
    pub service: String,
    pub ip: String,
    pub port: u16,
    pub ephemeral: bool,
    /// JSON text. Empty: no metadata.
    pub metadata: String,
}

impl Spec {
    /// Returns an ephemeral instance.
    pub fn ephemeral(service: &str, ip: &str, port: u16) -> Self {
        Self {
            service: service.to_owned(),
            ip: ip.to_owned(),
            port,
            ephemeral: true,
            metadata: String::new(),
        }
    }

    /// Returns a persistent instance.
    pub fn persistent(service: &str, ip: &str, port: u16) -> Self {
        Self {
            ephemeral: false,
            ..Self::ephemeral(service, ip, port)
        }
    }

    /// Sets the times of the lease, so that a test does not have to wait for 30 s.
    pub fn with_lease_ms(mut self, interval: u32, timeout: u32, delete: u32) -> Self {
        self.metadata = json!({
            "preserved.heart.beat.interval": interval.to_string(),
            "preserved.heart.beat.timeout": timeout.to_string(),
            "preserved.ip.delete.timeout": delete.to_string(),
        })
        .to_string();
        self
    }

    /// Sets a lease that outlasts every wait, so that its end cannot hide a lost deregistration. The beat interval is the default.
    #[must_use]
    pub fn with_lasting_lease(self) -> Self {
        self.with_lease_ms(5_000, 3_600_000, 3_600_000)
    }

    /// `ip:port`.
    pub fn address(&self) -> String {
        format!("{}:{}", self.ip, self.port)
    }

    fn call<T>(&self, call: impl FnOnce(&[(&str, &str)]) -> T) -> T {
        let port = self.port.to_string();
        let mut parameters = vec![
            ("serviceName", self.service.as_str()),
            ("ip", self.ip.as_str()),
            ("port", port.as_str()),
            ("ephemeral", if self.ephemeral { "true" } else { "false" }),
        ];
        if !self.metadata.is_empty() {
            parameters.push(("metadata", self.metadata.as_str()));
        }
        call(&parameters)
    }
}

/// A list as a client sees it.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    /// `ip:port` of each instance.
    pub all: BTreeSet<String>,
    /// The healthy ones.
    pub healthy: BTreeSet<String>,
    pub last_ref_time: u64,
}

impl Listed {
    /// Reads the JSON of a list, from an answer or a datagram.
    ///
    /// # Errors
    /// Fails if it is not a list.
    pub fn parse(json: &Value) -> anyhow::Result<Self> {
        let mut listed = Self {
            last_ref_time: json["lastRefTime"].as_u64().unwrap_or(0),
            ..Self::default()
        };
        for host in json["hosts"]
            .as_array()
            .with_context(|| format!("no hosts in {json}"))?
        {
            let address = format!("{}:{}", host["ip"].as_str().context("ip")?, host["port"]);
            if host["healthy"].as_bool().context("healthy")? {
                listed.healthy.insert(address.clone());
            }
            listed.all.insert(address);
        }
        Ok(listed)
    }
}

/// A client that makes the calls of 1.x clients at one node.
#[derive(Clone, Debug)]
pub struct V1 {
    http: Http,
    address: String,
}

impl V1 {
    pub fn new(http: Http, address: String) -> Self {
        Self { http, address }
    }

    /// # Errors
    /// Fails if there is no answer. A refusal is an answer.
    pub async fn register(&self, spec: &Spec) -> anyhow::Result<Answer> {
        spec.call(|parameters| self.owned(Method::POST, INSTANCE, parameters))
            .await
    }

    /// # Errors
    /// Fails if there is no answer. A refusal is an answer.
    pub async fn deregister(&self, spec: &Spec) -> anyhow::Result<Answer> {
        spec.call(|parameters| self.owned(Method::DELETE, INSTANCE, parameters))
            .await
    }

    /// Sends a full beat, which registers an instance that does not exist.
    ///
    /// # Errors
    /// Fails if there is no answer. A refusal is an answer.
    pub async fn beat(&self, spec: &Spec) -> anyhow::Result<Answer> {
        let metadata: Value = serde_json::from_str(&spec.metadata).unwrap_or_else(|_| json!({}));
        let beat = json!({
            "serviceName": format!("DEFAULT_GROUP@@{}", spec.service),
            "ip": spec.ip, "port": spec.port, "cluster": "DEFAULT", "weight": 1.0,
            "metadata": metadata, "scheduled": false,
        })
        .to_string();
        let service = format!("DEFAULT_GROUP@@{}", spec.service);
        let parameters = [("serviceName", service.as_str()), ("beat", beat.as_str())];
        self.owned(Method::PUT, "/nacos/v1/ns/instance/beat", &parameters).await
    }

    /// # Errors
    /// Fails if there is no answer, or if it is not a list.
    pub async fn list(&self, service: &str) -> anyhow::Result<Listed> {
        self.list_with(&[("serviceName", service)]).await
    }

    /// Queries the list, and subscribes to pushes to `ip:port`.
    ///
    /// # Errors
    /// Fails if there is no answer, or if it is not a list.
    pub async fn subscribe(&self, service: &str, ip: &str, port: u16) -> anyhow::Result<Listed> {
        let port = port.to_string();
        self.list_with(&[("serviceName", service), ("clientIP", ip), ("udpPort", &port)])
            .await
    }

    async fn list_with(&self, parameters: &[(&str, &str)]) -> anyhow::Result<Listed> {
        let answer = self
            .http
            .get(&self.address, "/nacos/v1/ns/instance/list", parameters)
            .await?;
        Listed::parse(&answer.ok()?.json()?)
    }

    fn owned(
        &self,
        method: Method,
        path: &'static str,
        parameters: &[(&str, &str)],
    ) -> impl Future<Output = anyhow::Result<Answer>> + Send + use<> {
        let parameters: Vec<_> = parameters
            .iter()
            .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
            .collect();
        let (http, address) = (self.http.clone(), self.address.clone());
        async move {
            let parameters: Vec<_> = parameters.iter().map(|(k, v)| (k.as_str(), v.as_str())).collect();
            http.call(method, &address, path, &parameters).await
        }
    }
}
