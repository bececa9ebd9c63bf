//! Decides whether a majority has gone on without this member.
//!
//! A member is behind only while it hears of another one that serves: a follower that is in step, or a leader that has committed
//! more than this member has applied. Members pass that news on. So a fault never makes all members behind, and without
//! a majority all serve.

use crate::timing::{CATCH_UP, Timing};
use std::time::{Duration, Instant};

/// A member that was in step within this time is still in step. A probe takes up to 1.5 s with round trips of 300 ms.
const IN_STEP_WITHIN: Duration = Duration::from_millis(2_500);
/// A member that is out of step for this time is behind (G16).
const BEHIND_AFTER: Duration = Duration::from_secs(5);
/// How long a member that was behind must be in step before it serves again.
const HOLD: Duration = Duration::from_secs(3);
/// The same for a member that has come back less than [`RELAPSE_WITHIN`] ago, so that it does not flap.
const HOLD_AFTER_RELAPSE: Duration = Duration::from_secs(15);
const RELAPSE_WITHIN: Duration = Duration::from_secs(60);
const REPORT_JITTER: Duration = Duration::from_millis(100);

pub(super) struct Lag {
    pub(super) started: Instant,
    /// When this member was last in step, and since when without a gap.
    own: Option<Period>,
    /// The same for the other followers.
    majority: Option<Period>,
    /// The rounds of probes since `majority` last grew. They are the chances to hear of it, however slowly this process runs.
    silent_rounds: u32,
    /// The highest term that this member has heard of.
    term: u64,
    state: State,
    returned_at: Option<Instant>,
    /// Whether the disk of this member has no space for entries.
    pub(super) refuses_entries: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Serving,
    /// The member serves again when it has been in step for `hold`.
    Behind {
        hold: Duration,
    },
}

/// A time in which something was seen again and again.
#[derive(Clone, Copy)]
struct Period {
    first: Instant,
    last: Instant,
}

impl Period {
    /// Extends `period` to `at`, or begins a new one after a gap.
    fn extend(period: &mut Option<Self>, at: Instant) {
        match period {
            Some(known) if at <= known.last + IN_STEP_WITHIN => known.last = known.last.max(at),
            _ => *period = Some(Self { first: at, last: at }),
        }
    }

    /// Whether it lasts until about `now`, and is at least `length` long.
    fn lasts(self, length: Duration, now: Instant) -> bool {
        now <= self.last + IN_STEP_WITHIN && self.last >= self.first + length
    }
}

