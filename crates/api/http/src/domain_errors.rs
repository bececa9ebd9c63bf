//! Chooses the statuses and codes for errors of access control, configurations and operations.

use crate::code::Code;
use crate::failure::Failure;
use hyper::StatusCode;
use muster_auth::{AccountError, LoginError};
use muster_model::HasKind;
use muster_naming::Error;

/// Nacos's clients log in again after 403, and not after 401.
impl From<LoginError> for Failure {
    fn from(error: LoginError) -> Self {
        let (status, code) = match error {
            LoginError::Refused
            | LoginError::NoRole(_)
            | LoginError::TokenInvalid
            | LoginError::TokenExpired
            | LoginError::ExternalToken { .. } => (StatusCode::FORBIDDEN, Code::AccessDenied),
            LoginError::TooManyAttempts { retry_after } => return Failure::limited(retry_after, error.to_string()),
            LoginError::Busy | LoginError::DirectoryUnavailable => (StatusCode::SERVICE_UNAVAILABLE, Code::Server),
            LoginError::NoKey(error) => return error.into(),
        };
        Failure::of_kind(status, code, error.to_message())
    }
}

impl From<AccountError> for Failure {
    fn from(error: AccountError) -> Self {
        let (status, code) = match error {
            AccountError::Denied | AccountError::NoBootstrapToken => (StatusCode::FORBIDDEN, Code::AccessDenied),
            AccountError::AdminExists => (StatusCode::CONFLICT, Code::AdminExists),
            AccountError::BadName(_)
            | AccountError::BadPassword
            | AccountError::SharedPassword
            | AccountError::NameOfPerson(_)
            | AccountError::BadHash
            | AccountError::BadKeepTime
            | AccountError::TooManyKept(_)
            | AccountError::OtherSpelling(_)
            | AccountError::UserExists(_)
            | AccountError::UserNotFound(_)
            | AccountError::RoleNotFound(_)
            | AccountError::HasRole { .. }
            | AccountError::LastAdmin(_)
            | AccountError::AdminRole
            | AccountError::BadClientId
            | AccountError::BadScope
            | AccountError::BadTokenSeconds { .. }
            | AccountError::BadGrantType(_)
            | AccountError::BadRedirectUri(_)
            | AccountError::NoRedirectUri
            | AccountError::PublicClient
            | AccountError::BadKeys
            | AccountError::ClientExists(_)
            | AccountError::ClientNotFound(_)
            | AccountError::Permission(_) => (StatusCode::BAD_REQUEST, Code::ParameterIllegal),
            AccountError::Busy | AccountError::Full { .. } | AccountError::TableFull => {
                (StatusCode::SERVICE_UNAVAILABLE, Code::Server)
            }
            AccountError::Propose(error) => return Error::Consensus(error).into(),
            AccountError::Internal(text) => return Error::Internal(text).into(),
        };
        Failure::of_kind(status, code, error.to_message())
    }
}

impl From<muster_config::Error> for Failure {
    fn from(error: muster_config::Error) -> Self {
        use muster_config::Error;
        let detailed = |status, code| Failure::of_kind(status, code, error.to_message());
        match error {
            Error::Changed | Error::NotMerged(_) => detailed(StatusCode::CONFLICT, Code::ResourceConflict),
            Error::NotFound(_) => detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound),
            Error::Approval(ref refusal) => {
                let (status, code) = status_of_approval(refusal);
                detailed(status, code)
            }
            Error::TooManyGrays { .. } => detailed(StatusCode::BAD_REQUEST, Code::TooManyGrays),
            Error::Invalid(_) => detailed(StatusCode::BAD_REQUEST, Code::ParameterIllegal),
            Error::Full(_) => detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server),
            Error::Denied(error) => Failure::Naming(error.into()),
            Error::Consensus(error) => Failure::Naming(error.into()),
            Error::Internal(text) => Failure::Naming(muster_naming::Error::Internal(text)),
        }
    }
}

fn status_of_approval(refusal: &muster_config::ApprovalError) -> (StatusCode, Code) {
    use muster_config::ApprovalError as E;
    match refusal {
        // Not 403 for a protected configuration: Nacos's clients would log in again, and repeat the write.
        E::Protected { .. }
        | E::ProtectedFromRestore { .. }
        | E::ProtectionInRestore { .. }
        | E::EmergencyWithoutNote
        | E::NotEnforced
        | E::UnknownRole { .. }
        | E::TooManyProtections { .. }
        | E::TooManyExemptRoles { .. }
        | E::TooManyDrafts { .. }
        | E::TooLarge { .. }
        | E::TooManyOfAuthor { .. }
        | E::TooManyProposals { .. }
        | E::NoRollout { .. } => (StatusCode::BAD_REQUEST, Code::ParameterIllegal),
        E::NotAdministrator | E::OwnProposal | E::AuthorUnknown | E::NotReviewer { .. } | E::NotAuthor => {
            (StatusCode::FORBIDDEN, Code::AccessDenied)
        }
        E::NoProtection { .. } | E::NoProposal => (StatusCode::NOT_FOUND, Code::ResourceNotFound),
        E::Outdated { .. } | E::Ended { .. } | E::RolloutRuns { .. } => (StatusCode::CONFLICT, Code::ResourceConflict),
    }
}

impl From<muster_operations::Error> for Failure {
    fn from(error: muster_operations::Error) -> Self {
        use muster_operations::Error;
        match error {
            Error::Refused(refusal) => refusal.into(),
            Error::Naming(error) => error.into(),
            Error::NotFound(text) => Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text),
            Error::Conflict(text) => Failure::detailed(StatusCode::CONFLICT, Code::Server, text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_that_the_group_refuses_is_409() {
        let failure = Failure::from(muster_operations::Error::Conflict("x".to_owned()));
        assert!(matches!(
            failure,
            Failure::Detailed {
                status: StatusCode::CONFLICT,
                ..
            }
        ));
    }
}
