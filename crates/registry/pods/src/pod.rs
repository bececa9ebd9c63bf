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

    /// Returns `None` for a pod without an address of its own. A finished pod still shows the one that it had.
    pub fn pod(&self) -> Option<Pod> {
        let Self { metadata, spec, status } = self;
        let addresses = status.addresses.iter().filter_map(|it| it.ip.parse().ok());
        let addresses: Box<[IpAddr]> = addresses.map(|it: IpAddr| it.to_canonical()).collect();
        if addresses.is_empty() || spec.host_network || matches!(&*status.phase, "Succeeded" | "Failed") {
            return None;
        }
        let condition = |name: &str| status.conditions.iter().find(|it| it.r#type == name);
        let is_ready = condition("Ready").is_some_and(|it| it.status == "True");
        let changed = seconds(condition("Ready").and_then(|it| it.last_transition_time.as_ref()));
        // Not from what this node has seen, so that a node that has just started judges as the others do.
        let started = seconds(status.start_time.as_ref());
        let was_ready = is_ready
            || changed
                .zip(started)
                .is_some_and(|(at, start)| at > start + FIRST_STATUS_SECONDS);
        // The control plane deletes the pods of a machine that it cannot reach.
        let is_given_up = condition("DisruptionTarget").is_some_and(|it| it.reason == "DeletionByTaintManager");
        let is_deleted = metadata.deletion_timestamp.is_some();
        let state = match (is_deleted, is_ready) {
            (true, _) => Some(PodState::Terminating),
            (false, false) => Some(PodState::NotReady),
            (false, true) => None,
        };
        Some(Pod {
            id: self.id(),
            name: format!("{}/{}", metadata.namespace, metadata.name).into(),
            addresses,
            created_seconds: seconds(metadata.creation_timestamp.as_ref()).unwrap_or(0),
            state,
            period: hash((&metadata.uid, state, changed.filter(|_| !is_deleted))),
            may_serve: was_ready && (!is_deleted || is_given_up),
            is_exempt: metadata.annotations.follow.as_deref() == Some("false"),
        })
    }
}
