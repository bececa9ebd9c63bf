//! Answers that only wrap a list or a number. The client library returns their content.

use crate::answers::{AccessEvent, InstanceDetail, MemberSubscribers, OAuthClient};
use serde::{Deserialize, Serialize};

/// The change is made.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Done {
    /// Always true.
    pub ok: bool,
}

/// The answer to a change that has no other result.
pub const DONE: Done = Done { ok: true };

/// The result of a transfer of the leadership.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NewLeader {
    /// The id of the member.
    pub leader: u64,
}

/// The result of a finished upgrade.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NewLevel {
    /// The feature level of the cluster.
    pub level: u32,
}

/// The instances of a service.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Instances {
    /// Also those that are disabled.
    pub instances: Vec<InstanceDetail>,
}

/// The subscribers of a service.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Subscribers {
    /// One row for each member.
    pub members: Vec<MemberSubscribers>,
}

/// The events of access control on one node.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AccessEvents {
    /// The newest first.
    pub events: Vec<AccessEvent>,
}

/// The OAuth2 clients.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OAuthClients {
    /// All of them.
    pub clients: Vec<OAuthClient>,
}
