//! Counts the late probes of a link over a fixed time, so that two links can be compared.
//!
//! The latest probes alone are too few for that. An examination replaces them within seconds, and among so many small samples some make one
//! link look far worse than another one that loses as many packets.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// How long a probe counts. An examination sends at most 50 in a second, which bounds the memory.
const COUNTED_FOR: Duration = Duration::from_secs(30);
/// A link is worse than another one if its runs of late probes are this many times as frequent, and [`EXCESS_RUNS_MIN`] more.
const WORSE_FACTOR: usize = 3;
/// When loss begins on two links alike, the first six runs are all on a given one in 1 of 64 cases. A hand-over needs that at two followers.
const EXCESS_RUNS_MIN: usize = 6;

struct Outcome {
    ended: Instant,
    is_late: bool,
    begins_run: bool,
}

/// The probes of one link that have ended within [`COUNTED_FOR`] before the newest one.
#[derive(Default)]
pub(super) struct Tally {
    /// The newest one last.
    outcomes: VecDeque<Outcome>,
    /// The number of runs of late probes that begin in `outcomes`.
    runs: usize,
}

impl Tally {
    pub(super) fn record(&mut self, ended: Instant, is_late: bool) {
        let was_late = self.outcomes.back().is_some_and(|last| last.is_late);
        let begins_run = is_late && !was_late;
        self.runs += usize::from(begins_run);
        self.outcomes.push_back(Outcome {
            ended,
            is_late,
            begins_run,
        });
        while let Some(oldest) = self.outcomes.front()
            && oldest.ended + COUNTED_FOR < ended
        {
            self.runs -= usize::from(oldest.begins_run);
            self.outcomes.pop_front();
        }
    }

    /// Whether probes were late so much more often than in `other` that it is no chance.
    pub(super) fn is_worse_than(&self, other: &Self) -> bool {
        // A link that answers quickly gets more probes, so its runs are scaled to the number of probes of this one.
        let tolerated = (WORSE_FACTOR * other.runs * self.outcomes.len()).div_ceil(other.outcomes.len().max(1));
        self.runs >= tolerated + EXCESS_RUNS_MIN
    }
}