impl Lag {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            started: now,
            own: None,
            majority: None,
            silent_rounds: 0,
            term: 0,
            state: State::Serving,
            returned_at: None,
            refuses_entries: false,
        }
    }

    /// Records that this member could write at `at`, and has applied all that was committed then.
    pub(super) fn was_in_step(&mut self, at: Instant) {
        Period::extend(&mut self.own, at);
    }

    /// Records that this member has caught up after its start. It has not served yet, so it cannot flap.
    pub(super) fn has_loaded(&mut self, at: Instant) {
        if self.own.is_none() {
            self.was_in_step(at);
            self.state = State::Serving;
        }
    }

    /// Takes back what was recorded after `at`. A leader learns late that it has not served the others.
    pub(super) fn was_out_of_step_since(&mut self, at: Instant) {
        self.own = self.own.map(|own| Period {
            first: own.first.min(at),
            last: own.last.min(at),
        });
    }

    /// Records that this member leads a majority, so that none can be ahead of it.
    pub(super) fn leads(&mut self, now: Instant) {
        self.was_in_step(now);
        self.state = State::Serving;
    }

    /// Records that a majority has worked at `at`.
    pub(super) fn majority_worked(&mut self, at: Instant) {
        // A member reports the same moment again and again, and each report is under way for another time.
        if self.majority.is_none_or(|majority| at > majority.last + REPORT_JITTER) {
            self.silent_rounds = 0;
        }
        Period::extend(&mut self.majority, at);
    }

    /// Records the term of this member or of another one. After the first news of an election, this member gets its [`CATCH_UP`] again.
    /// Leaders that each commit one entry and are then replaced are no majority that goes on.
    pub(super) fn heard_of_term(&mut self, term: u64, at: Instant) {
        if term <= self.term {
            return;
        }
        self.term = term;
        if let Some(majority) = &mut self.majority {
            majority.first = at;
        }
    }

    /// Records that a leader serves, although nothing shows that a majority goes on. That only keeps this member behind.
    pub(super) fn leader_works(&mut self) {
        self.silent_rounds = 0;
    }

    pub(super) fn in_step_at(&self) -> Option<Instant> {
        self.own.map(|own| own.last)
    }

    pub(super) fn majority_worked_at(&self) -> Option<Instant> {
        self.majority.map(|majority| majority.last)
    }

    pub(super) fn is_in_step(&self, now: Instant) -> bool {
        self.own.is_some_and(|own| own.lasts(Duration::ZERO, now))
    }

    pub(super) fn is_behind(&self) -> bool {
        self.state != State::Serving
    }

    /// Decides whether this member is behind at `now`. Call it once in each round.
    pub(super) fn update(&mut self, timing: Timing, now: Instant) {
        // A member that has never heard of a working majority has nobody to be behind.
        let Some(majority) = self.majority else { return };
        self.silent_rounds = self.silent_rounds.saturating_add(1);
        match self.state {
            State::Serving if self.is_left_behind_by(majority, now) => {
                self.state = State::Behind { hold: self.hold(now) };
            }
            State::Behind { hold } if self.own.is_some_and(|own| own.lasts(hold, now)) => {
                self.state = State::Serving;
                self.returned_at = Some(now);
            }
            // Clients have no better member to go to. This member has not recovered, so this does not count as a return.
            State::Behind { .. } if self.silent_rounds > timing.no_majority_rounds() => self.state = State::Serving,
            State::Serving | State::Behind { .. } => {}
        }
    }

    /// Whether this member has been out of step for too long, while the majority has worked long enough for it to catch up.
    fn is_left_behind_by(&self, majority: Period, now: Instant) -> bool {
        let out_of_step_since = self.in_step_at().unwrap_or(self.started);
        // Waiting is of no use then. But if the whole cluster stalls, the others are out of step only a little later than this member.
        let cannot_catch_up = self.refuses_entries && majority.last >= out_of_step_since + IN_STEP_WITHIN;
        (cannot_catch_up || now >= out_of_step_since + BEHIND_AFTER) && majority.lasts(CATCH_UP, now)
    }

    /// How long a member that falls behind now must be in step before it serves again.
    fn hold(&self, now: Instant) -> Duration {
        let is_relapse = self.returned_at.is_some_and(|at| now < at + RELAPSE_WITHIN);
        if is_relapse { HOLD_AFTER_RELAPSE } else { HOLD }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_runtime::Clock;

    fn timing() -> Timing {
        Timing::new(Duration::from_secs(1))
    }

    /// Each character is one second: `=` all are in step, `-` only the others are, ` ` nobody is. The result has `B` for each second
    /// at whose end this member is behind.
    fn behind(seconds: &str) -> String {
        behind_with(false, seconds)
    }

    fn behind_with(refuses_entries: bool, seconds: &str) -> String {
        let start = Clock::system().now();
        let mut lag = Lag::new(start);
        lag.refuses_entries = refuses_entries;
        let second = |(second, state)| {
            let now = start + Duration::from_secs(second);
            if state == '=' {
                lag.was_in_step(now);
            }
            if state != ' ' {
                lag.majority_worked(now);
            }
            // A second has two rounds.
            lag.update(timing(), now);
            lag.update(timing(), now);
            if lag.is_behind() { 'B' } else { '.' }
        };
        (1..).zip(seconds.chars()).map(second).collect()
    }

    #[test]
    fn a_member_is_behind_after_five_seconds_and_serves_again_after_three_in_step() {
        assert_eq!(behind("==----=="), "........");
        assert_eq!(behind("==------====="), "......BBBBB..");
    }

    #[test]
    fn a_member_with_a_full_disk_is_behind_as_soon_as_it_is_out_of_step() {
        assert_eq!(behind_with(true, "======--=="), "..........");
        assert_eq!(behind_with(true, "==-----"), "....BBB");
        assert_eq!(behind_with(true, "===-     "), ".........");
    }

    #[test]
    fn without_a_majority_no_member_is_behind() {
        assert_eq!(behind("===          "), ".............");
        assert_eq!(behind("=------      "), ".....BBBBBB..");
    }

    #[test]
    fn after_a_time_without_a_majority_a_member_has_two_seconds_to_catch_up() {
        assert_eq!(behind("===       --=="), "..............");
        assert_eq!(behind("===       ----"), "............BB");
    }

    #[test]
    fn a_member_that_is_in_step_only_at_times_stays_behind() {
        assert_eq!(behind("=-----==---==---==---"), ".....BBBBBBBBBBBBBBBB");
    }

    #[test]
    fn a_member_that_falls_behind_again_waits_longer_before_it_serves() {
        let result = behind("=-----====-----=================");
        assert_eq!(result, ".....BBBB.....BBBBBBBBBBBBBBBB..");
    }

    #[test]
    fn a_member_stays_behind_between_writes_while_a_leader_serves() {
        let start = Clock::system().now();
        let mut lag = Lag::new(start);
        for second in 1..=60 {
            let now = start + Duration::from_secs(second);
            if second <= 6 {
                lag.majority_worked(now);
            }
            lag.leader_works();
            lag.update(timing(), now);
        }
        assert!(lag.is_behind());
    }

    #[test]
    fn a_member_is_not_behind_leaders_that_are_replaced_every_two_seconds() {
        let start = Clock::system().now();
        let mut lag = Lag::new(start);
        for second in 1..=60 {
            let now = start + Duration::from_secs(second);
            lag.heard_of_term(second / 2, now);
            lag.majority_worked(now);
            lag.update(timing(), now);
            assert!(!lag.is_behind(), "after {second} s");
        }
    }

    #[test]
    fn a_member_that_was_paused_does_not_take_that_for_the_loss_of_the_majority() {
        let start = Clock::system().now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut lag = Lag::new(start);
        (1..=6).for_each(|second| lag.majority_worked(at(second)));
        lag.update(timing(), at(6));
        lag.update(timing(), at(60));
        assert!(lag.is_behind());
    }

    #[test]
    fn a_member_that_starts_serves_as_soon_as_it_has_caught_up() {
        let start = Clock::system().now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut lag = Lag::new(start);
        (1..=6).for_each(|second| lag.majority_worked(at(second)));
        lag.update(timing(), at(6));
        assert!(lag.is_behind());
        lag.has_loaded(at(6));
        lag.update(timing(), at(6));
        assert!(!lag.is_behind());
    }
}
