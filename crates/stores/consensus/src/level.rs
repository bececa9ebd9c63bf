//! Feature levels: which commands a binary understands, and which ones a cluster uses (docs/adr/019-feature-level.md).

use muster_model::{MemberId, Release};
use std::fmt;

/// A set of commands. Each level contains the lower ones. The numbers are stored and sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Level(pub u32);

impl Level {
    /// The level of a state that records none.
    pub const FIRST: Self = Self(1);
    /// The highest level of the previous release. This binary writes at no lower one, and raises a cluster to it by itself.
    pub const PREVIOUS: Self = Self(7);
    /// The level of this binary. Only a new cluster and `finish-upgrade` reach it.
    pub const NEWEST: Self = Self(8);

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

/// Explains why a node with an empty folder is not admitted. Such a node exchanges no pings, which would name the release.
pub(crate) fn too_old(who: &str) -> String {
    format!("{who} runs a release before {}: upgrade it first", Release::PREVIOUS)
}

/// The highest level that a member knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MemberLevel {
    pub id: MemberId,
    pub is_voter: bool,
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
