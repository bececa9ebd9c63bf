//! The context of a request, and the checks of its permissions. `muster_naming` and `muster_config` share them.
//!
//! Each function of those two crates that reads or writes data checks the caller's permission for the key that it acts on. So the same
//! rules apply to the requests of all protocols. The tests of the checks are in those crates, too.
//!
//! This crate does not depend on accounts: the server implements [`Rights`] with the accounts of `muster_auth`.

mod checks;
mod context;
mod denied;
mod rights;

pub use checks::{AuditedChange, ReadFilter};
pub use context::Context;
pub use denied::Denied;
pub use rights::{Rights, RightsChanges, Unrestricted};
