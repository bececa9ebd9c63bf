//! Runs the tests that openraft has for storage, and tests that nothing is confirmed before its sync.

use crate::fatal::FatalError;
use crate::health::SyncTimer;
use crate::leadership::election::ElectionPacer;
use crate::log_store::LogStore;
use crate::state::applier::Applier;
use crate::state::state_guard::StateGuard;
use crate::testing::Journal;
use crate::types::{Command, Entry, Types, log_id, vote};
use muster_runtime::Clock;
use muster_storage::testing::FaultyDisk;
use muster_storage::{LogConfig, RaftLog, Snapshots};
use openraft::StorageError;
use openraft::entry::RaftEntry;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::testing::log::{StoreBuilder, Suite};
use std::sync::Arc;

fn store(log: RaftLog) -> LogStore {
    let syncs = SyncTimer::new(Clock::system());
    LogStore {
        log: Arc::new(log),
        fatal: FatalError::default(),
        elections: Arc::new(ElectionPacer::new(Clock::system(), syncs.clone())),
        syncs,
    }
}

struct Builder;

impl StoreBuilder<Types, LogStore, Applier> for Builder {
    async fn build(&self) -> Result<((), LogStore, Applier), StorageError<Types>> {
        let disk = Arc::new(FaultyDisk::new(1));
        // Without a cache, so that written entries are read from the segments.
        let config = LogConfig {
            cache_bytes: 0,
            ..LogConfig::new("/log".into())
        };
        let log = RaftLog::open(config, disk.clone(), Box::new(|_| {})).unwrap();
        let snapshots = Arc::new(Snapshots::open(disk.clone(), "/snapshots".into()).unwrap());
        let journal = Arc::new(Journal::new());
        let guard = StateGuard::open(journal.clone(), disk, "/".into(), FatalError::default()).await;
        let applier = Applier::new(journal, snapshots, guard).unwrap();
        Ok(((), store(log), applier))
    }
}

#[tokio::test]
async fn the_store_passes_the_suite_of_openraft() {
    Suite::test_all(Builder).await.unwrap();
}

/// A store on a disk whose syncs fail.
fn store_without_sync() -> LogStore {
    let disk = FaultyDisk::new(1);
    let log = RaftLog::open(LogConfig::new("/log".into()), Arc::new(disk.clone()), Box::new(|_| {})).unwrap();
    disk.fail_syncs();
    store(log)
}

#[tokio::test]
async fn an_entry_that_the_disk_has_not_synced_is_not_reported_to_raft() {
    let mut store = store_without_sync();
    let entry = Entry::new_normal(log_id(1, 1, 0), Command("a".into()));
    store.blocking_append([entry]).await.unwrap_err();
}

#[tokio::test]
async fn a_vote_that_the_disk_has_not_synced_is_not_given() {
    let mut store = store_without_sync();
    store.save_vote(&vote(1, 1, false)).await.unwrap_err();
}
