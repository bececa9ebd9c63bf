//! Settings of the failure detector.

use std::time::Duration;

/// The time that a message may take longer than the one before it.
const DELAY_MAX: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub struct Config {
    /// Interval between two pings to the same member.
    pub ping_every: Duration,
    /// A member that has been silent for this long counts as dead. Values below three ping intervals are raised to
    /// that.
    pub dead_after: Duration,
    /// A larger difference between two wall clocks is logged as a warning.
    pub skew_warn_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            ping_every: Duration::from_millis(500),
            dead_after: Duration::from_secs(3),
            skew_warn_ms: 500,
        }
    }
}

impl Config {
    /// Returns `dead_after`, but at least three ping intervals: one lost ping must not make a member dead.
    pub fn dead_after(&self) -> Duration {
        self.dead_after.max(self.ping_every * 3)
    }

    /// Returns the time within which this node hears from a member while the network works.
    pub fn fresh_within(&self) -> Duration {
        self.ping_every + DELAY_MAX
    }

    /// Returns the timeout of one ping. It is longer than the interval, so that pings also work over a slow link. At
    /// most four pings to one member are in flight at a time.
    pub(crate) fn ping_timeout(&self) -> Duration {
        (self.ping_every * 4).min(self.dead_after())
    }
}
