//! Runs the hashing of passwords on few threads, so that logins do not slow down other requests.
//!
//! The threads take one job after the other from a queue. No async task runs between two jobs, because on an overloaded node a task
//! can wait a second until it is polled. A job records its result itself, because its client may have left.

use muster_runtime::{Clock, TaskKind, Tasks, blocking, catch_panic, keeps_to_one_thread, lower_priority};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// One in this number of cores hashes, and at least one does.
const CORES_PER_THREAD: usize = 2;
/// The most passwords that wait.
const WAITING_MAX: usize = 10_000;
/// After this many wrong passwords in a period, hashing has a low priority for the rest of it. One hash can then take seconds on a busy
/// machine, and clients wait only 3 s for a login. So right passwords do not count.
const WRONG_MAX: u32 = 16;
const PERIOD: Duration = Duration::from_secs(10);

/// Too many passwords are waiting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Busy;

struct Job {
    /// Alive while the caller waits.
    caller: Weak<()>,
    run: Box<dyn FnOnce() + Send>,
}

impl Job {
    fn is_awaited(&self) -> bool {
        self.caller.strong_count() > 0
    }
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    /// Invariant: at least one while a job waits.
    threads: usize,
}

/// The wrong passwords of the current period.
struct WrongPasswords {
    clock: Clock,
    /// The start of the period, and the number.
    period: Mutex<(Instant, u32)>,
}

impl WrongPasswords {
    fn add(&self) {
        let ((since, count), now) = (&mut *self.period.lock(), self.clock.now());
        if now >= *since + PERIOD {
            (*since, *count) = (now, 0);
        }
        *count = count.saturating_add(1);
    }

    fn are_many(&self) -> bool {
        let (since, count) = *self.period.lock();
        count >= WRONG_MAX && self.clock.now() < since + PERIOD
    }
}

pub(crate) struct HashPool {
    queue: Arc<Mutex<Queue>>,
    threads_max: usize,
    wrong: Arc<WrongPasswords>,
    tasks: Tasks,
}

impl HashPool {
    pub(crate) fn new(clock: Clock, tasks: &Tasks) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let period = Mutex::new((clock.now(), 0));
        Self {
            queue: Arc::default(),
            threads_max: cores.div_ceil(CORES_PER_THREAD),
            wrong: Arc::new(WrongPasswords { clock, period }),
            tasks: tasks.clone(),
        }
    }

    /// Notes that a password was hashed, and was wrong.
    pub(crate) fn count_wrong(&self) {
        self.wrong.add();
    }

    /// Runs `work` when its turn has come, unless `known` has an answer by then or the caller has left.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        wait: Duration,
        known: impl FnOnce() -> Option<T> + Send + 'static,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        let ((tell, told), wrong) = (oneshot::channel(), Arc::clone(&self.wrong));
        let run = Box::new(move || {
            let answer = known().or_else(|| match wrong.are_many() && !keeps_to_one_thread() {
                true => with_low_priority(work),
                false => Some(work()),
            });
            // The caller may have left meanwhile.
            let _ = tell.send(answer);
        });
        let waiting = Arc::new(());
        let caller = Arc::downgrade(&waiting);
        self.add(Job { caller, run })?;
        timeout(wait, told)
            .await
            .ok()
            .and_then(Result::ok)
            .flatten()
            .ok_or(Busy)
    }

    fn add(&self, job: Job) -> Result<(), Busy> {
        let mut queue = self.queue.lock();
        if queue.jobs.len() >= WAITING_MAX {
            queue.jobs.retain(Job::is_awaited);
        }
        if queue.jobs.len() >= WAITING_MAX {
            return Err(Busy);
        }
        queue.jobs.push_back(job);
        if queue.threads < self.threads_max {
            queue.threads += 1;
            let queue = Arc::clone(&self.queue);
            self.tasks.spawn("hashing", TaskKind::Contained, async move {
                // It fails only when the runtime ends.
                let _ = blocking(move || run_all(&queue)).await;
            });
        }
        Ok(())
    }
}

/// Runs jobs until none waits.
fn run_all(queue: &Mutex<Queue>) {
    loop {
        let mut waiting = queue.lock();
        let Some(job) = waiting.jobs.pop_front() else {
            waiting.threads -= 1;
            return;
        };
        drop(waiting);
        if job.is_awaited() && catch_panic(job.run).is_err() {
            tracing::error!("the hashing of a password panicked");
        }
    }
}

/// Uses a new thread, because a thread cannot raise its priority again. Returns `None` if that fails.
fn with_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> Option<T> {
    let runtime = Handle::current();
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("muster-later".to_owned());
        let spawned = thread.spawn_scoped(scope, || {
            let _entered = runtime.enter();
            lower_priority();
            work()
        });
        let spawned = spawned.inspect_err(|error| tracing::error!(%error, "cannot hash a password"));
        spawned.ok()?.join().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use muster_runtime::Shutdown;
    use std::sync::mpsc;

    fn pool() -> HashPool {
        HashPool {
            threads_max: 1,
            ..HashPool::new(Clock::manual(0), &Tasks::new(Shutdown::new()))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn hashing_has_a_low_priority_only_in_a_period_with_many_wrong_passwords() {
        let hashing = pool();
        let is_low = || std::thread::current().name() == Some("muster-later");
        for _ in 0..WRONG_MAX {
            for _ in 0..3 {
                assert_eq!(hashing.run(PERIOD, || None, is_low).await, Ok(false));
            }
            hashing.count_wrong();
        }
        assert_eq!(hashing.run(PERIOD, || None, is_low).await, Ok(true));
        tokio::time::advance(PERIOD).await;
        assert_eq!(hashing.run(PERIOD, || None, is_low).await, Ok(false));
    }

    #[tokio::test]
    async fn the_queue_goes_on_while_its_callers_get_no_turn_and_skips_those_that_have_left() {
        let (hashing, (done, heard)) = (pool(), mpsc::channel());
        let begin = |number: u8| {
            let done = done.clone();
            let mut call = Box::pin(hashing.run(Duration::MAX, || None, move || done.send(number)));
            assert!((&mut call).now_or_never().is_none());
            call
        };
        let (_first, second, _third) = (begin(1), begin(2), begin(3));
        drop(second);
        let order = blocking(move || [heard.recv(), heard.recv()]).await;
        assert_eq!(order.unwrap(), [Ok(1), Ok(3)]);
    }

    #[tokio::test]
    async fn callers_that_have_left_do_not_fill_the_queue() {
        let hashing = pool();
        for _ in 0..WAITING_MAX {
            assert_eq!(hashing.run(Duration::MAX, || None, || 0).now_or_never(), None);
        }
        assert_eq!(hashing.run(Duration::MAX, || None, || 1).await, Ok(1));
    }

    #[tokio::test]
    async fn a_job_that_panics_does_not_stop_the_next_one() {
        let hashing = pool();
        let failed = hashing.run::<u8>(Duration::MAX, || None, || panic!("no luck"));
        assert_eq!(failed.await, Err(Busy));
        assert_eq!(hashing.run(Duration::MAX, || None, || 1).await, Ok(1));
    }
}
