// Generated from proto/peer/consensus.proto by `cargo xtask proto`. Hash: c7ee3ea17b900898

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct LogIdMessage {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(uint64, tag = "2")]
    pub leader: u64,
    #[prost(uint64, tag = "3")]
    pub index: u64,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct VoteMessage {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    #[prost(uint64, tag = "2")]
    pub leader: u64,
    #[prost(bool, tag = "3")]
    pub committed: bool,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct MembershipMessage {
    /// The entry that set this membership; none before the first entry.
    #[prost(message, optional, tag = "1")]
    pub set_by: ::core::option::Option<LogIdMessage>,
    /// One set of voters; two during a change.
    #[prost(message, repeated, tag = "2")]
    pub voters: ::prost::alloc::vec::Vec<VotersMessage>,
    #[prost(message, repeated, tag = "3")]
    pub nodes: ::prost::alloc::vec::Vec<NodeMessage>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct VotersMessage {
    #[prost(uint64, repeated, tag = "1")]
    pub ids: ::prost::alloc::vec::Vec<u64>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct NodeMessage {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(string, tag = "2")]
    pub client_address: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub peer_address: ::prost::alloc::string::String,
    /// The marker of the data folder with which the member was added. 0 for a founder, and in a log from before 0.7.0.
    #[prost(fixed64, tag = "90")]
    pub marker: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct EntryMessage {
    #[prost(message, optional, tag = "1")]
    pub id: ::core::option::Option<LogIdMessage>,
    #[prost(uint32, tag = "2")]
    pub tag: u32,
    #[prost(bytes = "bytes", tag = "3")]
    pub payload: ::prost::bytes::Bytes,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct AppendRequestMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: ::core::option::Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub previous: ::core::option::Option<LogIdMessage>,
    #[prost(message, repeated, tag = "3")]
    pub entries: ::prost::alloc::vec::Vec<EntryMessage>,
    #[prost(message, optional, tag = "4")]
    pub committed: ::core::option::Option<LogIdMessage>,
    /// The feature level of the cluster; 0 from the first two releases.
    #[prost(uint32, tag = "20")]
    pub cluster_level: u32,
    /// The marker of the receiver in the membership of the sender. A receiver with another data folder refuses the call.
    #[prost(fixed64, tag = "90")]
    pub to_marker: u64,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct AppendResponseMessage {
    #[prost(enumeration = "AppendOutcome", tag = "1")]
    pub outcome: i32,
    #[prost(message, optional, tag = "3")]
    pub vote: ::core::option::Option<VoteMessage>,
    /// The free disk space of the follower is below its reserve.
    #[prost(bool, tag = "4")]
    pub disk_is_low: bool,
    /// The highest feature level that the follower knows; 0 from the first two releases.
    #[prost(uint32, tag = "20")]
    pub known_level: u32,
    /// With a conflict. Without it, the leader bisects its log to find the last entry that the follower has.
    #[prost(message, optional, tag = "80")]
    pub hint: ::core::option::Option<ConflictHintMessage>,
    /// The free disk space of the follower is below half of its reserve, so it accepts no entries.
    #[prost(bool, tag = "90")]
    pub disk_is_critical: bool,
}
/// Some entries of the follower's log, ordered by index. The last one is the end of the log.
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct ConflictHintMessage {
    #[prost(message, repeated, tag = "1")]
    pub ids: ::prost::alloc::vec::Vec<LogIdMessage>,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct VoteRequestMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: ::core::option::Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub last: ::core::option::Option<LogIdMessage>,
    #[prost(bool, tag = "3")]
    pub leadership_transfer: bool,
    /// The sender is not the candidate, but passes on its request.
    #[prost(bool, tag = "4")]
    pub is_relayed: bool,
    /// See `AppendRequestMessage`.
    #[prost(fixed64, tag = "90")]
    pub to_marker: u64,
}
/// A request for the vote of a member that the candidate may not reach.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct RelayVote {
    #[prost(uint64, tag = "1")]
    pub to: u64,
    #[prost(bool, tag = "2")]
    pub is_pre_vote: bool,
    #[prost(message, optional, tag = "3")]
    pub request: ::core::option::Option<VoteRequestMessage>,
    /// The address of `to` in the membership of the candidate. The relay has a shorter log, and may know only a replaced process.
    #[prost(string, tag = "4")]
    pub peer_address: ::prost::alloc::string::String,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct VoteResponseMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: ::core::option::Option<VoteMessage>,
    #[prost(bool, tag = "2")]
    pub granted: bool,
    #[prost(message, optional, tag = "3")]
    pub last: ::core::option::Option<LogIdMessage>,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct TransferRequestMessage {
    #[prost(message, optional, tag = "1")]
    pub from: ::core::option::Option<VoteMessage>,
    #[prost(uint64, tag = "2")]
    pub to: u64,
    #[prost(message, optional, tag = "3")]
    pub last: ::core::option::Option<LogIdMessage>,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct TransferResponseMessage {
    #[prost(message, optional, tag = "1")]
    pub expected_vote: ::core::option::Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    pub actual_vote: ::core::option::Option<VoteMessage>,
    #[prost(bool, tag = "3")]
    pub log_not_flushed: bool,
    #[prost(message, optional, tag = "4")]
    pub expected_log: ::core::option::Option<LogIdMessage>,
    #[prost(message, optional, tag = "5")]
    pub actual_log: ::core::option::Option<LogIdMessage>,
}
/// A part of a snapshot file.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct SnapshotChunkMessage {
    #[prost(message, optional, tag = "1")]
    pub vote: ::core::option::Option<VoteMessage>,
    /// A random number for each attempt to send a file.
    #[prost(uint64, tag = "2")]
    pub transfer: u64,
    #[prost(uint64, tag = "3")]
    pub offset: u64,
    /// The size of the whole file.
    #[prost(uint64, tag = "4")]
    pub total: u64,
    #[prost(bytes = "bytes", tag = "5")]
    pub bytes: ::prost::bytes::Bytes,
    /// See `AppendRequestMessage`.
    #[prost(fixed64, tag = "90")]
    pub to_marker: u64,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct SnapshotResponseMessage {
    /// The vote of the receiver. Set after the last part, when the snapshot is installed or refused.
    #[prost(message, optional, tag = "1")]
    pub vote: ::core::option::Option<VoteMessage>,
}
/// What a member reports in a probe, and in the answer to one.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Probe {
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The last committed entry. Only a leader that commits its entries sends it.
    #[prost(uint64, optional, tag = "2")]
    pub committed: ::core::option::Option<u64>,
    /// The time since a follower that serves was last in step with the leader: the sender, or one that the sender leads.
    #[prost(uint64, optional, tag = "3")]
    pub in_step_ms_ago: ::core::option::Option<u64>,
    /// About the leader of `term`.
    #[prost(enumeration = "Complaint", tag = "4")]
    pub complaint: i32,
    /// The sender has a disk that works, and reaches a majority of the voters without the leader.
    #[prost(bool, tag = "5")]
    pub can_take_over: bool,
    /// How many of its last 20 timers were late. A process that gets too little CPU time makes its links seem slow.
    #[prost(uint32, tag = "6")]
    pub late_timers: u32,
    /// Makes the message larger than a packet.
    #[prost(bytes = "bytes", tag = "7")]
    pub padding: ::prost::bytes::Bytes,
    /// The sender counts the receiver as a voter.
    #[prost(bool, tag = "8")]
    pub is_for_voter: bool,
    /// Calls work in both directions between the sender and a majority of the voters, which may include the leader.
    #[prost(bool, tag = "50")]
    pub talks_with_majority: bool,
    /// The time since a majority last worked, as the sender has heard from any member.
    #[prost(uint64, optional, tag = "51")]
    pub majority_worked_ms_ago: ::core::option::Option<u64>,
    /// The time since the sender last had to wait for the CPU.
    #[prost(uint64, optional, tag = "70")]
    pub paused_ms_ago: ::core::option::Option<u64>,
    /// A probe of the sender to the leader was late, and the sender finds out whether that link loses packets.
    #[prost(bool, tag = "71")]
    pub examines_leader: bool,
    /// The sender has had all committed writes at some time since its start, so it no longer waits to serve clients.
    #[prost(bool, tag = "90")]
    pub has_loaded: bool,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Request {
    /// How long the caller waits for the response.
    #[prost(uint64, tag = "1")]
    pub within_ms: u64,
    #[prost(oneof = "request::Operation", tags = "2, 3, 4, 5, 6, 7, 8, 9, 10, 30, 60, 50, 90")]
    pub operation: ::core::option::Option<request::Operation>,
}
/// Nested message and enum types in `Request`.
pub mod request {
    #[derive(Clone, PartialEq, Eq, Hash, ::prost::Oneof)]
    pub(crate) enum Operation {
        #[prost(message, tag = "2")]
        Propose(super::Commands),
        #[prost(message, tag = "3")]
        ReadIndex(()),
        #[prost(message, tag = "4")]
        AddMember(super::NodeMessage),
        #[prost(message, tag = "5")]
        RemoveMember(super::MemberMessage),
        #[prost(message, tag = "6")]
        TransferLeader(super::MemberMessage),
        /// Asks any member whether it knows of a group. Sent by a member with an empty folder, and with the hash 0 by one
        /// whose log end is in doubt.
        #[prost(message, tag = "7")]
        Hello(super::Hello),
        /// Asks to be removed and added again if the caller is a member. Sent by a member with an empty folder, because it
        /// has lost its votes and its log.
        #[prost(message, tag = "8")]
        Readmit(super::Readmit),
        /// Asks whether the caller is still a member. Sent by a member that hears no leader.
        #[prost(message, tag = "9")]
        CheckMembership(super::CheckMembership),
        /// As `add_member`, but only if the group knows the member. Sent by a member that has another address than before: an
        /// operator may have removed it. For member 0, it asks any member for its feature level.
        #[prost(message, tag = "10")]
        MoveMember(super::NodeMessage),
        /// Tells any member the hash of the caller's state, and asks for its hash at the same index. A leader whose log ends
        /// before that index answers with `log_ends_at`.
        #[prost(message, tag = "30")]
        CompareState(super::StateHash),
        /// Asks any member to pass on a request for a vote.
        #[prost(message, tag = "60")]
        RelayVote(super::RelayVote),
        /// Asks any member whether another process answers as the caller. The answer is `taken` or `member`.
        #[prost(message, tag = "50")]
        Claim(super::Claim),
        /// Tells any member that the operator gives up the missing entries up to this one.
        #[prost(message, tag = "90")]
        GiveUpWrites(super::LogIdMessage),
    }
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct CheckMembership {
    /// The marker of the caller's data folder. If another folder has replaced it, any member says so.
    #[prost(fixed64, tag = "90")]
    pub marker: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Claim {
    /// See `HelloResponse`.
    #[prost(fixed64, tag = "1")]
    pub process: u64,
    #[prost(fixed64, optional, tag = "2")]
    pub cluster_id: ::core::option::Option<u64>,
    /// Where the caller runs.
    #[prost(string, tag = "3")]
    pub peer_address: ::prost::alloc::string::String,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct StateHash {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    #[prost(fixed64, tag = "2")]
    pub hash: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Commands {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub commands: ::prost::alloc::vec::Vec<::prost::bytes::Bytes>,
    /// The leader writes the commands only in this term; 0 means any.
    #[prost(uint64, tag = "20")]
    pub term: u64,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct MemberMessage {
    /// 0 means any member.
    #[prost(uint64, tag = "1")]
    pub id: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct MembersMessage {
    #[prost(uint64, repeated, tag = "1")]
    pub ids: ::prost::alloc::vec::Vec<u64>,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Hello {
    #[prost(uint64, tag = "1")]
    pub founders_hash: u64,
    /// The highest feature level that the caller knows.
    #[prost(uint32, tag = "20")]
    pub known_level: u32,
    /// The random marker of the caller's data folder.
    #[prost(fixed64, tag = "50")]
    pub marker: u64,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Readmit {
    #[prost(message, optional, tag = "1")]
    pub node: ::core::option::Option<NodeMessage>,
    /// Add the caller even if it is not a member: an earlier request may have removed it.
    #[prost(bool, tag = "2")]
    pub again: bool,
    /// Another member has forwarded this request to the leader. It is not forwarded again.
    #[prost(bool, tag = "3")]
    pub forwarded: bool,
    /// The highest feature level that the member knows.
    #[prost(uint32, tag = "20")]
    pub known_level: u32,
    /// See `HelloResponse`.
    #[prost(fixed64, tag = "50")]
    pub process: u64,
    /// False only from a release that is too old.
    #[prost(bool, tag = "90")]
    pub knows_admission: bool,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct Response {
    /// One for each command of a proposal, otherwise one.
    #[prost(message, repeated, tag = "1")]
    pub results: ::prost::alloc::vec::Vec<ResultMessage>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct ResultMessage {
    #[prost(
        oneof = "result_message::Outcome",
        tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 31, 60, 50, 90"
    )]
    pub outcome: ::core::option::Option<result_message::Outcome>,
}
/// Nested message and enum types in `ResultMessage`.
pub mod result_message {
    #[derive(Clone, PartialEq, Eq, Hash, ::prost::Oneof)]
    pub(crate) enum Outcome {
        #[prost(message, tag = "1")]
        Committed(super::CommittedMessage),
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
        Refused(::prost::alloc::string::String),
        /// The result of `read_index`.
        #[prost(uint64, tag = "6")]
        Index(u64),
        /// The member that was added, removed or made leader.
        #[prost(uint64, tag = "7")]
        Member(u64),
        #[prost(message, tag = "8")]
        Hello(super::HelloResponse),
        #[prost(message, tag = "9")]
        NotAMember(()),
        /// Not done, because the disks of these members are almost full.
        #[prost(message, tag = "10")]
        DiskFull(super::MembersMessage),
        /// The highest feature level that the called member knows.
        #[prost(uint32, tag = "20")]
        Level(u32),
        /// The result of `compare_state`.
        #[prost(fixed64, tag = "30")]
        StateHash(u64),
        /// The result of `compare_state` if the log of the leader ends before the index of the caller: its last index.
        #[prost(uint64, tag = "31")]
        LogEndsAt(u64),
        /// The result of `relay_vote`.
        #[prost(message, tag = "60")]
        Vote(super::VoteResponseMessage),
        /// Not done, because another process answers as this member: its address.
        #[prost(string, tag = "50")]
        Taken(::prost::alloc::string::String),
        /// The result of `readmit`. Also that of `check_membership` for a caller that is no member.
        #[prost(message, tag = "90")]
        Admission(super::Admission),
    }
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Admission {
    /// The caller was added again. Otherwise the group does not know it.
    #[prost(bool, tag = "1")]
    pub is_member: bool,
    /// A committed entry at which the caller is no voter.
    #[prost(message, optional, tag = "2")]
    pub committed: ::core::option::Option<LogIdMessage>,
    /// The address of the member with the caller's id, if another data folder has replaced that of the caller.
    #[prost(string, tag = "3")]
    pub successor: ::prost::alloc::string::String,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct CommittedMessage {
    #[prost(uint64, tag = "1")]
    pub index: u64,
    #[prost(bytes = "bytes", tag = "2")]
    pub response: ::prost::bytes::Bytes,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct HelloResponse {
    #[prost(uint64, tag = "1")]
    pub founders_hash: u64,
    /// The group exists: a leader has written to the log of this member, or has admitted it.
    #[prost(bool, tag = "2")]
    pub has_history: bool,
    /// The highest feature level that this member knows.
    #[prost(uint32, tag = "20")]
    pub known_level: u32,
    /// Absent while the member is appending entries.
    #[prost(message, optional, tag = "40")]
    pub log_end: ::core::option::Option<LogEnd>,
    #[prost(fixed64, optional, tag = "50")]
    pub cluster_id: ::core::option::Option<u64>,
    /// All members are known to have that id.
    #[prost(bool, tag = "51")]
    pub is_strict: bool,
    /// The random marker of the data folder.
    #[prost(fixed64, tag = "52")]
    pub marker: u64,
    /// A random number for each start.
    #[prost(fixed64, tag = "53")]
    pub process: u64,
    /// The address for members in the settings of this member.
    #[prost(string, tag = "54")]
    pub peer_address: ::prost::alloc::string::String,
    /// The log is empty.
    #[prost(bool, tag = "55")]
    pub is_empty: bool,
    /// The id with which this member would found the cluster.
    #[prost(fixed64, optional, tag = "70")]
    pub proposed_id: ::core::option::Option<u64>,
    /// The member has not heard all founders, and only repeats the proposal of another one.
    #[prost(bool, tag = "72")]
    pub is_proposal_repeated: bool,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct LogEnd {
    #[prost(message, optional, tag = "1")]
    pub last: ::core::option::Option<LogIdMessage>,
    /// The voters that the log names at its end.
    #[prost(uint64, repeated, tag = "3")]
    pub voters: ::prost::alloc::vec::Vec<u64>,
    /// The member supports only a candidate that has this entry, which its own log lacks.
    #[prost(message, optional, tag = "90")]
    pub required: ::core::option::Option<LogIdMessage>,
}
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub(crate) enum AppendOutcome {
    /// Never sent.
    Unknown = 0,
    Success = 1,
    Conflict = 3,
    HigherVote = 4,
}
impl AppendOutcome {
    /// String value of the enum field names used in the ProtoBuf definition.
    ///
    /// The values are not transformed in any way and thus are considered stable
    /// (if the ProtoBuf definition does not change) and safe for programmatic use.
    pub fn as_str_name(&self) -> &'static str {
        match self {
            Self::Unknown => "APPEND_OUTCOME_UNKNOWN",
            Self::Success => "APPEND_OUTCOME_SUCCESS",
            Self::Conflict => "APPEND_OUTCOME_CONFLICT",
            Self::HigherVote => "APPEND_OUTCOME_HIGHER_VOTE",
        }
    }
    /// Creates an enum from field names used in the ProtoBuf definition.
    pub fn from_str_name(value: &str) -> ::core::option::Option<Self> {
        match value {
            "APPEND_OUTCOME_UNKNOWN" => Some(Self::Unknown),
            "APPEND_OUTCOME_SUCCESS" => Some(Self::Success),
            "APPEND_OUTCOME_CONFLICT" => Some(Self::Conflict),
            "APPEND_OUTCOME_HIGHER_VOTE" => Some(Self::HigherVote),
            _ => None,
        }
    }
}
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ::prost::Enumeration)]
#[repr(i32)]
pub(crate) enum Complaint {
    None = 0,
    /// Many calls to the leader are late, or it has not taken writes a short time ago.
    Slow = 1,
    /// The leader has not taken writes for some seconds.
    Unserved = 2,
}
impl Complaint {
    /// String value of the enum field names used in the ProtoBuf definition.
    ///
    /// The values are not transformed in any way and thus are considered stable
    /// (if the ProtoBuf definition does not change) and safe for programmatic use.
    pub fn as_str_name(&self) -> &'static str {
        match self {
            Self::None => "COMPLAINT_NONE",
            Self::Slow => "COMPLAINT_SLOW",
            Self::Unserved => "COMPLAINT_UNSERVED",
        }
    }
    /// Creates an enum from field names used in the ProtoBuf definition.
    pub fn from_str_name(value: &str) -> ::core::option::Option<Self> {
        match value {
            "COMPLAINT_NONE" => Some(Self::None),
            "COMPLAINT_SLOW" => Some(Self::Slow),
            "COMPLAINT_UNSERVED" => Some(Self::Unserved),
            _ => None,
        }
    }
}
