//! Runs the hashing of passwords on few threads, so that logins do not slow down other requests.
//!
//! The threads take one job after the other from a queue. No async task runs between two jobs, because on an overloaded node a task
//! can wait a second until it is polled. A job records its result itself, because its client may have left.
//!
//! All instances of a service send the same password. Their jobs share one turn in the queue: the first job computes the hash, and the
//! others find its result. So a login waits only for the different passwords that came before its own, however many clients log in.

use crate::password::random;
use muster_runtime::{Clock, TaskKind, Tasks, blocking, catch_panic, keeps_to_one_thread, lower_priority};
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// One in this number of cores hashes, and at least one does.
const CORES_PER_THREAD: usize = 2;
/// Up to this many cores all hash, unless many passwords are wrong. A right password is hashed only once, so that work soon ends.
const CORES_ALL_USED: usize = 4;
/// The most passwords that wait.
const WAITING_MAX: usize = 10_000;
/// After this many wrong passwords in a period, hashing has a low priority for the rest of it. One hash can then take seconds on a busy
/// machine, and clients wait only 3 s for a login. So right passwords do not count.
const WRONG_MAX: u32 = 16;
const PERIOD: Duration = Duration::from_secs(10);

/// Too many passwords are waiting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Busy;

/// Stands for a user with a password: see [`Auth::proof`](crate::Auth::proof).
type Proof = [u8; 32];

struct Job {
    /// Alive while the caller waits.
    caller: Weak<()>,
    run: Box<dyn FnOnce() + Send>,
}

impl Job {
    fn is_awaited(&self) -> bool {
        self.caller.strong_count() > 0
    }

    fn run_if_awaited(self) {
        if self.is_awaited() && catch_panic(self.run).is_err() {
            tracing::error!("the hashing of a password panicked");
        }
    }
}

/// Invariant: each key of `jobs` is either in `turns` once, or has its turn on one thread.
#[derive(Default)]
struct Queue {
    turns: VecDeque<Proof>,
    jobs: HashMap<Proof, VecDeque<Job>>,
    /// The number of jobs of all turns.
    waiting: usize,
    /// Invariant: at least one while a job waits.
    threads: usize,
}

impl Queue {
    fn push(&mut self, proof: Proof, job: Job) -> Result<(), Busy> {
        if self.waiting >= WAITING_MAX {
            self.drop_abandoned();
        }
        if self.waiting >= WAITING_MAX {
            return Err(Busy);
        }
        if !self.jobs.contains_key(&proof) {
            self.turns.push_back(proof);
        }
        self.jobs.entry(proof).or_default().push_back(job);
        self.waiting += 1;
        Ok(())
    }

    fn drop_abandoned(&mut self) {
        for jobs in self.jobs.values_mut() {
            jobs.retain(Job::is_awaited);
        }
        self.turns.retain(|proof| {
            let is_awaited = !self.jobs[proof].is_empty();
            if !is_awaited {
                self.jobs.remove(proof);
            }
            is_awaited
        });
        self.waiting = self.jobs.values().map(VecDeque::len).sum();
    }

    /// Takes the first job of a turn whose caller still waits. Further jobs can join the turn while that one runs.
    fn take_first(&mut self, proof: &Proof) -> Option<Job> {
        loop {
            let job = self.jobs.get_mut(proof)?.pop_front()?;
            self.waiting -= 1;
            if job.is_awaited() {
                return Some(job);
            }
        }
    }

    /// Takes the other jobs of a turn. Later jobs get a new turn, so that one password cannot keep a thread for ever.
    fn end_turn(&mut self, proof: &Proof) -> VecDeque<Job> {
        let rest = self.jobs.remove(proof).unwrap_or_default();
        self.waiting -= rest.len();
        rest
    }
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

#[derive(Clone)]
pub(crate) struct HashPool {
    queue: Arc<Mutex<Queue>>,
    cores: usize,
    wrong: Arc<WrongPasswords>,
    tasks: Tasks,
}

impl HashPool {
    pub(crate) fn new(clock: Clock, tasks: &Tasks) -> Self {
        let period = Mutex::new((clock.now(), 0));
        Self {
            queue: Arc::default(),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            wrong: Arc::new(WrongPasswords { clock, period }),
            tasks: tasks.clone(),
        }
    }

    /// Notes that a password was hashed, and was wrong.
    pub(crate) fn count_wrong(&self) {
        self.wrong.add();
    }

    /// Runs `work` in a turn of its own, unless the caller has left by then.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        wait: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Busy> {
        self.check(random(), wait, || None, work).await
    }

