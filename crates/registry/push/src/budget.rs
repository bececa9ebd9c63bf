//! Limits the bytes per second that are pushed to one client, or to all.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Messages up to this size have a budget of their own, so that they never wait for large ones. About 35 instances.
const SMALL_BYTES_MAX: usize = 16 * 1_024;

/// A leaky bucket that is charged after the push.
///
/// A push is never held back by what other subscriptions have used, so the first change after a quiet period is sent at once.
/// The next push of the same subscription waits until its bytes have left the bucket. Busy subscriptions therefore take turns,
/// and use the rate together.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    /// When the last small message leaves its bucket.
    small: Option<Instant>,
    /// When each large message leaves its bucket, the earliest first. Pauses grow with the length, which keeps it short.
    large: VecDeque<Instant>,
}

impl Budget {
    /// Charges a push. Returns the earliest time for the next one of its subscription.
    pub(crate) fn charge(&mut self, bytes: usize, bytes_per_second: u64, now: Instant) -> Instant {
        let time = Duration::from_secs_f64(bytes as f64 / bytes_per_second as f64);
        if bytes <= SMALL_BYTES_MAX {
            let starts = self.small.map_or(now, |last| last.max(now));
            return *self.small.insert(starts + time);
        }
        self.large.drain(..self.large.partition_point(|leaves| *leaves <= now));
        let leaves = self.large.back().copied().unwrap_or(now) + time;
        self.large.push_back(leaves);
        // A list that is shorter than those before it need not wait for them: it gets an equal share of the rate.
        leaves.min(now + time.mul_f64(self.large.len() as f64))
    }
}
