//! Feature levels: which commands a binary understands, and which ones a cluster uses (docs/adr/019-feature-level.md).

use muster_model::MemberId;
use std::fmt;

/// A set of commands. Each level contains the lower ones. The numbers are stored and sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Level(pub u32);

impl Level {
    /// The first release, commit `46b4f80`. It does not report its level.
    pub const FIRST: Self = Self(1);
    /// The second release, commit `ddcb051d`. It does not report its level.
    pub const SECOND: Self = Self(2);
    /// From this level on, a member reports its level, and stops at an entry that it does not understand.
    pub const THIRD: Self = Self(3);
    /// Version 0.3.0.
    pub const FOURTH: Self = Self(4);
    /// Version 0.4.0. The cluster has an id.
    pub const FIFTH: Self = Self(5);
    /// Version 0.5.0. A persistent instance can have an id that its client has chosen, and the largest histories shrink first.
    pub const SIXTH: Self = Self(6);
    /// Version 0.6.0. Relaxed names, short resources of permissions, and the header `Host` in health checks.
    pub const SEVENTH: Self = Self(7);
    /// The level of this binary.
    pub const NEWEST: Self = Self::SEVENTH;

    /// Reads a field of a message. It is 0 if the sender does not report its level.
    pub(crate) fn reported(number: u32) -> Option<Self> {
        (number > 0).then_some(Self(number))
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The highest level that a member knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MemberLevel {
    pub id: MemberId,
    /// `None` if the member does not answer.
    pub level: Option<Level>,
}

/// The levels as this member knows them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LevelStatus {
    /// The level of the cluster. Every binary that knows it can run a member.
    pub cluster: Level,
    /// The highest level that this member knows.
    pub known: Level,
    /// The members that get no entries, because they do not know the level of the cluster. Only the leader knows them.
    pub outdated: Vec<MemberId>,
    /// Whether this member has stopped at something that only a newer binary understands. A restart does not help.
    pub needs_upgrade: bool,
}

impl Default for LevelStatus {
    /// Returns the status in a new cluster.
    fn default() -> Self {
        Self {
            cluster: Level::NEWEST,
            known: Level::NEWEST,
            outdated: Vec::new(),
            needs_upgrade: false,
        }
    }
}
