//! Errors of the configuration store.

use muster_access::Denied;
use muster_consensus::ProposeError;
use muster_persistent::{GRAYS_MAX, Rejection, WriteError};

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The configuration is not the one that the caller wants to replace.
    #[error("the configuration has changed")]
    Changed,
    /// There is no such version.
    #[error("{0}")]
    NotFound(String),
    #[error("a configuration can have {max} gray versions")]
    TooManyGrays { max: usize },
    /// A part of the configuration breaks a rule.
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Full(String),
    /// The caller has no permission.
    #[error(transparent)]
    Denied(#[from] Denied),
    /// The write failed, or its outcome is unknown. See [`ProposeError`].
    #[error(transparent)]
    Consensus(#[from] ProposeError),
    #[error("{0}")]
    Internal(String),
}

impl From<WriteError> for Error {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Propose(error) => Error::Consensus(error),
            WriteError::Rejected(Rejection::ConditionFailed) => Error::Changed,
            WriteError::Rejected(full @ Rejection::TableFull) => Error::Full(full.to_string()),
            WriteError::Rejected(Rejection::TooManyGrays) => Error::TooManyGrays { max: GRAYS_MAX },
            WriteError::Rejected(other) => Error::Internal(other.to_string()),
        }
    }
}
