//! Whether a node takes relaxed names.

use crate::error_kind::{ErrorKind, HasKind};
use crate::names::NameError;

/// The facts that decide whether a relaxed name may be written.
#[derive(Clone, Copy, Debug)]
pub struct NamePolicy {
    /// The setting `naming.relaxed_names`.
    pub is_relaxed: bool,
    /// Whether all members can parse relaxed names. An ephemeral registration cannot wait for Raft, so no name raises the feature level.
    pub is_upgraded: bool,
}

/// A relaxed name that the node does not take.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}; {remedy}")]
pub struct RefusedName {
    pub why: NameError,
    pub remedy: &'static str,
}

impl NamePolicy {
    /// Decides on a name by the result of its `check_plain`.
    ///
    /// # Errors
    /// [`RefusedName`].
    pub fn check(self, plain: Result<(), NameError>) -> Result<(), RefusedName> {
        let remedy = match (self.is_relaxed, self.is_upgraded) {
            (true, true) => return Ok(()),
            (true, false) => {
                "the setting naming.relaxed_names allows this name only after `muster cluster finish-upgrade`"
            }
            (false, _) => "the setting naming.relaxed_names = true allows this name",
        };
        plain.map_err(|why| RefusedName { why, remedy })
    }
}

impl HasKind for RefusedName {
    fn kind(&self) -> ErrorKind {
        self.why.kind()
    }
}
