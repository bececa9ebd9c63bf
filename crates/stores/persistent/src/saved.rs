//! Snapshots that operators save. A saved state has the format of [`snapshot`], compressed with gzip.

use crate::configs::NUMBERS;
use crate::state::ReplicatedState;
use crate::{Persistent, level, snapshot, unfinished};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use muster_consensus::Level;
use muster_model::Stamp;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read};

/// The largest decompressed state that is read, in bytes. Enough for ten million instances.
const STATE_BYTES_MAX: u64 = 4 << 30;
/// The start of the keys of access control.
pub(crate) const ACCOUNTS: &str = "auth/";

/// The replicated state at one position of the log: services, persistent instances, switches, and the records of other crates,
/// such as users and configurations.
#[derive(Clone)]
pub struct SavedState(
    pub(crate) ReplicatedState,
    /// See [`SavedState::needing`].
    pub(crate) Level,
);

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
    pub(crate) fn of(mut state: ReplicatedState) -> Self {
        // The level belongs to the cluster that the state comes from, not to the one that it is restored into.
        state.key_values.remove(level::KEY);
        // So do the numbers that it has used up, its restores, and a link with Nacos. A second cluster with the same link would write its
        // configurations to Nacos, too. Other sites must notice that a rebuilt cluster is a new one.
        let own = [NUMBERS, unfinished::RESTORES, "link/", "site/"]
            .into_iter()
            .flat_map(|start| state.key_values.starting_with(start));
        for key in own.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            state.key_values.remove(&key);
        }
        Self(state, Level::FIRST)
    }

    /// Lets a restore require `level`. The crate that owns a record knows which members would misread its value.
    #[must_use]
    pub fn needing(self, level: Level) -> Self {
        Self(self.0, self.1.max(level))
    }

    /// Returns the values of the records whose keys start with `prefix`.
    pub fn values<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a [u8]> {
        self.0.key_values.starting_with(prefix).map(|(_, held)| &*held.value)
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
    pub fn read_from(mut input: impl BufRead) -> io::Result<Self> {
        if input.fill_buf()?.starts_with(snapshot::MAGIC) {
            return snapshot::read(&mut input).map(Self::of);
        }
        let decompressed = GzDecoder::new(input).take(STATE_BYTES_MAX);
        snapshot::read(&mut BufReader::new(decompressed)).map(Self::of)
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

    /// Returns the numbers of stored services and of persistent instances.
    pub fn services_and_instances(&self) -> (u64, u64) {
        (self.0.services_count(), self.0.instances_count())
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
    let parts = if key.starts_with(ACCOUNTS) { 2 } else { 1 };
    key.split('/').take(parts).collect::<Vec<_>>().join("/")
}

impl Persistent {
    /// Returns the state of this member. It contains everything up to one position of the log.
    pub fn saved(&self) -> SavedState {
        SavedState::of(self.store().state())
    }
}
