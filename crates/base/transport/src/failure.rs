//! What has last gone wrong with the calls to a member, for operators.

use std::time::Duration;

/// The step at which a call has failed. [`Error`](crate::Error) says what the caller may conclude, and this says what to repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The host name has no known address, because its lookup has failed or is slow.
    Lookup,
    /// The setting `egress.allowed` does not list the host.
    Egress,
    /// The machine answers, but nothing listens at the port, or a firewall rejects the connection.
    Refused,
    /// A router or the system reports that the machine cannot be reached.
    NoRoute,
    /// Nothing has answered the request to connect.
    ConnectTimeout,
    /// The machine has accepted the connection, but the handshake or the call got no answer in time.
    NoAnswer,
    /// One end does not accept the cluster key or the certificate of the other, or only one uses TLS.
    Untrusted,
    /// Another member or another cluster answers at the address.
    WrongNode,
    /// For example, the connection was closed during the call.
    Other,
}

/// The last failed call to a member. A refusal by the member's handler is no failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub kind: FailureKind,
    /// The text of the call's error.
    pub reason: String,
    /// The time since the failure.
    pub age: Duration,
    /// Whether the member has answered a call since.
    pub has_answered_since: bool,
}
