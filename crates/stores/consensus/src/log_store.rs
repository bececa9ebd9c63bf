//! The log storage of openraft, on [`RaftLog`].

use crate::disk_io::{blocking, flushed};
use crate::fatal::FatalError;
use crate::health::SyncTimer;
use crate::leadership::election::ElectionPacer;
use crate::types::{Entry, LogId, Types, Vote, vote};
use crate::wire;
use muster_storage::{LogEntry, RaftLog, Reading};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;
use tokio::sync::oneshot;

/// Payload of one append request to a follower.
const APPEND_BYTES_MAX: usize = 1 << 20;

#[derive(Clone)]
pub(crate) struct LogStore {
    pub(crate) log: Arc<RaftLog>,
    pub(crate) fatal: FatalError,
    pub(crate) syncs: SyncTimer,
    pub(crate) elections: Arc<ElectionPacer>,
}

impl LogStore {
    async fn read(&self, range: Range<u64>, bytes_max: usize) -> io::Result<Vec<Entry>> {
        let found = match self.log.read(range, bytes_max) {
            Reading::Ready(found) => found,
            Reading::OnDisk(reading) => blocking(move || reading.run()).await.inspect_err(|error| {
                if matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) {
                    self.fatal.reload(format!("the raft log is damaged: {error}"));
                }
            })?,
        };
        found.into_iter().map(|entry| Ok(wire::decode_entry(entry)?)).collect()
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.read(start..end, usize::MAX).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let saved = self.log.state().vote;
        Ok(saved.map(|saved| vote(saved.term, saved.leader, saved.committed)))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start..end, APPEND_BYTES_MAX).await
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = self.log.state();
        Ok(LogState {
            last_purged_log_id: state.purged.map(wire::log_id),
            last_log_id: state.last.map(wire::log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let vote = muster_storage::Vote {
            term: vote.leader_id.term,
            leader: vote.leader_id.node_id,
            committed: vote.committed,
        };
        if vote.committed {
            self.elections.leader_elected();
        }
        self.elections.saving_vote();
        let saved = flushed(|done| self.log.save_vote(vote, self.syncs.timed(done))).await;
        self.elections.vote_saved();
        saved
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if let Some(committed) = committed {
            self.log.save_committed(wire::position(&committed));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.log.state().committed.map(wire::log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().map(|entry| wire::encode_entry(&entry)).collect();
        // Backpressure: wait while the disk is too slow, without blocking a thread.
        let (tell, room) = oneshot::channel();
        self.log.when_room(Box::new(move || {
            let _ = tell.send(());
        }));
        let _ = room.await;
        let done = Box::new(move |result| callback.io_completed(result));
        self.log.append(entries, self.syncs.timed(done))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.log.truncate_after(last.map(|last| last.index))
    }

    /// openraft purges only entries that are in a synced snapshot, or, at the start, in the checkpoint that was loaded from the disk.
    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.log.purge(wire::position(&upto))
    }
}
