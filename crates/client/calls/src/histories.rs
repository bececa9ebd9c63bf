//! Tests of the whole client over minutes of simulated time. A seed decides everything that is random.
//!
//! `cargo test -p muster-calls many_seeds -- --ignored` runs them with more seeds.

use crate::{Body, CircuitState, Endpoint, Endpoints, ServiceClient, Settings, random};
use http::{Request, Response};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Times are milliseconds since the start of a history.
type Ms = u64;

/// How long an instance takes for an answer, and the status.
type Answer = (Ms, u16);

const GOOD: Answer = (2, 200);

fn chance(share: f64) -> bool {
    random::pair()[0] < share
}

fn instances(weights: &[f64]) -> Vec<Endpoint> {
    let instance = |(port, &weight)| Endpoint {
        weight,
        ..Endpoint::new("127.0.0.1", port)
    };
    (1..).zip(weights).map(instance).collect()
}

/// Calls that begin at random times, and what became of them.
struct History {
    client: ServiceClient,
    start: Instant,
    /// When each attempt began, its instance, and the status.
    attempts: Arc<Mutex<Vec<(Ms, u16, u16)>>>,
    calls: JoinSet<()>,
}

impl History {
    /// `answer` gets the port of an instance and the time.
    fn new(list: Vec<Endpoint>, answer: impl FnMut(u16, Ms) -> Answer + Send + 'static) -> Self {
        Self::with(Endpoints::fixed(list), Settings::default(), answer)
    }

    fn with(list: Endpoints, settings: Settings, answer: impl FnMut(u16, Ms) -> Answer + Send + 'static) -> Self {
        let (start, attempts) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
        let (answer, log) = (Arc::new(Mutex::new(answer)), attempts.clone());
        let transport = tower::service_fn(move |request: Request<Body>| {
            let (port, now) = (request.uri().port_u16().unwrap(), start.elapsed().as_millis() as Ms);
            let (took, status) = answer.lock()(port, now);
            log.lock().push((now, port, status));
            async move {
                sleep(Duration::from_millis(took)).await;
                Ok(Response::builder().status(status).body(Body::empty()).unwrap())
            }
        });
        Self {
            client: ServiceClient::with_transport("shop", list, settings, transport),
            start,
            attempts,
            calls: JoinSet::new(),
        }
    }

    /// Makes `per_second` calls on average until the time `end`. Returns the instances that were ejected in between.
    async fn run(&mut self, per_second: u32, end: Ms) -> BTreeSet<u16> {
        let mut ejected = BTreeSet::new();
        for number in 0_u32.. {
            if self.start.elapsed() >= Duration::from_millis(end) {
                break;
            }
            let client = self.client.clone();
            self.calls.spawn(async move { drop(client.get("/").await) });
            while self.calls.try_join_next().is_some() {}
            let pause_ms = 2_000.0 * random::pair()[0] / f64::from(per_second);
            sleep(Duration::from_millis(pause_ms.round() as Ms)).await;
            if number.is_multiple_of(50) {
                ejected.extend(self.ejected());
            }
        }
        &ejected | &self.ejected()
    }

    fn ejected(&self) -> BTreeSet<u16> {
        let instances = (1..).zip(self.client.snapshot().instances);
        instances
            .filter_map(|(port, one)| one.ejected_for.map(|_| port))
            .collect()
    }

    fn count(&self, during: Range<Ms>, counts: impl Fn(u16, u16) -> bool) -> usize {
        let attempts = self.attempts.lock();
        let counted = |&&(at, port, status): &&(Ms, u16, u16)| during.contains(&at) && counts(port, status);
        attempts.iter().filter(counted).count()
    }

    fn failures(&self, during: Range<Ms>) -> usize {
        self.count(during, |_, status| status != 200)
    }

    /// The share of the attempts that an instance got, in percent.
    fn share(&self, of: u16, during: Range<Ms>) -> usize {
        100 * self.count(during.clone(), |port, _| port == of) / self.count(during, |_, _| true)
    }

    fn circuit(&self) -> CircuitState {
        self.client.snapshot().circuit
    }
}

/// Makes a test of each history, with the first seed, and one test of all with many seeds.
macro_rules! histories {
    ($($name:ident,)*) => {
        mod first_seed {
            $(
                #[test]
                fn $name() {
                    super::run(1, super::$name());
                }
            )*
        }

        #[test]
        #[ignore = "slow: takes minutes"]
        fn all_histories_hold_with_many_seeds() {
            for seed in 2..=SEEDS {
                $(run(seed, $name());)*
            }
        }
    };
}

