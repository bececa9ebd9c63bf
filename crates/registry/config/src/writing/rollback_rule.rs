//! Decides what a rollback writes, from the history of a configuration alone. Pure.
//!
//! The invariant: without the number of a version, a rollback never brings back what the last change has taken from clients by going back.
//! In an incident, two people often answer the same alert, and the second one must not undo the repair of the first.

use crate::reading::history::{last_write, replaced_by};
use crate::{Cause, Entry, Operation, Version};
use std::collections::BTreeSet;

/// Where a rollback goes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RollbackTarget {
    /// No client keeps the last change. If that change has created the main content, the configuration is deleted.
    LastChange,
    /// As `LastChange`. If that would delete the main content, as `PreviousMain`.
    LastChangeWithoutDeletion,
    /// The main content before the present one, or before the deletion. The gray versions stay as they are.
    PreviousMain,
    /// The clients that had this version get it again. The number of a removal stands for all that it has removed.
    Version(u64),
    /// This version becomes the main content. If it is a gray version, the running one with its name ends.
    VersionToAll(u64),
}

/// A change of the main content or of one gray version.
#[derive(Clone, Copy)]
pub(crate) struct RollbackStep<'h> {
    /// The name of the gray version. `None` for the main content.
    pub(crate) gray: Option<&'h str>,
    /// The version that is published again. `None` removes the present one.
    pub(crate) to: Option<&'h Version>,
}

/// Why there is nothing to roll back to. The text follows the name of the configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum RollbackError {
    #[error("does not exist, and has no history")]
    NoHistory,
    #[error("has no earlier version; only a deletion takes it from its clients")]
    NoEarlierVersion,
    #[error("{}", crate::reading::history::missing_version(*.number, *.is_dropped))]
    NoVersion { number: u64, is_dropped: bool },
    #[error(
        "has lost what version {0} has replaced: the history has dropped it to make room (config_store.history_bytes_max)"
    )]
    Pruned(u64),
    #[error("has a history that does not show its last change; name a version")]
    LastChangeUnknown,
    #[error(
        "has gone back to an earlier state with its last change, which may have been a repair; to bring back what that change has \
         taken away, or to go further back, name a version"
    )]
    WentBack,
    #[error("has got no other content with its last change, so its undo would repair nothing; name a version")]
    SameContent,
    #[error(
        "had version {0} only in a gray release, which would start again; --to-all gives it to all clients, or name a version of the \
         main content"
    )]
    GrayVersion(u64),
}

/// Returns the steps of a rollback, the main content first: a gray version that starts takes it as the base of its promotion.
/// `history` is sorted newest first. With `ends_grays`, all gray versions end.
pub(crate) fn plan_rollback(
    history: &[Version],
    target: RollbackTarget,
    ends_grays: bool,
) -> Result<Vec<RollbackStep<'_>>, RollbackError> {
    let mut steps = wanted_by(target, history, ends_grays)?;
    let removes_main = steps.iter().any(RollbackStep::removes_main);
    let mut named: BTreeSet<_> = steps.iter().map(|step| step.gray).collect();
    for running in history.iter().filter(|it| it.is_current) {
        let gray = running.gray_name();
        if gray.is_none() || !named.insert(gray) {
            continue;
        }
        if ends_grays {
            steps.push(RollbackStep { gray, to: None });
        } else if removes_main {
            // The removal of the main content takes the gray versions with it, so those that stay are published again.
            steps.push(RollbackStep::back_to(running));
        }
    }
    // A version that does not exist needs no removal.
    steps.retain(|step| step.to.is_some() || current(history, step.gray).is_some());
    steps.sort_by_key(|step| match (step.gray, step.to) {
        (None, None) => 0,
        (None, Some(_)) => 1,
        (Some(_), Some(_)) => 2,
        (Some(_), None) => 3,
    });
    Ok(steps)
}

