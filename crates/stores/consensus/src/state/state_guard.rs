//! Stops a member whose state has diverged, and keeps that state aside before the member reloads.

use crate::disk_io::blocking;
use crate::fatal::FatalError;
use crate::files::discard_log_later;
use crate::metrics;
use crate::state::divergence::contradicts;
use crate::state_machine::{Frozen, StateMachine};
use muster_storage::{Disk, DiskFile, Position};
use parking_lot::Mutex;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The folder for diverged states, below the folder of Raft.
const FOLDER: &str = "diverged";
const DRAFT: &str = "draft";
/// The folder for the last state that a snapshot has replaced without a comparison, below the folder of Raft.
const UNCOMPARED: &str = "replaced";
/// The largest number of states in [`FOLDER`]. One more replaces the second oldest: the oldest is the only one that is certain to
/// show the first fault.
const KEPT_MAX: usize = 5;

/// A term, and the member that leads in it.
pub(crate) type LeaderId = (u64, u64);

pub(crate) struct StateGuard {
    machine: Arc<dyn StateMachine>,
    disk: Arc<dyn Disk>,
    data_dir: PathBuf,
    fatal: FatalError,
    /// The last applied entry. The state machine knows it too, but is locked while it applies entries.
    applied: Mutex<Option<Position>>,
    /// See [`StateGuard::refused_leader`]. The text describes the contradiction.
    refused: Mutex<Option<(LeaderId, String)>>,
    /// The state at the moment when the divergence was noticed.
    diverged: Mutex<Option<Box<dyn Frozen>>>,
    kept: AtomicUsize,
}

impl StateGuard {
    pub(crate) async fn open(
        machine: Arc<dyn StateMachine>,
        disk: Arc<dyn Disk>,
        data_dir: PathBuf,
        fatal: FatalError,
    ) -> Arc<Self> {
        let guard = Self {
            applied: Mutex::new(machine.applied().map(|applied| applied.position)),
            machine,
            disk,
            data_dir,
            fatal,
            refused: Mutex::default(),
            diverged: Mutex::default(),
            kept: AtomicUsize::new(usize::MAX),
        };
        guard.count_kept().await;
        Arc::new(guard)
    }

    pub(crate) fn applied(&self) -> Option<Position> {
        *self.applied.lock()
    }

    pub(crate) fn set_applied(&self, position: Position) {
        *self.applied.lock() = Some(position);
    }

    pub(crate) fn hash_at(&self, index: u64) -> Option<u64> {
        self.machine.hash_at(index)
    }

    /// Checks a message of the current `leader` against `applied`. Returns `false` if this member must not follow that leader.
    /// openraft does not check this: it takes an entry with a committed index for one that it has already.
    ///
    /// The leader can be the one that differs. So this member gives up its data only when the leader has committed an entry of
    /// its own, which takes a majority of other members. Otherwise the members that refuse it elect another one.
    pub(crate) fn accepts(
        &self,
        leader: LeaderId,
        applied: Position,
        mut entries: impl Iterator<Item = Position>,
        committed: Option<Position>,
    ) -> bool {
        let mut refused = self.refused.lock();
        if let Some(other) = entries.find(|entry| contradicts(applied, *entry))
            && refused.as_ref().is_none_or(|(earlier, _)| *earlier < leader)
        {
            let evidence = format!(
                "the leader has entry {} of member {} in term {}, but this member has applied entry {} of member {} in term {}",
                other.index, other.leader, other.term, applied.index, applied.leader, applied.term
            );
            tracing::warn!(leader = leader.1, evidence, "this member does not follow the leader");
            *refused = Some((leader, evidence));
        }
        let Some((_, evidence)) = refused.as_ref().filter(|(refused, _)| *refused == leader) else {
            return true;
        };
        if committed.is_some_and(|entry| (entry.term, entry.leader) == leader) {
            self.diverge(evidence);
        }
        false
    }

    /// The last leader whose log contradicts what this member has applied.
    pub(crate) fn refused_leader(&self) -> Option<LeaderId> {
        self.refused.lock().as_ref().map(|(leader, _)| *leader)
    }

    /// Stops this member, because its state machine has failed. openraft stops too, but may report only a consequence.
    pub(crate) fn fail(&self, error: &io::Error) {
        self.fatal.set(format!("cannot change the replicated state: {error}"));
    }

    /// Stops this member, so that it reloads its state from the others. Counts the check that has found the `evidence`.
    pub(crate) fn diverge(&self, evidence: &str) {
        let mut diverged = self.diverged.lock();
        if diverged.is_none() && self.fatal.get().is_none() {
            *diverged = Some(self.machine.freeze());
            crate::metrics::STATE_CHECKS.with_label_values(&["different"]).inc();
            let reason = format!("the data of this member differs from that of the cluster: {evidence}");
            self.fatal.reload(reason);
        }
    }

