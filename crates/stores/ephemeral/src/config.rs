//! Settings of the store for ephemeral instances.

use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct Config {
    /// Shortest pause between two batches to the same member. The first change after a pause is sent at once; changes
    /// that follow within the pause are sent together.
    pub copy_delay: Duration,
    /// Interval between two comparisons with the same member.
    pub digest_every: Duration,
    /// Interval between two reports of received beats to the other members.
    pub seen_every: Duration,
    /// How long a removed instance is remembered.
    pub tombstone_kept: Duration,
    /// Largest number of instances, over all services. More are refused with [`Error::Full`](crate::Error::Full). The
    /// store keeps up to the same number of tombstones in addition, and drops the oldest when there are more.
    pub instances_max: usize,
    /// Largest number of changed keys that wait to be sent to one member. When there are more, the list is dropped and
    /// anti-entropy finds the differences.
    pub copies_pending_max: usize,
    /// The folder of the snapshot file, which is read when the whole cluster restarts. `None` writes no file.
    pub snapshot_dir: Option<PathBuf>,
    /// Serves clients although the state of the other members could not be loaded.
    pub force_open: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            copy_delay: Duration::from_millis(5),
            digest_every: Duration::from_secs(2),
            seen_every: Duration::from_secs(1),
            tombstone_kept: Duration::from_secs(600),
            instances_max: 4_000_000,
            copies_pending_max: 1_000_000,
            snapshot_dir: None,
            force_open: false,
        }
    }
}

/// Switches that can change while the node runs. `naming` sets them from the replicated switches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rules {
    /// Nacos's `healthCheckEnabled`. When it is off, no instance becomes unhealthy or is removed because of missing
    /// beats.
    pub expiry: bool,
    /// If at least this percentage of the instances falls silent together, their removal is held for up to five minutes. With 0,
    /// nothing is held. `docs/adr/015-mass-eviction.md` has the exact rule.
    pub hold_percent: u8,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            expiry: true,
            // More than an availability zone, which is usually a third of a cluster.
            hold_percent: 50,
        }
    }
}
