//! The state machine: one writer, and readers that never wait for it.

use crate::PersistentService;
use crate::command::{Command, RequestId};
use crate::dirty::DirtySet;
use crate::fate::{Fate, fate};
use crate::key_values::KeyValues;
use crate::level::{self, Levels, cluster_id};
use crate::metrics;
use crate::outcome::Response;
use crate::record::DecodeError;
use crate::rules::{BatchChanges, Touch};
use crate::snapshot;
use crate::state::ReplicatedState;
use arc_swap::ArcSwap;
use bytes::Bytes;
use muster_consensus::{Applied, Entry, Frozen, HashHistory, Level, StateMachine};
use muster_model::{ChangeId, ChangeSink, ServiceKey, Trace};
use muster_runtime::HybridClock;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Instant;
use tokio::sync::broadcast;

/// Number of batches of changed keys that a slow receiver may fall behind. After that it has to read all keys again.
const KEY_CHANGES_MAX: usize = 1_024;
/// Largest size of the commands of a quick batch, which is about 50 registrations.
const QUICK_BYTES_MAX: usize = 8 << 10;

/// The keys of the key-value table that have changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum KeysChanged {
    These(Arc<[Arc<str>]>),
    /// Any key may have changed, because a snapshot has replaced the state.
    All,
}

/// The replicated state of this member.
pub(crate) struct Store {
    /// What readers see. Only `apply` and `restore` write to it, while they hold `writer`.
    published: papaya::HashMap<ServiceKey, Arc<PersistentService>>,
    /// Number of instances in `published`.
    instances: AtomicUsize,
    switches: ArcSwap<BTreeMap<String, String>>,
    key_values: ArcSwap<KeyValues>,
    keys_changed: broadcast::Sender<KeysChanged>,
    pub(crate) levels: Levels,
    /// Number of answers that the state has ever remembered.
    answers: AtomicU64,
    /// Held while a batch is applied, and while `freeze` or a checkpoint clones the state.
    writer: Mutex<Writer>,
    hybrid: HybridClock,
    changes: Arc<dyn ChangeSink>,
}

/// The state with its position in the log.
struct Writer {
    state: ReplicatedState,
    applied: Option<Applied>,
    dirty: DirtySet,
    hashes: HashHistory,
}

/// What a checkpoint has to write.
pub(crate) struct CheckpointWork {
    pub(crate) state: ReplicatedState,
    pub(crate) applied: Applied,
    pub(crate) dirty: DirtySet,
}

impl Store {
    /// Creates a store with the state that was found on disk.
    pub(crate) fn new(
        state: ReplicatedState,
        applied: Option<Applied>,
        hybrid: HybridClock,
        changes: Arc<dyn ChangeSink>,
    ) -> Self {
        let store = Self {
            published: papaya::HashMap::new(),
            instances: AtomicUsize::new(0),
            switches: ArcSwap::new(state.switches.clone()),
            key_values: ArcSwap::from_pointee(state.key_values.clone()),
            keys_changed: broadcast::Sender::new(KEY_CHANGES_MAX),
            levels: Levels::new(level::recorded(&state.key_values)),
            answers: AtomicU64::new(0),
            writer: Mutex::new(Writer {
                dirty: DirtySet::since(&state),
                hashes: HashHistory::starting_at(applied.as_ref().map_or(0, |it| it.position.index), state.hash()),
                state: ReplicatedState::default(),
                applied,
            }),
            hybrid,
            changes,
        };
        store.hybrid.observe(state.stamp);
        metrics::UNFINISHED_RESTORES.set(state.key_values.unfinished_restores().len() as i64);
        store.publish(&ReplicatedState::default(), &state);
        store.writer.lock().state = state;
        store
    }

    /// Number of instances in all services.
    pub(crate) fn instances_count(&self) -> usize {
        self.instances.load(Ordering::Relaxed)
    }

    pub(crate) fn service(&self, key: &ServiceKey) -> Option<Arc<PersistentService>> {
        self.published.pin().get(key).cloned()
    }

    pub(crate) fn services(&self) -> Vec<(ServiceKey, Arc<PersistentService>)> {
        let published = self.published.pin();
        published
            .iter()
            .map(|(key, service)| (key.clone(), service.clone()))
            .collect()
    }

    pub(crate) fn switches(&self) -> BTreeMap<String, String> {
        (**self.switches.load()).clone()
    }

    pub(crate) fn key_values(&self) -> Arc<KeyValues> {
        self.key_values.load_full()
    }

    pub(crate) fn watch_keys(&self) -> broadcast::Receiver<KeysChanged> {
        self.keys_changed.subscribe()
    }

