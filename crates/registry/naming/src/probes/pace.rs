//! The interval between probes, and how many results change the health of an instance. Pure functions.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

/// The result of a probe.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ProbeOutcome {
    Passed {
        round_trip: Duration,
    },
    /// No answer in time, or the status 503 or 302.
    Slow,
    /// The connection failed for another reason.
    Broken,
    /// Nothing listens at the address, or the answer is wrong. The instance is unhealthy at once.
    Refused,
    /// The address must not be probed.
    Forbidden,
    /// The name servers have not told the address, which says nothing about the instance.
    Unknown,
}

/// Why a probe has failed, in words. The console translates them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ProbeError {
    #[error("{0}")]
    Connection(ErrorKind),
    #[error("the host has no address")]
    NoAddress,
    #[error("naming.probe_networks forbids checks of this address")]
    Forbidden,
    #[error("egress.allowed does not list this host")]
    Egress,
    #[error("HTTP {0}")]
    Status(u16),
    #[error("no valid HTTP answer")]
    NoAnswer,
    #[error("the path or a header of the check is not valid")]
    InvalidRequest,
}

impl ProbeError {
    /// Decodes the usual errors. Members send each other an error as its `Display` text.
    pub fn parse(text: &str) -> Option<Self> {
        let usual = [
            Self::Connection(ErrorKind::ConnectionRefused),
            Self::Connection(ErrorKind::TimedOut),
            Self::Connection(ErrorKind::HostUnreachable),
            Self::Connection(ErrorKind::NetworkUnreachable),
            Self::NoAddress,
            Self::Forbidden,
            Self::Egress,
            Self::NoAnswer,
            Self::InvalidRequest,
        ];
        usual.into_iter().find(|error| error.to_string() == text)
    }
}

/// The last probe of an instance that has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FailedProbe {
    pub error: ProbeError,
    pub at: Instant,
}

/// How the interval of one type of probe adapts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    pub(crate) min: Duration,
    pub(crate) max: Duration,
    /// Weight of the previous interval in the next one, 0 to 1.
    pub(crate) factor: f64,
}

impl Pace {
    pub(crate) fn start(&self) -> Duration {
        (self.min + self.max) / 2
    }

    /// Returns the interval after a probe. It becomes shorter while probes pass and longer while they fail.
    pub(crate) fn next(&self, interval: Duration, found: ProbeOutcome) -> Duration {
        let sample = match found {
            ProbeOutcome::Passed { round_trip } => round_trip,
            ProbeOutcome::Unknown => interval,
            ProbeOutcome::Slow => interval * 2,
            ProbeOutcome::Broken | ProbeOutcome::Refused | ProbeOutcome::Forbidden => self.max,
        };
        let next = interval.mul_f64(self.factor) + sample.min(self.max * 2).mul_f64(1.0 - self.factor);
        next.clamp(self.min, self.max)
    }
}

/// Settings of the prober.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// How often changed services are read.
    pub(crate) read_every: Duration,
    /// Minimum delay of the first probe.
    pub(crate) first_wait: Duration,
    pub(crate) tcp: Pace,
    pub(crate) http: Pace,
    /// Timeout of writing a health change.
    pub(crate) flip_deadline: Duration,
    /// Maximum number of health changes that are written at once. The next probe repeats a change beyond that.
    pub(crate) flips_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        let millis = Duration::from_millis;
        Self {
            read_every: millis(500),
            first_wait: millis(2_000),
            tcp: Pace {
                min: millis(1_000),
                max: millis(5_000),
                factor: 0.75,
            },
            http: Pace {
                min: millis(500),
                max: millis(5_000),
                factor: 0.85,
            },
            flip_deadline: millis(3_000),
            flips_max: 256,
        }
    }
}

/// Counts equal results in a row.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(crate) struct Streak {
    passed: u32,
    failed: u32,
}

impl Streak {
    /// Counts a result. Returns the health of the instance once enough equal results have come.
    pub(crate) fn count(&mut self, found: ProbeOutcome, times: u32) -> Option<bool> {
        match found {
            ProbeOutcome::Passed { .. } => {
                self.failed = 0;
                self.passed = self.passed.saturating_add(1);
                (self.passed >= times).then_some(true)
            }
            ProbeOutcome::Slow | ProbeOutcome::Broken => {
                self.passed = 0;
                self.failed = self.failed.saturating_add(1);
                (self.failed >= times).then_some(false)
            }
            ProbeOutcome::Refused | ProbeOutcome::Forbidden => {
                self.passed = 0;
                self.failed = self.failed.saturating_add(1);
                Some(false)
            }
            ProbeOutcome::Unknown => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(pace: Pace, start_ms: u64, found: ProbeOutcome, steps: usize) -> Vec<u128> {
        let mut interval = Duration::from_millis(start_ms);
        std::iter::repeat_with(|| {
            interval = pace.next(interval, found);
            interval.as_millis()
        })
        .take(steps)
        .collect()
    }

    const PASSED: ProbeOutcome = ProbeOutcome::Passed {
        round_trip: Duration::from_millis(1),
    };

    #[test]
    fn tcp_intervals_follow_nacos() {
        let tcp = Limits::default().tcp;
        assert_eq!(tcp.start().as_millis(), 3_000);
        assert_eq!(run(tcp, 3_000, PASSED, 4), [2_250, 1_687, 1_266, 1_000]);
        assert_eq!(run(tcp, 1_000, ProbeOutcome::Slow, 4), [1_250, 1_562, 1_953, 2_441]);
        assert_eq!(run(tcp, 5_000, PASSED, 6), [3_750, 2_812, 2_109, 1_582, 1_187, 1_000]);
        assert!(run(tcp, 1_000, ProbeOutcome::Refused, 40)[39] > 4_990);
    }

    #[test]
    fn three_equal_results_in_a_row_change_the_health() {
        let mut streak = Streak::default();
        assert_eq!(streak.count(PASSED, 3), None);
        assert_eq!(streak.count(PASSED, 3), None);
        assert_eq!(streak.count(ProbeOutcome::Slow, 3), None);
        assert_eq!(streak.count(PASSED, 3), None);
        assert_eq!(streak.count(PASSED, 3), None);
        assert_eq!(streak.count(PASSED, 3), Some(true));
        assert_eq!(streak.count(ProbeOutcome::Slow, 3), None);
        assert_eq!(streak.count(ProbeOutcome::Broken, 3), None);
        assert_eq!(streak.count(ProbeOutcome::Slow, 3), Some(false));
    }

    #[test]
    fn a_refused_connection_makes_an_instance_unhealthy_at_once() {
        assert_eq!(Streak::default().count(ProbeOutcome::Refused, 3), Some(false));
    }
}
