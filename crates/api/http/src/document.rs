//! Sends the OpenAPI document.

use crate::reply::Reply;
use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{self, HeaderMap, HeaderValue};
use serde_json::Value;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The bytes of the OpenAPI document and their `ETag`.
pub struct Document {
    bytes: Bytes,
    tag: HeaderValue,
}

impl Document {
    pub fn new(document: &Value) -> Self {
        let bytes = serde_json::to_vec(document).expect("a JSON value can be serialized");
        let mut hasher = DefaultHasher::new();
        bytes.hash(&mut hasher);
        let tag = format!("\"{:016x}\"", hasher.finish());
        Self {
            bytes: Bytes::from(bytes),
            tag: HeaderValue::from_bytes(tag.as_bytes()).expect("sixteen digits in quotes are a valid header value"),
        }
    }

    /// Answers the document, or 304 if the client has it already.
    pub fn reply(&self, headers: &HeaderMap) -> Reply {
        let reply = if headers.get(header::IF_NONE_MATCH) == Some(&self.tag) {
            Reply::empty(StatusCode::NOT_MODIFIED)
        } else {
            Reply::rendered_json(self.bytes.clone())
        };
        reply
            .with_header(header::ETAG, self.tag.clone())
            // Pages that show OpenAPI documents have another origin, and the document holds no secrets.
            .with_header(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"))
    }
}
