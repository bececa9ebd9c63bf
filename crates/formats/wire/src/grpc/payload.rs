//! Creates payloads, the envelopes of all messages in Nacos's gRPC protocol.

use super::any::Any;
use super::proto::{Metadata, Payload};
use bytes::{BufMut, Bytes};
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint};

/// Creates a payload with a type and a body. Servers do not set the other fields.
pub fn payload(type_name: &str, json: Bytes) -> Payload {
    Payload {
        metadata: Some(Metadata {
            r#type: type_name.to_owned(),
            ..Metadata::default()
        }),
        body: Some(Any {
            type_url: String::new(),
            value: json,
        }),
    }
}

/// Returns the length of an encoded [`Payload`].
pub fn payload_bytes(type_name: &str, json_bytes: usize) -> usize {
    field_bytes(field_bytes(type_name.len())) + field_bytes(field_bytes(json_bytes))
}

/// Encodes a [`Payload`] up to its JSON, which has to follow. Written by hand, because prost would copy the JSON.
pub fn put_payload_head(bytes: &mut impl BufMut, type_name: &str, json_bytes: usize) {
    put_field(bytes, METADATA, field_bytes(type_name.len()));
    put_field(bytes, METADATA_TYPE, type_name.len());
    bytes.put_slice(type_name.as_bytes());
    put_field(bytes, BODY, field_bytes(json_bytes));
    put_field(bytes, BODY_VALUE, json_bytes);
}

/// Field numbers of `Payload`, `Metadata` and `Any`.
const METADATA: u32 = 2;
const METADATA_TYPE: u32 = 3;
const BODY: u32 = 3;
const BODY_VALUE: u32 = 2;

fn put_field(bytes: &mut impl BufMut, number: u32, length: usize) {
    encode_key(number, WireType::LengthDelimited, bytes);
    encode_varint(length as u64, bytes);
}

/// Returns the encoded length of a field with `length` bytes. Field numbers are below 16, so the tag is one byte.
fn field_bytes(length: usize) -> usize {
    1 + encoded_len_varint(length as u64) + length
}
