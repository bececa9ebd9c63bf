//! The queue of the flusher: collects the records that wait, and groups them into batches.

use super::entry::{LogEntry, Position, Vote};
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::io;
use std::time::Duration;
use tokio::sync::Notify;

/// How long a committed position waits for another record, so that both are one write.
const COMMITTED_LINGER: Duration = Duration::from_millis(20);
/// Largest batch. A limit keeps early callers from waiting for the data of later ones.
const BATCH_BYTES_MAX: usize = 8 << 20;

/// Called once, when the requested record is on the disk, or with the reason why it is not. Runs on the flusher thread,
/// so it must be short and may not block.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

pub(super) enum Job {
    Append {
        entries: Vec<LogEntry>,
        done: Done,
    },
    Vote {
        vote: Vote,
        done: Done,
    },
    /// `last` is the last entry that remains.
    Truncate {
        after: Option<u64>,
        last: Option<Position>,
    },
    Purge {
        upto: Position,
    },
    Flush {
        done: Done,
    },
}

impl Job {
    fn bytes(&self) -> usize {
        match self {
            Job::Append { entries, .. } => entries.iter().map(|entry| entry.payload.len() + 64).sum(),
            _ => 64,
        }
    }

    /// Whether this job removes entries.
    pub(super) fn removes_entries(&self) -> bool {
        matches!(self, Job::Truncate { .. } | Job::Purge { .. })
    }

    /// Reports the result to the caller.
    pub(super) fn finish(self, result: &io::Result<()>) {
        let done = match self {
            Job::Append { done, .. } | Job::Vote { done, .. } | Job::Flush { done } => done,
            Job::Truncate { .. } | Job::Purge { .. } => return,
        };
        done(match result {
            Ok(()) => Ok(()),
            Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
        });
    }
}

#[derive(Default)]
struct Backlog {
    jobs: Vec<Job>,
    bytes: usize,
    committed: Option<Position>,
    on_room: Vec<Box<dyn FnOnce() + Send>>,
    closed: bool,
    /// The first error of the disk.
    failed: Option<(io::ErrorKind, String)>,
}

/// The queue of the flusher. At `bytes_max` the owner of the log waits for room. One call may exceed the limit.
pub(super) struct Queue {
    waiting: Mutex<Backlog>,
    /// Wakes the flusher thread.
    changed: Condvar,
    /// Wakes the flusher task.
    notify: Notify,
    bytes_max: usize,
}

/// The jobs of one write.
pub(super) struct Batch {
    pub(super) jobs: Vec<Job>,
    pub(super) committed: Option<Position>,
}

/// What the flusher does next.
enum Next {
    Wait,
    /// Only a committed position waits. Wait up to [`COMMITTED_LINGER`] for another record.
    Linger,
    Write,
    End,
}

fn next(waiting: &Backlog, lingered: bool) -> Next {
    match (waiting.jobs.is_empty(), waiting.committed) {
        (false, _) => Next::Write,
        (true, Some(_)) if waiting.closed || lingered => Next::Write,
        (true, Some(_)) => Next::Linger,
        (true, None) if waiting.closed => Next::End,
        (true, None) => Next::Wait,
    }
}

impl Queue {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            waiting: Mutex::default(),
            changed: Condvar::new(),
            notify: Notify::new(),
            bytes_max,
        }
    }

    pub(super) fn check(&self) -> io::Result<()> {
        let waiting = self.waiting.lock();
        match &waiting.failed {
            Some((kind, text)) => Err(io::Error::new(*kind, text.clone())),
            None if waiting.closed => Err(closed()),
            None => Ok(()),
        }
    }

    pub(super) fn push(&self, job: Job) {
        let mut waiting = self.waiting.lock();
        if waiting.closed {
            drop(waiting);
            return job.finish(&Err(closed()));
        }
        waiting.bytes += job.bytes();
        waiting.jobs.push(job);
        self.wake();
    }

    pub(super) fn set_committed(&self, upto: Position) {
        let mut waiting = self.waiting.lock();
        if waiting.committed.replace(upto).is_none() && waiting.jobs.is_empty() {
            self.wake();
        }
    }

    pub(super) fn when_room(&self, call: Box<dyn FnOnce() + Send>) {
        let mut waiting = self.waiting.lock();
        if waiting.bytes < self.bytes_max || waiting.closed || waiting.failed.is_some() {
            drop(waiting);
            call();
        } else {
            waiting.on_room.push(call);
        }
    }

    pub(super) fn close(&self) {
        self.waiting.lock().closed = true;
        self.wake();
    }

    fn wake(&self) {
        self.changed.notify_one();
        self.notify.notify_one();
    }

    /// Takes the next batch; `None` once the queue is closed and empty. Blocks.
    pub(super) fn take(&self) -> Option<Batch> {
        let mut lingered = false;
        loop {
            let mut waiting = self.waiting.lock();
            match next(&waiting, lingered) {
                Next::Wait => self.changed.wait(&mut waiting),
                Next::Linger => lingered = self.changed.wait_for(&mut waiting, COMMITTED_LINGER).timed_out(),
                Next::End => return None,
                Next::Write => return Some(self.take_batch(waiting)),
            }
        }
    }

    /// [`Queue::take`] for the flusher task.
    pub(super) async fn take_async(&self) -> Option<Batch> {
        let mut lingered = false;
        loop {
            let next = {
                let waiting = self.waiting.lock();
                match next(&waiting, lingered) {
                    Next::Write => return Some(self.take_batch(waiting)),
                    next => next,
                }
            };
            match next {
                Next::Linger => {
                    let woken = tokio::time::timeout(COMMITTED_LINGER, self.notify.notified()).await;
                    lingered = woken.is_err();
                }
                Next::End => return None,
                _ => self.notify.notified().await,
            }
        }
    }

    fn take_batch(&self, mut waiting: MutexGuard<'_, Backlog>) -> Batch {
        let mut bytes = 0;
        let fit = waiting
            .jobs
            .iter()
            .take_while(|job| {
                let fits = bytes < BATCH_BYTES_MAX;
                bytes += job.bytes();
                fits
            })
            .count();
        let jobs: Vec<Job> = if fit == waiting.jobs.len() {
            std::mem::take(&mut waiting.jobs)
        } else {
            waiting.jobs.drain(..fit).collect()
        };
        // The committed entry may still be queued. Then its position waits, too.
        let committed = if waiting.jobs.is_empty() {
            waiting.committed.take()
        } else {
            None
        };
        waiting.bytes -= jobs.iter().map(Job::bytes).sum::<usize>();
        let on_room = if waiting.bytes < self.bytes_max {
            std::mem::take(&mut waiting.on_room)
        } else {
            Vec::new()
        };
        drop(waiting);
        on_room.into_iter().for_each(|call| call());
        Batch { jobs, committed }
    }

    /// Saves the first disk error. All later calls fail with it.
    pub(super) fn fail(&self, error: &io::Error) {
        let mut waiting = self.waiting.lock();
        waiting.failed.get_or_insert_with(|| (error.kind(), error.to_string()));
        waiting.committed = None;
        let on_room = std::mem::take(&mut waiting.on_room);
        drop(waiting);
        on_room.into_iter().for_each(|call| call());
    }

    pub(super) fn check_failed(&self) -> Option<io::Error> {
        let waiting = self.waiting.lock();
        waiting
            .failed
            .as_ref()
            .map(|(kind, text)| io::Error::new(*kind, text.clone()))
    }
}

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the raft log is closed")
}

#[cfg(test)]
impl Queue {
    pub(super) fn take_for_test(&self) {
        drop(self.take());
    }
}
