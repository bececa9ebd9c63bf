//! Decides which changes of operators stay when an address is registered again, or passes to another connection (G12).
//!
//! Invariant: while a connection publishes an address, an edit of a field ends only when its client changes that field. Only the
//! member with the connection applies this rule. The others store the result, so they can be of any release.

use super::Store;
use super::record::{InstanceState, Record};
use muster_model::{ConnectionId, Instance};
use std::borrow::Cow;
use std::sync::Arc;

impl Store {
    /// Returns `registered` with the edits in `current` that it keeps, or `None` if it keeps none. `by` is its connection.
    pub(super) fn with_kept_edits(
        &self,
        registered: &Instance,
        by: Option<ConnectionId>,
        record: &Record,
        current: &InstanceState,
    ) -> Option<Instance> {
        let known: &Instance = self.edited_before(current)?;
        let published = |connection| self.publications.instance(connection, &record.service, &record.key);
        let Some(before) = by.and_then(published) else {
            // Only the values tell a reconnect from a new process.
            return registered.with_edits_of(known);
        };
        let has_lease = current.held_by == self.here() && record.lease.connection() == by;
        // A process that has drained itself has not drained its replicas.
        let known = match has_lease {
            true => Cow::Borrowed(known),
            false => known.as_restarted(),
        };
        registered.with_untouched_edits_of(&known, &before)
    }
}

/// Returns what is listed when a connection gets the lease of `known` without a new registration: `published`, with what operators
/// have changed. The connection may belong to a replica with other values, so each change is made again.
pub(super) fn published_over(published: Arc<Instance>, known: &InstanceState) -> Arc<Instance> {
    // A process that has drained itself has not drained its replicas.
    let Some(known) = known.edited().map(|known| known.as_restarted()) else {
        return published;
    };
    let edited = published.with_untouched_edits_of(&known, &published);
    edited.map_or(published, Arc::new)
}
