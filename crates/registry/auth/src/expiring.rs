//! Records that expire. No task deletes them: whenever a record is added, expired ones are deleted.

use crate::AccountError;
use crate::accounts::full;
use crate::table::{self, Draft};
use prost::Message;

/// The expired records that one transaction deletes. More would make it larger than Raft accepts.
const DELETED_MAX: usize = 1_000;

/// A table of records that expire.
pub(crate) struct ExpiringTable<R> {
    /// Start of the keys.
    pub(crate) prefix: &'static str,
    pub(crate) max: usize,
    /// What error messages call the records.
    pub(crate) what: &'static str,
    /// Returns when a record expires, in seconds since the epoch.
    pub(crate) expires: fn(&R) -> u64,
}

impl<R: Message + Default> ExpiringTable<R> {
    /// Makes room for a record whose key starts with `share`, which itself starts with the prefix. Returns the keys with this
    /// start whose records have not expired, each with the time when it expires.
    ///
    /// # Errors
    /// [`AccountError::Full`].
    pub(crate) fn make_room(
        &self,
        draft: &mut Draft<'_>,
        share: &str,
        now: u64,
    ) -> Result<Vec<(u64, String)>, AccountError> {
        let is_full = draft.persistent.count(self.prefix) >= self.max;
        // The records of others are only searched if there is no room.
        let searched = if is_full { self.prefix } else { share };
        let held = table::list::<R>(draft.persistent, searched).into_iter();
        let (left, expired): (Vec<_>, Vec<_>) = held
            .map(|(name, record)| ((self.expires)(&record), format!("{searched}{name}")))
            .partition(|(expires, _)| *expires >= now);
        if is_full && expired.is_empty() {
            return Err(full(self.what, self.max));
        }
        let deleted = expired.into_iter().take(DELETED_MAX);
        deleted.for_each(|(_, key)| draft.delete(key));
        Ok(left.into_iter().filter(|(_, key)| key.starts_with(share)).collect())
    }
}
