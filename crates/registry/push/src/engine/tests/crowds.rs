//! Thousands of subscribers of which half do not respond, with 100 changes per second.

use super::*;
use std::collections::BTreeMap;

impl World {
    /// Executes at most 64 attempts, as a worker does.
    fn sent_of_one_round(&mut self) -> Vec<Attempt> {
        let due = self.engine.due(64, self.now);
        let mut sent = Vec::new();
        for (id, service) in &due.attempts {
            let newest = self.list(service);
            if let Some(attempt) = self.engine.begin(*id, &newest, |list, _| list.revision, self.now) {
                self.engine.record_outcome(&attempt, SendOutcome::sent(0), self.now);
                sent.push(attempt);
            }
        }
        self.probed(due.probes);
        sent
    }
}

/// Measurements of a run.
#[derive(Debug)]
struct Seen {
    /// Age of the lists sent to responding subscribers: milliseconds since the change, and how many had this age.
    ages_ms: BTreeMap<u64, u64>,
    to_unresponsive: u64,
    /// Largest number of entries in the engine, for each quarter of the run.
    held_max: [usize; 4],
}

impl Seen {
    fn age_ms(&self, share: f64) -> u64 {
        let all: u64 = self.ages_ms.values().sum();
        let mut left = (all as f64 * share) as u64;
        for (age, times) in &self.ages_ms {
            if *times > left {
                return *age;
            }
            left -= times;
        }
        0
    }
}

/// Counts the entries of every collection that can grow.
fn held(engine: &Engine) -> usize {
    let in_subscriptions: usize = engine.subscriptions.values().map(|s| s.sent.len()).sum();
    engine.subscriptions.len()
        + in_subscriptions
        + engine.by_key.len()
        + engine.services.len()
        + engine.addresses.len()
        + engine.tokens.len()
        + engine.ready.len()
        + engine.delayed.len()
        + engine.merges.len()
        + engine.ack_waits.len()
        + engine.expiries.len()
        + engine.unsubscribed.len()
}

/// Simulates ten services with one change every 10 ms. Responding subscribers acknowledge after 5 ms, and all poll every 10 s.
/// If changes were not merged, sending the changes of one second would take 1.2 s.
fn scene(subscribers: u32, seconds: u64) -> Seen {
    let mut world = World::new();
    let services: Vec<_> = (0..10).map(|n| service(&format!("s{n}"))).collect();
    let key = |n: u32| SubscriptionKey {
        service: services[n as usize % services.len()].clone(),
        clusters: "".into(),
        target: Target::Udp(SocketAddr::from(([10, 0, (n >> 8) as u8, n as u8], 1 + n as u16))),
    };
    let responds = |n: u32| (n / services.len() as u32).is_multiple_of(2);
    let responding: HashSet<Target> = (0..subscribers)
        .filter(|n| responds(*n))
        .map(|n| key(n).target)
        .collect();
    let one_takes = Duration::from_micros(240_000 / u64::from(subscribers));
    let mut changed_at: HashMap<(ServiceKey, u64), Instant> = HashMap::new();
    let mut acks: VecDeque<(Instant, Attempt)> = VecDeque::new();
    let mut seen = Seen {
        ages_ms: BTreeMap::new(),
        to_unresponsive: 0,
        held_max: [0; 4],
    };
    let (begun, whole) = (world.now, Duration::from_secs(seconds));
    for n in 0..subscribers {
        world.poll(&key(n));
    }
    let (mut changes, mut polls) = (0_u32, 0_u32);
    // After the last change, two seconds remain to send and acknowledge the rest.
    while world.now < begun + whole + Duration::from_secs(2) {
        let passed = world.now - begun;
        while passed < whole && Duration::from_millis(10) * changes <= passed {
            let changed = services[changes as usize % services.len()].clone();
            world.change(&changed);
            let revision = world.list(&changed).revision;
            changed_at.insert((changed, revision), begun + Duration::from_millis(10) * changes);
            changes += 1;
        }
        while Duration::from_secs(10) * polls / subscribers <= passed {
            world.poll(&key(polls % subscribers));
            polls += 1;
        }
        while acks.front().is_some_and(|(at, _)| *at <= world.now) {
            let (_, attempt) = acks.pop_front().unwrap();
            let Target::Udp(address) = attempt.delivery.key.target else {
                unreachable!("all are addresses");
            };
            assert!(world.engine.acked(attempt.delivery.token, address, world.now).is_some());
        }
        let sent = world.sent_of_one_round();
        for attempt in &sent {
            world.now += one_takes;
            if responding.contains(&attempt.delivery.key.target) {
                let list = &attempt.delivery.snapshot;
                let made = changed_at[&(list.key.clone(), list.revision)];
                *seen.ages_ms.entry((world.now - made).as_millis() as u64).or_default() += 1;
                acks.push_back((
                    world.now + Duration::from_millis(5),
                    Attempt {
                        id: attempt.id,
                        delivery: attempt.delivery.clone(),
                        timing: attempt.timing,
                    },
                ));
            } else {
                seen.to_unresponsive += 1;
            }
        }
        let quarter = &mut seen.held_max[(passed.as_millis() * 4 / (whole.as_millis() + 2_000)) as usize];
        *quarter = (*quarter).max(held(&world.engine));
        if sent.is_empty() {
            world.now += Duration::from_millis(1);
        }
    }
    // Every responding subscriber has the newest list of its service.
    for n in (0..subscribers).filter(|n| responds(*n)) {
        let id = world.engine.by_key[&key(n)];
        let newest = world.list(&key(n).service).revision;
        let shown = world.engine.subscriptions[&id].shown;
        let behind = SnapshotId::of(&snapshot(&services[0], newest, 1)).is_newer_than(shown);
        assert!(!behind, "subscriber {n} was not sent revision {newest}");
    }
    seen
}

fn check(subscribers: u32, seconds: u64) {
    let seen = scene(subscribers, seconds);
    let (median, p99) = (seen.age_ms(0.5), seen.age_ms(0.99));
    eprintln!(
        "{subscribers} subscribers, {seconds} s: age of what was sent {median} ms, p99 {p99} ms, oldest {:?} ms; \
         {} datagrams to unresponsive subscribers; entries held {:?}",
        seen.ages_ms.keys().last(),
        seen.to_unresponsive,
        seen.held_max
    );
    assert!(p99 < 2_000, "the age of what was sent");
    let unresponsive = u64::from(subscribers / 2);
    let polls = seconds / 10 + 2;
    assert!(
        seen.to_unresponsive <= 2 * polls * unresponsive,
        "{} datagrams to unresponsive subscribers",
        seen.to_unresponsive
    );
    // An address has entries for its subscription, key, expiry, datagrams in transit and ack timeouts.
    assert!(seen.held_max.iter().all(|held| *held <= 12 * subscribers as usize));
    let [_, second, third, fourth] = seen.held_max;
    assert!(
        fourth.max(third) <= second + second / 20,
        "it grows: {:?}",
        seen.held_max
    );
}

#[test]
fn with_half_of_two_thousand_subscribers_unresponsive_the_others_get_lists_in_time() {
    check(2_000, 12);
}

#[test]
#[ignore = "slow: ten times as many subscribers as in the test above"]
fn with_half_of_twenty_thousand_subscribers_unresponsive_the_others_get_lists_in_time() {
    check(20_000, 40);
}
