//! Checkpoints of the state in a table, which is sled outside of tests. A checkpoint writes what has changed since the last
//! one. This happens outside of the apply path.
//!
//! ```text
//! s namespace 0 group 0 name               -> service without instances
//! i namespace 0 group 0 name 0 host 0 port -> instance
//! r number                                 -> block of remembered answers
//! w                                        -> switches
//! k key                                    -> value of the key-value table
//! seal                                     -> position, note, and how much of everything there is
//! ```
//! Names contain no control characters, so a zero byte can separate them.

use crate::PersistentService;
use crate::dirty::DirtySet;
use crate::key_values::{KeyValue, KeyValueRecord, KeyValues};
use crate::metrics;
use crate::proto::SealRecord;
use crate::record::{DecodeError, InstanceRecord, ServiceKeyRecord, ServiceRecord, SwitchesRecord};
use crate::snapshot::{head_record, service_of};
use crate::state::ReplicatedState;
use crate::store::{CheckpointWork, Store};
use crate::window::{BLOCK, CAPACITY, Window};
use muster_consensus::Applied;
use muster_model::{Instance, InstanceKey, ServiceKey, Stamp};
use muster_storage::{NO_CHECKPOINT, Position, StateTable, TableChanges, TableConfig, TableError, TableRecord, Tables};
use prost::Message;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const SEAL_VERSION: u32 = 1;

/// A checkpoint with more bytes is written in parts. After a crash between them, the state comes from the snapshot and the log.
const PART_BYTES: usize = 2 << 20;

/// sled's file keeps growing while keys come and go. So a table is compacted when it has grown by half of the size that it had when it
/// was new, and by at least this.
const GROWTH_BYTES_MIN: u64 = 32 << 20;
/// After a start, the size of a new table is estimated as this factor times the bytes of its records.
const OVERHEAD_FACTOR: u64 = 2;

/// After this time without a checkpoint, the table frees its memory. So rare writes open it again at most this often.
const REST_AFTER: Duration = Duration::from_secs(60);

/// Writes checkpoints.
pub(crate) struct Checkpointer {
    tables: Arc<dyn Tables>,
    config: TableConfig,
    /// `None` while a checkpoint is written, and after one has failed. The content of the disk is unknown then, and the next
    /// checkpoint starts with an empty table.
    table: Option<Box<dyn StateTable>>,
    last: Option<Applied>,
    /// The size of the table on the disk when it was new.
    compact_bytes: u64,
    /// The begin of the last checkpoint. `None` if the table has rested since.
    used_at: Option<Instant>,
}

/// A checkpoint that has to be written. Dropping it makes the checkpoint fail.
pub(crate) struct Checkpoint {
    work: CheckpointWork,
    table: Option<Box<dyn StateTable>>,
}

impl Checkpointer {
    /// Opens the table and loads the state. A damaged table is moved aside and counted, and the state is empty.
    pub(crate) fn open(tables: Arc<dyn Tables>, config: TableConfig) -> Result<(Self, ReplicatedState), TableError> {
        let loaded = match load(&*tables, &config) {
            Err(TableError::Damaged { path, reason }) => {
                metrics::REBUILT.inc();
                tracing::error!(path = %path.display(), reason, "the checkpoint is damaged and was moved aside; the state is rebuilt from the raft snapshot and log");
                LoadedCheckpoint::empty(tables.start_over(&config)?)
            }
            loaded => loaded?,
        };
        let checkpointer = Self {
            tables,
            config,
            table: Some(loaded.table),
            last: loaded.applied,
            compact_bytes: loaded.record_bytes * OVERHEAD_FACTOR,
            used_at: None,
        };
        Ok((checkpointer, loaded.state))
    }

    /// Returns the log position of the last checkpoint.
    pub(crate) fn last(&self) -> Option<&Applied> {
        self.last.as_ref()
    }

    /// Takes what has changed since the last checkpoint. Returns `None` if nothing has. No write is applied meanwhile, so this
    /// must be fast.
    pub(crate) fn begin(&mut self, store: &Store) -> Option<Checkpoint> {
        let work = store.take_checkpoint_work(self.last.as_ref())?;
        self.last = None;
        self.used_at = Some(Instant::now());
        Some(Checkpoint {
            work,
            table: self.table.take(),
        })
    }

