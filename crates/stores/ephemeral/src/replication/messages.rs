//! Encodes and decodes the messages in `proto/peer/ephemeral.proto`. The length of every list is checked before it is used.

pub(crate) use crate::proto::{
    Batch, DigestRequest, DigestResponse, FetchRequest, FetchResponse, LastSeen, LeafList, RenewRequest, RenewResponse,
    SnapshotRequest, SnapshotResponse,
};
use crate::store::record::Version;
use bytes::Bytes;
use muster_model::{MemberId, Stamp};
use muster_transport::HandlerError;
use std::sync::Once;

/// Largest number of hashes in a message. Each takes 12 bytes.
pub(crate) const HASHES_MAX: usize = 65_536;
/// Larger bodies are refused without decoding them.
const BODY_BYTES_MAX: usize = 16 << 20;

/// Why a message is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error("message of {bytes} bytes is too long")]
    TooLong { bytes: usize },
    #[error("malformed message: {0}")]
    Malformed(String),
    #[error("{what} out of bounds")]
    OutOfBounds { what: &'static str },
    #[error("invalid name: {0}")]
    Name(#[from] muster_model::NameError),
}

impl From<DecodeError> for HandlerError {
    fn from(error: DecodeError) -> Self {
        crate::metrics::MALFORMED.inc();
        HandlerError::Failed(error.to_string())
    }
}

pub(crate) fn decode<M: prost::Message + Default>(body: Bytes) -> Result<M, DecodeError> {
    if body.len() > BODY_BYTES_MAX {
        return Err(DecodeError::TooLong { bytes: body.len() });
    }
    let bytes = body.len();
    let message = M::decode(body).map_err(|error| DecodeError::Malformed(error.to_string()))?;
    // All members encode with prost, so only dropped fields make a message shorter.
    if message.encoded_len() < bytes {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            tracing::warn!(
                "a newer member sends fields about ephemeral instances that this node drops; upgrade this node"
            );
        });
        crate::metrics::NOT_UNDERSTOOD.inc();
    }
    Ok(message)
}

pub(crate) fn encode(message: &impl prost::Message) -> Bytes {
    message.encode_to_vec().into()
}

impl LastSeen {
    /// Checks the lengths of the lists.
    pub(crate) fn checked(self) -> Result<Self, DecodeError> {
        let paired = self.is_request || self.hashes.len() == self.ages_ms.len();
        let indexed = self.client_beats.len() <= self.hashes.len()
            && self
                .client_beats
                .iter()
                .all(|index| (*index as usize) < self.hashes.len());
        if self.hashes.len() > HASHES_MAX || !paired || !indexed {
            return Err(DecodeError::OutOfBounds { what: "list of beats" });
        }
        Ok(self)
    }
}

impl LeafList {
    /// Returns hash and version of each entry. Fails if the lists have different lengths.
    pub(crate) fn entries(&self) -> Result<impl Iterator<Item = (u64, Version)> + '_, DecodeError> {
        let count = self.hashes.len();
        if self.stamps.len() != count || self.origins.len() != count {
            return Err(DecodeError::OutOfBounds { what: "leaf list" });
        }
        Ok(self
            .hashes
            .iter()
            .zip(self.stamps.iter().zip(&self.origins))
            .map(|(hash, (stamp, origin))| {
                let version = Version {
                    stamp: Stamp(*stamp),
                    origin: MemberId(*origin),
                };
                (*hash, version)
            }))
    }
}
