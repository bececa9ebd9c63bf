// Generated from proto/peer/membership.proto by `cargo xtask proto`. Hash: 8fdc40974a2ab6ea

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct Ping {
    /// Members that have pinged the sender within its `dead_after`.
    #[prost(uint64, repeated, tag = "1")]
    pub heard: ::prost::alloc::vec::Vec<u64>,
    #[prost(bool, tag = "2")]
    pub ready: bool,
    #[prost(fixed64, tag = "3")]
    pub stamp: u64,
    #[prost(uint64, tag = "4")]
    pub wall_ms: u64,
    #[prost(message, optional, tag = "5")]
    pub report: ::core::option::Option<Report>,
    /// Whether a majority has gone on without the sender.
    #[prost(bool, tag = "6")]
    pub behind: bool,
    /// The version of the program. The previous release has it only in `report`.
    #[prost(string, tag = "7")]
    pub version: ::prost::alloc::string::String,
}
/// What a member reports about itself with each ping.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct Report {
    /// The version of the program.
    #[prost(string, tag = "1")]
    pub version: ::prost::alloc::string::String,
    /// Why the member does not serve clients, or only in part.
    #[prost(string, repeated, tag = "2")]
    pub reasons: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    /// The last entry of the Raft log that the member has applied.
    #[prost(uint64, optional, tag = "3")]
    pub applied_index: ::core::option::Option<u64>,
    /// The ephemeral instances that the member lists.
    #[prost(uint64, optional, tag = "4")]
    pub ephemeral_instances: ::core::option::Option<u64>,
    /// The subscriptions of clients that use the member.
    #[prost(uint64, optional, tag = "5")]
    pub subscriptions: ::core::option::Option<u64>,
    /// Absent if the member writes no scheduled backups.
    #[prost(message, optional, tag = "6")]
    pub backup: ::core::option::Option<BackupReport>,
    #[prost(message, optional, tag = "7")]
    pub storage: ::core::option::Option<StorageReport>,
    #[prost(message, optional, tag = "8")]
    pub connections: ::core::option::Option<ConnectionsReport>,
}
/// The gRPC connections of the clients of a member.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct ConnectionsReport {
    #[prost(uint32, tag = "1")]
    pub open: u32,
    /// The member refuses more.
    #[prost(uint32, tag = "2")]
    pub max: u32,
}
/// The scheduled backups of a member.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub struct BackupReport {
    /// The time of the newest one, if the member has read it back.
    #[prost(uint64, optional, tag = "1")]
    pub newest_ms: ::core::option::Option<u64>,
    /// Whether the last one has failed or hangs.
    #[prost(bool, tag = "2")]
    pub failing: bool,
}
/// The encryption of the data folder of a member.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub struct StorageReport {
    /// The fingerprint of the key of its files, or "none".
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    /// What an operator has to do.
    #[prost(string, repeated, tag = "2")]
    pub warnings: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
}
