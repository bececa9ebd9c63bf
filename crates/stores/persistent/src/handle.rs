//! The handle to the replicated state: it proposes writes to the Raft group, and answers reads from memory.

#[cfg(doc)]
use crate::Rejection;
use crate::checkpoint::Checkpointer;
use crate::command::{Action, Command, RequestId};
use crate::key_values::{KeyValue, Transaction};
use crate::metrics;
use crate::proposer::Proposer;
use crate::store::{KeysChanged, Store};
use crate::{PersistentService, WriteError};
use muster_consensus::{Consensus, ProposeError, StateMachine};
use muster_model::{
    ChangeId, ChangeSink, ClusterName, ClusterSettings, Instance, InstanceEdit, InstanceKey, ServiceKey,
    ServiceSettings,
};
use muster_runtime::{HybridClock, TaskKind, Tasks};
use muster_storage::{Position, TableConfig, TableError, Tables};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{Mutex, broadcast};

/// With more entries in one interval, the checkpoint waits for a quieter one. It would take more CPU time than the writes, and
/// would be written in pieces, which a start cannot use before the last one. Raft's snapshots keep the log short meanwhile.
const BUSY_ENTRIES: u64 = 8 * 1_024;

#[derive(Clone, Debug)]
pub struct Config {
    pub data_dir: PathBuf,
    /// Interval between checkpoints.
    pub checkpoint_every: Duration,
    /// Size of sled's cache in memory.
    pub sled_cache_bytes: u64,
}

impl Config {
    fn table(&self) -> TableConfig {
        TableConfig {
            dir: self.data_dir.join("state"),
            cache_bytes: self.sled_cache_bytes,
        }
    }
}

/// The handle to the replicated state. Cheap to clone.
#[derive(Clone)]
pub struct Persistent {
    inner: Arc<Inner>,
}

struct Inner {
    store: Arc<Store>,
    /// Set after Raft has started, which needs the state machine of this store.
    proposer: OnceLock<Arc<dyn Proposer>>,
    /// See [`Persistent::limit_leader_wait`].
    leader_wait: OnceLock<Duration>,
    /// Random, so that the command ids of two handles differ.
    origin: u64,
    sequence: AtomicU64,
    /// Held while a checkpoint is written.
    checkpointer: Arc<Mutex<Checkpointer>>,
}

impl Persistent {
    /// Loads the state from `tables`. Pass the state machine to [`Consensus::start`].
    ///
    /// The handle answers reads at once, and accepts writes after [`Persistent::attach`]. The loaded services are not reported
    /// to `changes`.
    ///
    /// # Errors
    /// The disk cannot be used. A damaged checkpoint is not an error: it is moved aside, and the state comes from the Raft
    /// snapshot and the log.
    pub fn open(
        tables: Arc<dyn Tables>,
        config: Config,
        hybrid: HybridClock,
        changes: Arc<dyn ChangeSink>,
        tasks: &Tasks,
    ) -> io::Result<(Self, Arc<dyn StateMachine>)> {
        let (persistent, store) = Self::open_store(tables, &config, hybrid, changes)?;
        persistent.spawn_checkpoints(config.checkpoint_every, tasks);
        Ok((persistent, store))
    }

    /// Reads the checkpoint as [`Persistent::open`] does, and returns its position in the log. Blocks.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] if it is damaged, and disk errors.
    pub fn checkpoint_position(tables: &dyn Tables, config: &Config) -> io::Result<Option<Position>> {
        crate::checkpoint::position(tables, &config.table()).map_err(table_error)
    }

    /// Moves the state on disk aside, for a member that gets all data from the others again. Blocks.
    ///
    /// # Errors
    /// The disk cannot be used.
    pub fn set_aside(tables: &dyn Tables, config: &Config) -> io::Result<()> {
        tables.start_over(&config.table()).map(drop).map_err(table_error)
    }

