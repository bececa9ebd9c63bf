//! Decides what to do about a copy that differs from its home. Pure functions of both states, so a step that has failed is found again.

use crate::protocol::{Head, Removal};
use crate::records::Progress;
use std::time::Duration;

/// Removals wait until there was none for this time, because a script removes one after the other.
const REMOVED_AFTER: Duration = Duration::from_secs(3);
/// The removals of this time count together.
pub(super) const REMOVALS_WITHIN: Duration = Duration::from_secs(600);
const REMOVALS_MAX: usize = 20;

/// What one site has of a configuration.
#[derive(Clone, Copy)]
pub(super) enum State {
    Present(Head),
    Removed(Removal),
    /// Also one that the user may not read.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Equal,
    Copy,
    Remove,
    /// The copy stays until a person decides, for this reason.
    Hold(&'static str),
}

const MISSING: &str = "the home lacks it, or its user may not read it";
const DELETED: &str = "the home has deleted it, and the deletion waits for a decision";
const OLDER: &str = "the home has another state, which may be older";

/// Only a write that the home has made since `progress` changes a copy. `has_history` says whether this site has ever had it.
pub(super) fn compare(name: &str, own: Option<Head>, has_history: bool, home: State, progress: &Progress) -> Step {
    let is_new = |revision| revision > progress.seen || progress.refused.get(name) == Some(&revision);
    match (own, home) {
        (None, State::Removed(_) | State::Unknown) => Step::Equal,
        (Some(own), State::Present(head)) if own.digest == head.digest => Step::Equal,
        (_, State::Present(head)) if is_new(head.revision) => Step::Copy,
        // A new permission shows old writes. With a history here, it is one that was removed since.
        (None, State::Present(_)) if !has_history => Step::Copy,
        (_, State::Present(_)) => Step::Hold(OLDER),
        // Removals from before the first comparison need `--prune`.
        (Some(_), State::Removed(removal)) if progress.seen > 0 && removal.revision > progress.seen => Step::Remove,
        (Some(_), State::Removed(_)) => Step::Hold(DELETED),
        (Some(_), State::Unknown) => Step::Hold(MISSING),
    }
}

/// Decides about `count` recent removals together, after which a pattern still matches `left`. `None` while more may follow.
pub(super) fn removals(count: usize, left: usize, newest_age: Duration) -> Option<Step> {
    match count > left.min(REMOVALS_MAX) {
        true => Some(Step::Hold(DELETED)),
        false => (newest_age >= REMOVED_AFTER).then_some(Step::Remove),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_removed_only_by_a_removal_that_is_newer_than_the_last_comparison() {
        let removed = |revision| {
            State::Removed(Removal {
                revision,
                age: Duration::ZERO,
            })
        };
        for (seen, home, step) in [
            (7, removed(8), Step::Remove),
            (7, removed(7), Step::Hold(DELETED)),
            (7, State::Unknown, Step::Hold(MISSING)),
            (0, removed(8), Step::Hold(DELETED)),
        ] {
            let progress = Progress {
                home: 1,
                seen,
                refused: [].into(),
            };
            assert_eq!(
                compare("a", Some(Head { revision: 1, digest: 1 }), true, home, &progress),
                step
            );
        }
    }
}
