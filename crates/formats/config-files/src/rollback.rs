//! Decides what a rollback writes, from the history of a configuration alone. The store and the command line both use this rule, because
//! the command must also roll back at servers that do not have it.

use std::collections::BTreeSet;

/// One version in the history of a configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HistoryRow<'a> {
    pub number: u64,
    /// The name of the gray version. `None` for the main content.
    pub gray: Option<&'a str>,
    pub is_creation: bool,
    pub is_removal: bool,
    pub is_current: bool,
    /// Revision and time. The current versions and the removals of one write share them.
    pub write: (u64, u64),
}

impl HistoryRow<'_> {
    /// Whether the last write, which has made `newest`, has made this row too. The rows that it has only replaced do not count.
    pub fn is_written_with(&self, newest: &HistoryRow<'_>) -> bool {
        self.write == newest.write && (self.is_current || self.is_removal)
    }
}

/// Where a rollback goes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RollbackTarget {
    /// Each client gets what it had before the last change.
    LastChange,
    /// As `LastChange`. If that would delete the main content, as `PreviousMain`.
    LastChangeWithoutDeletion,
    /// The main content before the present one, or before the deletion. The gray versions stay as they are.
    PreviousMain,
    /// The clients that had this version get it again. The number of a removal stands for what it has removed.
    Version(u64),
    /// This version becomes the main content. If it is a gray version, the running one with its name ends.
    VersionToAll(u64),
}

/// A change of the main content or of one gray version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RollbackStep {
    /// The name of the gray version. `None` for the main content.
    pub gray: Option<String>,
    /// The number of the version that is replaced. `None` if there is none now.
    pub from: Option<u64>,
    /// The number of the version that is published again. `None` removes `from`.
    pub to: Option<u64>,
}

/// What a rollback takes out of the main content.
///
/// The invariant: a client has that content after the rollback only through a gray version that [`Retraction::is_kept_by`] names. To end
/// these gray versions never needs a reviewer.
#[derive(Clone, Copy, Debug)]
pub struct Retraction<'a> {
    /// Of the main content before the rollback.
    pub md5: &'a str,
    /// Of the main content after it.
    pub restored_md5: Option<&'a str>,
    /// The gray version whose promotion has made the main content.
    pub promoted: Option<&'a str>,
}

impl Retraction<'_> {
    /// Whether the clients of a gray version that runs after the rollback still have the retracted change.
    pub fn is_kept_by(&self, name: &str, md5: &str, starts_again: bool) -> bool {
        // After a merge, the promoted version has the change in another text.
        let is_its_origin = starts_again && self.promoted == Some(name);
        (md5 == self.md5 || is_its_origin) && self.restored_md5 != Some(md5)
    }
}

/// Why there is nothing to roll back to. The text follows the name of the configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RollbackError {
    #[error("does not exist, and has no history")]
    NoHistory,
    #[error("has no earlier version")]
    NoEarlierVersion,
    #[error("has no version {0}")]
    NoVersion(u64),
    #[error("has no version {0} any more: the history has dropped it to make room (config_store.history_bytes_max)")]
    Dropped(u64),
    #[error(
        "has lost what version {0} has replaced: the history has dropped it to make room (config_store.history_bytes_max)"
    )]
    Pruned(u64),
    #[error("has a history that does not show its last change; name a version")]
    LastChangeUnknown,
}

