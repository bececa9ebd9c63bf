//! The answers of muster's own HTTP API.

#![allow(missing_docs, reason = "docs/reference/admin-answers.md explains the fields")]

pub use crate::spread::Tolerance;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The state of the cluster as one node sees it.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "Cluster"))]
pub struct ClusterStatus {
    pub local: u64,
    pub version: String,
    pub standalone: bool,
    pub ready: bool,
    pub reasons: Vec<String>,
    #[cfg_attr(feature = "schema", schemars(extend("enum" = ["leader", "follower", "candidate", "learner", "stopped"])))]
    pub role: String,
    pub term: u64,
    pub leader: Option<u64>,
    pub initialized: bool,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    pub quorum_silent_ms: Option<u64>,
    pub fatal: Option<String>,
    pub feature_level: Option<FeatureLevel>,
    pub faults: Vec<Fault>,
    pub quorum: bool,
    pub epoch: u64,
    pub digest: String,
    pub services: u64,
    pub ephemeral_instances: u64,
    pub persistent_instances: u64,
    pub responsible_instances: u64,
    pub held_instances: u64,
    pub subscriptions: u64,
    pub members: Vec<MemberStatus>,
}

/// A fault of the machine of a node, or of its link to another member.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Fault {
    /// As in the metric `muster_raft_faults`.
    pub cause: String,
    /// The member at the other end of the link.
    pub peer: Option<u64>,
    /// What is wrong, and what to check.
    pub text: String,
}

/// Which commands the cluster uses, and so which programs its members can run.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FeatureLevel {
    /// The level of the cluster.
    pub cluster: u32,
    /// The highest level that the node knows.
    pub known: u32,
    /// The members that do not know the level of the cluster, and get no changes. Only the leader knows them.
    pub outdated_members: Vec<u64>,
}

/// One member as that node sees it.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MemberStatus {
    pub id: u64,
    pub client_address: String,
    pub peer_address: String,
    #[cfg_attr(feature = "schema", schemars(extend("enum" = ["leader", "follower", "candidate", "learner", "stopped", "unknown"])))]
    pub role: String,
    pub voter: bool,
    pub alive: bool,
    pub ready: bool,
    pub last_seen_ms: Option<u64>,
    pub skew_ms: Option<i64>,
    pub matched_index: Option<u64>,
    pub version: Option<String>,
    pub reasons: Vec<String>,
    pub applied_index: Option<u64>,
    pub lag: Option<u64>,
    pub ping_error: Option<String>,
    /// The fingerprint of the key of its data folder, or `none`. Null if the member does not tell.
    pub storage_key: Option<String>,
    /// What an operator has to do for the encryption of its data folder.
    pub storage_warnings: Vec<String>,
    /// Its open gRPC connections. Null if the member does not tell.
    pub connections: Option<u64>,
}

impl MemberStatus {
    /// Whether the member is known to encrypt its data folder.
    pub fn encrypts(&self) -> bool {
        self.storage_key.as_ref().is_some_and(|key| key != "none")
    }
}

/// One page of a list of services.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "OperatorServices")
)]
pub struct ServicePage {
    pub namespace: String,
    pub total: u64,
    pub page: u64,
    pub page_size: u64,
    pub services: Vec<ServiceSummary>,
}

/// A service in a list.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "OperatorServiceRow")
)]
pub struct ServiceSummary {
    pub namespace: String,
    pub group: String,
    pub name: String,
    pub instances: u64,
    pub healthy: u64,
    pub enabled: u64,
    pub ephemeral: u64,
    pub persistent: u64,
    pub protected: bool,
    pub disabled_since_ms: Option<u64>,
    /// Whether it has a threshold, metadata, a selector or settings of clusters. A node of 0.7.0 does not tell.
    pub has_settings: Option<bool>,
}

/// A namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamespaceRow {
    /// Its id, with which clients name it.
    pub id: String,
    /// The name that consoles show.
    pub name: String,
    /// `None` if nobody has created the namespace. It exists because it contains a service, or is `public`.
    pub description: Option<String>,
}

/// The settings and instances of a service.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "OperatorService")
)]
pub struct ServiceDetail {
    pub namespace: String,
    pub group: String,
    pub name: String,
    pub revision: u64,
    pub stamp_ms: u64,
    pub protect_threshold: f64,
    pub protection: Protection,
    pub metadata: BTreeMap<String, String>,
    pub clusters: Vec<ClusterDetail>,
    pub instances: Vec<InstanceDetail>,
    pub subscribers: u64,
}

/// Whether clients see all instances of a service as healthy, because too few of them are.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Protection {
    pub http: bool,
    pub grpc: bool,
    pub reason: Option<String>,
}

/// A cluster of a service.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "OperatorCluster")
)]
pub struct ClusterDetail {
    pub name: String,
    pub checker: serde_json::Value,
    pub check_port: u16,
    pub use_instance_port: bool,
    pub metadata: BTreeMap<String, String>,
}

