//! Which share of the calls each instance gets, and which instance gets the next one.

use crate::endpoint::Endpoint;
use crate::instance::Instance;
use crate::settings::{Rule, Settings};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

#[cfg(test)]
mod tests;

/// Added to each response time, so that a difference of a few milliseconds is no reason to leave the shares. Without it, noise
/// decides between quick instances.
const NOISE_MS: f64 = 5.0;
/// Of two instances, the second one gets the call only if it is better by this factor. With 1, an instance with a small
/// weight and little to do gets up to twice its share.
const MUCH_BETTER: f64 = 2.0;
/// A new instance starts with this part of its weight.
const FIRST_PART: f64 = 0.1;
/// The highest weight in Nacos.
const WEIGHT_MAX: f64 = 10_000.0;
/// How often the part of a new instance grows.
const GROWTH_STEP: Duration = Duration::from_secs(1);
/// How often Ribbon computes the shares of its `WeightedResponseTimeRule`.
const RESPONSE_TIME_STEP: Duration = Duration::from_secs(30);
/// How long the capacity of a zone is remembered. After that, the zone is taken to be smaller on purpose.
const LOST_FOR: Duration = Duration::from_secs(300);

/// An instance as the newest list describes it.
#[derive(Debug)]
pub(crate) struct ListedInstance {
    pub(crate) endpoint: Endpoint,
    pub(crate) instance: Arc<Instance>,
    /// When the instance joined the others. `None` if it was in the first list.
    pub(crate) new_since: Option<Duration>,
}

impl ListedInstance {
    pub(crate) fn weight(&self) -> f64 {
        // The comparison is false for NaN, too.
        if self.endpoint.weight > 0.0 {
            self.endpoint.weight.min(WEIGHT_MAX)
        } else {
            0.0
        }
    }

    pub(crate) fn zone(&self) -> &str {
        self.endpoint.metadata.get("zone").unwrap_or(&self.endpoint.cluster)
    }

    /// The time since which the share of the instance grows.
    fn grows_since(&self, now: Duration) -> Option<Duration> {
        let returned = self.instance.ejected_until();
        let returned = (returned > Duration::ZERO && returned <= now).then_some(returned);
        self.new_since.max(returned)
    }

    /// The part of its weight that the instance has reached.
    fn grown(&self, slow_start: Duration, now: Duration) -> f64 {
        match self.grows_since(now) {
            Some(since) if now < since.saturating_add(slow_start) => {
                now.saturating_sub(since).div_duration_f64(slow_start).max(FIRST_PART)
            }
            _ => 1.0,
        }
    }
}

/// The weight of instances in the own zone that left the list while they got calls, probably because they crashed.
///
/// A registry removes such an instance at once or after some seconds. The instances that are left cannot do its work, so it
/// stays a part of the zone's capacity until new instances replace it, or for [`LOST_FOR`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LostInstance {
    weight: f64,
    until: Duration,
}

impl LostInstance {
    /// Returns what is lost after the list has changed from `old` to `new`.
    pub(crate) fn after(
        self,
        old: &[ListedInstance],
        new: &[ListedInstance],
        zone: Option<&str>,
        now: Duration,
    ) -> Self {
        let Some(zone) = zone else { return self };
        let only_in = |these: &[ListedInstance], others: &[ListedInstance]| -> f64 {
            let others: HashSet<_> = others.iter().map(|one| Arc::as_ptr(&one.instance)).collect();
            let missing = |one: &&ListedInstance| one.zone() == zone && !others.contains(&Arc::as_ptr(&one.instance));
            these.iter().filter(missing).map(ListedInstance::weight).sum()
        };
        let gone = only_in(old, new);
        Self {
            weight: (self.at(now) + gone - only_in(new, old)).max(0.0),
            until: if gone > 0.0 { now + LOST_FOR } else { self.until },
        }
    }

    fn at(self, now: Duration) -> f64 {
        if now < self.until { self.weight } else { 0.0 }
    }
}

/// The shares of the instances at one moment. It never changes, so calls can read it without a lock.
#[derive(Debug)]
pub(crate) struct Plan {
    choices: Vec<Choice>,
    /// For each of as many equal parts of the range from 0 to 1 as there are choices: the first choice that reaches into it.
    /// So a draw needs no search.
    guide: Vec<usize>,
    /// The largest share of a choice.
    share_max: f64,
    /// Good instances without a share, because they are in other zones. Only for requests that are sent again.
    reserve: Vec<Arc<Instance>>,
    method: Method,
    /// At this time the shares change.
    pub(crate) review_at: Duration,
}

#[derive(Debug)]
struct Choice {
    instance: Arc<Instance>,
    share: f64,
    /// The sum of the shares up to this one. The last sum is 1.
    end: f64,
}

