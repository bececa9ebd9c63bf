//! [`StateTable`] on the faulty disk.

use super::disk::FaultyDisk;
use super::kept_table::{Damage, KeptTable};
use crate::tables::{StateTable, TableChanges, TableConfig, TableError, TableRecord, Tables, VisitRecord};
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// An open table.
struct FaultyTable {
    disk: FaultyDisk,
    dir: PathBuf,
}

impl FaultyTable {
    fn io_error(&self, source: io::Error) -> TableError {
        TableError::Io {
            path: self.dir.clone(),
            source,
        }
    }

    fn damaged(&self, reason: &str) -> TableError {
        TableError::Damaged {
            path: self.dir.clone(),
            reason: reason.to_owned(),
        }
    }

    /// Adds a checkpoint: the newest one with `change` applied, under a new seal.
    fn add(&self, seal: &[u8], change: impl Fn(&mut BTreeMap<Vec<u8>, Vec<u8>>)) -> Result<(), TableError> {
        let added = self.disk.change_at_once(|state| {
            state.note_sync()?;
            let Some(table) = state.tables.get_mut(&self.dir) else {
                return Err(io::ErrorKind::NotFound.into());
            };
            let mut next = table.newest().cloned().unwrap_or_default();
            next.seal = seal.to_vec();
            change(Arc::make_mut(&mut next.records));
            table.add(next);
            Ok(())
        });
        added.map_err(|source| self.io_error(source))
    }
}

impl StateTable for FaultyTable {
    fn load(&mut self, visit: &mut VisitRecord<'_>) -> Result<Option<Vec<u8>>, TableError> {
        let (newest, damage) = {
            let state = self.disk.live().map_err(|source| self.io_error(source))?;
            let table = state.tables.get(&self.dir);
            (
                table.and_then(|table| table.newest().cloned()),
                table.and_then(|table| table.damage),
            )
        };
        let Some(newest) = newest else { return Ok(None) };
        for (number, (key, value)) in newest.records.iter().enumerate() {
            if matches!(damage, Some(Damage::Load(at)) if at == number) {
                return Err(self.damaged("a record's checksum is wrong"));
            }
            visit(key, value.clone()).map_err(|reason| self.damaged(&reason))?;
        }
        match damage {
            Some(_) => Err(self.damaged("the last record is incomplete")),
            None => Ok(Some(newest.seal)),
        }
    }

    fn checkpoint(&mut self, changes: &TableChanges, seal: &[u8]) -> Result<(), TableError> {
        self.add(seal, |records| {
            records.extend(changes.put.iter().cloned());
            changes.remove.iter().for_each(|key| drop(records.remove(key)));
        })
    }

    fn replace(&mut self, records: &mut dyn Iterator<Item = TableRecord>, seal: &[u8]) -> Result<(), TableError> {
        let all: BTreeMap<_, _> = records.collect();
        self.add(seal, |records| records.clone_from(&all))
    }

    fn rest(&mut self) -> Result<(), TableError> {
        Ok(())
    }

    fn disk_bytes(&self) -> u64 {
        let Ok(state) = self.disk.live() else { return 0 };
        let newest = state.tables.get(&self.dir).and_then(KeptTable::newest);
        newest.map_or(0, |newest| {
            let bytes = newest.records.iter().map(|(key, value)| key.len() + value.len());
            bytes.sum::<usize>() as u64
        })
    }
}

impl Drop for FaultyTable {
    fn drop(&mut self) {
        if let Ok(mut state) = self.disk.live()
            && let Some(table) = state.tables.get_mut(&self.dir)
        {
            table.is_open = false;
        }
    }
}

impl FaultyDisk {
    /// Opens the table in `config.dir` after `prepare` has changed it.
    fn open_table(
        &self,
        config: &TableConfig,
        prepare: impl Fn(&mut KeptTable),
    ) -> Result<Box<dyn StateTable>, TableError> {
        let path = config.dir.clone();
        let opened = self.change_at_once(|state| {
            let table = state.tables.entry(path.clone()).or_default();
            if table.is_open {
                return Ok(Err(TableError::InUse { path: path.clone() }));
            }
            prepare(table);
            table.forget_incomplete();
            if let Some(Damage::Open) = table.damage {
                let reason = "the seal's checksum is wrong".to_owned();
                return Ok(Err(TableError::Damaged {
                    path: path.clone(),
                    reason,
                }));
            }
            table.is_open = true;
            Ok(Ok(()))
        });
        match opened {
            Ok(opened) => opened?,
            Err(source) => return Err(TableError::Io { path, source }),
        }
        Ok(Box::new(FaultyTable {
            disk: self.clone(),
            dir: path,
        }))
    }
}

impl Tables for FaultyDisk {
    fn open(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        self.open_table(config, |_| {})
    }

    fn recreate(
        &self,
        config: &TableConfig,
        records: &mut dyn Iterator<Item = TableRecord>,
        seal: &[u8],
    ) -> Result<(), TableError> {
        self.start_over(config)?.replace(records, seal)
    }

    fn start_over(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        self.discard(config)
    }

    fn discard(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError> {
        self.open_table(config, |table| *table = KeptTable::default())
    }
}