    fn publish_keys(&self, state: &ReplicatedState, changed: KeysChanged) {
        self.key_values.store(Arc::new(state.key_values.clone()));
        metrics::UNFINISHED_RESTORES.set(state.key_values.unfinished_restores().len() as i64);
        // Fails if there is no receiver.
        let _ = self.keys_changed.send(changed);
    }

    pub(crate) fn state(&self) -> ReplicatedState {
        self.writer.lock().state.clone()
    }

    /// Returns the number of answers that the state has ever remembered.
    pub(crate) fn answers(&self) -> u64 {
        self.answers.load(Ordering::Acquire)
    }

    /// See [`fate()`].
    pub(crate) fn fate(&self, id: RequestId, answers_before: u64, term: Option<u64>) -> Fate {
        let writer = self.writer.lock();
        let applied_term = writer.applied.as_ref().map_or(0, |applied| applied.position.term);
        fate(&writer.state.window, applied_term, id, answers_before, term)
    }

    pub(crate) fn hybrid(&self) -> &HybridClock {
        &self.hybrid
    }

    /// Takes what has changed since the last call. Returns `None` if the position is still `last`.
    pub(crate) fn take_checkpoint_work(&self, last: Option<&Applied>) -> Option<CheckpointWork> {
        let mut writer = self.writer.lock();
        let applied = writer.applied.clone().filter(|applied| Some(applied) != last)?;
        let next = DirtySet::since(&writer.state);
        Some(CheckpointWork {
            state: writer.state.clone(),
            applied,
            dirty: std::mem::replace(&mut writer.dirty, next),
        })
    }

    fn publish_service(&self, state: &ReplicatedState, key: &ServiceKey) {
        let published = self.published.pin();
        match state.service(key) {
            Some(service) => published.insert(key.clone(), service.clone()),
            None => published.remove(key),
        };
    }

    /// Publishes the services that differ between two states. Returns their keys.
    fn publish(&self, from: &ReplicatedState, to: &ReplicatedState) -> Vec<ServiceKey> {
        let gone = from.services().filter(|(key, _)| to.service(key).is_none());
        let different = to
            .services()
            .filter(|(key, service)| from.service(key) != Some(service));
        let mut keys: Vec<_> = gone.chain(different).map(|(key, _)| key.clone()).collect();
        keys.sort_unstable();
        keys.iter().for_each(|key| self.publish_service(to, key));
        self.switches.store(to.switches.clone());
        self.gauge(to);
        keys
    }

    fn gauge(&self, state: &ReplicatedState) {
        self.answers.store(state.window.next(), Ordering::Release);
        metrics::SERVICES.set(state.services_count() as i64);
        metrics::INSTANCES.set(state.instances_count() as i64);
        self.instances
            .store(state.instances_count() as usize, Ordering::Relaxed);
    }

    /// Decodes an entry. The inner error is the reason why every member rejects it.
    ///
    /// # Errors
    /// This binary does not understand the entry. Another one may, so it must not be skipped.
    fn understand(&self, entry: &Entry) -> io::Result<Result<Command, DecodeError>> {
        let reason = match Command::decode(&entry.command) {
            Ok(command) => match self.levels.check(command.action.level()) {
                Ok(()) => return Ok(Ok(command)),
                Err(reason) => reason,
            },
            Err(error) if Command::exceeds_limits(&entry.command) => return Ok(Err(error)),
            Err(error) => error.to_string(),
        };
        metrics::UNKNOWN_COMMANDS.inc();
        let index = entry.index;
        Err(snapshot::unsupported(format!(
            "entry {index} of the log is not understood ({reason})"
        )))
    }

    fn apply_entry(
        &self,
        state: &mut ReplicatedState,
        entry: &Entry,
        command: Result<Command, DecodeError>,
        touched: &mut BatchChanges,
    ) -> Bytes {
        let response = match command {
            Ok(command) => {
                let level = command.action.level();
                self.hybrid.observe(command.stamp);
                let (index, outcome) = state.apply(entry.index, command, touched);
                // Also after a rejection: the log contains the command, and an older binary would treat it differently.
                self.levels.raise(level);
                if index != entry.index {
                    metrics::RETRIES_ANSWERED.inc();
                }
                Response::Done { index, outcome }
            }
            Err(error) => Response::Unknown(error.to_string()),
        };
        response.encode()
    }

    fn notify(&self, service: &ServiceKey, touch: Touch, received: Instant, applied: Instant) {
        let id = ChangeId::Raft { index: touch.index };
        self.changes.changed(
            service,
            Trace {
                id,
                // The log can contain writes of a node whose clock was wrong. Their times must not become the times of
                // lists.
                stamp: self.hybrid.plausible_or_now(touch.stamp),
                received,
                applied,
            },
        );
    }
}