#[derive(Debug, PartialEq)]
enum Method {
    /// Draw two, and take the better one.
    Compare,
    Draw,
    Rotate,
}

impl Plan {
    pub(crate) fn new(listed: &[ListedInstance], lost: LostInstance, settings: &Settings, now: Duration) -> Self {
        let usable: Vec<&ListedInstance> = listed.iter().filter(|one| one.weight() > 0.0).collect();
        let accepted = only(&usable, |one| !one.instance.is_ejected(now));
        let good = only(&accepted, |one| one.endpoint.healthy);
        let healthy = usable.iter().filter(|one| one.endpoint.healthy).count();
        let is_panic = (healthy as f64) < settings.panic_share * usable.len() as f64;
        let called = if is_panic { &accepted } else { &good };

        let is_home = |one: &ListedInstance| settings.zone.as_ref().is_none_or(|zone| one.zone() == zone);
        let sum = |of: &[&ListedInstance], home: bool, weight: &dyn Fn(&ListedInstance) -> f64| -> f64 {
            of.iter()
                .filter(|one| is_home(one) == home)
                .map(|one| weight(one))
                .sum()
        };
        // The calls that the lost part of the own zone would have got go to the other zones.
        let home = if sum(&good, false, &ListedInstance::weight) == 0.0 {
            1.0
        } else {
            let whole = sum(&usable, true, &ListedInstance::weight) + lost.at(now);
            sum(&good, true, &ListedInstance::weight) / whole.max(f64::MIN_POSITIVE)
        };
        let grown = |one: &ListedInstance| one.weight() * one.grown(settings.slow_start, now);
        let (at_home, away) = (sum(called, true, &grown), sum(called, false, &grown));

        let mut plan = Self {
            choices: Vec::new(),
            guide: Vec::new(),
            share_max: 0.0,
            reserve: Vec::new(),
            method: match settings.rule {
                Rule::Latency => Method::Compare,
                Rule::Random | Rule::WeightedResponseTime => Method::Draw,
                Rule::RoundRobin | Rule::Retry => Method::Rotate,
            },
            review_at: review_at(&usable, lost, settings, now),
        };
        for one in called {
            let part = if is_home(one) {
                home / at_home
            } else {
                (1.0 - home) / away
            };
            let share = grown(one) * part;
            if share > 0.0 {
                plan.choices.push(Choice {
                    instance: one.instance.clone(),
                    share,
                    end: 0.0,
                });
            } else {
                plan.reserve.push(one.instance.clone());
            }
        }
        if settings.rule == Rule::WeightedResponseTime {
            plan.share_by_response_time();
        }
        let mut end = 0.0;
        for choice in &mut plan.choices {
            end += choice.share;
            choice.end = end;
            plan.share_max = plan.share_max.max(choice.share);
        }
        let count = plan.choices.len();
        let first = |part: usize| {
            plan.choices
                .partition_point(|one| one.end <= part as f64 / count as f64)
        };
        plan.guide = (0..count).map(first).collect();
        plan
    }

    /// Gives each instance the sum of all mean response times without its own, as Ribbon does. Before there are times, the
    /// instances take turns.
    fn share_by_response_time(&mut self) {
        let mean = |choice: &Choice| choice.instance.counters.read().mean_time();
        let times: Vec<f64> = self
            .choices
            .iter()
            .map(|one| mean(one).unwrap_or_default().as_secs_f64())
            .collect();
        let total: f64 = times.iter().sum();
        let shares = total * (times.len() as f64 - 1.0);
        if shares <= 0.0 {
            self.method = Method::Rotate;
            return;
        }
        for (choice, time) in self.choices.iter_mut().zip(times) {
            choice.share = (total - time) / shares;
        }
    }

    /// Says whether [`Plan::choose`] needs the number of the turn.
    pub(crate) fn rotates(&self) -> bool {
        self.method == Method::Rotate
    }

    /// Returns the instance for the next call. The numbers in `random` are at least 0 and below 1. `in_flight` is the
    /// number of calls to all instances. `now` reads the clock, and is called only if the time matters.
    pub(crate) fn choose(
        &self,
        now: impl FnOnce() -> Duration,
        random: [f64; 2],
        turn: usize,
        in_flight: u32,
    ) -> Option<&Arc<Instance>> {
        let count = self.choices.len();
        if count == 0 {
            return None;
        }
        if self.rotates() {
            return Some(&self.choices[turn % count].instance);
        }
        let place = self.place(random[0]);
        let chosen = if self.method == Method::Draw || count == 1 {
            &self.choices[place]
        } else {
            self.compare(place, random[1], in_flight, now)
        };
        Some(&chosen.instance)
    }

