//! Decides from its options and the history what `muster config rollback` goes back to.

use super::command::RollbackArgs;
use super::target::Target;
use muster_config_files::{HistoryRow, RollbackError, RollbackStep, RollbackTarget, plan_rollback};
use muster_sdk::configs::{ConfigHistory, ConfigOperation, ConfigWrite};

pub(super) fn row_of(write: &ConfigWrite) -> HistoryRow<'_> {
    let version = &write.written;
    HistoryRow {
        number: version.version,
        gray: version.gray.as_ref().map(|gray| &*gray.name),
        is_creation: write.operation == ConfigOperation::Created,
        is_removal: write.operation == ConfigOperation::Removed,
        is_current: write.is_current,
        write: (version.revision, version.modified_ms),
    }
}

/// Whether a rollback without a number leaves out what the last change has done to gray versions.
pub(super) fn undoes_only_main(arguments: &RollbackArgs, history: &ConfigHistory) -> bool {
    let rows: Vec<_> = history.writes.iter().map(row_of).collect();
    let with_ends = |goal| plan_rollback(&rows, goal, true);
    arguments.waiting.keep_gray
        || arguments.writing.end_gray
            && with_ends(RollbackTarget::LastChange) == with_ends(RollbackTarget::PreviousMain)
}

/// Whether the command leaves the last change alone, and only ends the gray releases.
///
/// Invariant: `--end-gray` without a number never brings back a content that a rollback, or the end of a gray release, has taken from
/// clients. So it finishes an earlier rollback, and is safe to repeat. Where the history cannot tell, the command asks or warns: see
/// [`may_follow_deleting_rollback`] and [`may_follow_repair_by_hand`].
pub(super) fn only_ends_grays(arguments: &RollbackArgs, history: &ConfigHistory, follows_rollback: bool) -> bool {
    if arguments.version.is_some() || !arguments.writing.end_gray || arguments.waiting.keep_gray || arguments.delete {
        return false;
    }
    if follows_rollback {
        return true;
    }
    let rows: Vec<_> = history.writes.iter().map(row_of).collect();
    let Ok(undo) = plan_rollback(&rows, RollbackTarget::LastChange, false) else {
        return false;
    };
    let md5_of = |number: u64| {
        let write = history.writes.iter().find(|it| it.written.version == number)?;
        Some(&write.written.md5)
    };
    let keeps_clients_in_gray = |step: &RollbackStep| match (&step.gray, step.from, step.to) {
        (None, ..) | (_, _, None) => false,
        // The last change has ended the gray release.
        (Some(_), None, Some(_)) => true,
        // The last change may have only moved clients into or out of it.
        (Some(_), Some(from), Some(to)) => md5_of(from) == md5_of(to),
    };
    undo.iter().all(keeps_clients_in_gray)
}

/// Whether the last change may have been a rollback that has deleted a configuration again. The history has the same rows for `delete`.
pub(super) fn may_follow_deleting_rollback(history: &ConfigHistory) -> bool {
    let rows: Vec<_> = history.writes.iter().map(row_of).collect();
    let mut of_main = rows.iter().filter(|row| row.gray.is_none());
    let (Some(last), Some(before)) = (of_main.next(), of_main.next()) else {
        return false;
    };
    // No rollback undoes the first publication.
    last.is_removal && last.is_written_with(&rows[0]) && before.is_creation && before.number > 1
}

/// Whether the last change has published the main content from before the previous one again, as a pipeline does after `git revert`.
pub(super) fn may_follow_repair_by_hand(history: &ConfigHistory) -> bool {
    let of_main = history.writes.iter().filter(|it| it.written.gray.is_none());
    let [last, replaced, earlier] = of_main.take(3).collect::<Vec<_>>()[..] else {
        return false;
    };
    let is_last_change = history.writes[0].written.version == last.written.version;
    let are_contents = [last, replaced, earlier]
        .iter()
        .all(|it| it.operation != ConfigOperation::Removed);
    let has_gone_back = last.written.md5 == earlier.written.md5 && last.written.md5 != replaced.written.md5;
    is_last_change && are_contents && has_gone_back
}

/// Returns a goal that means the same at the servers of all releases: the last change, or the number of a version.
pub(super) fn goal_of(arguments: &RollbackArgs, history: &ConfigHistory) -> Result<RollbackTarget, RollbackError> {
    let rows: Vec<_> = history.writes.iter().map(row_of).collect();
    let wanted = match arguments.version {
        Some(number) if arguments.to_all => return Ok(RollbackTarget::VersionToAll(number)),
        Some(number) => return Ok(RollbackTarget::Version(number)),
        None if arguments.delete => return Ok(RollbackTarget::LastChange),
        None if undoes_only_main(arguments, history) => RollbackTarget::PreviousMain,
        None => RollbackTarget::LastChangeWithoutDeletion,
    };
    let steps = plan_rollback(&rows, wanted, false)?;
    if plan_rollback(&rows, RollbackTarget::LastChange, false).as_ref() == Ok(&steps) {
        return Ok(RollbackTarget::LastChange);
    }
    let previous_main = steps.first().and_then(|step| step.to);
    previous_main
        .map(RollbackTarget::Version)
        .ok_or(RollbackError::NoEarlierVersion)
}

pub(super) async fn is_last_change_rollback(target: &Target<'_>) -> anyhow::Result<bool> {
    let history = target.client.config_history(&target.key).await?;
    let Some(newest) = history.writes.first().map(row_of) else {
        return Ok(false);
    };
    let mut last_change = history
        .writes
        .iter()
        .take_while(|it| row_of(it).is_written_with(&newest));
    Ok(last_change.any(|it| it.rolled_back_to.is_some()))
}
