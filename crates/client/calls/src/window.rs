//! Counts the results of the latest calls.

use std::time::Duration;

/// A window of time consists of this many buckets, as in Hystrix.
const BUCKETS: u32 = 10;

/// Results of some calls.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Tally {
    pub(crate) calls: u32,
    pub(crate) failed: u32,
    pub(crate) slow: u32,
}

impl Tally {
    pub(crate) fn of_call(failed: bool, slow: bool) -> Self {
        Self {
            calls: 1,
            failed: failed.into(),
            slow: slow.into(),
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.calls += other.calls;
        self.failed += other.failed;
        self.slow += other.slow;
    }

    fn subtract(&mut self, other: Self) {
        self.calls -= other.calls;
        self.failed -= other.failed;
        self.slow -= other.slow;
    }

    /// The share of the calls that failed, 0 without calls.
    pub(crate) fn failed_share(self) -> f64 {
        f64::from(self.failed) / f64::from(self.calls.max(1))
    }

    pub(crate) fn slow_share(self) -> f64 {
        f64::from(self.slow) / f64::from(self.calls.max(1))
    }
}

/// The results of the latest calls: those of some seconds, or a fixed number.
#[derive(Debug)]
pub(crate) struct Window {
    buckets: Box<[Tally]>,
    /// The time that one bucket covers. Without it, each call has its own bucket.
    width: Option<Duration>,
    /// The number of the newest bucket, counted from the start.
    newest: u64,
    total: Tally,
}

impl Window {
    pub(crate) fn of_time(length: Duration) -> Self {
        let width = (length / BUCKETS).max(Duration::from_millis(1));
        Self::new(BUCKETS, Some(width))
    }

    pub(crate) fn of_calls(calls: u32) -> Self {
        Self::new(calls.max(1), None)
    }

    fn new(buckets: u32, width: Option<Duration>) -> Self {
        Self {
            buckets: (0..buckets).map(|_| Tally::default()).collect(),
            width,
            newest: 0,
            total: Tally::default(),
        }
    }

    pub(crate) fn add(&mut self, now: Duration, tally: Tally) {
        self.advance(self.bucket_at(now).unwrap_or(self.newest + 1));
        let place = self.place(self.newest);
        self.buckets[place].add(tally);
        self.total.add(tally);
    }

    pub(crate) fn total(&mut self, now: Duration) -> Tally {
        self.advance(self.bucket_at(now).unwrap_or(self.newest));
        self.total
    }

    pub(crate) fn clear(&mut self) {
        self.buckets.fill(Tally::default());
        self.total = Tally::default();
    }

    fn bucket_at(&self, now: Duration) -> Option<u64> {
        self.width.map(|width| (now.as_nanos() / width.as_nanos()) as u64)
    }

    fn place(&self, bucket: u64) -> usize {
        (bucket % self.buckets.len() as u64) as usize
    }

    /// Makes `bucket` the newest one and forgets what is too old. Does nothing if it is not newer.
    fn advance(&mut self, bucket: u64) {
        for started in (self.newest + 1..=bucket).rev().take(self.buckets.len()) {
            let place = self.place(started);
            let old = std::mem::take(&mut self.buckets[place]);
            self.total.subtract(old);
        }
        self.newest = self.newest.max(bucket);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OK: Tally = Tally {
        calls: 1,
        failed: 0,
        slow: 0,
    };

    #[test]
    fn a_window_of_time_forgets_calls_after_its_length() {
        let mut window = Window::of_time(Duration::from_secs(10));
        for second in 0..10 {
            window.add(Duration::from_secs(second), OK);
        }
        assert_eq!(window.total(Duration::from_secs(9)).calls, 10);
        assert_eq!(window.total(Duration::from_secs(12)).calls, 7);
        assert_eq!(window.total(Duration::from_secs(1_000)).calls, 0);
    }

    #[test]
    fn a_window_of_calls_keeps_the_latest_ones() {
        let mut window = Window::of_calls(3);
        for failed in [true, true, false, false] {
            window.add(Duration::ZERO, Tally::of_call(failed, false));
        }
        let total = window.total(Duration::from_secs(1_000));
        assert_eq!((total.calls, total.failed), (3, 1));
    }

    #[test]
    fn a_late_result_counts_as_a_new_one() {
        let mut window = Window::of_time(Duration::from_secs(10));
        window.add(Duration::from_secs(8), OK);
        window.add(Duration::from_secs(7), OK);
        assert_eq!(window.total(Duration::from_secs(8)).calls, 2);
    }
}
