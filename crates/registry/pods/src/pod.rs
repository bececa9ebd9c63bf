//! What is kept of a pod. Other fields are never parsed, because they can contain secrets.

use muster_naming::PodState;
use serde::Deserialize;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::net::IpAddr;
use std::sync::Arc;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The kubelet sets the start time and the first conditions together, and rounds both to seconds.
const FIRST_STATUS_SECONDS: i64 = 2;

/// A pod as the API server sends it.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct PodObject {
    pub(crate) metadata: Metadata,
    spec: Spec,
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    uid: String,
    namespace: String,
    name: String,
    pub(crate) resource_version: String,
    creation_timestamp: Option<String>,
    deletion_timestamp: Option<String>,
    annotations: Annotations,
}

#[derive(Default, Deserialize)]
struct Annotations {
    #[serde(rename = "muster/follow")]
    follow: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    host_network: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: String,
    start_time: Option<String>,
    #[serde(rename = "podIPs")]
    addresses: Vec<Address>,
    conditions: Vec<Condition>,
}

#[derive(Deserialize)]
struct Address {
    ip: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Condition {
    r#type: String,
    status: String,
    reason: String,
    last_transition_time: Option<String>,
}

/// A pod that runs, and has addresses of its own.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Pod {
    pub(crate) id: u64,
    pub(crate) name: Arc<str>,
    pub(crate) addresses: Box<[IpAddr]>,
    pub(crate) created_seconds: i64,
    /// `None` if it takes calls.
    pub(crate) state: Option<PodState>,
    /// See [`PodVerdict::period`](muster_naming::PodVerdict::period).
    pub(crate) period: u64,
    /// A terminating pod can be ready.
    pub(crate) is_ready: bool,
    /// Whether it has been ready, and nobody has asked it to stop. Then it may still serve although Kubernetes says otherwise.
    pub(crate) may_serve: bool,
    pub(crate) is_exempt: bool,
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

fn seconds(time: Option<&String>) -> Option<i64> {
    Some(OffsetDateTime::parse(time?, &Rfc3339).ok()?.unix_timestamp())
}

impl PodObject {
    pub fn id(&self) -> u64 {
        hash(&self.metadata.uid)
    }

    /// Returns `None` for a pod without an address of its own.
    pub fn pod(&self) -> Option<Pod> {
        let metadata = &self.metadata;
        let addresses = self.own_addresses();
        if addresses.is_empty() {
            return None;
        }
        let state = self.state();
        // A terminating pod stays in one period, whatever its probes say.
        let since = match state {
            Some(PodState::Terminating) => None,
            _ => self.status.readiness_changed(),
        };
        Some(Pod {
            id: self.id(),
            name: format!("{}/{}", metadata.namespace, metadata.name).into(),
            addresses,
            created_seconds: seconds(metadata.creation_timestamp.as_ref()).unwrap_or(0),
            state,
            period: hash((&metadata.uid, state, since)),
            is_ready: self.status.is_ready(),
            may_serve: self.may_serve(),
            is_exempt: metadata.annotations.follow.as_deref() == Some("false"),
        })
    }

    fn own_addresses(&self) -> Box<[IpAddr]> {
        // A finished pod still shows the address that it had.
        let is_finished = matches!(&*self.status.phase, "Succeeded" | "Failed");
        if is_finished || self.spec.host_network {
            return Box::default();
        }
        let parsed = self.status.addresses.iter().filter_map(|it| it.ip.parse().ok());
        parsed.map(|it: IpAddr| it.to_canonical()).collect()
    }

    fn is_deleted(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    fn state(&self) -> Option<PodState> {
        match (self.is_deleted(), self.status.is_ready()) {
            (true, _) => Some(PodState::Terminating),
            (false, false) => Some(PodState::NotReady),
            (false, true) => None,
        }
    }

    fn may_serve(&self) -> bool {
        let is_asked_to_stop = self.is_deleted() && !self.status.is_given_up();
        self.status.has_been_ready() && !is_asked_to_stop
    }
}

impl Status {
    fn condition(&self, name: &str) -> Option<&Condition> {
        self.conditions.iter().find(|it| it.r#type == name)
    }

    fn is_ready(&self) -> bool {
        self.condition("Ready").is_some_and(|it| it.status == "True")
    }

    /// In seconds since the Unix epoch.
    fn readiness_changed(&self) -> Option<i64> {
        seconds(self.condition("Ready")?.last_transition_time.as_ref())
    }

    /// From the times in the status, and not from what this node has seen, so that a node that has just started judges as the others do.
    fn has_been_ready(&self) -> bool {
        if self.is_ready() {
            return true;
        }
        // A pod starts as not ready. So if it has become not ready later, it was ready in between.
        match (self.readiness_changed(), seconds(self.start_time.as_ref())) {
            (Some(changed), Some(started)) => changed > started + FIRST_STATUS_SECONDS,
            _ => false,
        }
    }

    /// Whether the control plane has deleted the pod because it cannot reach its machine.
    fn is_given_up(&self) -> bool {
        let disruption = self.condition("DisruptionTarget");
        disruption.is_some_and(|it| it.reason == "DeletionByTaintManager")
    }
}