    pub(crate) fn open_store(
        tables: Arc<dyn Tables>,
        config: &Config,
        hybrid: HybridClock,
        changes: Arc<dyn ChangeSink>,
    ) -> io::Result<(Self, Arc<Store>)> {
        metrics::init();
        let (checkpointer, state) = Checkpointer::open(tables, config.table()).map_err(table_error)?;
        let applied = checkpointer.last().cloned();
        let store = Arc::new(Store::new(state, applied, hybrid, changes));
        let inner = Inner {
            store: store.clone(),
            proposer: OnceLock::new(),
            leader_wait: OnceLock::new(),
            origin: RandomState::new().hash_one(config.data_dir.as_os_str()),
            sequence: AtomicU64::new(0),
            checkpointer: Arc::new(Mutex::new(checkpointer)),
        };
        Ok((Self { inner: Arc::new(inner) }, store))
    }

    pub(crate) fn spawn_checkpoints(&self, every: Duration, tasks: &Tasks) {
        let persistent = self.clone();
        let shutdown = tasks.shutdown().clone();
        tasks.spawn("persistent checkpoint", TaskKind::Contained, async move {
            let mut last = false;
            while !last {
                let before = persistent.applied_index();
                tokio::select! {
                    () = tokio::time::sleep(every) => {}
                    () = shutdown.begun() => last = true,
                }
                if !last && persistent.applied_index().saturating_sub(before) > BUSY_ENTRIES {
                    continue;
                }
                if let Err(error) = persistent.checkpoint().await {
                    tracing::error!(%error, "cannot write a checkpoint of the replicated state; the next one writes all of it");
                }
            }
        });
    }

    /// Sets the Raft group that writes are proposed to. Must be called once.
    pub fn attach(&self, consensus: Consensus) {
        self.attach_proposer(Arc::new(consensus));
    }

    pub(crate) fn attach_proposer(&self, proposer: Arc<dyn Proposer>) {
        if self.inner.proposer.set(proposer).is_err() {
            tracing::warn!("a second raft group was attached; it is not used");
        }
    }

    /// Writes a checkpoint, if anything has changed since the last one. If nothing has for long, the table frees its memory.
    ///
    /// # Errors
    /// The disk failed. No state is lost, because the Raft snapshot and log contain it.
    pub(crate) async fn checkpoint(&self) -> io::Result<()> {
        let mut checkpointer = self.inner.checkpointer.clone().lock_owned().await;
        // Not on the thread that writes: that one has a low priority, and `begin` blocks all writes to the state.
        let outcome = match checkpointer.begin(&self.inner.store) {
            Some(checkpoint) => muster_runtime::background(move || checkpointer.write(checkpoint)).await?,
            None if checkpointer.is_rest_due() => muster_runtime::background(move || checkpointer.rest()).await?,
            None => Ok(()),
        };
        outcome.map_err(table_error)
    }

    /// Registers an instance, or replaces the one with the same key. Returns `None` if it is registered already.
    pub async fn register(
        &self,
        service: &ServiceKey,
        mut instance: Instance,
        deadline: Instant,
    ) -> Result<Option<ChangeId>, WriteError> {
        if instance.own_id().is_none()
            && let Some(stored) = self.service(service)
            && let Some(id) = stored.instances.get(&instance.key).and_then(|stored| stored.own_id())
        {
            // Only gRPC can name an id. An import or a script that repeats the registration must not erase it.
            instance = instance.with_own_id(id);
        }
        self.change(Action::Register(service.clone(), instance), deadline).await
    }

    /// Deregisters an instance. Returns `None` if it did not exist.
    ///
    /// # Errors
    /// [`WriteError::Propose`].
    pub async fn deregister(
        &self,
        service: &ServiceKey,
        key: &InstanceKey,
        deadline: Instant,
    ) -> Result<Option<ChangeId>, WriteError> {
        self.change(Action::Deregister(service.clone(), key.clone()), deadline)
            .await
    }

    /// Changes some fields of an instance. Returns `None` if it already is as `edit` says.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::InstanceNotFound`].
    pub async fn edit(
        &self,
        service: &ServiceKey,
        key: &InstanceKey,
        edit: InstanceEdit,
        deadline: Instant,
    ) -> Result<Option<ChangeId>, WriteError> {
        self.change(Action::Edit(service.clone(), key.clone(), edit), deadline)
            .await
    }

