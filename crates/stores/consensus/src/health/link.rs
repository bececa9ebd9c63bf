//! Names the fault of the link to another member, from the outcomes of the probes.
//!
//! A probe is late if a packet is lost, but also if one of the two processes waits for the CPU. Both make a leader bad, so both count for
//! a hand-over. But the network is blamed only for late probes during which both processes ran on time.

use super::tally::Tally;
use crate::fault::LinkFault;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The number of probes that are remembered: those of 20 s, or of a shorter time while the link is examined.
const PROBES_KEPT: usize = 40;
/// A link does not work after this many probes in a row have failed.
const FAILURES_MIN: u32 = 4;
/// Small probes that must pass while all large ones fail. After a cut, one connection can work some seconds before another one.
const SMALL_ANSWERS_MIN: u32 = 8;
/// If a small probe takes this long, the large ones may only lack the time for their further round trips.
const SMALL_SLOW: Duration = Duration::from_millis(500);
/// A probe is late if it takes this much longer than the fastest one. Linux repeats a lost packet after 200 ms.
const LATE_AFTER: Duration = Duration::from_millis(180);
/// A link loses packets if it had this many runs of late probes. One pause of a process is one run.
const LATE_RUNS_MIN: usize = 4;
/// A link is worse than another one if it has this many runs more than twice those of the other one.
const WORSE_RUNS_MIN: usize = 3;
/// With this many runs, further probes would show nothing new.
const CERTAIN_RUNS: usize = 6;
/// A pause of a process explains the probes that were under way up to this time before or after it was noticed.
const PAUSE_EXPLAINS: Duration = Duration::from_millis(300);
/// A member is far away if each of the last [`FAR_PROBES`] probes took this long.
const FAR_AFTER: Duration = Duration::from_millis(100);
const FAR_PROBES: usize = 6;
/// Each member calls each other one at least every 2 s.
const SILENT_AFTER: Duration = Duration::from_millis(2_500);
/// How long a member must answer without calling before that is a fault.
const NO_CALLS_AFTER: Duration = Duration::from_secs(6);

/// One large probe.
struct Sample {
    sent: Instant,
    ended: Instant,
    is_answered: bool,
    /// Whether one of the two processes has paused at that time.
    has_pause: bool,
}

impl Sample {
    fn round_trip(&self) -> Option<Duration> {
        self.is_answered
            .then(|| self.ended.saturating_duration_since(self.sent))
    }

    fn is_late(&self, fastest: Duration) -> bool {
        self.round_trip().is_none_or(|took| took >= fastest + LATE_AFTER)
    }

    fn note_pause(&mut self, at: Instant) {
        self.has_pause |= self.sent <= at + PAUSE_EXPLAINS && at <= self.ended + PAUSE_EXPLAINS;
    }
}

/// The numbers of runs of probes that were late or have failed.
#[derive(Default)]
struct LateRuns {
    all: usize,
    /// Those that no pause of a process explains.
    of_network: usize,
}

/// The latest probes between this member and another one.
#[derive(Default)]
pub(super) struct Link {
    /// The newest one last.
    samples: VecDeque<Sample>,
    tally: Tally,
    /// The last known pause of one of the two processes.
    paused_at: Option<Instant>,
    /// Large probes that have failed in a row.
    failures: u32,
    /// Small probes that were answered in a row since the large ones fail.
    small_answers: u32,
    /// The time that the last of them took.
    small_round_trip: Duration,
    called_at: Option<Instant>,
    /// The first and the last answer since its last call. Only answers of a member that sends probes itself count.
    uncalled: Option<(Instant, Instant)>,
}

fn far(round_trip: Duration) -> LinkFault {
    let round_trip_ms = round_trip.as_millis() as u64 / 10 * 10;
    LinkFault::Far { round_trip_ms }
}

impl Link {
    /// Records the outcome of a large probe.
    pub(super) fn probed(&mut self, sent: Instant, ended: Instant, is_answered: bool) {
        if self.samples.len() == PROBES_KEPT {
            self.samples.pop_front();
        }
        let mut sample = Sample {
            sent,
            ended,
            is_answered,
            has_pause: false,
        };
        if let Some(at) = self.paused_at {
            sample.note_pause(at);
        }
        let is_late = self.fastest().map_or(!is_answered, |fastest| sample.is_late(fastest));
        self.tally.record(ended, is_late);
        self.samples.push_back(sample);
        if is_answered {
            self.failures = 0;
            self.small_answers = 0;
        } else {
            self.failures = self.failures.saturating_add(1);
            self.uncalled = None;
        }
    }

    /// Records that one of the two processes has waited for the CPU. The news can come before or after the probes that it has delayed.
    pub(super) fn paused(&mut self, at: Instant) {
        self.paused_at = self.paused_at.max(Some(at));
        for sample in &mut self.samples {
            sample.note_pause(at);
        }
    }

