//! Writing checkpoints, and writing them again after a failure.

use super::fixture::{apply, frozen, instance, open, open_on, service};
use crate::Persistent;
use crate::command::Action;
use crate::store::Store;
use muster_runtime::{Shutdown, Tasks};
use muster_storage::{SledTables, StateTable, TableChanges, TableConfig, TableError, TableRecord, Tables, VisitRecord};
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// Tables in sled. They record the threads that write them, and can be made to panic and to look large.
#[derive(Clone, Default)]
struct Watched {
    threads: Arc<Mutex<Vec<String>>>,
    panics: Arc<Mutex<bool>>,
    waste_bytes: Arc<Mutex<u64>>,
    compactions: Arc<Mutex<u64>>,
    rests: Arc<Mutex<u64>>,
}

struct WatchedTable {
    table: Box<dyn StateTable>,
    watched: Watched,
}

impl Watched {
    fn around(&self, table: Box<dyn StateTable>) -> Box<dyn StateTable> {
        let watched = self.clone();
        Box::new(WatchedTable { table, watched })
    }
}

impl Tables for Watched {
    fn open(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(self.around(SledTables.open(config)?))
    }

    fn recreate(
        &self,
        config: &TableConfig,
        records: &mut dyn Iterator<Item = TableRecord>,
        seal: &[u8],
    ) -> Result<(), TableError> {
        SledTables.recreate(config, records, seal)
    }

    fn discard(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        let waste_bytes = std::mem::take(&mut *self.waste_bytes.lock());
        *self.compactions.lock() += u64::from(waste_bytes > 0);
        Ok(self.around(SledTables.discard(config)?))
    }

    fn start_over(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(self.around(SledTables.start_over(config)?))
    }
}

impl StateTable for WatchedTable {
    fn load(&mut self, visit: &mut VisitRecord<'_>) -> Result<Option<Vec<u8>>, TableError> {
        self.table.load(visit)
    }

    fn checkpoint(&mut self, changes: &TableChanges, seal: &[u8]) -> Result<(), TableError> {
        let name = thread::current().name().unwrap_or_default().to_owned();
        self.watched.threads.lock().push(name);
        assert!(!*self.watched.panics.lock(), "on purpose");
        self.table.checkpoint(changes, seal)
    }

    fn replace(&mut self, records: &mut dyn Iterator<Item = TableRecord>, seal: &[u8]) -> Result<(), TableError> {
        assert!(!*self.watched.panics.lock(), "on purpose");
        self.table.replace(records, seal)
    }

    fn rest(&mut self) -> Result<(), TableError> {
        *self.watched.rests.lock() += 1;
        self.table.rest()
    }

    fn disk_bytes(&self) -> u64 {
        self.table.disk_bytes() + *self.watched.waste_bytes.lock()
    }
}

fn register(name: &str) -> Action {
    Action::Register(service(name), instance(1))
}

/// Returns a store with one service, and a checkpoint that contains it.
async fn checkpointed(dir: &Path, watched: &Watched) -> (Persistent, Arc<Store>) {
    let (persistent, store) = open_on(Arc::new(watched.clone()), dir).unwrap();
    apply(&store, 1, &[register("a")]);
    persistent.checkpoint().await.unwrap();
    (persistent, store)
}

#[tokio::test(start_paused = true)]
async fn the_table_rests_once_after_a_minute_without_changes_and_then_takes_the_next_checkpoint() {
    let (dir, watched) = (tempfile::tempdir().unwrap(), Watched::default());
    let (persistent, store) = checkpointed(dir.path(), &watched).await;
    for (seconds, rests) in [(59, 0), (1, 1), (600, 1)] {
        tokio::time::advance(std::time::Duration::from_secs(seconds)).await;
        persistent.checkpoint().await.unwrap();
        assert_eq!(*watched.rests.lock(), rests, "after {seconds} s more");
    }
    apply(&store, 2, &[register("b")]);
    persistent.checkpoint().await.unwrap();
    drop((persistent, store));
    let (reopened, _) = open_on(Arc::new(watched), dir.path()).unwrap();
    assert!(reopened.service(&service("a")).is_some() && reopened.service(&service("b")).is_some());
}

/// The thread of [`muster_runtime::background`].
#[tokio::test]
async fn checkpoints_are_written_on_the_low_priority_thread() {
    let (dir, watched) = (tempfile::tempdir().unwrap(), Watched::default());
    let _store = checkpointed(dir.path(), &watched).await;
    assert_eq!(*watched.threads.lock(), ["muster-later"]);
}

#[tokio::test]
async fn after_a_panic_the_next_checkpoint_contains_everything_and_nothing_counts_as_damaged() {
    let (dir, watched) = (tempfile::tempdir().unwrap(), Watched::default());
    let (persistent, store) = checkpointed(dir.path(), &watched).await;
    apply(&store, 2, &[register("b")]);
    *watched.panics.lock() = true;
    assert!(persistent.checkpoint().await.is_err());
    *watched.panics.lock() = false;
    apply(&store, 3, &[register("c")]);
    persistent.checkpoint().await.unwrap();
    let expected = frozen(&store);
    drop((persistent, store));
    assert_eq!(frozen(&open(dir.path()).1), expected);
    assert!(!dir.path().join("state.damaged").exists());
}

#[tokio::test]
async fn a_table_loses_its_waste_and_no_record_also_across_restarts_and_failures() {
    const MIB: u64 = 1 << 20;
    let (dir, watched, mut rng) = (
        tempfile::tempdir().unwrap(),
        Watched::default(),
        StdRng::seed_from_u64(1),
    );
    let (mut persistent, mut store) = checkpointed(dir.path(), &watched).await;
    for index in 2..40 {
        *watched.waste_bytes.lock() += rng.random_range(5..15) * MIB;
        apply(&store, index, &[register(&format!("s{}", rng.random_range(0..20)))]);
        if rng.random_bool(0.2) {
            *watched.panics.lock() = true;
            persistent.checkpoint().await.unwrap_err();
            *watched.panics.lock() = false;
            // The next checkpoint starts with an empty table.
            *watched.waste_bytes.lock() = 0;
        }
        persistent.checkpoint().await.unwrap();
        let waste = *watched.waste_bytes.lock();
        assert!(waste < 45 * MIB, "{index}: {waste}");
        if rng.random_bool(0.3) || index == 39 {
            let expected = frozen(&store);
            drop((persistent, store));
            (persistent, store) = open_on(Arc::new(watched.clone()), dir.path()).unwrap();
            assert_eq!(frozen(&store), expected, "{index}");
        }
    }
    // About 380 MiB of waste were added.
    assert!((3..=12).contains(&*watched.compactions.lock()));
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_waits_for_the_end_of_a_burst_of_writes() {
    let (dir, watched) = (tempfile::tempdir().unwrap(), Watched::default());
    let (persistent, store) = checkpointed(dir.path(), &watched).await;
    let every = Duration::from_secs(5);
    persistent.spawn_checkpoints(every, &Tasks::new(Shutdown::new()));
    tokio::time::sleep(every / 2).await;
    apply(&store, 10_000, &[register("b")]);
    tokio::time::sleep(every).await;
    let mut unwritten = store.take_checkpoint_work(None).unwrap().dirty.instances;
    assert_eq!(
        unwritten.drain().map(|(key, _)| key).collect::<Vec<_>>(),
        [service("b")]
    );
    apply(&store, 10_001, &[register("c")]);
    tokio::time::sleep(every).await;
    assert!(store.take_checkpoint_work(None).unwrap().dirty.instances.is_empty());
}