    /// Creates a service explicitly, so that it stays without instances. Succeeds if only registrations have created it so far.
    /// Cluster settings that already exist and that `settings` does not contain are kept.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::ServiceExists`].
    pub async fn create_service(
        &self,
        service: &ServiceKey,
        settings: ServiceSettings,
        deadline: Instant,
    ) -> Result<ChangeId, WriteError> {
        self.write(Action::CreateService(service.clone(), settings), deadline)
            .await
    }

    /// Replaces the settings of a service, except those of its clusters. With `or_create`, the service may be missing here; the
    /// caller knows that it has ephemeral instances.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::ServiceNotFound`].
    pub async fn update_service(
        &self,
        service: &ServiceKey,
        settings: ServiceSettings,
        or_create: bool,
        deadline: Instant,
    ) -> Result<ChangeId, WriteError> {
        let action = Action::UpdateService {
            service: service.clone(),
            settings,
            or_create,
        };
        self.write(action, deadline).await
    }

    /// Deletes a service that has no persistent instances.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::ServiceNotFound`] and [`Rejection::ServiceNotEmpty`].
    pub async fn delete_service(&self, service: &ServiceKey, deadline: Instant) -> Result<ChangeId, WriteError> {
        self.write(Action::DeleteService(service.clone()), deadline).await
    }

    /// Replaces the settings of one cluster of a service. The service may be missing here.
    pub async fn set_cluster(
        &self,
        service: &ServiceKey,
        cluster: &ClusterName,
        settings: ClusterSettings,
        deadline: Instant,
    ) -> Result<ChangeId, WriteError> {
        let action = Action::SetCluster(service.clone(), cluster.clone(), settings);
        self.write(action, deadline).await
    }

    /// Sets a switch on all members. `None` resets it to its default. `naming` checks entry and value.
    pub async fn set_switch(
        &self,
        entry: &str,
        value: Option<String>,
        deadline: Instant,
    ) -> Result<ChangeId, WriteError> {
        self.write(Action::SetSwitch(entry.to_owned(), value), deadline).await
    }

    /// Writes to the key-value table if all conditions hold.
    ///
    /// # Errors
    /// [`WriteError`], including [`Rejection::ConditionFailed`] and [`Rejection::TableFull`].
    pub async fn transact(&self, transaction: Transaction, deadline: Instant) -> Result<ChangeId, WriteError> {
        self.write(Action::Transact(transaction), deadline).await
    }

    /// Returns the value of a key as this member knows it.
    pub fn value(&self, key: &str) -> Option<KeyValue> {
        self.inner.store.key_values().get(key).cloned()
    }

    /// Returns all keys that start with `prefix`, with their values, sorted by key.
    pub fn values(&self, prefix: &str) -> Vec<(Arc<str>, KeyValue)> {
        let values = self.inner.store.key_values();
        let found = values.starting_with(prefix);
        found.map(|(key, value)| (Arc::clone(key), value.clone())).collect()
    }

    /// Returns the number of keys that start with `prefix`.
    pub fn count(&self, prefix: &str) -> usize {
        self.inner.store.key_values().starting_with(prefix).count()
    }

    /// Returns a stream of the keys that change from now on. A receiver that falls behind must read all keys again.
    pub fn watch_keys(&self) -> broadcast::Receiver<KeysChanged> {
        self.inner.store.watch_keys()
    }

    /// Returns a service as this member knows it.
    pub fn service(&self, service: &ServiceKey) -> Option<Arc<PersistentService>> {
        self.inner.store.service(service)
    }

    /// Returns all services that this member knows, in no particular order.
    pub fn services(&self) -> Vec<(ServiceKey, Arc<PersistentService>)> {
        self.inner.store.services()
    }

    /// Returns the index of the last log entry that this member has applied.
    pub fn applied_index(&self) -> u64 {
        self.inner.store.applied().map_or(0, |applied| applied.position.index)
    }

    /// Returns the number of instances that this member knows, in all services.
    pub fn instances_count(&self) -> usize {
        self.inner.store.instances_count()
    }

