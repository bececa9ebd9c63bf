//! Whether a node takes relaxed names.

use crate::error_kind::{ErrorKind, HasKind};
use crate::names::NameError;

/// Whether a relaxed name may be written.
#[derive(Clone, Copy, Debug)]
pub struct NamePolicy {
    /// The setting `naming.relaxed_names`.
    pub is_relaxed: bool,
}

/// A relaxed name that the node does not take.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{why}; {}", Self::REMEDY)]
pub struct RefusedName {
    pub why: NameError,
}

impl RefusedName {
    pub const REMEDY: &str = "the setting naming.relaxed_names = true allows this name";
}

impl NamePolicy {
    /// Decides on a name by the result of its `check_plain`.
    ///
    /// # Errors
    /// [`RefusedName`].
    pub fn check(self, plain: Result<(), NameError>) -> Result<(), RefusedName> {
        if self.is_relaxed {
            return Ok(());
        }
        plain.map_err(|why| RefusedName { why })
    }
}

impl HasKind for RefusedName {
    fn kind(&self) -> ErrorKind {
        self.why.kind()
    }
}
