//! Chooses an instance for each call, and learns from the answers.

use crate::clock::{Clock, after};
use crate::endpoint::{Endpoint, Endpoints, FirstList};
use crate::error::CallError;
use crate::instance::Instance;
use crate::latency::{AverageLatency, Latency};
use crate::outliers::{Outcome, Outliers};
use crate::plan::{ListedInstance, LostInstance, Plan};
use crate::settings::{Rule, Settings};
use crate::snapshot::InstanceSnapshot;
use arc_swap::ArcSwap;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

/// How long Ribbon's `RetryRule` looks for an instance.
const RETRY_RULE_WAIT: Duration = Duration::from_millis(500);

/// Chooses instances. A choice takes no lock; only a new list or a change of the shares does.
#[derive(Debug)]
pub(crate) struct Balancer {
    service: String,
    settings: ArcSwap<Settings>,
    clock: Clock,
    current: ArcSwap<Current>,
    roster: Mutex<Roster>,
    /// For the rules that take one instance after the other.
    turn: AtomicUsize,
    pub(crate) in_flight: AtomicU32,
}

/// What the plan is made from.
#[derive(Debug)]
struct Roster {
    listed: Vec<ListedInstance>,
    lost: LostInstance,
    outliers: Outliers,
    usual: AverageLatency,
}

#[derive(Debug)]
struct Current {
    plan: Plan,
    /// Has returned the list that `plan` was made from.
    endpoints: Endpoints,
    /// No other list can come.
    is_final: bool,
    listed_at: Duration,
}

impl Current {
    /// Reads the clock only if the shares change with time.
    fn is_outdated(&self, now: impl FnOnce() -> Duration) -> bool {
        self.has_newer_list() || (self.plan.review_at < Duration::MAX && now() >= self.plan.review_at)
    }

    fn has_newer_list(&self) -> bool {
        !self.is_final && self.endpoints.is_newer()
    }
}

impl Balancer {
    pub(crate) fn new(service: &str, mut endpoints: Endpoints, settings: Settings, clock: Clock) -> Self {
        let is_final = endpoints.is_final();
        let list = endpoints.take();
        let now = clock.now();
        let usual = AverageLatency::default();
        let listed = update(service, &[], &list, &usual, now);
        let current = Current {
            plan: Plan::new(&listed, LostInstance::default(), &settings, now),
            endpoints,
            is_final,
            listed_at: now,
        };
        Self {
            service: service.to_owned(),
            settings: ArcSwap::from_pointee(settings),
            clock,
            current: ArcSwap::from_pointee(current),
            roster: Mutex::new(Roster {
                listed,
                lost: LostInstance::default(),
                outliers: Outliers::default(),
                usual,
            }),
            turn: AtomicUsize::new(0),
            in_flight: AtomicU32::new(0),
        }
    }

    /// Starts a task that takes each list when it comes, so that a slow start does not wait for the next call. It ends when the returned
    /// value is dropped. Outside of a runtime there is none, and the next call takes the list.
    pub(crate) fn follow(self: &Arc<Self>) -> JoinSet<()> {
        let (mut task, current) = (JoinSet::new(), self.current.load());
        if !current.is_final && Handle::try_current().is_ok() {
            let (balancer, mut endpoints) = (self.clone(), current.endpoints.clone());
            task.spawn(async move {
                while endpoints.changed().await.is_some() {
                    balancer.review(balancer.clock.now());
                }
            });
        }
        task
    }

    /// Replaces the settings. Everything that was learnt stays.
    pub(crate) fn configure(&self, settings: Settings) {
        let roster = self.roster.lock();
        self.settings.store(Arc::new(settings));
        self.replace_plan(&roster, self.clock.now());
    }

    /// Returns the instance for the next attempt, if possible one that is not in `tried`.
    pub(crate) fn choose(&self, tried: &[Arc<Instance>]) -> Option<Arc<Instance>> {
        self.read_choice(tried, Arc::clone)
    }

    /// Returns what `read` returns for the instance that [`Balancer::choose`] would return.
    pub(crate) fn read_choice<T>(&self, tried: &[Arc<Instance>], read: impl FnOnce(&Arc<Instance>) -> T) -> Option<T> {
        let now = || self.clock.now();
        let mut current = self.current.load();
        if current.is_outdated(now) {
            self.review(now());
            current = self.current.load();
        }
        let plan = &current.plan;
        let random = crate::random::pair();
        if !tried.is_empty()
            && let Some(other) = plan.choose_other(tried, random[0])
        {
            return Some(read(other));
        }
        let turn = if plan.rotates() {
            self.turn.fetch_add(1, Ordering::Relaxed)
        } else {
            0
        };
        let in_flight = self.in_flight.load(Ordering::Relaxed);
        plan.choose(now, random, turn, in_flight).map(read)
    }

    /// Says whether an attempt can go to an instance that is not in `tried`.
    pub(crate) fn has_other(&self, tried: &[Arc<Instance>]) -> bool {
        self.current.load().plan.choose_other(tried, 0.0).is_some()
    }

