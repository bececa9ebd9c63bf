// Generated from proto/peer/collector.proto by `cargo xtask proto`. Hash: f3302829acf2d18e

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct TracesRequest {
    #[prost(oneof = "traces_request::About", tags = "1, 2, 3, 4, 5, 6, 7, 8")]
    pub about: ::core::option::Option<traces_request::About>,
}
/// Nested message and enum types in `TracesRequest`.
pub mod traces_request {
    #[derive(Clone, PartialEq, ::prost::Oneof)]
    pub(crate) enum About {
        /// Answered with `names`. The text is not used.
        #[prost(string, tag = "1")]
        Services(::prost::alloc::string::String),
        /// Answered with `names`. The text is a service.
        #[prost(string, tag = "2")]
        SpanNames(::prost::alloc::string::String),
        #[prost(string, tag = "3")]
        RemoteServices(::prost::alloc::string::String),
        /// Answered with `names`. The text is the key of a tag.
        #[prost(string, tag = "4")]
        TagValues(::prost::alloc::string::String),
        /// Answered with `matches`.
        #[prost(message, tag = "5")]
        Search(super::SearchRequest),
        /// Answered with `spans`.
        #[prost(message, tag = "6")]
        Traces(super::IdList),
        /// Answered with `spans`, which have only what the calls between services depend on.
        #[prost(message, tag = "7")]
        Calls(super::Period),
        /// Answered with `spans`: those with which a service begins its work, without details.
        #[prost(message, tag = "8")]
        Requests(super::Period),
    }
}
/// Microseconds since the Unix epoch. Both ends belong to it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Period {
    #[prost(uint64, tag = "1")]
    pub first_us: u64,
    #[prost(uint64, tag = "2")]
    pub last_us: u64,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct SearchRequest {
    #[prost(string, optional, tag = "1")]
    pub service: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "2")]
    pub remote_service: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(string, optional, tag = "3")]
    pub span_name: ::core::option::Option<::prost::alloc::string::String>,
    #[prost(message, repeated, tag = "4")]
    pub conditions: ::prost::alloc::vec::Vec<TagCondition>,
    #[prost(uint64, tag = "5")]
    pub shortest_us: u64,
    #[prost(uint64, tag = "6")]
    pub longest_us: u64,
    #[prost(message, optional, tag = "7")]
    pub period: ::core::option::Option<Period>,
    /// Unless it is 0, the member can stop after so many of its newest parts that meet all requirements.
    #[prost(uint32, tag = "8")]
    pub newest: u32,
    /// If there are any, only these traces are searched.
    #[prost(message, repeated, tag = "9")]
    pub ids: ::prost::alloc::vec::Vec<Id>,
}
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct TagCondition {
    #[prost(string, tag = "1")]
    pub name: ::prost::alloc::string::String,
    #[prost(string, optional, tag = "2")]
    pub value: ::core::option::Option<::prost::alloc::string::String>,
}
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct IdList {
    #[prost(message, repeated, tag = "1")]
    pub ids: ::prost::alloc::vec::Vec<Id>,
}
/// The id of a trace.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Id {
    #[prost(fixed64, tag = "1")]
    pub high: u64,
    #[prost(fixed64, tag = "2")]
    pub low: u64,
}
/// A node whose collector is off sends an empty one.
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct TracesResponse {
    #[prost(string, repeated, tag = "1")]
    pub names: ::prost::alloc::vec::Vec<::prost::alloc::string::String>,
    #[prost(message, repeated, tag = "2")]
    pub matches: ::prost::alloc::vec::Vec<Match>,
    /// A `ListOfSpans` of Zipkin's `zipkin.proto3`.
    #[prost(bytes = "vec", tag = "3")]
    pub spans: ::prost::alloc::vec::Vec<u8>,
    /// The answer had no room for everything. The oldest traces are missing.
    #[prost(bool, tag = "4")]
    pub is_cut: bool,
    /// From when on the member has all its traces.
    #[prost(fixed64, optional, tag = "5")]
    pub oldest_us: ::core::option::Option<u64>,
    /// Whether earlier ones have made room for newer ones.
    #[prost(bool, tag = "6")]
    pub has_deleted: bool,
    /// `matches` can lack the parts that have started before this time.
    #[prost(fixed64, tag = "7")]
    pub searched_from_us: u64,
}
/// What one part of a trace contributes to a search.
#[derive(Clone, Copy, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct Match {
    #[prost(message, optional, tag = "1")]
    pub id: ::core::option::Option<Id>,
    /// The earliest time of a span without a parent, or of any span if the part has no such one.
    #[prost(fixed64, optional, tag = "2")]
    pub started_us: ::core::option::Option<u64>,
    #[prost(bool, tag = "3")]
    pub has_root: bool,
    /// One bit for each requirement that a span of the part meets: duration, remote service, span name, and then the conditions.
    #[prost(uint32, tag = "4")]
    pub met: u32,
}
