//! Names the fault of the link to another member, from the outcomes of the probes.

use crate::fault::LinkFault;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The number of probes that are remembered: those of 20 s.
const PROBES_KEPT: usize = 40;
/// A link does not work after this many probes in a row have failed.
const FAILURES_MIN: u32 = 4;
/// Small probes that must pass while all large ones fail. After a cut, one connection can work some seconds before another one.
const SMALL_ANSWERS_MIN: u32 = 8;
/// A probe is late if it takes this much longer than the fastest one. Linux repeats a lost packet after 200 ms.
const LATE_AFTER: Duration = Duration::from_millis(180);
/// A link loses packets if it had this many runs of late probes. One pause of a process is one run.
const LATE_RUNS_MIN: usize = 4;
/// A member is far away if each of the last [`FAR_PROBES`] probes took this long.
const FAR_AFTER: Duration = Duration::from_millis(100);
const FAR_PROBES: usize = 6;
/// Each member calls each other one at least every 2 s.
const SILENT_AFTER: Duration = Duration::from_millis(2_500);
/// How long a member must answer without calling before that is a fault.
const NO_CALLS_AFTER: Duration = Duration::from_secs(6);

/// The latest probes between this member and another one.
#[derive(Default)]
pub(super) struct Link {
    /// The round trips of the large probes, the newest one last. `None` for one that has failed.
    round_trips: VecDeque<Option<Duration>>,
    /// Large probes that have failed in a row.
    failures: u32,
    /// Small probes that were answered in a row since the large ones fail.
    small_answers: u32,
    called_at: Option<Instant>,
    /// The first and the last answer since its last call. Only answers of a member that sends probes itself count.
    uncalled: Option<(Instant, Instant)>,
}

impl Link {
    /// Records the outcome of a large probe.
    pub(super) fn probed(&mut self, round_trip: Option<Duration>) {
        if self.round_trips.len() == PROBES_KEPT {
            self.round_trips.pop_front();
        }
        self.round_trips.push_back(round_trip);
        match round_trip {
            Some(_) => (self.failures, self.small_answers) = (0, 0),
            None => (self.failures, self.uncalled) = (self.failures.saturating_add(1), None),
        }
    }

    /// Records the outcome of a small probe.
    pub(super) fn probed_small(&mut self, is_answered: bool) {
        self.small_answers = match is_answered && self.is_failing() {
            true => self.small_answers.saturating_add(1),
            false => 0,
        };
    }

    /// Records that the member has sent a probe.
    pub(super) fn called(&mut self, now: Instant) {
        (self.called_at, self.uncalled) = (Some(now), None);
    }

    /// Records an answer of a member that sends probes, too.
    pub(super) fn expect_call(&mut self, now: Instant) {
        self.uncalled.get_or_insert((now, now)).1 = now;
    }

    pub(super) fn is_failing(&self) -> bool {
        self.failures > 0
    }

    /// Whether so many probes in a row have failed that it is no chance.
    pub(super) fn is_broken(&self) -> bool {
        self.failures >= FAILURES_MIN
    }

    /// Whether the link needs a probe in each round, because something may be wrong with it.
    pub(super) fn is_suspect(&self, now: Instant) -> bool {
        self.is_silent(now) || self.late_runs() > 0
    }

    fn is_silent(&self, now: Instant) -> bool {
        self.called_at.is_none_or(|at| now > at + SILENT_AFTER)
    }

    pub(super) fn works_both_ways(&self, now: Instant) -> bool {
        self.works() && !self.is_silent(now)
    }

    /// Whether the calls of the other member arrive, and those to it fail.
    pub(super) fn only_receives(&self, now: Instant) -> bool {
        self.is_broken() && !self.is_silent(now)
    }

    fn is_lossy(&self) -> bool {
        self.late_runs() >= LATE_RUNS_MIN
    }

    /// Whether a leader could replicate over this link, even if slowly.
    pub(super) fn works(&self) -> bool {
        !self.round_trips.is_empty() && !self.is_failing()
    }

    /// Whether this link loses packets, and at least twice as often as `other`. On a busy machine all links seem to lose some.
    pub(super) fn is_worse_than(&self, other: &Self) -> bool {
        self.is_lossy() && self.late_runs() >= other.late_runs() * 2
    }

    pub(super) fn fault(&self) -> Option<LinkFault> {
        if self.is_broken() {
            return match self.small_answers {
                0 => Some(LinkFault::NoAnswer),
                SMALL_ANSWERS_MIN.. => Some(LinkFault::SmallPacketsOnly),
                _ => self.is_lossy().then_some(LinkFault::Lossy),
            };
        }
        if self
            .uncalled
            .is_some_and(|(first, last)| last >= first + NO_CALLS_AFTER)
        {
            return Some(LinkFault::NoCalls);
        }
        if self.is_lossy() {
            return Some(LinkFault::Lossy);
        }
        let latest = || self.round_trips.iter().rev().flatten().take(FAR_PROBES);
        let fastest = latest().min().filter(|_| latest().count() == FAR_PROBES)?;
        (*fastest >= FAR_AFTER).then(|| LinkFault::Far {
            round_trip_ms: fastest.as_millis() as u64 / 10 * 10,
        })
    }

    /// Counts the runs of probes that were late or have failed.
    fn late_runs(&self) -> usize {
        let fastest = self.round_trips.iter().flatten().min().copied().unwrap_or_default();
        let late = self.round_trips.iter();
        let late = late.map(|took| took.is_none_or(|took| took >= fastest + LATE_AFTER));
        let before = std::iter::once(false).chain(late.clone());
        late.zip(before)
            .filter(|(is_late, was_late)| *is_late && !was_late)
            .count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    /// Each character is one round: `.` a quick probe, `l` one of 300 ms, `x` both probes fail, `s` only the small one passes.
    fn fault(rounds: &str) -> Option<LinkFault> {
        let mut link = Link::default();
        for round in rounds.chars() {
            link.probed(match round {
                '.' => Some(Duration::from_millis(2)),
                'l' => Some(Duration::from_millis(304)),
                _ => None,
            });
            link.probed_small(round != 'x');
        }
        link.fault()
    }

    #[test]
    fn each_fault_of_a_link_has_its_name() {
        assert_eq!(fault("....xxxx"), Some(LinkFault::NoAnswer));
        assert_eq!(fault("....ssssssss"), Some(LinkFault::SmallPacketsOnly));
        assert_eq!(fault("..l..ll.x...l."), Some(LinkFault::Lossy));
        assert_eq!(fault("....llllll"), Some(LinkFault::Far { round_trip_ms: 300 }));
    }

    #[test]
    fn a_pause_a_restart_and_the_end_of_a_cut_are_no_faults() {
        for rounds in ["", "l", "....lllll....", "..xxxxxxxx.", "..xxxxxxss", "llllll."] {
            assert_eq!(fault(rounds), None, "{rounds}");
        }
    }

    #[test]
    fn packet_loss_is_forgotten_when_it_has_ended() {
        assert_eq!(fault(&format!("l.l.l.l{}", ".".repeat(PROBES_KEPT))), None);
    }

    #[test]
    fn a_member_that_answers_but_does_not_call_is_named_until_it_calls() {
        let (mut link, start) = (Link::default(), Clock::system().now());
        link.expect_call(start);
        assert_eq!(link.fault(), None);
        link.expect_call(start + NO_CALLS_AFTER);
        assert_eq!(link.fault(), Some(LinkFault::NoCalls));
        link.called(start + NO_CALLS_AFTER);
        assert_eq!(link.fault(), None);
    }
}
