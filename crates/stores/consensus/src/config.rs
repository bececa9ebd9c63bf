//! Settings of consensus.

use muster_model::Member;
use muster_storage::Sync;
use std::path::PathBuf;
use std::time::Duration;

/// Timeout for the last chunk of a snapshot. The receiver verifies and installs the snapshot before it answers, which takes a few
/// seconds for a million instances.
pub(crate) const INSTALL_WITHIN: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub struct Config {
    pub data_dir: PathBuf,
    /// This member and its addresses.
    pub local: Member,
    /// The first voters of the cluster, including this member. Must be the same on every member. Ignored once the group
    /// exists. A member that is not in the list waits to be added.
    pub founders: Vec<Member>,
    /// Whether a member with an empty folder asks the group to add it, instead of waiting until an operator does.
    pub joins: bool,
    /// When the log is synced to the disk. The log and the metrics warn about [`Sync::Never`].
    pub sync: Sync,
    pub heartbeat: Duration,
    pub election_min: Duration,
    pub election_max: Duration,
    /// A snapshot is written after this many entries. Then the log before it is purged.
    pub snapshot_every_entries: u64,
    /// Size of the log above which a snapshot is written and the log is purged, in bytes.
    pub log_bytes_max: u64,
    /// Free disk space below which this member accepts no writes, in bytes. On a small disk a quarter of its size is
    /// enough.
    pub disk_reserve_bytes: u64,
    /// Largest number of waiting proposals. Further ones fail with [`ProposeError::Overloaded`](crate::ProposeError).
    pub proposals_waiting_max: usize,
}

impl Config {
    /// Returns the default settings.
    ///
    /// With a heartbeat of 100 ms and election timeouts of 500 to 1000 ms, a new leader exists after 1.5 to 2 s. A
    /// busy JVM on the same machine does not cause elections. 200,000 entries are 20 s of writes at 10,000 per second,
    /// so snapshots are rare.
    pub fn new(data_dir: PathBuf, local: Member, founders: Vec<Member>) -> Self {
        Self {
            data_dir,
            local,
            founders,
            joins: false,
            sync: Sync::Always,
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(500),
            election_max: Duration::from_millis(1000),
            snapshot_every_entries: 200_000,
            log_bytes_max: 256 << 20,
            disk_reserve_bytes: 256 << 20,
            proposals_waiting_max: 10_000,
        }
    }

    /// Returns a hash of the founders' ids, to detect members with different lists. Addresses are not included, because
    /// members may reach each other under different ones.
    pub(crate) fn founders_hash(&self) -> u64 {
        let mut ids: Vec<u64> = self.founders.iter().map(|member| member.id.0).collect();
        ids.sort_unstable();
        ids.dedup();
        // FNV-1a, because the hash must be the same on every member and in every version.
        ids.iter()
            .flat_map(|id| id.to_le_bytes())
            .fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
                (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
            })
    }

    pub(crate) fn raft(&self) -> Result<openraft::Config, StartError> {
        let keep = (self.snapshot_every_entries / 4).min(50_000);
        let config = openraft::Config {
            cluster_name: "muster".into(),
            heartbeat_interval: self.heartbeat.as_millis() as u64,
            election_timeout_min: self.election_min.as_millis() as u64,
            election_timeout_max: self.election_max.as_millis() as u64,
            install_snapshot_timeout: INSTALL_WITHIN.as_millis() as u64,
            // The log store limits the bytes of a request. This limits the number of entries.
            max_payload_entries: 1024,
            snapshot_policy: openraft::SnapshotPolicy::LogsSinceLast(self.snapshot_every_entries),
            // A member that restarts needs only these entries, and not a whole snapshot.
            max_in_snapshot_log_to_keep: keep,
            // A follower that has lost the end of its log gets it again. `votes.rs` keeps its votes safe meanwhile.
            allow_log_reversion: Some(true),
            enable_pre_vote: Some(true),
            // `start` allows elections when it knows whether this member catches up.
            enable_elect: false,
            // A restarted leader would campaign without a pre-vote, and could depose its successor.
            enable_leader_restore: Some(false),
            ..openraft::Config::default()
        };
        config
            .validate()
            .map_err(|error| StartError::Refused(error.to_string()))
    }
}

/// Why a member cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{0}")]
    Refused(String),
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
}
