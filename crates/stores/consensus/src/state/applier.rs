//! Applies committed entries to the [`StateMachine`], and writes and installs snapshots.

use crate::disk_io::blocking;
use crate::level_guard::LevelGuard;
use crate::state::applied_index::AppliedIndex;
use crate::state::state_guard::StateGuard;
use crate::state_machine::{self, Applied, Frozen, StateMachine};
use crate::types::{Command, LogId, SnapshotMeta, StoredMembership, Types};
use crate::wire;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use muster_runtime::catch_panic;
use muster_storage::{Position, RaftLog, SnapshotFile, Snapshots};
use openraft::storage::{EntryResponder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Largest number of entries per call of [`StateMachine::apply`].
const APPLY_ENTRIES_MAX: usize = 1024;
/// Pause before the next attempt to write a snapshot to a full disk.
const DISK_FULL_PAUSE: Duration = Duration::from_secs(10);

/// The state machine of openraft, on a [`StateMachine`]. Blocking work runs on other threads.
pub(crate) struct Applier {
    machine: Arc<dyn StateMachine>,
    snapshots: Arc<Snapshots>,
    /// The last applied membership.
    membership: StoredMembership,
    applied_index: AppliedIndex,
    guard: Arc<StateGuard>,
    /// `None` only in the test suite of openraft.
    pub(crate) levels: Option<Arc<LevelGuard>>,
}

impl Applier {
    pub(crate) fn new(
        machine: Arc<dyn StateMachine>,
        snapshots: Arc<Snapshots>,
        guard: Arc<StateGuard>,
    ) -> io::Result<Self> {
        let membership = match machine.applied() {
            Some(applied) => wire::decode_membership(applied.note)?,
            None => StoredMembership::default(),
        };
        let applied_index = AppliedIndex::at(machine.applied().map_or(0, |applied| applied.position.index));
        Ok(Self {
            machine,
            snapshots,
            membership,
            applied_index,
            guard,
            levels: None,
        })
    }

    /// Passes on the result of a change of the state, after the level guard has acted on it.
    async fn guarded<T>(&self, changed: io::Result<T>) -> io::Result<T> {
        match (&self.levels, &changed) {
            (Some(levels), Ok(_)) => levels.protect_folder().await?,
            (Some(levels), Err(error)) if error.kind() == io::ErrorKind::Unsupported => levels.halt(error),
            (_, Err(error)) => self.guard.fail(error),
            (None, Ok(_)) => {}
        }
        changed
    }

    /// Empties a log whose end contradicts the state, because openraft would refuse to start. Called before Raft starts.
    /// `applied` is the last entry in the state or in the snapshot.
    ///
    /// After a power loss the applied state can be ahead of the local log: an entry is applied when a majority has it
    /// on disk, and this member need not be part of that majority. The log may then still end with entries of an old leader that
    /// were never committed. openraft lets an empty log start after the state, and writes a snapshot.
    pub(crate) fn remove_overtaken_entries(log: &RaftLog, applied: Option<Position>) -> io::Result<()> {
        let known = log.state();
        let log_lacks_state = applied > known.last;
        if log_lacks_state && index_of(known.last) >= index_of(applied) {
            tracing::warn!(?applied, last = ?known.last, "removed uncommitted entries of an old leader from the log");
            log.truncate_after(index_of(known.purged))?;
        }
        Ok(())
    }

    pub(crate) fn applied_index(&self) -> AppliedIndex {
        self.applied_index.clone()
    }
}

/// The position of a state that contains the entry `id`, with the membership of that time.
fn applied_at(id: &LogId, membership: &StoredMembership) -> Applied {
    Applied {
        position: wire::position(id),
        note: wire::encode_membership(membership),
    }
}

fn index_of(position: Option<Position>) -> Option<u64> {
    position.map(|position| position.index)
}

impl RaftStateMachine<Types> for Applier {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.machine.applied();
        let id = applied.map(|applied| wire::log_id(applied.position));
        Ok((id, self.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let mut batches = entries.ready_chunks(APPLY_ENTRIES_MAX);
        while let Some(batch) = batches.next().await {
            let mut commands = Vec::with_capacity(batch.len());
            let mut waiting = Vec::with_capacity(batch.len());
            let mut last = None;
            for item in batch {
                let (entry, responder) = item?;
                let is_command = match entry.payload {
                    EntryPayload::Blank => false,
                    EntryPayload::Normal(Command(command)) => {
                        commands.push(state_machine::Entry {
                            index: entry.log_id.index,
                            command,
                        });
                        true
                    }
                    EntryPayload::Membership(membership) => {
                        self.membership = StoredMembership::new(Some(entry.log_id), membership);
                        false
                    }
                };
                waiting.push((is_command, responder));
                last = Some(entry.log_id);
            }
            let Some(last) = last else { continue };
            let applied = applied_at(&last, &self.membership);
            let (machine, asked) = (self.machine.clone(), commands.len());
            let (term, index) = (last.leader_id.term, last.index);
            let span = tracing::debug_span!("apply", term, index, commands = asked);
            let is_quick = machine.is_quick(&commands);
            let apply = move || span.in_scope(|| machine.apply(commands, applied));
            let answers = match is_quick {
                true => catch_panic(apply).unwrap_or_else(|panicked| Err(panicked.into())),
                false => blocking(apply).await,
            };
            let answers = self.guarded(answers).await?;
            if answers.len() != asked {
                return Err(io::Error::other(format!(
                    "the state machine returned {} responses to {asked} commands",
                    answers.len()
                )));
            }
            self.guard.set_applied(wire::position(&last));
            self.applied_index.advance(last.index);
            let mut answers = answers.into_iter();
            for (is_command, responder) in waiting {
                let answer = if is_command { answers.next() } else { None };
                if let Some(responder) = responder {
                    responder.send(answer.unwrap_or_default());
                }
            }
            // Otherwise a backlog of quick batches would delay the heartbeats.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            frozen: Mutex::new(Some(self.machine.freeze())),
            machine: self.machine.clone(),
            snapshots: self.snapshots.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, file: SnapshotFile) -> io::Result<()> {
        let Some(id) = &meta.last_log_id else {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "a snapshot of the empty state cannot be installed",
            ));
        };
        let membership = meta.last_membership.clone();
        let applied = applied_at(id, &membership);
        let (machine, snapshots) = (self.machine.clone(), self.snapshots.clone());
        let restored = blocking(move || {
            let file = snapshots.adopt(file)?;
            machine.restore(&mut file.reader(), applied)?;
            snapshots.remove_older()
        });
        self.guarded(restored.await).await?;
        self.membership = membership;
        self.guard.set_applied(wire::position(id));
        self.applied_index.advance(id.index);
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> io::Result<Option<openraft::type_config::alias::SnapshotOf<Types, SnapshotFile>>> {
        self.snapshots.newest().map(to_raft).transpose()
    }
}

/// Converts a snapshot file to a snapshot of openraft.
pub(crate) fn to_raft(file: SnapshotFile) -> io::Result<openraft::type_config::alias::SnapshotOf<Types, SnapshotFile>> {
    let meta = SnapshotMeta {
        last_log_id: file.meta.position.map(wire::log_id),
        last_membership: wire::decode_membership(file.meta.note.clone())?,
    };
    Ok(Snapshot { meta, snapshot: file })
}

/// Writes one snapshot.
pub(crate) struct Builder {
    /// Taken by the first attempt.
    frozen: Mutex<Option<Box<dyn Frozen>>>,
    machine: Arc<dyn StateMachine>,
    snapshots: Arc<Snapshots>,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotFile;

    /// Waits while the disk is full. An error would stop Raft.
    async fn build_snapshot(&mut self) -> io::Result<openraft::type_config::alias::SnapshotOf<Types, SnapshotFile>> {
        loop {
            let frozen = self.frozen.lock().take().unwrap_or_else(|| self.machine.freeze());
            match write_snapshot(self.snapshots.clone(), frozen).await {
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                    tracing::warn!(%error, "cannot write a snapshot; trying again later");
                    tokio::time::sleep(DISK_FULL_PAUSE).await;
                }
                written => return to_raft(written?),
            }
        }
    }
}

async fn write_snapshot(snapshots: Arc<Snapshots>, frozen: Box<dyn Frozen>) -> io::Result<SnapshotFile> {
    let file = blocking(move || {
        let applied = frozen.applied();
        let meta = muster_storage::SnapshotMeta {
            position: applied.as_ref().map(|applied| applied.position),
            note: applied.map_or_else(Bytes::new, |applied| applied.note),
        };
        let mut writer = snapshots.create(meta)?;
        frozen.write_to(&mut writer)?;
        let file = writer.finish()?;
        snapshots.remove_older()?;
        Ok(file)
    })
    .await?;
    tracing::info!(file = %file.path().display(), bytes = file.length(), "snapshot written");
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fatal::FatalError;
    use crate::testing::Journal;
    use crate::types::{Entry, log_id};
    use futures_util::{FutureExt, stream};
    use muster_storage::testing::FaultyDisk;
    use openraft::entry::RaftEntry;
    use std::ops::RangeInclusive;

    async fn applier() -> (Applier, Journal) {
        let disk = Arc::new(FaultyDisk::new(1));
        let snapshots = Arc::new(Snapshots::open(disk.clone(), "/snapshots".into()).unwrap());
        let journal = Journal::new();
        let machine = Arc::new(journal.clone());
        let guard = StateGuard::open(machine.clone(), disk, "/".into(), FatalError::default()).await;
        (Applier::new(machine, snapshots, guard).unwrap(), journal)
    }

    fn commands(indexes: RangeInclusive<u64>) -> impl Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send {
        let entry = |index| Entry::new_normal(log_id(1, 1, index), Command("a".into()));
        stream::iter(indexes.map(move |index| Ok((entry(index), None))))
    }

    #[tokio::test]
    async fn other_tasks_run_between_two_quick_batches() {
        let (mut applier, journal) = applier().await;
        let batch = APPLY_ENTRIES_MAX as u64;
        // A batch without commands is quick.
        let backlog = (1..=2 * batch).map(|index| Ok((Entry::new_blank(log_id(1, 1, index)), None)));
        let mut applying = Box::pin(applier.apply(stream::iter(backlog)));
        assert!((&mut applying).now_or_never().is_none());
        assert_eq!(journal.applied().unwrap().position.index, batch);
        applying.await.unwrap();
        assert_eq!(journal.applied().unwrap().position.index, 2 * batch);
    }

    #[tokio::test]
    async fn a_panic_of_the_state_machine_is_an_error_for_quick_and_for_slow_batches() {
        for last in [1, 2] {
            let (mut applier, journal) = applier().await;
            applier.apply(commands(1..=last)).await.unwrap();
            // The journal panics if it gets entries again.
            applier.apply(commands(1..=last)).await.unwrap_err();
            assert_eq!(journal.commands().len() as u64, last);
        }
    }
}
