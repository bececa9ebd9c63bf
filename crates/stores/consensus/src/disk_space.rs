//! Refuses writes before a disk is full.
//!
//! Raft cannot continue after a failed write to the log. So a full disk would end the node, and its ephemeral instances
//! with it. Each member keeps a reserve of free space,
//! [`Config::disk_reserve_bytes`](crate::Config::disk_reserve_bytes):
//!
//! - A leader below its reserve refuses commands, and hands over the leadership if a majority has space.
//! - A follower below its reserve reports that to the leader. Below half of it, the follower accepts no commands, but
//!   still follows the leader.
//! - A leader refuses commands with [`ProposeError::DiskFull`](crate::ProposeError) if no majority has space.
//!
//! The reserve is for votes, changes of the membership, and entries that were already under way.

use crate::metrics;
use crate::types::Metrics;
use muster_model::MemberId;
use muster_storage::Disk;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// On a small disk the reserve is at most this share of its size: a quarter.
pub const RESERVE_SHARE: u64 = 4;

/// The free space of a member.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Free {
    Enough,
    /// Less than the reserve.
    Low,
    /// Less than half of the reserve.
    Critical,
}

/// Why a leader refuses commands.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Refusal {
    /// Another member should lead, because this one has too little space.
    HandOver,
    /// These voters have too little space, and the others are no majority.
    Full(Vec<u64>),
}

pub(crate) struct DiskSpace {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    reserve_bytes: u64,
    is_low: AtomicBool,
    /// Other members that have reported low space.
    low_members: Mutex<BTreeMap<u64, Free>>,
}

impl DiskSpace {
    pub(crate) fn new(disk: Arc<dyn Disk>, folder: PathBuf, reserve_bytes: u64) -> Self {
        Self {
            disk,
            folder,
            reserve_bytes,
            is_low: AtomicBool::new(false),
            low_members: Mutex::default(),
        }
    }

    /// Asks the disk for its free space, which takes about a microsecond. Logs when the space becomes low, and when it
    /// no longer is.
    pub(crate) fn free(&self) -> Free {
        // A disk that fails shows that at the next write.
        let Ok(space) = self.disk.space(&self.folder) else {
            return Free::Enough;
        };
        let free = if !space.is_below(self.reserve_bytes, RESERVE_SHARE) {
            Free::Enough
        } else if !space.is_below(self.reserve_bytes / 2, RESERVE_SHARE * 2) {
            Free::Low
        } else {
            Free::Critical
        };
        let is_low = free != Free::Enough;
        if self.is_low.swap(is_low, Ordering::Relaxed) != is_low {
            metrics::DISK_LOW.set(is_low.into());
            if is_low {
                tracing::warn!(
                    free_bytes = space.free,
                    "disk space is low; persistent writes are refused"
                );
            } else {
                tracing::info!(free_bytes = space.free, "disk space is sufficient again");
            }
        }
        free
    }

    /// Records what another member has reported.
    pub(crate) fn report(&self, member: MemberId, free: Free) {
        let mut members = self.low_members.lock();
        match free {
            Free::Enough => members.remove(&member.0),
            Free::Low | Free::Critical => members.insert(member.0, free),
        };
    }

    /// As the leader: returns why this member refuses commands; `None` if it accepts them. Calls `metrics` only if
    /// space is low somewhere.
    pub(crate) fn refusal(&self, metrics: impl FnOnce() -> Metrics) -> Option<Refusal> {
        let is_low = self.free() != Free::Enough;
        if !is_low && self.low_members.lock().is_empty() {
            return None;
        }
        let metrics = metrics();
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        let low_members = self.low_members.lock();
        let has_low_disk = |id: &u64| {
            if *id == metrics.id {
                is_low
            } else {
                low_members.contains_key(id)
            }
        };
        let low: Vec<u64> = voters.iter().copied().filter(has_low_disk).collect();
        if (voters.len() - low.len()) * 2 <= voters.len() {
            return Some(Refusal::Full(low));
        }
        is_low.then_some(Refusal::HandOver)
    }

    /// Whether another member has its reserve, as far as it has reported.
    pub(crate) fn has_space(&self, member: u64) -> bool {
        !self.low_members.lock().contains_key(&member)
    }

    /// Whether another member has reported that it accepts no entries.
    pub(crate) fn refuses_entries(&self, member: u64) -> bool {
        self.low_members.lock().get(&member) == Some(&Free::Critical)
    }
}
