//! Converts changes to rows of a page.

use super::view::{ChangeList, ChangeRow, ChangedValue, Told};
use crate::request::visit::Visit;
use muster_http::failure::Failure;
use muster_operations::change_progress::{self, Progress};
use muster_operations::recent_changes::{self, Change, Query};

/// The changes on a page.
pub(crate) const SHOWN: usize = 100;

pub(super) fn row(change: &Change, progress: Option<&Progress>) -> ChangeRow {
    let Change { service, record } = change;
    ChangeRow {
        id: change.id().to_string(),
        at_ms: record.time_ms,
        namespace: service.namespace().to_string(),
        group: service.group().to_string(),
        name: service.name().to_string(),
        address: record.address.clone(),
        event: record.event.clone(),
        cause: record.cause.clone(),
        by: record.by.clone(),
        source: record.source.clone(),
        values: record.values.iter().map(value).collect(),
        told: progress.map(|progress| Told {
            subscribers: progress.subscribers,
            confirmed: progress.confirmed,
            slowest_ms: progress.slowest_ms(),
        }),
    }
}

fn value(changed: &recent_changes::ChangedValue) -> ChangedValue {
    ChangedValue {
        key: changed.key.clone(),
        before: changed.before.clone(),
        after: changed.after.clone(),
    }
}

/// Returns the latest changes for a page. The caller has checked the permission.
pub(crate) async fn list(call: &Visit, query: Query, count: usize) -> Result<ChangeList, Failure> {
    let found = call.latest_changes(query, count).await?;
    let progress = change_progress::of_newest(&call.operations, &call.naming, &found.changes).await?;
    let silent = found.members.iter().filter(|(_, told)| told.is_err());
    Ok(ChangeList {
        silent: silent.map(|(id, _)| id.0).collect(),
        // Otherwise there may be more.
        known_since_ms: found.known_since_ms().filter(|_| found.changes.len() < count),
        rows: found
            .changes
            .iter()
            .map(|change| row(change, progress.get(&change.id())))
            .collect(),
        now_ms: call.server.clock.wall_ms(),
    })
}
