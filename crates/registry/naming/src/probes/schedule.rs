//! The schedule of the probes. Pure: time and random numbers are arguments.

use super::pace::{FailedProbe, Limits, Pace, ProbeOutcome, Streak};
use super::probe::Probe;
use muster_model::{InstanceKey, ServiceKey};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, HashMap};
use std::time::{Duration, Instant};

/// With more new targets in a second, somebody imports instances. Probing all of them at once would take the CPU time that their
/// registrations need.
const IMPORT_PER_SECOND: f64 = 2_000.0;
/// The pause between two first probes during an import. Later probes are never delayed.
const FIRST_PROBE_PAUSE: Duration = Duration::from_millis(2);

/// Identifies an instance while its probe stays the same. Never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct TargetId(u64);

/// An instance to probe.
pub(crate) struct Target {
    pub(crate) service: ServiceKey,
    pub(crate) instance: InstanceKey,
    pub(crate) probe: Probe,
    interval: Duration,
    streak: Streak,
    /// When the last probe was started.
    probed: Instant,
    /// The last probe that has failed. Later ones may have passed.
    failed: Option<FailedProbe>,
    /// A health change of this instance is being written.
    flipping: bool,
}

/// The health that an instance should have according to its probes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Verdict {
    pub(crate) target: TargetId,
    pub(crate) service: ServiceKey,
    pub(crate) instance: InstanceKey,
    pub(crate) healthy: bool,
}

/// All targets and when they are due. Each target is in `first` or `due` once, or its probe is running. Entries of removed targets stay
/// there until their time comes.
pub(crate) struct Schedule {
    limits: Limits,
    /// One hash table of all targets would block the thread each time it grows. So this is a tree, and `ids` has a table for each service.
    targets: BTreeMap<TargetId, Target>,
    ids: HashMap<ServiceKey, HashMap<InstanceKey, TargetId>>,
    due: BinaryHeap<Reverse<(Instant, TargetId)>>,
    /// The targets that were never probed.
    first: BinaryHeap<Reverse<(Instant, TargetId)>>,
    /// During an import, the earliest time for the next of them.
    first_from: Option<Instant>,
    next_id: u64,
    /// `next_id` at the last [`Schedule::detect_import`].
    counted_id: u64,
}

impl Schedule {
    pub(crate) fn new(limits: Limits) -> Self {
        Self {
            limits,
            targets: BTreeMap::new(),
            ids: HashMap::new(),
            due: BinaryHeap::new(),
            first: BinaryHeap::new(),
            first_from: None,
            next_id: 0,
            counted_id: 0,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.targets.len()
    }

    /// Removes all targets. Their ids are not used again, because some probes may still be running.
    pub(crate) fn clear(&mut self) {
        *self = Self {
            next_id: self.next_id,
            counted_id: self.next_id,
            ..Self::new(self.limits)
        };
    }

    /// Sets how an instance is probed; `None` if it is not. An unchanged probe keeps its place in the schedule. `random` returns
    /// a duration between zero and its argument.
    pub(crate) fn set(
        &mut self,
        service: &ServiceKey,
        instance: &InstanceKey,
        probe: Option<Probe>,
        now: Instant,
        random: &mut dyn FnMut(Duration) -> Duration,
    ) {
        if let Some(ids) = self.ids.get_mut(service)
            && let Some(id) = ids.get(instance)
        {
            if probe.as_ref() == Some(&self.targets[id].probe) {
                return;
            }
            self.targets.remove(id);
            ids.remove(instance);
            if ids.is_empty() {
                self.ids.remove(service);
            }
        }
        if let Some(probe) = probe {
            let id = self.add(service, instance, probe, now, random);
            self.ids
                .entry(service.clone())
                .or_default()
                .insert(instance.clone(), id);
        }
    }

    fn add(
        &mut self,
        service: &ServiceKey,
        instance: &InstanceKey,
        probe: Probe,
        now: Instant,
        random: &mut dyn FnMut(Duration) -> Duration,
    ) -> TargetId {
        let id = TargetId(self.next_id);
        self.next_id += 1;
        let pace = pace_of(&self.limits, &probe);
        // Between 2 and 7 s, as in Nacos, but evenly distributed. In Nacos half of all first probes fall into one second, and
        // those that time out delay the others.
        let first = now + self.limits.first_wait + random(pace.max);
        let target = Target {
            service: service.clone(),
            instance: instance.clone(),
            probe,
            interval: pace.start(),
            streak: Streak::default(),
            probed: now,
            failed: None,
            flipping: false,
        };
        self.targets.insert(id, target);
        self.first.push(Reverse((first, id)));
        id
    }

    /// Slows down first probes if many targets were added since the last call, which was [`Limits::read_every`] ago.
    pub(crate) fn detect_import(&mut self, now: Instant) {
        let added = self.next_id - std::mem::replace(&mut self.counted_id, self.next_id);
        let is_import = added as f64 > IMPORT_PER_SECOND * self.limits.read_every.as_secs_f64();
        self.first_from = is_import.then_some(now);
    }

    fn next_first(&self) -> Option<Instant> {
        let Reverse((at, _)) = self.first.peek()?;
        Some(self.first_from.map_or(*at, |from| from.max(*at)))
    }

    /// Returns when the next target is due.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        let later = self.due.peek().map(|Reverse((at, _))| *at);
        later.into_iter().chain(self.next_first()).min()
    }