/// An instance with its true health. It may be disabled.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "OperatorInstance")
)]
pub struct InstanceDetail {
    pub ip: String,
    pub port: u16,
    pub cluster: String,
    #[cfg_attr(feature = "schema", schemars(extend("enum" = ["ephemeral", "persistent"])))]
    pub kind: String,
    pub weight: f64,
    pub enabled: bool,
    pub healthy: bool,
    pub metadata: BTreeMap<String, String>,
    pub edited: Option<EditedDetail>,
}

/// The last change of an instance by an operator.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EditedDetail {
    pub by: String,
    pub at_ms: u64,
    pub registered: RegisteredDetail,
}

/// What the client of a changed instance has registered.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegisteredDetail {
    pub weight: f64,
    pub enabled: bool,
    pub metadata: BTreeMap<String, String>,
}

/// The result of a change of instances.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EditedInstances {
    /// The changed instances as they are now, or as they would be.
    pub instances: Vec<InstanceDetail>,
    /// How many instances of the service get requests.
    pub serving: Serving,
}

/// The number of instances that clients send requests to.
#[derive(Clone, Copy, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Serving {
    pub before: u64,
    pub after: u64,
}

/// Whether clients use an instance, and why.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Explanation {
    pub instance: InstanceDetail,
    pub used: bool,
    pub reason: String,
    pub explanation: String,
    pub lease: Option<Lease>,
    pub failed_check: Option<FailedCheck>,
    pub members: Vec<AskedMember>,
}

/// The last health check of a persistent instance, if it has failed.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailedCheck {
    pub error: String,
    pub member: u64,
    pub ago_ms: u64,
}

/// What keeps an ephemeral instance listed.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Lease {
    pub idle_ms: u64,
    pub timeout_ms: u64,
    pub delete_ms: u64,
    pub connected_to: Option<u64>,
    pub held_ms: Option<u64>,
}

/// The instances at an address.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Found {
    /// The instances, in all namespaces.
    pub instances: Vec<FoundInstance>,
    /// Whether there are more.
    pub cut: bool,
    /// The other members. Instances that only a silent one knows are missing.
    pub members: Vec<AskedMember>,
}

/// An instance with its service.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FoundInstance {
    pub namespace: String,
    pub group: String,
    pub name: String,
    pub instance: InstanceDetail,
}

/// The subscribers of a service on one member.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "SubscribersOfMember")
)]
pub struct MemberSubscribers {
    pub id: u64,
    pub error: Option<String>,
    pub newest_ms: u64,
    pub shows: bool,
    pub cut: bool,
    pub subscribers: Vec<Subscriber>,
}

/// A subscriber, and the newest list that it has acknowledged.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "SubscriberStatus")
)]
pub struct Subscriber {
    pub address: String,
    pub app: String,
    pub agent: String,
    pub clusters: String,
    pub connected: bool,
    pub acked_ms: Option<u64>,
    pub failures: u32,
    pub last_push: Option<LastPush>,
}

impl Subscriber {
    /// From this many unacknowledged datagrams in a row, a subscriber depends on its polls. A single one may still be on its way.
    pub const POLLS_FROM_FAILURES: u32 = 2;

    /// Whether the subscriber does not acknowledge its UDP pushes, so that it sees a change only at its next poll.
    pub fn only_polls(&self) -> bool {
        !self.connected && self.failures >= Self::POLLS_FROM_FAILURES
    }
}

/// The newest list that was pushed to a subscriber.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LastPush {
    pub list_ms: u64,
    pub attempts: u32,
    pub sent_after_ms: Option<u64>,
    pub acked_after_ms: Option<u64>,
}

/// The latest changes of instances.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Changes {
    pub members: Vec<AskedMember>,
    pub known_since_ms: Option<u64>,
    pub changes: Vec<Change>,
}

/// A member that was asked, and why it did not answer.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AskedMember {
    pub id: u64,
    pub error: Option<String>,
}

/// A change of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "InstanceChange")
)]
pub struct Change {
    pub id: String,
    pub time_ms: u64,
    pub namespace: String,
    pub group: String,
    pub name: String,
    pub address: String,
    pub event: String,
    pub cause: String,
    pub by: Option<String>,
    pub source: Option<String>,
    pub told: Option<Told>,
}

/// How many subscribers have learned of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Told {
    pub subscribers: u64,
    pub confirmed: u64,
    pub slowest_ms: Option<u64>,
}

/// What a restored snapshot contains.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Restored {
    pub last_change_ms: u64,
    pub services: u64,
    pub instances: u64,
    pub switches: u64,
    pub records: BTreeMap<String, u64>,
}

/// A restore that runs, or that was interrupted. The cluster may have only a part of its backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct UnfinishedRestore {
    /// The time of the last change in the backup, which identifies it.
    pub last_change_ms: u64,
    pub begun_ms: u64,
    /// Whether it adds only what the cluster lacks.
    pub only_missing: bool,
}

/// Whether a node answers clients.
#[derive(Clone, Debug, Deserialize, Serialize, PartialEq, Eq)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Readiness {
    pub ready: bool,
    pub has_leader: bool,
    pub reasons: Vec<String>,
}

