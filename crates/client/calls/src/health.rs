//! The latest results of one instance, and its ejections.

use crate::clock::doubled;
use crate::settings::Ejection;
use crate::window::Tally;
use std::collections::VecDeque;
use std::time::Duration;

/// The number of results that are kept, unless the rules need more.
const RESULTS: u32 = 100;
/// Older results count only as a part of failures in a row.
const AGE_MAX: Duration = Duration::from_secs(30);
/// An instance that is as good as the others has results as bad as those of an ejected one with a chance below e^-14, about one in a
/// million. There is a judgement after each failure, so a larger chance would eject instances all the time while all fail now and then.
const EVIDENCE: f64 = 14.0;

/// What the answers of one instance were like.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// When a call ended, and whether it failed. The newest one is the last.
    results: VecDeque<(Duration, bool)>,
    /// It could not be reached, and has not answered since.
    is_lost: bool,
    /// How often the instance was ejected without being good for long in between.
    ejections: u32,
    /// When the ejection began. `None` from the first result after its end.
    ejected_at: Option<Duration>,
    ejected_until: Duration,
}

/// The results of an instance from a time until now.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    pub(crate) since: Duration,
    tally: Tally,
    /// The instance cannot be reached, so its failures are no matter of chance.
    is_lost: bool,
}

impl Period {
    /// Says whether these results are much worse than the share of failures `others`, and too bad to be bad luck.
    pub(crate) fn is_worse(&self, others: f64, rules: &Ejection) -> bool {
        let own = self.tally.failed_share();
        // The relative entropy of the two shares gives Chernoff's bound for the chance.
        let part = |own: f64, others: f64| if own > 0.0 { own * (own / others).ln() } else { 0.0 };
        let evidence = f64::from(self.tally.calls) * (part(own, others) + part(1.0 - own, 1.0 - others));
        own >= others + rules.failure_share && (self.is_lost || evidence >= EVIDENCE)
    }
}

impl Health {
    pub(crate) fn add(&mut self, now: Duration, failed: bool, rules: &Ejection) {
        let has_returned = now >= self.ejected_until && self.ejected_at.take().is_some();
        if has_returned {
            self.results.clear();
        }
        let kept = RESULTS.max(rules.calls_min).max(rules.failures_in_a_row) as usize;
        // One failure right after the return is as bad as those in a row that lead to an ejection.
        let times = if has_returned && failed {
            rules.failures_in_a_row.clamp(1, RESULTS)
        } else {
            1
        };
        for _ in 0..times {
            self.results.drain(..(self.results.len() + 1).saturating_sub(kept));
            self.results.push_back((now, failed));
        }
        self.is_lost &= failed;
    }

    /// Notes that the instance cannot be reached. That is as bad as the failures in a row after which it is ejected.
    pub(crate) fn add_loss(&mut self, now: Duration, rules: &Ejection) {
        self.add(now, true, rules);
        self.is_lost = true;
    }

    /// Returns the results since a time, the newest one first.
    fn latest(&self, since: Duration) -> impl Iterator<Item = &(Duration, bool)> {
        self.results.iter().rev().take_while(move |(at, _)| *at >= since)
    }

    pub(crate) fn since(&self, since: Duration) -> Tally {
        period(self.latest(since)).tally
    }

    /// Returns the results that are recent enough to say how good the instance is.
    pub(crate) fn usual(&self, now: Duration) -> Tally {
        self.since(now.saturating_sub(AGE_MAX))
    }

    /// Says whether there are results since a time, and they are all failures or end with enough of them.
    pub(crate) fn keeps_failing(&self, since: Duration, rules: &Ejection) -> bool {
        let last = period(self.latest(since).take(rules.failures_in_a_row.max(1) as usize)).tally;
        last.calls > 0 && (self.is_lost || last.failed == last.calls)
    }

    /// Returns the latest failures in a row since `from`, if they are enough for an ejection.
    pub(crate) fn streak(&self, from: Duration, rules: &Ejection) -> Option<Period> {
        let streak = Period {
            is_lost: self.is_lost,
            ..period(self.latest(from).take_while(|(_, failed)| *failed))
        };
        let needed = if self.is_lost {
            1
        } else {
            rules.failures_in_a_row.max(1)
        };
        (streak.tally.calls >= needed).then_some(streak)
    }