    /// Records the outcome of a small probe: the time until its answer.
    pub(super) fn probed_small(&mut self, round_trip: Option<Duration>) {
        self.small_round_trip = round_trip.unwrap_or_default();
        self.small_answers = match round_trip.is_some() && self.is_failing() {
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
        self.is_silent(now) || self.has_late_probes()
    }

    pub(super) fn has_late_probes(&self) -> bool {
        self.late_runs().all > 0
    }

    /// Whether further probes can show if the link loses packets.
    pub(super) fn is_undecided(&self) -> bool {
        self.works() && self.late_runs().all < CERTAIN_RUNS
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
        self.late_runs().of_network >= LATE_RUNS_MIN
    }

    /// Whether a leader could replicate over this link, even if slowly.
    pub(super) fn works(&self) -> bool {
        !self.samples.is_empty() && !self.is_failing()
    }

    /// Whether probes are late on this link far more often than on `other`. On a busy machine they are late on all links.
    ///
    /// The latest probes show that the fault still lasts, and the tally shows that it is no chance.
    pub(super) fn is_worse_than(&self, other: &Self) -> bool {
        let is_worse_now = self.late_runs().all >= other.late_runs().all * 2 + WORSE_RUNS_MIN;
        is_worse_now && self.tally.is_worse_than(&other.tally)
    }

    pub(super) fn fault(&self) -> Option<LinkFault> {
        if self.is_broken() {
            return match self.small_answers {
                0 => Some(LinkFault::NoAnswer),
                _ if self.small_round_trip >= SMALL_SLOW => Some(far(self.small_round_trip)),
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
        self.round_trip().filter(|took| *took >= FAR_AFTER).map(far)
    }

    /// Whether a leader would keep its lease over this link.
    pub(super) fn is_quick(&self, lease: Duration) -> bool {
        // A heartbeat extends the lease from the time of its sending, and the next one is answered two round trips later.
        self.round_trip().is_none_or(|took| took * 2 < lease)
    }

    /// The shortest of the last [`FAR_PROBES`] round trips.
    pub(super) fn round_trip(&self) -> Option<Duration> {
        let latest = || {
            let answered = self.samples.iter().rev().filter_map(Sample::round_trip);
            answered.take(FAR_PROBES)
        };
        latest().min().filter(|_| latest().count() == FAR_PROBES)
    }

    fn fastest(&self) -> Option<Duration> {
        self.samples.iter().filter_map(Sample::round_trip).min()
    }

    fn late_runs(&self) -> LateRuns {
        let fastest = self.fastest().unwrap_or_default();
        let is_late = |sample: &&Sample| sample.is_late(fastest);
        let mut runs = LateRuns::default();
        let mut samples = self.samples.iter().peekable();
        while let Some(first) = samples.find(is_late) {
            let mut has_pause = first.has_pause;
            while let Some(next) = samples.next_if(is_late) {
                has_pause |= next.has_pause;
            }
            runs.all += 1;
            runs.of_network += usize::from(!has_pause);
        }
        runs
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    /// Each character is one round: `.` a quick probe, `l` one of 300 ms, `x` both probes fail, `s` only the small one passes, `f` and takes long. `p` and `P`
    /// are as `l`, with a pause of a process that becomes known before or after the answer.
    fn link(rounds: &str) -> Link {
        let (mut link, mut sent) = (Link::default(), Clock::system().now());
        for round in rounds.chars() {
            sent += Duration::from_millis(500);
            let ended = sent + Duration::from_millis(if round == '.' { 2 } else { 304 });
            if round == 'p' {
                link.paused(ended);
            }
            link.probed(sent, ended, !matches!(round, 'x' | 's' | 'f'));
            link.probed_small((round != 'x').then(|| Duration::from_millis(if round == 'f' { 1_200 } else { 2 })));
            if round == 'P' {
                link.paused(ended);
            }
        }
        link
    }

    fn fault(rounds: &str) -> Option<LinkFault> {
        link(rounds).fault()
    }

    #[test]
    fn the_size_of_packets_is_not_blamed_if_even_small_probes_take_long() {
        assert_eq!(fault(&"s".repeat(12)), Some(LinkFault::SmallPacketsOnly));
        assert_eq!(fault(&"f".repeat(12)), Some(LinkFault::Far { round_trip_ms: 1_200 }));
    }

    #[test]
    fn late_probes_are_no_packet_loss_if_a_process_has_paused_but_make_a_leader_bad() {
        assert_eq!(fault("..p..p..p..p..p.."), None);
        assert_eq!(fault("..P..llP..P..P..P.."), None);
        assert_eq!(fault("..p..l..l..P..l..l."), Some(LinkFault::Lossy));
        assert!(link(&"..p".repeat(6)).is_worse_than(&link("....")));
        assert!(!link("..l..l..l..l.").is_worse_than(&link("..l.")));
    }

    #[test]
    fn a_link_is_not_worse_than_one_that_has_lost_as_many_packets_shortly_before() {
        let (lossy, quiet) = (".l".repeat(6), ".".repeat(PROBES_KEPT));
        let to_leader = link(&format!("{quiet}{lossy}"));
        assert!(!to_leader.is_worse_than(&link(&format!("{lossy}{quiet}"))));
        assert!(to_leader.is_worse_than(&link(&format!("{lossy}{quiet}{quiet}"))));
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
