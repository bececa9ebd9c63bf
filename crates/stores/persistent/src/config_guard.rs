//! Keeps a write of configurations from being applied in another state than the one in which it was allowed.
//!
//! The member that takes a request decides whether a protection allows it, and that member can lag. So the command says what the member
//! has seen. A command without a guard has seen no protection (docs/adr/040-approval.md).

use crate::key_values::{KeyValues, NotWritten, Transaction};
use crate::old_logs::OldRules;
use crate::proto::ConfigGuard;
use std::sync::Arc;

/// The start of the keys of protections. Their values belong to `muster_config`.
pub const PROTECTIONS: &str = "config-protection/";
/// The start of the keys of proposals.
pub const PROPOSALS: &str = "config-proposal/";
/// The start of the keys that end the approvals of gray versions.
pub const REVOCATIONS: &str = "config-proposal-revoked/";

impl KeyValues {
    /// Grows when a protection is added or changed. A removal may leave it as it is, and makes no allowed write a forbidden one.
    fn protections_revision(&self) -> u64 {
        let revisions = self.starting_with(PROTECTIONS).map(|(_, stored)| stored.revision);
        revisions.max().unwrap_or(0)
    }

    /// Returns a guard that holds while the protections and the configurations `names` are as they are in this table.
    pub fn guard<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> ConfigGuard {
        let last_number = |name: &str| (name.to_owned(), self.last_number(name));
        ConfigGuard {
            protections: self.protections_revision(),
            last_numbers: names.into_iter().map(last_number).collect(),
            transaction: None,
        }
    }

    pub(crate) fn check_guard(&self, guard: Option<&ConfigGuard>, old: OldRules) -> Result<(), NotWritten> {
        let holds = match guard {
            Some(guard) => {
                let is_unchanged = |(name, last): (&String, &u64)| self.last_number(name) == *last;
                guard.protections == self.protections_revision() && guard.last_numbers.iter().all(is_unchanged)
            }
            None => old.ignores_protections || self.protections_revision() == 0,
        };
        if holds { Ok(()) } else { Err(NotWritten::GuardFailed) }
    }

    /// Applies the transaction of a guard, and returns its keys. It must be the last step of a write that can fail.
    pub(crate) fn apply_guard(&mut self, guard: Option<&ConfigGuard>, index: u64) -> Result<Vec<Arc<str>>, NotWritten> {
        let Some(record) = guard.and_then(|guard| guard.transaction.clone()) else {
            return Ok(Vec::new());
        };
        let transaction = Transaction::try_from(record).map_err(|_| NotWritten::ConditionFailed)?;
        match self.apply(transaction, index, false) {
            Err(NotWritten::ConditionFailed) => Err(NotWritten::GuardFailed),
            applied => applied,
        }
    }
}
