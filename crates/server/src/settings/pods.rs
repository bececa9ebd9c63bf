//! The settings for lists that follow the pods of Kubernetes.

use super::section::section;
use anyhow::anyhow;
use muster_model::{NameError, NamespaceId};
use muster_pods::{Access, Config};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Each namespace needs a connection.
const NAMESPACES_MAX: usize = 100;

/// Whether the state of pods counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PodsMode {
    Off,
    Observe,
    On,
}

section! {
    /// Lists that follow the pods of [Kubernetes](../guide/kubernetes.md#deploy-without-failed-calls). Use the same on all nodes.
    PodsSettings {
        /// `on`: clients do not get an instance while its pod is not ready or is terminating. `observe`: `muster doctor` only shows
        /// such instances. `off`: the node does not connect to Kubernetes.
        mode: PodsMode = PodsMode::Off,
        /// A kubeconfig with a token or a client certificate, for a node outside of Kubernetes. Unset: the service account of the
        /// node's pod.
        kubeconfig: Option<PathBuf> = None,
        /// The namespaces of Kubernetes whose pods are watched. Empty: all.
        namespaces: Vec<String> = Vec::new(),
        /// The namespaces of muster whose applications run in the watched Kubernetes. Instances in other namespaces are never withheld.
        /// Set it if [another Kubernetes](pods.md#several-kubernetes-clusters) has the same pod network. Empty: all.
        service_namespaces: Vec<String> = Vec::new(),
    }
}

impl PodsSettings {
    pub(super) fn check(&self) -> Option<(&'static str, String)> {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let is_name = |name: &String| (1..=63).contains(&name.len()) && name.bytes().all(is_allowed);
        let is_right = self.namespaces.len() <= NAMESPACES_MAX && self.namespaces.iter().all(is_name);
        let rule = || format!("must be at most {NAMESPACES_MAX} names of lowercase letters, digits and -");
        if !is_right {
            return Some(("pods.namespaces", rule()));
        }
        let error = self.service_namespaces().err()?;
        Some(("pods.service_namespaces", error.to_string()))
    }

    fn service_namespaces(&self) -> Result<Vec<NamespaceId>, NameError> {
        let mut ids = self
            .service_namespaces
            .iter()
            .map(|id| NamespaceId::parse(id))
            .collect::<Result<Vec<_>, _>>()?;
        ids.sort();
        ids.dedup();
        Ok(ids)
    }

    /// Returns `None` if the mode is off.
    ///
    /// # Errors
    /// The kubeconfig is wrong, or there is none and the node has no service account.
    pub fn config(&self) -> anyhow::Result<Option<(Access, Config)>> {
        if self.mode == PodsMode::Off {
            return Ok(None);
        }
        let variable = |name| std::env::var_os(name).and_then(|value| value.into_string().ok());
        let server = variable("KUBERNETES_SERVICE_HOST").zip(variable("KUBERNETES_SERVICE_PORT"));
        let access = match (&self.kubeconfig, server) {
            (Some(path), _) => Access::from_kubeconfig(path).map_err(|error| anyhow!("pods.kubeconfig: {error}")),
            (None, Some((host, port))) => Access::in_pod(&host, &port).map_err(|error| anyhow!("pods.mode: {error}")),
            (None, None) => Err(anyhow!(
                "pods.mode needs pods.kubeconfig, because this node is not in a pod"
            )),
        };
        let mut namespaces = self.namespaces.clone();
        namespaces.sort();
        namespaces.dedup();
        let config = Config {
            namespaces,
            service_namespaces: self.service_namespaces()?,
            only_observes: self.mode == PodsMode::Observe,
        };
        Ok(Some((access?, config)))
    }
}