    /// Takes a target that is due. [`Schedule::skipped`] or [`Schedule::found`] puts it back.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<(TargetId, &Target)> {
        loop {
            let at = self.next_due().filter(|at| *at <= now)?;
            let Reverse((_, id)) = if self.next_first() == Some(at) {
                self.first_from = self.first_from.map(|_| now + FIRST_PROBE_PAUSE);
                self.first.pop()?
            } else {
                self.due.pop()?
            };
            if let Some(target) = self.targets.get_mut(&id) {
                target.probed = now;
                return self.targets.get(&id).map(|target| (id, target));
            }
        }
    }

    /// Records that a target was not probed, because another member is responsible. Forgets its earlier results.
    pub(crate) fn skipped(&mut self, id: TargetId, now: Instant) {
        if let Some(target) = self.targets.get_mut(&id) {
            target.streak = Streak::default();
            target.failed = None;
            self.due.push(Reverse((now + target.interval, id)));
        }
    }

    /// Adds a result. Returns the health that the instance should have, if the results suffice. It is returned again after each
    /// further result of the same kind.
    pub(crate) fn found(&mut self, id: TargetId, found: ProbeOutcome, times: u32, now: Instant) -> Option<Verdict> {
        let limits = self.limits;
        let target = self.targets.get_mut(&id)?;
        target.interval = pace_of(&limits, &target.probe).next(target.interval, found);
        let from = if found == ProbeOutcome::Slow {
            target.probed
        } else {
            now
        };
        self.due.push(Reverse((now.max(from + target.interval), id)));
        let healthy = target.streak.count(found, times)?;
        (!target.flipping).then(|| Verdict {
            target: id,
            service: target.service.clone(),
            instance: target.instance.clone(),
            healthy,
        })
    }

    /// Records why a probe of a target has failed.
    pub(crate) fn set_failed(&mut self, id: TargetId, failed: FailedProbe) {
        if let Some(target) = self.targets.get_mut(&id) {
            target.failed = Some(failed);
        }
    }

    /// Returns the last failed probe of an instance, if this member probes it.
    pub(crate) fn failed(&self, service: &ServiceKey, instance: &InstanceKey) -> Option<FailedProbe> {
        let id = self.ids.get(service)?.get(instance)?;
        self.targets.get(id)?.failed
    }

    pub(crate) fn set_flipping(&mut self, id: TargetId, flipping: bool) {
        if let Some(target) = self.targets.get_mut(&id) {
            target.flipping = flipping;
        }
    }
}

