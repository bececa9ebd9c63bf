//! The requests and answers about the migration from Nacos or Eureka.

#![allow(missing_docs, reason = "fields whose names say everything have no comment")]

use serde::{Deserialize, Serialize};

/// The most clients of one request to move them.
pub const MOVED_MAX: usize = 50;
/// The most names of one request to resolve differences.
pub const RESOLVED_MAX: usize = 100;

/// The Nacos cluster to link with.
#[derive(Clone, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NacosSource {
    /// one or more addresses of Nacos, separated by commas: host:port or https://host:port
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

impl MigrationPlan {
    /// How the notes end about what only muster has.
    pub const WRITTEN: &str = "only muster has it, so it is written to Nacos";
    /// How the notes end about a configuration that differs.
    pub const REPLACED: &str = "muster has another content, which Nacos's replaces";

    /// Whether the link would replace something in muster, or store something at Nacos.
    pub fn changes_data(&self) -> bool {
        self.notes
            .iter()
            .any(|note| note.ends_with(Self::WRITTEN) || note.ends_with(Self::REPLACED))
    }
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

/// How far the migration is, with what a person has to do.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MigrationReport {
    #[serde(flatten)]
    pub status: MigrationStatus,
    /// The differences that the link leaves alone until a person says which side is right.
    pub undecided: Vec<Undecided>,
    /// Why the clients of some Nacos servers are unknown. Each text names a server.
    pub unknown_servers: Vec<String>,
    /// Whether a server of Nacos answers, or is silent instead of refusing connections.
    pub may_run: bool,
    /// The number of people who log in to Nacos through LDAP, and cannot log in to muster because `ldap.url` is not set. The plan names them.
    pub ldap_users: usize,
    /// A sentence for each kind of data that muster cannot take over. Its clients need Nacos also when it is safe for all others.
    pub left_behind: Vec<String>,
    /// The conflicts that nobody has resolved yet. They are no reason to keep Nacos.
    pub conflicts: Vec<Conflict>,
    /// The age of the last comparison of all data.
    pub compared_ms_ago: Option<u64>,
    /// How many of the servers with unknown clients are also down for the other servers of Nacos.
    pub dead_servers: usize,
    /// Whether Nacos has the key of `access.unsafe_token_secret_file`, and so refuses the tokens that muster issues.
    pub has_unsafe_key: bool,
    /// A sentence for each thing that the link cannot see, so that a person has to check it.
    pub notes: Vec<String>,
}

impl MigrationReport {
    /// The number of users and roles that differ.
    pub fn accounts(&self) -> usize {
        self.undecided.iter().filter(|it| it.is_account()).count()
    }

    /// Why Nacos must not be switched off yet, apart from the [`accounts`](Self::accounts).
    pub fn missing(&self) -> Vec<Missing> {
        let mut all: Vec<_> = self.status.nacos.iter().flat_map(|link| link.missing.clone()).collect();
        for missing in all.iter_mut().filter(|it| it.kind == MissingKind::Configs) {
            missing.count = missing.count.saturating_sub(self.accounts());
        }
        all.retain(|missing| missing.count > 0);
        all
    }

    /// Says why Nacos must not be switched off yet, with those of the reasons that `counts` accepts.
    pub fn reasons(&self, counts: impl Fn(MissingKind) -> bool) -> Vec<String> {
        let text = |missing: Missing| match missing.kind {
            MissingKind::UnknownClients if !self.unknown_servers.is_empty() => {
                format!("{missing} ({})", self.unknown_servers.join("; "))
            }
            _ => missing.to_string(),
        };
        let missing = self.missing().into_iter().filter(|it| counts(it.kind));
        let accounts = Some(self.accounts()).filter(|count| *count > 0 && counts(MissingKind::Configs));
        let accounts = accounts.map(|count| format!("users and roles that differ: {count}"));
        missing.map(text).chain(accounts).collect()
    }
}

/// A difference that the link leaves alone, because copying it could destroy data.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Undecided {
    /// It begins with config/, beta/, instance/, settings/, user/ or role/. Only administrators see the rest for users and roles.
    pub name: String,
    /// It changes when one of the sides does.
    pub state: String,
    pub reason: String,
    /// Whether muster has it.
    pub in_muster: bool,
    /// Whether Nacos has it.
    pub at_nacos: bool,
}

impl Undecided {
    pub fn new(name: String, state: String, reason: String, [in_muster, at_nacos]: [bool; 2]) -> Self {
        Self {
            name,
            state,
            reason,
            in_muster,
            at_nacos,
        }
    }

    pub fn is_account(&self) -> bool {
        self.name.starts_with("user/") || self.name.starts_with("role/")
    }

    /// Says what happens if this side is kept.
    pub fn effect(&self, keep: Side) -> &'static str {
        let is_settings = self.name.starts_with("settings/");
        match (keep, self.in_muster, self.at_nacos) {
            (Side::Muster, ..) if self.is_account() || is_settings || self.name.starts_with("beta/") => "left as it is",
            _ if is_settings => "replaced in muster",
            (Side::Muster, false, _) => "deleted at Nacos",
            (Side::Muster, _, false) => "added at Nacos",
            (Side::Muster, ..) => "replaced at Nacos",
            (Side::Nacos, _, false) => "deleted in muster",
            (Side::Nacos, false, _) => "added in muster",
            (Side::Nacos, ..) => "replaced in muster",
        }
    }
}

/// Both sides have changed a configuration, and the change at Nacos has replaced that in muster.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "MigrationConflict")
)]
#[non_exhaustive]
pub struct Conflict {
    /// It begins with conflict/. Resolve it as an undecided difference, by keeping Nacos.
    pub name: String,
    pub state: String,
    /// namespace/group/id
    pub config: String,
    /// The replaced version in muster's history. It can be a removal.
    pub lost_version: u64,
}

impl Conflict {
    pub fn new(name: String, state: String, config: String, lost_version: u64) -> Self {
        Self {
            name,
            state,
            config,
            lost_version,
        }
    }
}

/// Both sides of a conflict, or of an undecided difference.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "MigrationDifference")
)]
#[non_exhaustive]
pub struct Difference {
    pub muster: SideState,
    pub nacos: SideState,
}

impl Difference {
    pub fn new(muster: SideState, nacos: SideState) -> Self {
        Self { muster, nacos }
    }
}

/// What one side has.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct SideState {
    /// Absent if this side lacks it.
    pub text: Option<String>,
    /// The time of the last change that this side has recorded, by its own clock.
    pub changed_ms: Option<u64>,
    /// The user and the address of that change. Empty if unknown.
    pub author: String,
}

impl SideState {
    pub fn new(text: Option<String>, (changed_ms, author): (Option<u64>, String)) -> Self {
        Self {
            text,
            changed_ms,
            author,
        }
    }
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

/// What is counted. `unread` are services and configurations, `unknown_clients` are servers whose clients cannot be listed, and
/// `configs` are configurations, users and roles.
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
