//! Converts changes to rows of a page.

use super::view::{ChangeList, ChangeRow};
use crate::request::visit::Visit;
use muster_http::failure::Failure;
use muster_operations::change_progress::{self, Progress};
use muster_operations::recent_changes::{Change, Query};

/// The changes on a page.
pub(crate) const SHOWN: usize = 100;

pub(super) fn row(change: &Change, progress: Option<&Progress>) -> ChangeRow {
    ChangeRow {
        change: change.clone(),
        progress: progress.cloned(),
    }
}

/// Returns the latest changes for a page. The caller has checked the permission.
pub(crate) async fn list(call: &Visit, query: Query, count: usize) -> Result<ChangeList, Failure> {
    let found = call.latest_changes(query, count).await?;
    let progress = change_progress::of_newest(&call.operations, &call.naming, &found.changes).await?;
    let silent = found.members.iter().filter(|(_, report)| report.is_err());
    Ok(ChangeList {
        edits: Vec::new(),
        is_cut: found.changes.len() >= count,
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
