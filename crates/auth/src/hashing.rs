//! Runs the hashing of passwords on few threads of low priority, so that many logins do not slow down other requests.

use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// One in this number of cores hashes, and at least one does.
const CORES_PER_THREAD: usize = 2;
/// The most passwords that wait. They are served within about a minute on two cores.
const WAITING_MAX: usize = 10_000;

/// Too many passwords are waiting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Busy;

pub(crate) struct Hashing {
    threads: Arc<Semaphore>,
    places: Semaphore,
}

impl Hashing {
    pub(crate) fn new() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            threads: Arc::new(Semaphore::new(cores.div_ceil(CORES_PER_THREAD))),
            places: Semaphore::new(WAITING_MAX),
        }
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
        match known() {
            Some(answer) => Ok(answer),
            None => muster_runtime::background(work).await.map_err(|error| {
                tracing::error!(%error, "cannot hash a password");
                Busy
            }),
        }
    }
}