/// Returns the version that clients get now as the main content, or as the gray version with this name.
pub(crate) fn current<'h>(history: &'h [Version], gray: Option<&str>) -> Option<&'h Version> {
    history.iter().find(|it| it.is_current && it.gray_name() == gray)
}

impl<'h> RollbackStep<'h> {
    fn back_to(version: &'h Version) -> Self {
        Self {
            gray: version.gray_name(),
            to: Some(version),
        }
    }

    fn removes_main(&self) -> bool {
        self.gray.is_none() && self.to.is_none()
    }
}

fn wanted_by(
    target: RollbackTarget,
    history: &[Version],
    ends_grays: bool,
) -> Result<Vec<RollbackStep<'_>>, RollbackError> {
    if history.is_empty() {
        return Err(RollbackError::NoHistory);
    }
    match target {
        RollbackTarget::LastChange | RollbackTarget::LastChangeWithoutDeletion if is_unnoticed(history) => {
            // The bad content may be that of a gray version, and its end needs no number.
            match ends_grays && has_canary(history) {
                true => Ok(Vec::new()),
                false => Err(RollbackError::SameContent),
            }
        }
        RollbackTarget::LastChange => undo(history, ends_grays, true),
        RollbackTarget::LastChangeWithoutDeletion => undo(history, ends_grays, false),
        RollbackTarget::PreviousMain => previous_main(history),
        RollbackTarget::Version(number) if ends_grays && numbered(history, number)?.gray_name().is_some() => {
            Err(RollbackError::GrayVersion(number))
        }
        RollbackTarget::Version(number) => {
            let named = numbered(history, number)?;
            let mut steps = vec![RollbackStep::back_to(content_of(history, named)?)];
            if named.operation == Operation::Removed && named.gray_name().is_none() && !ends_grays {
                steps.extend(grays_deleted_with(history, named));
            }
            Ok(steps)
        }
        RollbackTarget::VersionToAll(number) => {
            let version = content_of(history, numbered(history, number)?)?;
            let main = RollbackStep {
                gray: None,
                to: Some(version),
            };
            let end = version.gray_name().map(|name| RollbackStep {
                gray: Some(name),
                to: None,
            });
            Ok([main].into_iter().chain(end).collect())
        }
    }
}

/// One write can change several versions: a promotion publishes the main content and ends a gray version.
fn undo(history: &[Version], ends_grays: bool, may_delete: bool) -> Result<Vec<RollbackStep<'_>>, RollbackError> {
    let change = last_write(history);
    if change.is_empty() {
        return Err(RollbackError::LastChangeUnknown);
    }
    let main = change.iter().find(|it| it.gray_name().is_none());
    let is_rollback = change.iter().any(|it| matches!(it.entry.cause, Cause::RolledBack(_)));
    // Whatever else happens, the end of such a gray version would give its clients what it has repaired.
    if main.is_none() && !is_rollback && change.iter().any(|gray| is_gray_repair(history, gray)) {
        return Err(RollbackError::WentBack);
    }
    // The ends of the gray versions are all that is left to do, so this is safe to repeat.
    if ends_grays && (main.is_none() || is_rollback) {
        return Ok(Vec::new());
    }
    if is_rollback {
        return Err(RollbackError::WentBack);
    }
    let mut steps = before(change, &history[change.len()..])?;
    // The clients of a promoted gray version that started again would keep the change.
    let promoted = main.and_then(|it| it.entry.cause.promoted());
    steps.retain(|step| step.gray.is_none() || !ends_grays && step.gray != promoted);
    if steps.iter().any(RollbackStep::removes_main) {
        return if may_delete { Ok(steps) } else { previous_main(history) };
    }
    let has_gone_back = match main {
        Some(main) => has_main_gone_back(history, main),
        None => change.iter().any(|gray| has_gray_gone_back(history, gray)),
    };
    if has_gone_back {
        return Err(RollbackError::WentBack);
    }
    Ok(steps)
}

