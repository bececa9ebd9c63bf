//! What an operator wants to do with configurations, and the plan that a server makes of it.

#![allow(missing_docs, reason = "fields whose names say everything have no comment")]

use crate::configs::{ConfigValue, ConfigVersion, GrayRelease, ImportPolicy, PromotionPlan};
use serde::{Deserialize, Serialize};

/// The body of a request that plans or applies a change.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct PlanRequest<I> {
    pub intent: I,
    /// The `newest` of each step of the plan that the user has seen. Nothing is written if one has changed.
    #[serde(default)]
    pub planned: Vec<u64>,
}

/// Each `key` is `NAMESPACE/GROUP/ID`.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Intent {
    Publish {
        key: String,
        value: Box<ConfigValue>,
        gray: Option<GrayRelease>,
        /// That of the version that it replaces, or 0 if there must be none.
        revision: Option<u64>,
    },
    Import {
        items: Vec<ImportedItem>,
        #[serde(default)]
        policy: ImportPolicy,
        /// The namespace that the user has named, if the source has others too.
        only_namespace: Option<String>,
        /// The number of configurations in the source that could not be read.
        #[serde(default)]
        unreadable: usize,
    },
    Rollback {
        key: String,
        /// Without one, the last change is undone.
        version: Option<u64>,
        /// Makes that version the main content, although only the clients of a gray version had it.
        #[serde(default)]
        to_all: bool,
        /// Deletes the configuration if the last change has created it again.
        #[serde(default)]
        delete: bool,
    },
    Promote {
        key: String,
        gray: String,
    },
    Delete {
        keys: Vec<String>,
    },
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ImportedItem {
    pub key: String,
    pub value: ConfigValue,
    /// That of the version from which the content was made, or 0. To replace another one is a conflict.
    pub revision: Option<u64>,
    /// Keeps the item from replacing the changes of others. All items of a request have it, or none.
    pub file: Option<FolderFile>,
}

/// What the `.baseline` of a folder says about one file.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct FolderFile {
    /// The revision of the version that was exported from this configuration.
    pub exported: Option<u64>,
    pub is_edited: bool,
}

/// What a change does, or has done.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ChangePlan {
    /// One for each configuration, in the order of the request. Nothing is written if one is a conflict or invalid.
    pub steps: Vec<PlanStep>,
    /// What speaks against the change, unless the request has accepted it. Nothing is written while there is one.
    pub cautions: Vec<PlanCaution>,
    /// The room in the history that the versions need which an import replaces.
    pub history_bytes: u64,
    /// For a rollback, who gets what.
    pub rollback: Vec<VersionChange>,
    pub promotion: Option<PromotionPlan>,
    /// Whether the request has changed anything.
    pub written: bool,
    /// The id of the proposal, if the change was proposed and would change anything.
    pub proposal: Option<String>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PlanStep {
    /// NAMESPACE/GROUP/ID.
    pub key: String,
    pub effect: PlanEffect,
    /// Why it is invalid or outdated.
    pub reason: Option<String>,
    /// That of the main content, or 0 if there is none.
    pub revision: u64,
    /// The highest number in its history, or 0.
    pub newest: u64,
    /// The gray versions whose clients get the change only if they are ended.
    pub overridden_by: Vec<GrayRelease>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum PlanEffect {
    Create,
    Update,
    Delete,
    Unchanged,
    Skip,
    /// The file of a folder is older than the configuration. It is skipped.
    Outdated,
    Conflict,
    Invalid,
}

impl PlanEffect {
    pub fn writes(self) -> bool {
        matches!(self, Self::Create | Self::Update | Self::Delete)
    }

    /// Whether it keeps the whole plan from being written.
    pub fn refuses(self) -> bool {
        matches!(self, Self::Conflict | Self::Invalid)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PlanCaution {
    /// Null if it is about the whole change.
    pub key: Option<String>,
    pub text: String,
    /// The parameter that accepts it, such as noCheck.
    pub parameter: String,
}

/// A change of the main content or of one gray version.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct VersionChange {
    /// The name of the gray version. Null for the main content.
    pub gray: Option<String>,
    /// The version that is replaced, if there is one.
    pub from: Option<ConfigVersion>,
    /// The version that is published again. Null removes the other one.
    pub to: Option<ConfigVersion>,
}