    /// As [`Balancer::choose`], but waits for a moment if the registry has just ceased to list any instance, and until `deadline` if its
    /// first list is on the way.
    pub(crate) async fn choose_or_wait(
        &self,
        tried: &[Arc<Instance>],
        deadline: Instant,
    ) -> Result<Arc<Instance>, CallError> {
        if let Some(instance) = self.choose(tried) {
            return Ok(instance);
        }
        let (mut endpoints, soon) = {
            let (current, settings) = (self.current.load(), self.settings.load());
            let age = self.clock.now().saturating_sub(current.listed_at);
            let mut wait = settings.instance_wait.saturating_sub(age);
            if settings.rule == Rule::Retry {
                wait = wait.max(RETRY_RULE_WAIT);
            }
            (current.endpoints.clone(), after(wait).min(deadline))
        };
        let service = self.service.clone();
        loop {
            // In this order, a list that comes in between is not lost.
            let first = endpoints.first_list();
            if let Some(instance) = self.choose(tried) {
                return Ok(instance);
            }
            let until = match first {
                FirstList::Expected => deadline,
                FirstList::Settled => soon,
                FirstList::Refused(reason) => return Err(CallError::NoList { service, reason }),
            };
            if timeout_at(until, endpoints.has_news()).await != Ok(true) {
                return Err(CallError::NoInstance { service });
            }
        }
    }

    /// Learns from the result of an attempt, and ejects the instance if it is much worse than the others.
    pub(crate) fn learn(&self, instance: &Arc<Instance>, failed: bool) {
        let now = self.clock.now();
        let is_suspicious = {
            let (rules, mut health) = (&self.settings.load().ejection, instance.health.lock());
            health.add(now, failed, rules);
            failed
                && health
                    .bad_periods(Duration::ZERO, now, rules)
                    .iter()
                    .any(Option::is_some)
        };
        if is_suspicious {
            self.judge(instance, now);
        }
    }

    /// Learns that an instance cannot be reached, and ejects it if others can. Tells the calls that wait for it.
    pub(crate) fn lost(&self, instance: &Arc<Instance>) {
        let now = self.clock.now();
        instance.health.lock().add_loss(now, &self.settings.load().ejection);
        self.judge(instance, now);
        instance.lost_at.send_replace(Some(now));
    }

    fn judge(&self, instance: &Arc<Instance>, now: Duration) {
        let roster = &mut *self.roster.lock();
        if instance.is_ejected(now) {
            return;
        }
        let service = &self.service;
        match roster
            .outliers
            .judge(&roster.listed, instance, &self.settings.load(), now)
        {
            Outcome::Unchanged => return,
            Outcome::Ejected => {
                tracing::info!(service, instance = %instance.address, "instance ejected, its calls fail")
            }
            Outcome::Returned => {
                tracing::info!(service, "ejected instances get calls again, because all instances fail")
            }
        }
        self.replace_plan(roster, now);
    }

    /// Takes the newest list and computes the shares again.
    fn review(&self, now: Duration) {
        let mut roster = self.roster.lock();
        let current = self.current.load();
        if current.has_newer_list() {
            let mut endpoints = current.endpoints.clone();
            // In this order, a list that comes in between is not lost.
            let is_final = endpoints.is_final();
            let list = endpoints.take();
            let listed = update(&self.service, &roster.listed, &list, &roster.usual, now);
            let settings = self.settings.load();
            roster.lost = roster
                .lost
                .after(&roster.listed, &listed, settings.zone.as_deref(), now);
            roster.listed = listed;
            self.current.store(Arc::new(Current {
                plan: Plan::new(&roster.listed, roster.lost, &settings, now),
                endpoints,
                is_final,
                listed_at: now,
            }));
        } else if current.is_outdated(|| now) {
            self.replace_plan(&roster, now);
        }
    }

    /// The caller holds the lock of the roster, so no other thread replaces the plan.
    fn replace_plan(&self, roster: &Roster, now: Duration) {
        let current = self.current.load();
        self.current.store(Arc::new(Current {
            plan: Plan::new(&roster.listed, roster.lost, &self.settings.load(), now),
            endpoints: current.endpoints.clone(),
            is_final: current.is_final,
            listed_at: current.listed_at,
        }));
    }

    pub(crate) fn snapshot(&self) -> Vec<InstanceSnapshot> {
        let now = self.clock.now();
        if self.current.load().is_outdated(|| now) {
            self.review(now);
        }
        let roster = self.roster.lock();
        let current = self.current.load();
        let shares: HashMap<_, _> = current
            .plan
            .shares()
            .map(|(one, share)| (Arc::as_ptr(one), share))
            .collect();
        let snapshot = |one: &ListedInstance| {
            let instance = &one.instance;
            InstanceSnapshot {
                address: instance.address.to_string(),
                cluster: one.endpoint.cluster.clone(),
                share: shares.get(&Arc::as_ptr(instance)).copied().unwrap_or_default(),
                in_flight: instance.in_flight.load(Ordering::Relaxed),
                expected_time: Duration::from_secs_f32(instance.latency.get(now) / 1_000.0),
                ejected_for: instance.ejected_until().checked_sub(now).filter(|left| !left.is_zero()),
                counts: instance.counters.read(),
            }
        };
        roster.listed.iter().map(snapshot).collect()
    }
}

