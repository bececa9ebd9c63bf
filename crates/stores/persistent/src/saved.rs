//! Snapshots that operators save. A saved state has the format of [`snapshot`], compressed with gzip.

use crate::configs::NUMBERS;
use crate::record::DecodeError;
use crate::snapshot::Item;
use crate::state::ReplicatedState;
use crate::state_hash::{self, Sum};
use crate::{IMPORTS, KeyValues, Persistent, level, snapshot, unfinished};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use muster_model::Stamp;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read};

/// The largest decompressed state that is read, in bytes. Enough for ten million instances.
const STATE_BYTES_MAX: u64 = 4 << 30;
/// The start of the keys of access control.
pub(crate) const ACCOUNTS: &str = "auth/";
const TOKEN_KEYS: &str = "auth/key/";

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
    /// See [`KeyValues::keys_revision`].
    pub keys_revision: u64,
}

impl SavedState {
    pub(crate) fn of(mut state: ReplicatedState) -> Self {
        // The level belongs to the cluster that the state comes from, not to the one that it is restored into.
        state.key_values.remove(level::KEY);
        // So do the numbers that it has used up, its imports and restores, and a link with Nacos. A second cluster with the same link would
        // write its configurations to Nacos, too. Other sites must notice that a rebuilt cluster is a new one.
        let own = [NUMBERS, IMPORTS, unfinished::RESTORES, "link/", "site/"]
            .into_iter()
            .flat_map(|start| state.key_values.starting_with(start));
        for key in own.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            state.key_values.remove(&key);
        }
        Self(state)
    }

    /// Reads a saved state and checks it completely. A state that a diverged member has kept aside is not compressed.
    ///
    /// # Errors
    /// It is damaged, incomplete or of a later version.
    pub fn read(bytes: &[u8]) -> io::Result<Self> {
        Self::read_from(bytes)
    }

    /// As [`SavedState::read`], without holding the bytes in memory.
    ///
    /// # Errors
    /// Also those of `input`.
    pub fn read_from(input: impl BufRead) -> io::Result<Self> {
        read_decompressed(input, snapshot::read).map(Self::of)
    }

    /// Decodes what [`SavedState::write`] has returned, and gives its [hash](SavedState::hash) and its summary. It holds only one service
    /// or record at a time, where [`SavedState::read`] needs the memory of the whole state.
    ///
    /// # Errors
    /// It is damaged, incomplete or of a later version.
    pub fn verify(bytes: &[u8]) -> io::Result<(u64, Summary)> {
        let (mut hash, mut services, mut instances, mut records) = (Sum::default(), 0, 0, BTreeMap::new());
        let mut keys_revision = 0;
        let mut count = |_: &mut ReplicatedState, item: Item| -> Result<(), DecodeError> {
            match item {
                Item::Service(key, service) => {
                    hash += service.hash(&key);
                    services += 1;
                    instances += service.instances.len() as u64;
                }
                Item::KeyValue(key, held) => {
                    hash += state_hash::of_key_value(&key, &held.value, held.revision);
                    *records.entry(kind_of(&key)).or_default() += 1;
                    if key.starts_with(TOKEN_KEYS) {
                        keys_revision = held.revision.max(keys_revision);
                    }
                }
            }
            Ok(())
        };
        let rest = read_decompressed(bytes, |source| snapshot::read_items(source, &mut count))?;
        let summary = Summary {
            stamp: rest.stamp,
            services,
            instances,
            switches: rest.switches.len(),
            records,
            keys_revision,
        };
        Ok((hash.0.wrapping_add(rest.hash()), summary))
    }

    /// Whether `bytes` begin as a saved state.
    pub fn is_format_of(bytes: &[u8]) -> bool {
        let mut start = [0; snapshot::MAGIC.len()];
        bytes.starts_with(snapshot::MAGIC)
            || GzDecoder::new(bytes).read_exact(&mut start).is_ok() && start == *snapshot::MAGIC
    }

    /// Returns a hash of all that a restore writes.
    pub fn hash(&self) -> u64 {
        self.0.hash()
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
        self.0.key_values.starting_with(ACCOUNTS).next().is_some()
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
            keys_revision: self.0.key_values.keys_revision(),
        }
    }
}

fn read_decompressed<T>(mut input: impl BufRead, read: impl FnOnce(&mut dyn Read) -> io::Result<T>) -> io::Result<T> {
    if input.fill_buf()?.starts_with(snapshot::MAGIC) {
        return read(&mut input);
    }
    read(&mut BufReader::new(GzDecoder::new(input).take(STATE_BYTES_MAX)))
}

fn kind_of(key: &str) -> String {
    let parts = if key.starts_with(ACCOUNTS) { 2 } else { 1 };
    key.split('/').take(parts).collect::<Vec<_>>().join("/")
}

impl KeyValues {
    /// The revision of the newest key that signs tokens, or 0.
    pub fn keys_revision(&self) -> u64 {
        let keys = self.starting_with(TOKEN_KEYS);
        keys.map(|(_, held)| held.revision).max().unwrap_or(0)
    }
}

impl Persistent {
    /// Returns the state of this member. It contains everything up to one position of the log.
    pub fn saved(&self) -> SavedState {
        SavedState::of(self.store().state())
    }

    /// Returns the numbers of stored services and of persistent instances.
    pub fn services_and_instances(&self) -> (u64, u64) {
        let state = self.store().state();
        (state.services_count(), state.instances_count())
    }
}
