//! The replicated state, which the crate above implements.

use crate::level::Level;
use bytes::Bytes;
use muster_storage::Position;
use std::io;

/// The last entry that a state contains.
///
/// `note` is data that this crate stores with the state: the membership of the group. The state machine does not
/// interpret it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Applied {
    pub position: Position,
    pub note: Bytes,
}

/// One committed command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    pub index: u64,
    pub command: Bytes,
}

/// The replicated state.
///
/// One caller at a time calls `apply` or `restore`. Others may call `applied` and `freeze` at the same time.
///
/// Applying must be deterministic: the same entries lead to the same state and the same responses, on every member and
/// after every restart. An `Err` means that the state machine cannot continue, and stops the node. The kind
/// [`io::ErrorKind::Unsupported`] says that only a newer binary understands the entry or the snapshot.
pub trait StateMachine: Send + Sync + 'static {
    /// Returns the last applied entry; `None` for the empty state. After a start this is what the disk holds.
    fn applied(&self) -> Option<Applied>;

    /// Applies committed commands in order, and returns one response for each. Afterwards the state is at `applied`.
    /// `entries` is empty if only the position or the note changes.
    ///
    /// # Errors
    /// The state machine cannot continue. A command that cannot be carried out is not an error: the response says so.
    fn apply(&self, entries: Vec<Entry>, applied: Applied) -> io::Result<Vec<Bytes>>;

    /// Whether `apply` takes about a millisecond at most for these entries, and waits for no disk. They are then applied on Raft's own
    /// thread, which also sends the heartbeats. On a busy machine, the switches to another thread and back would take longer.
    fn is_quick(&self, entries: &[Entry]) -> bool;

    /// Returns a hash of the state as it was after the entry at `index`; `None` if that is not known. Equal states have equal
    /// hashes, on every member and in every version. See [`HashHistory`](crate::HashHistory).
    fn hash_at(&self, index: u64) -> Option<u64>;

    /// Returns the level that a binary must know to use this state. Must be fast.
    fn level(&self) -> Level;

    /// Returns the highest level that this state machine knows.
    fn known_level(&self) -> Level;

    /// Returns the id of the cluster, if the state records one. Must be fast.
    fn cluster_id(&self) -> Option<u64>;

    /// Returns a consistent view of the current state, which another thread writes later. Must be fast.
    fn freeze(&self) -> Box<dyn Frozen>;

    /// Replaces the state by one that [`Frozen::write_to`] has written.
    ///
    /// # Errors
    /// The source is not valid. The state is unchanged then.
    fn restore(&self, source: &mut dyn io::Read, applied: Applied) -> io::Result<()>;
}

/// A view of the state at one position.
pub trait Frozen: Send {
    /// Returns the last applied entry of this view; `None` for the empty state.
    fn applied(&self) -> Option<Applied>;

    /// Writes the state. The first bytes must name the version of the format.
    ///
    /// # Errors
    /// Errors of the sink.
    fn write_to(self: Box<Self>, sink: &mut dyn io::Write) -> io::Result<()>;
}
