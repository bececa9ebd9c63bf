//! Snapshots that operators save, and how they are restored into a cluster.
//!
//! A saved state has the format of [`snapshot`], compressed with gzip. It is restored with ordinary commands, so the cluster
//! can have any number of members, and each of them writes the commands to its log.

use crate::command::Action;
use crate::key_values::{CONFIGS, GRAYS, HISTORY, KeyValue, KeyValueRecord, KeyValues, Transaction, Write};
use crate::proto::{ConfigRecord, ConfigRestore};
use crate::state::ReplicatedState;
use crate::{Persistent, PersistentService, Rejection, WriteError, level, snapshot};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use futures_util::future::join_all;
use muster_model::{ServiceKey, Stamp};
use prost::Message;
use std::collections::BTreeMap;
use std::io::{self, BufReader, Read};
use std::time::Instant;

/// The largest decompressed state that is read, in bytes. Enough for ten million instances.
const STATE_BYTES_MAX: u64 = 4 << 30;
/// Number of commands that wait for their answer at the same time.
const COMMANDS_AT_ONCE: usize = 512;
/// A transaction of this size gets no further value, in bytes.
const TRANSACTION_BYTES: usize = 256 * 1024;

/// The replicated state at one position of the log: services, persistent instances, switches, and the records of other crates,
/// such as users and configurations.
#[derive(Clone)]
pub struct SavedState(pub(crate) ReplicatedState);

/// What a saved state contains.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Summary {
    /// The time of the last change.
    pub stamp: Stamp,
    pub services: u64,
    pub instances: u64,
    pub switches: usize,
    /// The number of records of other crates, by the first part of their keys. For keys of access control, by the first two.
    pub records: BTreeMap<String, usize>,
}

impl SavedState {
    fn of(mut state: ReplicatedState) -> Self {
        // The level belongs to the cluster that the state comes from, not to the one that it is restored into.
        state.key_values.remove(level::KEY);
        // So does a link with Nacos. A second cluster with the same link would write its configurations to Nacos, too.
        let of_link = state.key_values.starting_with("link/").map(|(key, _)| key.clone());
        for key in of_link.collect::<Vec<_>>() {
            state.key_values.remove(&key);
        }
        Self(state)
    }

    /// Reads a saved state and checks it completely. A state that a diverged member has kept aside is not compressed.
    ///
    /// # Errors
    /// It is damaged, incomplete or of a later version.
    pub fn read(mut bytes: &[u8]) -> io::Result<Self> {
        if bytes.starts_with(snapshot::MAGIC) {
            return snapshot::read(&mut bytes).map(Self::of);
        }
        let decompressed = GzDecoder::new(bytes).take(STATE_BYTES_MAX);
        snapshot::read(&mut BufReader::new(decompressed)).map(Self::of)
    }

    /// Returns the bytes that [`SavedState::read`] reads.
    ///
    /// # Errors
    /// Only those of the compression.
    pub fn write(&self) -> io::Result<Vec<u8>> {
        let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
        snapshot::write(&self.0, &mut compressed)?;
        compressed.finish()
    }

    /// Whether it contains records of access control, such as the passwords of users and the keys that sign tokens.
    pub fn has_accounts(&self) -> bool {
        self.0.key_values.starting_with("auth/").next().is_some()
    }

    pub fn summary(&self) -> Summary {
        let mut records = BTreeMap::new();
        for (key, _) in self.0.key_values.starting_with("") {
            *records.entry(kind_of(key)).or_default() += 1;
        }
        Summary {
            stamp: self.0.stamp,
            services: self.0.services_count(),
            instances: self.0.instances_count(),
            switches: self.0.switches.len(),
            records,
        }
    }
}

fn kind_of(key: &str) -> String {
    let parts = if key.starts_with("auth/") { 2 } else { 1 };
    key.split('/').take(parts).collect::<Vec<_>>().join("/")
}

impl Persistent {
    /// Returns the state of this member. It contains everything up to one position of the log.
    pub fn saved(&self) -> SavedState {
        SavedState::of(self.store().state())
    }