    /// Writes and syncs a checkpoint. Blocks on the disk.
    ///
    /// After an error the table is not used any more: a later sync can succeed although the bytes of the failed one are lost.
    pub(crate) fn write(&mut self, checkpoint: Checkpoint) -> Result<(), TableError> {
        let timer = metrics::CHECKPOINT_SECONDS.start_timer();
        let Checkpoint { work, table } = checkpoint;
        match self.write_to(table, &work) {
            Ok(table) => {
                timer.observe_duration();
                metrics::DISK_BYTES.set(table.disk_bytes() as i64);
                self.table = Some(table);
                self.last = Some(work.applied);
                Ok(())
            }
            Err(error) => {
                timer.stop_and_discard();
                metrics::CHECKPOINT_FAILURES.inc();
                Err(error)
            }
        }
    }

    pub(crate) fn is_rest_due(&self) -> bool {
        self.used_at.is_some_and(|at| at.elapsed() >= REST_AFTER)
    }

    /// Frees the memory of the table. Blocks on the disk. An error has the effect of a failed checkpoint.
    pub(crate) fn rest(&mut self) -> Result<(), TableError> {
        self.used_at = None;
        let Some(mut table) = self.table.take() else {
            return Ok(());
        };
        let last = self.last.take();
        table.rest().inspect_err(|_| metrics::CHECKPOINT_FAILURES.inc())?;
        (self.table, self.last) = (Some(table), last);
        Ok(())
    }

    fn write_to(
        &mut self,
        table: Option<Box<dyn StateTable>>,
        work: &CheckpointWork,
    ) -> Result<Box<dyn StateTable>, TableError> {
        let seal = seal(&work.state, &work.applied);
        let bytes_max = self.compact_bytes + (self.compact_bytes / 2).max(GROWTH_BYTES_MIN);
        let (mut table, fresh) = match table {
            // The old table goes first, because a second copy could fill the disk. After a crash before the new one is complete, the
            // state comes from the snapshot and the log.
            Some(table) if table.disk_bytes() > bytes_max => {
                drop(table);
                (self.tables.discard(&self.config)?, true)
            }
            Some(table) => (table, false),
            // The last checkpoint has failed, usually for lack of space. That is no damage whose files an operator would need.
            None => (self.tables.discard(&self.config)?, true),
        };
        if fresh || work.dirty.everything {
            table.replace(&mut everything(&work.state), &seal)?;
        } else {
            write_changes(&mut *table, work, &seal)?;
        }
        if fresh {
            self.compact_bytes = table.disk_bytes();
        }
        Ok(table)
    }
}

struct LoadedCheckpoint {
    table: Box<dyn StateTable>,
    state: ReplicatedState,
    applied: Option<Applied>,
    record_bytes: u64,
}

impl LoadedCheckpoint {
    fn empty(table: Box<dyn StateTable>) -> Self {
        Self {
            table,
            state: ReplicatedState::default(),
            applied: None,
            record_bytes: 0,
        }
    }
}

/// Returns the position of the checkpoint, after reading all of it.
pub(crate) fn position(tables: &dyn Tables, config: &TableConfig) -> Result<Option<Position>, TableError> {
    Ok(load(tables, config)?.applied.map(|applied| applied.position))
}

fn load(tables: &dyn Tables, config: &TableConfig) -> Result<LoadedCheckpoint, TableError> {
    let mut table = tables.open(config)?;
    let (mut loading, mut record_bytes) = (Loading::default(), 0);
    let seal = table.load(&mut |key, value| {
        record_bytes += (key.len() + value.len()) as u64;
        loading.add(key, value).map_err(|error| error.0)
    })?;
    let Some(seal) = seal else {
        return Ok(LoadedCheckpoint::empty(table));
    };
    let (state, applied) = loading.finish(&seal).map_err(|error| TableError::Damaged {
        path: config.dir.clone(),
        reason: error.0,
    })?;
    Ok(LoadedCheckpoint {
        table,
        state,
        applied: Some(applied),
        record_bytes,
    })
}

fn service_key(tag: u8, key: &ServiceKey) -> Vec<u8> {
    let mut bytes = vec![tag];
    bytes.extend_from_slice(key.namespace().as_str().as_bytes());
    bytes.push(0);
    bytes.extend_from_slice(key.group().as_str().as_bytes());
    bytes.push(0);
    bytes.extend_from_slice(key.name().as_str().as_bytes());
    bytes
}

