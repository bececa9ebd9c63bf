//! Exponential backoff.

use std::time::Duration;

/// The pauses between attempts: each is twice as long as the one before, up to a limit. To start again, make a new one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Backoff {
    next: Duration,
    max: Duration,
}

impl Backoff {
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { next: first, max }
    }

    /// Returns the pause before the next attempt.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.next.min(self.max);
        self.next = pause.saturating_mul(2);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_never_exceed_the_limit() {
        let pauses = |first, max| {
            let mut backoff = Backoff::new(Duration::from_secs(first), Duration::from_secs(max));
            [(); 4].map(|()| backoff.next_pause().as_secs())
        };
        assert_eq!(pauses(1, 5), [1, 2, 4, 5]);
        assert_eq!(pauses(9, 5), [5; 4]);
        assert_eq!(pauses(u64::MAX, u64::MAX), [u64::MAX; 4]);
    }
}