/// A successful login.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Login {
    /// Proves the login in later requests.
    #[serde(rename = "accessToken")]
    pub token: String,
    /// How long the token is valid, in seconds.
    #[serde(rename = "tokenTtl")]
    pub ttl_seconds: u64,
}

/// The first administrator.
#[derive(Clone, Deserialize, Serialize)]
pub struct FirstAdmin {
    /// Its name.
    pub username: String,
    /// Its password. The server does not tell it again.
    pub password: String,
}

/// A user of access control.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct User {
    /// The name.
    pub username: String,
    /// The names of its roles.
    pub roles: Vec<String>,
    /// Only for a person of the LDAP directory: the further roles from groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ldap_roles: Option<Vec<String>>,
}

/// The servers of the LDAP directory, as one node finds them.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct LdapServers {
    /// Empty if the node has no directory.
    pub servers: Vec<LdapServer>,
    /// The roles in the node's setting `ldap.roles` that do not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_roles: Vec<String>,
}

impl LdapServers {
    /// Creates it from its fields.
    pub fn new(servers: Vec<LdapServer>, unknown_roles: Vec<String>) -> Self {
        Self { servers, unknown_roles }
    }
}

/// A server of the LDAP directory.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct LdapServer {
    /// Its URL.
    pub url: String,
    /// Why it cannot serve logins as the settings say.
    pub problem: Option<String>,
}

impl LdapServer {
    /// Creates it from its fields.
    pub fn new(url: String, problem: Option<String>) -> Self {
        Self { url, problem }
    }
}

/// A role that a user has.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct RoleOfUser {
    /// The name of the role.
    pub role: String,
    /// The name of the user.
    pub username: String,
}

/// A permission that a role has.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub struct Permission {
    /// The name of the role.
    pub role: String,
    /// `namespace:group:naming/service`, where `*` stands for any text, or `cluster`.
    pub resource: String,
    /// `r`, `w` or `rw`.
    pub action: String,
}

/// An OAuth2 client.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "OAuthClientDetails")
)]
pub struct OAuthClient {
    /// Its id.
    pub client_id: String,
    /// The names of its roles.
    pub roles: Vec<String>,
    /// What its tokens can be limited to, separated by spaces.
    pub scope: String,
    /// The servers that its tokens are for, separated by spaces.
    pub audience: String,
    /// How long its access tokens are valid.
    pub token_seconds: u64,
    /// How it may get tokens.
    pub grant_types: Vec<String>,
    /// Where users go after they have logged in.
    pub redirect_uris: Vec<String>,
    /// Whether it has no secret.
    pub public: bool,
    /// Whether its access tokens are stored, and not JSON Web Tokens.
    pub opaque: bool,
    /// How long its refresh tokens are valid.
    pub refresh_seconds: u64,
    /// Whether each refresh token can be used once.
    pub rotates_refresh: bool,
    /// Its public keys, as a JSON Web Key Set. Empty: it has none.
    pub jwks: String,
    /// Names that other servers are told beside its roles. They allow nothing in the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub authorities: Vec<String>,
    /// Whether it may ask for any scope of other servers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_scope: bool,
}

/// A new secret of an OAuth2 client.
#[derive(Clone, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OAuthSecret {
    /// The id of the client.
    pub client_id: String,
    /// The secret. The server does not tell it again. There is none for a public client, for one with keys, and if it was chosen.
    pub client_secret: Option<String>,
}

/// What a member knows about itself.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MemberReport {
    pub status: ClusterStatus,
    /// In Prometheus's text format.
    pub metrics: String,
    /// Why a persistent write that changes nothing has failed at this member.
    pub write_error: Option<String>,
    pub details: Option<crate::details::NodeDetails>,
}

impl MemberReport {
    pub fn new(status: ClusterStatus, metrics: String, write_error: Option<String>) -> Self {
        Self {
            status,
            metrics,
            write_error,
            details: None,
        }
    }
}

/// Where a node keeps the token that creates the first administrator.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Bootstrap {
    /// The path on the machine of the node. Null if there is an administrator.
    pub file: Option<String>,
}

/// The sender of a request, as a node knows it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Identity {
    /// As in the audit, such as `user:ann` or `anonymous`.
    pub principal: String,
    pub is_admin: bool,
    /// The setting `access.mode` of the node.
    pub access_mode: String,
}

/// A change of accounts, or a refused request.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AccessEvent {
    pub time_ms: u64,
    pub first_time_ms: u64,
    pub count: u64,
    pub principal: String,
    pub source: Option<String>,
    pub action: String,
    pub resource: String,
    #[cfg_attr(feature = "schema", schemars(extend("enum" = ["done", "refused", "observed", "failed"])))]
    pub outcome: String,
    /// The member that has taken the request, and its number for the event.
    #[serde(default)]
    pub member: u64,
    #[serde(default)]
    pub number: u64,
}

/// The result of an import.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Imported {
    /// How many users were created.
    pub created: usize,
    /// The users that existed already. They stay as they were.
    pub existing: Vec<String>,
}
