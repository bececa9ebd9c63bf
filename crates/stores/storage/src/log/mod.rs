//! The Raft log and the vote.
//!
//! ```text
//! append, save_vote, truncate_after, purge --> memtable (readable at once)
//!                                         \--> queue --> flusher: one write, one sync, then every `done` callback
//! ```
//! The flusher is a thread. In a simulation that runs on one thread it is a task; see
//! [`muster_runtime::keep_to_one_thread`].
//!
//! The log guarantees:
//! 1. When a `done` callback reports success, its record and everything queued before it are on the disk.
//! 2. Records reach the disk in the order of the calls. Entries and votes share this order.
//! 3. After a crash the log holds a prefix of what was queued. The prefix contains everything that was reported as
//!    done.
//! 4. After the first disk error nothing more is written or reported as done. All later calls fail with that error.
//! 5. A start that removes the end of the log, or finds less than was synced, reports a [`Doubt`].

mod config;
mod convert;
mod disk_index;
mod entry;
mod flusher;
mod marks;
mod memtable;
mod queue;
mod record;
mod recover;
mod segment;
#[cfg(test)]
mod tests;

pub use config::{LogConfig, Sync};
pub(crate) use convert::convert;
pub use entry::{LogEntry, LogState, Position, Vote};
pub use flusher::OnFatal;
pub use marks::Doubt;
pub use queue::Done;
pub use recover::LogError;

use crate::disk::Disk;
use flusher::Flusher;
use memtable::{Lookup, MemTable};
use muster_runtime::{Shutdown, TaskKind, Tasks};
use parking_lot::Mutex;
use queue::{Job, Queue};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;

/// Returns the state of the log in `folder`, as [`RaftLog::open`] recovers it.
pub(crate) fn recover_state(disk: &dyn Disk, folder: &Path) -> Result<LogState, LogError> {
    Ok(recover::recover(disk, folder, 0)?.memtable.state())
}

/// The result of [`RaftLog::read`].
pub enum Reading {
    Ready(Vec<LogEntry>),
    /// Some entries are not in memory. [`DiskReading::run`] reads them and blocks.
    OnDisk(DiskReading),
}

pub struct DiskReading(Vec<Lookup>);

impl DiskReading {
    /// Reads the entries. Blocks.
    ///
    /// # Errors
    /// Disk errors, and [`io::ErrorKind::InvalidData`] for a damaged entry.
    pub fn run(self) -> io::Result<Vec<LogEntry>> {
        self.0.into_iter().map(Lookup::read).collect()
    }
}

