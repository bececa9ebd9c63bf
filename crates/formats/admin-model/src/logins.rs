//! The running clients of users, and the state of their logins.

use crate::answers::AskedMember;
use serde::{Deserialize, Serialize};

/// The running clients that all members know.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Logins {
    /// Those with ended logins first, then those with old ones.
    pub clients: Vec<RunningClient>,
    /// Whether a member has more clients than it lists.
    pub cut: bool,
    /// When the last old password of the user ends, in milliseconds since the epoch. Absent if none is kept, or if no user was named.
    pub old_until_ms: Option<u64>,
    /// The other members. The clients of one that has not answered are missing.
    pub members: Vec<AskedMember>,
    /// Always empty. Programs of the previous release cannot read an answer without it.
    #[serde(default)]
    outdated_members: Vec<u64>,
}

impl Logins {
    /// Returns the clients whose login is in this state.
    pub fn in_state(&self, state: LoginState) -> impl Iterator<Item = &RunningClient> {
        self.clients.iter().filter(move |client| client.login == state)
    }
}

/// A gRPC connection, or an HTTP client that has sent a request in the last 90 s.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RunningClient {
    /// The state of its login.
    pub login: LoginState,
    /// The user that it has logged in as.
    pub user: String,
    /// The name of its application, as it reports it. Can be empty.
    pub app: String,
    /// Its address, as it reports it, or else as the member sees it.
    pub address: String,
    /// Its library and version.
    pub agent: String,
    /// Tells it from other clients.
    pub id: String,
    /// Whether it has a gRPC connection.
    pub connected: bool,
    /// When its login ends, if it is old. In milliseconds since the epoch.
    pub until_ms: Option<u64>,
}

/// The state of the login of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum LoginState {
    /// The requests of the client are refused, and it gets no pushes.
    Ended,
    /// The client has a password that was replaced, and is kept for a while.
    Old,
    /// The client has the current password.
    #[default]
    Current,
}

impl LoginState {
    /// The word for it in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            LoginState::Ended => "ended",
            LoginState::Old => "old",
            LoginState::Current => "current",
        }
    }
}
