//! What a member keeps on the disk: the Raft log and the vote, snapshots, and the replicated state in sled.
//!
//! | type | file below the data folder | content |
//! | --- | --- | --- |
//! | [`RaftLog`] | `raft/log/*.log` | entries, vote, truncations and purges as one stream of records |
//! | [`Doubt`] | `raft/log/synced`, `doubt` and `committed` | how far the log was synced, whether its end is lost, and a committed entry that it lacks |
//! | [`Snapshots`] | `raft/snapshots/*.snap` | the whole replicated state at one position of the log |
//! | [`Identity`] | `raft/identity`, `raft/grown` | the member and the cluster that this folder belongs to, and whether it has added a second voter |
//! | [`SledTables`] | `state/` | a checkpoint of the replicated state, so that a start replays only the newest entries |
//!
//! The log is the source of truth. A write is acknowledged only after a majority has synced its entry to the log. Many
//! writes share one sync: one thread writes and syncs everything that waits, and then reports it as done. The log
//! before a snapshot is deleted. A checkpoint may be lost at any time, because the snapshot and the log contain
//! everything that is in it.
//!
//! [`SledTables`] reaches the disk through [`Tables`], and the other types through [`Disk`]. `testing::FaultyDisk` implements both traits
//! for tests. It simulates the loss of unsynced data, partial writes, a full disk, failed syncs and power loss.
//!
//! With [`Keys`], a [`DataFolder`] encrypts all data that is written through these two traits.
//!
//! This crate does not depend on openraft. Positions, votes and entries are plain values of its own.

mod cipher;
mod data_folder;
mod disk;
mod encryption;
mod identity;
mod inspect;
mod log;
pub mod metrics;
mod random_id;
mod sled_table;
mod snapshots;
mod tables;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use cipher::{Fingerprint, Key, Keys};
pub use data_folder::prepare_data_folder;
pub use disk::{Disk, DiskFile, RealDisk, Space};
pub use encryption::{DataFolder, decrypt_file, is_encrypted_file};
pub use identity::{Identity, IdentityError};
pub use inspect::{DryRunDisk, inspect_log, inspect_snapshots};
pub use log::{Done, Doubt, LogConfig, LogEntry, LogError, LogState, OnFatal, Position, RaftLog, Reading, Sync, Vote};
pub use random_id::random_id;
pub use sled_table::SledTables;
pub use snapshots::{SnapshotFile, SnapshotMeta, SnapshotReader, SnapshotReceiver, SnapshotWriter, Snapshots};
pub use tables::{NO_CHECKPOINT, StateTable, TableChanges, TableConfig, TableError, TableRecord, Tables, VisitRecord};