    /// If the state has diverged, writes it to a file, and makes the next start reload everything from the others. After an error or
    /// a crash, the next start notices the divergence again.
    pub(crate) async fn keep_aside(&self, wall_ms: u64) -> io::Result<()> {
        let Some(state) = self.diverged.lock().take() else {
            return Ok(());
        };
        self.save(state, wall_ms).await?;
        let (disk, data_dir) = (self.disk.clone(), self.data_dir.clone());
        blocking(move || discard_log_later(&*disk, &data_dir)).await
    }

    /// Writes the state to a file, because a snapshot will replace it, and the leader had another one at `index`.
    pub(crate) async fn keep_copy(&self, index: u64, wall_ms: u64) -> io::Result<()> {
        tracing::error!(index, "the data of this member differs from that of the leader");
        metrics::STATE_CHECKS.with_label_values(&["different"]).inc();
        self.save(self.machine.freeze(), wall_ms).await?;
        self.recount_kept().await;
        Ok(())
    }

    /// Writes the state to a file, because a snapshot will replace it, and nobody knows whether the leader ever had it. That is usual
    /// after a long absence, so it raises no alarm, and a failure does not keep this member from catching up.
    pub(crate) async fn keep_uncompared(&self, wall_ms: u64) {
        let (disk, folder) = (self.disk.clone(), self.data_dir.join(UNCOMPARED));
        let state = self.machine.freeze();
        match blocking(move || write_state(&*disk, &folder, state, wall_ms, 1)).await {
            Ok(path) => tracing::warn!(
                file = %path.display(),
                "a snapshot replaces data that the leader cannot compare, so it is kept aside; see \"A node had different data\" in \
                 the runbook"
            ),
            Err(error) => {
                tracing::error!(%error, "a snapshot replaces data that can neither be compared nor kept aside")
            }
        }
    }

    async fn save(&self, state: Box<dyn Frozen>, wall_ms: u64) -> io::Result<()> {
        let (disk, folder) = (self.disk.clone(), self.data_dir.join(FOLDER));
        let path = blocking(move || write_state(&*disk, &folder, state, wall_ms, KEPT_MAX)).await?;
        tracing::error!(
            file = %path.display(),
            "the different data is kept aside, and may contain writes that the cluster has lost; see \"A node had different \
             data\" in the runbook"
        );
        Ok(())
    }

    /// The number of diverged states that an operator has not deleted yet.
    pub(crate) fn kept(&self) -> usize {
        self.kept.load(Ordering::Relaxed)
    }

    /// Notices the states that an operator has deleted.
    pub(crate) async fn count_kept(&self) {
        if self.kept() > 0 {
            self.recount_kept().await;
        }
    }

    async fn recount_kept(&self) {
        let (disk, folder) = (self.disk.clone(), self.data_dir.join(FOLDER));
        // A folder that cannot be read needs an operator, too.
        let kept = blocking(move || kept_in(&*disk, &folder))
            .await
            .map_or(1, |names| names.len());
        self.kept.store(kept, Ordering::Relaxed);
        metrics::DIVERGED_STATES.set(kept as i64);
    }
}

/// Returns the names of the states in `folder`, the oldest first.
fn kept_in(disk: &dyn Disk, folder: &Path) -> io::Result<Vec<String>> {
    let mut names = disk.list(folder)?;
    names.retain(|name| name.ends_with(".snapshot"));
    Ok(names)
}

fn write_state(
    disk: &dyn Disk,
    folder: &Path,
    state: Box<dyn Frozen>,
    wall_ms: u64,
    kept_max: usize,
) -> io::Result<PathBuf> {
    disk.create_folder(folder)?;
    let (draft, path) = (folder.join(DRAFT), folder.join(format!("{wall_ms}.snapshot")));
    if disk.list(folder)?.iter().any(|name| name == DRAFT) {
        disk.remove(&draft)?;
    }
    let file = disk.create(&draft)?;
    let mut writer = BufWriter::new(Appender {
        file: &*file,
        offset: 0,
    });
    let written = state.write_to(&mut writer).and_then(|()| writer.flush());
    if let Err(error) = written.and_then(|()| file.sync()) {
        // The draft may have filled the disk.
        return disk.remove(&draft).and(Err(error));
    }
    let earlier = kept_in(disk, folder)?;
    if earlier.len() >= kept_max {
        disk.remove(&folder.join(earlier.get(1).unwrap_or(&earlier[0])))?;
    }
    disk.rename(&draft, &path)?;
    disk.sync_folder(folder)?;
    Ok(path)
}

struct Appender<'a> {
    file: &'a dyn DiskFile,
    offset: u64,
}

impl Write for Appender<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_at(self.offset, bytes)?;
        self.offset += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Journal;
    use muster_storage::testing::FaultyDisk;

    #[test]
    fn the_first_and_the_latest_diverged_states_are_kept() {
        let (disk, folder) = (FaultyDisk::new(1), Path::new("/raft/diverged"));
        for wall_ms in 1..=7 {
            write_state(&disk, folder, Journal::new().freeze(), wall_ms, KEPT_MAX).unwrap();
        }
        disk.lose_power();
        let kept = kept_in(&disk.mount(), folder).unwrap();
        assert_eq!(kept, [1, 4, 5, 6, 7].map(|wall_ms| format!("{wall_ms}.snapshot")));
    }
}