fn instance_key(service: &ServiceKey, key: &InstanceKey) -> Vec<u8> {
    let mut bytes = service_key(b'i', service);
    bytes.push(0);
    bytes.extend_from_slice(key.host.as_str().as_bytes());
    bytes.push(0);
    bytes.extend_from_slice(&key.port.to_be_bytes());
    bytes
}

fn head(key: &ServiceKey, service: &PersistentService) -> TableRecord {
    (service_key(b's', key), head_record(service).encode_to_vec())
}

fn instance(service: &ServiceKey, instance: &Instance) -> TableRecord {
    let value = InstanceRecord::from(instance).encode_to_vec();
    (instance_key(service, &instance.key), value)
}

fn switches(state: &ReplicatedState) -> TableRecord {
    let values = (*state.switches).clone();
    (vec![b'w'], SwitchesRecord { values }.encode_to_vec())
}

fn key_value_key(key: &str) -> Vec<u8> {
    [b"k", key.as_bytes()].concat()
}

fn key_value(key: &str, value: &KeyValue) -> TableRecord {
    (key_value_key(key), KeyValueRecord::new(key, value).encode_to_vec())
}

fn answers(state: &ReplicatedState, block: u64) -> TableRecord {
    (vec![b'r', block as u8], state.window.encode_block(block))
}

/// Returns the key of each changed record with its new value, or `None` if it is gone. A record is encoded when it is taken.
fn changes(state: &ReplicatedState, dirty: &DirtySet) -> impl Iterator<Item = (Vec<u8>, Option<Vec<u8>>)> {
    let put = |(key, value): TableRecord| (key, Some(value));
    let heads = dirty.heads.iter().map(move |key| match state.service(key) {
        Some(service) => put(head(key, service)),
        None => (service_key(b's', key), None),
    });
    let instances = dirty.instances.iter().map(move |(service, key)| {
        match state.service(service).and_then(|it| it.instances.get(key)) {
            Some(held) => put(instance(service, held)),
            None => (instance_key(service, key), None),
        }
    });
    // In the order of the table, so that each of its pages is loaded once.
    let mut keys: Vec<_> = dirty.keys.iter().collect();
    keys.sort_unstable_by_key(|key| (key.len(), *key));
    let key_values = keys.into_iter().map(move |key| match state.key_values.get(key) {
        Some(value) => put(key_value(key, value)),
        None => (key_value_key(key), None),
    });
    let blocks = state.window.blocks_since(dirty.answers_from);
    heads
        .chain(instances)
        .chain(dirty.switches.then(|| put(switches(state))))
        .chain(key_values)
        .chain(blocks.map(move |block| put(answers(state, block))))
}

/// Writes the changes in parts, so that there is never a second copy of all of them in memory.
fn write_changes(table: &mut dyn StateTable, work: &CheckpointWork, seal: &[u8]) -> Result<(), TableError> {
    let (mut part, mut bytes) = (TableChanges::default(), 0);
    for (key, value) in changes(&work.state, &work.dirty) {
        if bytes >= PART_BYTES {
            table.checkpoint(&std::mem::take(&mut part), NO_CHECKPOINT)?;
            bytes = 0;
        }
        bytes += key.len() + value.as_ref().map_or(0, Vec::len);
        match value {
            Some(value) => part.put.push((key, value)),
            None => part.remove.push(key),
        }
    }
    table.checkpoint(&part, seal)
}

pub(crate) fn everything(state: &ReplicatedState) -> impl Iterator<Item = TableRecord> {
    let services = state.services().flat_map(|(key, service)| {
        let instances = service.instances.values().map(move |it| instance(key, it));
        std::iter::once(head(key, service)).chain(instances)
    });
    let blocks = (0..CAPACITY / BLOCK).map(|block| answers(state, block));
    let key_values = state.key_values.starting_with("");
    services
        .chain(std::iter::once(switches(state)))
        .chain(key_values.map(|(key, value)| key_value(key, value)))
        .chain(blocks)
}

