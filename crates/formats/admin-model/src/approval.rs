//! The answers about protections and proposals.

#![allow(missing_docs, reason = "fields whose names say everything have no comment")]

use crate::configs::{ConfigValue, GrayRelease};
use serde::{Deserialize, Serialize};

/// Lets configurations change only by approved proposals.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConfigProtection {
    /// NAMESPACE:GROUP:config/ID, in which * is any text.
    pub pattern: String,
    /// The role that approves.
    pub reviewers: String,
    /// The roles that write without a proposal.
    pub exempt: Vec<String>,
    /// Whether nobody has the reviewers' role any more.
    pub lacks_reviewers: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProtectionList {
    /// Sorted by pattern.
    pub protections: Vec<ConfigProtection>,
    /// Whether a Nacos is linked. Its changes arrive without a review.
    pub is_linked: bool,
}

/// What a protection affects.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProtectionPlan {
    /// The number of configurations that match now.
    pub configs: u64,
    /// Who has written them in the last 30 days, the latest first. At most 100.
    pub writers: Vec<RecentWriter>,
    /// The earlier protection with the same pattern.
    pub replaces: Option<ConfigProtection>,
    /// A sentence for each way around it that stays open.
    pub gaps: Vec<String>,
    /// Whether a Nacos is linked. Its changes arrive without a review.
    pub is_linked: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RecentWriter {
    /// Empty if unknown.
    pub author: String,
    pub writes: u64,
    pub last_ms: u64,
    /// The address of the last write.
    pub last_source: String,
    /// NAMESPACE/GROUP/ID of the last write.
    pub last_key: String,
}

/// A proposal without contents.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Proposal {
    pub id: String,
    /// open, outdated, approved, rejected or withdrawn.
    pub state: String,
    pub author: String,
    /// The author's address.
    pub source: String,
    pub note: String,
    pub created_ms: u64,
    /// NAMESPACE/GROUP/ID of each configuration.
    pub keys: Vec<String>,
    /// A reviewer needs all these roles. Empty for a draft, which each writer may publish.
    pub reviewers: Vec<String>,
    /// The configuration whose change has made it outdated.
    pub outdated_by: Option<String>,
    pub end: Option<ProposalEnd>,
}

/// Who has approved, rejected or withdrawn a proposal.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProposalEnd {
    pub by: String,
    pub note: String,
    pub at_ms: u64,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProposalList {
    /// The newest first.
    pub proposals: Vec<Proposal>,
}

/// A proposal with its contents, which are not masked.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProposalDetail {
    pub proposal: Proposal,
    pub changes: Vec<ProposedChange>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProposedChange {
    /// NAMESPACE/GROUP/ID.
    pub key: String,
    /// Null for the main content.
    pub gray: Option<GrayRelease>,
    /// The rule that the gray version had. Null if it is new.
    pub gray_before: Option<GrayRelease>,
    /// The version that is replaced. For a gray version without a lasting approval, the main content.
    pub before: Option<ConfigValue>,
    /// Whether before is null because the history has dropped it.
    pub is_before_lost: bool,
    /// Null ends the gray version, or deletes the configuration with its gray versions.
    pub after: Option<ConfigValue>,
    /// A sentence for each effect that the difference does not show.
    pub cautions: Vec<String>,
}

/// Says whether a protection would refuse a write of this caller.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ProtectionVerdict {
    pub needs_proposal: bool,
}
