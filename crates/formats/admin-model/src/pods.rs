//! What a node knows about the pods of Kubernetes.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How the lists of one node follow pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PodsStatus {
    /// The setting `pods.mode`: off, observe or on.
    pub mode: String,
    /// The number of watched pods that have an address of their own.
    pub pods: u64,
    /// The namespaces of the setting `pods.namespaces`, each with the number of its pods.
    pub namespaces: BTreeMap<String, u64>,
    /// The setting `pods.service_namespaces`.
    #[serde(default)]
    pub service_namespaces: Vec<String>,
    /// Hashes of the ids of a few watched pods. Members that watch the same pods have some in common.
    #[serde(default)]
    pub sample: Vec<String>,
    /// A sentence for each watch that fails.
    pub problems: Vec<String>,
    /// A sentence for each sign of another Kubernetes with the same pod network.
    #[serde(default)]
    pub notes: Vec<String>,
    /// The instances whose pods take no calls, as far as the caller may read them.
    pub instances: Vec<PodInstance>,
    /// Whether there are more instances.
    pub cut: bool,
}

/// An instance whose pod takes no calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PodInstance {
    /// The namespace of its service.
    pub namespace: String,
    /// The group of its service.
    pub group: String,
    /// The name of its service.
    pub name: String,
    /// Its host and port.
    pub address: String,
    /// The pod, as NAMESPACE/NAME.
    pub pod: String,
    /// The state of the pod: not ready, terminating or gone.
    pub state: String,
    /// What follows: withheld, observed (it would be withheld), or kept (the service has no other instance).
    pub effect: String,
}
