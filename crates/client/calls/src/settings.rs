//! The settings for calls to a service: timeouts, balancing, retries and the circuit breaker.

use std::time::Duration;

/// How the calls to one service behave.
///
/// ```
/// # use muster_calls::Settings;
/// # use std::time::Duration;
/// let mut settings = Settings::default();
/// settings.timeout = Duration::from_millis(500);
/// settings.zone = Some("rack-1".to_owned());
/// ```
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Settings {
    /// The time for a call with all its attempts, until the whole answer is read. Default: 10 s.
    pub timeout: Duration,
    /// The time for one attempt. The next attempt goes to another instance. Default: none, the timeout of the call is the
    /// only limit.
    pub attempt_timeout: Option<Duration>,
    /// After this time without an answer, an idempotent request is also sent to another instance, and the first good answer
    /// counts. Choose a time within which almost all answers come. These requests are attempts as those of [`Retry`], with the
    /// same limits. If the other instance answers first, the call to the first one counts as failed. Default: none.
    pub hedge_after: Option<Duration>,
    /// The time for opening a connection. Default: 1 s.
    pub connect_timeout: Duration,
    /// How long calls wait for an instance after the list has become empty. Later they fail at once. While the first list is on its way
    /// from the registry, they wait until their timeout. Default: 500 ms, as in Ribbon's `RetryRule`.
    pub instance_wait: Duration,
    /// How many calls can be in flight. One more fails at once. Default: 1,024, as in Envoy.
    pub calls_max: usize,
    /// How many fallbacks can run at the same time. Default: 1,024.
    pub fallbacks_max: usize,
    /// How an instance is chosen. Default: [`Rule::Latency`].
    pub rule: Rule,
    /// The zone of this program. Calls stay in it as far as its instances can serve them. The zone of an instance is its
    /// metadata `zone`, or else its cluster. Default: none, all zones are equal.
    pub zone: Option<String>,
    /// How long the share of a new instance grows until it is complete. Default: 30 s.
    pub slow_start: Duration,
    /// If the registry reports a smaller share of the instances as healthy, all instances get calls, because the report is probably
    /// wrong. Default: 0.5, the panic threshold of Envoy.
    pub panic_share: f64,
    /// When an instance gets no calls because its answers are bad.
    pub ejection: Ejection,
    /// When a request is sent again.
    pub retry: Retry,
    /// When calls to the whole service stop. `None` turns the breaker off. Default: on.
    pub breaker: Option<Breaker>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            attempt_timeout: None,
            hedge_after: None,
            connect_timeout: Duration::from_secs(1),
            instance_wait: Duration::from_millis(500),
            calls_max: 1_024,
            fallbacks_max: 1_024,
            rule: Rule::Latency,
            zone: None,
            slow_start: Duration::from_secs(30),
            panic_share: 0.5,
            ejection: Ejection::default(),
            retry: Retry::default(),
            breaker: Some(Breaker::default()),
        }
    }
}

impl Settings {
    /// Returns the timeout, the limits and the breaker of Hystrix: 1 s, and 10 calls in flight.
    pub fn hystrix() -> Self {
        Self {
            timeout: Duration::from_secs(1),
            calls_max: 10,
            fallbacks_max: 10,
            breaker: Some(Breaker::hystrix()),
            ..Self::default()
        }
    }

    /// Returns the timeout, the limit and the breaker of Resilience4j: 1 s, and 25 calls in flight.
    pub fn resilience4j() -> Self {
        Self {
            timeout: Duration::from_secs(1),
            calls_max: 25,
            breaker: Some(Breaker::resilience4j()),
            ..Self::default()
        }
    }

    /// Returns the settings called `default`, `hystrix` or `resilience4j`, for programs that read the name from their
    /// configuration.
    pub fn named(profile: &str) -> Option<Self> {
        match profile {
            "default" => Some(Self::default()),
            "hystrix" => Some(Self::hystrix()),
            "resilience4j" => Some(Self::resilience4j()),
            _ => None,
        }
    }
}

/// How an instance is chosen. All rules leave out instances with weight 0, ejected ones, and unhealthy ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Rule {
    /// By weight, but of two instances the one that is much quicker.
    #[default]
    Latency,
    /// By weight only.
    Random,
    /// One after the other, without weights.
    RoundRobin,
    /// The quicker an instance has been on average, the more calls it gets. Weights do not count. Every 30 s the shares are
    /// computed again.
    WeightedResponseTime,
    /// As `RoundRobin`. When there is no instance, each call waits at least 500 ms for one.
    Retry,
}

impl Rule {
    /// Returns the rule with this name: `latency`, `random`, or the name of a class of Ribbon, such as `RoundRobinRule`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "latency" => Some(Self::Latency),
            "random" | "RandomRule" => Some(Self::Random),
            "RoundRobinRule" => Some(Self::RoundRobin),
            "WeightedResponseTimeRule" => Some(Self::WeightedResponseTime),
            "RetryRule" => Some(Self::Retry),
            _ => None,
        }
    }
}

