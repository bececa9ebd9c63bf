//! The values that the log stores.

use bytes::Bytes;

/// The position of an entry: its index, and the term and leader that wrote it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Position {
    pub term: u64,
    pub leader: u64,
    pub index: u64,
}

/// The vote of this member in a term. A later vote is greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Vote {
    pub term: u64,
    pub leader: u64,
    /// Whether a majority gave the same vote.
    pub committed: bool,
}

/// One entry of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogEntry {
    pub position: Position,
    /// The kind of the payload. The log does not interpret it.
    pub tag: u8,
    pub payload: Bytes,
}

/// What the log holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogState {
    /// The last entry that was purged because a snapshot contains it.
    pub purged: Option<Position>,
    /// The last entry; `purged` if the log is empty.
    pub last: Option<Position>,
    pub vote: Option<Vote>,
    /// A lower bound of the committed entries. It is not synced by itself.
    pub committed: Option<Position>,
}

impl LogState {
    /// Returns `true` if this log has never held an entry or a vote.
    pub fn is_pristine(&self) -> bool {
        self.last.is_none() && self.vote.is_none()
    }
}
