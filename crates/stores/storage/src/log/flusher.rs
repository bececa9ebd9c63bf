//! Writes the log: a thread, or a task in a simulation.
//!
//! Both do the same steps: [`Flusher::write`], [`Flusher::sync`], [`Flusher::finish`]. The task sleeps between the
//! steps for as long as a disk would need, so that a simulated power loss can happen there.

use super::config::{LogConfig, Sync};
use super::entry::{Position, Vote};
use super::marks::Mark;
use super::memtable::MemTable;
use super::queue::{Batch, Job, Queue};
use super::record::Encoder;
use super::segment::{Place, Segment, segment_name};
use crate::cipher::Encryptor;
use crate::disk::{Disk, DiskFile, create_file};
use crate::metrics;
use crate::random_id::random_id;
use muster_runtime::panic_text;
use parking_lot::Mutex;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

/// Memory above this is released after a burst of large batches.
const BUFFER_BYTES_KEPT: usize = 1 << 20;

/// Called once, with the first error.
pub type OnFatal = Box<dyn FnOnce(String) + Send>;

/// The entries of a batch and where they were written.
type Places = Vec<(Position, Place)>;

/// The segment that is written to.
struct Active {
    number: u64,
    id: u64,
    file: Arc<dyn DiskFile>,
    encryptor: Option<Encryptor>,
    /// Offset of the next record. Invariant: `synced <= length`.
    length: u64,
    synced: u64,
}

pub(super) struct Flusher {
    config: LogConfig,
    disk: Arc<dyn Disk>,
    memtable: Arc<Mutex<MemTable>>,
    queue: Arc<Queue>,
    on_fatal: Option<OnFatal>,
    active: Option<Active>,
    /// The last written vote and purge. The head of the next segment repeats them. The memtable is ahead of them.
    vote: Option<Vote>,
    purged: Option<Position>,
    /// The last written entry.
    last: Option<Position>,
    /// The file that says how far the log is synced.
    mark: Option<Arc<dyn DiskFile>>,
    /// Number of purges and truncations that are on the disk. Compared with [`MemTable::removals`].
    removals: u64,
    /// Whether segments may hold no entry any more.
    removal_due: bool,
    buffer: Vec<u8>,
}

impl Flusher {
    pub(super) fn new(
        config: LogConfig,
        disk: Arc<dyn Disk>,
        memtable: Arc<Mutex<MemTable>>,
        queue: Arc<Queue>,
        on_fatal: OnFatal,
    ) -> Self {
        let state = memtable.lock().state();
        Self {
            vote: state.vote,
            purged: state.purged,
            last: state.last,
            mark: None,
            config,
            disk,
            memtable,
            queue,
            on_fatal: Some(on_fatal),
            active: None,
            removals: 0,
            removal_due: false,
            buffer: Vec::new(),
        }
    }

    /// Creates the first segment of this start, and then the mark. Until then, the old mark can be the only copy of the vote.
    pub(super) fn begin(&mut self, number: u64) -> io::Result<()> {
        self.begin_segment(number)?;
        self.mark = Some(self.written().store_synced(&*self.disk, &self.config.folder)?);
        Ok(())
    }

    fn written(&self) -> Mark {
        Mark {
            vote: self.vote,
            last: self.last,
        }
    }

    fn mark(&self) -> &dyn DiskFile {
        self.mark.as_deref().expect("it is created before the flusher starts")
    }

    /// Creates segment `number`. Its head repeats the vote and the purge, because older segments may be deleted. The
    /// head is synced before the first record follows.
    fn begin_segment(&mut self, number: u64) -> io::Result<()> {
        let path = self.config.folder.join(segment_name(number));
        let id = random_id();
        let encryptor = self.disk.keys().encryptor()?;
        let mut head = encryptor.as_ref().map(Encryptor::header).unwrap_or_default();
        let mut encoder = Encoder {
            segment_id: id,
            buffer: &mut head,
        };
        encoder.header();
        if let Some(vote) = self.vote {
            encoder.vote(vote);
        }
        if let Some(purged) = self.purged {
            encoder.purge(purged);
        }
        let file = create_file(&*self.disk, &self.config.folder, &segment_name(number))?;
        file.write_at(0, &head)?;
        file.sync()?;
        self.disk.sync_folder(&self.config.folder)?;
        let length = head.len() as u64;
        let segment = Segment {
            id,
            path,
            file: file.clone(),
            decryptor: encryptor.as_ref().map(Encryptor::decryptor),
        };
        self.memtable.lock().segments.insert(number, segment);
        self.active = Some(Active {
            number,
            id,
            file,
            encryptor,
            length,
            synced: length,
        });
        Ok(())
    }

    pub(super) fn run(mut self) {
        while let Some(batch) = self.queue.take() {
            // A panic would end the thread, and its callers would wait for ever.
            if let Err(panic) = catch_unwind(AssertUnwindSafe(|| self.flush(batch))) {
                self.fail(&io::Error::other(format!("panic: {}", panic_text(&*panic))));
            }
        }
    }

    fn flush(&mut self, batch: Batch) {
        let synced = self
            .write(&batch)
            .and_then(|written| self.sync(&batch).map(|()| written));
        self.finish(batch, synced);
    }

    /// [`Flusher::run`] as a task. Takes as long as the simulated disk says.
    pub(super) async fn run_as_task(mut self) {
        while let Some(batch) = self.queue.take_async().await {
            let mut written = self.write(&batch);
            let mut pause = self.disk.pause();
            if !batch.jobs.is_empty() {
                pause += self.disk.sync_delay();
            }
            tokio::time::sleep(pause).await;
            if written.is_ok()
                && let Err(error) = self.sync(&batch)
            {
                written = Err(error);
            }
            tokio::time::sleep(self.disk.pause()).await;
            self.finish(batch, written);
        }
    }

