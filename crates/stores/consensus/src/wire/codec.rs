//! Encodes and decodes protobuf messages.

use bytes::Bytes;
use prost::Message;
use std::io;

/// The bytes are not a valid message, or were written by a newer version.
#[derive(Debug, thiserror::Error)]
#[error("invalid message: {0}")]
pub(crate) struct DecodeError(pub(super) String);

impl From<prost::DecodeError> for DecodeError {
    fn from(error: prost::DecodeError) -> Self {
        Self(error.to_string())
    }
}

impl From<DecodeError> for io::Error {
    fn from(error: DecodeError) -> Self {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

/// The error for a message without a required field.
pub(super) fn missing(field: &str) -> DecodeError {
    DecodeError(format!("{field} is missing"))
}

pub(crate) fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, DecodeError> {
    Ok(M::decode(bytes)?)
}

pub(crate) fn encode(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}
