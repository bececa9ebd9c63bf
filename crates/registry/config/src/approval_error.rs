//! Refusals that have to do with protections and proposals.

use crate::review::Decision;
use muster_model::{ErrorKind, HasKind};

/// Why a write, a protection, a proposal or a decision is refused. `name` is that of a configuration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApprovalError {
    #[error(
        "{name} is protected: propose the change with --propose or in the console, for approval by the role {reviewers}"
    )]
    Protected { name: String, reviewers: String },
    #[error(
        "nothing is restored, because it would change {name}, which is protected; --emergency with a --note allows that"
    )]
    ProtectedFromRestore { name: String },
    #[error(
        "nothing is restored, because it would change the roles of the protection {pattern}; --emergency with a --note allows that"
    )]
    ProtectionInRestore { pattern: String },
    #[error("only an administrator may change protections or declare an emergency")]
    NotAdministrator,
    #[error("an emergency needs a note that says why")]
    EmergencyWithoutNote,
    #[error("a protection needs access.mode = \"enforced\", because reviewers must log in")]
    NotEnforced,
    #[error("nobody has the role {role:.100}; give it to somebody first")]
    UnknownRole { role: String },
    #[error("a cluster can have {max} protections")]
    TooManyProtections { max: usize },
    #[error("a protection can exempt {max} roles")]
    TooManyExemptRoles { max: usize },
    #[error("no protection has the pattern {pattern}")]
    NoProtection { pattern: String },
    #[error("there is no such proposal, or you may not read all its configurations")]
    NoProposal,
    #[error("a proposal of several configurations can have {count} changes and {bytes} bytes; propose them in parts")]
    TooLarge { count: usize, bytes: usize },
    #[error("an author can have {count} open or outdated proposals, with {bytes} bytes in all; withdraw one first")]
    TooManyOfAuthor { count: usize, bytes: u64 },
    #[error(
        "a cluster can have {count} open or outdated proposals, with {bytes} bytes in all; reject or withdraw some first"
    )]
    TooManyProposals { count: usize, bytes: u64 },
    #[error("a cluster can have {count} drafts, with {bytes} bytes in all; publish, reject or withdraw some first")]
    TooManyDrafts { count: usize, bytes: u64 },
    #[error("nobody may approve their own proposal")]
    OwnProposal,
    #[error("the proposal was made without a login, so nobody counts as a second person; propose it again")]
    AuthorUnknown,
    #[error("only somebody with the role {role} may review this proposal")]
    NotReviewer { role: String },
    #[error("only its author may withdraw a proposal")]
    NotAuthor,
    #[error("the proposal is outdated, because {name} was changed after it; propose the change again")]
    Outdated { name: String },
    #[error("the proposal is {} already", decision.as_str())]
    Ended { decision: Decision },
    #[error("the proposal deletes {name} or changes a gray version of it, so it cannot be approved as a rollout")]
    NoRollout { name: String },
    #[error("{name} has a rollout already, so the proposal cannot start one")]
    RolloutRuns { name: String },
}

impl HasKind for ApprovalError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Protected { .. } | Self::ProtectedFromRestore { .. } | Self::ProtectionInRestore { .. } => {
                ErrorKind::ConfigProtected
            }
            Self::NotAdministrator => ErrorKind::ProtectionNeedsAdmin,
            Self::NotEnforced => ErrorKind::ProtectionNeedsLogins,
            Self::UnknownRole { .. } => ErrorKind::ProtectionRoleUnused,
            Self::EmergencyWithoutNote => ErrorKind::EmergencyWithoutNote,
            Self::OwnProposal => ErrorKind::OwnProposal,
            Self::AuthorUnknown => ErrorKind::ProposalWithoutAuthor,
            Self::NotReviewer { .. } => ErrorKind::NotReviewer,
            Self::NotAuthor => ErrorKind::NotAuthor,
            Self::Outdated { .. } => ErrorKind::ProposalOutdated,
            Self::Ended { .. } => ErrorKind::ProposalEnded,
            Self::NoRollout { .. } | Self::RolloutRuns { .. } => ErrorKind::ProposalNotForRollout,
            Self::NoProtection { .. } | Self::NoProposal => ErrorKind::NotFound,
            Self::TooManyProtections { .. }
            | Self::TooManyExemptRoles { .. }
            | Self::TooManyDrafts { .. }
            | Self::TooLarge { .. }
            | Self::TooManyOfAuthor { .. }
            | Self::TooManyProposals { .. } => ErrorKind::LimitReached,
        }
    }
}
