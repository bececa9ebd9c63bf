//! The requests and answers about configurations.

#![allow(missing_docs, reason = "fields whose names say everything have no comment")]

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most configurations of one import request, and of one page.
pub const BATCH_MAX: usize = 1_000;

/// The content of a configuration and its details. In a write, a detail that is absent keeps its value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ConfigValue {
    /// Empty in lists without contents.
    pub content: String,
    /// text, json, yaml, properties, xml, html or toml.
    pub format: Option<String>,
    pub app: Option<String>,
    pub description: Option<String>,
    /// Separated by commas.
    pub tags: Option<String>,
    pub usage: Option<String>,
    pub effect: Option<String>,
    pub schema: Option<String>,
    /// The encrypted key with which a client has encrypted the content.
    pub data_key: Option<String>,
}

/// A configuration to import.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ConfigItem {
    pub namespace: String,
    pub group: String,
    pub id: String,
    pub value: ConfigValue,
}

/// One version of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ConfigVersion {
    pub group: String,
    pub id: String,
    /// Counts the writes of this configuration.
    pub version: u64,
    /// For a write that must not replace any other version.
    pub revision: u64,
    pub md5: String,
    pub bytes: u64,
    pub modified_ms: u64,
    /// Empty if unknown.
    pub author: String,
    /// Null for the main content.
    pub gray: Option<GrayRelease>,
    pub value: ConfigValue,
}

/// Says which clients get a gray version.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct GrayRelease {
    pub name: String,
    /// beta, tag, labels or share.
    pub rule: String,
    /// Addresses, a tag, conditions for labels, or a percentage.
    pub expression: String,
}

/// The versions of a configuration that clients get.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ServedConfig {
    /// Null if there is none.
    pub main: Option<ConfigVersion>,
    /// In the order in which their rules are tried.
    pub grays: Vec<ConfigVersion>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ConfigCounts {
    /// The number of configurations in each namespace that has any.
    pub namespaces: BTreeMap<String, u64>,
    /// The namespaces that have a history, also of deleted configurations.
    #[serde(default)]
    pub in_history: Vec<String>,
}

/// Some settings of `config_store` at the node that answers.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConfigLimits {
    pub content_bytes_max: u64,
    pub history_bytes_max: u64,
    /// The most that an import into a new namespace could replace now, so that the history keeps all of it.
    pub history_room: u64,
    /// The id of the cluster, by which an export knows where it is from. A new cluster has one before its first write.
    pub cluster: Option<String>,
    /// The setting `naming.relaxed_names`.
    pub relaxed_names: bool,
    /// Always true. The command line of the previous release reads it.
    pub level_allows_relaxed_names: bool,
}

