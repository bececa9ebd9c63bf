//! Runs the hashing of passwords on few threads, with a low priority if there are many, so that logins do not slow down other requests.

use muster_runtime::{Clock, background, blocking};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// One in this number of cores hashes, and at least one does.
const CORES_PER_THREAD: usize = 2;
/// The most passwords that wait. They are served within about a minute on two cores.
const WAITING_MAX: usize = 10_000;
/// The number of passwords in each period that are hashed with the normal priority. With a low priority, one hash can take seconds on
/// a busy machine. Python's client waits only 3 s for a login.
const NORMAL_PRIORITY_MAX: u32 = 16;
const PERIOD: Duration = Duration::from_secs(10);

/// Too many passwords are waiting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Busy;

pub(crate) struct HashPool {
    threads: Arc<Semaphore>,
    places: Semaphore,
    clock: Clock,
    /// The start of the current period, and the number of passwords in it.
    period: Mutex<(Instant, u32)>,
}

impl HashPool {
    pub(crate) fn new(clock: Clock) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            threads: Arc::new(Semaphore::new(cores.div_ceil(CORES_PER_THREAD))),
            places: Semaphore::new(WAITING_MAX),
            period: Mutex::new((clock.now(), 0)),
            clock,
        }
    }

    /// Counts a password that is hashed now. Returns whether it gets the normal priority.
    fn gets_normal_priority(&self, now: Instant) -> bool {
        let (since, count) = &mut *self.period.lock();
        if now.saturating_duration_since(*since) >= PERIOD {
            (*since, *count) = (now, 0);
        }
        *count = count.saturating_add(1);
        *count <= NORMAL_PRIORITY_MAX
    }

    /// Waits for a thread and runs `work` on it, unless `known` has an answer by then.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        wait: Duration,
        known: impl FnOnce() -> Option<T>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        let _place = self.places.try_acquire().map_err(|_| Busy)?;
        let waited = timeout(wait, Arc::clone(&self.threads).acquire_owned()).await;
        let thread = waited.map_err(|_| Busy)?.map_err(|_| Busy)?;
        // The work goes on if the request is cancelled, so it keeps the permit.
        let work = move || {
            let _thread = thread;
            work()
        };
        let done = match known() {
            Some(answer) => Ok(answer),
            None if self.gets_normal_priority(self.clock.now()) => blocking(work).await,
            None => background(work).await,
        };
        done.map_err(|error| {
            tracing::error!(%error, "cannot hash a password");
            Busy
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_passwords_over_the_limit_of_a_period_are_hashed_with_a_low_priority() {
        let hashing = HashPool::new(Clock::system());
        let is_low = || std::thread::current().name() == Some("muster-later");
        let later = hashing.clock.now() + Duration::from_secs(3_600);
        // A period that does not end during the test.
        *hashing.period.lock() = (later, 0);
        for number in 1..=NORMAL_PRIORITY_MAX + 2 {
            assert_eq!(
                hashing.run(Duration::MAX, || None, is_low).await,
                Ok(number > NORMAL_PRIORITY_MAX)
            );
        }
        assert!(!hashing.gets_normal_priority(later + PERIOD / 2));
        assert!(hashing.gets_normal_priority(later + PERIOD));
    }
}