pub(crate) fn seal(state: &ReplicatedState, applied: &Applied) -> Vec<u8> {
    let record = SealRecord {
        version: SEAL_VERSION,
        term: applied.position.term,
        leader: applied.position.leader,
        index: applied.position.index,
        note: applied.note.clone(),
        stamp: state.stamp.0,
        services: state.services_count(),
        instances: state.instances_count(),
        switches: state.switches.len() as u64,
        answers_ever: state.window.next(),
        key_values: state.key_values.len() as u64,
    };
    record.encode_to_vec()
}

/// The records that have been read from the table. An instance may come before its service.
#[derive(Default)]
pub(crate) struct Loading {
    heads: HashMap<ServiceKey, PersistentService>,
    instances: HashMap<ServiceKey, Vec<Arc<Instance>>>,
    switches: SwitchesRecord,
    key_values: KeyValues,
    answers: Vec<Vec<u8>>,
}

impl Loading {
    pub(crate) fn add(&mut self, key: &[u8], value: Vec<u8>) -> Result<(), DecodeError> {
        let wrong = |error| DecodeError::of("record", error);
        match key.split_first() {
            Some((b's', rest)) => {
                let service = service_of(ServiceRecord::decode(value.as_slice()).map_err(wrong)?)?;
                self.heads.insert(parse_service_key(rest)?.0, service);
            }
            Some((b'i', rest)) => {
                let record = InstanceRecord::decode(value.as_slice()).map_err(wrong)?;
                let (service, _) = parse_service_key(rest)?;
                let instance = Instance::try_from(record)?;
                self.instances.entry(service).or_default().push(Arc::new(instance));
            }
            Some((b'w', [])) => self.switches = SwitchesRecord::decode(value.as_slice()).map_err(wrong)?,
            Some((b'k', _)) => {
                let record = KeyValueRecord::decode(value.as_slice()).map_err(wrong)?;
                let (key, value) = record.into_pair();
                self.key_values.insert(key, value);
            }
            Some((b'r', [_])) => self.answers.push(value),
            _ => return Err(DecodeError("a record of an unknown kind".to_owned())),
        }
        Ok(())
    }

    pub(crate) fn finish(mut self, seal: &[u8]) -> Result<(ReplicatedState, Applied), DecodeError> {
        let seal = SealRecord::decode(seal).map_err(|error| DecodeError::of("seal", error))?;
        if seal.version != SEAL_VERSION {
            let version = seal.version;
            return Err(DecodeError(format!(
                "checkpoint version {version}, this node knows {SEAL_VERSION}"
            )));
        }
        for (key, instances) in self.instances {
            let service = self
                .heads
                .get_mut(&key)
                .ok_or_else(|| DecodeError(format!("no record of service {key}")))?;
            service.instances.extend(instances);
        }
        let answers = self.answers.iter().map(Vec::as_slice);
        let mut state = ReplicatedState::default();
        state.switches = Arc::new(self.switches.values);
        state.key_values = self.key_values;
        state.window = Arc::new(Window::decode(answers, seal.answers_ever)?);
        state.stamp = Stamp(seal.stamp);
        for (key, service) in self.heads {
            state.insert(key, service);
        }
        let found = (
            state.services_count(),
            state.instances_count(),
            state.switches.len() as u64,
            state.key_values.len() as u64,
        );
        let expected = (seal.services, seal.instances, seal.switches, seal.key_values);
        if found != expected {
            return Err(DecodeError(format!(
                "services, instances, switches and keys are {found:?} instead of {expected:?}"
            )));
        }
        let position = Position {
            term: seal.term,
            leader: seal.leader,
            index: seal.index,
        };
        Ok((
            state,
            Applied {
                position,
                note: seal.note,
            },
        ))
    }
}

/// Parses the service key at the start of a record's key. Also returns the bytes after it.
fn parse_service_key(bytes: &[u8]) -> Result<(ServiceKey, &[u8]), DecodeError> {
    let mut parts = bytes.splitn(4, |byte| *byte == 0);
    let mut text = || {
        let part = parts.next().unwrap_or_default();
        String::from_utf8(part.to_vec()).map_err(|error| DecodeError::of("record key", error))
    };
    let record = ServiceKeyRecord {
        namespace: text()?,
        group: text()?,
        name: text()?,
    };
    Ok((record.try_into()?, parts.next().unwrap_or_default()))
}
