//! Counts what happens to calls.

use crate::verdict::Verdict;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// What can happen to a call. The names are those of Hystrix's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The service answered without an error.
    Success,
    /// The service answered with an error, or the request did not reach it.
    Failure,
    /// There was no answer in time.
    Timeout,
    /// The service refused the request as wrong.
    BadRequest,
    /// The caller did not wait for the answer.
    Cancelled,
    /// The circuit was open.
    ShortCircuited,
    /// Too many calls were in flight.
    SemaphoreRejected,
    /// A fallback replaced the answer of a failed call.
    FallbackSuccess,
    /// A fallback failed, too.
    FallbackFailure,
    /// Too many fallbacks were running.
    FallbackRejection,
    /// The call failed and had no fallback.
    FallbackMissing,
    /// Another call of the same scope had the answer already.
    ResponseFromCache,
    /// The request was sent once more. Hystrix has no such event.
    Retry,
}

impl Event {
    /// All events.
    pub const ALL: &'static [Self] = &[
        Self::Success,
        Self::Failure,
        Self::Timeout,
        Self::BadRequest,
        Self::Cancelled,
        Self::ShortCircuited,
        Self::SemaphoreRejected,
        Self::FallbackSuccess,
        Self::FallbackFailure,
        Self::FallbackRejection,
        Self::FallbackMissing,
        Self::ResponseFromCache,
        Self::Retry,
    ];

    /// Returns the name for metrics, such as `short_circuited`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Success => "success",
            Self::Failure => "failure",
            Self::Timeout => "timeout",
            Self::BadRequest => "bad_request",
            Self::Cancelled => "cancelled",
            Self::ShortCircuited => "short_circuited",
            Self::SemaphoreRejected => "semaphore_rejected",
            Self::FallbackSuccess => "fallback_success",
            Self::FallbackFailure => "fallback_failure",
            Self::FallbackRejection => "fallback_rejection",
            Self::FallbackMissing => "fallback_missing",
            Self::ResponseFromCache => "response_from_cache",
            Self::Retry => "retry",
        }
    }
}

/// The upper limits of the buckets for response times, in milliseconds. One more bucket has no limit.
const LIMITS_MS: [u64; 13] = [1, 2, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];

#[derive(Debug, Default)]
pub(crate) struct Counters {
    events: [AtomicU64; Event::ALL.len()],
    times: [AtomicU64; LIMITS_MS.len() + 1],
    total_us: AtomicU64,
}

impl Counters {
    pub(crate) fn count(&self, event: Event) {
        self.events[event as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn took(&self, time: Duration) {
        let bucket = LIMITS_MS.partition_point(|limit| Duration::from_millis(*limit) < time);
        self.times[bucket].fetch_add(1, Ordering::Relaxed);
        self.total_us.fetch_add(time.as_micros() as u64, Ordering::Relaxed);
    }

    pub(crate) fn read(&self) -> Counts {
        Counts {
            events: self.events.each_ref().map(|event| event.load(Ordering::Relaxed)),
            times: self.times.each_ref().map(|time| time.load(Ordering::Relaxed)),
            total: Duration::from_micros(self.total_us.load(Ordering::Relaxed)),
        }
    }
}

/// Event counters and response times, since the client was created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counts {
    events: [u64; Event::ALL.len()],
    times: [u64; LIMITS_MS.len() + 1],
    total: Duration,
}

impl Counts {
    /// Returns how often `event` happened.
    pub fn of(&self, event: Event) -> u64 {
        self.events[event as usize]
    }

    /// Returns the response times as a cumulative histogram. Each entry has the upper bound of a bucket, and the number of responses that
    /// arrived within it. The last entry has no bound and counts all responses.
    pub fn response_times(&self) -> impl Iterator<Item = (Option<Duration>, u64)> {
        let limits = LIMITS_MS.iter().map(|limit| Some(Duration::from_millis(*limit)));
        let mut sum = 0;
        limits.chain([None]).zip(self.times).map(move |(limit, count)| {
            sum += count;
            (limit, sum)
        })
    }

    /// Returns the sum of all response times.
    pub fn total_time(&self) -> Duration {
        self.total
    }

    /// Returns the mean response time, if there was an answer.
    pub fn mean_time(&self) -> Option<Duration> {
        let answers: u64 = self.times.iter().sum();
        (answers > 0).then(|| self.total.div_f64(answers as f64))
    }
}

impl From<Verdict> for Event {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Success => Self::Success,
            Verdict::BadRequest => Self::BadRequest,
            Verdict::Failure | Verdict::Unsent => Self::Failure,
            Verdict::Timeout | Verdict::Hurried => Self::Timeout,
            Verdict::Cancelled => Self::Cancelled,
        }
    }
}