    /// Returns the switches that are not at their default.
    pub fn switches(&self) -> BTreeMap<String, String> {
        self.inner.store.switches()
    }

    /// Waits until this member has applied every write that was committed before the call (`consistency=strong`).
    pub async fn read_barrier(&self, deadline: Instant) -> Result<u64, ProposeError> {
        self.proposer()?.read_barrier(deadline).await
    }

    /// Checks that what this member does not have can be taken for absent (G8).
    ///
    /// # Errors
    /// The member knows of committed writes that it has not got for a while.
    pub fn check_complete(&self) -> Result<(), ProposeError> {
        match self.proposer().is_ok_and(|proposer| proposer.lacks_writes()) {
            true => Err(ProposeError::Stopped("it lacks acknowledged writes".to_owned())),
            false => Ok(()),
        }
    }

    /// Sets how long [`Persistent::request_barrier`] waits for a leader: the timeout of an ordinary write.
    pub fn limit_leader_wait(&self, wait: Duration) {
        self.inner.leader_wait.get_or_init(|| wait);
    }

    /// The [read barrier](Persistent::read_barrier) with which a request begins. A request can have a late deadline for its own work,
    /// such as a password hash or an import. Without a leader, it still fails as soon as any other write (G2).
    pub async fn request_barrier(&self, deadline: Instant) -> Result<u64, ProposeError> {
        let now = self.store().hybrid().clock().now();
        let leader_by = self.inner.leader_wait.get().map_or(deadline, |wait| now + *wait);
        match self.read_barrier(leader_by.min(deadline)).await {
            // The cluster is only slow.
            Err(_) if leader_by < deadline && self.has_leader() => self.read_barrier(deadline).await,
            outcome => outcome,
        }
    }

    /// Whether this node knows a Raft leader. Without one, a read barrier has to wait for an election.
    pub fn has_leader(&self) -> bool {
        self.proposer().is_ok_and(|proposer| proposer.has_leader())
    }

    pub(crate) fn store(&self) -> &Store {
        &self.inner.store
    }

    pub(crate) fn proposer(&self) -> Result<&Arc<dyn Proposer>, ProposeError> {
        let not_yet = || ProposeError::Stopped("the node is starting".to_owned());
        self.inner.proposer.get().ok_or_else(not_yet)
    }

    pub(crate) async fn write(&self, action: Action, deadline: Instant) -> Result<ChangeId, WriteError> {
        let (index, _) = self.answered(action, deadline).await?;
        Ok(ChangeId::Raft { index })
    }

    /// Writes an action. Returns `None` if it has changed nothing.
    async fn change(&self, action: Action, deadline: Instant) -> Result<Option<ChangeId>, WriteError> {
        let (index, changed) = self.answered(action, deadline).await?;
        Ok(changed.then_some(ChangeId::Raft { index }))
    }

    /// Writes an action. Returns the index of its log entry, and whether it has changed anything.
    pub(crate) async fn answered(&self, action: Action, deadline: Instant) -> Result<(u64, bool), WriteError> {
        self.prepare(&action, deadline).await?;
        self.commit(action, deadline).await
    }

    /// As [`Persistent::answered`], without a look at the feature level.
    pub(crate) async fn commit(&self, action: Action, deadline: Instant) -> Result<(u64, bool), WriteError> {
        let recorded = action.service().and_then(|_| muster_telemetry::current());
        let command = Command {
            id: RequestId {
                origin: self.inner.origin,
                sequence: self.inner.sequence.fetch_add(1, Ordering::Relaxed),
            },
            stamp: self.inner.store.hybrid().tick(),
            trace: recorded.map(|context| context.to_string()),
            action,
        };
        self.propose(&command, deadline).await?.to_caller(&command.action)
    }
}

fn table_error(error: TableError) -> io::Error {
    match error {
        TableError::InUse { .. } => io::Error::new(io::ErrorKind::ResourceBusy, error),
        TableError::Io { ref source, .. } => io::Error::new(source.kind(), error),
        TableError::Damaged { .. } => io::Error::new(io::ErrorKind::InvalidData, error),
    }
}