/// Whether the last change has given no client another content. A bad content then stems from an earlier change.
fn is_unnoticed(history: &[Version]) -> bool {
    let change = last_write(history);
    // The end of such a gray version would give its clients what it has repaired, and a repeated rollback must still succeed.
    let has_own_rule = |it: &Version| is_restored(it) || it.gray_name().is_some() && is_gray_repair(history, it);
    !change.is_empty()
        && change
            .iter()
            .all(|it| changes_no_content(history, it) && !has_own_rule(it))
}

/// Whether each client has the same content with and without `written`.
fn changes_no_content(history: &[Version], written: &Version) -> bool {
    let is_same_for_all = is_like_main(history, &written.entry) && !has_canary(history);
    match (written.operation, &written.before) {
        (Operation::Updated, Some(before)) => {
            is_alike(before, &written.entry) && (before.gray == written.entry.gray || is_same_for_all)
        }
        (Operation::Created, _) => written.gray_name().is_some() && is_same_for_all,
        // A job that is rerun starts a gray release of the main content, and its promotion only ends that.
        (Operation::Removed, Some(before)) if before.gray.is_some() => {
            let previous = history.iter().find(|it| it.entry.version < written.entry.version);
            let was_idle = |it: &Version| it.entry == *before && !is_restored(it) && changes_no_content(history, it);
            is_like_main(history, before) && previous.is_some_and(was_idle)
        }
        (Operation::Updated | Operation::Removed, _) => false,
    }
}

fn is_like_main(history: &[Version], entry: &Entry) -> bool {
    current(history, None).is_some_and(|main| is_alike(&main.entry, entry))
}

/// Whether a gray version gives its clients another content than the main one.
fn has_canary(history: &[Version]) -> bool {
    let served = Vec::from_iter(history.iter().filter(|it| it.is_current));
    served
        .array_windows()
        .any(|[one, other]| !is_alike(&one.entry, &other.entry))
}

/// Whether an application cannot tell two versions apart.
fn is_alike(one: &Entry, other: &Entry) -> bool {
    (&one.md5, &one.format, &one.data_key) == (&other.md5, &other.format, &other.data_key)
}

/// Returns the steps to the state before `change`. `earlier` is the rest of the history.
fn before<'h>(change: &'h [Version], earlier: &'h [Version]) -> Result<Vec<RollbackStep<'h>>, RollbackError> {
    let mut seen = BTreeSet::new();
    let first_of_each = change.iter().rev().filter(|it| seen.insert(it.gray_name()));
    let step = |written: &'h Version| match (written.operation, written.gray_name()) {
        // A rollback never deletes the only content that the configuration has ever had.
        (Operation::Created, None) if earlier.is_empty() => Err(RollbackError::NoEarlierVersion),
        (Operation::Created, gray) => Ok(RollbackStep { gray, to: None }),
        (Operation::Updated | Operation::Removed, _) => predecessor(earlier, written).map(RollbackStep::back_to),
    };
    first_of_each.map(step).collect()
}

fn previous_main(history: &[Version]) -> Result<Vec<RollbackStep<'_>>, RollbackError> {
    let of_main: Vec<_> = history.iter().filter(|it| it.gray_name().is_none()).collect();
    let previous = of_main.iter().skip(1).find(|it| it.operation != Operation::Removed);
    match (previous, of_main.last()) {
        (Some(_), _) if has_main_gone_back(history, of_main[0]) => Err(RollbackError::WentBack),
        (Some(previous), _) => Ok(vec![RollbackStep::back_to(previous)]),
        (None, Some(oldest)) if oldest.operation != Operation::Created => {
            Err(RollbackError::Pruned(oldest.entry.version))
        }
        (None, _) => Err(RollbackError::NoEarlierVersion),
    }
}

