//! The requests and answers about the migration from Nacos or Eureka.

#![allow(missing_docs, reason = "fields whose names say everything have no comment")]

use serde::{Deserialize, Serialize};

/// The most clients of one request to move them.
pub const MOVED_MAX: usize = 50;

/// The Nacos cluster to link with.
#[derive(Clone, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NacosSource {
    /// all servers of Nacos, separated by commas: host:port or https://host:port
    pub from: String,
    /// an administrator of Nacos, if it has logins
    pub user: Option<String>,
    /// the password of this user
    pub password: Option<String>,
    /// the context path of Nacos; /nacos if absent
    pub prefix: Option<String>,
    /// how long copies stay while Nacos does not answer; 60 if absent
    pub keep_minutes: Option<u32>,
}

/// One of the two linked registries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "lowercase")]
pub enum Side {
    Muster,
    Nacos,
}

impl Side {
    pub fn as_str(self) -> &'static str {
        match self {
            Side::Muster => "muster",
            Side::Nacos => "nacos",
        }
    }
}

/// What a Nacos cluster contains, and what to know before linking with it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MigrationPlan {
    pub version: String,
    pub namespaces: Vec<NacosNamespace>,
    pub clients: Vec<MigrationClient>,
    pub users: usize,
    pub permissions: usize,
    /// Whether each side accepts the tokens of the other one. Absent without a login at Nacos.
    pub shares_tokens: Option<bool>,
    /// What muster refuses or treats differently, with what helps.
    pub notes: Vec<String>,
    /// Why the link cannot start.
    pub obstacles: Vec<String>,
}

/// What a namespace of Nacos contains.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NacosNamespace {
    pub id: String,
    pub services: usize,
    pub instances: usize,
    pub configs: usize,
}

/// A gRPC connection, or a client that uses HTTP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MigrationClient {
    pub id: String,
    pub host: String,
    /// Empty if the client does not name its application.
    pub app: String,
    /// Name and version of its library. Empty for HTTP.
    pub library: String,
    /// Only a connection can be asked to move. HTTP clients move with their next request.
    pub is_connection: bool,
}

/// How far the migration is.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MigrationStatus {
    /// Absent if there is no link.
    pub nacos: Option<NacosLink>,
    /// The servers of the setting eureka.peers.
    pub eureka: Vec<EurekaPeer>,
}

/// The state of the link with Nacos.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NacosLink {
    pub servers: Vec<String>,
    /// Empty until Nacos has answered.
    pub version: String,
    /// The member that reads Nacos.
    pub member: u64,
    /// Why Nacos cannot be read.
    pub error: Option<String>,
    /// How long the oldest change has waited, or Nacos could not be read.
    pub delay_ms: u64,
    pub services: Vec<LinkedService>,
    pub configs: Vec<LinkedConfig>,
    pub clients_at_nacos: Vec<MigrationClient>,
    /// Only gRPC connections.
    pub clients_at_muster: Vec<MigrationClient>,
    /// Why Nacos must not be switched off yet. Empty if it is safe.
    pub missing: Vec<Missing>,
}

/// A reason to keep Nacos running.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Missing {
    pub kind: MissingKind,
    pub count: usize,
}

/// What is counted. `unread` are services and configurations, and `unknown_clients` are servers whose clients cannot be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "snake_case")]
pub enum MissingKind {
    Unreachable,
    Unread,
    Instances,
    Clients,
    UnknownClients,
    Services,
    Configs,
}

impl std::fmt::Display for Missing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let what = match self.kind {
            MissingKind::Unreachable => return f.write_str("Nacos cannot be read"),
            MissingKind::Unread => "services and configurations that are not read yet",
            MissingKind::Instances => "instances that are registered at Nacos",
            MissingKind::Clients => "clients that use Nacos",
            MissingKind::UnknownClients => "Nacos servers whose clients are unknown",
            MissingKind::Services => "services that differ",
            MissingKind::Configs => "configurations that differ",
        };
        write!(f, "{what}: {}", self.count)
    }
}

/// Whether both sides have the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "lowercase")]
pub enum Agreement {
    Differs,
    #[default]
    Unread,
    Copying,
    Equal,
}

impl Agreement {
    pub fn as_str(self) -> &'static str {
        match self {
            Agreement::Differs => "differs",
            Agreement::Unread => "unread",
            Agreement::Copying => "copying",
            Agreement::Equal => "equal",
        }
    }
}

/// A service on both sides.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LinkedService {
    /// namespace/group@@name
    pub name: String,
    pub state: Agreement,
    /// Ephemeral instances whose clients use Nacos.
    pub at_nacos: usize,
    /// Ephemeral instances whose clients use muster.
    pub at_muster: usize,
    pub persistent: usize,
    /// What differs.
    pub note: Option<String>,
}

/// A configuration on both sides.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LinkedConfig {
    /// namespace/group/id
    pub name: String,
    pub state: Agreement,
    /// What differs.
    pub note: Option<String>,
    /// Both sides have changed it, and Nacos has won against this version. It is in the history.
    pub lost_version: Option<u64>,
}

/// An Eureka server that the cluster replaces.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EurekaPeer {
    pub url: String,
    /// Instances whose clients use Eureka servers. Absent unless it replicates.
    pub received: Option<usize>,
    /// Instances whose clients use muster.
    pub sent: Option<usize>,
    /// Its address leads to muster.
    pub is_replaced: bool,
    pub error: Option<String>,
}

/// The result of asking clients to move.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct MovedClients {
    pub moved: usize,
    /// Clients that have kept their connection.
    pub ignored: Vec<MigrationClient>,
    /// Clients that have connected to the same side again.
    pub returned: Vec<MigrationClient>,
}