/// When an instance gets no calls for a while because its answers are bad.
///
/// It must be worse than the others: if all instances fail, none is ejected, and the [`Breaker`] protects the service. The more often
/// the others fail, the more failures it takes, so that no instance is ejected by chance.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Ejection {
    /// After this many failures in a row, the share of failures of an instance counts as 1. So it does at once if the instance is
    /// silent and cannot be reached. Default: 5, as in Envoy.
    pub failures_in_a_row: u32,
    /// An instance is ejected if its share of failures is higher than that of the other instances by at least this much. Default:
    /// 0.3.
    pub failure_share: f64,
    /// The share of failures is that of this many latest calls, or that of the latest 100. With fewer calls in 30 s, only failures in a
    /// row count. Default: 20.
    pub calls_min: u32,
    /// The time without calls. It doubles when the instance is still bad afterwards. Default: 10 s, as in Ribbon.
    pub time: Duration,
    /// The longest time without calls. Default: 5 min.
    pub time_max: Duration,
    /// At most this share of the instances is ejected at the same time, so that the others can do their work. Instances that the
    /// registry reports as unhealthy do not count. Default: 0.5. In Envoy, it is `max_ejection_percent`.
    pub share_max: f64,
}

impl Default for Ejection {
    fn default() -> Self {
        Self {
            failures_in_a_row: 5,
            failure_share: 0.3,
            calls_min: 20,
            time: Duration::from_secs(10),
            time_max: Duration::from_secs(300),
            share_max: 0.5,
        }
    }
}

/// When a request is sent again, to another instance.
///
/// A request that did not reach an instance is always sent again. Otherwise its method must be idempotent, or the request
/// must be marked with `CallOptions::idempotent`. A request with a stream as its body is sent once.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Retry {
    /// The number of attempts with the first one. Default: 3.
    pub attempts: u32,
    /// The longest pause before the second attempt. It doubles for each further one. The pause is a random part of it.
    /// Default: 25 ms.
    pub pause: Duration,
    /// The longest pause before a further attempt. Default: 1 s.
    pub pause_max: Duration,
    /// How many retries are allowed for each call, on average over 10 s. The limit keeps retries from overloading a service that
    /// is failing already. Default: 0.2, as in Finagle.
    pub budget: f64,
    /// How many retries are allowed in each second in addition. Default: 10, as in Finagle.
    pub budget_per_second: u32,
}

impl Default for Retry {
    fn default() -> Self {
        Self {
            attempts: 3,
            pause: Duration::from_millis(25),
            pause_max: Duration::from_secs(1),
            budget: 0.2,
            budget_per_second: 10,
        }
    }
}

/// When calls to a service stop because too many fail, and how they start again.
///
/// Calls that fail, calls without an answer in time, and calls above [`Settings::calls_max`] count as failed. Answers with
/// a status from 400 to 499 do not count.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Breaker {
    /// The calls that are judged. Default: those of 10 s.
    pub window: BreakerWindow,
    /// The breaker opens only if the window has at least this many calls. Default: 20.
    pub calls_min: u32,
    /// The breaker opens when this share of the calls has failed, between 0 and 1. Default: 0.5.
    pub failure_share: f64,
    /// A call that took at least this long is slow. Default: no call is slow.
    pub slow_after: Duration,
    /// The breaker opens when this share of the calls is slow, between 0 and 1. Default: 1.
    pub slow_share: f64,
    /// The time without calls. It doubles each time that the trials fail. Default: 5 s.
    pub open: Duration,
    /// The longest time without calls. Default: 60 s.
    pub open_max: Duration,
    /// The number of trial calls after that time. Default: 3.
    pub trials: u32,
    /// How the trial calls are made. Default: [`TrialMode::InTurn`].
    pub trial_mode: TrialMode,
}

/// Which calls a [`Breaker`] judges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BreakerWindow {
    /// Those of this time.
    Time(Duration),
    /// This number of calls.
    Calls(u32),
}

/// How the trial calls of a [`Breaker`] are made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TrialMode {
    /// One after the other. The first one that fails or is cancelled opens the breaker again.
    InTurn,
    /// At the same time. When all have ended, their share of failures decides.
    Together,
}

impl Default for Breaker {
    /// Opens when half of at least 20 calls in 10 s have failed, for 5 s, later for up to 60 s. Closes after 3 good trials.
    fn default() -> Self {
        Self {
            open_max: Duration::from_secs(60),
            trials: 3,
            ..Self::hystrix()
        }
    }
}

impl Breaker {
    /// Behaves as Hystrix does by default: opens when half of at least 20 calls in 10 s have failed. After 5 s, one trial
    /// decides.
    pub fn hystrix() -> Self {
        Self {
            window: BreakerWindow::Time(Duration::from_secs(10)),
            calls_min: 20,
            failure_share: 0.5,
            slow_after: Duration::MAX,
            slow_share: 1.0,
            open: Duration::from_secs(5),
            open_max: Duration::from_secs(5),
            trials: 1,
            trial_mode: TrialMode::InTurn,
        }
    }

    /// Behaves as Resilience4j does by default: opens when half of the last 100 calls have failed, or all took 60 s. After
    /// 60 s, ten trials decide.
    pub fn resilience4j() -> Self {
        Self {
            window: BreakerWindow::Calls(100),
            calls_min: 100,
            failure_share: 0.5,
            slow_after: Duration::from_secs(60),
            slow_share: 1.0,
            open: Duration::from_secs(60),
            open_max: Duration::from_secs(60),
            trials: 10,
            trial_mode: TrialMode::Together,
        }
    }
}