impl StateMachine for Store {
    fn applied(&self) -> Option<Applied> {
        self.writer.lock().applied.clone()
    }

    fn apply(&self, entries: Vec<Entry>, applied: Applied) -> io::Result<Vec<Bytes>> {
        let received = self.hybrid.clock().now();
        // Nothing changes unless the whole batch is understood.
        let commands = entries.iter().map(|entry| self.understand(entry));
        let commands = commands.collect::<io::Result<Vec<_>>>()?;
        let mut touched = BatchChanges::default();
        let responses = {
            let mut writer = self.writer.lock();
            let Writer {
                state, dirty, hashes, ..
            } = &mut *writer;
            let responses = entries
                .iter()
                .zip(commands)
                .map(|(entry, command)| {
                    let response = self.apply_entry(state, entry, command, &mut touched);
                    hashes.record(entry.index, state.hash());
                    response
                })
                .collect();
            hashes.record(applied.position.index, state.hash());
            touched.services.keys().for_each(|key| self.publish_service(state, key));
            if touched.switches {
                self.switches.store(state.switches.clone());
            }
            if !touched.keys.is_empty() {
                self.publish_keys(state, KeysChanged::These(touched.keys.as_slice().into()));
            }
            self.gauge(state);
            dirty.add(&mut touched, state);
            writer.applied = Some(applied);
            responses
        };
        let visible = self.hybrid.clock().now();
        for (service, trace) in touched.traced_recently(self.hybrid.now_ms()) {
            let (namespace, group) = (service.namespace().as_str(), service.group().as_str());
            muster_telemetry::changed(namespace, group, service.name().as_str(), trace);
        }
        for (service, touch) in &touched.services {
            self.notify(service, *touch, received, visible);
        }
        touched.deleted.iter().for_each(|service| self.changes.deleted(service));
        for change in &mut touched.changes {
            change.stamp = self.hybrid.plausible_or_now(change.stamp);
            self.changes.instance_changed(change);
        }
        Ok(responses)
    }

    /// Other commands can be short and still take long: a write of a configuration may evict the whole history.
    fn is_quick(&self, entries: &[Entry]) -> bool {
        let commands = || entries.iter().map(|entry| &entry.command[..]);
        commands().map(<[u8]>::len).sum::<usize>() <= QUICK_BYTES_MAX && commands().all(Command::changes_one_instance)
    }

    fn hash_at(&self, index: u64) -> Option<u64> {
        self.writer.lock().hashes.at(index)
    }

    fn level(&self) -> Level {
        self.levels.used()
    }

    fn known_level(&self) -> Level {
        self.levels.known()
    }

    fn cluster_id(&self) -> Option<u64> {
        cluster_id(&self.key_values.load())
    }

    fn freeze(&self) -> Box<dyn Frozen> {
        let writer = self.writer.lock();
        Box::new(FrozenStore {
            state: writer.state.clone(),
            applied: writer.applied.clone(),
        })
    }

    fn restore(&self, source: &mut dyn io::Read, applied: Applied) -> io::Result<()> {
        let received = self.hybrid.clock().now();
        let state = snapshot::read(source)?;
        let level = level::recorded(&state.key_values);
        let too_new = |reason| snapshot::unsupported(format!("the snapshot is not understood ({reason})"));
        self.levels.check(level).map_err(too_new)?;
        self.levels.raise(level);
        let touch = Touch {
            index: applied.position.index,
            stamp: state.stamp,
        };
        self.hybrid.observe(state.stamp);
        let changed = {
            let mut writer = self.writer.lock();
            let changed = self.publish(&writer.state, &state);
            self.publish_keys(&state, KeysChanged::All);
            writer.hashes = HashHistory::starting_at(applied.position.index, state.hash());
            writer.state = state;
            writer.applied = Some(applied);
            writer.dirty.mark_everything();
            changed
        };
        let visible = self.hybrid.clock().now();
        for service in &changed {
            self.notify(service, touch, received, visible);
        }
        self.changes.state_replaced();
        Ok(())
    }
}

struct FrozenStore {
    state: ReplicatedState,
    applied: Option<Applied>,
}

impl Frozen for FrozenStore {
    fn applied(&self) -> Option<Applied> {
        self.applied.clone()
    }

    fn write_to(self: Box<Self>, sink: &mut dyn io::Write) -> io::Result<()> {
        snapshot::write(&self.state, sink)
    }
}
