//! Registrations that nodes have refused.

use crate::answers::AskedMember;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The registrations that were refused in the last hour, and whose instances are not listed.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RefusedRegistrations {
    /// The newest first. Each member remembers 100, and 20 of one source.
    pub registrations: Vec<RefusedRegistration>,
    /// The other members.
    pub members: Vec<AskedMember>,
}

/// The last refusal of a registration. Its names are those that the client has sent, and can be invalid.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RefusedRegistration {
    /// The namespace of its service.
    pub namespace: String,
    /// The group of its service.
    pub group: String,
    /// The name of its service.
    pub name: String,
    /// The host and port of the instance.
    pub address: String,
    /// The IP address from which the request came.
    pub source: String,
    /// A sentence for people.
    pub reason: String,
    /// The time since the refusal.
    pub ago_ms: u64,
}

impl fmt::Display for RefusedRegistration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the registration of {} in {}/{}@@{}",
            self.address, self.namespace, self.group, self.name
        )?;
        write!(
            f,
            " by {} was refused {} s ago: {}",
            self.source,
            self.ago_ms / 1_000,
            self.reason
        )
    }
}