/// The log. Its calls do not block on the disk. One owner writes, in order; everybody may read.
pub struct RaftLog {
    /// Locked for a few lines only. The flusher locks it after each write.
    memtable: Arc<Mutex<MemTable>>,
    queue: Arc<Queue>,
    doubt: Mutex<Option<Doubt>>,
    lacked_commit: Mutex<Option<Position>>,
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    /// `None` once closed, and if the flusher is a task.
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl RaftLog {
    /// Recovers the log from `config.folder` and starts the flusher. Calls `on_fatal` with the first error of the flusher.
    ///
    /// # Errors
    /// [`LogError::Damaged`] for any damage except an incomplete last write.
    pub fn open(config: LogConfig, disk: Arc<dyn Disk>, on_fatal: OnFatal) -> Result<Self, LogError> {
        disk.create_folder(&config.folder)?;
        let folder = config.folder.clone();
        let recovered = recover::recover(&*disk, &folder, config.cache_bytes)?;
        let memtable = Arc::new(Mutex::new(recovered.memtable));
        let queue = Arc::new(Queue::new(config.queue_bytes));
        let mut flusher = Flusher::new(config, disk.clone(), memtable.clone(), queue.clone(), on_fatal);
        flusher.begin(recovered.next_segment)?;
        let thread = if muster_runtime::keeps_to_one_thread() {
            let flushing = flusher.run_as_task();
            Tasks::new(Shutdown::new()).spawn("raft-log", TaskKind::Contained, flushing);
            None
        } else {
            let thread = std::thread::Builder::new().name("raft-log".into());
            Some(thread.spawn(move || flusher.run())?)
        };
        Ok(Self {
            memtable,
            queue,
            doubt: Mutex::new(recovered.doubt),
            lacked_commit: Mutex::new(recovered.lacked_commit),
            disk,
            folder,
            thread: Mutex::new(thread),
        })
    }

    pub fn state(&self) -> LogState {
        self.memtable.lock().state()
    }

    pub fn doubt(&self) -> Option<Doubt> {
        *self.doubt.lock()
    }

    /// Puts the end of the log in doubt, because another file shows that it may be lost. Blocks.
    ///
    /// # Errors
    /// Disk errors.
    pub fn begin_doubt(&self) -> io::Result<()> {
        let doubt = *self.doubt.lock().get_or_insert_default();
        doubt.store(&*self.disk, &self.folder)
    }

    /// Ends the doubt. Everything that the log may have lost must be on the disk again. Blocks.
    ///
    /// # Errors
    /// Disk errors.
    pub fn end_doubt(&self) -> io::Result<()> {
        Doubt::remove(&*self.disk, &self.folder)?;
        *self.doubt.lock() = None;
        Ok(())
    }

    /// Returns what [`RaftLog::store_lacked_commit`] has last stored, also before a restart.
    pub fn lacked_commit(&self) -> Option<Position> {
        *self.lacked_commit.lock()
    }

    /// Stores an entry that the cluster has committed, and that this log lacks. `None` removes it. Blocks.
    ///
    /// # Errors
    /// Disk errors.
    pub fn store_lacked_commit(&self, entry: Option<Position>) -> io::Result<()> {
        marks::store_committed(&*self.disk, &self.folder, entry)?;
        *self.lacked_commit.lock() = entry;
        Ok(())
    }

    /// Appends entries that follow the last one. They can be read at once. Calls `done` when they are on the disk.
    ///
    /// # Errors
    /// A gap between indexes, an entry of more than 32 MiB, the index 2^64-1, or an earlier disk error. Nothing is appended
    /// then.
    pub fn append(&self, entries: Vec<LogEntry>, done: Done) -> io::Result<()> {
        self.queue.check()?;
        if let Some(long) = entries
            .iter()
            .find(|entry| entry.payload.len() > record::RECORD_BYTES_MAX / 2)
        {
            return Err(invalid(format!("entry {} is longer than 32 MiB", long.position.index)));
        }
        {
            let mut memtable = self.memtable.lock();
            let mut next = memtable.next_index();
            for entry in &entries {
                if next.is_some_and(|next| next != entry.position.index) {
                    let reason = format!("entry {} does not follow the last one", entry.position.index);
                    return Err(invalid(reason));
                }
                // `recover` refuses such an entry, too.
                let Some(after) = entry.position.index.checked_add(1) else {
                    return Err(invalid("no entry can follow index 2^64-1".to_owned()));
                };
                next = Some(after);
            }
            for entry in &entries {
                memtable.push_new(entry.clone());
            }
        }
        self.queue.push(Job::Append { entries, done });
        Ok(())
    }

    /// Saves the vote. Calls `done` when it is on the disk; the vote may not be used before.
    ///
    /// # Errors
    /// An earlier disk error.
    pub fn save_vote(&self, vote: Vote, done: Done) -> io::Result<()> {
        self.queue.check()?;
        self.memtable.lock().vote = Some(vote);
        self.queue.push(Job::Vote { vote, done });
        Ok(())
    }

    /// Saves the last committed position. It is written together with the next record, or alone if there is none soon,
    /// and causes no sync.
    pub fn save_committed(&self, upto: Position) {
        self.memtable.lock().committed = Some(upto);
        self.queue.set_committed(upto);
    }

    /// Removes the entries after index `after`; with `None`, all entries.
    ///
    /// # Errors
    /// An earlier disk error.
    pub fn truncate_after(&self, after: Option<u64>) -> io::Result<()> {
        self.queue.check()?;
        let last = {
            let mut memtable = self.memtable.lock();
            memtable.truncate_after(after);
            memtable.removals += 1;
            memtable.state().last
        };
        self.queue.push(Job::Truncate { after, last });
        Ok(())
    }

    /// Removes the entries up to and including `upto`, which a snapshot on the disk must contain. A segment is deleted
    /// when it holds no entry any more.
    ///
    /// # Errors
    /// An earlier disk error.
    pub fn purge(&self, upto: Position) -> io::Result<()> {
        self.queue.check()?;
        {
            let mut memtable = self.memtable.lock();
            memtable.purge(upto);
            memtable.removals += 1;
        }
        self.queue.push(Job::Purge { upto });
        Ok(())
    }

    /// Calls `done` when everything that was queued before is on the disk.
    ///
    /// # Errors
    /// An earlier disk error.
    pub fn flush(&self, done: Done) -> io::Result<()> {
        self.queue.check()?;
        self.queue.push(Job::Flush { done });
        Ok(())
    }

    /// Returns the existing entries in `range`, in order: at least the first one, and as many more as fit into
    /// `bytes_max`.
    pub fn read(&self, range: Range<u64>, bytes_max: usize) -> Reading {
        let lookups = self.memtable.lock().look_up(range, bytes_max);
        if lookups.iter().all(|lookup| matches!(lookup, Lookup::Cached(_))) {
            Reading::Ready(
                lookups
                    .into_iter()
                    .filter_map(|lookup| match lookup {
                        Lookup::Cached(entry) => Some(entry),
                        Lookup::Stored { .. } => None,
                    })
                    .collect(),
            )
        } else {
            Reading::OnDisk(DiskReading(lookups))
        }
    }

    /// Returns the index up to which the log must be purged so that its entries use at most `bytes_max` on the disk;
    /// `None` if they do so now.
    pub fn excess(&self, bytes_max: u64) -> Option<u64> {
        self.memtable.lock().excess(bytes_max)
    }

    /// Calls `call` when less than [`LogConfig::queue_bytes`] wait for the flusher; at once if that is so now.
    pub fn when_room(&self, call: Box<dyn FnOnce() + Send>) {
        self.queue.when_room(call);
    }

    /// Writes and syncs everything that waits, and ends the flusher. Blocks. Later calls fail.
    ///
    /// If the flusher is a task, it ends after this call returns. It writes nothing more if its runtime ends first.
    pub fn close(&self) {
        self.queue.close();
        if let Some(thread) = self.thread.lock().take()
            && thread.join().is_err()
        {
            tracing::error!("the flusher of the raft log panicked");
        }
    }
}

impl Drop for RaftLog {
    fn drop(&mut self) {
        self.close();
    }
}

fn invalid(text: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, text)
}