    /// Writes everything that `saved` contains. Replaces what has the same name, and keeps everything else. After an error, a
    /// part of it may be written. The call can be repeated.
    ///
    /// # Errors
    /// [`WriteError`].
    pub async fn restore(&self, saved: &SavedState, deadline: Instant) -> Result<(), WriteError> {
        let SavedState(state) = saved;
        let services = state.sorted();
        let created = services.iter().filter(|(_, service)| service.created);
        let create = created.map(|(key, service)| {
            let settings = (*service.settings).clone();
            Action::CreateService((*key).clone(), settings)
        });
        self.write_all(create.collect(), deadline).await?;
        // Those that existed before still have their own settings.
        let settings = services.iter().flat_map(|(key, service)| settings_of(key, service));
        self.write_all(settings.collect(), deadline).await?;
        let instances = services.iter().flat_map(|(key, service)| {
            let instances = service.instances.values();
            instances.map(|instance| Action::Register((*key).clone(), (**instance).clone()))
        });
        self.write_all(instances.collect(), deadline).await?;
        let switches = state.switches.iter();
        let switches = switches.map(|(entry, value)| Action::SetSwitch(entry.clone(), Some(value.clone())));
        self.write_all(switches.collect(), deadline).await?;
        self.write_all(records(&state.key_values), deadline).await
    }

    /// Writes actions that do not depend on each other. It is not an error if a service already exists.
    async fn write_all(&self, actions: Vec<Action>, deadline: Instant) -> Result<(), WriteError> {
        let mut actions = actions.into_iter();
        while actions.len() > 0 {
            let batch = actions.by_ref().take(COMMANDS_AT_ONCE);
            let written: Vec<_> = batch.map(|action| self.write(action, deadline)).collect();
            for answer in join_all(written).await {
                match answer {
                    Ok(_) | Err(WriteError::Rejected(Rejection::ServiceExists(_))) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}

fn settings_of(key: &ServiceKey, service: &PersistentService) -> Vec<Action> {
    let update = Action::UpdateService {
        service: key.clone(),
        settings: (*service.settings).clone(),
        or_create: true,
    };
    let clusters = service.settings.clusters.iter();
    let clusters = clusters.map(|(name, settings)| Action::SetCluster(key.clone(), name.clone(), settings.clone()));
    std::iter::once(update).chain(clusters).collect()
}

/// Returns the commands that write a table. They need feature level 3 only for records of that level.
fn records(values: &KeyValues) -> Vec<Action> {
    let (third, second): (Vec<_>, Vec<_>) = values
        .starting_with("")
        .partition(|(key, value)| is_of_level_3(key, value));
    let transaction = |records: Vec<KeyValueRecord>| {
        let writes = records.into_iter().map(|record| Write {
            key: record.key,
            value: Some(record.value),
        });
        Action::Transact(Transaction {
            conditions: Vec::new(),
            writes: writes.collect(),
        })
    };
    let restore = |records| Action::RestoreConfigs(ConfigRestore { records });
    let transactions = batches(second).into_iter().map(transaction);
    transactions.chain(batches(third).into_iter().map(restore)).collect()
}

fn is_of_level_3(key: &str, stored: &KeyValue) -> bool {
    let is_numbered = || ConfigRecord::decode(stored.value.clone()).is_ok_and(|record| record.version > 0);
    key.starts_with(GRAYS) || key.starts_with(HISTORY) || (key.starts_with(CONFIGS) && is_numbered())
}

fn batches(records: Vec<(&std::sync::Arc<str>, &KeyValue)>) -> Vec<Vec<KeyValueRecord>> {
    let (mut batches, mut bytes) = (Vec::<Vec<_>>::new(), TRANSACTION_BYTES);
    for (key, value) in records {
        if bytes >= TRANSACTION_BYTES {
            batches.push(Vec::new());
            bytes = 0;
        }
        bytes += key.len() + value.value.len();
        if let Some(batch) = batches.last_mut() {
            batch.push(KeyValueRecord::new(key, value));
        }
    }
    batches
}
