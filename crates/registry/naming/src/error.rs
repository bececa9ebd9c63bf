//! Errors of the naming service.

use muster_access::Denied;
use muster_consensus::ProposeError;
use muster_model::{
    ClusterName, ErrorKind, ErrorMessage, HasKind, InstanceKey, Kind, NamespaceId, RefusedName, ServiceKey,
    TimingsError,
};
use muster_persistent::{Conflicts, Rejection, WriteError};

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The caller may not do this.
    #[error(transparent)]
    Denied(#[from] Denied),
    #[error(transparent)]
    Name(#[from] RefusedName),
    #[error("service {service} holds {found} instances, not {asked}")]
    KindMismatch {
        service: ServiceKey,
        found: Kind,
        asked: Kind,
    },
    #[error("beat interval must be less than beat timeout and delete timeout")]
    Timings,
    #[error("metadata holds {chars} characters, more than {chars_max}")]
    MetadataTooLong { chars: usize, chars_max: usize },
    #[error("service {0} not found")]
    ServiceNotFound(ServiceKey),
    #[error("service {0} already exists")]
    ServiceExists(ServiceKey),
    #[error("service {0} still has instances")]
    ServiceNotEmpty(ServiceKey),
    #[error("instance {key} of {service} not found")]
    InstanceNotFound { service: ServiceKey, key: InstanceKey },
    #[error("instance {key} of {service} is a copy: its client uses {home}, so change it there")]
    Copy {
        service: ServiceKey,
        key: InstanceKey,
        home: String,
    },
    #[error("the metadata sites must be failover, all or local, and sites.minimum a number above 0")]
    BadSiteRule,
    /// A restore would replace data, and its caller has not allowed that.
    #[error(
        "{0}. --only-missing adds what the cluster lacks. --overwrite also replaces the rest: save a snapshot first, because only \
         configurations have a history"
    )]
    NotEmpty(Conflicts),
    /// The health cannot be set by hand, because a health checker sets it.
    #[error("health check of {service} cluster {cluster} is still working")]
    CheckerWorks { service: ServiceKey, cluster: ClusterName },
    #[error("namespace {0} already exists")]
    NamespaceExists(NamespaceId),
    #[error("namespace {0} not found")]
    NamespaceNotFound(NamespaceId),
    /// Name or description of a namespace are not allowed.
    #[error("{0}")]
    BadNamespace(ErrorMessage),
    #[error("switch {entry}: {problem}")]
    BadSwitch { entry: String, problem: String },
    #[error("this node is full: {0}")]
    Full(String),
    #[error("this node is behind, and the others do not get its beats: use another node")]
    BeatNotShared,
    /// The write failed, or its outcome is unknown. See [`ProposeError`].
    #[error(transparent)]
    Consensus(#[from] ProposeError),
    #[error("{0}")]
    Internal(String),
}

impl Error {
    /// Returns the message, unless the client's next attempt is likely to succeed.
    pub fn lasting_reason(&self) -> Option<String> {
        let is_temporary = matches!(self, Self::Consensus(_) | Self::BeatNotShared | Self::Internal(_));
        (!is_temporary).then(|| self.to_string())
    }
}

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::ServiceExists(service) => Error::ServiceExists(service),
            Rejection::ServiceNotFound(service) => Error::ServiceNotFound(service),
            Rejection::ServiceNotEmpty(service) => Error::ServiceNotEmpty(service),
            Rejection::InstanceNotFound { service, key } => Error::InstanceNotFound { service, key },
            full @ (Rejection::TableFull | Rejection::TooManyGrays) => Error::Full(full.to_string()),
            other @ (Rejection::ConditionFailed | Rejection::GuardFailed | Rejection::UnknownCommand(_)) => {
                Error::Internal(other.to_string())
            }
        }
    }
}

impl From<WriteError> for Error {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Propose(error) => Error::Consensus(error),
            WriteError::Rejected(rejection) => rejection.into(),
        }
    }
}

impl From<muster_ephemeral::Error> for Error {
    fn from(error: muster_ephemeral::Error) -> Self {
        match error {
            full @ muster_ephemeral::Error::Full { .. } => Error::Full(full.to_string()),
            // The connection is closed, so the client does not get this answer.
            ended @ muster_ephemeral::Error::ConnectionEnded { .. } => Error::Internal(ended.to_string()),
            muster_ephemeral::Error::InstanceNotFound { service, key } => Error::InstanceNotFound { service, key },
        }
    }
}

impl From<TimingsError> for Error {
    fn from(_: TimingsError) -> Self {
        Error::Timings
    }
}

impl HasKind for Error {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Denied(denied) => denied.kind(),
            Self::Name(refused) => refused.kind(),
            Self::KindMismatch { .. } | Self::NotEmpty(_) | Self::CheckerWorks { .. } => ErrorKind::Conflict,
            Self::Timings | Self::BadSiteRule => ErrorKind::Invalid,
            Self::MetadataTooLong { .. } => ErrorKind::TooLong,
            Self::ServiceNotFound(_) | Self::InstanceNotFound { .. } | Self::NamespaceNotFound(_) => {
                ErrorKind::NotFound
            }
            Self::ServiceExists(_) | Self::NamespaceExists(_) => ErrorKind::AlreadyExists,
            Self::ServiceNotEmpty(_) => ErrorKind::ServiceNotEmpty,
            Self::Copy { .. } => ErrorKind::InstanceIsCopy,
            Self::BadNamespace(message) => message.kind,
            Self::BadSwitch { .. } => ErrorKind::InvalidSwitch,
            Self::Full(_) => ErrorKind::NodeFull,
            Self::BeatNotShared => ErrorKind::NotReady,
            Self::Consensus(error) => error.kind(),
            Self::Internal(_) => ErrorKind::Internal,
        }
    }
}
