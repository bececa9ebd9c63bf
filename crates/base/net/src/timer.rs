//! One timer of the runtime for all timeouts of a connection.
//!
//! hyper starts a timeout for the head of every request. The runtime keeps its timers behind a lock that all connections share,
//! so that adding and removing one for every request takes 5 % of the CPU time of a beat (9.1 µs instead of 8.7 µs). This timer
//! stays where the first timeout has put it. When it fires too early for the current timeout, it is moved.

use hyper::rt::{Sleep, Timer};
use parking_lot::Mutex;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

/// The timer of one connection. Only one timeout may run at a time: of several, only one is woken.
#[derive(Clone)]
pub struct SharedTimer(Arc<Mutex<Pin<Box<tokio::time::Sleep>>>>);

impl SharedTimer {
    /// Creates a timer. Has to be called within a runtime.
    pub fn start() -> Self {
        Self(Arc::new(Mutex::new(Box::pin(tokio::time::sleep(Duration::ZERO)))))
    }
}

impl Timer for SharedTimer {
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Sleep>> {
        self.sleep_until(self.now() + duration)
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        Box::pin(Timeout {
            deadline: deadline.into(),
            timer: self.clone(),
        })
    }

    fn now(&self) -> Instant {
        tokio::time::Instant::now().into_std()
    }
}

struct Timeout {
    deadline: tokio::time::Instant,
    timer: SharedTimer,
}

impl Sleep for Timeout {}

impl Future for Timeout {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut shared = self.timer.0.lock();
        if shared.deadline() > self.deadline {
            shared.as_mut().reset(self.deadline);
        }
        loop {
            if shared.as_mut().poll(context).is_pending() {
                return Poll::Pending;
            }
            // It may have fired for an earlier timeout.
            if shared.deadline() >= self.deadline {
                return Poll::Ready(());
            }
            shared.as_mut().reset(self.deadline);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    const HALF: Duration = Duration::from_secs(15);
    const WHOLE: Duration = Duration::from_secs(30);

    async fn elapsed(wait: Pin<Box<dyn Sleep>>) -> Duration {
        let began = tokio::time::Instant::now();
        wait.await;
        began.elapsed()
    }

    fn is_near(found: Duration, meant: Duration) -> bool {
        found >= meant && found < meant + Duration::from_millis(10)
    }

    #[tokio::test(start_paused = true)]
    async fn a_shared_timer_waits_for_the_requested_time() {
        let timer = SharedTimer::start();
        assert!(is_near(elapsed(timer.sleep(WHOLE)).await, WHOLE), "the first one");
        let mut over = timer.sleep(WHOLE);
        assert!(over.as_mut().now_or_never().is_none());
        drop(over);
        tokio::time::sleep(HALF).await;
        assert!(
            is_near(elapsed(timer.sleep(WHOLE)).await, WHOLE),
            "behind an earlier one"
        );
        let mut longer = timer.sleep(WHOLE);
        assert!(longer.as_mut().now_or_never().is_none());
        drop(longer);
        assert!(is_near(elapsed(timer.sleep(HALF)).await, HALF), "before a later one");
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_in_the_past_is_over() {
        let timer = SharedTimer::start();
        let now = timer.now();
        tokio::time::sleep(HALF).await;
        assert_eq!(elapsed(timer.sleep_until(now)).await, Duration::ZERO);
    }
}
