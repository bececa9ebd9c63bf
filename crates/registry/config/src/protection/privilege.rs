//! What only administrators may do, and who counts as one.

use crate::{ApprovalError, Error};
use muster_access::Context;
use muster_model::Principal;

/// A right of administrators that no other permission gives, not even that for `cluster`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Privilege {
    /// To set or remove a protection, or to pass one in an emergency.
    OverrideProtections,
    /// To declare an emergency while nothing is protected. The write is then an ordinary one.
    DeclareNeedlessEmergency,
    /// To reject a proposal without being its reviewer.
    RejectAnyProposal,
}

impl Privilege {
    /// Invariant: only an administrator who has logged in can get a content past a protection (G20). In the mode `open`, anonymous
    /// callers have an administrator's permissions too.
    pub fn is_held(self, context: &Context) -> bool {
        let is_administrator = context.caller.permissions.is_admin();
        let has_logged_in = context.caller.principal != Principal::Anonymous;
        match self {
            Self::OverrideProtections | Self::RejectAnyProposal => is_administrator && has_logged_in,
            Self::DeclareNeedlessEmergency => is_administrator,
        }
    }

    pub(crate) fn check(self, context: &Context) -> Result<(), Error> {
        if self.is_held(context) {
            return Ok(());
        }
        Err(ApprovalError::NotAdministrator.into())
    }
}
