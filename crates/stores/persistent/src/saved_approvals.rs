//! What a restore does with protections and proposals.
//!
//! The invariant: it opens no proposal that the cluster has ended, renews no approval, and changes no protection unnoticed.

use crate::config_guard::{PROPOSALS, PROTECTIONS, REVOCATIONS};
use crate::configs::StoredConfig;
use crate::key_values::KeyValues;
use crate::proto::ConfigRecord;
use crate::saved::SavedState;
use crate::saved_configs::RESTORED_NOTE;

/// Whether a record is a proposal, one of its parts, or its end. A revocation is none of these: it belongs to an approved gray version,
/// which a restore copies also when it leaves out the proposals.
pub(crate) fn is_of_proposal(key: &str) -> bool {
    key.starts_with("config-proposal") && !key.starts_with(REVOCATIONS)
}

/// Returns the versions of a configuration that clients get.
fn current_versions(table: &KeyValues, name: &str) -> impl Iterator<Item = StoredConfig> {
    table.gray_configs(name).into_iter().chain(table.config(name))
}

impl SavedState {
    /// Whether its proposals can be restored into `cluster`. A cluster forgets ended proposals only when it gets a new one. So if it has a
    /// proposal that this state lacks, it may have ended and forgotten those that are open here.
    pub(crate) fn has_all_proposals_of(&self, cluster: &KeyValues) -> bool {
        cluster
            .starting_with(PROPOSALS)
            .all(|(key, _)| self.0.key_values.get(key).is_some())
    }

    /// Whether writing the configuration `name` past the protection `pattern` only completes an unfinished restore of this state: that
    /// restore has brought the protection, and nobody else has changed the configuration since it began.
    pub fn completes_restore(&self, cluster: &KeyValues, pattern: &str, name: &str) -> bool {
        let Some(begun) = cluster.restore_beginning(self.0.stamp.millis(), false) else {
            return false;
        };
        let key = format!("{PROTECTIONS}{pattern}");
        let both = self.0.key_values.get(&key).zip(cluster.get(&key));
        let has_brought_protection =
            both.is_some_and(|(saved, held)| held.value == saved.value && held.revision > begun);

        // Each write leaves a current version or a removal with its revision. The other rows have that of the write that replaced them.
        let removals = cluster.config_history(name).into_iter().filter(|it| it.record.removed);
        let mut written_since = current_versions(cluster, name)
            .chain(removals)
            .filter(|it| it.revision > begun);
        has_brought_protection && written_since.all(|it| self.has_restored(name, &it.record))
    }

    /// Whether a restore of this state has published or copied `record`. A copy can have another number.
    fn has_restored(&self, name: &str, record: &ConfigRecord) -> bool {
        let is_published = !record.removed && record.annotation.as_ref().is_some_and(|it| it.note == RESTORED_NOTE);
        let table = &self.0.key_values;
        let is_same = |saved: &ConfigRecord| {
            saved.md5 == record.md5 && saved.gray == record.gray && saved.removed == record.removed
        };
        // Any writer can set the note, but a restore publishes only current versions.
        if is_published && current_versions(table, name).any(|it| is_same(&it.record)) {
            return true;
        }
        let mut own = current_versions(table, name).chain(table.config_history(name));
        own.any(|it| is_same(&it.record) && it.record.modified_ms == record.modified_ms)
    }

    /// Returns the pattern of a protection that `cluster` has with other roles.
    pub fn differing_protection(&self, cluster: &KeyValues) -> Option<String> {
        let mut own = self.0.key_values.starting_with(PROTECTIONS);
        let (key, _) = own.find(|(key, saved)| cluster.get(key).is_some_and(|held| held.value != saved.value))?;
        key.strip_prefix(PROTECTIONS).map(str::to_owned)
    }
}
