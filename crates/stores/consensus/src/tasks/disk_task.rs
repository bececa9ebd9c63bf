//! Keeps the log within its limits, replaces a damaged snapshot, and moves the leadership away from a member whose disk is almost full, or
//! that lacks the files to connect to a voter.

use crate::disk_space::{Free, Refusal};
use crate::leadership::successor::Cause;
use crate::node::Node;
use crate::raft::current;
use muster_storage::Snapshots;
use std::sync::Arc;
use std::time::Duration;

const CHECK_EVERY: Duration = Duration::from_millis(250);
/// If the successor has no free files either, the leadership moves at most once in this time from each member.
const FILES_PAUSE: Duration = Duration::from_secs(60);
/// Size limit of the log while the disk is almost full.
const LOW_DISK_LOG_BYTES: u64 = 4 << 20;
/// After a purge, a quarter of the limit remains, so that a member that was down for a short time needs no snapshot.
const KEPT_SHARE: u64 = 4;

pub(crate) async fn run(node: Arc<Node>, snapshots: Arc<Snapshots>) {
    let mut files_count_from = node.clock.now();
    loop {
        tokio::select! {
            () = node.clock.tick(CHECK_EVERY) => {}
            () = node.ending.begun() => return,
        }
        if snapshots.is_newest_damaged() {
            // This fails only if Raft has stopped, and the status task reports that.
            let _ = node.raft.trigger().snapshot().await;
        }
        let free = node.folder.space.free();
        limit_log(&node, free).await;
        if node.leads() && node.folder.space.refusal(|| current(&node.raft)) == Some(Refusal::HandOver) {
            node.hand_over_for_fault(Cause::FullDisk).await;
        }
        let may_hand_over = node.leads() && node.clock.now() >= files_count_from;
        // Its open connections keep working. As a follower, it would need new ones.
        if may_hand_over && node.misses_running_voter() && muster_runtime::system::has_no_free_files() {
            tracing::warn!("this node has reached its limit of open files; handing over the raft leadership");
            files_count_from = node.clock.now() + FILES_PAUSE;
            node.hand_over_for_fault(Cause::NoFreeFiles).await;
        }
    }
}

/// Purges the log if it is too large, or if a member must not get its entries. Writes a snapshot first if the last one is too old
/// for that.
///
/// openraft itself limits only the number of entries.
async fn limit_log(node: &Node, free: Free) {
    let bytes_max = match free {
        Free::Enough => node.config.log_bytes_max,
        Free::Low | Free::Critical => node.config.log_bytes_max.min(LOW_DISK_LOG_BYTES),
    };
    let excess = node
        .log
        .excess(bytes_max)
        .and_then(|_| node.log.excess(bytes_max / KEPT_SHARE));
    let Some(upto) = excess.max(node.pending_purge()) else {
        return;
    };
    let status = node.current_status();
    // Both calls fail only if Raft has stopped, and the status task reports that.
    if status.snapshot_index >= upto {
        let _ = node.raft.trigger().purge_log(upto).await;
    } else if status.applied_index >= upto {
        let _ = node.raft.trigger().snapshot().await;
    }
}
