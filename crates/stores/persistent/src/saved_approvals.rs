//! What a restore does with protections and proposals.
//!
//! The invariant: it opens no proposal that the cluster has ended, and changes no protection unnoticed.

use crate::config_guard::{PROPOSALS, PROTECTIONS};
use crate::key_values::KeyValues;
use crate::saved::SavedState;

/// The start of the keys of proposals, of their parts and of their ends.
pub(crate) const PROPOSAL_RECORDS: &str = "config-proposal";
/// The ends of approvals are always restored, as the approved gray versions are.
pub(crate) const REVOCATIONS: &str = "config-proposal-revoked/";

impl SavedState {
    /// Whether its proposals can be restored into `cluster`. A cluster forgets ended proposals only when it gets a new one. So if it has a
    /// proposal that this state lacks, it may have ended and forgotten those that are open here.
    pub(crate) fn has_all_proposals_of(&self, cluster: &KeyValues) -> bool {
        cluster
            .starting_with(PROPOSALS)
            .all(|(key, _)| self.0.key_values.get(key).is_some())
    }

    /// If an unfinished restore of this state has brought the protection `pattern` to `cluster`, returns the time at which it began.
    pub fn restore_that_brought(&self, pattern: &str, cluster: &KeyValues) -> Option<u64> {
        let (revision, begun_ms) = cluster.restore_beginning(self.0.stamp.millis(), false)?;
        let key = format!("{PROTECTIONS}{pattern}");
        let (saved, held) = (self.0.key_values.get(&key)?, cluster.get(&key)?);
        (held.value == saved.value && held.revision > revision).then_some(begun_ms)
    }

    /// Returns the pattern of a protection that `cluster` has with other roles.
    pub fn differing_protection(&self, cluster: &KeyValues) -> Option<String> {
        let mut own = self.0.key_values.starting_with(PROTECTIONS);
        let (key, _) = own.find(|(key, saved)| cluster.get(key).is_some_and(|held| held.value != saved.value))?;
        key.strip_prefix(PROTECTIONS).map(str::to_owned)
    }
}
