//! Waits until a condition holds. Time in which processes waited for a CPU does not count: on a busy machine a deadline is longer.

use anyhow::Context;
use std::future::Future;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The deadline for anything that must happen. It only ends a test that would hang, and proves nothing about time: the simulation and
/// tests with a paused clock do that.
///
/// It is longer than a default lease. If the end of a lease would also meet the condition, use [`crate::Spec::with_lasting_lease`].
pub const PATIENCE: Duration = Duration::from_secs(120);

const PAUSE: Duration = Duration::from_millis(50);
/// On a busy machine, a deadline is at most this many times as long.
const STRETCH_MAX: u32 = 6;

/// Measures time, except that in which processes waited for a CPU.
pub(crate) struct Waiting {
    start: Instant,
    stalled: Duration,
}

impl Waiting {
    pub(crate) fn start() -> Self {
        Self {
            start: Instant::now(),
            stalled: stalled(),
        }
    }

    /// Returns the time since the start, without the time in which processes waited for a CPU.
    pub(crate) fn time(&self) -> Duration {
        let elapsed = self.start.elapsed();
        let stalled = stalled().saturating_sub(self.stalled);
        elapsed.saturating_sub(stalled).max(elapsed / STRETCH_MAX)
    }

    /// Returns the output of `future`, or `None` if it is not there `deadline` after the start.
    pub(crate) async fn within<T>(&self, deadline: Duration, future: impl Future<Output = T>) -> Option<T> {
        let mut future = pin!(future);
        loop {
            let left = deadline.saturating_sub(self.time());
            if let Ok(output) = timeout(left.max(PAUSE), future.as_mut()).await {
                return Some(output);
            }
            if self.time() >= deadline {
                return None;
            }
        }
    }
}

/// As [`Waiting::within`], for requests. Most are answered at once, and those do not pay for asking the kernel about the load.
pub(crate) async fn answer_within<T>(deadline: Duration, request: impl Future<Output = T>) -> Option<T> {
    let mut request = Box::pin(request);
    match timeout(PAUSE, &mut request).await {
        Ok(answer) => Some(answer),
        Err(_) => Waiting::start().within(deadline, request).await,
    }
}

/// Returns how long processes of this machine have waited for a CPU, in all. Zero if the kernel does not tell.
fn stalled() -> Duration {
    let pressure = std::fs::read_to_string("/proc/pressure/cpu").unwrap_or_default();
    // some avg10=0.00 avg60=0.00 avg300=0.00 total=123456
    let total = pressure.lines().next().and_then(|some| some.rsplit_once("total="));
    Duration::from_micros(total.and_then(|(_, micros)| micros.parse().ok()).unwrap_or(0))
}

/// Repeats `attempt` until it returns `Ok`, and returns its value.
///
/// # Errors
/// After `deadline`, returns the last error with `what` and the time.
pub async fn eventually<T, F>(deadline: Duration, what: &str, mut attempt: impl FnMut() -> F) -> anyhow::Result<T>
where
    F: Future<Output = anyhow::Result<T>>,
{
    let waiting = Waiting::start();
    loop {
        let error = match attempt().await {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        if waiting.time() >= deadline {
            return Err(error).with_context(|| format!("not within {deadline:?}: {what}"));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Repeats `attempt` for `span`. It must always return `Ok`.
///
/// # Errors
/// Returns the first error with `what` and how long it succeeded.
pub async fn always<F>(span: Duration, what: &str, mut attempt: impl FnMut() -> F) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<()>>,
{
    let start = Instant::now();
    while start.elapsed() < span {
        let held = attempt().await;
        held.with_context(|| format!("held for {:?} only: {what}", start.elapsed()))?;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
