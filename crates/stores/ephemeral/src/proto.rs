// Generated from proto/peer/ephemeral.proto by `cargo xtask proto`. Hash: 87fc36fc92fb327b

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct Batch {
    #[prost(message, repeated, tag = "1")]
    pub services: ::prost::alloc::vec::Vec<ServiceRecords>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct ServiceRecords {
    #[prost(string, tag = "1")]
    pub namespace: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub group: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub name: ::prost::alloc::string::String,
    #[prost(message, repeated, tag = "4")]
    pub records: ::prost::alloc::vec::Vec<WireRecord>,
    /// The contexts of the recorded requests that have changed the service. The records can be in another batch.
    #[prost(string, repeated, tag = "5")]
    pub traces: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct WireRecord {
    #[prost(string, tag = "1")]
    pub host: ::prost::alloc::string::String,
    #[prost(uint32, tag = "2")]
    pub port: u32,
    #[prost(fixed64, tag = "3")]
    pub stamp: u64,
    #[prost(uint64, tag = "4")]
    pub origin: u64,
    /// 0 listed, 1 deregistered, 2 expired.
    #[prost(uint32, tag = "5")]
    pub removal: u32,
    /// How long ago the client was last seen. For a tombstone: the age of what the removal is based on.
    #[prost(uint32, tag = "6")]
    pub idle_ms: u32,
    #[prost(bool, tag = "7")]
    pub timed_out: bool,
    /// The beat interval, for tombstones only.
    #[prost(uint32, tag = "8")]
    pub interval_ms: u32,
    /// Empty stands for `DEFAULT`.
    #[prost(string, tag = "9")]
    pub cluster: ::prost::alloc::string::String,
    #[prost(double, tag = "10")]
    pub weight: f64,
    #[prost(bool, tag = "11")]
    pub disabled: bool,
    #[prost(bool, tag = "12")]
    pub healthy: bool,
    #[prost(message, repeated, tag = "13")]
    pub metadata: ::prost::alloc::vec::Vec<MetadataEntry>,
    /// The member whose client connection is the lease; 0 if beats renew it.
    #[prost(uint64, tag = "14")]
    pub held_by: u64,
    /// The instance was removed because its connection has ended. `removal` is 1 then, so that members of the first
    /// version, which do not know this field, read the record as a deregistration.
    #[prost(bool, tag = "15")]
    pub released: bool,
    /// For released instances: the version of the registration that has ended. If it is missing, `stamp` and `origin` are
    /// used.
    #[prost(fixed64, tag = "16")]
    pub registration_stamp: u64,
    #[prost(uint64, tag = "17")]
    pub registration_origin: u64,
    /// Set if an operator has changed the instance. A released instance is sent completely then.
    #[prost(message, optional, tag = "18")]
    pub edited: ::core::option::Option<WireEdited>,
    /// Empty if there is none.
    #[prost(string, tag = "19")]
    pub attachment: ::prost::alloc::string::String,
    /// See `InstanceState::continues`.
    #[prost(fixed64, tag = "20")]
    pub continues: u64,
    /// Always true, and never read. Without it, a member of the previous release would add fields of the state before.
    #[prost(bool, tag = "21")]
    pub is_complete: bool,
    /// For later releases. It stays with the instance until the client registers something else.
    #[prost(bytes = "vec", tag = "22")]
    pub extension: ::prost::alloc::vec::Vec<u8>,
}
/// Who has changed an instance, and what its client had registered.
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct WireEdited {
    #[prost(string, tag = "1")]
    pub by: ::prost::alloc::string::String,
    #[prost(uint64, tag = "2")]
    pub at_ms: u64,
    #[prost(double, tag = "3")]
    pub weight: f64,
    #[prost(bool, tag = "4")]
    pub disabled: bool,
    #[prost(message, repeated, tag = "5")]
    pub metadata: ::prost::alloc::vec::Vec<MetadataEntry>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct MetadataEntry {
    #[prost(string, tag = "1")]
    pub key: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub value: ::prost::alloc::string::String,
}
/// Reports which instances have sent a beat to the sender since its last report. With `is_request`: asks when the
/// receiver has last seen these instances.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct LastSeen {
    #[prost(fixed64, repeated, tag = "1")]
    pub hashes: ::prost::alloc::vec::Vec<u64>,
    /// How long ago each was seen, in the order of `hashes`. Empty in a request.
    #[prost(uint32, repeated, tag = "2")]
    pub ages_ms: ::prost::alloc::vec::Vec<u32>,
    #[prost(bool, tag = "3")]
    pub is_request: bool,
    /// Indexes in `hashes` of instances whose lease is a connection, but whose client has sent a beat, too.
    #[prost(uint32, repeated, tag = "4")]
    pub client_beats: ::prost::alloc::vec::Vec<u32>,
    /// In a response: indexes in the requested hashes of instances whose removal is held.
    /// In a report: indexes in `hashes` of instances that a living connection to the sender publishes, too.
    #[prost(uint32, repeated, tag = "5")]
    pub held: ::prost::alloc::vec::Vec<u32>,
}
/// Renews the leases of all instances in these leaves that connections to the sender hold.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct RenewRequest {
    #[prost(uint32, repeated, tag = "1")]
    pub leaves: ::prost::alloc::vec::Vec<u32>,
    /// For each leaf, the XOR of the hashes of those instances.
    #[prost(fixed64, repeated, tag = "2")]
    pub digests: ::prost::alloc::vec::Vec<u64>,
    /// How long ago all of their connections were open.
    #[prost(uint32, tag = "3")]
    pub age_ms: u32,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct RenewResponse {
    /// The leaves in which the receiver has other instances. It has renewed none of them.
    #[prost(uint32, repeated, tag = "1")]
    pub differing: ::prost::alloc::vec::Vec<u32>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct DigestRequest {
    /// Tombstones from before this minute are not compared.
    #[prost(uint64, tag = "1")]
    pub from_minute: u64,
    /// XOR of the digests of all leaves.
    #[prost(fixed64, tag = "2")]
    pub root: u64,
    /// Empty in the first request: usually the stores are equal and `root` is enough.
    #[prost(fixed64, repeated, tag = "3")]
    pub leaves: ::prost::alloc::vec::Vec<u64>,
    #[prost(uint32, tag = "4")]
    pub first_leaf: u32,
    /// The digests include the details of the records. Only members of the previous release ask for that.
    #[prost(bool, tag = "5")]
    pub with_details: bool,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct DigestResponse {
    #[prost(bool, tag = "1")]
    pub equal: bool,
    #[prost(message, repeated, tag = "2")]
    pub lists: ::prost::alloc::vec::Vec<LeafList>,
    /// The first leaf that was not compared, because the response is full; 0 if all leaves were compared.
    #[prost(uint32, tag = "3")]
    pub next_leaf: u32,
    /// The responding member has dropped tombstones from before this minute early, so they cannot be compared. Usually 0.
    #[prost(uint64, tag = "4")]
    pub from_minute: u64,
    /// As in the request.
    #[prost(bool, tag = "5")]
    pub with_details: bool,
}
/// The versions of all records that the responding member has in a leaf that differs.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct LeafList {
    #[prost(uint32, tag = "1")]
    pub leaf: u32,
    #[prost(fixed64, repeated, tag = "2")]
    pub hashes: ::prost::alloc::vec::Vec<u64>,
    #[prost(fixed64, repeated, tag = "3")]
    pub stamps: ::prost::alloc::vec::Vec<u64>,
    #[prost(uint64, repeated, tag = "4")]
    pub origins: ::prost::alloc::vec::Vec<u64>,
    /// The details of each record. Empty unless the request has asked for them.
    #[prost(bytes = "vec", tag = "5")]
    pub details: ::prost::alloc::vec::Vec<u8>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct FetchRequest {
    #[prost(fixed64, repeated, tag = "1")]
    pub hashes: ::prost::alloc::vec::Vec<u64>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct FetchResponse {
    #[prost(message, optional, tag = "1")]
    pub batch: ::core::option::Option<Batch>,
    /// How many of the requested hashes this response covers, counted from the first one.
    #[prost(uint32, tag = "2")]
    pub served: u32,
}
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct SnapshotRequest {
    /// `last` of the previous batch. `None` requests the first batch.
    #[prost(fixed64, optional, tag = "1")]
    pub after: ::core::option::Option<u64>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct SnapshotResponse {
    /// How far the responding member has loaded its state: 0 empty, 1 has read its snapshot file, 2 ready.
    #[prost(uint32, tag = "1")]
    pub stage: u32,
    #[prost(message, optional, tag = "2")]
    pub batch: ::core::option::Option<Batch>,
    /// The position of its last record, in an order that the sender chooses. `None` if it is the last batch.
    #[prost(fixed64, optional, tag = "3")]
    pub last: ::core::option::Option<u64>,
    /// The member has started without a majority, and has not caught up with one.
    #[prost(bool, tag = "4")]
    pub is_alone_since_start: bool,
}