const SEEDS: u64 = 10;

fn run(seed: u64, history: impl Future<Output = ()>) {
    // The output of a test is shown if it fails.
    eprintln!("seed {seed}");
    random::seed(seed);
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap()
        .block_on(history);
}

histories! {
    instances_that_fail_together_for_a_second_keep_their_shares,
    an_instance_that_stays_bad_after_all_have_failed_is_ejected,
    good_calls_in_the_past_do_not_keep_a_bad_instance_in,
    failures_of_all_instances_eject_none_and_do_not_hide_one_that_is_much_worse,
    two_of_four_instances_that_die_together_are_ejected,
    calls_leave_a_zone_whose_instances_all_fail,
    an_instance_has_its_share_again_a_second_after_a_pause,
    a_small_weight_gets_its_share_on_a_busy_machine,
    an_instance_that_has_become_slow_gets_few_calls_until_it_is_quick_again,
    instances_whose_times_vary_in_the_same_way_get_about_their_shares,
    a_slow_start_begins_when_the_instance_appears,
    the_circuit_opens_in_each_long_outage_and_closes_after_it,
}

async fn instances_that_fail_together_for_a_second_keep_their_shares() {
    // They can begin and end a moment after each other.
    for (weights, skew) in [([1.0; 4], 0), ([1.0; 4], 40), ([1.0, 1.0, 1.0, 7.0], 0)] {
        let mut history = History::new(instances(&weights), move |port, now| {
            let begin = 12_000 + skew * Ms::from(port);
            if (begin..begin + 1_000).contains(&now) {
                (1, 503)
            } else {
                GOOD
            }
        });
        history.run(200, 13_200).await;
        let ejected = history.run(200, 16_000).await;
        assert!(ejected.is_empty(), "{ejected:?} with {weights:?}, {skew} ms apart");
        for (port, weight) in (1..).zip(weights) {
            let expected = (100.0 * weight / weights.iter().sum::<f64>()) as usize;
            let share = history.share(port, 13_200..16_000);
            assert!(share.abs_diff(expected) <= 8, "{share} % for {port} of {weights:?}");
        }
    }
}

async fn an_instance_that_stays_bad_after_all_have_failed_is_ejected() {
    let mut history = History::new(instances(&[1.0; 4]), |port, now| {
        if now >= 5_000 && (now < 6_000 || port == 1) {
            (1, 503)
        } else {
            GOOD
        }
    });
    history.run(200, 8_000).await;
    assert_eq!(history.ejected(), BTreeSet::from([1]));
}

async fn good_calls_in_the_past_do_not_keep_a_bad_instance_in() {
    let mut fails = false;
    let mut history = History::new(instances(&[1.0; 4]), move |port, now| {
        fails ^= port == 1;
        if port == 1 && now >= 30_000 && fails {
            (2, 500)
        } else {
            GOOD
        }
    });
    assert_eq!(history.run(200, 39_000).await, BTreeSet::from([1]));
    let failures = history.failures(0..39_000);
    assert!(failures <= 10, "{failures} failures");
}

async fn failures_of_all_instances_eject_none_and_do_not_hide_one_that_is_much_worse() {
    let mut history = History::new(instances(&[1.0; 4]), |port, now| {
        let share = if port == 1 && now >= 60_000 { 0.8 } else { 0.25 };
        if chance(share) { (2, 500) } else { GOOD }
    });
    // At the start, nothing is known about the usual share of failures.
    history.run(100, 12_000).await;
    assert_eq!(history.run(100, 60_000).await, BTreeSet::new());
    assert_eq!(history.run(100, 65_000).await, BTreeSet::from([1]));
    assert_eq!(history.circuit(), CircuitState::Closed);
}

async fn two_of_four_instances_that_die_together_are_ejected() {
    let mut history = History::new(instances(&[1.0; 4]), |port, now| {
        if port <= 2 && now >= 5_000 { (1, 500) } else { GOOD }
    });
    history.run(200, 14_000).await;
    assert_eq!(history.ejected(), BTreeSet::from([1, 2]));
    let failures = history.failures(0..14_000);
    assert!(failures <= 40, "{failures} failures");
}

