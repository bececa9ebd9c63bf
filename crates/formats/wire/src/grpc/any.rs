//! The message type `google.protobuf.Any`, which contains the JSON of a payload.

use bytes::Bytes;

/// `google.protobuf.Any`. Its value is JSON. Nacos does not use `type_url`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Any {
    #[prost(string, tag = "1")]
    pub type_url: String,
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
}
