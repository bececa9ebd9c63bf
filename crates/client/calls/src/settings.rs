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
    /// The timeout of a call, including all its attempts and reading the whole response. Default: 10 s.
    pub timeout: Duration,
    /// The timeout of one attempt. The next attempt goes to another instance. Default: none, so only the call's timeout applies.
    pub attempt_timeout: Option<Duration>,
    /// The delay for hedged requests. If an idempotent request has no response after this time, it is also sent to another instance, and
    /// the first good response is used. Choose a time within which almost all responses arrive. Default: none.
    ///
    /// A hedged request counts as an attempt against the limits of [`Retry`]. If the second instance answers first, the attempt at the
    /// first instance counts as failed.
    pub hedge_after: Option<Duration>,
    /// The timeout for opening a connection. Default: 1 s.
    pub connect_timeout: Duration,
    /// How long after the list has become empty calls still wait for an instance. After this time, calls fail at once. Before the first
    /// list has arrived from the registry, calls wait until their timeout. Default: 500 ms, as in Ribbon's `RetryRule`.
    pub instance_wait: Duration,
    /// The most calls that can be in flight. A call above this limit fails at once. Default: 1,024, as in Envoy.
    pub calls_max: usize,
    /// How many fallbacks can run at the same time. Default: 1,024.
    pub fallbacks_max: usize,
    /// How an instance is chosen. Default: [`Rule::Latency`].
    pub rule: Rule,
    /// The zone of this program. Calls prefer instances in this zone, as far as these can serve them. The zone of an instance is its
    /// metadata `zone`, or else its cluster name. Default: none, so no zone is preferred.
    pub zone: Option<String>,
    /// The time over which a new instance's share of the calls grows to its full value. Default: 30 s.
    pub slow_start: Duration,
    /// The panic threshold, between 0 and 1. If the share of instances that the registry reports as healthy is below it, unhealthy
    /// instances get calls too, because the report is probably wrong. Default: 0.5, as in Envoy.
    pub panic_share: f64,
    /// When a failing instance is ejected from load balancing.
    pub ejection: Ejection,
    /// When a failed request is retried.
    pub retry: Retry,
    /// The circuit breaker, which stops all calls to the service. `None` turns it off. Default: on.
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
    /// Draws two instances by weight, and prefers one of them if its latency is much lower.
    #[default]
    Latency,
    /// Chooses at random, in proportion to the weights.
    Random,
    /// Chooses the instances in turn, and ignores their weights.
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

/// Outlier detection: when a failing instance is ejected, so that it gets no calls for a while.
///
/// An instance is ejected only if it fails more than the other instances. If all instances fail, none is ejected, and the [`Breaker`]
/// protects the service. The more often the others fail, the more failures an ejection takes, so that no instance is ejected by chance.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Ejection {
    /// After this many consecutive failures, an instance's failure rate counts as 1. For an instance that neither answers nor accepts a
    /// connection, the rate counts as 1 at once. Default: 5, as in Envoy.
    pub failures_in_a_row: u32,
    /// An instance is ejected if its failure rate exceeds that of the other instances by at least this much. The default, 0.3, means 30
    /// percentage points.
    pub failure_share: f64,
    /// The fewest calls from which a failure rate is computed. The rate is checked over this many latest calls, and over the latest 100. If
    /// an instance had fewer calls in the last 30 s, only consecutive failures can eject it. Default: 20.
    pub calls_min: u32,
    /// The duration of the first ejection. It doubles each time that the instance still fails afterwards. Default: 10 s, as in Ribbon.
    pub time: Duration,
    /// The longest duration of an ejection. Default: 5 min.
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
    /// The most attempts for one call, including the first attempt. Default: 3.
    pub attempts: u32,
    /// The backoff before the second attempt, which doubles for each further attempt. The actual pause is a random time up to the backoff.
    /// Default: 25 ms.
    pub pause: Duration,
    /// The upper limit of the backoff. Default: 1 s.
    pub pause_max: Duration,
    /// The retry budget: the allowed ratio of retries to calls, over the last 10 s. It keeps retries from overloading a service that is
    /// failing already. Default: 0.2, as in Finagle.
    pub budget: f64,
    /// The retries per second that are allowed in addition to `budget`. Default: 10, as in Finagle.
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

/// The settings of the circuit breaker, which stops all calls to a service while too many of them fail.
///
/// Calls that fail, calls without an answer in time, and calls above [`Settings::calls_max`] count as failed. Answers with
/// a status from 400 to 499 do not count.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Breaker {
    /// The sliding window over which the shares of failed and slow calls are computed. Default: the last 10 s.
    pub window: BreakerWindow,
    /// The breaker opens only if the window has at least this many calls. Default: 20.
    pub calls_min: u32,
    /// The breaker opens when this share of the calls has failed, between 0 and 1. Default: 0.5.
    pub failure_share: f64,
    /// A call that took at least this long is slow. Default: no call is slow.
    pub slow_after: Duration,
    /// The breaker opens when this share of the calls is slow, between 0 and 1. Default: 1.
    pub slow_share: f64,
    /// How long the breaker stays open. The time doubles whenever the trial calls fail. Default: 5 s.
    pub open: Duration,
    /// The longest time that the breaker stays open. Default: 60 s.
    pub open_max: Duration,
    /// The number of trial calls in the half-open state. Default: 3.
    pub trials: u32,
    /// How the trial calls are made. Default: [`TrialMode::InTurn`].
    pub trial_mode: TrialMode,
}

/// The sliding window of a [`Breaker`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BreakerWindow {
    /// The calls within this time before the present.
    Time(Duration),
    /// This number of latest calls.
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