    /// Returns the periods since `from` that are bad enough for an ejection if the others have no failures. A short one shows a sudden
    /// change soon, and a long one a small difference.
    pub(crate) fn bad_periods(&self, from: Duration, now: Duration, rules: &Ejection) -> [Option<Period>; 3] {
        let last = |calls: usize| {
            let last = period(self.latest(from.max(now.saturating_sub(AGE_MAX))).take(calls));
            (last.tally.calls >= rules.calls_min && last.is_worse(0.0, rules)).then_some(last)
        };
        [
            self.streak(from, rules),
            last(rules.calls_min as usize),
            last(usize::MAX),
        ]
    }

    /// Ejects the instance and returns until when.
    pub(crate) fn eject(&mut self, now: Duration, rules: &Ejection) -> Duration {
        if now > self.ejected_until.saturating_add(rules.time_max) {
            self.ejections = 0;
        }
        self.ejected_at = Some(now);
        self.ejected_until = now.saturating_add(doubled(rules.time, self.ejections, rules.time_max));
        self.ejections += 1;
        self.ejected_until
    }

    /// Forgets an ejection that has begun since a time, and says whether it has. An instance that was bad before, too, stays ejected.
    pub(crate) fn take_back(&mut self, since: Duration) -> bool {
        let is_taken_back = self.ejections == 1 && self.ejected_at >= Some(since);
        if is_taken_back {
            (self.ejections, self.ejected_at, self.ejected_until) = (0, None, Duration::ZERO);
        }
        is_taken_back
    }
}

/// Sums up results that are in the order from new to old.
fn period<'r>(results: impl Iterator<Item = &'r (Duration, bool)>) -> Period {
    let (mut since, mut tally) = (Duration::MAX, Tally::default());
    for &(at, failed) in results {
        since = at;
        tally.add(Tally::of_call(failed, false));
    }
    Period {
        since,
        tally,
        is_lost: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1_000);

    fn health_after(results: impl IntoIterator<Item = bool>) -> Health {
        let mut health = Health::default();
        for failed in results {
            health.add(NOW, failed, &Ejection::default());
        }
        health
    }

    /// `others` is the share of failures of the other instances.
    fn is_bad(health: &Health, now: Duration, others: f64) -> bool {
        let rules = Ejection::default();
        let periods = health.bad_periods(Duration::ZERO, now, &rules);
        periods.iter().flatten().any(|period| period.is_worse(others, &rules))
    }

    #[test]
    fn five_failures_in_a_row_are_bad_unless_the_others_often_fail_too() {
        assert!(!is_bad(&health_after([true; 4]), NOW, 0.0));
        assert!(is_bad(&health_after([true; 5]), NOW, 0.05));
        assert!(!is_bad(&health_after([true; 5]), NOW, 0.2));
        assert!(is_bad(&health_after([true; 9]), NOW, 0.2));
    }

    #[test]
    fn an_instance_that_fails_half_of_its_calls_is_bad_though_it_never_fails_twice_in_a_row() {
        let half = health_after((0..20).map(|call| call % 2 == 0));
        assert!(is_bad(&half, NOW, 0.0));
        // It is not worse than the others if they fail as often.
        assert!(!is_bad(&half, NOW, 0.5));
    }

    #[test]
    fn the_number_of_results_is_limited() {
        assert_eq!(health_after([false; 1_000]).usual(NOW).calls, RESULTS);
    }

    #[test]
    fn an_instance_that_stays_bad_is_ejected_for_longer_and_longer() {
        let rules = Ejection::default();
        let mut health = health_after([true; 5]);
        let mut now = NOW;
        for seconds in [10, 20, 40, 80, 160, 300, 300] {
            let until = health.eject(now, &rules);
            assert_eq!(until - now, Duration::from_secs(seconds));
            now = until;
            health.add(now, true, &rules);
            assert!(is_bad(&health, now, 0.0), "one failure after the return");
        }
        now += Duration::from_secs(301);
        assert_eq!(health.eject(now, &rules) - now, Duration::from_secs(10));
    }

    #[test]
    fn the_longest_ejection_can_be_without_a_limit() {
        let rules = Ejection {
            time_max: Duration::MAX,
            ..Ejection::default()
        };
        let mut health = health_after([true; 5]);
        for seconds in [10, 20] {
            assert_eq!(health.eject(NOW, &rules) - NOW, Duration::from_secs(seconds));
        }
    }
}
