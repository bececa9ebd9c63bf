//! Ejects the instances that are much worse than the others.
//!
//! An instance is compared with what the others did at the same time. So earlier good calls do not protect it, and it is not blamed for
//! a fault that all instances have.

use crate::health::Period;
use crate::instance::Instance;
use crate::plan::ListedInstance;
use crate::settings::Settings;
use crate::window::Tally;
use std::sync::Arc;
use std::time::Duration;

/// Instances that begin or cease to fail within this time do so together.
const TOGETHER: Duration = Duration::from_secs(1);

/// What a judgement has changed.
#[derive(Debug, PartialEq)]
pub(crate) enum Outcome {
    Unchanged,
    Ejected,
    /// All instances fail, so those that were only the first to do so are back.
    Returned,
}

/// Judges the instances of one service.
#[derive(Debug, Default)]
pub(crate) struct Outliers {
    /// Earlier failures belong to an outage of all instances, and count against none.
    judged_from: Duration,
}

impl Outliers {
    /// Judges an instance whose call has just failed.
    pub(crate) fn judge(
        &mut self,
        listed: &[ListedInstance],
        instance: &Arc<Instance>,
        settings: &Settings,
        now: Duration,
    ) -> Outcome {
        let rules = &settings.ejection;
        let usable = || listed.iter().filter(|one| one.weight() > 0.0);
        let is_own = |one: &ListedInstance| Arc::ptr_eq(&one.instance, instance);
        let Some(own) = usable().find(|one| is_own(one)) else {
            return Outcome::Unchanged;
        };
        // The last calls of an ejected instance may still fail. That makes no other instance better.
        let is_called = |one: &ListedInstance| {
            !one.instance.is_ejected(now) && (one.endpoint.healthy || one.instance.health.lock().usual(now).calls > 0)
        };
        let others: Vec<&ListedInstance> = usable().filter(|one| !is_own(one) && is_called(one)).collect();

        let mut is_zone_down = false;
        let streak = instance.health.lock().streak(Duration::ZERO, rules);
        if let Some(streak) = streak {
            let since = streak.since.saturating_sub(TOGETHER);
            let fails = |one: &&ListedInstance| one.instance.health.lock().keeps_failing(since, rules);
            if others.iter().all(fails) {
                self.judged_from = now + TOGETHER;
                return take_back(listed, since, now);
            }
            // The other zones get hardly any calls, so they cannot show that they are better.
            let is_home = |one: &ListedInstance| settings.zone.as_deref() == Some(one.zone());
            is_zone_down = is_home(own) && others.iter().filter(|one| is_home(one)).all(fails);
        }

        let is_out = |one: &&ListedInstance| one.endpoint.healthy && one.instance.is_ejected(now);
        let ejected = usable().filter(is_out).count();
        let has_room = (ejected + 1) as f64 <= rules.share_max * usable().count() as f64;
        if !has_room && own.endpoint.healthy {
            return Outcome::Unchanged;
        }
        let periods = instance.health.lock().bad_periods(self.judged_from, now, rules);
        let is_worse =
            |period: &Period| is_zone_down || period.is_worse(failed_share(&others, period.since, now), rules);
        if !periods.iter().flatten().any(is_worse) {
            return Outcome::Unchanged;
        }
        let until = instance.health.lock().eject(now, rules);
        instance.eject_until(until);
        Outcome::Ejected
    }
}

/// Returns the share of failures of `instances` since a time, or their usual one if that is higher. A short time has too few calls.
fn failed_share(instances: &[&ListedInstance], since: Duration, now: Duration) -> f64 {
    let (mut meanwhile, mut usual) = (Tally::default(), Tally::default());
    for one in instances {
        let health = one.instance.health.lock();
        meanwhile.add(health.since(since));
        usual.add(health.usual(now));
    }
    meanwhile.failed_share().max(usual.failed_share())
}

/// Ends the ejections that have begun since a time.
fn take_back(listed: &[ListedInstance], since: Duration, now: Duration) -> Outcome {
    let mut outcome = Outcome::Unchanged;
    for one in listed.iter().filter(|one| one.instance.is_ejected(now)) {
        if one.instance.health.lock().take_back(since) {
            one.instance.eject_until(Duration::ZERO);
            outcome = Outcome::Returned;
        }
    }
    outcome
}
