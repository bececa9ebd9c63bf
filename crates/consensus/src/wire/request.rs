//! Requests to the leader, and the questions of a member that starts.

use super::log::{LogIdMessage, NodeMessage};
use bytes::Bytes;
use prost::{Message, Oneof};

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Request {
    /// How long the caller waits for the response.
    #[prost(uint64, tag = "1")]
    pub(crate) within_ms: u64,
    #[prost(oneof = "Operation", tags = "2, 3, 4, 5, 6, 7, 8, 9, 10, 30")]
    pub(crate) operation: Option<Operation>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(crate) enum Operation {
    #[prost(message, tag = "2")]
    Propose(Commands),
    #[prost(message, tag = "3")]
    ReadIndex(()),
    #[prost(message, tag = "4")]
    AddMember(NodeMessage),
    #[prost(message, tag = "5")]
    RemoveMember(MemberMessage),
    #[prost(message, tag = "6")]
    TransferLeader(MemberMessage),
    /// Asks any member whether it knows of a group. Sent by a member with an empty folder, and with the hash 0 by
    /// one whose log end is in doubt.
    #[prost(message, tag = "7")]
    Hello(Hello),
    /// Asks to be removed and added again if the caller is a member. Sent by a member with an empty folder, because it
    /// has lost its votes and its log.
    #[prost(message, tag = "8")]
    Readmit(Readmit),
    /// Asks whether the caller is still a member. Sent by a member that hears no leader.
    #[prost(message, tag = "9")]
    CheckMembership(()),
    /// As `AddMember`, but only if the group knows the member. Sent by a member that has another address than before: an
    /// operator may have removed it. For member 0, it asks any member for its feature level.
    #[prost(message, tag = "10")]
    MoveMember(NodeMessage),
    /// Tells any member the hash of the caller's state, and asks for its hash at the same index. A leader whose log ends
    /// before that index answers with [`Outcome::Index`].
    #[prost(message, tag = "30")]
    CompareState(StateHash),
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct StateHash {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(fixed64, tag = "2")]
    pub(crate) hash: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Commands {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub(crate) commands: Vec<Bytes>,
    /// The leader writes the commands only in this term; 0 means any.
    #[prost(uint64, tag = "20")]
    pub(crate) term: u64,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct MemberMessage {
    /// 0 means any member.
    #[prost(uint64, tag = "1")]
    pub(crate) id: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct MembersMessage {
    #[prost(uint64, repeated, tag = "1")]
    pub(crate) ids: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Hello {
    #[prost(uint64, tag = "1")]
    pub(crate) founders_hash: u64,
    /// The highest feature level that the caller knows.
    #[prost(uint32, tag = "20")]
    pub(crate) known_level: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Readmit {
    #[prost(message, optional, tag = "1")]
    pub(crate) node: Option<NodeMessage>,
    /// Add the caller even if it is not a member: an earlier request may have removed it.
    #[prost(bool, tag = "2")]
    pub(crate) again: bool,
    /// Another member has forwarded this request to the leader. It is not forwarded again.
    #[prost(bool, tag = "3")]
    pub(crate) forwarded: bool,
    /// The highest feature level that the member knows.
    #[prost(uint32, tag = "20")]
    pub(crate) known_level: u32,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Response {
    /// One for each command of a proposal, otherwise one.
    #[prost(message, repeated, tag = "1")]
    results: Vec<ResultMessage>,
}

#[derive(Clone, PartialEq, Message)]
struct ResultMessage {
    #[prost(oneof = "Outcome", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30")]
    outcome: Option<Outcome>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(crate) enum Outcome {
    #[prost(message, tag = "1")]
    Committed(CommittedMessage),
    /// Certainly not done. The caller may retry.
    #[prost(message, tag = "2")]
    NotDone(()),
    /// It is not known whether it was done.
    #[prost(message, tag = "3")]
    Unknown(()),
    /// Not done, because this many proposals wait already.
    #[prost(uint64, tag = "4")]
    Overloaded(u64),
    /// Not done, and a retry does not help.
    #[prost(string, tag = "5")]
    Refused(String),
    /// The result of [`Operation::ReadIndex`].
    #[prost(uint64, tag = "6")]
    Index(u64),
    /// The member that was added, removed or made leader.
    #[prost(uint64, tag = "7")]
    Member(u64),
    #[prost(message, tag = "8")]
    Hello(HelloResponse),
    #[prost(message, tag = "9")]
    NotAMember(()),
    /// Not done, because the disks of these members are almost full.
    #[prost(message, tag = "10")]
    DiskFull(MembersMessage),
    /// The highest feature level that the called member knows.
    #[prost(uint32, tag = "20")]
    Level(u32),
    /// The result of [`Operation::CompareState`].
    #[prost(fixed64, tag = "30")]
    StateHash(u64),
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct CommittedMessage {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) response: Bytes,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct HelloResponse {
    #[prost(uint64, tag = "1")]
    pub(crate) founders_hash: u64,
    /// The group exists: a leader has written to the log of this member.
    #[prost(bool, tag = "2")]
    pub(crate) has_history: bool,
    /// The highest feature level that this member knows.
    #[prost(uint32, tag = "20")]
    pub(crate) known_level: u32,
    /// Members of version 0.1 do not send it.
    #[prost(message, optional, tag = "40")]
    pub(crate) log_end: Option<LogEnd>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct LogEnd {
    #[prost(message, optional, tag = "1")]
    pub(crate) last: Option<LogIdMessage>,
    /// The log has certainly lost later entries.
    #[prost(bool, tag = "2")]
    pub(crate) is_short: bool,
}

impl Operation {
    pub(crate) fn asks_for_level(&self) -> bool {
        matches!(self, Operation::MoveMember(node) if node.id == 0)
    }
}

impl Response {
    pub(crate) fn new(outcomes: impl IntoIterator<Item = Outcome>) -> Self {
        let results = outcomes
            .into_iter()
            .map(|outcome| ResultMessage { outcome: Some(outcome) });
        Self {
            results: results.collect(),
        }
    }

    /// Returns `count` outcomes. If the response does not have that many, their outcome is unknown.
    pub(crate) fn into_outcomes(self, count: usize) -> Vec<Outcome> {
        if self.results.len() != count {
            return vec![Outcome::Unknown(()); count];
        }
        let outcomes = self.results.into_iter().map(|result| result.outcome);
        outcomes
            .map(|outcome| outcome.unwrap_or(Outcome::Unknown(())))
            .collect()
    }

    /// Returns the only outcome.
    pub(crate) fn into_outcome(self) -> Outcome {
        self.into_outcomes(1).pop().unwrap_or(Outcome::Unknown(()))
    }
}