    /// Returns the choice at `place`, or one that is drawn with `random` if a call to that one takes much less time. That time is the
    /// expected response time, times the load.
    fn compare(&self, place: usize, random: f64, in_flight: u32, now: impl FnOnce() -> Duration) -> &Choice {
        let first = &self.choices[place];
        let first_load = first.load(in_flight);
        // An expected time is never longer than the average. So for quick instances, the answer is known without the clock.
        let longest_ms = f64::from(first.instance.latency.average()) + NOISE_MS;
        let may_be_better = |load: f64| longest_ms * first_load > NOISE_MS * MUCH_BETTER * load;
        // No load is lower than that of an idle instance with the largest share. So mostly, no second instance is needed.
        if !may_be_better(relative_load(0, self.share_max, in_flight)) {
            return first;
        }
        let second = &self.choices[self.other_place(place, random)];
        let second_load = second.load(in_flight);
        let is_better = may_be_better(second_load) && {
            let now = now();
            first.time_ms(now) * first_load > second.time_ms(now) * MUCH_BETTER * second_load
        };
        if is_better { second } else { first }
    }

    /// Returns an instance that is not in `tried`, if there is one.
    pub(crate) fn choose_other(&self, tried: &[Arc<Instance>], random: f64) -> Option<&Arc<Instance>> {
        let is_new = |instance: &Arc<Instance>| !tried.iter().any(|one| Arc::ptr_eq(one, instance));
        let left: Vec<&Choice> = self.choices.iter().filter(|one| is_new(&one.instance)).collect();
        let mut rest = random * left.iter().map(|one| one.share).sum::<f64>();
        let drawn = left.iter().find(|one| {
            rest -= one.share;
            rest < 0.0
        });
        let drawn = drawn.or(left.last()).map(|one| &one.instance);
        drawn.or_else(|| self.reserve.iter().find(|one| is_new(one)))
    }

    /// Returns the instances with their shares of the calls.
    pub(crate) fn shares(&self) -> impl Iterator<Item = (&Arc<Instance>, f64)> {
        self.choices.iter().map(|one| (&one.instance, one.share))
    }

    /// Returns the choice whose part of the range from 0 to 1 contains `random`. There must be a choice.
    fn place(&self, random: f64) -> usize {
        let last = self.choices.len() - 1;
        let part = (random * self.choices.len() as f64) as usize;
        let mut place = self.guide[part.min(last)];
        while place < last && self.choices[place].end <= random {
            place += 1;
        }
        // The last sum can be a little less than 1.
        place.min(last)
    }

    /// Draws one of the other instances by their shares.
    fn other_place(&self, place: usize, random: f64) -> usize {
        let Choice { share, end, .. } = self.choices[place];
        let drawn = random * (1.0 - share);
        let other = self.place(if drawn < end - share { drawn } else { drawn + share });
        if other == place {
            (place + 1) % self.choices.len()
        } else {
            other
        }
    }
}

impl Choice {
    fn load(&self, in_flight: u32) -> f64 {
        relative_load(self.instance.in_flight.load(Ordering::Relaxed), self.share, in_flight)
    }

    fn time_ms(&self, now: Duration) -> f64 {
        let latency = &self.instance.latency;
        // One call is enough to find out whether a slow instance has become quicker. Until it is answered, the old answers count.
        let time_ms = if self.instance.is_tried(now) {
            latency.average()
        } else {
            latency.get(now)
        };
        f64::from(time_ms) + NOISE_MS
    }
}

/// Returns the load of an instance: its calls in flight, divided by its share of all calls in flight. Both include the next call.
fn relative_load(own: u32, share: f64, in_flight: u32) -> f64 {
    (f64::from(own) + 1.0) / (f64::from(in_flight) * share + 1.0)
}

/// Returns the instances that pass `test`, or all if none does: a bad instance is better than none.
fn only<'a>(listed: &[&'a ListedInstance], test: impl Fn(&ListedInstance) -> bool) -> Vec<&'a ListedInstance> {
    let passed: Vec<&ListedInstance> = listed.iter().copied().filter(|one| test(one)).collect();
    if passed.is_empty() { listed.to_vec() } else { passed }
}

fn review_at(usable: &[&ListedInstance], lost: LostInstance, settings: &Settings, now: Duration) -> Duration {
    let changes = usable.iter().map(|one| {
        if one.instance.is_ejected(now) {
            one.instance.ejected_until()
        } else if one.grown(settings.slow_start, now) < 1.0 {
            now + GROWTH_STEP
        } else {
            Duration::MAX
        }
    });
    let by_rule = if settings.rule == Rule::WeightedResponseTime {
        now + RESPONSE_TIME_STEP
    } else {
        Duration::MAX
    };
    let by_loss = if lost.at(now) > 0.0 { lost.until } else { Duration::MAX };
    changes.min().unwrap_or(Duration::MAX).min(by_rule).min(by_loss)
}
