// Generated from proto/disk/config.proto by `cargo xtask proto`. Hash: c573d4af72909ed3

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

/// The stored form of an `Entry`.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct EntryRecord {
    #[prost(string, tag = "1")]
    pub content: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub md5: ::prost::alloc::string::String,
    #[prost(string, tag = "3")]
    pub format: ::prost::alloc::string::String,
    #[prost(string, tag = "4")]
    pub app: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    pub description: ::prost::alloc::string::String,
    #[prost(string, tag = "6")]
    pub tags: ::prost::alloc::string::String,
    #[prost(uint64, tag = "7")]
    pub created_ms: u64,
    #[prost(uint64, tag = "8")]
    pub modified_ms: u64,
}
/// An `EntryRecord` without all that a comparison does not need. Decoding it copies no content.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Md5Record {
    #[prost(string, tag = "2")]
    pub md5: ::prost::alloc::string::String,
}
