//! Identity and timestamps of a change to a service.

use crate::MemberId;
use std::fmt;
use std::time::Instant;

/// A timestamp of a hybrid logical clock (`runtime::HybridClock`): milliseconds of wall time in the upper 48 bits, a
/// counter in the lower 16. Each stamp that a node issues is greater than all stamps that it has issued or received
/// before.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Stamp(pub u64);

impl Stamp {
    /// The first stamp of a millisecond.
    pub fn from_millis(millis: u64) -> Self {
        Self(millis << 16)
    }

    /// Milliseconds since the Unix epoch.
    pub fn millis(self) -> u64 {
        self.0 >> 16
    }
}

/// The id of a change, which links the log lines of its push.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ChangeId {
    /// A change that Raft committed at this log index.
    Raft { index: u64 },
    /// A change of an ephemeral instance, accepted by the member `origin`.
    Ephemeral { stamp: Stamp, origin: MemberId },
}

impl fmt::Display for ChangeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ChangeId::Raft { index } => write!(f, "raft-{index}"),
            ChangeId::Ephemeral { stamp, origin } => write!(f, "eph-{}-{:x}", origin, stamp.0),
        }
    }
}

/// The id of a change and the times at which this node processed it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Trace {
    pub id: ChangeId,
    /// The time of the change. No snapshot that contains the change has an older stamp.
    pub stamp: Stamp,
    /// When this node received the change.
    pub received: Instant,
    /// When this node's store applied it.
    pub applied: Instant,
}
