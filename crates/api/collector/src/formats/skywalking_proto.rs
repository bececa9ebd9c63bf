// Generated from proto/client/skywalking.proto by `cargo xtask proto`. Hash: d2c8d6fdb4e155a2

#![allow(dead_code, unreachable_pub, clippy::all, reason = "generated code")]

#[derive(serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct SegmentCollection {
    #[prost(message, repeated, tag = "1")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub segments: ::prost::alloc::vec::Vec<SegmentObject>,
}
/// What one thread of one process has done for a trace.
#[derive(serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct SegmentObject {
    #[prost(string, tag = "1")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub trace_id: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub trace_segment_id: ::prost::alloc::string::String,
    #[prost(message, repeated, tag = "3")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub spans: ::prost::alloc::vec::Vec<SpanObject>,
    #[prost(string, tag = "4")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub service: ::prost::alloc::string::String,
    #[prost(string, tag = "5")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub service_instance: ::prost::alloc::string::String,
}
#[derive(serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct SpanObject {
    /// Counts from 0 in each segment.
    #[prost(int32, tag = "1")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub span_id: i32,
    /// In the same segment. -1 for its first span.
    #[prost(int32, tag = "2")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub parent_span_id: i32,
    /// Milliseconds since the Unix epoch.
    #[prost(int64, tag = "3")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub start_time: i64,
    #[prost(int64, tag = "4")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub end_time: i64,
    /// The spans of other segments that have caused this one.
    #[prost(message, repeated, tag = "5")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub refs: ::prost::alloc::vec::Vec<SegmentReference>,
    #[prost(string, tag = "6")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub operation_name: ::prost::alloc::string::String,
    /// The address of the other side.
    #[prost(string, tag = "7")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub peer: ::prost::alloc::string::String,
    /// 0: Entry, 1: Exit, 2: Local.
    #[prost(int32, tag = "8")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub span_type: i32,
    /// 0: Unknown, 1: Database, 2: RPCFramework, 3: Http, 4: MQ, 5: Cache, 6: FAAS.
    #[prost(int32, tag = "9")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub span_layer: i32,
    #[prost(bool, tag = "11")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub is_error: bool,
    #[prost(message, repeated, tag = "12")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub tags: ::prost::alloc::vec::Vec<KeyStringValuePair>,
    #[prost(message, repeated, tag = "13")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub logs: ::prost::alloc::vec::Vec<Log>,
}
#[derive(serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct SegmentReference {
    #[prost(string, tag = "3")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub parent_trace_segment_id: ::prost::alloc::string::String,
    #[prost(int32, tag = "4")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub parent_span_id: i32,
    #[prost(string, tag = "5")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub parent_service: ::prost::alloc::string::String,
}
#[derive(serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[derive(Clone, PartialEq, ::prost::Message)]
pub(crate) struct Log {
    /// Milliseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub time: i64,
    #[prost(message, repeated, tag = "2")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub data: ::prost::alloc::vec::Vec<KeyStringValuePair>,
}
#[derive(serde::Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[derive(Clone, PartialEq, Eq, Hash, ::prost::Message)]
pub(crate) struct KeyStringValuePair {
    #[prost(string, tag = "1")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub key: ::prost::alloc::string::String,
    #[prost(string, tag = "2")]
    #[serde(deserialize_with = "super::json::lenient")]
    pub value: ::prost::alloc::string::String,
}