/// The writes of a configuration with their notes.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "AnnotatedHistory")
)]
pub struct ConfigHistory {
    /// Always true. The command line of the previous release reads it.
    pub is_kept: bool,
    /// Whether the history has dropped older versions to make room.
    #[serde(default)]
    pub has_dropped_versions: bool,
    /// The newest first, without contents.
    pub writes: Vec<ConfigWrite>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(rename = "AnnotatedWrite")
)]
pub struct ConfigWrite {
    pub operation: ConfigOperation,
    pub is_current: bool,
    pub written: ConfigVersion,
    /// Empty if there is none.
    pub note: String,
    /// The name of the gray version that it has made the main content.
    pub promoted: Option<String>,
    /// The number of the version that it has published again.
    pub rolled_back_to: Option<u64>,
    /// For a current gray version, the number of the main content with which it began.
    pub base: Option<u64>,
    pub review: Option<ConfigReview>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ConfigOperation {
    Created,
    Updated,
    Removed,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ConfigClient {
    pub address: String,
    pub app: String,
    pub agent: String,
    pub member: u64,
    pub is_current: bool,
    /// The name of the gray version that it should get.
    pub gray: Option<String>,
}

/// What an import does with a configuration that exists and differs. With abort, it writes nothing at all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "lowercase")]
pub enum ImportPolicy {
    #[default]
    Abort,
    Skip,
    Overwrite,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ImportStep {
    /// NAMESPACE/GROUP/ID.
    pub key: String,
    pub effect: ImportEffect,
    /// Why it is invalid.
    pub reason: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ImportEffect {
    Create,
    Update,
    Unchanged,
    Skip,
    Conflict,
    Invalid,
}

/// The result of a publication.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConfigPublication {
    /// False if everything was as requested already.
    pub changed: bool,
    /// That of the published content.
    pub md5: String,
    /// Whether a promotion has kept changes of the main content.
    pub merged: bool,
    /// The gray versions whose clients do not get it.
    pub overridden_by: Vec<GrayRelease>,
    /// The id of the proposal, if the change was proposed and would change anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<String>,
}

/// The result of a deletion, of a new share, or of the end of a gray version.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConfigOutcome {
    /// False if everything was as requested already.
    pub changed: bool,
    /// The id of the proposal, if the change was proposed and would change anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<String>,
}

/// Why a write was allowed in spite of a protection, or which proposal it has published.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConfigReview {
    /// approved, draft, emergency, exempt, undo, site_copy or nacos_copy.
    pub kind: String,
    pub proposal: Option<String>,
    /// Who has approved the proposal, or published the draft.
    pub by: Option<String>,
    /// The reason of an emergency.
    pub reason: Option<String>,
}

/// A page of configurations with their gray versions.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConfigListing {
    pub total: u64,
    /// Sorted by group and id.
    pub configs: Vec<ListedConfig>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ListedConfig {
    #[serde(flatten)]
    pub main: ConfigVersion,
    /// Its gray versions, in the order in which their rules are tried.
    pub grays: Vec<GrayRelease>,
}

impl ListedConfig {
    pub fn new(main: ConfigVersion, grays: Vec<GrayRelease>) -> Self {
        Self { main, grays }
    }
}

/// Which clients have one version of a configuration, and why others do not get it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct VersionDelivery {
    /// The number of clients that listen.
    pub total: u64,
    /// The number of those that have the version that they should get.
    pub current: u64,
    /// The outdated ones first.
    pub clients: Vec<ConfigClient>,
    /// The ids of the members whose clients are unknown, each with the reason.
    pub unreachable: BTreeMap<String, String>,
    /// That of the version, or empty if it does not exist.
    pub md5: String,
    /// The number of clients that have its content.
    pub having: u64,
    /// The gray versions with another content whose rules are tried first.
    pub overrides: Vec<GrayOverride>,
    /// The other sites that may follow it. Their clients are not counted.
    pub sites: Vec<String>,
    /// Whether a Nacos is linked. Its clients are not counted.
    pub has_linked_nacos: bool,
}

/// A gray version that keeps clients from another version.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct GrayOverride {
    pub gray: GrayRelease,
    /// The number of these clients that listen.
    pub total: u64,
    /// The first of them, each as address and application.
    pub clients: Vec<String>,
}

impl GrayOverride {
    pub fn new(gray: GrayRelease, total: u64, clients: Vec<String>) -> Self {
        Self { gray, total, clients }
    }
}

/// The plan of an import, with the gray versions that keep clients from it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ImportReport {
    /// One for each configuration, in the order of the request. Nothing is written if one is a conflict or invalid.
    pub steps: Vec<ImportStep>,
    /// For each key, the gray versions that it has before the import. Their clients get the import only if they are ended.
    pub grays: BTreeMap<String, Vec<GrayRelease>>,
    /// The room in the history that the replaced versions need.
    pub history_bytes: u64,
    /// For each key, the revision with which the plan has compared; 0 if there is none.
    pub revisions: BTreeMap<String, u64>,
    /// The id of the proposal, if the change was proposed and would change anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<String>,
}

/// What the promotion of a gray version would publish.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PromotionPlan {
    /// The new main content. With an obstacle, it is the gray version as it is.
    pub content: String,
    /// Whether it keeps changes of the main content.
    pub merged: bool,
    /// Why the promotion must be forced.
    pub obstacle: Option<String>,
    pub gray_revision: u64,
    /// 0 if there is no main content.
    pub main_revision: u64,
}

impl From<muster_model::ConfigDraft> for ConfigValue {
    fn from(draft: muster_model::ConfigDraft) -> Self {
        Self {
            content: draft.content,
            format: draft.format,
            app: draft.app,
            description: draft.description,
            tags: draft.tags,
            usage: draft.usage,
            effect: draft.effect,
            schema: draft.schema,
            data_key: draft.data_key,
        }
    }
}

impl From<ConfigValue> for muster_model::ConfigDraft {
    fn from(value: ConfigValue) -> Self {
        Self {
            content: value.content,
            format: value.format,
            app: value.app,
            description: value.description,
            tags: value.tags,
            usage: value.usage,
            effect: value.effect,
            schema: value.schema,
            data_key: value.data_key,
            author: None,
        }
    }
}

impl ConfigItem {
    pub fn new(key: &muster_model::ConfigKey, value: ConfigValue) -> Self {
        Self {
            namespace: key.namespace.to_string(),
            group: key.group.to_string(),
            id: key.id.to_string(),
            value,
        }
    }
}
