//! Encrypts the values and the seal of a checkpoint. The keys of its records stay plain, and are the context of their values.

use crate::cipher::{Decryptor, Encryptor, HEADER_BYTES, Header, Keys};
use crate::tables::{
    NO_CHECKPOINT, StateTable, TableChanges, TableConfig, TableError, TableRecord, Tables, VisitRecord,
};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The context of the seal. No record has an empty key.
const SEAL: &[u8] = b"";
/// The most derived keys that are kept while a table is loaded.
const DECRYPTORS_MAX: usize = 1_024;

pub(super) struct EncryptedTables {
    pub(super) tables: Arc<dyn Tables>,
    pub(super) keys: Keys,
}

impl EncryptedTables {
    fn around(&self, table: Box<dyn StateTable>, config: &TableConfig) -> Box<dyn StateTable> {
        Box::new(EncryptedTable {
            table,
            keys: self.keys.clone(),
            dir: config.dir.clone(),
        })
    }
}

impl Tables for EncryptedTables {
    fn open(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(self.around(self.tables.open(config)?, config))
    }

    fn start_over(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(self.around(self.tables.start_over(config)?, config))
    }

    fn discard(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        Ok(self.around(self.tables.discard(config)?, config))
    }

    fn recreate(
        &self,
        config: &TableConfig,
        records: &mut dyn Iterator<Item = TableRecord>,
        seal: &[u8],
    ) -> Result<(), TableError> {
        let (mut writer, seal) = Writer::new(&self.keys, &config.dir, seal)?;
        self.tables
            .recreate(config, &mut records.map(|it| writer.record(&it)), &seal)
    }
}

/// Encrypts one checkpoint. Each has its own salt, so that the data under one key does not grow while a node runs.
struct Writer(Option<Encryptor>);

impl Writer {
    /// Also returns the seal to store.
    fn new(keys: &Keys, dir: &Path, seal: &[u8]) -> Result<(Self, Vec<u8>), TableError> {
        let mut writer = Self(keys.encryptor().map_err(|error| failed(dir, error))?);
        let seal = if seal == NO_CHECKPOINT {
            seal.to_vec()
        } else {
            writer.value(SEAL, seal)
        };
        Ok((writer, seal))
    }

    fn value(&mut self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        let Some(encryptor) = &mut self.0 else {
            return plain.to_vec();
        };
        let mut stored = encryptor.header();
        encryptor.record(context, plain, &mut stored);
        stored
    }

    fn record(&mut self, (key, value): &TableRecord) -> TableRecord {
        (key.clone(), self.value(key, value))
    }
}

fn failed(dir: &Path, source: io::Error) -> TableError {
    let path = dir.to_owned();
    match source.kind() {
        io::ErrorKind::InvalidData => TableError::Damaged {
            path,
            reason: source.to_string(),
        },
        _ => TableError::Io { path, source },
    }
}

struct EncryptedTable {
    table: Box<dyn StateTable>,
    keys: Keys,
    dir: PathBuf,
}

impl StateTable for EncryptedTable {
    fn load(&mut self, visit: &mut VisitRecord<'_>) -> Result<Option<Vec<u8>>, TableError> {
        let mut decryptors = HashMap::<Header, Decryptor>::new();
        let mut decrypt = |context: &[u8], stored: Vec<u8>| {
            let Some(header) = Header::decode(&stored) else {
                return Ok(stored);
            };
            if decryptors.len() == DECRYPTORS_MAX {
                decryptors.clear();
            }
            let decryptor = match decryptors.entry(header) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.keys.decryptor(&header)?),
            };
            decryptor.record(context, &stored[HEADER_BYTES..])
        };
        // The table takes each error of a visit for damage, which a missing key is not.
        let mut failure = None;
        let seal = self.table.load(&mut |key, stored| match decrypt(key, stored) {
            Ok(value) => visit(key, value),
            Err(error) => Err(failure.insert(error).to_string()),
        });
        let seal = match failure {
            Some(error) => Err(error),
            None => seal?.map(|seal| decrypt(SEAL, seal)).transpose(),
        };
        seal.map_err(|error| failed(&self.dir, error))
    }

    fn checkpoint(&mut self, changes: &TableChanges, seal: &[u8]) -> Result<(), TableError> {
        let (mut writer, seal) = Writer::new(&self.keys, &self.dir, seal)?;
        let encrypted = TableChanges {
            put: changes.put.iter().map(|it| writer.record(it)).collect(),
            remove: changes.remove.clone(),
        };
        self.table.checkpoint(&encrypted, &seal)
    }

    fn replace(&mut self, records: &mut dyn Iterator<Item = TableRecord>, seal: &[u8]) -> Result<(), TableError> {
        let (mut writer, seal) = Writer::new(&self.keys, &self.dir, seal)?;
        self.table.replace(&mut records.map(|it| writer.record(&it)), &seal)
    }

    fn rest(&mut self) -> Result<(), TableError> {
        self.table.rest()
    }

    fn disk_bytes(&self) -> u64 {
        self.table.disk_bytes()
    }
}