impl RollbackError {
    /// Explains why `rows` have no version with this number.
    pub fn missing(rows: &[HistoryRow<'_>], number: u64) -> Self {
        match number > 0 && rows.iter().any(|row| row.number > number) {
            true => Self::Dropped(number),
            false => Self::NoVersion(number),
        }
    }
}

/// Whether a row has replaced a version that the history no longer has. `rows` are sorted newest first.
pub fn has_dropped_versions(rows: &[HistoryRow<'_>]) -> bool {
    rows.iter()
        .any(|row| !row.is_creation && replaced_by(rows, row).is_err())
}

/// Returns the steps of a rollback, the main content first: a gray version that starts takes it as the base of its promotion.
/// `rows` are sorted newest first. With `ends_grays`, all gray versions end that the rollback does not publish, and none starts again
/// beside a main content that is replaced.
pub fn plan_rollback(
    rows: &[HistoryRow<'_>],
    target: RollbackTarget,
    ends_grays: bool,
) -> Result<Vec<RollbackStep>, RollbackError> {
    let mut wanted = wanted_by(target, rows)?;
    let replaces_main = wanted.iter().any(|(gray, _)| gray.is_none()) && current_number(rows, None).is_some();
    if ends_grays && replaces_main {
        wanted.retain(|(gray, _)| gray.is_none());
    }
    let removes_main = wanted.contains(&(None, None)) && current_number(rows, None).is_some();
    for row in other_running_grays(rows, &wanted) {
        if ends_grays {
            wanted.push((row.gray, None));
        } else if removes_main {
            // The removal of the main content takes the gray versions with it, so those that stay are published again.
            wanted.push((row.gray, Some(row.number)));
        }
    }
    let step = |(gray, to): Wanted<'_>| RollbackStep {
        gray: gray.map(str::to_owned),
        from: current_number(rows, gray),
        to,
    };
    let mut steps: Vec<_> = wanted.into_iter().map(step).collect();
    // A version that does not exist needs no removal.
    steps.retain(|step| (step.from, step.to) != (None, None));
    steps.sort_by_key(|step| match (&step.gray, step.to) {
        (None, None) => 0,
        (None, Some(_)) => 1,
        (Some(_), Some(_)) => 2,
        (Some(_), None) => 3,
    });
    Ok(steps)
}

fn current_number(rows: &[HistoryRow<'_>], gray: Option<&str>) -> Option<u64> {
    let current = rows.iter().find(|row| row.is_current && row.gray == gray)?;
    Some(current.number)
}

/// Returns the running gray versions that `wanted` does not name, each once.
fn other_running_grays<'a>(rows: &[HistoryRow<'a>], wanted: &[Wanted<'a>]) -> Vec<HistoryRow<'a>> {
    let mut named: BTreeSet<_> = wanted.iter().map(|(gray, _)| *gray).collect();
    let running = rows.iter().filter(|row| row.is_current && row.gray.is_some());
    running.filter(|row| named.insert(row.gray)).copied().collect()
}

/// The name of a gray version or `None`, and the number of the version that it is to have.
type Wanted<'a> = (Option<&'a str>, Option<u64>);

fn wanted_by<'a>(target: RollbackTarget, rows: &[HistoryRow<'a>]) -> Result<Vec<Wanted<'a>>, RollbackError> {
    if rows.is_empty() {
        return Err(RollbackError::NoHistory);
    }
    Ok(match target {
        RollbackTarget::LastChange => before_last_change(rows)?,
        RollbackTarget::LastChangeWithoutDeletion => match before_last_change(rows)? {
            wanted if wanted.contains(&(None, None)) => previous_main(rows)?,
            wanted => wanted,
        },
        RollbackTarget::PreviousMain => previous_main(rows)?,
        RollbackTarget::Version(number) => {
            let row = content_of(rows, number)?;
            vec![(row.gray, Some(row.number))]
        }
        RollbackTarget::VersionToAll(number) => {
            let row = content_of(rows, number)?;
            let end = row.gray.map(|name| (Some(name), None));
            [(None, Some(row.number))].into_iter().chain(end).collect()
        }
    })
}

/// One write can change several versions: a promotion publishes the main content and ends a gray version.
fn before_last_change<'a>(rows: &[HistoryRow<'a>]) -> Result<Vec<Wanted<'a>>, RollbackError> {
    let is_of_last_write = |row: &&HistoryRow<'_>| row.is_written_with(&rows[0]);
    let (change, earlier) = rows.split_at(rows.iter().take_while(is_of_last_write).count());
    if change.is_empty() {
        return Err(RollbackError::LastChangeUnknown);
    }
    let mut seen = BTreeSet::new();
    let first_rows = change.iter().rev().filter(|row| seen.insert(row.gray));
    let before = |row: &HistoryRow<'a>| match row.is_creation {
        // A rollback never deletes the only content that the configuration has ever had.
        true if earlier.is_empty() && row.gray.is_none() => Err(RollbackError::NoEarlierVersion),
        true => Ok((row.gray, None)),
        false => Ok((row.gray, Some(replaced_by(earlier, row)?.number))),
    };
    first_rows.map(before).collect()
}

fn previous_main<'a>(rows: &[HistoryRow<'a>]) -> Result<Vec<Wanted<'a>>, RollbackError> {
    let main = || rows.iter().filter(|row| row.gray.is_none());
    if let Some(previous) = main().skip(1).find(|row| !row.is_removal) {
        return Ok(vec![(None, Some(previous.number))]);
    }
    match main().next_back() {
        Some(oldest) if !oldest.is_creation => Err(RollbackError::Pruned(oldest.number)),
        _ => Err(RollbackError::NoEarlierVersion),
    }
}

fn content_of<'a>(rows: &[HistoryRow<'a>], number: u64) -> Result<HistoryRow<'a>, RollbackError> {
    match rows.iter().find(|row| row.number == number) {
        None => Err(RollbackError::missing(rows, number)),
        Some(removal) if removal.is_removal => replaced_by(rows, removal),
        Some(row) => Ok(*row),
    }
}

/// The history drops the oldest rows of the main content or of a gray version first, so a row that it still has is the direct predecessor.
fn replaced_by<'a>(rows: &[HistoryRow<'a>], later: &HistoryRow<'_>) -> Result<HistoryRow<'a>, RollbackError> {
    let before = rows
        .iter()
        .find(|row| row.gray == later.gray && row.number < later.number);
    let before = before.filter(|row| !row.is_removal);
    before.copied().ok_or(RollbackError::Pruned(later.number))
}