    /// Runs `work` in the turn of `proof`, unless `known` has an answer by then or the caller has left.
    pub(crate) async fn check<T: Send + 'static>(
        &self,
        proof: Proof,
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
        self.add(proof, Job { caller, run })?;
        timeout(wait, told)
            .await
            .ok()
            .and_then(Result::ok)
            .flatten()
            .ok_or(Busy)
    }

    fn threads_max(&self) -> usize {
        let share = self.cores.div_ceil(CORES_PER_THREAD);
        if self.wrong.are_many() {
            return share;
        }
        share.max(self.cores.min(CORES_ALL_USED))
    }

    fn add(&self, proof: Proof, job: Job) -> Result<(), Busy> {
        let mut queue = self.queue.lock();
        queue.push(proof, job)?;
        if !queue.turns.is_empty() && queue.threads < self.threads_max() {
            queue.threads += 1;
            let pool = self.clone();
            self.tasks.spawn("hashing", TaskKind::Contained, async move {
                // It fails only when the runtime ends.
                let _ = blocking(move || pool.run_turns()).await;
            });
        }
        Ok(())
    }

    fn run_turns(&self) {
        while let Some(proof) = self.next_turn() {
            let first = self.queue.lock().take_first(&proof);
            if let Some(first) = first {
                first.run_if_awaited();
            }
            let rest = self.queue.lock().end_turn(&proof);
            rest.into_iter().for_each(Job::run_if_awaited);
        }
    }

    /// Returns `None` if the calling thread has to end.
    fn next_turn(&self) -> Option<Proof> {
        let mut queue = self.queue.lock();
        if queue.turns.is_empty() || queue.threads > self.threads_max() {
            queue.threads -= 1;
            return None;
        }
        queue.turns.pop_front()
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
            cores: 1,
            ..HashPool::new(Clock::manual(0), &Tasks::new(Shutdown::new()))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn hashing_has_a_low_priority_only_in_a_period_with_many_wrong_passwords() {
        let hashing = pool();
        let is_low = || std::thread::current().name() == Some("muster-later");
        for _ in 0..WRONG_MAX {
            for _ in 0..3 {
                assert_eq!(hashing.run(PERIOD, is_low).await, Ok(false));
            }
            hashing.count_wrong();
        }
        assert_eq!(hashing.run(PERIOD, is_low).await, Ok(true));
        tokio::time::advance(PERIOD).await;
        assert_eq!(hashing.run(PERIOD, is_low).await, Ok(false));
    }

    #[tokio::test]
    async fn the_queue_goes_on_while_its_callers_get_no_turn_and_skips_those_that_have_left() {
        let (hashing, (done, heard)) = (pool(), mpsc::channel());
        let begin = |number: u8| {
            let done = done.clone();
            let mut call = Box::pin(hashing.run(Duration::MAX, move || done.send(number)));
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
            assert_eq!(hashing.run(Duration::MAX, || 0).now_or_never(), None);
        }
        assert_eq!(hashing.run(Duration::MAX, || 1).await, Ok(1));
    }

    #[tokio::test]
    async fn a_job_that_panics_does_not_stop_the_next_one() {
        let hashing = pool();
        let failed = hashing.run::<u8>(Duration::MAX, || panic!("no luck"));
        assert_eq!(failed.await, Err(Busy));
        assert_eq!(hashing.run(Duration::MAX, || 1).await, Ok(1));
    }

    /// Adds a job, and returns its caller, who waits until it is dropped.
    fn enqueue(hashing: &HashPool, password: u8, work: impl FnOnce() + Send + 'static) -> impl Sized {
        let mut call = Box::pin(hashing.check([password; 32], Duration::MAX, || None, work));
        assert!((&mut call).now_or_never().is_none());
        call
    }

    #[tokio::test]
    async fn logins_with_one_password_share_the_turn_of_the_first_also_if_that_one_has_left() {
        let (hashing, (done, heard)) = (pool(), mpsc::channel());
        let login = |password: u8| {
            let done = done.clone();
            enqueue(&hashing, password, move || done.send(password).unwrap())
        };
        let mut callers = Vec::from([1, 2, 3, 1, 2, 3, 1, 2].map(login));
        drop(callers.remove(0));
        let order = blocking(move || heard.iter().take(7).collect::<Vec<_>>()).await;
        assert_eq!(order.unwrap(), [1, 1, 2, 2, 2, 3, 3]);
    }

    #[tokio::test]
    async fn a_login_joins_the_turn_that_is_running_and_leaves_the_other_threads_to_other_passwords() {
        let hashing = HashPool { cores: 2, ..pool() };
        let ((done, heard), (open, gate)) = (mpsc::channel(), mpsc::channel::<()>());
        let (tell_begun, begun) = oneshot::channel();
        let _first = enqueue(&hashing, 1, move || {
            tell_begun.send(()).unwrap();
            gate.recv().unwrap();
        });
        begun.await.unwrap();
        let _same = enqueue(&hashing, 1, move || done.send(()).unwrap());
        assert_eq!(hashing.run(Duration::MAX, || 2).await, Ok(2));
        assert!(heard.try_recv().is_err(), "a second thread has taken the same password");
        open.send(()).unwrap();
        blocking(move || heard.recv()).await.unwrap().unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn only_half_of_the_cores_hash_in_a_period_with_many_wrong_passwords() {
        let hashing = pool();
        let threads = || {
            [1, 2, 4, 6, 16].map(|cores| {
                HashPool {
                    cores,
                    ..hashing.clone()
                }
                .threads_max()
            })
        };
        assert_eq!(threads(), [1, 2, 4, 4, 8]);
        (0..WRONG_MAX).for_each(|_| hashing.count_wrong());
        assert_eq!(threads(), [1, 1, 2, 3, 8]);
    }

    #[tokio::test]
    async fn logins_with_one_password_count_for_the_limit_of_the_queue() {
        let hashing = pool();
        let callers: Vec<_> = (0..WAITING_MAX).map(|_| enqueue(&hashing, 1, || ())).collect();
        assert_eq!(hashing.run(Duration::MAX, || 1).await, Err(Busy));
        drop(callers);
        assert_eq!(hashing.run(Duration::MAX, || 1).await, Ok(1));
    }
}