async fn calls_leave_a_zone_whose_instances_all_fail() {
    let mut list = instances(&[1.0; 4]);
    list[2..].iter_mut().for_each(|one| one.cluster = "away".to_owned());
    let settings = Settings {
        zone: Some(list[0].cluster.clone()),
        ..Settings::default()
    };
    let mut history = History::with(Endpoints::fixed(list), settings, |port, now| {
        if port <= 2 && now >= 5_000 { (1, 500) } else { GOOD }
    });
    history.run(200, 8_000).await;
    assert_eq!(history.count(0..5_000, |port, _| port > 2), 0);
    assert_eq!(history.failures(5_500..8_000), 0);
}

async fn an_instance_has_its_share_again_a_second_after_a_pause() {
    let mut history = History::new(instances(&[1.0; 4]), |port, now| match (port, now) {
        (1, 12_000..12_200) => (12_202 - now, 200),
        _ => GOOD,
    });
    history.run(300, 15_000).await;
    let share = history.share(1, 13_200..15_000);
    assert!(share >= 18, "{share} %");
}

async fn a_small_weight_gets_its_share_on_a_busy_machine() {
    // The small instance stands still for up to 200 ms, about once in a second.
    let mut pause = 0..0;
    let mut history = History::new(instances(&[1.0, 9.0]), move |port, now| {
        if now >= pause.end {
            let [gap, length] = random::pair();
            let begin = now + (2_000.0 * gap) as Ms;
            pause = begin..begin + (200.0 * length) as Ms;
        }
        if port == 1 && pause.contains(&now) {
            (pause.end - now + 2, 200)
        } else {
            GOOD
        }
    });
    history.run(200, 30_000).await;
    let share = history.share(1, 0..30_000);
    assert!(share >= 7, "{share} %");
}

async fn an_instance_that_has_become_slow_gets_few_calls_until_it_is_quick_again() {
    let mut history = History::new(instances(&[1.0; 4]), |port, now| match (port, now) {
        (1, 10_000..40_000) => (100 + (200.0 * random::pair()[0]) as Ms, 200),
        _ => GOOD,
    });
    history.run(50, 90_000).await;
    let slow = history.count(10_000..40_000, |port, _| port == 1);
    assert!(slow <= 15, "{slow} of 1,500 calls");
    let share = history.share(1, 80_000..90_000);
    assert!(share >= 18, "{share} %");
}

async fn instances_whose_times_vary_in_the_same_way_get_about_their_shares() {
    let time = |_, _| (20 - (50.0 * (1.0 - random::pair()[0]).ln()) as i64).cast_unsigned();
    let mut history = History::new(instances(&[1.0, 3.0, 6.0]), move |port, now| (time(port, now), 200));
    history.run(100, 30_000).await;
    for (port, expected) in [(1, 10), (2, 30), (3, 60)] {
        let share = history.share(port, 0..30_000);
        assert!(share.abs_diff(expected) <= 7, "{share} % for {port}");
    }
}

async fn a_slow_start_begins_when_the_instance_appears() {
    let (lists, receiver) = watch::channel(Arc::from(instances(&[1.0])));
    let mut history = History::with(Endpoints::new(receiver), Settings::default(), |_, _| GOOD);
    history.run(100, 1_000).await;
    lists.send_replace(instances(&[1.0, 1.0]).into());
    sleep(Duration::from_secs(60)).await;
    history.run(200, 64_000).await;
    let share = history.share(2, 61_000..64_000);
    assert!(share >= 40, "{share} %");
}

async fn the_circuit_opens_in_each_long_outage_and_closes_after_it() {
    let outage = |now: Ms| now % 100_000 >= 60_000;
    let mut history = History::new(instances(&[1.0; 3]), move |_, now| {
        if outage(now) || chance(0.01) { (1, 500) } else { GOOD }
    });
    for begin in [0, 100_000, 200_000] {
        history.run(20, begin + 60_000).await;
        assert_eq!(history.circuit(), CircuitState::Closed, "after {begin} ms");
        history.run(20, begin + 100_000).await;
        assert_eq!(history.circuit(), CircuitState::Open);
        // Half of the window of 10 s, and then one trial after each pause.
        let made = history.count(begin + 60_000..begin + 100_000, |_, _| true);
        assert!(made <= 130, "{made} of 800 calls");
    }
}