    /// Writes a batch and returns where its entries are.
    fn write(&mut self, batch: &Batch) -> io::Result<Places> {
        if let Some(error) = self.queue.check_failed() {
            return Err(error);
        }
        self.roll_if_full()?;
        let active = self
            .active
            .as_mut()
            .expect("a segment is begun before the flusher starts");
        // While the batches stay large, the buffer does too.
        self.buffer.shrink_to(BUFFER_BYTES_KEPT.max(2 * self.buffer.len()));
        self.buffer.clear();
        let mut encoder = Encoder {
            segment_id: active.id,
            buffer: &mut self.buffer,
        };
        let mut places = Vec::new();
        encoder.batch(active.synced);
        for job in &batch.jobs {
            match job {
                Job::Append { entries, .. } => {
                    for entry in entries {
                        let start = encoder.buffer.len();
                        encoder.entry(entry, active.encryptor.as_mut());
                        let place = Place {
                            segment: active.number,
                            offset: active.length + start as u64,
                            length: (encoder.buffer.len() - start) as u32,
                        };
                        places.push((entry.position, place));
                        self.last = Some(entry.position);
                    }
                }
                Job::Vote { vote, .. } => {
                    encoder.vote(*vote);
                    self.vote = Some(*vote);
                }
                Job::Truncate { after, last } => {
                    encoder.truncate(*after);
                    self.last = *last;
                }
                Job::Purge { upto } => {
                    encoder.purge(*upto);
                    self.purged = self.purged.max(Some(*upto));
                    self.last = self.last.max(self.purged);
                }
                Job::Flush { .. } => {}
            }
        }
        if let Some(committed) = batch.committed {
            encoder.committed(committed);
        }
        active.file.write_at(active.length, &self.buffer)?;
        active.length += self.buffer.len() as u64;
        metrics::LOG_BYTES.inc_by(self.buffer.len() as u64);
        Ok(places)
    }

    /// Syncs, if a job waits for it, and updates the mark.
    fn sync(&mut self, batch: &Batch) -> io::Result<()> {
        if batch.jobs.is_empty() || self.config.sync == Sync::Never {
            return Ok(());
        }
        let active = self
            .active
            .as_mut()
            .expect("a segment is begun before the flusher starts");
        let timer = metrics::SYNC_SECONDS.start_timer();
        active.file.sync()?;
        timer.observe_duration();
        active.synced = active.length;
        self.mark().write_at(0, &self.written().encode())
    }

    /// Reports the result to the caller of each job.
    fn finish(&mut self, batch: Batch, outcome: io::Result<Places>) {
        let outcome = outcome.map(|places| {
            metrics::ENTRIES.inc_by(places.len() as u64);
            let mut memtable = self.memtable.lock();
            for (position, place) in places {
                memtable.written(position, place);
            }
            memtable.evict();
        });
        if let Err(error) = &outcome {
            self.fail(error);
        }
        let removals = batch.jobs.iter().filter(|job| job.removes_entries()).count();
        for job in batch.jobs {
            job.finish(&outcome);
        }
        if outcome.is_err() {
            return;
        }
        self.removals += removals as u64;
        self.removal_due |= removals > 0;
        // After the callbacks, because nobody waits for the deletion of files.
        if self.removal_due
            && let Err(error) = self.remove_segments()
        {
            tracing::warn!(%error, "cannot delete an old segment of the raft log");
        }
    }

    /// Lets all later writes fail with this error. Tells the owner of the log about the first one.
    fn fail(&mut self, error: &io::Error) {
        self.queue.fail(error);
        if let Some(on_fatal) = self.on_fatal.take() {
            tracing::error!(%error, "cannot write the raft log; this member leaves consensus");
            on_fatal(format!("cannot write the raft log: {error}"));
        }
    }

    fn roll_if_full(&mut self) -> io::Result<()> {
        let active = self
            .active
            .as_ref()
            .expect("a segment is begun before the flusher starts");
        if active.length < self.config.segment_bytes {
            return Ok(());
        }
        // Recovery accepts an incomplete write only in the last segment, so the others must be synced.
        if self.config.sync == Sync::Always && active.synced < active.length {
            active.file.sync()?;
        }
        let next = active.number + 1;
        self.begin_segment(next)
    }

    /// Deletes the segments that hold no entry any more.
    ///
    /// The oldest is deleted first, and the deletion is synced before the next one: a gap between segments counts as
    /// damage. While a purge or a truncation is not on the disk, a crash would bring back entries that the memtable no
    /// longer has, so nothing is deleted until it is written.
    fn remove_segments(&mut self) -> io::Result<()> {
        let active = self
            .active
            .as_ref()
            .expect("a segment is begun before the flusher starts")
            .number;
        loop {
            let oldest = {
                let mut memtable = self.memtable.lock();
                if memtable.removals != self.removals {
                    return Ok(());
                }
                let keep_from = memtable.oldest_segment_in_use().unwrap_or(active).min(active);
                match memtable.segments.first_key_value() {
                    Some((number, _)) if *number < keep_from => memtable.segments.pop_first(),
                    _ => None,
                }
            };
            let Some((_, segment)) = oldest else {
                self.removal_due = false;
                return Ok(());
            };
            // An old mark can name a truncated entry of this segment, which would then look lost.
            self.mark().sync()?;
            self.disk.remove(&segment.path)?;
            self.disk.sync_folder(&self.config.folder)?;
        }
    }
}
