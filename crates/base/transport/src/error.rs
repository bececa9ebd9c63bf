//! Why a call between members fails.

use muster_model::MemberId;

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No address is known for this member.
    #[error("member {0} is not known")]
    UnknownMember(MemberId),
    /// The connection could not be opened, so the call was not delivered.
    #[error("member {member} is unreachable: {reason}")]
    Unreachable { member: MemberId, reason: String },
    /// A setting forbids the connection, one end has not proved that it is a member, or its release is too old.
    /// The call was not delivered.
    #[error("no connection to member {member}: {reason}")]
    Forbidden { member: MemberId, reason: String },
    /// The call timed out, or its connection broke. The receiver may have carried it out.
    #[error("no answer from member {member}: {reason}")]
    NoAnswer { member: MemberId, reason: String },
    /// The node at that address is another member, or belongs to another cluster.
    #[error("refused by the node at that address: {0}")]
    WrongPeer(String),
    /// The receiver does not serve this route now. It may do so later.
    #[error("member {0} is not ready")]
    NotReady(MemberId),
    /// The receiver's handler failed.
    #[error("member {member} failed: {text}")]
    Failed { member: MemberId, text: String },
}

impl Error {
    /// Returns `true` if the receiver certainly did not carry out the call.
    pub fn is_not_delivered(&self) -> bool {
        !matches!(self, Error::NoAnswer { .. } | Error::Failed { .. })
    }
}