/// Whether the write of `main` has returned to a state that the main content had before.
fn has_main_gone_back(history: &[Version], main: &Version) -> bool {
    match (&main.entry.cause, main.operation) {
        (Cause::RolledBack(_), _) => true,
        (Cause::Promoted(_), _) => {
            let replaced = earlier_versions(history, main).next();
            repeats_content(history, main) && !replaced.is_some_and(is_restored)
        }
        // `rollback --delete` leaves the same versions as a deletion.
        (Cause::Published, Operation::Removed) => {
            let created = earlier_versions(history, main)
                .next()
                .filter(|it| it.operation == Operation::Created);
            created.is_some_and(|created| history.iter().any(|it| it.entry.version < created.entry.version))
        }
        (Cause::Published, _) => repeats_content(history, main),
    }
}

/// A gray release of what a rollback has taken away is a second try, and no repair. Its undo returns to what somebody has chosen.
fn is_restored(main: &Version) -> bool {
    matches!(main.entry.cause, Cause::RolledBack(_))
}

/// Whether a gray version gives its clients an earlier main content in place of the present one.
fn is_gray_repair(history: &[Version], gray: &Version) -> bool {
    let has_content = |other: &Version| other.entry.md5 == gray.entry.md5;
    let main = current(history, None).filter(|main| gray.is_current && !has_content(main) && !is_restored(main));
    main.is_some_and(|main| earlier_versions(history, main).any(has_content))
}

/// Whether the write of `gray` has given clients back what they had before.
fn has_gray_gone_back(history: &[Version], gray: &Version) -> bool {
    let (Operation::Updated, Some(before)) = (gray.operation, &gray.before) else {
        return gray.operation == Operation::Removed;
    };
    let rules = gray.entry.gray.as_ref().zip(before.gray.as_ref());
    let loses_clients = rules.is_some_and(|(new, old)| !new.rule.covers(&old.rule));
    let equals_main = current(history, None).is_some_and(|main| main.entry.md5 == gray.entry.md5);
    match gray.entry.md5 == before.md5 {
        true => loses_clients,
        false => equals_main || repeats_content(history, gray),
    }
}

/// Whether `version` has replaced another content by one that it had earlier.
fn repeats_content(history: &[Version], version: &Version) -> bool {
    let has_content = |other: &Version| other.entry.md5 == version.entry.md5;
    let mut earlier = earlier_versions(history, version);
    earlier.next().is_some_and(|replaced| !has_content(replaced)) && earlier.any(has_content)
}

/// Returns the earlier versions of the same main content or gray version, newest first.
fn earlier_versions<'h>(history: &'h [Version], of: &'h Version) -> impl Iterator<Item = &'h Version> {
    let is_earlier = |it: &&Version| it.gray_name() == of.gray_name() && it.entry.version < of.entry.version;
    history.iter().filter(is_earlier)
}

/// The deletion of a configuration takes its gray versions along.
fn grays_deleted_with<'h>(history: &'h [Version], removal: &'h Version) -> impl Iterator<Item = RollbackStep<'h>> {
    let is_end = |it: &&Version| it.gray_name().is_some() && it.operation == Operation::Removed;
    let ends = history.iter().filter(is_end).filter(|it| it.is_written_with(removal));
    ends.filter_map(|end| replaced_by(history, end))
        .map(RollbackStep::back_to)
}

fn numbered(history: &[Version], number: u64) -> Result<&Version, RollbackError> {
    let is_dropped = number > 0 && history[0].entry.version > number;
    let found = history.iter().find(|it| it.entry.version == number);
    found.ok_or(RollbackError::NoVersion { number, is_dropped })
}

fn content_of<'h>(history: &'h [Version], version: &'h Version) -> Result<&'h Version, RollbackError> {
    match version.operation {
        Operation::Removed => predecessor(history, version),
        Operation::Created | Operation::Updated => Ok(version),
    }
}

fn predecessor<'h>(history: &'h [Version], later: &Version) -> Result<&'h Version, RollbackError> {
    replaced_by(history, later).ok_or(RollbackError::Pruned(later.entry.version))
}
