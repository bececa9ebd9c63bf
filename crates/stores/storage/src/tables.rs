//! The interface of the checkpoint of the replicated state. Tests replace sled by a table that loses and damages
//! records.

use std::io;
use std::path::PathBuf;

/// Receives the key and the value of a record. Returns an error if the record is not valid.
pub type VisitRecord<'a> = dyn FnMut(&[u8], Vec<u8>) -> Result<(), String> + 'a;

/// A key of at most 3 KiB, and a value of at most 1 GiB.
pub type TableRecord = (Vec<u8>, Vec<u8>);

/// The records that a checkpoint changes.
#[derive(Debug, Default)]
pub struct TableChanges {
    pub put: Vec<TableRecord>,
    pub remove: Vec<Vec<u8>>,
}

/// The seal of each part of a checkpoint but the last.
pub const NO_CHECKPOINT: &[u8] = b"";

/// Where a table is stored, and how much memory it may use.
#[derive(Clone, Debug)]
pub struct TableConfig {
    pub dir: PathBuf,
    pub cache_bytes: u64,
}

/// Why a table cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TableError {
    /// Another process has opened the table. Nothing was changed.
    #[error("{path} is in use by another process")]
    InUse { path: PathBuf },
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    /// The content is not valid. [`Tables::start_over`] moves it aside.
    #[error("{path} is damaged: {reason}")]
    Damaged { path: PathBuf, reason: String },
}

/// A table of records with one *seal*: a value that the caller stores with each checkpoint, such as the position in the
/// log. All calls block on the disk, so async threads may not make them.
pub trait StateTable: Send + 'static {
    /// Passes every record to `visit`, ordered by key length and key, and returns the seal; `None` if the table is
    /// empty.
    ///
    /// # Errors
    /// [`TableError::Damaged`] among others, also if `visit` returns an error. Some records may have been visited then.
    fn load(&mut self, visit: &mut VisitRecord<'_>) -> Result<Option<Vec<u8>>, TableError>;

    /// Writes the changes together with the seal, and syncs. After a crash the table holds this checkpoint, an earlier one or,
    /// if there were many changes, none. It never holds a part of one.
    ///
    /// A large checkpoint can be written in parts. All but the last have the seal [`NO_CHECKPOINT`].
    ///
    /// # Errors
    /// [`TableError`]. The content of the disk is unknown then, and the caller must start over.
    fn checkpoint(&mut self, changes: &TableChanges, seal: &[u8]) -> Result<(), TableError>;

    /// Replaces all records and the seal. A crash before the end leaves the earlier ones.
    ///
    /// # Errors
    /// As [`StateTable::checkpoint`].
    fn replace(&mut self, records: &mut dyn Iterator<Item = TableRecord>, seal: &[u8]) -> Result<(), TableError>;

    /// Frees the memory that the table needs only for checkpoints. The next one then takes longer.
    ///
    /// # Errors
    /// As [`StateTable::checkpoint`].
    fn rest(&mut self) -> Result<(), TableError>;

    /// The size of the table on the disk in bytes, for the metrics.
    fn disk_bytes(&self) -> u64;
}

/// Opens tables: [`SledTables`](crate::SledTables) on a real disk, or [`FaultyDisk`](crate::testing::FaultyDisk).
pub trait Tables: Send + Sync + 'static {
    /// Opens the table, or creates an empty one.
    ///
    /// # Errors
    /// [`TableError`]. After `Damaged` the caller may call [`Tables::start_over`].
    fn open(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError>;

    /// Moves the table to `<dir>.damaged`, replaces what an earlier call moved there, and opens an empty table.
    fn start_over(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError>;

    /// Deletes a closed table, which frees its space, and opens an empty one. A crash leaves one of the two.
    fn discard(&self, config: &TableConfig) -> Result<Box<dyn StateTable>, TableError>;

    /// Replaces a closed table by a new one. Unlike [`StateTable::replace`], it leaves no byte of the old records in any file.
    fn recreate(
        &self,
        config: &TableConfig,
        records: &mut dyn Iterator<Item = TableRecord>,
        seal: &[u8],
    ) -> Result<(), TableError>;
}
