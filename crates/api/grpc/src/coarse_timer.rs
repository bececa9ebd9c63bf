//! The timer of the pings of HTTP/2.

use hyper::rt::{Sleep, Timer};
use std::pin::Pin;
use std::time::{Duration, Instant};

/// Ends each sleep up to a second late, so that the timers of all connections share one wake-up.
pub(crate) struct CoarseTimer(pub(crate) muster_runtime::Clock);

impl Timer for CoarseTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        let second = Duration::from_secs(1);
        hyper_util::rt::TokioTimer::new().sleep_until(self.0.multiple_before(deadline, second) + second)
    }

    fn now(&self) -> Instant {
        self.0.now()
    }
}