fn pace_of(limits: &Limits, probe: &Probe) -> Pace {
    match probe.http {
        None => limits.tcp,
        Some(_) => limits.http,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{key, service};
    use muster_runtime::Clock;

    fn tcp(port: u16) -> Probe {
        Probe {
            host: "10.0.0.1".to_owned(),
            port,
            http: None,
        }
    }

    fn none(_: Duration) -> Duration {
        Duration::ZERO
    }

    fn whole(most: Duration) -> Duration {
        most
    }

    const PASSED: ProbeOutcome = ProbeOutcome::Passed {
        round_trip: Duration::ZERO,
    };

    #[test]
    fn the_first_probe_comes_after_two_to_seven_seconds() {
        let now = Clock::system().now();
        for (mut random, seconds) in [(none as fn(Duration) -> Duration, 2), (whole, 7)] {
            let mut schedule = Schedule::new(Limits::default());
            schedule.set(&service("s"), &key("a:1"), Some(tcp(1)), now, &mut random);
            assert_eq!(schedule.next_due(), Some(now + Duration::from_secs(seconds)));
            assert!(schedule.pop_due(now).is_none());
        }
    }

    #[test]
    fn an_import_slows_down_only_first_probes_and_only_while_it_lasts() {
        let (start, mut schedule) = (Clock::system().now(), Schedule::new(Limits::default()));
        let take_due = |schedule: &mut Schedule, now| std::iter::from_fn(|| Some(schedule.pop_due(now)?.0)).collect();
        schedule.set(&service("old"), &key("a:1"), Some(tcp(1)), start, &mut none);
        let (old, _) = schedule.pop_due(start + Duration::from_secs(2)).unwrap();
        schedule.found(old, PASSED, 3, start);
        for port in 1..=1_500 {
            schedule.set(
                &service("new"),
                &key(&format!("a:{port}")),
                Some(tcp(port)),
                start,
                &mut none,
            );
        }
        schedule.detect_import(start);
        let now = start + Duration::from_secs(10);
        let during: Vec<_> = take_due(&mut schedule, now);
        assert!(during.len() == 2 && during.contains(&old), "{during:?}");
        assert_eq!(schedule.next_due(), Some(now + FIRST_PROBE_PAUSE));
        schedule.detect_import(now);
        assert_eq!(take_due(&mut schedule, now).len(), 1_499);
    }

    #[test]
    fn an_unchanged_target_keeps_its_time_and_a_removed_one_is_not_probed() {
        let now = Clock::system().now();
        let mut schedule = Schedule::new(Limits::default());
        let s = service("s");
        schedule.set(&s, &key("a:1"), Some(tcp(1)), now, &mut none);
        schedule.set(&s, &key("b:2"), Some(tcp(2)), now, &mut none);
        let later = now + Duration::from_secs(1);
        schedule.set(&s, &key("a:1"), Some(tcp(1)), later, &mut none);
        schedule.set(&s, &key("b:2"), None, later, &mut none);
        assert_eq!(schedule.len(), 1);
        let due = now + Duration::from_secs(2);
        let (id, target) = schedule.pop_due(due).unwrap();
        assert_eq!(target.instance, key("a:1"));
        assert!(schedule.pop_due(due).is_none());
        schedule.set(&s, &key("a:1"), None, due, &mut none);
        assert_eq!(schedule.found(id, ProbeOutcome::Refused, 3, due), None);
        assert_eq!(schedule.len(), 0);
    }

    #[test]
    fn results_of_the_previous_checker_do_not_count() {
        let now = Clock::system().now();
        let mut schedule = Schedule::new(Limits::default());
        schedule.set(&service("s"), &key("a:1"), Some(tcp(1)), now, &mut none);
        let due = now + Duration::from_secs(2);
        let (old, _) = schedule.pop_due(due).unwrap();
        schedule.set(&service("s"), &key("a:1"), Some(tcp(9)), due, &mut none);
        assert_eq!(
            schedule.found(old, ProbeOutcome::Refused, 3, due),
            None,
            "the result is of the old port"
        );
        assert_eq!(schedule.pop_due(due + Duration::from_secs(2)).unwrap().1.probe, tcp(9));
    }

    #[test]
    fn results_from_before_the_health_checks_were_switched_off_do_not_count() {
        let now = Clock::system().now();
        let mut schedule = Schedule::new(Limits::default());
        schedule.set(&service("s"), &key("a:1"), Some(tcp(1)), now, &mut none);
        let due = now + Duration::from_secs(2);
        let (old, _) = schedule.pop_due(due).unwrap();
        schedule.clear();
        schedule.set(&service("s"), &key("b:2"), Some(tcp(2)), due, &mut none);
        assert_eq!(schedule.found(old, ProbeOutcome::Refused, 3, due), None);
    }

    #[test]
    fn a_health_change_is_repeated_until_it_is_written() {
        let now = Clock::system().now();
        let mut schedule = Schedule::new(Limits::default());
        schedule.set(&service("s"), &key("a:1"), Some(tcp(1)), now, &mut none);
        let (id, _) = schedule.pop_due(now + Duration::from_secs(2)).unwrap();
        assert!(!schedule.found(id, ProbeOutcome::Refused, 3, now).unwrap().healthy);
        schedule.set_flipping(id, true);
        assert_eq!(schedule.found(id, ProbeOutcome::Refused, 3, now), None);
        schedule.set_flipping(id, false);
        assert!(schedule.found(id, ProbeOutcome::Refused, 3, now).is_some());
    }

    #[test]
    fn results_before_a_skipped_probe_do_not_count() {
        let now = Clock::system().now();
        let mut schedule = Schedule::new(Limits::default());
        schedule.set(&service("s"), &key("a:1"), Some(tcp(1)), now, &mut none);
        let (id, _) = schedule.pop_due(now + Duration::from_secs(2)).unwrap();
        for _ in 0..2 {
            assert_eq!(schedule.found(id, PASSED, 3, now), None);
        }
        schedule.skipped(id, now);
        assert_eq!(schedule.found(id, PASSED, 3, now), None);
    }

    #[test]
    fn a_machine_that_stops_answering_is_unhealthy_within_nine_seconds() {
        let (timeout, mut schedule) = (crate::Config::default().probe_timeout, Schedule::new(Limits::default()));
        let mut now = Clock::system().now();
        schedule.set(&service("s"), &key("a:1"), Some(tcp(1)), now, &mut none);
        let mut probe = |found, takes| {
            now = schedule.next_due().unwrap();
            let (id, _) = schedule.pop_due(now).unwrap();
            now += takes;
            (now, schedule.found(id, found, 3, now).map(|verdict| verdict.healthy))
        };
        let (died, _) = (0..10).map(|_| probe(PASSED, Duration::ZERO)).collect::<Vec<_>>()[9];
        let [_, _, (noticed, healthy)] = [(); 3].map(|()| probe(ProbeOutcome::Slow, timeout));
        assert_eq!((noticed - died, healthy), (Duration::from_millis(8_500), Some(false)));
    }

    /// Uses the default limits and 20,000 targets, of which 30 % never answer (Nacos issue 9474).
    #[test]
    fn targets_that_never_answer_do_not_delay_the_others() {
        let (limits, probing_max) = (Limits::default(), crate::Config::default().probes_max);
        let start = Clock::system().now();
        let mut schedule = Schedule::new(limits);
        let mut drawn = 0u32;
        let mut random = |most: Duration| {
            drawn = drawn.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            most.mul_f64(f64::from(drawn) / f64::from(u32::MAX))
        };
        for s in 0..200 {
            let service = service(&format!("s{s}"));
            for port in 0..100 {
                let key = key(&format!("h{s}:{port}"));
                schedule.set(&service, &key, Some(tcp(port)), start, &mut random);
            }
        }
        let mut under_way: BinaryHeap<Reverse<(Instant, TargetId, bool)>> = BinaryHeap::new();
        let mut seen: HashMap<TargetId, Instant> = HashMap::new();
        let mut now = start;
        while now < start + Duration::from_secs(30) {
            while under_way.len() < probing_max {
                let Some((id, target)) = schedule.pop_due(now) else {
                    break;
                };
                let black_hole = target.probe.port % 10 < 3;
                if !black_hole {
                    // The first probe comes after 2 to 7 s, the next ones after 3 s at most.
                    let (since, most_s) = seen.insert(id, now).map_or((start, 8), |last| (last, 5));
                    let waited = now - since;
                    assert!(
                        waited <= Duration::from_secs(most_s),
                        "{} waited {waited:?}",
                        target.instance
                    );
                }
                let takes = if black_hole {
                    crate::Config::default().probe_timeout
                } else {
                    Duration::from_millis(1)
                };
                under_way.push(Reverse((now + takes, id, black_hole)));
            }
            let ended = under_way.peek().map(|Reverse((at, ..))| *at);
            let due = schedule.next_due().filter(|_| under_way.len() < probing_max);
            now = ended
                .into_iter()
                .chain(due)
                .min()
                .expect("a probe is always due or running")
                .max(now);
            while let Some(Reverse((at, id, black_hole))) = under_way.peek().copied() {
                if at > now {
                    break;
                }
                under_way.pop();
                schedule.found(id, if black_hole { ProbeOutcome::Slow } else { PASSED }, 3, now);
            }
        }
        assert_eq!(seen.len(), 14_000);
    }
}
