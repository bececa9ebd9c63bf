// Generated from proto/disk/naming.proto by `cargo xtask proto`. Hash: 0fa6fae63ac4518f

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

/// The stored form of a `NamespaceInfo`.
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct InfoRecord {
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    pub description: ::prost::alloc::string::String,
}