/// Returns the instances of `list`. One that was in `old` keeps what was learnt about it, also with another weight, health or
/// metadata.
fn update(
    service: &str,
    old: &[ListedInstance],
    list: &[Endpoint],
    usual: &AverageLatency,
    now: Duration,
) -> Vec<ListedInstance> {
    fn key(endpoint: &Endpoint) -> (&str, u16, &str) {
        (&endpoint.host, endpoint.port, &endpoint.cluster)
    }
    let known: HashMap<_, _> = old.iter().map(|one| (key(&one.endpoint), one)).collect();
    let listed = |endpoint: &Endpoint| {
        let (instance, new_since) = match known.get(&key(endpoint)) {
            Some(one) => (one.instance.clone(), one.new_since),
            None => {
                let instance = Instance::new(endpoint, Latency::new(usual, now))
                    .inspect_err(|error| tracing::warn!(service, host = endpoint.host, %error, "instance left out"))
                    .ok()?;
                (Arc::new(instance), (!old.is_empty()).then_some(now))
            }
        };
        Some(ListedInstance {
            endpoint: endpoint.clone(),
            instance,
            new_since,
        })
    };
    list.iter().filter_map(listed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use tokio::sync::watch;

    fn endpoints(ports: impl IntoIterator<Item = u16>) -> Arc<[Endpoint]> {
        ports.into_iter().map(|port| Endpoint::new("10.0.0.1", port)).collect()
    }

    fn balancer(endpoints: Endpoints) -> Balancer {
        Balancer::new("shop", endpoints, Settings::default(), Clock::start())
    }

    fn port(instance: Option<Arc<Instance>>) -> Option<u16> {
        instance.and_then(|instance| instance.address.port_u16())
    }

    #[test]
    fn a_removed_instance_gets_no_call_after_the_change() {
        let (lists, receiver) = watch::channel(endpoints([1, 2, 3]));
        let balancer = balancer(Endpoints::new(receiver));
        for _ in 0..2_000 {
            let gone = port(balancer.choose(&[])).unwrap();
            lists.send_replace(endpoints([1, 2, 3].into_iter().filter(|port| *port != gone)));
            assert_ne!(port(balancer.choose(&[])), Some(gone));
            lists.send_replace(endpoints([1, 2, 3]));
        }
        lists.send_replace(endpoints([9]));
        drop(lists);
        assert_eq!(port(balancer.choose(&[])), Some(9), "the last list before the end");
        assert_eq!(port(balancer.choose(&[])), Some(9));
    }

    #[test]
    fn a_change_of_weight_or_metadata_keeps_the_statistics() {
        let (lists, receiver) = watch::channel(endpoints([1, 2]));
        let balancer = balancer(Endpoints::new(receiver));
        let before = balancer.choose(&[]).unwrap();
        let mut list = endpoints([1, 2]).to_vec();
        for endpoint in &mut list {
            endpoint.weight = if port(Some(before.clone())) == Some(endpoint.port) {
                3.0
            } else {
                0.0
            };
            endpoint.metadata = Arc::new(BTreeMap::from([("version".to_owned(), "2".to_owned())]));
        }
        lists.send_replace(list.into());
        assert!(Arc::ptr_eq(&before, &balancer.choose(&[]).unwrap()));
        assert_eq!(balancer.snapshot().iter().filter(|one| one.share == 1.0).count(), 1);
    }

    #[test]
    fn at_most_half_of_the_instances_are_ejected() {
        let balancer = balancer(Endpoints::fixed(endpoints(1..=4)));
        let instances: Vec<_> = balancer
            .roster
            .lock()
            .listed
            .iter()
            .map(|one| one.instance.clone())
            .collect();
        for good in &instances {
            (0..100).for_each(|_| balancer.learn(good, false));
        }
        for bad in &instances[..3] {
            (0..5).for_each(|_| balancer.learn(bad, true));
        }
        let ejected = |one: &InstanceSnapshot| one.ejected_for.is_some();
        let snapshot = balancer.snapshot();
        assert_eq!(
            snapshot.iter().map(ejected).collect::<Vec<_>>(),
            [true, true, false, false]
        );
        assert!((0..100).all(|_| port(balancer.choose(&[])) >= Some(3)));
    }

    #[test]
    fn an_instance_with_an_invalid_host_is_left_out() {
        let list = [Endpoint::new("not a host", 1), Endpoint::new("::1", 2)];
        let balancer = balancer(Endpoints::fixed(list));
        assert_eq!(balancer.choose(&[]).unwrap().address, "[::1]:2");
    }
}
